// The sections of the console and their pages. Each page is loaded when it is first shown.

import type { Component } from "svelte";
import type { Features } from "./session.svelte";

type Loader<Props extends Record<string, unknown>> = () => Promise<{ default: Component<Props> }>;

export interface Section {
  path: string;
  title: string;
  /** An SVG path in a box of 24 units. */
  icon: string;
  /** The server that the section needs, and the key that names it. */
  needs?: { feature: keyof Features; key: string };
  list: Loader<Record<string, never>>;
  /** The page of one named item. */
  item?: Loader<{ name: string }>;
}

const SQL = { feature: "hasSql", key: "sql.url" } as const;

export const SECTIONS: Section[] = [
  {
    path: "",
    title: "Pipeline",
    icon: "M3 9h5v6H3zM16 3h5v6h-5zM16 15h5v6h-5zM8 12h4M16 6h-4v12h4",
    list: () => import("./pipeline/Pipeline.svelte"),
  },
  {
    path: "topics",
    title: "Topics",
    icon: "M3 5h18v5H3zM3 14h18v5H3zM9 5v5M15 5v5M9 14v5",
    list: () => import("./topics/Topics.svelte"),
    item: () => import("./topics/Topic.svelte"),
  },
  {
    path: "groups",
    title: "Groups",
    icon: "M4 4v16h17M8 15l4-5 3 3 5-7",
    list: () => import("./groups/Groups.svelte"),
    item: () => import("./groups/Group.svelte"),
  },
  { path: "sql", title: "SQL", icon: "M5 7l5 5-5 5M13 17h6", needs: SQL, list: () => import("./sql/Workbench.svelte") },
  {
    path: "queries",
    title: "Queries",
    icon: "M3 5h18l-7 8v6l-4-2v-4z",
    needs: SQL,
    list: () => import("./sql/Queries.svelte"),
    item: () => import("./sql/Query.svelte"),
  },
  {
    path: "connectors",
    title: "Connectors",
    icon: "M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4",
    needs: { feature: "hasConnect", key: "connect.url" },
    list: () => import("./connectors/Connectors.svelte"),
    item: () => import("./connectors/Connector.svelte"),
  },
  {
    path: "schemas",
    title: "Schemas",
    icon: "M9 4C6 4 7 12 4 12c3 0 2 8 5 8M15 4c3 0 2 8 5 8-3 0-2 8-5 8",
    needs: { feature: "hasRegistry", key: "schema.registry.url" },
    list: () => import("./schemas/Subjects.svelte"),
    item: () => import("./schemas/Subject.svelte"),
  },
  {
    path: "cluster",
    title: "Cluster",
    icon: "M4 4h16v7H4zM4 13h16v7H4zM8 7.500h.010M8 16.500h.010",
    list: () => import("./cluster/Cluster.svelte"),
  },
  {
    path: "access",
    title: "Users and ACLs",
    icon: "M6 11h12v9H6zM9 11V7a3 3 0 0 1 6 0v4",
    list: () => import("./cluster/Access.svelte"),
  },
];
