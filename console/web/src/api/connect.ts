// Kafka Connect's REST API.

import { get, path, request } from "./http";

export type Config = Record<string, string>;

export interface Status {
  type: string;
  connector: { state: string; worker_id: string; trace?: string };
  tasks: { id: number; state: string; worker_id: string; trace?: string; warnings?: string[] }[];
}

export interface Connector {
  name: string;
  config: Config;
  status: Status;
}

export interface Definition {
  name: string;
  type: string;
  required: boolean;
  default_value: string | null;
  importance: string;
  documentation: string | null;
  group: string | null;
}

export interface Validation {
  error_count: number;
  configs: { definition: Definition | null; value: { name: string; errors: string[] } | null }[];
  warnings?: string[];
}

export async function connectors(): Promise<Connector[]> {
  const all = await get<Record<string, { info?: { config: Config }; status?: Status }>>(
    "connect/connectors?expand=status&expand=info",
  );
  return Object.entries(all).flatMap(([name, { info, status }]) =>
    info && status ? [{ name, config: info.config, status }] : [],
  );
}

/** Returns the keys of a plugin. Only a validation includes the keys of the runtime, such as `topics`, and it may be forbidden. */
export async function definitionsOf(plugin: string, name: string): Promise<Definition[]> {
  const route = path`connect/connector-plugins/${plugin}/config`;
  // Kafka Connect refuses to validate a sink without topics.
  const minimal = { "connector.class": plugin, name, topics: "any" };
  return request<Validation>("PUT", `${route}/validate`, minimal).then(
    ({ configs }) => [
      ...new Map(configs.flatMap(({ definition }) => (definition ? [[definition.name, definition]] : []))).values(),
    ],
    () => get<Definition[]>(route),
  );
}

/** Returns the topics that a connector has used, and those that a sink subscribes to by name. */
export async function topicsOf({ name, config }: Connector): Promise<string[]> {
  // A worker may have topic tracking turned off.
  const used = await get<Record<string, { topics: string[] }>>(path`connect/connectors/${name}/topics`).catch(() => undefined);
  const named = (config.topics ?? "").split(",").map((topic) => topic.trim());
  return [...new Set([...(used?.[name]?.topics ?? []), ...named])].filter(Boolean).sort();
}

/** A connector whose task has failed is itself still `RUNNING`. */
export function stateOf(status: Status): string {
  return status.tasks.some((task) => task.state === "FAILED") ? "FAILED" : status.connector.state;
}

/** The trace of a `RUNNING` task is the cause of an earlier restart. */
export function errorOf(status: Status): string | undefined {
  const troubled = [status.connector, ...status.tasks].filter((part) => part.trace && part.state !== "RUNNING");
  return (troubled.find((part) => part.state === "FAILED") ?? troubled[0])?.trace;
}

export function className(config: Config): string {
  return config["connector.class"]?.split(".").pop() ?? "";
}

export function deadLetterTopic(config: Config): string | undefined {
  return config["errors.deadletterqueue.topic.name"] || undefined;
}
