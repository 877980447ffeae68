<!-- @component A modal form. It stays open and shows the error if `onsubmit` fails. Without `onsubmit`, it only displays. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { messageOf } from "../api/http";
  import Notice from "./Notice.svelte";

  interface Props {
    title: string;
    verb?: string;
    isDangerous?: boolean;
    isReady?: boolean;
    isWide?: boolean;
    onsubmit?: () => unknown;
    onclose: () => void;
    children: Snippet;
  }

  const {
    title,
    verb = "Save",
    isDangerous = false,
    isReady = true,
    isWide = false,
    onsubmit,
    onclose,
    children,
  }: Props = $props();
  const id = $props.id();
  let dialog = $state<HTMLDialogElement>();
  let error = $state<string>();
  let isBusy = $state(false);

  $effect(() => dialog?.showModal());

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    [isBusy, error] = [true, undefined];
    try {
      await onsubmit?.();
      dialog?.close();
    } catch (failure) {
      error = messageOf(failure);
    }
    isBusy = false;
  }
</script>

<dialog bind:this={dialog} aria-labelledby={id} class={{ wide: isWide }} {onclose}>
  <form class="stack" onsubmit={submit}>
    <h2 {id}>{title}</h2>
    {@render children()}
    {#if error}<Notice tone="bad" text={error} />{/if}
    <div class="row">
      <button type="button" onclick={() => dialog?.close()}>{onsubmit ? "Cancel" : "Close"}</button>
      {#if onsubmit}<button class={["primary", { danger: isDangerous }]} disabled={isBusy || !isReady}>{verb}</button>{/if}
    </div>
  </form>
</dialog>

<style>
  dialog {
    width: 500px;
    padding: 20px;
    border: 1px solid var(--line);
    border-radius: 12px;
    background: var(--surface);
    color: inherit;
    box-shadow: 0 16px 48px #0004;
  }
  dialog::backdrop {
    background: #0b121899;
  }
  .wide {
    width: 820px;
  }
  h2 {
    font-size: 17px;
  }
  .row {
    justify-content: end;
  }
</style>
