<!-- @component The stores and the topology of a Streams application. It is empty for any other group. -->
<script lang="ts">
  import { get, path } from "../api/http";
  import { Poll } from "../poll.svelte";
  import { link } from "../route.svelte";
  import Code from "../ui/Code.svelte";
  import Empty from "../ui/Empty.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  interface Store {
    name: string;
    kind: string;
    inputs: string[];
    topic: string | null;
  }

  interface Topology {
    description: string;
    state: Store[];
    orphaned: Store[];
  }

  const { group }: { group: string } = $props();
  const REFRESH_MS = 30_000;
  const poll = new Poll(() => get<Topology | null>(path`groups/${group}/topology`), REFRESH_MS);

  const topology = $derived(poll.data);

  const columns: Column<Store>[] = [
    { title: "Name", value: (one) => one.name },
    { title: "Kind", value: (one) => one.kind },
    { title: "Inputs" },
    { title: "Topic" },
  ];
</script>

{#if topology}
  <Table title="Stores and repartition topics" rows={[...topology.state, ...topology.orphaned]} {columns}>
    {#snippet cells(store)}
      <td>
        {store.name}
        {#if topology.orphaned.includes(store)}<State state="Orphaned" />{/if}
      </td>
      <td>{store.kind}</td>
      <td>{store.inputs.join(", ")}</td>
      <td>
        {#if store.topic}<a href={link(["topics", store.topic])}>{store.topic}</a>{:else}–{/if}
      </td>
    {/snippet}
    {#snippet empty()}<Empty title="No stores">The topology is stateless.</Empty>{/snippet}
  </Table>
  <section class="card">
    <header><h2>Topology</h2></header>
    <div class="padded"><Code text={topology.description} label="Processor nodes" /></div>
  </section>
{/if}
