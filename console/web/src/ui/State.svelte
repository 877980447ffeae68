<!-- @component The state of a connector, task, query, group, partition or broker. -->
<script lang="ts">
  const { state }: { state: string } = $props();

  const TONES: [RegExp, string][] = [
    [/^(running|stable|up|healthy|leader|allow|completed)$/i, "good"],
    [/^(failed|error|down|dead|deny)$|offline/i, "bad"],
    [/paused|rebalanc|restarting|reconciling|assign|under-replicated|out of range/i, "warn"],
  ];
  const text = $derived(state.replace(/([a-z])([A-Z])/g, "$1 $2").toLowerCase());
</script>

<span class={TONES.find(([pattern]) => pattern.test(state))?.[1]}>{text.charAt(0).toUpperCase() + text.slice(1)}</span>

<style>
  span {
    padding: 1px 8px;
    border-radius: 10px;
    background: var(--raised);
    color: var(--muted);
    font-size: 12px;
    font-weight: 600;
    white-space: nowrap;
  }
  .good {
    background: var(--good-wash);
    color: var(--good);
  }
  .warn {
    background: var(--warn-wash);
    color: var(--warn);
  }
  .bad {
    background: var(--bad-wash);
    color: var(--bad);
  }
</style>
