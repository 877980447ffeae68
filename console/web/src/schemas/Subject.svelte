<!-- @component One subject and its versions. -->
<script lang="ts">
  import { get, path, request } from "../api/http";
  import { plural } from "../format";
  import { Poll, SLOW_MS } from "../poll.svelte";
  import { go, route } from "../route.svelte";
  import { session } from "../session.svelte";
  import { confirm } from "../ui/feedback.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import Versions from "./Versions.svelte";

  const { name }: { name: string } = $props();
  const poll = new Poll(async () => {
    const versions = await get<number[]>(path`registry/subjects/${name}/versions`);
    const { compatibilityLevel } = await get<{ compatibilityLevel: string }>(path`registry/config/${name}?defaultToGlobal=true`);
    return { versions: versions.map(String), compatibilityLevel };
  }, SLOW_MS);
  const summary = $derived(
    poll.data && `${plural(poll.data.versions.length, "version")} · compatibility ${poll.data.compatibilityLevel}`,
  );

  function remove(): void {
    const consequence = "All its versions are soft-deleted. Existing records can still be read.";
    const action = (): Promise<void> => request("DELETE", path`registry/subjects/${name}`).then(() => go("schemas"));
    confirm({ title: "Delete subject", consequence, verb: "Delete", typed: name, action });
  }
</script>

<Page title={name} parent={["schemas", "Schemas"]} {summary}>
  {#snippet actions()}
    {#if session.mayChange && poll.data}<button class="danger" onclick={remove}>Delete subject</button>{/if}
  {/snippet}
  <Loaded {poll}>
    {#snippet children({ versions })}
      {const version = $derived(route.parameters.version ?? versions.at(-1) ?? "latest")}
      {const base = $derived(route.parameters.base ?? versions[versions.indexOf(version) - 1] ?? "none")}
      <div class="row">
        <label>
          Version
          <select value={version} onchange={(event) => route.update({ version: event.currentTarget.value, base: undefined })}>
            {#each versions as one (one)}<option>{one}</option>{/each}
          </select>
        </label>
        <label>
          Compare with
          <select value={base} onchange={(event) => route.update({ base: event.currentTarget.value })}>
            <option value="none">Nothing</option>
            {#each versions.filter((one) => one !== version) as one (one)}<option value={one}>Version {one}</option>{/each}
          </select>
        </label>
      </div>
      {#key `${version} ${base}`}<Versions subject={name} {version} base={base === "none" ? undefined : base} />{/key}
    {/snippet}
  </Loaded>
</Page>
