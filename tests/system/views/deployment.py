"""Starts Postgres, a broker and SQL servers, and connects to them."""

import os
import re
import shutil
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

import psycopg
from checks import eventually, require
from confluent_kafka import Producer
from processes import Processes, free_port

TIDEMILL = os.environ["TIDEMILL"]
SCRIPTS = Path(__file__).resolve().parents[2] / "scripts"


@contextmanager
def postgres():
    command = [SCRIPTS / "postgres", "serve", "-cfsync=off", "-cjit=off"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        port = server.stdout.readline().strip().rpartition(":")[2]
        with psycopg.connect(host="127.0.0.1", port=port, user="postgres", autocommit=True) as connection:
            yield connection


@contextmanager
def processes():
    folder = Path(tempfile.mkdtemp(prefix="tidemill-views-"))
    try:
        with Processes(folder / "run") as started:
            yield started
    finally:
        if os.environ.get("KEEP"):
            print(f"kept {folder}")
        else:
            shutil.rmtree(folder)


def await_ready(process, count=1):
    """Returns the addresses in the process's READY line number `count`."""

    def ready():
        process.require_alive()
        lines = re.findall(r"^READY (.*)\n", process.log.read_text(), re.MULTILINE)
        require(len(lines) >= count, f"no READY line{process.log_tail()}")
        return dict(field.split("=") for field in lines[count - 1].split())

    return eventually(ready, 120, 0.1)


class SqlServer:
    """A server that keeps its ports and its state directory over restarts."""

    def __init__(self, started, name, bootstrap, options):
        self._started, self._name, self._starts = started, name, 0
        self.port = free_port()
        self._command = [TIDEMILL, "sql", "--bootstrap-server", bootstrap, "--listen", f"127.0.0.1:{free_port()}", *options]
        self._command += [f"-Xtidemill.postgres.listener=127.0.0.1:{self.port}", f"-Xksql.streams.state.dir={started.directory / name}"]
        self.start()

    def start(self):
        self.process = self._started.start(self._name, self._command)
        self._starts += 1
        await_ready(self.process, self._starts)
        self.connection = self.connect(autocommit=True)

    def connect(self, **options):
        return psycopg.connect(host="127.0.0.1", port=self.port, user="test", **options)

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.connection.close()

    def execute(self, sql, parameters=None):
        return self.connection.execute(sql, parameters)


class Deployment(ExitStack):
    """A broker and SQL servers with default settings, and a producer whose partitioner is not the Java client's."""

    def __init__(self, servers=1, options=(), stored=None):
        super().__init__()
        with ExitStack() as stack:
            started = stack.enter_context(processes())
            if stored:
                subprocess.run(["tar", "-xzf", stored, "-C", started.directory], check=True)
            self.broker = started.start("broker", [TIDEMILL, "broker", "-Xlisteners=PLAINTEXT://127.0.0.1:0", "-Xlog.dirs=log"])
            self.bootstrap = await_ready(self.broker)["kafka"]
            self.servers = [SqlServer(started, f"sql-{number}", self.bootstrap, options) for number in range(servers)]
            stack.callback(lambda: [server.connection.close() for server in self.servers])
            self.sql = self.servers[0]
            self.producer = Producer({"bootstrap.servers": self.bootstrap, "enable.idempotence": True, "log_level": 0})
            self.push(stack.pop_all())
