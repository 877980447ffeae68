// The responses about topics, records and groups. Offsets are decimal strings.

import { get, lines } from "./http";

export interface Topic {
  name: string;
  isInternal: boolean;
  partitions: number;
  replicas: number;
  underReplicated: number;
  offline: number;
  records: string;
  /** The sum of the high watermarks. */
  end: string;
  /** Offsets per second since the previous poll. */
  rate?: number;
}

export interface Partition {
  partition: number;
  leader: number | null;
  replicas: number[];
  isr: number[];
  start: string | null;
  end: string | null;
}

export interface Group {
  name: string;
  state: string;
  protocol: string;
  /** Null if the group cannot be described. */
  members: number | null;
  /** Null until the group commits. */
  lag: string | null;
  topics: string[];
}

export interface GroupPartition {
  topic: string;
  partition: number;
  committed: string | null;
  start: string | null;
  end: string | null;
  lag: string | null;
}

export interface Part {
  format: string;
  text: string;
  bytes: number;
  isTruncated: boolean;
  schemaId: number | null;
  /** The stored text of a `connect` record. */
  envelope: string | null;
  problem: string | null;
}

export interface TopicRecord {
  partition: number;
  offset: string;
  timestamp: string;
  key: Part | null;
  value: Part | null;
  headers: [string, Part | null][];
}

export interface Progress {
  scanned: string;
  total: string;
  skipped: string;
  isDone: boolean;
  isIncomplete: boolean;
}

export interface Search {
  topic: string;
  start: "newest" | "oldest" | "live" | { offset: string } | { time: number };
  limit: number;
  partition?: number;
  key?: string;
  condition?: string;
  isWhole?: boolean;
}

/** Returns whether a topic belongs to the cluster, to Connect, or to the internals of a query. */
export function isInternal(topic: Topic): boolean {
  return (
    topic.isInternal || /^_|^connect-(configs|offsets|status)$|ksql_processing_log$|-(changelog|repartition)$/.test(topic.name)
  );
}

/** Returns a loader of all topics, which derives their rates from its previous result. */
export function topicsWithRates(): () => Promise<Topic[]> {
  let [ends, loadedAt] = [new Map<string, string>(), 0];
  return async () => {
    const [topics, now] = [await get<Topic[]>("topics"), performance.now()];
    for (const topic of topics.filter((topic) => !topic.offline)) {
      const before = ends.get(topic.name);
      if (before) topic.rate = Math.max(0, Number(BigInt(topic.end) - BigInt(before)) / ((now - loadedAt) / 1000));
    }
    [ends, loadedAt] = [new Map(topics.filter((topic) => !topic.offline).map((topic) => [topic.name, topic.end])), now];
    return topics;
  };
}

/** Yields the records that have been found so far. */
export async function* search(
  query: Search,
  signal: AbortSignal,
): AsyncGenerator<{ records: TopicRecord[]; progress?: Progress }> {
  let records: TopicRecord[] = [];
  for await (const chunk of lines("records/search", query, signal)) {
    const messages = chunk.map(
      (line) => JSON.parse(line) as { record?: TopicRecord; replace?: true; progress?: Progress; error?: string },
    );
    const replaced = messages.findLastIndex((one) => one.replace);
    const arrived = messages.slice(replaced + 1).flatMap((one) => one.record ?? []);
    // A tail drops its oldest arrivals, whatever their timestamps are.
    if (arrived.length) records = [...(replaced < 0 ? records : []), ...arrived].slice(-query.limit);
    else if (replaced >= 0) records = [];
    yield { records, progress: messages.findLast((one) => one.progress)?.progress };
    const error = messages.find((one) => one.error)?.error;
    if (error) throw new Error(error);
  }
}
