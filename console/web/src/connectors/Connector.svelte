<!-- @component One connector: its tasks, its configuration and its dead-letter records. -->
<script lang="ts">
  import { type Config, type Status, className, deadLetterTopic, stateOf, topicsOf } from "../api/connect";
  import { get, path, request } from "../api/http";
  import { LIVE_MS, Poll } from "../poll.svelte";
  import { go, link, route } from "../route.svelte";
  import { session } from "../session.svelte";
  import Browser from "../topics/Browser.svelte";
  import Code from "../ui/Code.svelte";
  import Empty from "../ui/Empty.svelte";
  import { attempt, confirm } from "../ui/feedback.svelte";
  import Loaded from "../ui/Loaded.svelte";
  import Notice from "../ui/Notice.svelte";
  import Page from "../ui/Page.svelte";
  import State from "../ui/State.svelte";
  import Table from "../ui/Table.svelte";
  import Tabs from "../ui/Tabs.svelte";

  const { name }: { name: string } = $props();
  const tab = $derived(route.parameters.tab ?? "status");
  const base = $derived(path`connect/connectors/${name}`);

  const poll = new Poll(async () => {
    const [config, status] = await Promise.all([get<Config>(`${base}/config`), get<Status>(`${base}/status`)]);
    return { config, status, topics: await topicsOf({ name, config, status }) };
  }, LIVE_MS);
  const isHalted = $derived(["PAUSED", "STOPPED"].includes(poll.data?.status.connector.state ?? ""));

  function act(method: string, action: string, success: string): Promise<void> {
    return attempt(() => request(method, `${base}/${action}`).then(poll.refresh), success);
  }

  function remove(): void {
    const consequence =
      "Its tasks stop, and its configuration is deleted. Its topics, its offsets and any replication slot stay.";
    confirm({
      title: "Delete connector",
      consequence,
      verb: "Delete",
      typed: name,
      action: () => request("DELETE", base).then(() => go("connectors")),
    });
  }
</script>

<Page
  title={name}
  parent={["connectors", "Connectors"]}
  summary={poll.data && `${className(poll.data.config)} · ${poll.data.status.type}`}
>
  {#snippet badge()}{#if poll.data}<State state={stateOf(poll.data.status)} />{/if}{/snippet}
  {#snippet actions()}
    {#if session.mayChange && poll.data}
      <button class="danger" onclick={remove}>Delete connector</button>
      <button
        onclick={() =>
          isHalted ? act("PUT", "resume", "Resuming the connector.") : act("PUT", "pause", "Pausing the connector.")}
      >
        {isHalted ? "Resume" : "Pause"}
      </button>
      <button onclick={() => act("POST", "restart?includeTasks=true", "Restarting the connector and its tasks.")}>Restart</button>
    {/if}
  {/snippet}
  <Tabs tabs={{ status: "Status", config: "Configuration", dead: "Dead letters" }} current={tab} />
  <Loaded {poll}>
    {#snippet children({ config, status, topics })}
      {const deadLetters = $derived(deadLetterTopic(config))}
      {#if tab === "config" && session.mayChange}
        {#await import("./Settings.svelte") then { default: Settings }}<Settings existing={config} />{/await}
      {:else if tab === "config"}
        <Code label="Configuration" text={JSON.stringify(config, null, 2)} />
      {:else if tab === "dead" && deadLetters}
        <p class="muted">
          The records in <a href={link(["topics", deadLetters])}>{deadLetters}</a>. With
          <code>errors.deadletterqueue.context.headers.enable=true</code>, the headers of each record hold its error.
        </p>
        <Browser topic={deadLetters} />
      {:else if tab === "dead"}
        <div class="card">
          <Empty title="No dead letter queue">
            A sink keeps its bad records if it has <code>errors.tolerance=all</code> and
            <code>errors.deadletterqueue.topic.name</code>.
          </Empty>
        </div>
      {:else}
        {#each [status.connector, ...status.tasks] as part, at (at)}
          {#if part.trace}<Notice
              tone={part.state === "FAILED" ? "bad" : "warn"}
              title={"id" in part ? `Task ${part.id}` : "Connector"}
              text={part.trace}
            />{/if}
        {/each}
        {#each status.tasks as task (task.id)}
          {#each task.warnings ?? [] as warning, at (at)}<Notice tone="warn" title={`Task ${task.id}`} text={warning} />{/each}
        {/each}
        <Table
          title="Tasks"
          rows={status.tasks}
          columns={[{ title: "Task" }, { title: "State" }, { title: "Worker" }, { title: "Actions" }]}
        >
          {#snippet cells(task)}
            <td>{task.id}</td>
            <td><State state={task.state} /></td>
            <td>{task.worker_id}</td>
            <td class="number">
              {#if session.mayChange}
                <button class="quiet" onclick={() => act("POST", `tasks/${task.id}/restart`, `Restarted task ${task.id}.`)}>
                  Restart task
                </button>
              {/if}
            </td>
          {/snippet}
        </Table>
        <Table title="Topics" rows={topics} columns={[{ title: "Name" }]}>
          {#snippet cells(topic)}<td><a href={link(["topics", topic], { start: "live" })}>{topic}</a></td>{/snippet}
          {#snippet empty()}<Empty title="No topics yet">
              A topic appears here with the first record of the connector.
            </Empty>{/snippet}
        </Table>
      {/if}
    {/snippet}
  </Loaded>
</Page>
