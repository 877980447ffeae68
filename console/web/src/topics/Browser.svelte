<!-- @component Searches the records of a topic. The criteria are in the URL. -->
<script lang="ts">
  import { messageOf } from "../api/http";
  import type { Search } from "../api/kafka";
  import { parseTime } from "../format";
  import { route } from "../route.svelte";
  import Notice from "../ui/Notice.svelte";
  import Records from "./Records.svelte";

  const { topic }: { topic: string } = $props();
  const NAMES = ["start", "at", "partition", "key", "where", "limit"] as const;
  type Criteria = Record<(typeof NAMES)[number], string>;

  // As text, so that the search is not repeated when another parameter changes.
  const applied = $derived(JSON.stringify(Object.fromEntries(NAMES.map((name) => [name, route.parameters[name] ?? ""]))));
  const form = $derived.by(() => {
    const criteria = $state(JSON.parse(applied) as Criteria);
    return criteria;
  });
  let searches = $state(0);

  const query = $derived.by((): Search | string => {
    const { start, at, partition, key, where, limit } = JSON.parse(applied) as Criteria;
    try {
      return {
        topic,
        start:
          start === "offset"
            ? { offset: at }
            : start === "time"
              ? { time: parseTime(at) }
              : start === "oldest" || start === "live"
                ? start
                : "newest",
        partition: partition ? Number(partition) : undefined,
        key: key || undefined,
        condition: where || undefined,
        limit: Number(limit || 50),
      };
    } catch (error) {
      return messageOf(error);
    }
  });

  function submit(event: SubmitEvent): void {
    event.preventDefault();
    route.update({ ...form });
    searches++;
  }
</script>

<form class="row" role="search" onsubmit={submit}>
  <label>
    From
    <select bind:value={form.start} onchange={() => (form.at = "")}>
      <option value="">Newest</option>
      <option value="live">Live tail</option>
      <option value="oldest">Oldest</option>
      <option value="offset">Offset</option>
      <option value="time">Time</option>
    </select>
  </label>
  {#if form.start === "offset"}
    <label>Offset<input required inputmode="numeric" pattern="\d+" size="12" bind:value={form.at} /></label>
  {:else if form.start === "time"}
    <label>Time (UTC)<input required type="datetime-local" step="1" bind:value={form.at} /></label>
  {/if}
  <label>Partition<input inputmode="numeric" pattern="\d*" size="5" placeholder="All" bind:value={form.partition} /></label>
  <label>Key<input size="12" placeholder="Any" bind:value={form.key} /></label>
  <label class="grow where">
    SQL condition<input
      type="search"
      class="mono"
      placeholder="amount > 100 AND address.city LIKE 'O%'"
      bind:value={form.where}
    />
  </label>
  <label>
    Limit
    <select bind:value={form.limit}><option value="">50</option><option>200</option><option>500</option></select>
  </label>
  <button>Search</button>
</form>

{#if typeof query === "string"}
  <Notice tone="bad" text={query} />
{:else}
  {#key `${searches} ${applied}`}<Records {query} />{/key}
{/if}

<style>
  .where {
    min-width: 240px;
  }
</style>
