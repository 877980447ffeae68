// The current view, which is all in the fragment of the URL: `#/topics/orders?tab=config`.

type Parameters = Record<string, string | undefined>;

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

function fragment(segments: string[], parameters: Parameters): string {
  const pairs = Object.entries(parameters).flatMap(([name, value]) => (value ? [`${name}=${encodeURIComponent(value)}`] : []));
  return `#/${segments.map(encodeURIComponent).join("/")}${pairs.length ? "?" : ""}${pairs.join("&")}`;
}

class Route {
  #hash = $state(location.hash);
  readonly path = $derived(this.#hash.replace(/^#\/?/, "").split("?")[0] ?? "");
  readonly segments = $derived(this.path.split("/").map(decode));
  readonly parameters: Parameters = $derived(Object.fromEntries(new URLSearchParams(this.#hash.split("?").slice(1).join("?"))));

  constructor() {
    addEventListener("hashchange", () => (this.#hash = location.hash));
  }

  /** Returns the URL of this view with some parameters changed. */
  with(changes: Parameters): string {
    return fragment(this.segments, { ...this.parameters, ...changes });
  }

  /** Changes parameters without a new entry in the history. */
  update(changes: Parameters): void {
    history.replaceState(null, "", this.with(changes));
    this.#hash = location.hash;
  }
}

export const route = new Route();

export function link(segments: string[], parameters: Parameters = {}): string {
  return fragment(segments, parameters);
}

export function go(...segments: string[]): void {
  location.hash = link(segments);
}
