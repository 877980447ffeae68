import { audit, button, call, expect, submit, test } from "./fixtures";
import { cli, startPostgres } from "./servers";

test("a failed sink is repaired and restarted, and its dead letters are shown", async ({ page, dev }) => {
  const postgres = await startPostgres();
  const url = `http://${dev.at.connect}/connectors/archive`;
  cli(dev, ["topic", "create", "notes"]);
  await call(`${url}/config`, "PUT", {
    "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
    topics: "notes",
    "connection.url": `jdbc:postgresql://127.0.0.1:${postgres.port}/postgres`,
    "connection.username": "postgres",
    "connection.password": "unused-secret",
    "schema.evolution": "basic",
  });
  cli(dev, ["produce", "notes"], "not JSON\n");
  await page.goto("/#/connectors");
  await expect(page.getByRole("row", { name: "archive" })).toContainText("Failed");
  await audit(page, "connectors");
  await page.getByRole("link", { name: "archive" }).click();
  await expect(page.getByRole("alert")).toContainText("Task 0");
  await audit(page, "connector-failed");

  await page.getByRole("link", { name: "Configuration" }).click();
  const keys = {
    "errors.tolerance": "all",
    "errors.deadletterqueue.topic.name": "notes-dead",
    "errors.deadletterqueue.topic.replication.factor": "1",
  };
  for (const [key, value] of Object.entries(keys)) {
    await page.getByLabel("Find a key").fill(key);
    await page.getByRole("textbox", { name: key }).fill(value);
  }
  await button(page, "Save").click();
  await expect(page.getByText("Saved connector archive.")).toBeVisible();
  await button(page, "Restart").click();
  await expect(page.getByRole("region", { name: "Tasks" })).toContainText("Running");
  // A task is running before it has created its dead letter topic.
  await expect(() => expect(cli(dev, ["consume", "notes-dead", "--from-beginning"])).toContain("not JSON")).toPass({
    timeout: 240_000,
  });
  await page.getByRole("link", { name: "Dead letters" }).click();
  await expect(page.getByRole("region", { name: "Records" })).toContainText("not JSON");
  await audit(page, "dead-letters");

  await button(page, "Delete connector").click();
  await submit(page, "Delete", "archive");
  expect(await call(`http://${dev.at.connect}/connectors`)).not.toContain("archive");
  await postgres.stop();
});
