<!-- @component The heading and the body of a page. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { link } from "../route.svelte";

  interface Props {
    title: string;
    /** The path and the title of the list that the page belongs to. */
    parent?: [string, string];
    summary?: string;
    badge?: Snippet;
    actions?: Snippet;
    children: Snippet;
  }

  const { title, parent, summary, badge, actions, children }: Props = $props();
</script>

<svelte:head><title>{title} · Tidemill</title></svelte:head>

<header>
  <div class="grow">
    {#if parent}<a href={link([parent[0]])}>← {parent[1]}</a>{/if}
    <div class="title">
      <h1>{title}</h1>
      {@render badge?.()}
    </div>
    {#if summary}<p class="muted">{summary}</p>{/if}
  </div>
  {#if actions}<div class="row">{@render actions()}</div>{/if}
</header>
{@render children()}

<style>
  header {
    display: flex;
    flex-wrap: wrap;
    align-items: end;
    gap: 12px;
  }
  .grow {
    min-width: 220px;
  }
  .title {
    display: flex;
    align-items: center;
    gap: 10px;
  }
  a {
    font-size: 13px;
    text-decoration: none;
  }
</style>
