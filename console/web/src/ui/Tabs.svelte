<!-- @component Links to the parts of a page, which the parameter `tab` selects. -->
<script lang="ts">
  import { link, route } from "../route.svelte";

  const { tabs, current }: { tabs: Record<string, string>; current: string } = $props();
</script>

<nav aria-label="Sections">
  {#each Object.entries(tabs) as [tab, title] (tab)}
    <a href={link(route.segments, { tab })} aria-current={tab === current ? "page" : undefined}>{title}</a>
  {/each}
</nav>

<style>
  nav {
    display: flex;
    gap: 20px;
    border-bottom: 1px solid var(--line);
  }
  a {
    margin-bottom: -1px;
    padding: 6px 2px;
    border-bottom: 2px solid transparent;
    color: var(--muted);
    font-weight: 550;
    text-decoration: none;
  }
  a[aria-current] {
    border-color: var(--accent);
    color: var(--text);
  }
</style>
