<!-- @component One consumer group: its lag, its offsets and its members. -->
<script lang="ts">
  import { get, path, request } from "../api/http";
  import type { GroupPartition } from "../api/kafka";
  import { count } from "../format";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import { go, link } from "../route.svelte";
  import { session } from "../session.svelte";
  import Empty from "../ui/Empty.svelte";
  import { confirm } from "../ui/feedback.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import Plot from "../ui/Plot.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";
  import Reset from "./Reset.svelte";
  import Topology from "./Topology.svelte";

  interface Member {
    id: string;
    clientId: string;
    host: string;
    partitions: string[];
  }

  const { name }: { name: string } = $props();
  /** Half an hour. */
  const MAX_POINTS = 900;
  let points = $state.raw<[number, number][]>([]);
  let isResetting = $state(false);

  const poll = new Poll(async () => {
    const group = await get<{ state: string; members: Member[]; partitions: GroupPartition[] }>(path`groups/${name}`);
    const lags = group.partitions.flatMap((one) => (one.lag === null ? [] : BigInt(one.lag)));
    const lag = lags.length ? lags.reduce((sum, one) => sum + one) : null;
    if (lag !== null) points = [...points.slice(-MAX_POINTS), [Date.now() / 1000, Number(lag)]];
    return { ...group, lag };
  }, LIVE_MS);

  const offsetColumns: Column<GroupPartition>[] = [
    { title: "Topic", value: (one) => one.topic },
    { title: "Partition", value: (one) => one.partition, isNumber: true },
    { title: "Committed offset", isNumber: true },
    { title: "High watermark", isNumber: true },
    { title: "Lag", value: (one) => BigInt(one.lag ?? 0), isNumber: true },
  ];
  const memberColumns: Column<Member>[] = [
    { title: "Client", value: (one) => one.clientId },
    { title: "Host" },
    { title: "Partitions" },
  ];

  /** The group's consumers then start as `auto.offset.reset` says. */
  function isOutOfRange({ committed, start, end }: GroupPartition): boolean {
    return committed !== null && (BigInt(committed) < BigInt(start ?? committed) || BigInt(committed) > BigInt(end ?? committed));
  }

  function remove(): void {
    const consequence = "Its committed offsets are deleted. Its consumers then start as auto.offset.reset says.";
    confirm({
      title: "Delete group",
      consequence,
      verb: "Delete",
      action: () => request("DELETE", path`groups/${name}`).then(() => go("groups")),
    });
  }
</script>

<Page title={name} parent={["groups", "Groups"]}>
  {#snippet badge()}{#if poll.data}<State state={poll.data.state} />{/if}{/snippet}
  {#snippet actions()}
    {#if session.mayChange && poll.data}
      <button class="danger" onclick={remove}>Delete group</button>
      <button onclick={() => (isResetting = true)}>Reset offsets</button>
    {/if}
  {/snippet}
  <Loaded {poll}>
    {#snippet children(group)}
      <section class="card">
        <header>
          <h2 class="grow">Lag: {count(group.lag)}</h2>
          <span class="muted">Since this page was opened; times in UTC</span>
        </header>
        <div class="padded"><Plot label="Lag" {points} /></div>
      </section>
      <Table title="Offsets" rows={group.partitions} columns={offsetColumns}>
        {#snippet cells(one)}
          <td>
            <a href={link(["topics", one.topic], { start: "offset", at: one.committed ?? "0", partition: `${one.partition}` })}>
              {one.topic}
            </a>
          </td>
          <td class="number">{one.partition}</td>
          <td class="number">
            {#if isOutOfRange(one)}<State state="Out of range" />{/if}
            {count(one.committed)}
          </td>
          <td class="number">{count(one.end)}</td>
          <td class="number">{count(one.lag)}</td>
        {/snippet}
      </Table>
      <Table title="Members" rows={group.members} columns={memberColumns}>
        {#snippet cells(member)}
          <td title={member.id}>{member.clientId}</td>
          <td>{member.host.replace(/^\//, "")}</td>
          <td>{member.partitions.join(", ") || "–"}</td>
        {/snippet}
        {#snippet empty()}<Empty title="No members">No consumer of this group is running.</Empty>{/snippet}
      </Table>
      <Topology group={name} />
      {#if isResetting}
        <Reset
          group={name}
          partitions={group.partitions}
          hasMembers={group.members.length > 0}
          onreset={poll.refresh}
          onclose={() => (isResetting = false)}
        />
      {/if}
    {/snippet}
  </Loaded>
</Page>
