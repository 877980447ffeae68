import { readFileSync } from "node:fs";
import { audit, button, call, expect, submit, test } from "./fixtures";
import { cli } from "./servers";

test("a group's lag is shown, and its offsets are reset as previewed", async ({ page, dev }) => {
  cli(dev, ["topic", "create", "invoices", "--partitions=1"]);
  cli(dev, ["produce", "invoices"], "invoice\n".repeat(1500));
  cli(dev, ["group", "reset-offsets", "billing/eu #1", "--topic=invoices", "--to-offset=300", "--execute"]);
  await page.goto("/#/groups");
  await expect(page.getByRole("row", { name: "billing" })).toContainText("1,200");
  await audit(page, "groups");
  await page.getByRole("link", { name: "billing/eu #1" }).click();
  await expect(page.getByRole("img", { name: "Lag: now 1200" })).toBeVisible();

  await button(page, "Reset offsets").click();
  await page.getByLabel("Reset to").selectOption("shift");
  await page.getByLabel("Number").fill("-1000");
  await expect(page.getByRole("table", { name: "Preview" })).toContainText("Reads 300 again");
  await page.getByLabel("Number").fill("77");
  await expect(page.getByRole("table", { name: "Preview" })).toContainText("Skips 77");
  await audit(page, "group-reset");
  expect(cli(dev, ["group", "describe", "billing/eu #1"])).toContain("300");
  await submit(page, "Reset");
  expect(cli(dev, ["group", "describe", "billing/eu #1"])).toContain("377");
  await expect(page.getByRole("img", { name: "Lag: now 1123" })).toBeVisible();
  await audit(page, "group");

  await button(page, "Delete group").click();
  await submit(page, "Delete");
  expect(cli(dev, ["group", "list"])).not.toContain("billing");
});

test("a reset includes the partitions without a committed offset", async ({ page, dev }) => {
  cli(dev, ["topic", "create", "letters", "--partitions=2"]);
  cli(dev, ["produce", "letters", "--partition=1"], "letter\n".repeat(5));
  await call(`http://${dev.at.console}/api/groups/post/offsets`, "PUT", [{ topic: "letters", partition: 0, offset: "9" }]);
  await page.goto("/#/groups/post");
  await expect(page.getByRole("region", { name: "Offsets" }).locator("tbody tr")).toHaveText([/Out of range\s*9/, /–\s*5\s*–/]);
  await button(page, "Reset offsets").click();
  await expect(page.getByRole("row", { name: "letters-1" })).toContainText("First commit");
  await submit(page, "Reset");
  await expect(page.getByRole("heading", { name: "Lag: 5" })).toBeVisible();
});

test("a Streams application shows its stores and its topology", async ({ page, dev }) => {
  const record = readFileSync("../../streams/tests/fixtures/topology-1.json", "utf8");
  cli(dev, ["topic", "create", "purchases", "shop-tidemill-topology-changelog", "--partitions=1"]);
  cli(dev, ["produce", "shop-tidemill-topology-changelog", "--key=topology"], record);
  cli(dev, ["group", "reset-offsets", "shop", "--topic=purchases", "--to-earliest", "--execute"]);
  await page.goto("/#/groups/shop");
  await expect(page.getByRole("row", { name: "key-value" })).toContainText("shop-state-changelog");
  await expect(page.getByRole("region", { name: "Processor nodes" })).toContainText("Sub-topology: 1");
  await audit(page, "streams-group");
});
