<!-- @component One query: its plan with row counts, its errors, and the reasons why it may have no rows. -->
<script lang="ts">
  import { type Entity, execute, quoted } from "../api/sql";
  import { time } from "../format";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import { go } from "../route.svelte";
  import { session } from "../session.svelte";
  import Code from "../ui/Code.svelte";
  import { attempt, confirm } from "../ui/feedback.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Notice from "../ui/Notice.svelte";
  import Page from "../ui/Page.svelte";
  import State from "../ui/State.svelte";
  import Plan from "./Plan.svelte";

  const { name }: { name: string } = $props();
  const send = (verb: string): Promise<Entity | undefined> => execute(`${verb} ${quoted(name)};`);
  const poll = new Poll(() => send("EXPLAIN"), LIVE_MS);
  const query = $derived(poll.data?.queryDescription);
  const isPaused = $derived(query?.state === "PAUSED");
  const reasons = $derived(poll.data?.warnings?.map((warning) => warning.message) ?? []);

  /** Names the step at which the rows end, if the result has none. */
  const dryStep = $derived.by(() => {
    const counts = query?.rowCounts;
    if (counts?.[0] !== 0) return undefined;
    if (counts.every((rows) => !rows)) return "No source has delivered a row since this server started the query.";
    return "The query has read rows but written none since this server started it. The lowest step with 0 rows drops or holds them.";
  });

  function terminate(): void {
    const consequence = "The query stops for good, and its state is deleted. Its output topic stays.";
    confirm({
      title: "Terminate query",
      consequence,
      verb: "Terminate",
      action: () => send("TERMINATE").then(() => go("queries")),
    });
  }
</script>

<Page title={name} parent={["queries", "Queries"]}>
  {#snippet badge()}{#if query?.state}<State state={query.state} />{/if}{/snippet}
  {#snippet actions()}
    {#if session.mayChange && query}
      <button class="danger" onclick={terminate}>Terminate</button>
      {#if query.state}
        <button
          onclick={() =>
            attempt(
              () => send(isPaused ? "RESUME" : "PAUSE").then(poll.refresh),
              isPaused ? "Resumed the query." : "Paused the query.",
            )}
        >
          {isPaused ? "Resume" : "Pause"}
        </button>
      {/if}
    {/if}
  {/snippet}
  <Loaded {poll}>
    {#if query}
      {#each query.queryErrors?.slice(-3) ?? [] as { errorMessage, timestamp }, at (at)}
        <Notice tone={query.state === "ERROR" ? "bad" : "warn"} title="Error at {time(timestamp)} UTC" text={errorMessage} />
      {/each}
      <Code label="Statement" text={query.statementText} />
      {#if dryStep || reasons.length}
        <Notice
          tone="info"
          title={dryStep ? "Why there are no rows" : "Progress and dropped rows"}
          text={[dryStep ?? [], reasons].flat().join("\n")}
        />
      {/if}
      <section class="card">
        <header>
          <h2 class="grow">Plan</h2>
          <span class="muted">Counted on one server, since it started the query</span>
        </header>
        <Plan description={query} />
      </section>
    {/if}
  </Loaded>
</Page>
