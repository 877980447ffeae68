import { button, expect, submit, test } from "./fixtures";
import { cli, kafkaTool, startConsole, startKafka } from "./servers";

test("the console works on Apache Kafka alone", async ({ page }) => {
  test.slow();
  const kafka = await startKafka();
  const server = await startConsole(kafka, "127.0.0.1:0");
  const open = (path: string) => page.goto(`http://${server.at.console}/#/${path}`);
  await open("topics");
  await button(page, "Create topic").click();
  await page.getByLabel("Name").fill("parcels");
  await page.getByLabel("Partitions").fill("1");
  await submit(page, "Create");
  cli(kafka, ["produce", "parcels"], Array.from({ length: 300 }, (_, n) => `{"kg": ${n}}\n`).join(""));
  await page.getByLabel("SQL condition").fill("kg IN (7, 250)");
  await button(page, "Search").click();
  await expect(page.getByRole("region", { name: "Records" }).locator("tbody tr")).toHaveText([/"kg": 250/, /"kg": 7/]);

  const groups = (...options: string[]) => kafkaTool(kafka, "consumer.group.ConsumerGroupCommand", "--group=depot", ...options);
  groups("--topic=parcels", "--reset-offsets", "--to-offset=100", "--execute");
  await open("");
  await expect(page.getByRole("region", { name: "Pipeline graph" }).getByRole("link", { name: "depot" })).toContainText(
    "lag 200",
  );
  await open("groups/depot");
  await button(page, "Reset offsets").click();
  await page.getByLabel("Reset to").selectOption("shift");
  await page.getByLabel("Number").fill("23");
  await expect(page.getByRole("table", { name: "Preview" })).toContainText("Skips 23");
  await submit(page, "Reset");
  expect(groups("--describe")).toMatch(/parcels\s+0\s+123\s+300\s+177/);

  // A consumer of this protocol converts the group, which Kafka then describes only through another request.
  kafkaTool(
    kafka,
    "consumer.ConsoleConsumer",
    "--group=depot",
    "--topic=parcels",
    "--max-messages=7",
    "--command-property=group.protocol=consumer",
  );
  await open("groups");
  await expect(page.getByRole("row", { name: "depot" }).getByRole("cell").last()).toHaveText("170");
  expect(cli(kafka, ["group", "describe", "depot"])).toMatch(/parcels\s+0\s+130\s+300\s+170/);

  await open("cluster");
  await expect(page.getByRole("region", { name: "Metadata quorum" })).toContainText("Leader");
  await open("connectors");
  await expect(page.getByRole("main")).toContainText("connect.url");
  await page.goto("about:blank");
  await server.stop();
  await kafka.stop();
});
