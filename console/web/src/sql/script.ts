// Splits a script into statements, and recognises those that the page treats specially.

import type { Settings } from "../api/sql";

const TOKEN = /'[^']*'?|`[^`]*`?|"[^"]*"?|--.*|\/\*[\s\S]*?(?:\*\/|$)|[\s\S]/g;

/** Returns the statements without their leading comments, each with a semicolon. */
export function statements(script: string): string[] {
  const found = [""];
  for (const token of script.match(TOKEN) ?? []) {
    const isBlank = /^(\s|--|\/\*)/.test(token);
    if (token === ";") found.push("");
    else if (!isBlank || found.at(-1)) found.push(found.pop() + token);
  }
  // The line break ends a trailing comment.
  return found.filter(Boolean).map((text) => (/--.*$/.test(text) ? `${text}\n;` : `${text};`));
}

export function isQuery(statement: string): boolean {
  return /^(SELECT\b|WITH\b|VALUES\b|PRINT\b|\()/i.test(statement);
}

export function isDestructive(statement: string): boolean {
  return /^(DROP|TERMINATE|CREATE\s+OR\s+REPLACE)\b/i.test(statement);
}

/** Applies `SET`, `UNSET`, `DEFINE` or `UNDEFINE`, whose effect the client must keep. Returns whether the statement is one of them. */
export function applySetting(statement: string, { properties, variables }: Settings): boolean {
  const [, verb, name = "", value] =
    /^(SET|UNSET|DEFINE|UNDEFINE)\s+'?([^\s'=;]+)'?\s*(?:=\s*'((?:[^']|'')*)')?\s*;$/i.exec(statement) ?? [];
  if (!verb || /^UN/i.test(verb) !== (value === undefined)) return false;
  const target = /SET/i.test(verb) ? properties : variables;
  if (value === undefined) Reflect.deleteProperty(target, name);
  else target[name] = value.replaceAll("''", "'");
  return true;
}
