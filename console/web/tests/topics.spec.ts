import { audit, button, call, expect, submit, test } from "./fixtures";
import { cli } from "./servers";

test("a topic is created, configured, extended, written and deleted", async ({ page, dev }) => {
  await page.goto("/#/topics");
  await button(page, "Create topic").click();
  await page.getByLabel("Name").fill("not a name");
  await button(page, "Create").click();
  await expect(page.getByRole("alert")).toContainText("INVALID_TOPIC");
  await audit(page, "topic-create");
  await page.getByLabel("Name").fill("visits");
  await page.getByLabel("Partitions").fill("2");
  await submit(page, "Create");

  await button(page, "Produce record").click();
  await page.getByRole("dialog").getByRole("textbox", { name: "Key" }).fill("home");
  await page.getByRole("textbox", { name: /^Value/ }).fill('{"n": 1}');
  await audit(page, "produce");
  await submit(page, "Produce");
  await expect(page.getByRole("row", { name: "home" })).toContainText('{"n": 1}');
  expect(cli(dev, ["consume", "visits", "--from-beginning", "--count=1", "-o", "jsonl"])).toContain("home");

  await page.getByRole("link", { name: "Configuration" }).click();
  await button(page, "Edit retention.ms").click();
  await page.getByRole("dialog").getByLabel("Value").fill("9007199254740993");
  await submit(page, "Save");
  await expect(page.getByRole("row", { name: /^retention.ms/ })).toContainText("9007199254740993");
  await audit(page, "topic-config");

  await page.getByRole("link", { name: "Partitions" }).click();
  await button(page, "Add partitions").click();
  await submit(page, "Add");
  await expect(page.getByText("3 partitions")).toBeVisible();
  await audit(page, "topic-partitions");

  await button(page, "Delete topic").click();
  await submit(page, "Delete", "visits");
  expect(cli(dev, ["topic", "list"])).not.toContain("visits");
});

test("records are found by offset, time, key and condition", async ({ page, dev }) => {
  cli(dev, ["topic", "create", "sales", "--partitions=3"]);
  const lines = Array.from(
    { length: 3000 },
    (_, n) => `k${n % 100}:{"n": ${n}, "to": {"city": "${n % 1000 ? "Bern" : "Oslo"}"}}\n`,
  );
  cli(dev, ["produce", "sales", "--key-separator=:"], lines.join(""));
  const rows = page.getByRole("region", { name: "Records" }).locator("tbody tr");
  await page.goto("/#/topics/sales");
  await expect(rows).toHaveCount(50);
  await audit(page, "topic");

  await page.getByLabel("SQL condition").fill("to.city = 'Oslo' AND n > 0");
  await page.keyboard.press("Enter");
  await expect(rows).toHaveText([/"n": 2000/, /"n": 1000/]);
  await page.reload();
  await expect(rows).toHaveCount(2);

  await page.goto("/#/topics/sales?key=k7&start=oldest");
  await expect(rows).toHaveCount(30);
  await expect(rows.first()).toContainText('"n": 7,');
  await page.goto("/#/topics/sales?start=offset&at=17&partition=1");
  await expect(rows.first()).toContainText("1 / 17");
  await page.goto("/#/topics/sales?start=time&at=2999-01-01T00:00");
  await expect(page.getByText("No records")).toBeVisible();
  await page.goto("/#/topics/sales?start=time&at=2001-01-01T00:00&partition=2");
  await expect(rows.first()).toContainText("2 / 0");
  await page.goto("/#/topics/sales?where=lower(key)");
  await expect(page.getByRole("alert")).toContainText("lower(key) is not supported");

  await page.goto("/#/topics/sales?start=live&key=late");
  await expect(page.getByText("Waiting for records")).toBeVisible();
  cli(dev, ["produce", "sales", "--key-separator=:"], "late:arrived\n");
  await expect(rows).toHaveText([/arrived/]);
});

test("a search merges partitions by time, however unevenly they match", async ({ page, dev }) => {
  cli(dev, ["topic", "create", "uneven", "--partitions=2"]);
  const write = (partition: number, text: string, count: number) =>
    cli(dev, ["produce", "uneven", `--partition=${partition}`], `${text}\n`.repeat(count));
  write(1, "first hit", 3);
  write(0, "middle hit", 600);
  write(1, "last hit", 3);
  write(1, "miss", 600);
  const rows = page.getByRole("region", { name: "Records" }).locator("tbody tr");
  for (const [start, text] of Object.entries({ newest: "last hit", oldest: "first hit" })) {
    await page.goto(`/#/topics/uneven?start=${start}&where=${encodeURIComponent("value LIKE '%hit'")}`);
    await expect(rows).toContainText([...Array(3).fill(text), ...Array(47).fill("middle hit")]);
    await expect(rows).toHaveCount(50);
  }
});

test("records are encoded and decoded with their schema, whose versions are compared", async ({ page, dev }) => {
  const register = (...fields: object[]) =>
    call(`http://${dev.at.registry}/subjects/payments-value/versions`, "POST", {
      schema: JSON.stringify({ type: "record", name: "Payment", fields }),
    });
  await register({ name: "id", type: "long" });
  await register({ name: "id", type: "long" }, { name: "currency", type: "string", default: "EUR" });
  cli(dev, ["topic", "create", "payments"]);
  await page.goto("/#/topics/payments");
  await button(page, "Produce record").click();
  await page.getByRole("textbox", { name: /^Value/ }).fill('{"id": 9223372036854775807, "currency": "NOK"}');
  await page.getByLabel("Value format").selectOption("schema");
  await submit(page, "Produce");
  await expect(page.getByRole("row", { name: "avro" })).toContainText('{"id":9223372036854775807,"currency":"NOK"}');
  expect(cli(dev, ["consume", "payments", "--from-beginning", "--count=1", "--decode"])).toContain("9223372036854775807");

  await page.goto("/#/schemas");
  await expect(page.getByRole("row", { name: "payments-value" })).toContainText("AVRO");
  await audit(page, "schemas");
  await page.getByRole("link", { name: "payments-value" }).click();
  await expect(page.locator("ins")).toContainText('"currency"');
  await audit(page, "subject");
  await page.getByLabel("Compare with").selectOption("none");
  await expect(page.locator("ins")).toHaveCount(0);
});
