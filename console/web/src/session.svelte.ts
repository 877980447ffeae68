// The signed-in user, and the features of this console.

import { events, get, messageOf, setCredentials } from "./api/http";

export interface Features {
  user: string | null;
  version: string;
  isReadOnly: boolean;
  hasConnect: boolean;
  hasSql: boolean;
  hasRegistry: boolean;
}

const RETRY_MS = 2000;

class Session {
  features = $state.raw<Features>();
  error = $state<string>();
  needsSignIn = $state(false);
  isReachable = $state(true);
  readonly mayChange = $derived(this.features?.isReadOnly === false);

  constructor() {
    events.addEventListener("unauthorized", () => (this.needsSignIn = true));
    events.addEventListener("reachable", () => (this.isReachable = true));
    events.addEventListener("unreachable", () => (this.isReachable = false));
    void this.#start();
  }

  async #start(): Promise<void> {
    try {
      this.features = await get<Features>("session");
    } catch (error) {
      this.error = messageOf(error);
      if (!this.needsSignIn) setTimeout(() => this.#start(), RETRY_MS);
    }
  }

  async signIn(user: string, password: string): Promise<void> {
    setCredentials(`${user}:${password}`);
    try {
      this.features = await get<Features>("session");
      this.needsSignIn = false;
    } catch (error) {
      setCredentials();
      throw error;
    }
  }

  signOut(): void {
    setCredentials();
    location.reload();
  }
}

export const session = new Session();
