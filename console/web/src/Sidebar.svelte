<!-- @component The navigation, the theme and the signed-in user. -->
<script lang="ts">
  import logo from "./logo.svg";
  import { SECTIONS } from "./pages";
  import { link, route } from "./route.svelte";
  import { type Features, session } from "./session.svelte";
  import State from "./ui/State.svelte";

  const { features }: { features: Features } = $props();
  let theme = $state(localStorage.getItem("tidemill.theme") ?? "system");

  $effect(() => {
    document.documentElement.dataset.theme = theme;
    localStorage.setItem("tidemill.theme", theme);
  });
</script>

<header>
  <a class="brand" href={link([])}><img src={logo} alt="" width="26" height="26" />Tidemill</a>
  <nav aria-label="Main">
    {#each SECTIONS as { path, title, icon } (path)}
      <a href={link([path])} aria-current={route.segments[0] === path ? "page" : undefined}>
        <svg viewBox="0 0 24 24" aria-hidden="true"><path d={icon} /></svg>{title}
      </a>
    {/each}
  </nav>
  <div class="settings">
    {#if features.isReadOnly}<p><State state="Read-only" /></p>{/if}
    {#if features.user}
      <p class="user">
        <span class="grow">{features.user}</span><button class="quiet" onclick={() => session.signOut()}>Sign out</button>
      </p>
    {/if}
    <select aria-label="Theme" bind:value={theme}>
      <option value="system">System theme</option>
      <option value="light">Light theme</option>
      <option value="dark">Dark theme</option>
    </select>
    <small class="muted">Version {features.version} · <a href="licenses.txt">Licences</a></small>
  </div>
</header>

<style>
  header {
    position: sticky;
    top: 0;
    display: flex;
    flex-direction: column;
    gap: 14px;
    height: 100vh;
    padding: 16px 12px;
    border-right: 1px solid var(--line);
    background: var(--surface);
    overflow: auto;
  }
  .brand {
    display: flex;
    align-items: center;
    gap: 9px;
    padding: 0 8px;
    color: inherit;
    font-size: 17px;
    font-weight: 700;
    text-decoration: none;
  }
  nav {
    display: flex;
    flex: 1;
    flex-direction: column;
    gap: 2px;
  }
  nav a {
    display: flex;
    align-items: center;
    gap: 10px;
    padding: 7px 10px;
    border-radius: 6px;
    color: var(--muted);
    font-weight: 550;
    white-space: nowrap;
    text-decoration: none;
  }
  nav a:hover {
    background: var(--raised);
  }
  nav a[aria-current] {
    background: var(--accent-wash);
    color: var(--accent);
  }
  svg {
    flex: none;
    width: 18px;
    fill: none;
    stroke: currentColor;
    stroke-width: 1.8;
    stroke-linecap: round;
    stroke-linejoin: round;
  }
  .settings {
    display: grid;
    gap: 8px;
  }
  .user {
    display: flex;
    align-items: center;
    overflow-wrap: anywhere;
  }
  @media (width < 800px) {
    header {
      position: static;
      height: auto;
      border-bottom: 1px solid var(--line);
    }
    nav,
    .settings {
      display: flex;
      flex-flow: row wrap;
      align-items: center;
    }
  }
</style>
