<!-- @component The steps of a query, from its result to its sources, with the rows that each has emitted. -->
<script lang="ts">
  import type { QueryDescription } from "../api/sql";
  import { count } from "../format";

  const { description }: { description: QueryDescription } = $props();
  const steps = $derived(
    description.executionPlan
      .split("\n")
      .filter((line) => line.trim())
      .map((line) => {
        const [, tabs, title, schema] = /^(\t*) > \[ (.+?) \] \| Schema: (.*?)(?: \| Logger.*)?$/.exec(line) ?? [];
        const [step, state] = line.split("; state: ");
        return title
          ? { step: "  ".repeat((tabs?.length ?? 0) / 2) + title, detail: schema?.replaceAll("`", "") }
          : { step, detail: state && `State: ${state}` };
      }),
  );
</script>

<table aria-label="Plan">
  <thead>
    <tr>
      <th>Step</th><th>Details</th>{#if description.rowCounts}<th class="number">Rows out</th>{/if}
    </tr>
  </thead>
  <tbody>
    {#each steps as { step, detail }, at (at)}
      <tr>
        <td class="mono step">{step}</td>
        <td class="muted">{detail}</td>
        {#if description.rowCounts}<td class="number">{count(description.rowCounts[at])}</td>{/if}
      </tr>
    {/each}
  </tbody>
</table>

<style>
  .step {
    min-width: 200px;
    white-space: pre-wrap;
  }
</style>
