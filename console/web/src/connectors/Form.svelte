<!-- @component The form that a plugin's definitions generate. At first it has the important keys, and those with a value or an error. -->
<script lang="ts">
  import type { Config, Definition } from "../api/connect";
  import Empty from "../ui/Empty.svelte";

  interface Props {
    definitions: Definition[];
    config: Config;
    errors: Record<string, string[]>;
    onchange: (key: string, value: string) => void;
  }

  const { definitions, config, errors, onchange }: Props = $props();
  const id = $props.id();
  /** Optional keys that most configurations need, whatever importance the plugin gives them. */
  const USUAL = /^(topics|table\.include\.list|(database|connection)\.(port|user|username|password))$/;
  let filter = $state("");
  let showsAll = $state(false);
  /** A field must not vanish when it is cleared. */
  let touched = $state<string[]>([]);

  const shown = $derived(
    definitions.filter(({ name, required, importance }) =>
      filter
        ? name.includes(filter.trim())
        : showsAll ||
          required ||
          importance === "HIGH" ||
          USUAL.test(name) ||
          name in config ||
          name in errors ||
          touched.includes(name),
    ),
  );
  const groups = $derived([...new Set(shown.map((definition) => definition.group))]);

  function change(key: string, value: string): void {
    if (!touched.includes(key)) touched.push(key);
    onchange(key, value);
  }
</script>

<div class="row bar">
  <input type="search" aria-label="Find a key" placeholder="Find a key  /" bind:value={filter} />
  <label class="inline"><input type="checkbox" bind:checked={showsAll} />All {definitions.length} keys</label>
</div>
{#each groups as group (group)}
  <section class="card">
    <header><h2>{group ?? "Other"}</h2></header>
    <div class="padded fields">
      {#each shown.filter((definition) => definition.group === group) as { name, type, required, default_value, documentation } (name)}
        <div>
          <label>
            <span class="mono">{name}{required ? " *" : ""}</span>
            {#if type === "BOOLEAN"}
              <select
                aria-describedby="{id}-{name}"
                value={config[name] ?? ""}
                onchange={(event) => change(name, event.currentTarget.value)}
              >
                <option value="">Default{default_value ? ` (${default_value})` : ""}</option><option>true</option><option>
                  false
                </option>
              </select>
            {:else}
              <input
                type={type === "PASSWORD" ? "password" : "text"}
                autocomplete={type === "PASSWORD" ? "new-password" : "off"}
                placeholder={default_value}
                aria-invalid={name in errors}
                aria-describedby="{id}-{name}"
                value={config[name] ?? ""}
                oninput={(event) => change(name, event.currentTarget.value)}
              />
            {/if}
          </label>
          <small id="{id}-{name}" class={name in errors ? "danger" : "muted"}>{errors[name]?.join(" ") ?? documentation}</small>
        </div>
      {/each}
    </div>
  </section>
{:else}
  {#if filter}<div class="card">
      <Empty title="No key matches">Edit as JSON to set a key that the plugin does not define.</Empty>
    </div>{/if}
{/each}

<style>
  .bar {
    align-items: center;
    gap: 14px;
  }
  .fields {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(280px, 1fr));
    gap: 14px 18px;
  }
  .mono {
    color: var(--text);
  }
  small {
    display: block;
    margin-top: 3px;
    overflow-wrap: anywhere;
  }
</style>
