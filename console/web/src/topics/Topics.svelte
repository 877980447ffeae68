<!-- @component The list of topics. -->
<script lang="ts">
  import { request } from "../api/http";
  import { type Topic, isInternal, topicsWithRates } from "../api/kafka";
  import { count, pairs, rate } from "../format";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import { go, link, route } from "../route.svelte";
  import { session } from "../session.svelte";
  import Dialog from "../ui/Dialog.svelte";
  import Empty from "../ui/Empty.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  const poll = new Poll(topicsWithRates(), LIVE_MS);
  const showsInternal = $derived(route.parameters.internal === "yes");
  let draft = $state<{ name: string; partitions?: number; replicas?: number; config: string }>();

  function health(topic: Topic): string {
    return topic.offline
      ? `${topic.offline} offline`
      : topic.underReplicated
        ? `${topic.underReplicated} under-replicated`
        : "Healthy";
  }

  const columns: Column<Topic>[] = [
    { title: "Name", value: (topic) => topic.name },
    { title: "State", value: health },
    { title: "Partitions", value: (topic) => topic.partitions, isNumber: true },
    { title: "Replicas", value: (topic) => topic.replicas, isNumber: true },
    { title: "Offsets", value: (topic) => BigInt(topic.records), isNumber: true },
    { title: "Rate", value: (topic) => topic.rate ?? 0, isNumber: true },
  ];

  async function create(topic: NonNullable<typeof draft>): Promise<void> {
    await request("POST", "topics", { ...topic, config: Object.fromEntries(pairs(topic.config)) });
    go("topics", topic.name);
  }
</script>

<Page title="Topics">
  {#snippet actions()}
    {#if session.mayChange}<button class="primary" onclick={() => (draft = { name: "", config: "" })}>Create topic</button>{/if}
  {/snippet}
  <Loaded {poll}>
    {#snippet children(topics)}
      <Table title="Topics" isMain {columns} rows={topics.filter((topic) => showsInternal || !isInternal(topic))}>
        {#snippet tools()}
          <label class="inline">
            <input
              type="checkbox"
              checked={showsInternal}
              onchange={() => route.update({ internal: showsInternal ? undefined : "yes" })}
            />
            Internal topics
          </label>
        {/snippet}
        {#snippet cells(topic)}
          <td><a href={link(["topics", topic.name])}>{topic.name}</a></td>
          <td><State state={health(topic)} /></td>
          <td class="number">{count(topic.partitions)}</td>
          <td class="number">{topic.replicas}</td>
          <td class="number">{count(topic.records)}</td>
          <td class="number">{rate(topic.rate)}</td>
        {/snippet}
        {#snippet empty()}<Empty title="No topics yet">Create a topic, or a connector that fills some.</Empty>{/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Page>

{#if draft}
  {const topic = $derived(draft)}
  <Dialog title="Create topic" verb="Create" onsubmit={() => create(topic)} onclose={() => (draft = undefined)}>
    <label>Name<input bind:value={draft.name} required /></label>
    <div class="row">
      <label class="grow">
        Partitions<input type="number" min="1" placeholder="Broker default" bind:value={draft.partitions} />
      </label>
      <label class="grow">
        Replication factor<input type="number" min="1" placeholder="Broker default" bind:value={draft.replicas} />
      </label>
    </div>
    <label>
      Configuration, one key=value per line<textarea rows="3" placeholder="cleanup.policy=compact" bind:value={draft.config}
      ></textarea>
    </label>
  </Dialog>
{/if}
