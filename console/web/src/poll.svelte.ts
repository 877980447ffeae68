// Loads data for a component, again and again while the component and the browser tab are visible.

import { untrack } from "svelte";
import { messageOf } from "./api/http";

export const LIVE_MS = 2000;
export const SLOW_MS = 10_000;

export class Poll<T> {
  /** The latest data. It stays when a later attempt fails. */
  data = $state.raw<T>();
  error = $state<string>();
  #load: () => Promise<T>;
  #attempt = 0;

  /** Call it while a component is initialised. Without an interval, the data is loaded until that succeeds once. */
  constructor(load: () => Promise<T>, intervalMs?: number) {
    this.#load = load;
    $effect(() => {
      let timer: ReturnType<typeof setTimeout>;
      let isActive = true;
      const run = async (): Promise<void> => {
        if (!document.hidden || this.data === undefined) await this.refresh();
        if (isActive && (intervalMs || this.error)) timer = setTimeout(run, intervalMs ?? LIVE_MS);
      };
      void untrack(run);
      return () => {
        isActive = false;
        clearTimeout(timer);
      };
    });
  }

  refresh = async (): Promise<void> => {
    const attempt = ++this.#attempt;
    try {
      const data = await this.#load();
      if (attempt === this.#attempt) [this.data, this.error] = [data, undefined];
    } catch (error) {
      if (attempt === this.#attempt) this.error = messageOf(error);
    }
  };
}
