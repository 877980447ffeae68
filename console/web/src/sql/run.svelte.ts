// Runs one statement, and holds its result while it grows.

import { lines, messageOf } from "../api/http";
import { type Entity, type Settings, execute } from "../api/sql";
import { elements } from "../json-text";
import { applySetting, isQuery } from "./script";

export const MAX_ROWS = 500;
/** A push query that has been silent this long is asked for the reason. */
const SILENCE_MS = 2500;
/** Paces the rendering of a fast query. The server waits meanwhile. */
const PAUSE_MS = 30;

interface Message {
  queryId?: string;
  columnNames?: string[];
  columnTypes?: string[];
  warning?: string;
  message?: string;
}

export class Run {
  isRunning = $state(true);
  error = $state<string>();
  entity = $state.raw<Entity>();
  columns = $state.raw<{ name: string; type: string }[]>();
  /** Each cell is JSON text. A push query keeps its newest rows, and any other query its first. */
  rows = $state.raw<{ number: number; cells: string[] }[]>([]);
  total = $state(0);
  isCutOff = $state(false);
  warnings = $state.raw<string[]>([]);
  /** Why a push query has no rows yet. */
  reasons = $state.raw<string[]>([]);
  readonly isPush: boolean;
  #controller = new AbortController();

  constructor(readonly statement: string) {
    this.isPush = /^PRINT\b|\bEMIT\s+(CHANGES|FINAL)\b/i.test(statement);
  }

  async start(settings: Settings): Promise<void> {
    try {
      if (isQuery(this.statement)) await this.#query(settings);
      else if (!applySetting(this.statement, settings)) this.entity = await execute(this.statement, settings);
      this.warnings = this.entity?.warnings?.map((warning) => warning.message) ?? this.warnings;
    } catch (error) {
      if (!this.#controller.signal.aborted) this.error = messageOf(error);
    }
    this.stop();
  }

  stop(): void {
    this.#controller.abort();
    this.isRunning = false;
  }

  async #query({ properties, variables }: Settings): Promise<void> {
    const isPrint = /^PRINT\b/i.test(this.statement);
    if (isPrint) this.columns = [{ name: "Record", type: "" }];
    for await (const chunk of lines(
      "sql/query-stream",
      { sql: this.statement, properties, sessionVariables: variables },
      this.#controller.signal,
    )) {
      const rows = chunk.filter((line) => isPrint || line.startsWith("["));
      const kept = this.isPush ? rows.slice(-MAX_ROWS) : rows.slice(0, MAX_ROWS - this.rows.length);
      const first = this.total + (this.isPush ? rows.length - kept.length : 0);
      const added = kept.map((line, at) => ({ number: first + at, cells: isPrint ? [JSON.stringify(line)] : elements(line) }));
      this.rows = this.isPush ? [...added.reverse(), ...this.rows].slice(0, MAX_ROWS) : [...this.rows, ...added];
      this.total += rows.length;
      chunk.filter((line) => !isPrint && line.startsWith("{")).forEach((line) => this.#note(JSON.parse(line) as Message));
      this.isCutOff = this.total > MAX_ROWS;
      if (this.isCutOff && !this.isPush) return;
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }

  #note({ queryId, columnNames, columnTypes, warning, message }: Message): void {
    if (message) throw new Error(message);
    // A later warning of the same kind has a newer count.
    if (warning) this.warnings = [...this.warnings.filter((known) => known.split(":")[0] !== warning.split(":")[0]), warning];
    if (columnNames) this.columns = columnNames.map((name, at) => ({ name, type: columnTypes?.[at] ?? "" }));
    if (queryId && this.isPush) setTimeout(() => this.#explain(queryId), SILENCE_MS);
  }

  async #explain(queryId: string): Promise<void> {
    if (!this.isRunning || this.total) return;
    const explained = await execute(`EXPLAIN \`${queryId}\`;`).catch(() => undefined);
    this.reasons = explained?.warnings?.map((warning) => warning.message) ?? [];
    setTimeout(() => this.#explain(queryId), SILENCE_MS);
  }
}
