<!-- @component The brokers and the metadata quorum. -->
<script lang="ts">
  import { get } from "../api/http";
  import { bytes, count } from "../format";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import Empty from "../ui/Empty.svelte";
  import Figures from "../ui/Figures.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  interface Broker {
    id: number;
    address: string;
    rack: string | null;
    isUp: boolean;
    leaders: number;
    replicas: number;
    disks: { path: string; logBytes: number; totalBytes: number; usableBytes: number }[];
  }

  interface QuorumNode {
    id: number;
    role: string;
    lag: string;
    silentMs: number | null;
  }

  interface Cluster {
    id: string;
    brokers: Broker[];
    topics: number;
    partitions: number;
    underReplicated: number;
    offline: number;
    quorum: { epoch: number; nodes: QuorumNode[] } | null;
    quorumError: string | null;
  }

  const poll = new Poll(() => get<Cluster>("cluster"), LIVE_MS);
  const numbers = (...titles: string[]): Column<unknown>[] => titles.map((title) => ({ title, isNumber: true }));
  const brokerColumns: Column<Broker>[] = [
    { title: "Id", value: (broker) => broker.id },
    ...["State", "Address", "Rack"].map((title) => ({ title })),
    ...numbers("Leaders", "Replicas", "Log size", "Free disk"),
  ];
  const nodeColumns: Column<QuorumNode>[] = [
    { title: "Id", value: (node) => node.id },
    { title: "Role" },
    ...numbers("Lag", "Last fetch"),
  ];
</script>

<Page title="Cluster" summary={poll.data && `Cluster id ${poll.data.id}`}>
  <Loaded {poll}>
    {#snippet children(cluster)}
      <Figures
        figures={{
          "Brokers up": `${cluster.brokers.filter((broker) => broker.isUp).length} of ${cluster.brokers.length}`,
          Topics: count(cluster.topics),
          Partitions: count(cluster.partitions),
          "Under-replicated": count(cluster.underReplicated),
          Offline: count(cluster.offline),
        }}
      />
      <Table title="Brokers" rows={cluster.brokers} columns={brokerColumns}>
        {#snippet cells(broker)}
          <td>{broker.id}</td>
          <td><State state={broker.isUp ? "Up" : "Down"} /></td>
          <td class="mono">{broker.address}</td>
          <td>{broker.rack ?? "–"}</td>
          <td class="number">{count(broker.leaders)}</td>
          <td class="number">{count(broker.replicas)}</td>
          <td class="number">
            {#each broker.disks as disk (disk.path)}<p title={disk.path}>{bytes(disk.logBytes)}</p>{:else}–{/each}
          </td>
          <td class="number">
            {#each broker.disks as disk (disk.path)}<p>{bytes(disk.usableBytes)} of {bytes(disk.totalBytes)}</p>{:else}–{/each}
          </td>
        {/snippet}
      </Table>
      <Table title="Metadata quorum" rows={cluster.quorum?.nodes ?? []} columns={nodeColumns}>
        {#snippet tools()}{#if cluster.quorum}<span class="muted">Epoch {cluster.quorum.epoch}</span>{/if}{/snippet}
        {#snippet cells(node)}
          <td>{node.id}</td>
          <td><State state={node.role} /></td>
          <td class="number">{count(node.lag)}</td>
          <td class="number">{node.silentMs === null ? "Never" : `${count(node.silentMs)} ms ago`}</td>
        {/snippet}
        {#snippet empty()}<Empty title="No quorum to show">{cluster.quorumError}</Empty>{/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Page>
