<!-- @component The list of running queries. -->
<script lang="ts">
  import { type Query, execute } from "../api/sql";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import { link } from "../route.svelte";
  import Empty from "../ui/Empty.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  const poll = new Poll(async () => (await execute("SHOW QUERIES;"))?.queries ?? [], LIVE_MS);
  const columns: Column<Query>[] = [
    { title: "Query", value: (query) => query.id },
    { title: "State", value: (query) => query.state },
    { title: "Output topic", value: (query) => query.sinkKafkaTopics.join() },
    { title: "Statement", value: (query) => query.queryString },
  ];
</script>

<Page title="Queries">
  {#snippet actions()}<a class="button primary" href={link(["sql"])}>Open the editor</a>{/snippet}
  <Loaded {poll}>
    {#snippet children(rows)}
      <Table title="Queries" isMain {rows} {columns}>
        {#snippet cells(query)}
          <td class="name"><a href={link(["queries", query.id])}>{query.id}</a></td>
          <td><State state={query.state} /></td>
          <td class="name">
            {#each query.sinkKafkaTopics as topic (topic)}<a href={link(["topics", topic])}>{topic}</a>{:else}–{/each}
          </td>
          <td class="mono muted statement">{query.queryString}</td>
        {/snippet}
        {#snippet empty()}<Empty title="No queries yet"><code>CREATE MATERIALIZED VIEW</code> starts one.</Empty>{/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Page>

<style>
  .name {
    white-space: nowrap;
  }
  .statement {
    width: 60%;
    max-width: 0;
    overflow: hidden;
    white-space: nowrap;
    text-overflow: ellipsis;
  }
</style>
