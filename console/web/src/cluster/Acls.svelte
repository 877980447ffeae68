<!-- @component The ACLs. -->
<script lang="ts">
  import { HttpError, get, request } from "../api/http";
  import { Poll, SLOW_MS } from "../poll.svelte";
  import { session } from "../session.svelte";
  import Dialog from "../ui/Dialog.svelte";
  import Empty from "../ui/Empty.svelte";
  import { confirm } from "../ui/feedback.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import State from "../ui/State.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  type Acl = Record<"principal" | "permission" | "operation" | "resourceType" | "patternType" | "name" | "host", string>;

  const CONFIGS = ["DescribeConfigs", "AlterConfigs"];
  const OPERATIONS: Record<string, string[]> = {
    Topic: ["Read", "Write", "Create", "Delete", "Alter", "Describe", ...CONFIGS],
    Group: ["Read", "Delete", "Describe", ...CONFIGS],
    Cluster: ["Describe", "Create", "Alter", "ClusterAction", "IdempotentWrite", ...CONFIGS],
    TransactionalId: ["Write", "Describe"],
  };
  const NEW: Acl = {
    principal: "User:",
    permission: "Allow",
    operation: "Read",
    resourceType: "Topic",
    patternType: "Literal",
    name: "",
    host: "*",
  };

  /** Null stands for a cluster without an authorizer. */
  const poll = new Poll(
    () =>
      get<Acl[]>("acls").catch((error: unknown) =>
        error instanceof HttpError && error.message.includes("SECURITY_DISABLED") ? null : Promise.reject(error),
      ),
    SLOW_MS,
  );
  const resource = (acl: Acl): string => `${acl.resourceType} ${acl.name}${acl.patternType === "Prefixed" ? " (prefix)" : ""}`;
  const columns: Column<Acl>[] = [
    { title: "Principal", value: (acl) => acl.principal },
    { title: "Permission", value: (acl) => acl.permission },
    { title: "Operation", value: (acl) => acl.operation },
    { title: "Resource", value: resource },
    { title: "Host", value: (acl) => acl.host },
    { title: "Actions" },
  ];
  let draft = $state<Acl>();

  async function add(acl: Acl): Promise<void> {
    await request(
      "POST",
      "acls",
      acl.resourceType === "Cluster" ? { ...acl, name: "kafka-cluster", patternType: "Literal" } : acl,
    );
    await poll.refresh();
  }

  function remove(acl: Acl): void {
    const consequence = `${acl.permission} ${acl.principal} to ${acl.operation} ${resource(acl)}`;
    confirm({
      title: "Delete ACL",
      consequence,
      verb: "Delete",
      action: () => request("DELETE", "acls", acl).then(poll.refresh),
    });
  }
</script>

<Loaded {poll}>
  {#snippet children(rows)}
    {#if rows}
      <Table title="ACLs" isMain {rows} {columns}>
        {#snippet tools()}{#if session.mayChange}<button class="primary" onclick={() => (draft = { ...NEW })}>
              Add ACL
            </button>{/if}{/snippet}
        {#snippet cells(acl)}
          <td>{acl.principal}</td>
          <td><State state={acl.permission} /></td>
          <td>{acl.operation}</td>
          <td>{resource(acl)}</td>
          <td>{acl.host}</td>
          <td class="number">
            {#if session.mayChange}<button class="quiet danger" onclick={() => remove(acl)}>Delete</button>{/if}
          </td>
        {/snippet}
        {#snippet empty()}<Empty title="No ACLs">By default, only super users have access.</Empty>{/snippet}
      </Table>
    {:else}
      <div class="card">
        <Empty title="The cluster has no authorizer">
          Every client may do everything. Set <code>authorizer.class.name</code> on the brokers to use ACLs.
        </Empty>
      </div>
    {/if}
  {/snippet}
</Loaded>

{#if draft}
  {const acl = $derived(draft)}
  <Dialog title="Add ACL" verb="Add" onsubmit={() => add(acl)} onclose={() => (draft = undefined)}>
    <div class="row">
      <label class="grow">Principal<input required pattern=".+:.+" bind:value={draft.principal} /></label>
      <label>Permission<select bind:value={draft.permission}><option>Allow</option><option>Deny</option></select></label>
    </div>
    <div class="row">
      <label class="grow">
        Resource type
        <select bind:value={draft.resourceType} onchange={() => draft && (draft.operation = "Describe")}>
          {#each Object.keys(OPERATIONS) as type (type)}<option>{type}</option>{/each}
        </select>
      </label>
      <label class="grow">
        Operation
        <select bind:value={draft.operation}>
          {#each [...(OPERATIONS[acl.resourceType] ?? []), "All"] as one (one)}<option>{one}</option>{/each}
        </select>
      </label>
    </div>
    {#if acl.resourceType !== "Cluster"}
      <div class="row">
        <label class="grow">Resource name<input required placeholder="* for all" bind:value={draft.name} /></label>
        <label>Pattern<select bind:value={draft.patternType}><option>Literal</option><option>Prefixed</option></select></label>
      </div>
    {/if}
    <label>Client host<input required bind:value={draft.host} /></label>
  </Dialog>
{/if}
