<!-- @component A dialog that writes one record. -->
<script lang="ts">
  import { path, request } from "../api/http";
  import { pairs } from "../format";
  import { session } from "../session.svelte";
  import Dialog from "../ui/Dialog.svelte";
  import { notify } from "../ui/feedback.svelte";

  const { topic, onproduce, onclose }: { topic: string; onproduce: () => void; onclose: () => void } = $props();
  const parts = $state([
    { title: "Key", format: "text", text: "", rows: 1 },
    { title: "Value", format: "text", text: "", rows: 7 },
  ]);
  let headers = $state("");
  let partition = $state<number>();

  async function produce(): Promise<void> {
    const [key, value] = parts.map(({ title, format, text }) =>
      format === "null" || (title === "Key" && !text) ? null : { format, text },
    );
    const record = { key, value, partition, headers: pairs(headers) };
    const written = await request<{ partition: number; offset: string }>("POST", path`topics/${topic}/records`, record);
    notify(`Wrote the record to partition ${written.partition} at offset ${written.offset}.`);
    onproduce();
  }
</script>

<Dialog title="Produce a record" verb="Produce" isWide onsubmit={produce} {onclose}>
  {#each parts as part (part.title)}
    <div class="part">
      <label>
        {part.title}
        <textarea
          rows={part.rows}
          placeholder={part.title === "Key" ? "No key" : ""}
          disabled={part.format === "null"}
          bind:value={part.text}></textarea>
      </label>
      <label>
        {part.title} format
        <select bind:value={part.format}>
          <option value="text">Text or JSON</option>
          {#if session.features?.hasRegistry}<option value="schema">JSON with the latest schema</option>{/if}
          <option value="hex">Hexadecimal bytes</option>
          {#if part.title === "Value"}<option value="null">Null (tombstone)</option>{/if}
        </select>
      </label>
    </div>
  {/each}
  <div class="part">
    <label>Headers, one name=value per line<textarea rows="2" bind:value={headers}></textarea></label>
    <label>Partition<input type="number" min="0" placeholder="By key" bind:value={partition} /></label>
  </div>
</Dialog>

<style>
  .part {
    display: grid;
    grid-template-columns: 1fr 230px;
    align-items: start;
    gap: 10px;
  }
</style>
