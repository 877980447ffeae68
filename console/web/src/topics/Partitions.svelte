<!-- @component The partitions of a topic and their replicas. -->
<script lang="ts">
  import { path, request } from "../api/http";
  import type { Partition } from "../api/kafka";
  import { count } from "../format";
  import { session } from "../session.svelte";
  import Dialog from "../ui/Dialog.svelte";
  import Notice from "../ui/Notice.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  const { topic, partitions, onchange }: { topic: string; partitions: Partition[]; onchange: () => void } = $props();
  let isAdding = $state(false);
  let total = $state(1);

  function health(one: Partition): string {
    return one.leader === null ? "Offline" : one.isr.length < one.replicas.length ? "Under-replicated" : "Healthy";
  }

  const columns: Column<Partition>[] = [
    { title: "Partition", value: (one) => one.partition },
    { title: "State", value: health },
    { title: "Leader", value: (one) => one.leader ?? -1 },
    { title: "Replicas" },
    { title: "In-sync replicas" },
    { title: "Log start offset", value: (one) => BigInt(one.start ?? 0), isNumber: true },
    { title: "High watermark", value: (one) => BigInt(one.end ?? 0), isNumber: true },
  ];
</script>

<Table title="Partitions" rows={partitions} {columns}>
  {#snippet tools()}
    {#if session.mayChange}<button onclick={() => ([isAdding, total] = [true, partitions.length + 1])}>
        Add partitions
      </button>{/if}
  {/snippet}
  {#snippet cells(one)}
    <td>{one.partition}</td>
    <td><State state={health(one)} /></td>
    <td>{one.leader ?? "–"}</td>
    <td>{one.replicas.join(", ")}</td>
    <td>{one.isr.join(", ")}</td>
    <td class="number">{count(one.start)}</td>
    <td class="number">{count(one.end)}</td>
  {/snippet}
</Table>

{#if isAdding}
  <Dialog
    title="Add partitions"
    verb="Add"
    isDangerous
    onsubmit={() => request("PUT", path`topics/${topic}/partitions`, total).then(onchange)}
    onclose={() => (isAdding = false)}
  >
    <label>New number of partitions<input type="number" required bind:value={total} /></label>
    <Notice
      tone="warn"
      text="Partitions cannot be removed. Keys move to other partitions, which breaks their order and the state of queries that read the topic."
    />
  </Dialog>
{/if}
