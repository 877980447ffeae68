<!-- @component Runs one search or live tail, and lists its records. A live tail reconnects by itself. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { HttpError, messageOf } from "../api/http";
  import { type Part, type Progress, type Search, type TopicRecord, search } from "../api/kafka";
  import { bytes, count, plural, time } from "../format";
  import { LIVE_MS } from "../poll.svelte";
  import { route } from "../route.svelte";
  import { session } from "../session.svelte";
  import Empty from "../ui/Empty.svelte";
  import Notice from "../ui/Notice.svelte";
  import RecordDialog from "./RecordDialog.svelte";

  const { query }: { query: Search } = $props();
  const CELL_CHARS = 300;
  const isLive = $derived(query.start === "live");
  let records = $state.raw<TopicRecord[]>([]);
  let progress = $state.raw<Progress>();
  let error = $state<string>();
  let isRunning = $state(true);
  let attempts = $state(0);

  /** Orders one partition by offset, and several by time. */
  function ordered(found: TopicRecord[]): TopicRecord[] {
    const isOnePartition = found.every((record) => record.partition === found[0]?.partition);
    const position = (record: TopicRecord): bigint => BigInt(isOnePartition ? record.offset : record.timestamp);
    const all = found.toSorted((one, other) =>
      Number(position(one) - position(other) || BigInt(one.offset) - BigInt(other.offset)),
    );
    return isLive || query.start === "newest" ? all.reverse() : all;
  }

  async function run(signal: AbortSignal): Promise<void> {
    let found: TopicRecord[] | undefined;
    try {
      for await (const chunk of search(query, signal)) {
        [progress, error] = [chunk.progress ?? progress, undefined];
        if (chunk.records !== found) records = ordered((found = chunk.records));
      }
      isRunning = false;
    } catch (failure) {
      if (signal.aborted) return;
      error = messageOf(failure);
      if (isLive && !(failure instanceof HttpError && failure.status === 400)) setTimeout(() => attempts++, LIVE_MS);
      else isRunning = false;
    }
  }

  $effect(() => {
    void attempts;
    if (!isRunning) return;
    const controller = new AbortController();
    void untrack(() => run(controller.signal));
    return () => controller.abort();
  });

  const status = $derived.by(() => {
    if (isLive && !isRunning) return "Paused";
    if (isLive && error) return "Reconnecting";
    if (isLive) return Number(progress?.skipped) ? `Live; skipped ${count(progress?.skipped)} offsets to keep up` : "Live";
    const scanned = progress ? `searched ${count(progress.scanned)} of ${count(progress.total)} offsets` : "starting";
    return `${plural(records.length, "record")}; ${scanned}`;
  });
</script>

{#snippet cell(part: Part | null)}
  {#if !part}
    <span class="muted">null</span>
  {:else}
    {#if !["json", "text", "connect"].includes(part.format) || part.isTruncated}<span class="format">
        {part.format}{part.isTruncated ? `, ${bytes(part.bytes)}` : ""}
      </span>{/if}
    {part.text.slice(0, CELL_CHARS)}
  {/if}
{/snippet}

{#if error && (session.isReachable || !isLive)}<Notice tone="bad" text={error} />{/if}
{#if progress?.isIncomplete}
  <Notice tone="warn" text="The search ended early. A partition is unavailable, or an open transaction hides its last records." />
{/if}
<section class="card" aria-label="Records">
  <header>
    {#if isRunning && !error}<span class="pulse"></span>{/if}
    <span class="muted grow">{status}</span>
    {#if isRunning || isLive}
      <button class="quiet" onclick={() => (isRunning = !isRunning)}>{!isLive ? "Stop" : isRunning ? "Pause" : "Resume"}</button>
    {/if}
  </header>
  {#if records.length}
    <table>
      <thead>
        <tr><th class="offset">Partition / offset</th><th class="time">Time (UTC)</th><th class="key">Key</th><th>Value</th></tr>
      </thead>
      <tbody>
        {#each records as record (`${record.partition}/${record.offset}`)}
          <tr class="mono">
            <td>
              <a href={route.with({ record: `${record.partition}/${record.offset}` })}>{record.partition} / {record.offset}</a>
            </td>
            <td class="muted">{time(record.timestamp)}</td>
            <td>{@render cell(record.key)}</td>
            <td>{@render cell(record.value)}</td>
          </tr>
        {/each}
      </tbody>
    </table>
  {:else if isLive}
    <Empty title="Waiting for records">New records appear here once they are committed.</Empty>
  {:else if !isRunning && !error}
    <Empty title={query.key || query.condition ? "No record matches" : "No records"}>
      {query.condition
        ? "A missing field is null, and a comparison with null is never true."
        : "Only committed records are shown."}
    </Empty>
  {/if}
</section>

{#if route.parameters.record}
  {#key route.parameters.record}<RecordDialog topic={query.topic} position={route.parameters.record} />{/key}
{/if}

<style>
  table {
    table-layout: fixed;
  }
  td {
    overflow: hidden;
    white-space: nowrap;
    text-overflow: ellipsis;
    unicode-bidi: isolate;
  }
  td:first-child {
    white-space: normal;
  }
  .offset {
    width: 140px;
  }
  .time {
    width: 205px;
  }
  .key {
    width: 18%;
  }
  header {
    min-height: 45px;
  }
  .format {
    padding: 0 5px;
    border-radius: 4px;
    background: var(--raised);
    color: var(--muted);
  }
  .pulse {
    width: 8px;
    height: 8px;
    border-radius: 50%;
    background: var(--good);
    animation: pulse 1s infinite alternate;
  }
  @keyframes pulse {
    to {
      opacity: 0.3;
    }
  }
  @media (width < 800px) {
    th {
      white-space: normal;
    }
    .offset,
    .time {
      width: 22%;
    }
  }
</style>
