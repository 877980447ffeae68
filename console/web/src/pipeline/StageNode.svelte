<!-- @component One stage of the pipeline. It is a link that selects the stage. -->
<script lang="ts">
  import { Handle, type Node, type NodeProps, Position } from "@xyflow/svelte";
  import { compact, rate } from "../format";
  import { route } from "../route.svelte";
  import State from "../ui/State.svelte";
  import type { Stage } from "./graph";

  const { data: stage }: NodeProps<Node<Stage>> = $props();
  const isSelected = $derived(route.parameters.stage === stage.id);
  const hasFailed = $derived(["FAILED", "ERROR", "Offline"].includes(stage.state ?? ""));
</script>

<Handle type="target" position={Position.Left} isConnectable={false} />
<a
  class={{ failed: hasFailed }}
  data-kind={stage.kind}
  href={route.with({ stage: isSelected ? undefined : stage.id, topic: undefined })}
  aria-current={isSelected}
  title={stage.error ?? stage.name}
  draggable="false"
>
  <span class="line">
    <span class="kind">{stage.kind}</span>{#if stage.state}<State state={stage.state} />{/if}
  </span>
  <strong>{stage.name}</strong>
  <span class="line muted">
    <span class="detail">{stage.detail}</span>
    <span class="number">
      {stage.lag === undefined ? rate(stage.rate) : `lag ${stage.lag === null ? "unknown" : compact(Number(stage.lag))}`}
    </span>
  </span>
</a>
<Handle type="source" position={Position.Right} isConnectable={false} />

<style>
  [data-kind="Topic"] {
    --kind: var(--muted);
  }
  a {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    align-content: center;
    height: 100%;
    padding: 0 10px;
    border: 1px solid color-mix(in srgb, var(--kind) 45%, var(--surface));
    border-left: 3px solid var(--kind);
    border-radius: var(--radius);
    background: var(--surface);
    color: var(--text);
    text-decoration: none;
    box-shadow: 0 1px 3px #0001;
    pointer-events: all;
  }
  [data-kind="Source"],
  [data-kind="Sink"] {
    --kind: var(--accent);
  }
  [data-kind="Query"] {
    --kind: var(--violet);
  }
  [data-kind="Group"] {
    --kind: var(--warn);
  }
  .failed {
    border-color: var(--bad);
  }
  a[aria-current="true"] {
    outline: 2px solid var(--accent);
  }
  a:focus-visible {
    outline: 3px dashed var(--accent);
  }
  .line {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: 6px;
    min-height: 20px;
    font-size: 12px;
  }
  .kind {
    color: var(--kind);
    font-size: 11px;
    font-weight: 650;
    letter-spacing: 0.04em;
    text-transform: uppercase;
  }
  strong,
  .detail {
    overflow: hidden;
    white-space: nowrap;
    text-overflow: ellipsis;
  }
  .number {
    color: var(--text);
  }
</style>
