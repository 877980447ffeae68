<!-- @component A dialog that previews new offsets for a group, and commits exactly those. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { get, messageOf, path, request } from "../api/http";
  import type { GroupPartition } from "../api/kafka";
  import { count, parseTime } from "../format";
  import Dialog from "../ui/Dialog.svelte";
  import { notify } from "../ui/feedback.svelte";
  import Notice from "../ui/Notice.svelte";

  interface Props {
    group: string;
    partitions: GroupPartition[];
    hasMembers: boolean;
    onreset: () => void;
    onclose: () => void;
  }

  interface Move {
    from: GroupPartition;
    to: bigint;
  }

  const { group, partitions, hasMembers, onreset, onclose }: Props = $props();
  // The preview must not move while it is being read.
  const known = untrack(() => partitions.filter((one) => one.start !== null && one.end !== null));
  const topics = [...new Set(known.map((one) => one.topic))];
  const form = $state({ topic: "", target: "earliest", argument: "" });
  let moves = $state.raw<Move[]>();
  let error = $state<string>();

  async function preview({ topic, target, argument }: typeof form): Promise<Move[]> {
    const selected = topics.filter((name) => !topic || name === topic);
    const atTime =
      target === "time"
        ? await Promise.all(
            selected.map((name) => get<Record<number, string>>(path`topics/${name}/offsets/${parseTime(argument)}`)),
          )
        : [];
    const move = (from: GroupPartition): Move[] => {
      const [start, end] = [BigInt(from.start ?? 0), BigInt(from.end ?? 0)];
      const targets: Record<string, () => bigint | undefined> = {
        earliest: () => start,
        latest: () => end,
        offset: () => BigInt(argument),
        shift: () => (from.committed === null ? undefined : BigInt(from.committed) + BigInt(argument)),
        time: () => BigInt(atTime[selected.indexOf(from.topic)]?.[from.partition] ?? end),
      };
      const to = targets[target]?.();
      return to === undefined ? [] : [{ from, to: to < start ? start : to > end ? end : to }];
    };
    return known.filter((one) => selected.includes(one.topic)).flatMap(move);
  }

  $effect(() => {
    let isCurrent = true;
    [moves, error] = [undefined, undefined];
    if (
      ["earliest", "latest"].includes(form.target) ||
      (form.target === "time" ? form.argument : /^-?\d+$/.test(form.argument))
    ) {
      preview({ ...form }).then(
        (found) => isCurrent && (moves = found),
        (failure: unknown) => isCurrent && (error = messageOf(failure)),
      );
    }
    return () => (isCurrent = false);
  });

  async function commit(): Promise<void> {
    const offsets = moves?.map(({ from, to }) => ({ topic: from.topic, partition: from.partition, offset: `${to}` }));
    await request("PUT", path`groups/${group}/offsets`, offsets);
    notify(`The offsets of ${group} were reset.`);
    onreset();
  }

  function consequence({ from, to }: Move): string {
    if (from.committed === null) return "First commit";
    const change = to - BigInt(from.committed);
    return change < 0 ? `Reads ${count(-change)} again` : change > 0 ? `Skips ${count(change)}` : "None";
  }
</script>

<Dialog
  title="Reset offsets"
  verb="Reset"
  isDangerous
  isWide
  isReady={!hasMembers && !!moves?.length}
  onsubmit={commit}
  {onclose}
>
  {#if hasMembers}<Notice tone="warn" text="The group has members. Stop its consumers first." />{/if}
  <div class="row">
    <label>
      Topic
      <select bind:value={form.topic}>
        <option value="">All topics</option>{#each topics as topic (topic)}<option>{topic}</option>{/each}
      </select>
    </label>
    <label>
      Reset to
      <select bind:value={form.target} onchange={() => (form.argument = "")}>
        <option value="earliest">Earliest</option>
        <option value="latest">Latest</option>
        <option value="time">Time</option>
        <option value="offset">Offset</option>
        <option value="shift">Shift by</option>
      </select>
    </label>
    {#if form.target === "time"}
      <label>Time (UTC)<input type="datetime-local" step="1" bind:value={form.argument} /></label>
    {:else if form.target === "offset" || form.target === "shift"}
      <label>Number<input inputmode="numeric" bind:value={form.argument} /></label>
    {/if}
  </div>
  {#if error}<Notice tone="bad" text={error} />{/if}
  {#if moves}
    <div class="card">
      <table aria-label="Preview">
        <thead>
          <tr><th>Partition</th><th class="number">Committed</th><th class="number">New offset</th><th>Effect</th></tr>
        </thead>
        <tbody>
          {#each moves as move (move.from)}
            <tr>
              <td>{move.from.topic}-{move.from.partition}</td>
              <td class="number">{count(move.from.committed)}</td>
              <td class="number">{count(move.to)}</td>
              <td>{consequence(move)}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
  {/if}
</Dialog>
