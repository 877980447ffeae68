<!-- @component Explains why there is nothing to show, and what to do about it. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  const { title, children }: { title: string; children?: Snippet } = $props();
</script>

<div>
  <strong>{title}</strong>
  {#if children}<p class="muted">{@render children()}</p>{/if}
</div>

<style>
  div {
    display: grid;
    justify-items: center;
    gap: 4px;
    padding: 44px 20px;
    text-align: center;
  }
  p {
    max-width: 520px;
  }
</style>
