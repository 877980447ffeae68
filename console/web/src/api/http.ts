// Requests to the console's server. Credentials are sent explicitly, so that no other site can cause a request that has them.

const CREDENTIALS = "tidemill.authorization";
/** A stream is not limited. */
const TIMEOUT_MS = 100_000;

export class HttpError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

/** Fires `unauthorized` when a server asks for credentials, and `reachable` or `unreachable` after each request. */
export const events = new EventTarget();

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Keeps the credentials until the browser tab is closed. */
export function setCredentials(userAndPassword?: string): void {
  if (userAndPassword === undefined) sessionStorage.removeItem(CREDENTIALS);
  else sessionStorage.setItem(CREDENTIALS, `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(userAndPassword)))}`);
}

/** Builds a path, with each value encoded as one segment. */
export function path(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  // A browser resolves these segments even if they are encoded, and the request would go to another resource.
  if (values.some((value) => ["", ".", ".."].includes(String(value)))) throw new Error("A name must not be empty, . or .. here.");
  return String.raw(parts, ...values.map(encodeURIComponent));
}

async function send(method: string, target: string, body: unknown, signal: AbortSignal): Promise<Response> {
  const authorization = sessionStorage.getItem(CREDENTIALS);
  const headers = { "Content-Type": "application/json", ...(authorization && { Authorization: authorization }) };
  let response: Response;
  try {
    response = await fetch(`api/${target}`, { method, headers, signal, body: JSON.stringify(body) });
  } catch (error) {
    if (signal.aborted) throw error;
    events.dispatchEvent(new Event("unreachable"));
    throw new HttpError(0, "The console's server cannot be reached.");
  }
  events.dispatchEvent(new Event("reachable"));
  if (response.ok) return response;
  if (response.status === 401) events.dispatchEvent(new Event("unauthorized"));
  const text = await response.text();
  // An error page of a proxy or a starting server has nothing but its status to show.
  const message = text.startsWith("{") ? (JSON.parse(text) as { message?: string }).message : text.startsWith("<") ? "" : text;
  throw new HttpError(response.status, message || `HTTP ${response.status}`);
}

export async function request<T = unknown>(method: string, target: string, body?: unknown): Promise<T> {
  const text = await (await send(method, target, body, AbortSignal.timeout(TIMEOUT_MS))).text();
  return JSON.parse(text || "null") as T;
}

export function get<T>(target: string): Promise<T> {
  return request<T>("GET", target);
}

/** Yields the complete lines of each chunk of a response. The server gets no further ahead than the caller reads. */
export async function* lines(target: string, body: unknown, signal: AbortSignal): AsyncGenerator<string[]> {
  const response = await send("POST", target, body, signal);
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  while (reader) {
    const chunk = await reader.read().catch((error: unknown) => {
      throw signal.aborted ? error : new HttpError(0, "The connection was lost.");
    });
    const parts = (rest + (chunk.value ?? "\n")).split("\n");
    rest = parts.pop() ?? "";
    yield parts.filter((line) => line.trim());
    if (chunk.done) return;
  }
}
