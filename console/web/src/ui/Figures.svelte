<!-- @component A row of labelled figures. -->
<script lang="ts">
  const { figures }: { figures: Record<string, string> } = $props();
</script>

<dl class="card">
  {#each Object.entries(figures) as [label, value] (label)}
    <div>
      <dt class="muted">{label}</dt>
      <dd>{value}</dd>
    </div>
  {/each}
</dl>

<style>
  dl {
    display: flex;
    flex-wrap: wrap;
    margin: 0;
  }
  div {
    flex: 1;
    min-width: 130px;
    margin-left: -1px;
    padding: 10px 16px;
    border-left: 1px solid var(--line);
  }
  dt {
    font-size: 12.5px;
  }
  dd {
    margin: 0;
    font-size: 19px;
    font-weight: 600;
    font-variant-numeric: tabular-nums;
    overflow-wrap: anywhere;
  }
</style>
