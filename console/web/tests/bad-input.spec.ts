import { once } from "node:events";
import { request } from "node:http";
import { audit, button, call, expect, test } from "./fixtures";
import { cli, startConsole, startDev } from "./servers";

const MARKUP = '<img src=x onerror="alert(1)"><b>bold</b>';

test("markup stays text, and binary, large and 64-bit values are shown exactly", async ({ page, dev }) => {
  cli(dev, ["topic", "create", "odd", "--partitions=1"]);
  const produce = (format: string, text: string) =>
    call(`http://${dev.at.console}/api/topics/odd/records`, "POST", { value: { format, text }, headers: [[MARKUP, MARKUP]] });
  await produce("text", MARKUP);
  await produce("hex", "00ff80c328e2");
  await produce("text", `{"id": -9223372036854775808, "long": "${"x".repeat(1_000_000)}end"}`);
  await page.goto("/#/topics/odd");
  const rows = page.getByRole("region", { name: "Records" }).locator("tbody tr");
  await expect(rows).toContainText(["-9223372036854775808", "00ff80c328e2", MARKUP]);
  await page.getByRole("link", { name: "0 / 2" }).click();
  await expect(page.getByRole("region", { name: "Value" })).toContainText('"id": -9223372036854775808,');
  expect(await page.getByRole("region", { name: "Value" }).textContent()).toMatch(/"x{1000000}end"/);
  await button(page, "Close").click();
  await page.getByRole("link", { name: "0 / 0" }).click();
  await expect(page.getByRole("region", { name: "Headers" })).toHaveText(`${MARKUP}: ${MARKUP}`);
  await audit(page, "record");

  cli(dev, ["group", "reset-offsets", MARKUP, "--topic=odd", "--to-earliest", "--execute"]);
  await page.goto("/#/?filter=odd");
  await page.getByRole("link", { name: MARKUP }).click();
  await page.getByRole("link", { name: "Open group" }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(MARKUP);
  await expect(page.locator("main img, main b")).toHaveCount(0);
});

test("5,000 topics can be listed, filtered and drawn", async ({ page }) => {
  test.slow();
  const dev = await startDev();
  const names = Array.from({ length: 5000 }, (_, n) => `sensor-${n}`);
  // Beside another stage, a request of this size can outlast the default timeouts.
  const timeouts = ["-Xrequest.timeout.ms=300000", "-Xdefault.api.timeout.ms=300000"];
  while (names.length) cli(dev, ["topic", "create", "--partitions=1", ...timeouts, ...names.splice(0, 125)]);
  await page.goto(`http://${dev.at.console}/#/topics`);
  await expect(page.getByText("1–50 of 5,000")).toBeVisible();
  await audit(page, "topics");
  await page.keyboard.press("/");
  await page.keyboard.type("sensor-4999");
  await expect(page.locator("tbody tr")).toHaveText([/sensor-4999/]);
  await page.getByRole("link", { name: "Pipeline" }).click();
  await expect(page.getByText("120 of 5,000 stages")).toBeVisible();
  await page.getByLabel("Filter the pipeline").fill("sensor-4999");
  await expect(page.getByRole("region", { name: "Pipeline graph" }).getByRole("link", { name: "sensor" })).toHaveCount(1);
  await page.goto("about:blank");
  await dev.stop();
});

test("a page says that a server is gone, and recovers", async ({ page }) => {
  const dev = await startDev();
  let server = await startConsole(dev, "127.0.0.1:0");
  cli(dev, ["topic", "create", "pulse"]);
  await page.goto(`http://${server.at.console}/#/topics/pulse?start=live`);
  await expect(page.getByText("Waiting for records")).toBeVisible();
  await server.stop();
  await expect(page.getByText("Disconnected")).toBeVisible();
  await audit(page, "disconnected");
  cli(dev, ["produce", "pulse"], "meanwhile\n");
  server = await startConsole(dev, server.at.console);
  await expect(page.getByRole("region", { name: "Records" })).toContainText("meanwhile");
  await expect(page.getByText("Disconnected")).toBeHidden();

  await dev.stop();
  await expect(page.getByRole("alert").first()).toContainText("the Kafka cluster does not respond");
  await page.getByRole("link", { name: "Connectors" }).click();
  await expect(page.getByRole("alert")).toContainText(`cannot reach http://${dev.at.connect}`);
  await page.goto("about:blank");
  await server.stop();
});

test("a browser that stops reading does not grow the server", async ({ dev }) => {
  const server = await startConsole(dev, "127.0.0.1:0", "-Xmax.streams=1");
  const megabytes = `${JSON.stringify({ text: "x".repeat(4000) })}\n`.repeat(2500);
  cli(dev, ["topic", "create", "flood", "--partitions=1"]);
  await call(`http://${dev.at.sql}/ksql`, "POST", {
    ksql: "CREATE STREAM flood (text STRING) WITH (KAFKA_TOPIC='flood', FORMAT='JSON');",
  });
  const open = async (path: string, body: object) => {
    const [response] = await once(
      request(`http://${server.at.console}/api/${path}`, { method: "POST" }).end(JSON.stringify(body)),
      "response",
    );
    return response;
  };
  const tail = { topic: "flood", start: "live", limit: 50 };
  const stalled = [
    await open("records/search", tail),
    await open("sql/query-stream", { sql: "SELECT * FROM flood EMIT CHANGES;" }),
  ];
  expect(stalled.map((response) => response.statusCode)).toEqual([200, 200]);
  const flood = (rounds: number) => Array.from({ length: rounds }, () => cli(dev, ["produce", "flood"], megabytes));
  flood(4);
  const before = server.residentMiB();
  flood(16);
  expect(server.residentMiB() - before).toBeLessThan(20);

  expect((await open("records/search", tail)).statusCode).toBe(429);
  stalled.forEach((response) => response.destroy());
  await expect.poll(async () => (await open("records/search", { ...tail, start: "newest", limit: 1 })).statusCode).toBe(200);
  await server.stop();
});

test("the console works with the keyboard, keeps its theme and has a page for unknown URLs", async ({ page }) => {
  await page.goto("/#/nowhere/%");
  await expect(page.getByRole("heading", { name: "Page not found" })).toBeVisible();
  for (let presses = 0; presses < 4; presses++) await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("heading", { name: "Topics", exact: true })).toBeVisible();
  await page.getByLabel("Theme").selectOption("dark");
  await page.reload();
  await expect(page.locator("body")).toHaveCSS("background-color", "rgb(14, 19, 24)");
});
