#!/usr/bin/env python3
"""Writes data.tar.gz with a released binary: generate.py PATH_TO_TIDEMILL.

Needs Linux and a C compiler. compatibility/README.md describes the contents and why the servers run in the year 2100.
"""

import gzip
import json
import os
import socket
import struct
import subprocess
import sys
import tarfile
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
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
TIMESTAMP_MS = 1_577_836_800_000
ANY_PORT = "127.0.0.1:0"
PRODUCE, FIND_COORDINATOR, DELETE_RECORDS, INIT_PRODUCER_ID = 0, 10, 21, 22
ADD_PARTITIONS_TO_TXN, ADD_OFFSETS_TO_TXN, END_TXN, TXN_OFFSET_COMMIT = 24, 25, 26, 28
RETRIABLE = {14, 15, 16, 51}
ORDERS = """CREATE STREAM orders (id STRING KEY, customer STRING, item STRING, cents BIGINT)
  WITH (KAFKA_TOPIC = 'orders', VALUE_FORMAT = 'JSON', PARTITIONS = 2);"""
STRINGS = "org.apache.kafka.connect.storage.StringConverter"
STANDALONE_FILES = {
    "worker.properties": "offset.storage.file.filename=connect.offsets\n"
    f"key.converter={STRINGS}\nvalue.converter={STRINGS}\n",
    "source.properties": "name=read\nconnector.class=FileStreamSource\nfile=in.txt\ntopic=lines\n",
    "sink.properties": "name=write\nconnector.class=FileStreamSink\nfile=out.txt\ntopics=lines\n",
    "in.txt": "one\ntwo\nthree\n",
}


def run(*arguments: str, environment: dict[str, str] | None = None) -> str:
    command = [TIDEMILL, *arguments]
    return subprocess.check_output(command, text=True, env=environment or {}, timeout=120)


@contextmanager
def server(*arguments: str) -> Iterator[dict[str, str]]:
    """Yields the addresses of the READY line, then shuts the server down cleanly."""
    with subprocess.Popen([TIDEMILL, *arguments], stdout=subprocess.PIPE, text=True, env=FUTURE) as process:
        try:
            assert process.stdout
            yield dict(word.split("=") for word in process.stdout.readline().split()[1:])
        finally:
            process.terminate()
    assert process.returncode == 0


def wait_until_idle() -> None:
    """Waits until no partition has grown for five seconds."""
    previous = -1
    while (size := sum(log.stat().st_size for log in Path(".tidemill/broker").glob("*/*.log"))) != previous:
        previous = size
        time.sleep(5)


def read_lines(name: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in (HERE / name).read_text(encoding="utf-8").splitlines()]


def produce(kafka: str, topic: str, record: dict[str, Any]) -> None:
    options = [f"--{name}={record[name]}" for name in ("key", "partition", "timestamp", "compression")
               if record.get(name) is not None]
    options += [f"--header={name}={value}" for name, value in record.get("headers", [])]
    value = json.dumps(record["value"]) if isinstance(record["value"], dict) else record["value"]
    run("produce", topic, "-b", kafka, "--tombstone" if value is None else f"--value={value}", *options)


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def partition_zero(topic: str) -> bytes:
    """Encodes the start of a topic array that holds partition 0 of one topic."""
    return struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, 0)


def crc32c(content: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in content:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 * (crc & 1))
    return crc ^ 0xFFFFFFFF


def call(kafka: str, api: int, version: int, body: bytes, error_position: int) -> bytes:
    """Sends a request until its response has error code 0 at `error_position`, and returns the response."""
    host, port = kafka.split(":")
    request = struct.pack(">hhi", api, version, 0) + string("fixture") + body
    for _ in range(100):
        with socket.create_connection((host, int(port))) as connection, connection.makefile("rb") as reader:
            connection.sendall(struct.pack(">i", len(request)) + request)
            response = reader.read(int.from_bytes(reader.read(4), "big"))[4:]
        (code,) = struct.unpack_from(">h", response, error_position)
        if code == 0:
            return response
        assert code in RETRIABLE, f"API {api} returned error {code}"
        time.sleep(0.1)
    raise TimeoutError(f"API {api}")


def transaction(kafka: str, name: str, offset: int, commit: bool | None) -> None:
    """Writes `name` to `ledger` and `offset` for group `name` in transaction `name`; `None` leaves it open."""
    call(kafka, FIND_COORDINATOR, 1, string(name) + b"\x01", 4)
    identity = call(kafka, INIT_PRODUCER_ID, 0, string(name) + struct.pack(">i", 900_000), 4)[6:16]
    producer = string(name) + identity
    call(kafka, ADD_PARTITIONS_TO_TXN, 0, producer + partition_zero("ledger"), -2)
    # Lengths are zigzag varints of one byte; the key is null.
    record = bytes([0, 0, 0, 1, 2 * len(name)]) + name.encode() + b"\x00"
    checked = struct.pack(">hiqq", 0x10, 0, TIMESTAMP_MS, TIMESTAMP_MS) + identity + struct.pack(">ii", 0, 1)
    checked += bytes([2 * len(record)]) + record
    batch = struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked
    records = partition_zero("ledger") + struct.pack(">i", len(batch)) + batch
    call(kafka, PRODUCE, 3, string(name) + struct.pack(">hi", -1, 30_000) + records, -22)
    call(kafka, ADD_OFFSETS_TO_TXN, 0, producer + string(name), 4)
    offsets = partition_zero("events") + struct.pack(">q", offset) + string(f"metadata of {name}")
    call(kafka, TXN_OFFSET_COMMIT, 0, string(name) + string(name) + identity + offsets, -2)
    if commit is not None:
        call(kafka, END_TXN, 0, producer + bytes([commit]), 4)


def write_broker_data(kafka: str) -> None:
    small_segments = ["-c", "segment.bytes=400", "-c", "index.interval.bytes=1"]
    run("topic", "create", "events", "-p", "3", *small_segments, "-b", kafka)
    run("topic", "create", "ledger", "truncated", "deleted", "-p", "1", "-b", kafka)
    run("topic", "delete", "deleted", "-b", kafka)
    for record in read_lines("events.jsonl"):
        produce(kafka, "events", record)
    for value in ("first", "second", "third"):
        produce(kafka, "truncated", {"value": value, "timestamp": TIMESTAMP_MS})
    call(kafka, DELETE_RECORDS, 0, partition_zero("truncated") + struct.pack(">qi", 2, 30_000), -2)
    run("consume", "events", "--group", "readers", "--from-beginning", "-b", kafka)
    transaction(kafka, "committed", 1, True)
    transaction(kafka, "aborted", 2, False)
    transaction(kafka, "open-to-commit", 3, None)
    transaction(kafka, "open-to-abort", 4, None)


def write_sql_data(kafka: str, sql: str) -> None:
    run("topic", "create", "shipments", "customers", "-p", "2", "-b", kafka)
    for record in read_lines("before.jsonl"):
        produce(kafka, record["topic"], record)
    run("sql", "--server", sql, "-f", str(HERE / "queries.sql"))


def write_connect_data(kafka: str, connect: str) -> None:
    """Runs a connector on the worker of `tidemill dev`, and the file connectors on a standalone worker."""
    run("topic", "create", "numbers", "lines", "-p", "1", "-b", kafka)
    config = {
        "connector.class": "io.confluent.kafka.connect.datagen.DatagenConnector",
        "kafka.topic": "numbers",
        "quickstart": "orders",
        "iterations": "5",
        "max.interval": "0",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        "value.converter.schemas.enable": "false",
    }
    url, headers = f"http://{connect}/connectors/numbers/config", {"Content-Type": "application/json"}
    request = urllib.request.Request(url, json.dumps(config).encode(), headers, method="PUT")
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()
    for name, content in STANDALONE_FILES.items():
        Path(name).write_text(content, encoding="utf-8")
    files = ["worker.properties", "source.properties", "sink.properties"]
    with server("connect", "-b", kafka, "--listen", ANY_PORT, "--files", ".", "--standalone", *files):
        wait_until_idle()


def disable_retention(kafka: str) -> None:
    for topic in json.loads(run("topic", "list", "--internal", "-o", "json", "-b", kafka)):
        if not topic["name"].startswith("__"):
            run("topic", "alter", topic["name"], "-c", "retention.ms=-1", "-b", kafka)


def pack() -> None:
    """Archives the current directory without owners, times and RocksDB's diagnostic logs."""
    private = {os.getcwd(), str(HERE), TIDEMILL, socket.gethostname()} - {"localhost"}
    with gzip.GzipFile(HERE / "data.tar.gz", "wb", mtime=0) as file, tarfile.open(fileobj=file, mode="w") as archive:
        for path in sorted(Path().rglob("*")):
            entry = tarfile.TarInfo(str(path))
            if path.is_dir():
                entry.type, entry.mode = tarfile.DIRTYPE, 0o755
                archive.addfile(entry)
            elif not path.name.startswith("LOG"):
                content = path.read_bytes()
                assert not any(text.encode() in content for text in private), f"{path} identifies this machine"
                entry.size = len(content)
                with path.open("rb") as source:
                    archive.addfile(entry, source)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        shift = f"-DSHIFT_SECONDS={YEAR_2100_SECONDS - int(time.time())}L"
        compiler = ["cc", "-shared", "-fPIC", shift, "-o", "clock.so", "-x", "c", "-"]
        subprocess.run(compiler, input=CLOCK_SHIFT, text=True, check=True)
        # `tidemill dev` adds no sample data to a directory that already has a stream called ORDERS.
        run("sql", "-e", ORDERS, environment=FUTURE)
        with server("dev", *(f"--{role}-listen={ANY_PORT}" for role in ("kafka", "connect", "sql"))) as dev:
            write_broker_data(dev["kafka"])
            write_sql_data(dev["kafka"], dev["sql"])
            write_connect_data(dev["kafka"], dev["connect"])
            disable_retention(dev["kafka"])
        Path("clock.so").unlink()
        pack()


if __name__ == "__main__":
    main()
