// The REST API that Tidemill's SQL server shares with ksqlDB.

import { request } from "./http";

export interface Query {
  id: string;
  queryString: string;
  queryType: string;
  state: string;
  sinkKafkaTopics: string[];
}

export interface Field {
  name: string;
  type?: string;
  schema: { type: string };
}

export interface Source {
  name: string;
  type: string;
  topic: string;
  fields: Field[];
  readQueries: Query[];
}

export interface QueryDescription {
  id: string;
  state?: string;
  statementText: string;
  executionPlan: string;
  sources: string[];
  sinks: string[];
  queryErrors?: { errorMessage: string; timestamp: number }[];
  /** The rows that each line of the plan has emitted on the server that responds. */
  rowCounts?: (number | null)[];
}

export interface Entity {
  "@type": string;
  warnings?: { message: string }[];
  commandStatus?: { message: string; queryId?: string | null };
  queryDescription?: QueryDescription;
  sourceDescription?: Source & Record<string, unknown>;
  sourceDescriptions?: Source[];
  queries?: Query[];
  functions?: { name: string }[];
  properties?: { name: string; value: string | null }[];
  defaultProperties?: string[];
}

export interface Settings {
  properties: Record<string, string>;
  variables: Record<string, string>;
}

/** Executes one statement. Some, such as `INSERT INTO .. VALUES`, have no response. */
export async function execute(ksql: string, settings?: Settings): Promise<Entity | undefined> {
  const body = { ksql, streamsProperties: settings?.properties, sessionVariables: settings?.variables };
  return (await request<Entity[]>("POST", "sql/ksql", body))[0];
}

export async function sources(): Promise<Source[]> {
  const entities = await Promise.all([execute("DESCRIBE STREAMS;"), execute("DESCRIBE TABLES;")]);
  return entities.flatMap((entity) => entity?.sourceDescriptions ?? []);
}

export const DIALECT = "tidemill.dialect";

/** Returns the dialect that the editor starts with: the server's if that is set, and none if the server has no dialects. */
export async function initialDialect(): Promise<string | undefined> {
  const listed = await execute("SHOW PROPERTIES;");
  const property = listed?.properties?.find(({ name }) => name === DIALECT);
  if (!property) return undefined;
  return listed?.defaultProperties?.includes(DIALECT) ? "postgres" : property.value?.toLowerCase();
}

export function quoted(name: string): string {
  return `\`${name.replaceAll("`", "``")}\``;
}

/** Returns the id of the query whose consumer group this is. */
export function queryOfGroup(group: string): string | undefined {
  return /^_(?:tidemill-sql-.*?-query-|confluent-ksql-.*?query_)(.+)$/.exec(group)?.[1];
}
