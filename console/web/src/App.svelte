<!-- @component The frame of the console, which shows the page of the current route. -->
<script lang="ts">
  import { SECTIONS } from "./pages";
  import { link, route } from "./route.svelte";
  import { session } from "./session.svelte";
  import Sidebar from "./Sidebar.svelte";
  import SignIn from "./SignIn.svelte";
  import Empty from "./ui/Empty.svelte";
  import Feedback from "./ui/Feedback.svelte";
  import Notice from "./ui/Notice.svelte";
  import Page from "./ui/Page.svelte";

  const section = $derived(SECTIONS.find(({ path }) => path === route.segments[0]));
  const name = $derived(route.segments[1]);
  let main = $state<HTMLElement>();

  function onkeydown(event: KeyboardEvent): void {
    const target = event.composedPath()[0];
    const isTyping = target instanceof HTMLElement && (target.isContentEditable || target.matches("input, textarea, select"));
    const filter = document.querySelector<HTMLElement>("input[type=search]");
    if (event.key === "/" && filter && !isTyping) {
      event.preventDefault();
      filter.focus();
    }
  }
</script>

{#snippet failed()}
  <Notice
    tone="bad"
    title="Cannot show this page"
    text="The console's server is unreachable or has been upgraded. Reload the page."
  />
{/snippet}

<svelte:window {onkeydown} />

{#if session.needsSignIn}
  <SignIn />
{:else if session.features}
  <div class="frame">
    <button class="skip" onclick={() => main?.focus()}>Skip to content</button>
    <Sidebar features={session.features} />
    <main class="stack" tabindex="-1" bind:this={main}>
      {#if !session.isReachable}
        <Notice
          tone="warn"
          title="Disconnected"
          text="The console's server does not respond. This page recovers when it is back."
        />
      {/if}
      {#key route.path}
        {#if !section || (name && !section.item)}
          <Page title="Page not found"><p>Go to the <a href={link([])}>pipeline</a>.</p></Page>
        {:else if section.needs && !session.features[section.needs.feature]}
          <Page title={section.title}>
            <div class="card">
              <Empty title="No server is configured">Start the console with <code>-X {section.needs.key}=URL</code>.</Empty>
            </div>
          </Page>
        {:else if name && section.item}
          {#await section.item() then { default: Item }}<Item {name} />{:catch}{@render failed()}{/await}
        {:else}
          {#await section.list() then { default: List }}<List />{:catch}{@render failed()}{/await}
        {/if}
      {/key}
      <Feedback />
    </main>
  </div>
{:else if session.error}
  <main class="stack">
    <Page title="Tidemill"><Notice tone="bad" title="Cannot connect; trying again" text={session.error} /></Page>
  </main>
{/if}

<style>
  .frame {
    display: grid;
    grid-template-columns: 200px minmax(0, 1fr);
  }
  main {
    padding: 20px 24px;
  }
  .skip {
    position: fixed;
    top: 8px;
    left: 8px;
    z-index: 20;
  }
  .skip:not(:focus) {
    clip-path: inset(50%);
  }
  @media (width < 800px) {
    .frame {
      display: block;
    }
    main {
      padding: 14px;
    }
  }
</style>
