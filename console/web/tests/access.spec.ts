import { readFileSync } from "node:fs";
import { join } from "node:path";
import { audit, button, expect, runSql, submit, test } from "./fixtures";
import { cli, startConsole, startDev } from "./servers";

test("the console acts as the signed-in user", async ({ page }) => {
  const dev = await startDev("--secure");
  const password = /password="(.*)"/.exec(readFileSync(join(dev.directory, "security/client.properties"), "utf8"))?.[1] ?? "";
  const open = (path: string) => page.goto(`https://${dev.at.console}/#/${path}`);
  const signIn = async (user: string, secret: string) => {
    await page.getByLabel("User").fill(user);
    await page.getByLabel("Password").fill(secret);
    await button(page, "Sign in").click();
  };
  for (const path of ["topics", "cluster", "users", "sql/info", "connect/connectors", "registry/subjects"]) {
    expect((await page.request.get(`https://${dev.at.console}/api/${path}`)).status(), path).toBe(401);
  }
  await open("topics");
  await signIn("admin", "wrong");
  await expect(page.getByRole("alert")).toContainText("wrong user name or password");
  await audit(page, "sign-in");
  await signIn("admin", password);
  for (const topic of ["public-news", "salaries"]) {
    await open("topics");
    await button(page, "Create topic").click();
    await page.getByLabel("Name").fill(topic);
    await submit(page, "Create");
  }

  await open("access");
  await button(page, "Create user").click();
  await page.getByLabel("Name").fill("reader");
  await page.getByRole("dialog").getByLabel("Password").fill('a "quoted" ${env:HOME} pässword');
  await submit(page, "Save");
  await audit(page, "users");
  await page.getByRole("link", { name: "ACLs", exact: true }).click();
  await button(page, "Add ACL").click();
  await page.getByLabel("Principal").fill("User:reader");
  await page.getByLabel("Resource name").fill("public-");
  await page.getByLabel("Pattern").selectOption("Prefixed");
  await submit(page, "Add");
  await expect(page.getByRole("row", { name: "User:reader" })).toContainText("Topic public- (prefix)");
  await audit(page, "acls");

  await button(page, "Sign out").click();
  await signIn("reader", 'a "quoted" ${env:HOME} pässword');
  await expect(page.getByRole("alert")).toContainText("CLUSTER_AUTHORIZATION_FAILED");
  await open("topics");
  await expect(page.locator("tbody tr")).toHaveText([/public-news/]);
  await open("topics/public-news");
  await button(page, "Produce record").click();
  await button(page, "Produce").click();
  await expect(page.getByRole("alert")).toContainText(/AUTHORIZATION_FAILED/);
  await open("connectors");
  await expect(page.getByRole("alert")).toContainText("reader");
  await page.goto("about:blank");
  await dev.stop();
});

test("a read-only console rejects every change at its server", async ({ page, dev }) => {
  const server = await startConsole(dev, "127.0.0.1:0", "--read-only");
  const base = `http://${server.at.console}`;
  cli(dev, ["topic", "create", "kept"]);
  cli(dev, ["produce", "kept"], "still here\n");
  await page.goto(`${base}/#/topics/kept`);
  await expect(page.getByRole("region", { name: "Records" })).toContainText("still here");
  await expect(page.getByRole("button", { name: /Delete|Produce/ })).toHaveCount(0);
  await page.goto(`${base}/#/sql`);
  await runSql(page, "CREATE STREAM kept (a INT) WITH (KAFKA_TOPIC='kept', FORMAT='JSON');");
  await expect(page.getByRole("alert")).toContainText("read-only");

  const create = "CREATE STREAM sneaked (a INT) WITH (KAFKA_TOPIC='kept', FORMAT='JSON');";
  const changes: [string, string, unknown?][] = [
    ["DELETE", "topics/kept"],
    ["POST", "topics/kept/records", { headers: [] }],
    ["PUT", "groups/any/offsets", []],
    ["PUT", "users/any", "password"],
    ["POST", "connect/connectors", {}],
    ["PUT", "registry/config", { compatibility: "NONE" }],
    ["POST", "sql/inserts-stream", {}],
    ["POST", "sql/ksql", { ksql: `SHOW STREAMS; ${create}` }],
  ];
  for (const [method, path, data] of changes) {
    expect((await fetch(`${base}/api/${path}`, { method, body: JSON.stringify(data) })).status, path).toBe(403);
  }
  await fetch(`${base}/api/sql/query-stream`, { method: "POST", body: JSON.stringify({ sql: create }) });
  await fetch(`${base}/api/sql/ksql`, {
    method: "POST",
    body: JSON.stringify({ ksql: "SHOW ${x}", sessionVariables: { x: `STREAMS; ${create}` } }),
  });
  expect(cli(dev, ["sql", `--server=http://${dev.at.sql}`, "-e", "SHOW STREAMS;"])).not.toMatch(/SNEAKED|KEPT/);
  await page.goto("about:blank");
  await server.stop();
});

test("a page of another site cannot call the API", async ({ dev }) => {
  const response = await fetch(`http://${dev.at.console}/api/topics`, {
    method: "POST",
    headers: { Origin: "http://other.example" },
  });
  expect(response.status).toBe(403);
});

test("the cluster page has the brokers and the quorum", async ({ page }) => {
  const dev = await startDev("--brokers=3");
  await page.goto(`http://${dev.at.console}/#/cluster`);
  await expect(page.getByText("3 of 3")).toBeVisible();
  await expect(page.getByRole("region", { name: "Metadata quorum" }).getByText("Voter")).toHaveCount(2);
  await audit(page, "cluster");
  await page.goto("about:blank");
  await dev.stop();
});
