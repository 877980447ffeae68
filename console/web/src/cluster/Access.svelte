<!-- @component The users and the ACLs of the cluster. -->
<script lang="ts">
  import { route } from "../route.svelte";
  import Page from "../ui/Page.svelte";
  import Tabs from "../ui/Tabs.svelte";
  import Acls from "./Acls.svelte";
  import Users from "./Users.svelte";

  const tab = $derived(route.parameters.tab ?? "users");
</script>

<Page title="Users and ACLs">
  <Tabs tabs={{ users: "Users", acls: "ACLs" }} current={tab} />
  {#if tab === "acls"}<Acls />{:else}<Users />{/if}
</Page>
