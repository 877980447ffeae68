// Works on JSON as text, because `JSON.parse` rounds integers above 2^53 and drops the trailing zeros of decimals.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\],:]|[^\s{}[\],:"]+/g;
/** Deeper levels are not indented further, so that the result stays linear in size. */
const MAX_INDENT = 20;

export function indent(json: string): string {
  const tokens = json.match(TOKEN) ?? [];
  let depth = 0;
  const newLine = (): string => `\n${"  ".repeat(Math.max(0, Math.min(depth, MAX_INDENT)))}`;
  const spaced = tokens.map((token, at) => {
    if (token === "{" || token === "[") return (depth++, ["}", "]"].includes(tokens[at + 1] ?? "") ? token : token + newLine());
    if (token === "}" || token === "]") return (depth--, ["{", "["].includes(tokens[at - 1] ?? "") ? token : newLine() + token);
    return token === "," ? token + newLine() : token === ":" ? ": " : token;
  });
  return spaced.join("");
}

/** Returns the JSON text of each element of an array. */
export function elements(json: string): string[] {
  const found: string[] = [];
  let [depth, element] = [0, ""];
  for (const token of json.match(TOKEN) ?? []) {
    if (token === "}" || token === "]") depth--;
    if (depth > 1 || (depth === 1 && token !== ",")) element += token;
    else if (element) [found[found.length], element] = [element, ""];
    if (token === "{" || token === "[") depth++;
  }
  return found;
}
