<!-- @component Edits the configuration of a new or an existing connector, as a form or as JSON, and runs its preflight checks. -->
<script lang="ts">
  import { json } from "@codemirror/lang-json";
  import { untrack } from "svelte";
  import { type Config, type Definition, type Validation, definitionsOf } from "../api/connect";
  import { get, messageOf, path, request } from "../api/http";
  import { plural } from "../format";
  import { Poll } from "../poll.svelte";
  import { link } from "../route.svelte";
  import Editor from "../ui/Editor.svelte";
  import Empty from "../ui/Empty.svelte";
  import { notify } from "../ui/feedback.svelte";
  import Notice from "../ui/Notice.svelte";
  import Form from "./Form.svelte";

  const { existing }: { existing?: Config } = $props();
  const CLASS = "connector.class";
  const HIDDEN = "[hidden]";
  const language = json();
  const plugins = new Poll(() => get<{ class: string; type: string }[]>("connect/connector-plugins"));
  let text = $state(untrack(() => (existing ? JSON.stringify(existing, null, 2) : "")));
  let showsJson = $state(false);
  let definitions = $state.raw<Definition[]>([]);
  let checked = $state.raw<Validation>();
  let failure = $state<string>();
  let isBusy = $state(false);

  /** Accepts a flat object or `{"name": .., "config": {..}}`, as the REST API does. Returns the error of any other text. */
  const parsed = $derived.by((): Config | string => {
    try {
      // Numbers become strings first, so that they keep their digits.
      const exact = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) =>
        token.startsWith('"') ? token : `"${token}"`,
      );
      JSON.parse(text || "{}");
      const given = JSON.parse(exact || "{}") as Record<string, unknown>;
      const flat = typeof given.config === "object" ? { name: given.name, ...given.config } : given;
      const entries = Object.entries(flat).filter(([, value]) => value !== undefined && value !== null);
      const nested = entries.find(([, value]) => typeof value === "object");
      return nested
        ? `The value of ${nested[0]} must be a string.`
        : Object.fromEntries(entries.map(([key, value]) => [key, String(value)]));
    } catch (error) {
      return `The text is not a JSON object: ${messageOf(error)}`;
    }
  });
  const config = $derived(typeof parsed === "string" ? undefined : parsed);
  const plugin = $derived(config?.[CLASS]);
  /** A validation rejects a hidden secret, whereas saving keeps the stored secret and validates again. */
  const keepsSecret = (key: string): boolean => existing?.[key] === HIDDEN && config?.[key] === HIDDEN;
  const errors = $derived(
    Object.fromEntries(
      checked?.configs.flatMap(({ value }) =>
        value?.errors.length && !keepsSecret(value.name) ? [[value.name, value.errors]] : [],
      ) ?? [],
    ),
  );
  const problems = $derived(Object.values(errors).flat().length);

  function set(key: string, value: string): void {
    const entries = Object.entries({ ...config, [key]: value }).filter(([name]) => name !== key || value);
    text = JSON.stringify(Object.fromEntries(entries), null, 2);
  }

  $effect(() => {
    let isCurrent = true;
    definitions = [];
    if (plugin && !showsJson) {
      definitionsOf(plugin, untrack(() => config?.name) || "new").then(
        (found) => isCurrent && (definitions = found.filter(({ name }) => name !== "name" && name !== CLASS)),
        (error: unknown) => isCurrent && (failure = messageOf(error)),
      );
    }
    return () => (isCurrent = false);
  });

  async function check(saves: boolean): Promise<void> {
    const name = existing?.name ?? config?.name ?? "";
    [isBusy, failure, checked] = [true, undefined, undefined];
    try {
      checked = await request<Validation>("PUT", path`connect/connector-plugins/${plugin ?? ""}/config/validate`, config);
      if (saves && !problems) {
        await (existing
          ? request("PUT", path`connect/connectors/${name}/config`, config)
          : request("POST", "connect/connectors", { name, config }));
        notify(`${existing ? "Saved" : "Created"} connector ${name}.`);
        location.hash = link(["connectors", name], { tab: "status" });
      }
    } catch (error) {
      failure = messageOf(error);
    }
    isBusy = false;
  }
</script>

<div class="columns">
  <div class="stack">
    <div class="row">
      <label class="grow">
        Name<input
          disabled={!!existing || !config}
          value={config?.name ?? ""}
          oninput={(event) => set("name", event.currentTarget.value)}
        />
      </label>
      <label class="grow">
        Plugin
        <select disabled={!config} value={plugin ?? ""} onchange={(event) => set(CLASS, event.currentTarget.value)}>
          <option value="">Select a plugin</option>
          {#each plugins.data ?? [] as one (one.class)}<option value={one.class}>
              {one.class.split(".").pop()} ({one.type}, {one.class.split(".")[1]})
            </option>{/each}
          {#if plugin && !plugins.data?.some((one) => one.class === plugin)}<option>{plugin}</option>{/if}
        </select>
      </label>
      <button disabled={!config} onclick={() => (showsJson = !showsJson)}>{showsJson ? "Edit as a form" : "Edit as JSON"}</button>
    </div>
    {#if showsJson}
      <Editor
        bind:value={text}
        label="Connector JSON"
        hint="Paste a Kafka Connect configuration"
        {language}
        onrun={() => check(false)}
      />
    {:else if config && plugin}
      <Form {definitions} {config} {errors} onchange={set} />
    {:else}
      <div class="card">
        <Empty title="Select a plugin">Or edit as JSON, and paste a configuration for Kafka Connect or Debezium.</Empty>
      </div>
    {/if}
  </div>
  <section class="card preflight" aria-label="Preflight checks">
    <header><h2>Preflight checks</h2></header>
    <div class="padded stack">
      <div class="row">
        <button disabled={isBusy || !plugin} onclick={() => check(false)}>Check</button>
        <button class="primary" disabled={isBusy || !plugin} onclick={() => check(true)}>{existing ? "Save" : "Create"}</button>
      </div>
      {#each [typeof parsed === "string" ? parsed : undefined, failure, plugins.error].filter((error) => error !== undefined) as error, at (at)}
        <Notice tone="bad" text={error} />
      {/each}
      {#if isBusy}
        <p class="muted" role="status">Checking…</p>
      {:else if problems}
        <p>{plural(problems, "problem")}</p>
        {#each Object.entries(errors) as [key, messages] (key)}<Notice tone="bad" title={key} text={messages.join("\n")} />{/each}
      {:else if checked && !failure}
        <Notice
          tone="good"
          text={checked.error_count
            ? "The keys are valid. Saving also checks the connection, with the stored secrets."
            : "The worker found no problem."}
        />
      {:else}
        <p class="muted">
          The worker checks the keys, and a Tidemill worker also connects to the external system. Nothing is saved while a check
          fails.
        </p>
      {/if}
      {#each checked?.warnings ?? [] as warning, at (at)}<Notice tone="warn" text={warning} />{/each}
    </div>
  </section>
</div>

<style>
  .columns {
    display: grid;
    grid-template-columns: minmax(0, 1fr) 340px;
    align-items: start;
    gap: 16px;
  }
  .preflight {
    position: sticky;
    top: 16px;
    max-height: calc(100vh - 32px);
    overflow: auto;
  }
  @media (width < 1100px) {
    .columns {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
