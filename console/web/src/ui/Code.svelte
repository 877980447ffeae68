<!-- @component Preformatted text that scrolls, also with the keyboard. -->
<script lang="ts">
  const { text, label }: { text: string; label: string } = $props();
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<div role="region" aria-label={label} tabindex="0"><pre>{text}</pre></div>

<style>
  div {
    max-height: 420px;
    padding: 10px 12px;
    border: 1px solid var(--line);
    border-radius: 6px;
    background: var(--canvas);
    overflow: auto;
  }
</style>
