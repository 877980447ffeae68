<!-- @component Shows one record in full. `position` is `PARTITION/OFFSET`. -->
<script lang="ts">
  import { type Part, type TopicRecord, search } from "../api/kafka";
  import { bytes, time } from "../format";
  import { indent } from "../json-text";
  import { Poll } from "../poll.svelte";
  import { route } from "../route.svelte";
  import Code from "../ui/Code.svelte";
  import Dialog from "../ui/Dialog.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Notice from "../ui/Notice.svelte";

  const { topic, position }: { topic: string; position: string } = $props();
  const [partition = "", offset = ""] = $derived(position.split("/"));
  const TIMEOUT_MS = 30_000;

  const poll = new Poll(async (): Promise<TopicRecord | null> => {
    const query = { topic, partition: Number(partition), start: { offset }, limit: 1, isWhole: true };
    let found: TopicRecord | undefined;
    for await (const { records } of search(query, AbortSignal.timeout(TIMEOUT_MS))) found = records[0];
    return found?.offset === offset ? found : null;
  });

  function readable({ format, text, schemaId }: Part): string {
    if (format === "hex") return text.replace(/.{8}/g, "$& ");
    return ["json", "connect"].includes(format) || schemaId !== null ? indent(text) : text;
  }
</script>

{#snippet section(title: string, part: Part | null)}
  <p>
    <strong>{title}</strong>
    <span class="muted">
      {part ? `${part.format}, ${bytes(part.bytes)}${part.schemaId === null ? "" : `, schema ${part.schemaId}`}` : "null"}
    </span>
  </p>
  {#if part?.problem}<Notice tone="warn" title="Not decoded with a schema" text={part.problem} />{/if}
  {#if part}<Code label={title} text={readable(part)} />{/if}
  {#if part?.envelope}
    <details><summary>As stored, with its schema</summary><Code label="Stored {title}" text={indent(part.envelope)} /></details>
  {/if}
{/snippet}

<Dialog title="Partition {partition}, offset {offset}" isWide onclose={() => route.update({ record: undefined })}>
  <Loaded {poll}>
    {#snippet children(record)}
      {#if record}
        <p class="muted">{topic} · {time(record.timestamp)} UTC</p>
        {@render section("Key", record.key)}
        {@render section("Value", record.value)}
        {#if record.headers.length}
          <strong>Headers</strong>
          <Code label="Headers" text={record.headers.map(([name, value]) => `${name}: ${value?.text ?? "null"}`).join("\n")} />
        {/if}
      {:else}
        <Notice tone="warn" text="There is no committed record at this offset. Retention or compaction may have removed it." />
      {/if}
    {/snippet}
  </Loaded>
</Dialog>
