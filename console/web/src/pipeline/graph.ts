// Builds the pipeline from the connectors, queries, topics and groups of the servers.

import { type Connector, className, connectors, deadLetterTopic, errorOf, stateOf, topicsOf } from "../api/connect";
import { get, messageOf } from "../api/http";
import { type Group, type Topic, isInternal, topicsWithRates } from "../api/kafka";
import { type Source, queryOfGroup, sources } from "../api/sql";
import { plural } from "../format";
import type { Features } from "../session.svelte";

export type Stage = {
  /** `SECTION/NAME`, where the section has the page of the stage. */
  id: string;
  section: "connectors" | "topics" | "queries" | "groups";
  kind: "Source" | "Sink" | "Topic" | "Query" | "Group";
  name: string;
  detail: string;
  state?: string;
  error?: string;
  /** Records per second, written by the stage or to it. */
  rate?: number;
  /** Null if the stage reads topics, but has not committed. */
  lag?: string | null;
  /** The topics whose records show what the stage does. */
  topics: string[];
};

export interface Flow {
  from: string;
  to: string;
  rate?: number;
}

export interface Graph {
  stages: Stage[];
  flows: Flow[];
  /** The servers that did not respond. */
  problems: string[];
}

type ConnectorWithTopics = Connector & { topics: string[] };

class Builder {
  readonly stages = new Map<string, Stage>();
  readonly flows = new Map<string, Flow>();
  readonly #topics: Map<string, Topic>;

  constructor(topics: Topic[]) {
    this.#topics = new Map(topics.map((topic) => [topic.name, topic]));
    topics.filter((topic) => !isInternal(topic)).forEach((topic) => this.#topic(topic.name));
  }

  #topic(name: string): Stage {
    const [id, topic] = [`topics/${name}`, this.#topics.get(name)];
    const state = !topic ? "Missing" : topic.offline ? "Offline" : topic.underReplicated ? "Under-replicated" : undefined;
    const detail = topic ? plural(topic.partitions, "partition") : "";
    const stage: Stage = { id, section: "topics", kind: "Topic", name, detail, state, rate: topic?.rate, topics: [name] };
    this.stages.set(id, stage);
    return stage;
  }

  add(stage: Omit<Stage, "id" | "topics">, inputs: string[], outputs: string[]): void {
    const id = `${stage.section}/${stage.name}`;
    const [read, written] = [inputs.map((name) => this.#topic(name)), outputs.map((name) => this.#topic(name))];
    const flows = [
      ...read.map((topic) => ({ from: topic.id, to: id, rate: topic.rate })),
      ...written.map((topic) => ({ from: id, to: topic.id, rate: topic.rate })),
    ];
    flows.forEach((flow) => this.flows.set(`${flow.from}\n${flow.to}`, flow));
    const isWriter = stage.kind === "Source" || stage.kind === "Query";
    const rate =
      isWriter && written.some((topic) => topic.rate !== undefined)
        ? written.reduce((sum, topic) => sum + (topic.rate ?? 0), 0)
        : undefined;
    this.stages.set(id, { ...stage, id, rate, topics: isWriter ? outputs : [...inputs, ...outputs] });
  }
}

function build(topics: Topic[], groups: Group[], all: ConnectorWithTopics[], declared: Source[]): Omit<Graph, "problems"> {
  const builder = new Builder(topics);
  const groupOf = ({ name, config }: Connector): string => config["consumer.override.group.id"] ?? `connect-${name}`;
  for (const connector of all) {
    const { name, config, status, topics } = connector;
    const stage = {
      section: "connectors",
      name,
      detail: className(config),
      state: stateOf(status),
      error: errorOf(status),
    } as const;
    const [lag, deadLetters] = [groups.find((group) => group.name === groupOf(connector))?.lag, deadLetterTopic(config)];
    if (status.type === "sink") builder.add({ ...stage, kind: "Sink", lag }, topics, deadLetters ? [deadLetters] : []);
    else builder.add({ ...stage, kind: "Source" }, [], topics);
  }
  const reads = declared.flatMap(({ topic, readQueries }) => readQueries.map((query) => ({ topic, query })));
  // A query without an output only maintains a source table.
  for (const { query } of reads.filter(({ query }) => query.sinkKafkaTopics.length)) {
    const lag = groups.find((group) => queryOfGroup(group.name) === query.id)?.lag;
    const detail = query.id.startsWith("VIEW_") ? "Materialized view" : "Persistent query";
    const inputs = reads.filter((read) => read.query.id === query.id).map((read) => read.topic);
    builder.add(
      { section: "queries", kind: "Query", name: query.id, detail, state: query.state, lag },
      inputs,
      query.sinkKafkaTopics,
    );
  }
  const sinkGroups = all.map(groupOf);
  for (const { name, state, members, lag, topics } of groups) {
    const inputs = topics.filter((topic) => !topic.endsWith("-repartition"));
    if (!inputs.length || sinkGroups.includes(name) || (declared.length && queryOfGroup(name))) continue;
    builder.add({ section: "groups", kind: "Group", name, detail: plural(members ?? 0, "member"), state, lag }, inputs, []);
  }
  return {
    stages: [...builder.stages.values()].sort((one, other) => one.id.localeCompare(other.id)),
    flows: [...builder.flows.values()],
  };
}

/** Returns a loader. Only the cluster must respond; the part of another server is left out if that fails. */
export function graphLoader({ hasConnect, hasSql }: Pick<Features, "hasConnect" | "hasSql">): () => Promise<Graph> {
  const loadTopics = topicsWithRates();
  const loadConnectors = async (): Promise<ConnectorWithTopics[]> =>
    Promise.all((await connectors()).map(async (connector) => ({ ...connector, topics: await topicsOf(connector) })));
  return async () => {
    const problems: string[] = [];
    const optional = <T>(part: string, load: false | (() => Promise<T[]>)): Promise<T[]> | T[] =>
      load ? load().catch((error: unknown) => (problems.push(`${part} are missing: ${messageOf(error)}`), [])) : [];
    const parts = await Promise.all([
      loadTopics(),
      optional("Groups", () => get<Group[]>("groups")),
      optional("Connectors", hasConnect && loadConnectors),
      optional("Queries", hasSql && sources),
    ]);
    return { ...build(...parts), problems };
  };
}

/** Returns the stages whose names match, everything upstream and downstream of them, and unconnected stages last. */
export function related({ stages, flows }: Graph, filter: string): Stage[] {
  const matching = stages.filter((stage) => stage.name.toLowerCase().includes(filter.toLowerCase())).map((stage) => stage.id);
  const reach = (near: "from" | "to", far: "from" | "to"): Set<string> => {
    const [found, next] = [new Set(matching), Map.groupBy(flows, (flow) => flow[near])];
    for (const id of found) next.get(id)?.forEach((flow) => found.add(flow[far]));
    return found;
  };
  const [downstream, upstream] = [reach("from", "to"), reach("to", "from")];
  const connected = new Set(flows.flatMap((flow) => [flow.from, flow.to]));
  const isLoose = (stage: Stage): number => Number(stage.kind === "Topic" && !connected.has(stage.id));
  return stages
    .filter((stage) => downstream.has(stage.id) || upstream.has(stage.id))
    .sort((one, other) => isLoose(one) - isLoose(other));
}
