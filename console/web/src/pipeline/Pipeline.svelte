<!-- @component The home page: the whole system as one graph, and the live records of the selected stage. -->
<script lang="ts">
  import { count, rate } from "../format";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import { link, route } from "../route.svelte";
  import { session } from "../session.svelte";
  import Records from "../topics/Records.svelte";
  import Empty from "../ui/Empty.svelte";
  import Figures from "../ui/Figures.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Notice from "../ui/Notice.svelte";
  import Page from "../ui/Page.svelte";
  import Diagram from "./Diagram.svelte";
  import { type Stage, graphLoader, related } from "./graph";

  const MAX_STAGES = 120;
  const poll = new Poll(graphLoader(session.features ?? { hasConnect: false, hasSql: false }), LIVE_MS);
  const stages = $derived(poll.data ? related(poll.data, route.parameters.filter ?? "") : []);
  const selected = $derived(poll.data?.stages.find((stage) => stage.id === route.parameters.stage));
  const topic = $derived(selected?.topics.find((name) => name === route.parameters.topic) ?? selected?.topics[0]);

  function figures(all: Stage[]): Record<string, string> {
    const of = (section: Stage["section"]): Stage[] => all.filter((stage) => stage.section === section);
    return {
      Connectors: count(of("connectors").length),
      Topics: count(of("topics").length),
      Queries: count(of("queries").length),
      "Records written": rate(of("topics").reduce((sum, stage) => sum + (stage.rate ?? 0), 0)),
      "Total lag": count(all.reduce((sum, stage) => sum + BigInt(stage.lag ?? 0), 0n)),
      Failing: count(all.filter((stage) => ["FAILED", "ERROR", "Offline"].includes(stage.state ?? "")).length),
    };
  }
</script>

<Page title="Pipeline">
  {#snippet actions()}
    <input
      type="search"
      aria-label="Filter the pipeline"
      placeholder="Filter  /"
      value={route.parameters.filter ?? ""}
      oninput={(event) => route.update({ filter: event.currentTarget.value })}
    />
  {/snippet}
  <Loaded {poll}>
    {#snippet children(graph)}
      {#each graph.problems as problem (problem)}<Notice tone="warn" text={problem} />{/each}
      <Figures figures={figures(graph.stages)} />
      {#if stages.length > MAX_STAGES}
        <Notice
          tone="info"
          text="The graph has {MAX_STAGES} of {count(stages.length)} stages. Filter it by name to see the others."
        />
      {/if}
      {#if stages.length}
        <Diagram stages={stages.slice(0, MAX_STAGES)} flows={graph.flows} isShort={!!selected} />
      {:else if graph.stages.length}
        <div class="card"><Empty title="Nothing matches the filter" /></div>
      {:else}
        <div class="card">
          <Empty title="Nothing flows yet">
            Capture a database with a <a href={link(["connectors"])}>connector</a>, or create a
            <a href={link(["topics"])}>topic</a>. Then transform it with <a href={link(["sql"])}>SQL</a>.
          </Empty>
        </div>
      {/if}
    {/snippet}
  </Loaded>
  {#if selected}
    <div class="row bar">
      <h2>{selected.name}</h2>
      {#if selected.topics.length > 1}
        <select aria-label="Topic" value={topic} onchange={(event) => route.update({ topic: event.currentTarget.value })}>
          {#each selected.topics as name (name)}<option>{name}</option>{/each}
        </select>
      {:else if topic && selected.kind !== "Topic"}
        <span class="muted">Records of {topic}</span>
      {/if}
      <span class="grow"></span>
      <a class="button" href={link([selected.section, selected.name])}>Open {selected.kind.toLowerCase()}</a>
      <a class="button" href={route.with({ stage: undefined, topic: undefined })}>Close</a>
    </div>
    {#if selected.error}<Notice tone="bad" text={selected.error} />{/if}
    {#if topic}
      {#key topic}<Records query={{ topic, start: "live", limit: 20 }} />{/key}
    {:else}
      <div class="card"><Empty title="No records yet">This connector has not written to a topic.</Empty></div>
    {/if}
  {/if}
</Page>

<style>
  .bar {
    align-items: center;
    gap: 10px;
  }
</style>
