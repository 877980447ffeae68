<!-- @component An error, a warning or a confirmation within a page. -->
<script lang="ts">
  const { tone, text, title }: { tone: "good" | "warn" | "bad" | "info"; text: string; title?: string } = $props();
</script>

<div class="notice {tone}" role={tone === "bad" ? "alert" : "status"}>
  {#if title}<strong>{title}</strong>{/if}
  <p>{text}</p>
</div>

<style>
  .notice {
    padding: 8px 12px;
    border-left: 3px solid var(--accent);
    border-radius: 6px;
    background: var(--accent-wash);
    overflow-wrap: anywhere;
  }
  p {
    white-space: pre-wrap;
  }
  .good {
    border-color: var(--good);
    background: var(--good-wash);
  }
  .warn {
    border-color: var(--warn);
    background: var(--warn-wash);
  }
  .bad {
    border-color: var(--bad);
    background: var(--bad-wash);
  }
</style>
