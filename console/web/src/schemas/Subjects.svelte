<!-- @component The list of subjects. -->
<script lang="ts">
  import { get } from "../api/http";
  import { Poll, SLOW_MS } from "../poll.svelte";
  import { link } from "../route.svelte";
  import Empty from "../ui/Empty.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Page from "../ui/Page.svelte";
  import Table, { type Column } from "../ui/Table.svelte";
  import type { Version } from "./version";

  const poll = new Poll(() => get<Version[]>("registry/schemas?latestOnly=true"), SLOW_MS);
  const columns: Column<Version>[] = [
    { title: "Subject", value: (latest) => latest.subject },
    { title: "Type", value: (latest) => latest.schemaType ?? "AVRO" },
    { title: "Latest version", value: (latest) => latest.version, isNumber: true },
    { title: "Schema id", value: (latest) => latest.id, isNumber: true },
  ];
</script>

<Page title="Schemas">
  <Loaded {poll}>
    {#snippet children(rows)}
      <Table title="Subjects" isMain {rows} {columns}>
        {#snippet cells(latest)}
          <td><a href={link(["schemas", latest.subject])}>{latest.subject}</a></td>
          <td>{latest.schemaType ?? "AVRO"}</td>
          <td class="number">{latest.version}</td>
          <td class="number">{latest.id}</td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No schemas yet">
            Producers, connectors and queries register them, and so does <code>tidemill schema register</code>.
          </Empty>
        {/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Page>
