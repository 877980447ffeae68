// Places the stages from left to right.

import dagre from "@dagrejs/dagre";

export const WIDTH = 196;
export const HEIGHT = 74;
const GAP = 22;

/** Returns the top left corner of each stage. Stages without an edge form a grid below the others. */
export function layout(ids: string[], edges: [string, string][]): Map<string, { x: number; y: number }> {
  // The separation of edges keeps an edge that skips a rank clear of that rank's stages.
  const graph = new dagre.graphlib.Graph().setGraph({ rankdir: "LR", nodesep: GAP, edgesep: HEIGHT + GAP, ranksep: 36 });
  const connected = new Set(edges.flat());
  connected.forEach((id) => graph.setNode(id, { width: WIDTH, height: HEIGHT }));
  edges.forEach(([from, to]) => graph.setEdge(from, to, {}));
  dagre.layout(graph);
  const positions = new Map(
    [...connected].map((id) => [id, { x: graph.node(id).x - WIDTH / 2, y: graph.node(id).y - HEIGHT / 2 }]),
  );
  const top = Math.max(0, ...[...positions.values()].map(({ y }) => y + HEIGHT + 2 * GAP));
  const loose = ids.filter((id) => !connected.has(id));
  const columns = Math.max(4, Math.ceil(Math.sqrt(loose.length)));
  loose.forEach((id, at) =>
    positions.set(id, { x: (at % columns) * (WIDTH + 44), y: top + Math.floor(at / columns) * (HEIGHT + GAP) }),
  );
  return positions;
}
