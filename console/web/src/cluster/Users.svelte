<!-- @component The SCRAM users. -->
<script lang="ts">
  import { get, path, request } from "../api/http";
  import { Poll, SLOW_MS } from "../poll.svelte";
  import { link } from "../route.svelte";
  import { session } from "../session.svelte";
  import Dialog from "../ui/Dialog.svelte";
  import Empty from "../ui/Empty.svelte";
  import { confirm, notify } from "../ui/feedback.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Table, { type Column } from "../ui/Table.svelte";

  interface User {
    name: string;
    mechanisms: string[];
  }

  const poll = new Poll(() => get<User[]>("users"), SLOW_MS);
  const columns: Column<User>[] = [{ title: "Name", value: (user) => user.name }, { title: "Mechanisms" }, { title: "Actions" }];
  let draft = $state<{ name: string; password: string; isNew: boolean }>();

  async function save({ name, password, isNew }: NonNullable<typeof draft>): Promise<void> {
    if (isNew && poll.data?.some((user) => user.name === name)) throw new Error(`The user ${name} exists already.`);
    await request("PUT", path`users/${name}`, password);
    notify(`Saved user ${name}.`);
    await poll.refresh();
  }

  function remove(name: string): void {
    const consequence = "The user can no longer sign in. Its ACLs stay, and apply to a new user of the same name.";
    confirm({
      title: "Delete user",
      consequence,
      verb: "Delete",
      typed: name,
      action: () => request("DELETE", path`users/${name}`).then(poll.refresh),
    });
  }
</script>

<Loaded {poll}>
  {#snippet children(rows)}
    <Table title="Users" isMain {rows} {columns}>
      {#snippet tools()}
        {#if session.mayChange}<button class="primary" onclick={() => (draft = { name: "", password: "", isNew: true })}>
            Create user
          </button>{/if}
      {/snippet}
      {#snippet cells({ name, mechanisms })}
        <td><a href={link(["access"], { tab: "acls", filter: `User:${name}` })}>{name}</a></td>
        <td>{mechanisms.join(", ")}</td>
        <td class="number">
          {#if session.mayChange}
            <button class="quiet" onclick={() => (draft = { name, password: "", isNew: false })}>Change password</button>
            <button class="quiet danger" aria-label="Delete {name}" onclick={() => remove(name)}>Delete</button>
          {/if}
        </td>
      {/snippet}
      {#snippet empty()}<Empty title="No SCRAM users">Users sign in on listeners that have SASL.</Empty>{/snippet}
    </Table>
  {/snippet}
</Loaded>

{#if draft}
  {const user = $derived(draft)}
  <Dialog title={user.isNew ? "Create user" : "Change password"} onsubmit={() => save(user)} onclose={() => (draft = undefined)}>
    <label>Name<input required disabled={!user.isNew} autocomplete="off" bind:value={draft.name} /></label>
    <label>Password<input required type="password" autocomplete="new-password" bind:value={draft.password} /></label>
  </Dialog>
{/if}
