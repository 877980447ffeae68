<!-- @component The list of consumer groups. -->
<script lang="ts">
  import { get } from "../api/http";
  import type { Group } from "../api/kafka";
  import { count } from "../format";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import { link } from "../route.svelte";
  import Empty from "../ui/Empty.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  const poll = new Poll(() => get<Group[]>("groups"), LIVE_MS);
  const columns: Column<Group>[] = [
    { title: "Name", value: (group) => group.name },
    { title: "State", value: (group) => group.state },
    { title: "Members", value: (group) => group.members ?? 0, isNumber: true },
    { title: "Topics", value: (group) => group.topics.length, isNumber: true },
    { title: "Lag", value: (group) => BigInt(group.lag ?? 0), isNumber: true },
  ];
</script>

<Page title="Groups">
  <Loaded {poll}>
    {#snippet children(rows)}
      <Table title="Groups" isMain {rows} {columns}>
        {#snippet cells(group)}
          <td><a href={link(["groups", group.name])}>{group.name}</a></td>
          <td><State state={group.state} /></td>
          <td class="number">{count(group.members)}</td>
          <td class="number">{group.topics.length}</td>
          <td class="number">{count(group.lag)}</td>
        {/snippet}
        {#snippet empty()}<Empty title="No groups yet">
            A group appears when a consumer, a sink connector or a query starts.
          </Empty>{/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Page>
