<!-- @component The text of a version, with its differences from another version. -->
<script lang="ts">
  import { diffLines } from "diff";
  import { get, path } from "../api/http";
  import { Poll } from "../poll.svelte";
  import { link } from "../route.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import { type Version, textOf } from "./version";

  const { subject, version, base }: { subject: string; version: string; base?: string } = $props();
  const DIFF_TIMEOUT_MS = 2000;

  const poll = new Poll(async () => {
    const load = (number: string): Promise<Version> => get(path`registry/subjects/${subject}/versions/${number}`);
    const [shown, other] = await Promise.all([load(version), load(base ?? version)]);
    const [before, after] = [textOf(other), textOf(shown)];
    const replaced = [
      { value: before, added: false, removed: true },
      { value: after, added: true, removed: false },
    ];
    return { shown, parts: diffLines(before, after, { timeout: DIFF_TIMEOUT_MS }) ?? replaced };
  });
</script>

<Loaded {poll}>
  {#snippet children({ shown, parts })}
    <section class="card">
      <header>
        <h2 class="grow">Version {shown.version}{base ? `, compared with version ${base}` : ""}</h2>
        {#each shown.references ?? [] as reference (reference.name)}
          <a href={link(["schemas", reference.subject], { version: `${reference.version}` })}>{reference.name}</a>
        {/each}
        <span class="muted">{shown.schemaType ?? "AVRO"}, schema id {shown.id}</span>
      </header>
      <div class="text mono">
        {#each parts as { value, added, removed }, at (at)}
          <svelte:element this={added ? "ins" : removed ? "del" : "span"}>
            {value.slice(0, -1).replace(/^/gm, added ? "+ " : removed ? "− " : "  ")}
          </svelte:element>
        {/each}
      </div>
    </section>
  {/snippet}
</Loaded>

<style>
  .text {
    padding: 10px 0;
  }
  .text > :global(*) {
    display: block;
    padding: 0 14px;
    white-space: pre-wrap;
    overflow-wrap: anywhere;
    text-decoration: none;
  }
  .text :global(ins) {
    background: var(--good-wash);
  }
  .text :global(del) {
    background: var(--bad-wash);
  }
</style>
