// The shared server, and the checks that every page must pass.

import { join } from "node:path";
import AxeBuilder from "@axe-core/playwright";
import { type Page, test as base, expect } from "@playwright/test";
import { type Server, startDev } from "./servers";

export { expect };

export const test = base.extend<object, { dev: Server }>({
  dev: [
    // eslint-disable-next-line no-empty-pattern
    async ({}, use) => {
      const dev = await startDev();
      await use(dev);
      await dev.stop();
    },
    { scope: "worker" },
  ],
  baseURL: ({ dev }, use) => use(`http://${dev.at.console}`),
  page: async ({ page }, use) => {
    const problems: string[] = [];
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("dialog", (dialog) => problems.push(`a script opened the dialog ${dialog.message()}`));
    page.on("console", (message) => /Content.Security.Policy/i.test(message.text()) && problems.push(message.text()));
    page.on(
      "request",
      (request) => new URL(request.url()).hostname !== "127.0.0.1" && problems.push(`a request to ${request.url()}`),
    );
    await use(page);
    expect(problems).toEqual([]);
  },
});

/** Requires that axe-core finds nothing serious in either theme. With SCREENSHOTS=DIRECTORY, it also saves both. */
export async function audit(page: Page, name: string) {
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}-${colorScheme}.png`) });
    const { violations } = await new AxeBuilder({ page }).analyze();
    const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
    expect(serious.flatMap(({ id, nodes }) => nodes.map((node) => `${name}, ${colorScheme}: ${id}: ${node.html}`))).toEqual([]);
  }
}

export function button(page: Page, name: string) {
  return page.getByRole("button", { name, exact: true });
}

/** Submits the open dialog, after typing the name that it may ask for. */
export async function submit(page: Page, verb: string, typed?: string) {
  const dialog = page.getByRole("dialog");
  if (typed) {
    await expect(dialog.getByRole("button", { name: verb, exact: true })).toBeDisabled();
    await dialog.getByRole("textbox").fill(typed);
  }
  await dialog.getByRole("button", { name: verb, exact: true }).click();
  await expect(dialog).toBeHidden();
}

/** Replaces the script. Typing over highlighted text would make Chromium itself try an inline style, which the policy blocks. */
export async function typeSql(page: Page, script: string) {
  await page.getByRole("textbox", { name: "SQL script" }).press("Control+a");
  await page.keyboard.press("Backspace");
  await page.keyboard.insertText(script);
}

/** Runs a script in the SQL editor. */
export async function runSql(page: Page, script: string) {
  await typeSql(page, script);
  await button(page, "Run").click();
}

/** Calls a REST API directly, and returns its JSON. */
export async function call(url: string, method = "GET", body?: unknown) {
  const response = await fetch(url, { method, body: JSON.stringify(body), headers: { "Content-Type": "application/json" } });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return JSON.parse(text || "null");
}
