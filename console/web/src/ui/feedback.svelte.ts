// Confirmations before an action, and messages after it. `Feedback.svelte` shows them.

import { messageOf } from "../api/http";

export interface Confirmation {
  title: string;
  consequence: string;
  verb: string;
  /** Text that the user must type, if the action destroys data. */
  typed?: string;
  action: () => unknown;
}

const SHOWN_MS = 5000;

class Feedback {
  confirmation = $state.raw<Confirmation>();
  message = $state.raw<{ text: string; isError: boolean }>();
}

export const feedback = new Feedback();

export function confirm(confirmation: Confirmation): void {
  feedback.confirmation = confirmation;
}

export function notify(text: string): void {
  const message = (feedback.message = { text, isError: false });
  setTimeout(() => feedback.message === message && (feedback.message = undefined), SHOWN_MS);
}

/** Runs an action that has no form. Its error stays until it is dismissed. */
export async function attempt(action: () => Promise<unknown>, success: string): Promise<void> {
  try {
    await action();
    notify(success);
  } catch (error) {
    feedback.message = { text: messageOf(error), isError: true };
  }
}
