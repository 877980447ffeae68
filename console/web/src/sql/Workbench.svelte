<!-- @component The SQL editor, its results and the catalog. The script is in the URL, but opening a URL never runs it. -->
<script lang="ts">
  import type { CompletionContext, CompletionResult } from "@codemirror/autocomplete";
  import { SQLDialect, sql } from "@codemirror/lang-sql";
  import { DIALECT, type Settings, execute, initialDialect, quoted, sources } from "../api/sql";
  import { Poll, SLOW_MS } from "../poll.svelte";
  import { route } from "../route.svelte";
  import Editor from "../ui/Editor.svelte";
  import Empty from "../ui/Empty.svelte";
  import { confirm } from "../ui/feedback.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import Result from "./Result.svelte";
  import { Run } from "./run.svelte";
  import { isDestructive, statements } from "./script";

  const KEYWORDS =
    "all and as asc between by case changes connector connectors create cross define delete desc describe distinct drop else emit end " +
    "exists explain extended false filter final from full functions grace group having hopping if in inner insert interval into is join " +
    "key left like limit materialized not null on or order outer over partition pause period primary print queries replace resume right " +
    "select session set show sink size source stream streams table tables terminate then topic topics true tumbling union unset values " +
    "view views when where window with within";
  const TYPES = "array bigint boolean bytes date decimal double int integer map string struct time timestamp varchar";
  /** A script with one of these words stays out of the URL, and so out of the browser's history. */
  const SECRET = /password|secret|credential|jaas|token|api\.key/i;

  const catalog = new Poll(sources, SLOW_MS);
  const functions = new Poll(
    async () => (await execute("SHOW FUNCTIONS;"))?.functions?.map(({ name }) => name.toLowerCase()) ?? [],
  );
  let script = $derived(route.parameters.script ?? "");
  let startsAtBeginning = $state(false);
  /** Undefined until the server has answered, and for a server without dialects. */
  let dialectName = $state<string>();
  let runs = $state.raw<Run[]>([]);
  let editor = $state<ReturnType<typeof Editor>>();

  const schema = $derived(
    JSON.stringify(Object.fromEntries(catalog.data?.map(({ name, fields }) => [name, fields.map((field) => field.name)]) ?? [])),
  );
  const language = $derived.by(() => {
    const builtin = functions.data?.join(" ");
    const dialect = SQLDialect.define({
      keywords: KEYWORDS,
      types: TYPES,
      builtin,
      identifierQuotes: '`"',
      caseInsensitiveIdentifiers: true,
    });
    const tables = JSON.parse(schema) as Record<string, string[]>;
    const columns = [...new Set(Object.values(tables).flat())].map((label) => ({ label, type: "property" }));
    const support = sql({ dialect, schema: tables, upperCaseKeywords: true });
    // The built-in completion offers columns only after the name of a table and a dot.
    const autocomplete = (context: CompletionContext): CompletionResult | null => {
      const word = context.matchBefore(/\.?\w+/);
      return word && !word.text.startsWith(".") ? { from: word.from, options: columns, validFor: /^\w*$/ } : null;
    };
    return [support, support.language.data.of({ autocomplete })];
  });

  async function loadDialect(): Promise<void> {
    const initial = await initialDialect().catch(() => undefined);
    dialectName ??= initial;
  }
  void loadDialect();

  async function runAll(texts: string[]): Promise<void> {
    runs.forEach((run) => run.stop());
    const settings: Settings = { properties: startsAtBeginning ? { "auto.offset.reset": "earliest" } : {}, variables: {} };
    runs = [];
    if (!dialectName) await loadDialect();
    if (dialectName) settings.properties[DIALECT] = dialectName;
    for (const text of texts) {
      const run = new Run(text);
      runs = [run, ...runs];
      await run.start(settings);
      if (run.error || runs[0] !== run) break;
    }
    await catalog.refresh();
  }

  function submit(): void {
    const texts = statements(editor?.selection() || script);
    if (!SECRET.test(script)) route.update({ script });
    const destructive = texts.filter(isDestructive);
    if (!destructive.length) return void runAll(texts);
    const consequence = `These statements stop queries or delete data:\n\n${destructive.join("\n")}`;
    confirm({ title: "Run the script", consequence, verb: "Run", action: () => void runAll(texts) });
  }

  $effect(() => () => {
    runs.forEach((run) => run.stop());
    runs = [];
  });
</script>

<Page title="SQL">
  <div class="columns">
    <div class="stack">
      <Editor
        bind:this={editor}
        bind:value={script}
        label="SQL script"
        hint="SELECT * FROM orders EMIT CHANGES;"
        {language}
        onrun={submit}
      />
      <div class="row bar">
        <button class="primary" disabled={!script.trim()} onclick={submit}>Run</button>
        <span class="muted grow">Ctrl+Enter runs the selection or the whole script.</span>
        {#if dialectName}
          <label class="inline">
            Dialect
            <select bind:value={dialectName}>
              <option>postgres</option>
              <option>ksqldb</option>
            </select>
          </label>
        {/if}
        <label class="inline"><input type="checkbox" bind:checked={startsAtBeginning} />Read streams from the beginning</label>
      </div>
      {#each runs as run (run)}
        <Result {run} />
      {:else}
        <div class="card">
          <Empty title="Results appear here">A query with <code>EMIT CHANGES</code> keeps running and shows each new row.</Empty>
        </div>
      {/each}
    </div>
    <aside class="stack" aria-label="Catalog">
      <Loaded poll={catalog}>
        {#snippet children(all)}
          <section class="card">
            <header><h2>Streams and tables</h2></header>
            {#each all as source (source.name)}
              {const name = $derived(/^[A-Z_][A-Z0-9_]*$/.test(source.name) ? source.name : quoted(source.name))}
              <details>
                <summary>
                  <span class="mono">{source.name}</span> <small class="muted">{source.type.toLowerCase()}</small>
                </summary>
                {#each source.fields as field, at (at)}
                  <p class="mono"><span class="grow">{field.name}</span><span class="muted">{field.schema.type}</span></p>
                {/each}
                <button
                  class="quiet"
                  onclick={() =>
                    (script =
                      `${script.trim()}\nSELECT * FROM ${name}${source.type === "STREAM" ? " EMIT CHANGES" : ""};`.trim())}
                >
                  Insert a query
                </button>
              </details>
            {:else}
              <Empty title="None yet">Declare a topic with <code>CREATE STREAM</code>.</Empty>
            {/each}
          </section>
        {/snippet}
      </Loaded>
    </aside>
  </div>
</Page>

<style>
  .columns {
    display: grid;
    grid-template-columns: minmax(0, 1fr) 270px;
    align-items: start;
    gap: 16px;
  }
  .bar {
    align-items: center;
  }
  details {
    padding: 5px 14px;
    overflow-wrap: anywhere;
  }
  summary {
    min-height: 24px;
    cursor: pointer;
  }
  details p {
    display: flex;
    gap: 8px;
    padding-left: 14px;
  }
  details button {
    margin: 4px 8px;
    color: var(--accent);
  }
  @media (width < 1100px) {
    .columns {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
