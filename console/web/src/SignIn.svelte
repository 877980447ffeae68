<!-- @component Asks for the user with which the console calls the cluster and the other servers. -->
<script lang="ts">
  import { messageOf } from "./api/http";
  import logo from "./logo.svg";
  import { session } from "./session.svelte";
  import Notice from "./ui/Notice.svelte";

  let [user, password] = $state(["", ""]);
  let error = $state<string>();

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    await session.signIn(user, password).catch((failure: unknown) => (error = messageOf(failure)));
  }
</script>

<main>
  <form class="card stack" onsubmit={submit}>
    <img src={logo} alt="" width="40" height="40" />
    <div>
      <h1>Sign in to Tidemill</h1>
      <p class="muted">Enter the credentials of a Kafka user. That user's ACLs apply in the console.</p>
    </div>
    <label>User<input bind:value={user} required autocomplete="username" /></label>
    <label>Password<input bind:value={password} required type="password" autocomplete="current-password" /></label>
    {#if error}<Notice tone="bad" text={error} />{/if}
    <button class="primary">Sign in</button>
  </form>
</main>

<style>
  main {
    display: grid;
    place-items: center;
    min-height: 100vh;
    padding: 20px;
  }
  form {
    width: min(400px, 100%);
    padding: 28px;
  }
  button {
    justify-content: center;
  }
</style>
