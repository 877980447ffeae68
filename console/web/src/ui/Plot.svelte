<!-- @component Plots one series over time. -->
<script lang="ts">
  import { MediaQuery } from "svelte/reactivity";
  import uPlot from "uplot";
  import "uplot/dist/uPlot.min.css";
  import { compact } from "../format";

  /** `points` are epoch seconds and values. */
  const { label, points }: { label: string; points: [number, number][] } = $props();

  const HEIGHT = 180;
  const MIN_SPAN_SECONDS = 60;
  let plot = $state.raw<uPlot>();
  let width = $state(600);
  const isDark = new MediaQuery("prefers-color-scheme: dark");

  function span(first: number, last: number): [number, number] {
    return [first, Math.max(last, first + MIN_SPAN_SECONDS)];
  }

  function create(host: HTMLElement): () => void {
    // A canvas needs resolved colours, which depend on the theme.
    void isDark.current;
    const colour = (name: string) => (): string => {
      host.style.outlineColor = `var(--${name})`;
      return getComputedStyle(host).outlineColor;
    };
    const axis = { stroke: colour("muted"), grid: { stroke: colour("line"), width: 1 }, ticks: { show: false } };
    const options: uPlot.Options = {
      width: 600,
      height: HEIGHT,
      legend: { show: false },
      cursor: { show: false },
      scales: {
        x: { range: ({ data: [times] }) => span(times[0] ?? 0, times[times.length - 1] ?? 0) },
        y: { range: (_, _min, max) => [0, Math.max(max * 1.1, 10)] },
      },
      axes: [
        {
          ...axis,
          size: 28,
          space: 90,
          values: (_, ticks) => ticks.map((tick) => new Date(tick * 1000).toISOString().slice(11, 19)),
        },
        { ...axis, values: (_, ticks) => ticks.map(compact) },
      ],
      series: [{}, { stroke: colour("accent"), fill: colour("accent-wash"), width: 2 }],
    };
    const created = (plot = new uPlot(options, [[], []], host));
    return () => created.destroy();
  }

  $effect(() => plot?.setSize({ width, height: HEIGHT }));
  $effect(() => plot?.setData([points.map(([time]) => time), points.map(([, value]) => value)]));
</script>

<div role="img" aria-label="{label}: now {points.at(-1)?.[1] ?? 0}" bind:clientWidth={width} {@attach create}></div>
