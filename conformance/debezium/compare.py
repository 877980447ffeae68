"""Runs Debezium's connector for Postgres and Tidemill's on the same changes and compares every record, field by field."""

import argparse
import collections
import json
import subprocess
import sys
import tempfile
import threading
import tomllib
import urllib.error
import urllib.request
from contextlib import ExitStack
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "python"))

import cache  # noqa: E402
from broker import Broker  # noqa: E402
from differences import Differences  # noqa: E402

VERSION = "3.8.0.Final"
# Twenty connectors start at once.
PATIENCE_SECONDS = 300
COMMON = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "plugin.name": "pgoutput",
    "database.hostname": "127.0.0.1",
    "database.user": "postgres",
    "database.password": "none",
    "database.dbname": "postgres",
    "poll.interval.ms": "50",
    # Four headers that name connector, task and run: they are for OpenLineage.
    "extended.headers.enabled": "false",
}
# What the engine that runs Debezium's connector needs, and Tidemill's worker.
ENGINE = {"offset.storage": "org.apache.kafka.connect.storage.MemoryOffsetBackingStore"}
WORKER = {f"{part}.converter": "org.apache.kafka.connect.json.JsonConverter" for part in ("key", "value")}
# Debezium's records are written by Kafka's JsonConverter, with its default.
WORKER["value.converter.replace.null.with.default"] = "true"


def fill(folder):
    """Fetches Debezium and compiles the program that runs it."""
    print(f"fetching Debezium {VERSION} from Maven Central", flush=True)
    fetch = ["mvn", "-q", "-B", "-f", str(HERE / "pom.xml"), "dependency:copy-dependencies", f"-DoutputDirectory={folder}/libs"]
    cache.run("fetching Debezium", fetch, folder)


def start(stack, log, *command):
    """Starts a service and returns the address that it says it listens on; it ends with the stack."""
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def stop():
        process.stdin.close()
        if "connect" in command:
            process.terminate()
        process.wait()

    stack.callback(stop)
    line = process.stdout.readline()
    if not line.startswith("READY "):
        sys.exit(f"{command[0]} did not start: {log.name} says why")
    return line.split("=")[1].strip()


class Records:
    """What both have written so far, by configuration."""

    def __init__(self, lines):
        self.topics = collections.defaultdict(lambda: {"debezium": [], "tidemill": []})
        self.marks, self.changed, self.has_ended = set(), threading.Condition(), False
        # The transactions of marks, and the transactions whose END record has been read: it has a topic of its own.
        self.marked, self.ended = set(), set()
        threading.Thread(target=self.read, args=(lines,), daemon=True).start()

    def read(self, lines):
        """Takes the lines of Changes.java."""
        for line in lines:
            record = json.loads(line)
            record["key"], record["value"] = (json.loads(record[part] or "null") for part in ("key", "value"))
            with self.changed:
                self.topics[record["topic"]][record["by"]].append(record)
                if record["topic"].endswith("marks"):
                    self.marks.add((record["by"], record["topic"][: -len(".public.marks")], record["key"]["payload"]["id"]))
                    if transaction := record["value"]["payload"].get("transaction"):
                        self.marked.add((record["by"], transaction["id"].split(":")[0]))
                    self.changed.notify()
                elif ((record["value"] or {}).get("payload") or {}).get("status") == "END":
                    self.ended.add((record["by"], record["value"]["payload"]["id"].split(":")[0]))
                    self.changed.notify()
        with self.changed:
            self.has_ended = True
            self.changed.notify()

    def wait(self, names, mark):
        """Waits until both have read a row of the table `marks` for all configurations."""
        expected = {(by, name, mark) for name in names for by in ("debezium", "tidemill")}
        with self.changed:
            self.changed.wait_for(lambda: self.has_ended or (expected <= self.marks and self.marked <= self.ended), PATIENCE_SECONDS)
            if not expected <= self.marks:
                missing = ", ".join(f"{name} of {by}" for by, name, _ in sorted(expected - self.marks))
                reason = "Changes.java has ended" if self.has_ended else f"{PATIENCE_SECONDS} s have passed"
                print(f"{reason}, and these have not read the changes: {missing}")
                return False
        return True


def create(worker, name, config):
    """Has the worker run a connector."""
    request = urllib.request.Request(f"http://{worker}/connectors/{name}/config", json.dumps(config).encode(), method="PUT")
    request.add_header("Content-Type", "application/json")
    try:
        urllib.request.urlopen(request).close()
    except urllib.error.HTTPError as refusal:
        sys.exit(f"Tidemill refuses the configuration {name}: {refusal.read().decode()}")


def connectors(port):
    """The configurations by name, as both get them."""
    configurations = tomllib.loads((HERE / "configurations.toml").read_text(encoding="utf-8"))
    return {name: COMMON | {"database.port": port, "topic.prefix": name} | more for name, more in configurations.items()}


def own(by, name):
    """What each connector has for itself."""
    return {"name": name, "slot.name": f"{by}_{name}", "publication.name": f"{by}_{name}"}


def run(binary, folder, only):
    """Runs both and returns what they wrote."""
    with ExitStack() as stack:
        home = cache.once(f"debezium-{VERSION}", fill)
        compile_changes = ["javac", "-proc:none", "-d", folder, "-cp", f"{home}/libs/*", str(HERE / "Changes.java")]
        cache.run("compiling Changes.java", compile_changes, folder)
        log = stack.enter_context(open(folder / "log", "w", encoding="utf-8"))
        limits = ["-c", "max_replication_slots=64", "-c", "max_wal_senders=64", "-c", "max_connections=300"]
        port = start(stack, log, HERE.parent.parent / "scripts" / "postgres", "serve", *limits).split(":")[1]

        def sql(text):
            command = ["psql", "-X", "-q", "-o", "/dev/null", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p", port, "-U", "postgres"]
            subprocess.run(command, input=text, text=True, check=True)

        sql((HERE / "schema.sql").read_text(encoding="utf-8"))
        broker = stack.enter_context(Broker(binary, {"num.partitions": "1"}))
        connect = [binary, "connect", "-b", broker.address, "--listen", "127.0.0.1:0", "-X", "offset.flush.interval.ms=200"]
        worker = start(stack, log, *connect)
        configurations = {name: config for name, config in connectors(port).items() if not only or name in only}
        files = []
        for name, config in configurations.items():
            create(worker, name, config | WORKER | own("tidemill", name))
            files.append(folder / f"{name}.properties")
            lines = (f"{key}={value}".replace("\\", "\\\\") for key, value in (config | ENGINE | own("debezium", name)).items())
            files[-1].write_text("\n".join(lines), encoding="utf-8")
        java = ["java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{folder}:{home}/libs/*", "Changes"]
        changes = subprocess.Popen(
            [*java, broker.address, *files], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True
        )
        stack.callback(changes.wait)
        stack.callback(changes.kill)
        records = Records(changes.stdout)
        rounds = (HERE / "changes.sql").read_text(encoding="utf-8").split("\n-- next")
        is_whole = records.wait(configurations, 0)
        for mark, text in enumerate(rounds[1:], 1):
            if not is_whole:
                break
            sql(f"--{text}\n; INSERT INTO marks VALUES ({mark});")
            is_whole = records.wait(configurations, mark)
        return records.topics, is_whole


def main():
    """Compares, prints what differs, and fails if anything does."""
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("binary", help="the tidemill binary")
    arguments.add_argument("--only", action="append", help="only this configuration (repeatable)")
    arguments.add_argument("--keep", type=Path, help="a folder for logs and records")
    arguments = arguments.parse_args()
    differences = Differences()
    with tempfile.TemporaryDirectory() as temporary:
        folder = (arguments.keep or Path(temporary)).resolve()
        folder.mkdir(parents=True, exist_ok=True)
        topics, is_whole = run(arguments.binary, folder, arguments.only)
        (folder / "records.json").write_text(json.dumps(topics, indent=1, ensure_ascii=False), encoding="utf-8")
        if not is_whole:
            print((folder / "log").read_text(encoding="utf-8")[-4000:])
    for topic, records in sorted(topics.items()):
        differences.compare(topic, records["debezium"], records["tidemill"])
    print(differences)
    sys.exit(0 if is_whole and differences.records and not differences.found else 1)


if __name__ == "__main__":
    main()
