#!/usr/bin/env python3
"""Writes the archives and records the results with a released binary: generate.py PATH_TO_TIDEMILL [PART...].

The parts are `data`, `views` and `guides`; GUIDE=NAME selects one guide. Needs Linux, a C compiler and psql.
compatibility/README.md describes the files, the script format and why the servers run in the year 2100.
"""

import gzip
import json
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
import tarfile
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
DATA = HERE / "data"
TIDEMILL = str(Path(sys.argv[1]).resolve())
# Shifts the wall clock. libfaketime cannot be used: the binary crashes when that library is preloaded.
CLOCK_SHIFT = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && clock == CLOCK_REALTIME) now->tv_sec += SHIFT_SECONDS;
    return result;
}
"""
YEAR_2100_SECONDS = 4_102_444_800
FUTURE = {"LD_PRELOAD": "./clock.so"}
DEV = ["dev", "--no-samples", *(f"--{role}-listen=127.0.0.1:0" for role in ("kafka", "connect", "sql"))]
COMMAND_TOPIC = "_tidemill-sql-default_-commands"
CONSUMER_GROUP_HEARTBEAT = 68
RESULT_MARKER = "---- "

Addresses = dict[str, str]


@dataclass
class Step:
    """A paragraph of a script."""

    comments: list[str]
    kind: str
    arguments: list[str]
    body: list[str]
    results: dict[str, list[str]] = field(default_factory=dict)

    def text(self) -> str:
        lines = [*self.comments, " ".join([self.kind, *self.arguments]), *self.body]
        for interface, result in self.results.items():
            lines += [RESULT_MARKER + interface, *result]
        return "\n".join(lines) + "\n"


def read_script(path: Path) -> list[Step]:
    """Returns the steps of a script without their results."""
    steps = []
    for paragraph in path.read_text(encoding="utf-8").strip().split("\n\n"):
        lines = paragraph.split("\n" + RESULT_MARKER)[0].split("\n")
        comments = [line for line in lines if line.startswith("#")]
        kind, *arguments = lines[len(comments)].split(" ")
        steps.append(Step(comments, kind, arguments, lines[len(comments) + 1:]))
    return steps


def read_lines(path: Path) -> list[str]:
    return [line for line in path.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")]


def write_lines(path: Path, lines: list[str]) -> None:
    path.write_text("".join(line + "\n" for line in lines), encoding="utf-8")


@contextmanager
def server(arguments: list[str], environment: dict[str, str]) -> Iterator[Addresses]:
    """Yields the addresses of the READY line, then shuts the server down cleanly."""
    with subprocess.Popen([TIDEMILL, *arguments], stdout=subprocess.PIPE, text=True, env=environment) as process:
        try:
            assert process.stdout
            yield dict(word.split("=") for word in process.stdout.readline().split()[1:])
        finally:
            process.terminate()
    assert process.returncode == 0


@contextmanager
def empty_directory() -> Iterator[None]:
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        yield


def run(servers: Addresses, arguments: list[str], stdin: str = "") -> str:
    environment = {"TIDEMILL_BOOTSTRAP_SERVER": servers["kafka"]}
    if "registry" in servers:
        environment["TIDEMILL_REGISTRY_URL"] = f"http://{servers['registry']}"
    return subprocess.check_output([TIDEMILL, *arguments], input=stdin, text=True, env=environment, timeout=300)


def execute(servers: Addresses, interface: str, sql: str) -> list[str]:
    """Executes statements in one session and returns the lines that the client prints."""
    for prefix in set(re.findall(r"(\w+_)\{number\}", sql)):
        listed = "\n".join(execute(servers, "rest", "SHOW QUERIES;"))
        sql = sql.replace(prefix + "{number}", re.findall(prefix + r"\d+", listed)[0])
    if interface == "rest":
        return run(servers, ["sql", "--server", servers["sql"], "-o", "jsonl"], sql).splitlines()
    url = f"postgresql://tidemill@{servers['pg']}/tidemill"
    psql = ["psql", "--no-psqlrc", "--quiet", "--csv", "--pset=null=NULL", "--set=ON_ERROR_STOP=1", url]
    return subprocess.check_output(psql, input=sql, text=True, timeout=300).splitlines()


def http(method: str, address: str, path: str, body: object = None) -> tuple[int, str]:
    content = None if body is None else json.dumps(body).encode()
    headers = {"Content-Type": "application/json"}
    if path == "/query-stream":
        headers["Accept"] = "application/vnd.ksqlapi.delimited.v1"
    request = urllib.request.Request(f"http://{address}{path}", content, headers, method=method)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def settled(read: Callable[[], list[str]], seconds: float) -> list[str]:
    """Returns a result once it has not changed for `seconds`."""
    previous = None
    while (result := read()) != previous:
        previous = result
        time.sleep(seconds)
    return result


def wait_until_idle() -> None:
    """Waits until the queries have started, and no topic that holds results has grown for five seconds."""
    def sizes() -> list[str]:
        logs = sorted(Path(".tidemill/broker").glob("[!_]*/*.log"))
        return [f"{log} {log.stat().st_size}" for log in logs]

    time.sleep(3)
    settled(sizes, 5)


def run_step(servers: Addresses, interface: str, step: Step) -> None:
    body = "".join(line + "\n" for line in step.body)
    if step.kind == "run":
        run(servers, step.arguments, body)
    elif step.arguments and interface not in step.arguments:
        return
    elif step.kind == "statement":
        execute(servers, interface, body)
    else:
        assert step.kind == "query", step.kind
        step.results[interface] = settled(partial(execute, servers, interface, body), 1)


def run_script(servers: Addresses, name: str) -> None:
    for step in read_script(DATA / name):
        run_step(servers, "rest", step)


def write_guides() -> None:
    """Runs each guide on a new server for each interface, and stores the results in the guide's script."""
    for path in sorted((HERE / "guides").glob(os.environ.get("GUIDE", "*") + ".txt")):
        steps = read_script(path)
        for interface in ("rest", "postgres"):
            with empty_directory(), server(DEV, {}) as dev:
                previous_kind = "query"
                for step in steps:
                    if step.kind == "query" and previous_kind != "query":
                        wait_until_idle()
                    run_step(dev, interface, step)
                    previous_kind = step.kind
        path.write_text("\n".join(step.text() for step in steps), encoding="utf-8")


def write_data() -> None:
    """Runs the generator of release 0.1, with its inputs, on this release's binary."""
    with empty_directory():
        shutil.copytree(HERE.parent / "v0.1/data", "data")
        subprocess.run([sys.executable, "data/generate.py", TIDEMILL], check=True)
        shutil.copyfile("data/data.tar.gz", DATA / "data.tar.gz")


def read_results(dev: Addresses) -> list[str]:
    """Returns a header and the sorted rows, exactly as the server encodes them, for each query in queries.sql."""
    lines = []
    for query in read_lines(DATA / "queries.sql"):
        status, body = http("POST", dev["sql"], "/query-stream", {"sql": query})
        assert status == 200, body
        first, *rows = body.splitlines()
        assert rows and all(row.startswith("[") for row in rows), f"{query} {rows}"
        header = json.loads(first)
        lines.append(json.dumps({"query": query, "columns": header["columnNames"], "types": header["columnTypes"]}))
        lines += sorted(rows)
    return lines


def settled_results(dev: Addresses) -> list[str]:
    wait_until_idle()
    return settled(partial(read_results, dev), 10)


def plan_elements(value: Any) -> Iterator[str]:
    """Yields the operators, functions and types that a part of a stored command names."""
    if isinstance(value, list):
        for element in value:
            yield from plan_elements(element)
    if not isinstance(value, dict):
        return
    if "operator" in value:
        operator = value["operator"]
        yield "operator " + (operator if isinstance(operator, str) else next(iter(operator)))
    if "join" in value:
        yield "join " + value["join"]["kind"]
    if "is_distinct" in value:
        function = value["function"]
        kind = "window" if "bounds" in value else "aggregate"
        yield f"{kind} {function if isinstance(function, str) else function['other']}"
    if "call" in value:
        yield from call_elements(value["call"][0])
    yield from plan_elements(list(value.values()))


def call_elements(function: Any) -> Iterator[str]:
    if isinstance(function, str):
        yield f"syntax {function}"
    elif "template" in function:
        yield f"template-mode {function['template']['mode']}"
        yield from (f"ksqldb {name}" for name in re.findall(r"\b([A-Z]\w*)\(", function["template"]["text"]))
    elif "like" in function:
        yield "syntax " + ("similar_to" if function["like"]["is_similar"] else "like")
    else:
        yield from (f"{kind} {name}" for kind, name in function.items())


def write_plan_inventory(dev: Addresses) -> None:
    commands = run(dev, ["consume", COMMAND_TOPIC, "--from-beginning", "--raw"]).splitlines()
    elements = set(plan_elements([json.loads(command) for command in commands]))
    heading = "# KIND NAME: every operator, function and cast target in the stored plans of views.tar.gz."
    write_lines(DATA / "plan-elements.txt", [heading, "", *sorted(elements)])


def check_rejections(dev: Addresses) -> None:
    for call in read_lines(DATA / "rejected-calls.txt"):
        statement = f"CREATE MATERIALIZED VIEW rejected AS SELECT {call} AS result FROM inputs;"
        status, body = http("POST", dev["sql"], "/ksql", {"ksql": statement})
        assert status == 400, f"{call}: {body}"


def write_registry_responses(registry: str) -> None:
    paths = ["/subjects", "/subjects?deleted=true", "/config", "/mode"]
    for subject in json.loads(http("GET", registry, "/subjects?deleted=true")[1]):
        versions = f"/subjects/{subject}/versions"
        paths += [versions, f"/config/{subject}", f"/mode/{subject}"]
        for version in json.loads(http("GET", registry, f"{versions}?deleted=true")[1]):
            paths += [f"{versions}/{version}?deleted=true", f"{versions}/{version}/referencedby"]
    last_id = max(schema["id"] for schema in json.loads(http("GET", registry, "/schemas?deleted=true")[1]))
    paths += [f"/schemas/ids/{number}" for number in range(1, last_id + 1)]
    lines = []
    for path in paths:
        status, body = http("GET", registry, path)
        lines.append(json.dumps({"path": path, "status": status, "body": json.loads(body) if status == 200 else None}))
    write_lines(DATA / "registry.jsonl", lines)


def compact(text: str) -> bytes:
    """Encodes a short string of a flexible Kafka request."""
    return bytes([len(text) + 1]) + text.encode()


def join_consumer_group(kafka: str) -> None:
    """Joins `incremental` with the consumer protocol (KIP-848), which the released client does not implement."""
    header = struct.pack(">hhih", CONSUMER_GROUP_HEARTBEAT, 1, 0, -1) + b"\0"
    # Epoch 0, no instance id and no rack; then one topic, no pattern, no assignor and no owned partitions.
    member = compact("incremental") + compact("stored-member") + struct.pack(">i2xi", 0, 300_000)
    request = header + member + b"\2" + compact("players") + b"\0\0\1\0"
    host, port = kafka.split(":")
    with socket.create_connection((host, int(port))) as connection, connection.makefile("rb") as reader:
        connection.sendall(struct.pack(">i", len(request)) + request)
        response = reader.read(int.from_bytes(reader.read(4), "big"))
    assert struct.unpack_from(">h", response, 9) == (0,), response


def write_security_data() -> None:
    """Runs the broker alone, because that of `tidemill dev` has no authorizer."""
    first_user = "sasl.scram.initial.credentials=SCRAM-SHA-512=[name=admin,password=admin-secret]"
    with server(["broker", "--config", str(DATA / "secured-broker.properties"), "-X", first_user], FUTURE) as broker:
        as_admin = ["--client-config", str(DATA / "admin.properties")]
        for step in read_script(DATA / "security.txt"):
            step.arguments += as_admin
            run_step(broker, "rest", step)
        for kind in ("acl", "user", "quota"):
            write_lines(DATA / f"{kind}s.jsonl", run(broker, [kind, "list", "-o", "jsonl", *as_admin]).splitlines())


def disable_retention(dev: Addresses) -> None:
    for topic in json.loads(run(dev, ["topic", "list", "--internal", "-o", "json"])):
        if not topic["name"].startswith("__"):
            run(dev, ["topic", "alter", topic["name"], "-c", "retention.ms=-1"])


def pack(target: Path) -> None:
    """Archives the current directory without owners, times and RocksDB's diagnostic logs."""
    private = {os.getcwd(), str(HERE), TIDEMILL, socket.gethostname()} - {"localhost"}
    with gzip.GzipFile(target, "wb", mtime=0) as file, tarfile.open(fileobj=file, mode="w") as archive:
        for path in sorted(Path().rglob("*")):
            entry = tarfile.TarInfo(str(path))
            if path.is_dir():
                entry.type = tarfile.DIRTYPE
                entry.mode = 0o755
                archive.addfile(entry)
            elif not path.name.startswith("LOG"):
                content = path.read_bytes()
                assert not any(text.encode() in content for text in private), f"{path} identifies this machine"
                entry.size = len(content)
                with path.open("rb") as source:
                    archive.addfile(entry, source)


def write_views() -> None:
    with empty_directory():
        shift = f"-DSHIFT_SECONDS={YEAR_2100_SECONDS - int(time.time())}L"
        compiler = ["cc", "-shared", "-fPIC", shift, "-o", "clock.so", "-x", "c", "-"]
        subprocess.run(compiler, input=CLOCK_SHIFT, text=True, check=True)
        with server(DEV, FUTURE) as dev:
            # The inputs have timestamps in the past.
            run(dev, ["config", "set", "log.retention.ms=-1"])
            run_script(dev, "schemas.txt")
            run_script(dev, "sources.txt")
            execute(dev, "rest", (DATA / "views.sql").read_text(encoding="utf-8"))
            check_rejections(dev)
            write_lines(DATA / "results-stored.jsonl", settled_results(dev))
            write_plan_inventory(dev)
            write_registry_responses(dev["registry"])
            disable_retention(dev)
            join_consumer_group(dev["kafka"])
        write_security_data()
        Path("clock.so").unlink()
        pack(DATA / "views.tar.gz")
    # The changes are applied as in the tests: to the unpacked archive, with the real clock.
    with empty_directory():
        subprocess.run(["tar", "-xzmf", DATA / "views.tar.gz"], check=True)
        with server(DEV, {}) as dev:
            wait_until_idle()
            run_script(dev, "changes.txt")
            changed = settled_results(dev)
            write_lines(DATA / "results-changed.jsonl", changed)
    # A missed retraction of the released binary must not become an expected result.
    with empty_directory(), server(DEV, {}) as dev:
        run(dev, ["config", "set", "log.retention.ms=-1"])
        for script in ("schemas.txt", "sources.txt", "changes.txt"):
            run_script(dev, script)
        execute(dev, "rest", (DATA / "views.sql").read_text(encoding="utf-8"))
        differences = set(settled_results(dev)) ^ set(changed)
        assert not differences, f"new views have other results: {[line[:200] for line in differences]}"


def main() -> None:
    parts = {"data": write_data, "views": write_views, "guides": write_guides}
    for part in sys.argv[2:] or parts:
        parts[part]()


if __name__ == "__main__":
    main()
