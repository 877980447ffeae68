<!-- @component Shows the data of a poll, or that it is loading or has failed. Stale data stays visible under its error. -->
<script lang="ts" generics="T">
  import type { Snippet } from "svelte";
  import type { Poll } from "../poll.svelte";
  import { session } from "../session.svelte";
  import Notice from "./Notice.svelte";

  const { poll, children }: { poll: Poll<T>; children: Snippet<[T]> } = $props();
</script>

<!-- While the console is disconnected, one banner covers all stale data. -->
{#if poll.error && (session.isReachable || poll.data === undefined)}
  <Notice tone="bad" title={poll.data === undefined ? "Cannot load this view" : "This data is out of date"} text={poll.error} />
{/if}
{#if poll.data !== undefined}
  {@render children(poll.data)}
{:else if !poll.error}
  <div class="card" role="status"><span class="hidden">Loading</span><i></i><i></i><i></i></div>
{/if}

<style>
  i {
    display: block;
    height: 14px;
    margin: 18px;
    border-radius: 4px;
    background: var(--raised);
    animation: pulse 0.8s infinite alternate;
  }
  @keyframes pulse {
    to {
      opacity: 0.4;
    }
  }
</style>
