<!-- @component A table that sorts, filters and pages its rows. With `isMain`, that state is in the URL. -->
<script lang="ts" module>
  export interface Column<T> {
    title: string;
    /** The value to sort and filter by. */
    value?: (row: T) => string | number | bigint;
    isNumber?: boolean;
  }
</script>

<script lang="ts" generics="T">
  import type { Snippet } from "svelte";
  import { count } from "../format";
  import { route } from "../route.svelte";
  import Empty from "./Empty.svelte";

  interface Props {
    title: string;
    rows: T[];
    columns: Column<T>[];
    isMain?: boolean;
    /** The cells of a row. */
    cells: Snippet<[T]>;
    tools?: Snippet;
    empty?: Snippet;
  }

  const PAGE_ROWS = 50;
  const { title, rows, columns, isMain = false, cells, tools, empty }: Props = $props();
  const collator = new Intl.Collator("en", { numeric: true });
  let own = $state<Record<string, string | undefined>>({});
  const view = $derived(isMain ? route.parameters : own);
  const sort = $derived(view.sort ?? "1");

  const shown = $derived.by(() => {
    const filter = view.filter?.toLowerCase() ?? "";
    const texts = columns.filter((column) => !column.isNumber);
    const matching = rows.filter(
      (row) => !filter || texts.some((column) => `${column.value?.(row) ?? ""}`.toLowerCase().includes(filter)),
    );
    const value = columns[Math.abs(Number(sort)) - 1]?.value;
    if (!value) return matching;
    const order = (one: ReturnType<typeof value>, other: typeof one): number =>
      typeof one === "string"
        ? collator.compare(one, `${other}`)
        : Number(one > (other as number)) - Number(one < (other as number));
    return matching.sort((one, other) => Math.sign(Number(sort)) * order(value(one), value(other)));
  });
  const pages = $derived(Math.max(1, Math.ceil(shown.length / PAGE_ROWS)));
  const page = $derived(Math.max(1, Math.min(Math.trunc(Number(view.page)) || 1, pages)));

  function change(changes: Record<string, string | undefined>): void {
    if (isMain) route.update({ page: undefined, ...changes });
    else own = { ...own, page: undefined, ...changes };
  }
</script>

<section class="card" aria-label={title}>
  <header>
    {#if isMain}
      <input
        type="search"
        aria-label="Filter {title.toLowerCase()}"
        placeholder="Filter  /"
        value={view.filter ?? ""}
        oninput={(event) => change({ filter: event.currentTarget.value })}
      />
    {:else}
      <h2>{title}</h2>
    {/if}
    <span class="grow"></span>
    {@render tools?.()}
  </header>
  {#if shown.length}
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {#each columns as column, index (index)}
              {const direction = $derived(
                sort === `${index + 1}` ? "ascending" : sort === `-${index + 1}` ? "descending" : undefined,
              )}
              <th class={{ number: column.isNumber }} aria-sort={column.value && direction}>
                {#if column.value}
                  <button onclick={() => change({ sort: `${direction === "ascending" ? "-" : ""}${index + 1}` })}>
                    {column.title}
                  </button>
                {:else}
                  <span class={{ hidden: column.title === "Actions" }}>{column.title}</span>
                {/if}
              </th>
            {/each}
          </tr>
        </thead>
        <tbody>
          {#each shown.slice((page - 1) * PAGE_ROWS, page * PAGE_ROWS) as row, index (index)}<tr>{@render cells(row)}</tr>{/each}
        </tbody>
      </table>
    </div>
  {:else if rows.length}
    <Empty title="Nothing matches the filter" />
  {:else if empty}
    {@render empty()}
  {:else}
    <Empty title="No {title.toLowerCase()}" />
  {/if}
  {#if pages > 1}
    <footer>
      <span class="muted grow">
        {count((page - 1) * PAGE_ROWS + 1)}–{count(Math.min(page * PAGE_ROWS, shown.length))} of {count(shown.length)}
      </span>
      <button disabled={page === 1} onclick={() => change({ page: `${page - 1}` })}>Previous</button>
      <button disabled={page === pages} onclick={() => change({ page: `${page + 1}` })}>Next</button>
    </footer>
  {/if}
</section>

<style>
  .scroll {
    position: relative;
  }
  input {
    width: min(300px, 100%);
  }
  th button {
    min-height: 24px;
    padding: 0;
    border: 0;
    background: none;
    font-weight: inherit;
  }
  th[aria-sort] {
    color: var(--text);
  }
  th[aria-sort="ascending"] button::after {
    content: "↑" / "";
  }
  th[aria-sort="descending"] button::after {
    content: "↓" / "";
  }
  footer {
    display: flex;
    align-items: center;
    gap: 8px;
    padding: 8px 14px;
    border-top: 1px solid var(--line);
  }
</style>
