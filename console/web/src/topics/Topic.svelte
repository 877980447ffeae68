<!-- @component One topic: its records, its partitions and its configuration. -->
<script lang="ts">
  import { get, path, request } from "../api/http";
  import type { Partition } from "../api/kafka";
  import { count, plural } from "../format";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import { go, route } from "../route.svelte";
  import { session } from "../session.svelte";
  import { confirm, notify } from "../ui/feedback.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import Tabs from "../ui/Tabs.svelte";
  import Browser from "./Browser.svelte";
  import Configuration from "./Configuration.svelte";
  import Partitions from "./Partitions.svelte";
  import Produce from "./Produce.svelte";

  const { name }: { name: string } = $props();
  const poll = new Poll(() => get<Partition[]>(path`topics/${name}`), LIVE_MS);
  const tab = $derived(route.parameters.tab ?? "records");
  const offsets = $derived(poll.data?.reduce((sum, one) => sum + BigInt(one.end ?? 0) - BigInt(one.start ?? 0), 0n));
  const summary = $derived(
    poll.data && `${plural(poll.data.length, "partition")} · ${count(offsets)} ${offsets === 1n ? "offset" : "offsets"}`,
  );
  let isProducing = $state(false);
  let produced = $state(0);

  /** Names the consumer groups that are reading the topic, which include queries and sink connectors. */
  async function readers(): Promise<string> {
    const groups = await get<{ name: string; members?: number; topics: string[] }[]>("groups").catch(() => []);
    const names = groups.filter((group) => group.members && group.topics.includes(name)).map((group) => group.name);
    return names.length ? ` It is being read by ${names.join(", ")}.` : "";
  }

  async function remove(): Promise<void> {
    const action = async (): Promise<void> => {
      await request("DELETE", path`topics/${name}`);
      notify(`Deleted topic ${name}.`);
      go("topics");
    };
    confirm({
      title: "Delete topic",
      consequence: `All its records are deleted and cannot be restored.${await readers()}`,
      verb: "Delete",
      typed: name,
      action,
    });
  }
</script>

<Page title={name} parent={["topics", "Topics"]} {summary}>
  {#snippet actions()}
    {#if session.mayChange && poll.data}
      <button class="danger" onclick={remove}>Delete topic</button>
      <button class="primary" onclick={() => (isProducing = true)}>Produce record</button>
    {/if}
  {/snippet}
  <Tabs tabs={{ records: "Records", partitions: "Partitions", config: "Configuration" }} current={tab} />
  <Loaded {poll}>
    {#snippet children(partitions)}
      {#if tab === "partitions"}
        <Partitions topic={name} {partitions} onchange={poll.refresh} />
      {:else if tab === "config"}
        <Configuration topic={name} />
      {:else}
        {#key produced}<Browser topic={name} />{/key}
      {/if}
    {/snippet}
  </Loaded>
</Page>

{#if isProducing}<Produce topic={name} onproduce={() => produced++} onclose={() => (isProducing = false)} />{/if}
