<!-- @component A table of SQL values, each of which is given as JSON text. -->
<script lang="ts">
  interface Props {
    columns: { name: string; type: string }[];
    rows: { number: number; cells: string[] }[];
  }

  const { columns, rows }: Props = $props();
  const CELL_CHARS = 2000;
  const isNumber = $derived(columns.map(({ type }) => /^(INT|BIGINT|DOUBLE|DECIMAL)/.test(type)));

  function text(json: string): string {
    const whole = json.startsWith('"') ? (JSON.parse(json) as string) : json;
    return whole.length > CELL_CHARS ? `${whole.slice(0, CELL_CHARS)}… (${whole.length} characters)` : whole;
  }
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<div class="scroll" role="group" aria-label="Rows" tabindex="0">
  <table>
    <thead>
      <tr>
        {#each columns as { name, type }, at (at)}<th class={{ number: isNumber[at] }} title={type}>
            {name} <small>{type.split("<")[0]}</small>
          </th>{/each}
      </tr>
    </thead>
    <tbody class="mono">
      {#each rows as row (row.number)}
        <tr>
          {#each row.cells as cell, at (at)}<td class={{ number: isNumber[at], muted: cell === "null" }}>{text(cell)}</td>{/each}
        </tr>
      {/each}
    </tbody>
  </table>
</div>

<style>
  div {
    max-height: 55vh;
  }
  th {
    position: sticky;
    top: 0;
    color: var(--text);
  }
  small {
    color: var(--muted);
    font-weight: 400;
  }
  td {
    min-width: 110px;
    vertical-align: top;
  }
</style>
