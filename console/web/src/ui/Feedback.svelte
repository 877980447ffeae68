<!-- @component Shows the pending confirmation and the latest message. -->
<script lang="ts">
  import Dialog from "./Dialog.svelte";
  import { feedback } from "./feedback.svelte";

  let typed = $state("");

  function close(): void {
    [feedback.confirmation, typed] = [undefined, ""];
  }
</script>

{#if feedback.confirmation}
  {const { title, consequence, verb, typed: expected, action } = $derived(feedback.confirmation)}
  <Dialog {title} {verb} isDangerous isReady={!expected || typed === expected} onsubmit={action} onclose={close}>
    <p class="consequence">{consequence}</p>
    {#if expected}
      <label><span>Type <code>{expected}</code> to confirm</span><input bind:value={typed} autocomplete="off" /></label>
    {/if}
  </Dialog>
{/if}

<div role="status">
  {#if feedback.message}
    <div class={["message", { error: feedback.message.isError }]}>
      <span>{feedback.message.text}</span>
      <button class="quiet" aria-label="Dismiss" onclick={() => (feedback.message = undefined)}>✕</button>
    </div>
  {/if}
</div>

<style>
  .consequence {
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  .message {
    position: fixed;
    right: 20px;
    bottom: 20px;
    z-index: 10;
    display: flex;
    align-items: start;
    gap: 10px;
    max-width: 520px;
    padding: 10px 14px;
    border: 1px solid var(--line);
    border-left: 3px solid var(--good);
    border-radius: var(--radius);
    background: var(--surface);
    box-shadow: 0 6px 24px #0003;
    overflow-wrap: anywhere;
  }
  .error {
    border-left-color: var(--bad);
  }
</style>
