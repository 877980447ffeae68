// Starts real servers on free loopback ports.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect } from "@playwright/test";

export const ROOT = join(import.meta.dirname, "../../..");
const KAFKA = join(ROOT, "scripts/kafka");
const TIDEMILL = process.env.TIDEMILL ?? join(ROOT, "target/debug/tidemill");

export interface Server {
  /** The fields of the READY line. */
  at: Record<string, string>;
  residentMiB(): number;
  stop(): Promise<void>;
}

type Cluster = Pick<Server, "at" | "stop">;

async function start(command: string, parameters: string[], stopsWithInput = false): Promise<Server> {
  const child = spawn("setpriv", ["--pdeathsig=TERM", command, ...parameters], { stdio: ["pipe", "pipe", "pipe"] });
  const exit = once(child, "exit");
  let log = "";
  child.stderr.on("data", (chunk) => (log = (log + chunk).slice(-4000)));
  for await (const line of createInterface(child.stdout)) {
    return {
      at: Object.fromEntries(
        line
          .split(" ")
          .slice(1)
          .map((field) => field.split("=")),
      ),
      residentMiB: () => Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))?.[1]) / 1024,
      stop: async () => {
        if (stopsWithInput) child.stdin.end();
        else child.kill();
        await exit;
      },
    };
  }
  throw new Error(`${command} did not start: ${log}`);
}

export async function startDev(...options: string[]): Promise<Server & { directory: string }> {
  const directory = mkdtempSync(join(tmpdir(), "tidemill-console-"));
  const listeners = ["kafka", "connect", "sql"].map((role) => `--${role}-listen=127.0.0.1:0`);
  const server = await start(TIDEMILL, ["dev", "--no-samples", `--data-dir=${directory}`, ...listeners, ...options]);
  return { ...server, directory, stop: () => server.stop().then(() => rmSync(directory, { recursive: true })) };
}

/** Starts `tidemill console` for a cluster and the servers that it has. */
export function startConsole({ at }: Cluster, listen: string, ...options: string[]): Promise<Server> {
  const urls = ["connect", "sql", "registry"].filter((role) => at[role]).map((role) => `--${role}-url=http://${at[role]}`);
  return start(TIDEMILL, ["console", `--bootstrap-server=${at.kafka}`, `--listen=${listen}`, ...urls, ...options]);
}

export async function startPostgres(): Promise<Server & { port: string; psql(statements: string): string }> {
  const server = await start(join(ROOT, "scripts/postgres"), ["serve"], true);
  const port = server.at.postgres.split(":")[1];
  const options = ["-X", "-At", "-vON_ERROR_STOP=1", "-h127.0.0.1", `-p${port}`, "-Upostgres"];
  return { ...server, port, psql: (input) => execFileSync("psql", options, { input, encoding: "utf8" }).trim() };
}

export async function startKafka(): Promise<Cluster> {
  const probe = createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  const directory = mkdtempSync(join(tmpdir(), "tidemill-console-"));
  execFileSync(KAFKA, ["format", directory, String(port)]);
  probe.close();
  const child = spawn("setpriv", ["--pdeathsig=KILL", KAFKA, "serve", directory], { stdio: "ignore" });
  const exit = once(child, "exit");
  const stop = async () => {
    child.kill("SIGKILL");
    await exit;
    rmSync(directory, { recursive: true });
  };
  const kafka = { at: { kafka: `127.0.0.1:${port}` }, stop };
  await expect(() => cli(kafka, ["health"])).toPass({ timeout: 120_000 });
  return kafka;
}

/** Runs one of Apache Kafka's own tools. */
export function kafkaTool({ at }: Cluster, name: string, ...options: string[]): string {
  const parameters = ["tool", `org.apache.kafka.tools.${name}`, `--bootstrap-server=${at.kafka}`, ...options];
  return execFileSync(KAFKA, parameters, { encoding: "utf8", stdio: "pipe" });
}

/** Runs the command line against a cluster, as a witness that is independent of the console. */
export function cli({ at }: Cluster, parameters: string[], input: string | Buffer = ""): string {
  const env = { ...process.env, TIDEMILL_BOOTSTRAP_SERVER: at.kafka, TIDEMILL_REGISTRY_URL: `http://${at.registry}` };
  return execFileSync(TIDEMILL, parameters, { input, env, encoding: "utf8", stdio: "pipe", maxBuffer: 1 << 24 });
}
