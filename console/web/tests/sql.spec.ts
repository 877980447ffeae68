import { audit, button, expect, runSql, submit, test, typeSql } from "./fixtures";
import { cli } from "./servers";

test("the editor completes names, streams rows and explains their absence", async ({ page, dev }) => {
  await page.goto("/#/sql");
  await runSql(
    page,
    "CREATE STREAM readings (sensor BIGINT, celsius DECIMAL(4, 2)) WITH (KAFKA_TOPIC='readings', FORMAT='JSON', PARTITIONS=1); -- a; comment",
  );
  await expect(page.getByRole("complementary", { name: "Catalog" })).toContainText("READINGS");
  const editor = page.getByRole("textbox", { name: "SQL script" });
  await typeSql(page, "");
  await editor.pressSequentially("SELECT cels");
  await expect(page.getByRole("option", { name: "CELSIUS" })).toBeVisible();
  await page.keyboard.press("Escape");

  await typeSql(page, "SELECT sensor, celsius FROM readings WHERE celsius > 30 EMIT CHANGES;");
  await page.keyboard.press("Control+Enter");
  await expect(page.getByRole("columnheader", { name: "SENSOR" })).toBeVisible();
  cli(dev, ["produce", "readings"], '{"sensor": 1, "celsius": 12}\n');
  await expect(page.getByText("rows filtered out by WHERE: 1 of 1")).toBeVisible();
  await audit(page, "sql-no-rows");
  cli(dev, ["produce", "readings"], '{"sensor": 9223372036854775807, "celsius": 31.5}\n');
  await expect(page.getByRole("group", { name: "Rows" }).getByRole("cell")).toHaveText(["9223372036854775807", "31.50"]);
  await audit(page, "sql");
  await button(page, "Stop").click();
  await expect
    .poll(() => cli(dev, ["sql", `--server=http://${dev.at.sql}`, "-e", "SHOW QUERIES;"]))
    .not.toContain("transient_READINGS");

  await runSql(page, "DESCRIBE readings EXTENDED;");
  await expect(page.getByLabel("Details")).toContainText('"topic": "readings"');
  await runSql(page, "SELEC 1;");
  await expect(page.getByRole("alert")).toContainText("Did you mean SELECT?");
  await runSql(page, "DROP STREAM readings;");
  await button(page, "Cancel").click();
  await runSql(page, "SHOW STREAMS;");
  await expect(page.getByRole("group", { name: "Rows" })).toContainText("READINGS");
});

test("a plan has the row count of each step", async ({ page, dev }) => {
  await page.goto("/#/sql");
  await runSql(
    page,
    `CREATE STREAM trips (city STRING, km INT) WITH (KAFKA_TOPIC='trips', FORMAT='JSON', PARTITIONS=2);
     CREATE MATERIALIZED VIEW far AS SELECT city, COUNT(*) AS n FROM trips WHERE km > 100 GROUP BY city;`,
  );
  await page.getByRole("link", { name: "Show the query" }).click();
  cli(dev, ["produce", "trips"], '{"city": "Oslo", "km": 5}\n'.repeat(7));
  await expect(page.getByRole("row", { name: "Scan TRIPS" }).getByRole("cell").last()).toHaveText("7");
  await expect(page.getByRole("row", { name: "Filter" }).getByRole("cell").last()).toHaveText("0");
  await expect(page.getByText("Why there are no rows")).toBeVisible();
  await audit(page, "query");
  cli(dev, ["produce", "trips"], '{"city": "Oslo", "km": 500}\n');
  await expect(page.getByRole("row", { name: "Result" }).getByRole("cell").last()).toHaveText("1");

  await button(page, "Pause").click();
  await page.getByRole("link", { name: "← Queries" }).click();
  await expect(page.getByRole("row", { name: "VIEW_FAR" })).toContainText("Paused");
  await audit(page, "queries");
  await page.goto("/#/sql");
  await runSql(page, "DROP MATERIALIZED VIEW far;");
  await submit(page, "Run");
  await expect.poll(() => cli(dev, ["sql", `--server=http://${dev.at.sql}`, "-e", "SHOW QUERIES;"])).not.toContain("VIEW_FAR");
});
