<!-- @component The result of one statement. -->
<script lang="ts">
  import { count, plural } from "../format";
  import { link } from "../route.svelte";
  import Code from "../ui/Code.svelte";
  import Notice from "../ui/Notice.svelte";
  import State from "../ui/State.svelte";
  import Plan from "./Plan.svelte";
  import Rows from "./Rows.svelte";
  import { MAX_ROWS, type Run } from "./run.svelte";

  const { run }: { run: Run } = $props();
  const status = $derived(run.entity?.commandStatus);

  /** The objects that a `SHOW` or `DESCRIBE` statement lists. */
  const listed = $derived.by((): Record<string, unknown>[] | undefined => {
    if (!run.entity || status || run.entity.queryDescription) return undefined;
    const fields = run.entity.sourceDescription?.fields;
    if (fields) return fields.map((field) => ({ column: field.name, type: field.schema.type, key: field.type === "KEY" }));
    const members = Object.entries(run.entity).filter(([name]) => !["@type", "warnings", "statementText"].includes(name));
    const list: unknown = members.find(
      ([, value]) => Array.isArray(value) && value.every((item) => typeof item === "object"),
    )?.[1];
    return (list as Record<string, unknown>[] | undefined) ?? members.map(([name, value]) => ({ name, value }));
  });
  /** The properties that `DESCRIBE .. EXTENDED` adds to the columns. */
  const details = $derived.by((): [string, unknown][] => {
    const source = run.entity?.sourceDescription;
    if (!source?.extended) return [];
    const isSet = (value: unknown): boolean => (Array.isArray(value) ? value.length > 0 : value !== "" && value !== null);
    return Object.entries(source).filter(([name, value]) => !["fields", "extended"].includes(name) && isSet(value));
  });
  const names = $derived(
    Object.keys(listed?.[0] ?? {}).sort((one, other) => Number(/^(name|id)$/.test(other)) - Number(/^(name|id)$/.test(one))),
  );
  const reasons = $derived(run.isRunning && !run.total ? run.reasons : []);
  const size = $derived(
    !run.isCutOff
      ? plural(run.total, "row")
      : run.isPush
        ? `Newest ${MAX_ROWS} of ${count(run.total)} rows`
        : `First ${MAX_ROWS} rows; there are more`,
  );
</script>

<section class="card" aria-label="Result of {run.statement}">
  <header>
    <State state={run.error ? "Failed" : run.isRunning ? "Running" : "Completed"} />
    <code class="grow">{run.statement}</code>
    {#if run.columns}<span class="muted">{size}</span>{/if}
    {#if run.isRunning}<button class="quiet" onclick={() => run.stop()}>Stop</button>{/if}
  </header>
  {#if run.error || status || run.warnings.length || reasons.length}
    <div class="padded stack">
      {#if run.error}<div class="mono"><Notice tone="bad" text={run.error} /></div>{/if}
      {#if status}<p>
          {status.message}
          {#if status.queryId}<a href={link(["queries", status.queryId])}>Show the query</a>{/if}
        </p>{/if}
      {#each run.warnings as warning, at (at)}<Notice tone="warn" text={warning} />{/each}
      {#if reasons.length}<Notice tone="info" title="Why there are no rows yet" text={reasons.join("\n")} />{/if}
    </div>
  {/if}
  {#if run.columns}
    <Rows columns={run.columns} rows={run.rows} />
  {:else if run.entity?.queryDescription}
    <Plan description={run.entity.queryDescription} />
  {:else if listed?.length}
    <Rows
      columns={names.map((name) => ({ name, type: "" }))}
      rows={listed.map((item, number) => ({ number, cells: names.map((name) => JSON.stringify(item[name] ?? null)) }))}
    />
  {:else if listed}
    <p class="padded muted">The list is empty.</p>
  {/if}
  {#if details.length}
    <div class="padded"><Code label="Details" text={JSON.stringify(Object.fromEntries(details), null, 2)} /></div>
  {/if}
</section>

<style>
  header {
    flex-wrap: nowrap;
  }
  header:last-child {
    border-bottom: 0;
  }
  header .muted {
    white-space: nowrap;
  }
  code {
    overflow: hidden;
    white-space: nowrap;
    text-overflow: ellipsis;
  }
</style>
