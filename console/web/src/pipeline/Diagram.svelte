<!-- @component Draws stages and their flows. They move only when a stage or a flow is added or removed. -->
<script lang="ts">
  import { Background, Controls, type Edge, type Node, SvelteFlow } from "@xyflow/svelte";
  import "@xyflow/svelte/dist/style.css";
  import type { Flow, Stage } from "./graph";
  import { HEIGHT, WIDTH, layout } from "./layout";
  import StageNode from "./StageNode.svelte";

  const { stages, flows, isShort }: { stages: Stage[]; flows: Flow[]; isShort: boolean } = $props();
  const ids = $derived(stages.map((stage) => stage.id));
  const shown = $derived(flows.filter(({ from, to }) => ids.includes(from) && ids.includes(to)));
  const shape = $derived(JSON.stringify([ids, shown.map(({ from, to }) => [from, to]).sort()]));
  const positions = $derived(layout(...(JSON.parse(shape) as Parameters<typeof layout>)));

  const fitViewOptions = { maxZoom: 1, padding: "16px" } as const;
  const size = { width: WIDTH, height: HEIGHT };
  const nodes: Node<Stage>[] = $derived(
    stages.map((data) => ({
      id: data.id,
      type: "stage",
      data,
      position: positions.get(data.id) ?? { x: 0, y: 0 },
      ...size,
      measured: size,
    })),
  );
  const edges: Edge[] = $derived(
    shown.map(({ from, to, rate }) => ({
      id: `${from}\n${to}`,
      source: from,
      target: to,
      animated: !!rate,
      ariaRole: "img",
    })),
  );
</script>

<section class={["card", { short: isShort }]} aria-label="Pipeline graph">
  {#key `${shape} ${isShort}`}
    <SvelteFlow
      {nodes}
      {edges}
      nodeTypes={{ stage: StageNode }}
      fitView
      {fitViewOptions}
      minZoom={0.15}
      nodesDraggable={false}
      nodesConnectable={false}
      nodesFocusable={false}
      edgesFocusable={false}
      elementsSelectable={false}
      disableKeyboardA11y
    >
      <Background gap={20} />
      <Controls showLock={false} {fitViewOptions} />
    </SvelteFlow>
  {/key}
</section>

<style>
  section {
    height: calc(100vh - 215px);
    min-height: 360px;
    --xy-background-color: var(--surface);
    --xy-background-pattern-color: var(--line);
    --xy-edge-stroke: var(--strong-line);
    --xy-edge-stroke-width: 1.5;
    --xy-controls-button-background-color: var(--surface);
    --xy-controls-button-background-color-hover: var(--raised);
    --xy-controls-button-color: var(--text);
    --xy-controls-button-color-hover: var(--text);
    --xy-controls-button-border-color: var(--line);
    --xy-attribution-background-color: var(--surface);
  }
  .short {
    height: 36vh;
    min-height: 280px;
  }
  section :global(.svelte-flow__handle) {
    opacity: 0;
  }
  section :global(.svelte-flow__edge.animated path) {
    stroke: var(--accent);
  }
  section :global(.svelte-flow__controls-button) {
    min-height: 0;
    padding: 4px;
    border-color: var(--line);
    border-radius: 0;
  }
  section :global(.svelte-flow__attribution a) {
    color: var(--muted);
  }
</style>
