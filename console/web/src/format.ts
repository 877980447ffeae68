// Formats numbers and times. 64-bit integers arrive as strings and never become floating-point numbers.

export function count(value: string | number | bigint | null | undefined): string {
  return value === null || value === undefined ? "–" : BigInt(value).toLocaleString("en-US");
}

export function compact(value: number): string {
  return value.toLocaleString("en-US", { notation: "compact", maximumFractionDigits: 1 });
}

export function rate(perSecond: number | undefined): string {
  return perSecond === undefined ? "–" : `${compact(perSecond)}/s`;
}

export function bytes(size: number): string {
  if (size < 0) return "–";
  const power = Math.min(4, Math.floor(Math.log2(Math.max(size, 1)) / 10));
  return `${(size / 1024 ** power).toFixed(power ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** Formats epoch milliseconds in UTC, or leaves them as they are if no date can hold them. */
export function time(epochMs: string | number): string {
  const date = new Date(Number(epochMs));
  return Number(epochMs) < 0 || Number.isNaN(date.getTime())
    ? String(epochMs)
    : date.toISOString().replace("T", " ").slice(0, -1);
}

/** Parses the value of a `datetime-local` input as UTC. */
export function parseTime(text: string): number {
  const epochMs = Date.parse(`${text}Z`);
  if (Number.isNaN(epochMs)) throw new Error("Enter a date and a time.");
  return epochMs;
}

export function plural(amount: number, noun: string): string {
  return `${count(amount)} ${noun}${amount === 1 ? "" : "s"}`;
}

/** Parses lines of `name=value`. */
export function pairs(text: string): [string, string][] {
  return text
    .split("\n")
    .filter((line) => line.trim())
    .map((line) => {
      const at = line.indexOf("=");
      if (at < 1) throw new Error(`The line "${line}" is not name=value.`);
      return [line.slice(0, at).trim(), line.slice(at + 1).trim()];
    });
}
