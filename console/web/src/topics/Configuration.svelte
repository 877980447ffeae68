<!-- @component The configuration of a topic. -->
<script lang="ts">
  import { get, path, request } from "../api/http";
  import { Poll, SLOW_MS } from "../poll.svelte";
  import { session } from "../session.svelte";
  import Dialog from "../ui/Dialog.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Notice from "../ui/Notice.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  interface Entry {
    name: string;
    value: string | null;
    isSet: boolean;
    help: string | null;
  }

  const { topic }: { topic: string } = $props();
  const poll = new Poll(() => get<Entry[]>(path`topics/${topic}/config`), SLOW_MS);
  let draft = $state<Entry & { usesDefault: boolean }>();

  const columns: Column<Entry>[] = [
    { title: "Key", value: (entry) => entry.name },
    { title: "Value", value: (entry) => entry.value ?? "" },
    { title: "Source", value: (entry) => (entry.isSet ? "Topic" : "Default") },
    { title: "Actions" },
  ];

  async function save({ name, value, usesDefault }: NonNullable<typeof draft>): Promise<void> {
    await request("PUT", path`topics/${topic}/config`, { [name]: usesDefault ? null : (value ?? "") });
    await poll.refresh();
  }
</script>

<Loaded {poll}>
  {#snippet children(rows)}
    <Table title="Keys" isMain {rows} {columns}>
      {#snippet cells(entry)}
        <td class="mono">{entry.name}</td>
        <td class="mono">{entry.value ?? "–"}</td>
        <td>
          {#if entry.isSet}<State state="Topic" />{:else}<span class="muted">Default</span>{/if}
        </td>
        <td class="number">
          {#if session.mayChange}
            <button class="quiet" aria-label="Edit {entry.name}" onclick={() => (draft = { ...entry, usesDefault: false })}>
              Edit
            </button>
          {/if}
        </td>
      {/snippet}
    </Table>
  {/snippet}
</Loaded>

{#if draft}
  {const entry = $derived(draft)}
  <Dialog title={entry.name} onsubmit={() => save(entry)} onclose={() => (draft = undefined)}>
    {#if entry.help}<p class="muted">{entry.help}</p>{/if}
    <label>Value<input bind:value={draft.value} disabled={entry.usesDefault} /></label>
    {#if entry.isSet}<label class="inline">
        <input type="checkbox" bind:checked={draft.usesDefault} />Use the broker's default
      </label>{/if}
    {#if /retention|cleanup|compaction/.test(entry.name)}<Notice
        tone="warn"
        text="A change of this key can delete records at once."
      />{/if}
  </Dialog>
{/if}
