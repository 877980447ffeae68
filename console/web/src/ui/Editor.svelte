<!-- @component A code editor. It lives in a shadow root, where CodeMirror's styles need no exception from the content security policy. -->
<script lang="ts">
  import { autocompletion, closeBrackets } from "@codemirror/autocomplete";
  import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
  import { HighlightStyle, bracketMatching, syntaxHighlighting } from "@codemirror/language";
  import { Compartment, type Extension } from "@codemirror/state";
  import { EditorView, keymap, lineNumbers, placeholder } from "@codemirror/view";
  import { tags } from "@lezer/highlight";
  import { untrack } from "svelte";

  interface Props {
    value: string;
    label: string;
    language: Extension;
    hint?: string;
    /** Called on Ctrl+Enter. */
    onrun?: () => void;
  }

  let { value = $bindable(), label, language, hint = "", onrun }: Props = $props();
  let view = $state.raw<EditorView>();
  const languages = new Compartment();

  const colours = HighlightStyle.define([
    { tag: [tags.keyword, tags.bool, tags.null], color: "var(--violet)" },
    { tag: [tags.propertyName, tags.typeName, tags.standard(tags.name)], color: "var(--accent)" },
    { tag: tags.string, color: "var(--good)" },
    { tag: tags.number, color: "var(--warn)" },
    { tag: tags.comment, color: "var(--muted)", fontStyle: "italic" },
  ]);
  const theme = EditorView.theme({
    "&": { fontSize: "13px" },
    "&.cm-focused": { outline: "none" },
    ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.6" },
    ".cm-content": { minHeight: "170px", padding: "10px 0", caretColor: "var(--text)" },
    ".cm-gutters": { border: "0", background: "var(--surface)", color: "var(--muted)", paddingLeft: "8px" },
    ".cm-placeholder": { color: "var(--muted)" },
    ".cm-tooltip": { border: "1px solid var(--line)", borderRadius: "6px", background: "var(--surface)" },
    ".cm-tooltip-autocomplete ul li[aria-selected]": { background: "var(--accent)", color: "var(--on-accent)" },
  });

  /** Returns the selected text, which may be empty. */
  export function selection(): string {
    return view?.state.sliceDoc(view.state.selection.main.from, view.state.selection.main.to) ?? "";
  }

  function create(host: HTMLElement): () => void {
    const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
    const extensions = untrack(() => [
      [lineNumbers(), history(), bracketMatching(), closeBrackets(), autocompletion({ icons: false }), placeholder(hint)],
      [theme, syntaxHighlighting(colours), languages.of([]), EditorView.lineWrapping],
      keymap.of([{ key: "Mod-Enter", run: () => (onrun?.(), true) }, ...defaultKeymap, ...historyKeymap]),
      EditorView.contentAttributes.of({ "aria-label": label }),
      EditorView.updateListener.of((update) => update.docChanged && (value = update.state.doc.toString())),
    ]);
    const created = (view = new EditorView({ parent: root, root, extensions }));
    return () => created.destroy();
  }

  $effect(() => view?.dispatch({ effects: languages.reconfigure(language) }));
  $effect(() => {
    if (view && value !== view.state.doc.toString())
      view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: value } });
  });
</script>

<div {@attach create}></div>

<style>
  div {
    border: 1px solid var(--strong-line);
    border-radius: var(--radius);
    background: var(--surface);
    padding: 2px;
  }
  div:focus-within {
    border-color: var(--accent);
    outline: 1px solid var(--accent);
  }
</style>
