<!-- @component The list of connectors, or the page that creates one. -->
<script lang="ts">
  import { type Connector, className, connectors, stateOf } from "../api/connect";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import { link, route } from "../route.svelte";
  import { session } from "../session.svelte";
  import Empty from "../ui/Empty.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  const poll = new Poll(connectors, LIVE_MS);
  const isCreating = $derived(session.mayChange && route.parameters.create === "yes");
  const columns: Column<Connector>[] = [
    { title: "Name", value: (one) => one.name },
    { title: "State", value: (one) => stateOf(one.status) },
    { title: "Type", value: (one) => one.status.type },
    { title: "Plugin", value: (one) => className(one.config) },
    { title: "Running tasks", isNumber: true },
  ];
</script>

{#if isCreating}
  <Page title="Create connector" parent={["connectors", "Connectors"]}>
    {#await import("./Settings.svelte") then { default: Settings }}<Settings />{/await}
  </Page>
{:else}
  <Page title="Connectors">
    {#snippet actions()}
      {#if session.mayChange}<a class="button primary" href={link(["connectors"], { create: "yes" })}>Create connector</a>{/if}
    {/snippet}
    <Loaded {poll}>
      {#snippet children(rows)}
        <Table title="Connectors" isMain {rows} {columns}>
          {#snippet cells({ name, config, status })}
            <td><a href={link(["connectors", name])}>{name}</a></td>
            <td><State state={stateOf(status)} /></td>
            <td>{status.type}</td>
            <td>{className(config)}</td>
            <td class="number">{status.tasks.filter((task) => task.state === "RUNNING").length} of {status.tasks.length}</td>
          {/snippet}
          {#snippet empty()}
            <Empty title="No connectors yet">
              A source connector captures a database into topics, and a sink writes topics to one.
            </Empty>
          {/snippet}
        </Table>
      {/snippet}
    </Loaded>
  </Page>
{/if}
