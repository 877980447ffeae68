import { readFileSync } from "node:fs";
import { join } from "node:path";
import { audit, button, call, expect, runSql, test } from "./fixtures";
import { ROOT, cli, startDev, startPostgres } from "./servers";

test("a change in Postgres arrives in a view of a new connector", async ({ page }) => {
  const [dev, postgres] = await Promise.all([startDev(), startPostgres()]);
  const open = (path: string) => page.goto(`http://${dev.at.console}/#/${path}`);
  postgres.psql(`${readFileSync(join(ROOT, "examples/cdc/shop.sql"), "utf8")}\nCREATE DATABASE reports;`);
  await open("");
  await expect(page.getByText("Nothing flows yet")).toBeVisible();
  await audit(page, "pipeline-empty");

  await page.getByRole("link", { name: "Connectors" }).click();
  await page.getByRole("link", { name: "Create connector" }).click();
  await page.getByLabel("Name", { exact: true }).fill("shop");
  await page.getByLabel("Plugin").selectOption("io.debezium.connector.postgresql.PostgresConnector");
  const keys = {
    "database.hostname": "127.0.0.1",
    "database.port": postgres.port,
    "database.user": "postgres",
    "database.dbname": "nowhere",
    "topic.prefix": "shop",
  };
  for (const [key, value] of Object.entries(keys)) await page.getByRole("textbox", { name: key }).first().fill(value);
  await button(page, "Create").click();
  await expect(page.getByRole("region", { name: "Preflight checks" })).toContainText("nowhere");
  await audit(page, "connector-form");
  await page.getByRole("textbox", { name: "database.dbname" }).fill("postgres");
  await button(page, "Create").click();
  await expect(page.getByRole("link", { name: "shop.public.orders" })).toBeVisible();
  await expect(page.getByRole("link", { name: "shop.public.customers" })).toBeVisible();
  await audit(page, "connector");

  await open("sql");
  await runSql(page, readFileSync(join(ROOT, "examples/cdc/pipeline.sql"), "utf8"));
  await expect(page.getByRole("link", { name: "Show the query" })).toHaveCount(2);

  await open("connectors?create=yes");
  await button(page, "Edit as JSON").click();
  const sink = readFileSync(join(ROOT, "examples/cdc/postgres-sink.json"), "utf8").replace("5432", postgres.port);
  await page.getByRole("textbox", { name: "Connector JSON" }).fill(sink);
  await audit(page, "connector-json");
  await button(page, "Create").click();
  await expect(page.getByRole("heading", { name: "reports" })).toBeVisible();

  await open("");
  const graph = page.getByRole("region", { name: "Pipeline graph" });
  await expect(graph.getByRole("link", { name: /^Sink/ })).toContainText("reports");
  await expect(graph.getByRole("link", { name: /^Query/ })).toHaveCount(2);
  await graph.getByRole("link", { name: /^Query.*REVENUE/ }).click();
  postgres.psql("UPDATE customers SET country = 'NO' WHERE id = 1");
  const total = postgres.psql("SELECT sum(amount) FROM orders WHERE customer_id = 1");
  await expect(page.getByRole("region", { name: "Records" })).toContainText(
    new RegExp(`"country":"NO","order_count":\\d+,"total":${total}`),
  );
  await expect
    .poll(() => cli(dev, ["sql", `--server=http://${dev.at.sql}`, "-e", "SELECT total FROM revenue WHERE country = 'NO';"]))
    .toContain(total);

  // Steady changes give the graph its rates. psql blocks this process, so the pause begins when it has returned.
  const writer = setTimeout(() => {
    postgres.psql("UPDATE orders SET amount = amount + 1 WHERE id % 97 = floor(random() * 97)");
    writer.refresh();
  }, 400);
  await expect(graph.getByRole("link", { name: /^Source/ })).toContainText(/[1-9][\d.]*\/s/);
  await expect(page.getByText("Created connector reports.")).toBeHidden();
  await audit(page, "pipeline");
  clearTimeout(writer);

  await call(`http://${dev.at.connect}/connectors/reports/pause`, "PUT");
  await expect(graph.getByRole("link", { name: /^Sink/ })).toContainText("Paused");
  await page.goto("about:blank");
  await dev.stop();
  await postgres.stop();
});

test("the first load is under 300 KB", async ({ page, dev }) => {
  cli(dev, ["topic", "create", "first-load"]);
  await page.goto("/");
  await expect(page.getByRole("region", { name: "Pipeline graph" })).toBeVisible();
  const sizes = await page.evaluate(() =>
    performance
      .getEntries()
      .flatMap((entry) =>
        entry instanceof PerformanceResourceTiming && !entry.name.includes("/api/") ? [entry.encodedBodySize] : [],
      ),
  );
  const total = sizes.reduce((sum, size) => sum + size);
  console.log(`first load: ${total} bytes in ${sizes.length} files`);
  expect(total).toBeGreaterThan(20_000);
  expect(total).toBeLessThan(300_000);
});
