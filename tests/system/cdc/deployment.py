"""Starts Postgres, the search server and Tidemill's processes on free loopback ports, and ends them."""

import os
import random
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from checks import CheckFailed, eventually
from postgres import Database

HERE = Path(__file__).resolve().parent
SCRIPTS = HERE.parent.parent / "scripts"
PARTITIONS = 3
AVRO_CONVERTER = "io.confluent.connect.avro.AvroConverter"


@contextmanager
def _script_server(script: str, *arguments: str) -> Iterator[str]:
    """Yields the address of a server from scripts/, which runs until its standard input is closed."""
    with subprocess.Popen([SCRIPTS / script, "serve", *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        assert server.stdout is not None
        ready = server.stdout.readline().decode()
        if not ready.startswith("READY "):
            raise CheckFailed(f"scripts/{script} did not start")
        yield ready.strip().partition("=")[2]


@contextmanager
def search_server() -> Iterator[str]:
    if url := os.environ.get("TIDEMILL_TEST_SEARCH_URL"):
        yield url.removeprefix("http://")
    else:
        with _script_server("elasticsearch") as address:
            yield address


@contextmanager
def postgres_server() -> Iterator[Database]:
    """Yields the maintenance database of a server whose new databases have schema.sql, and pgvector if it is installed."""
    psql = Path(subprocess.check_output([SCRIPTS / "postgres", "bindir"], text=True).strip()) / "psql"
    settings = ["fsync=off", "max_connections=400", "max_replication_slots=100", "max_wal_senders=100", "autovacuum=off"]
    with _script_server("postgres", *(f"-c{setting}" for setting in settings)) as address:
        port = int(address.rpartition(":")[2])
        template = Database(psql, port, "template1")
        template.execute((HERE / "schema.sql").read_text())
        if has_pgvector(template):
            template.execute("CREATE EXTENSION vector")
        yield Database(psql, port, "postgres")


def has_pgvector(database: Database) -> bool:
    return bool(database.rows("SELECT name FROM pg_available_extensions WHERE name = 'vector'"))


def _free_port() -> int:
    """Returns a port below the ephemeral range, so that no outgoing connection takes it while its owner is down."""
    for port in random.sample(range(20000, 32000), 100):
        with socket.socket() as probe, suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port
    raise CheckFailed("no free port")


class TidemillProcess:
    """Start it from the main thread only: the kernel kills it when the thread that started it ends."""

    def __init__(self, binary: Path, directory: Path, *arguments: str) -> None:
        self._command = ["setpriv", "--pdeathsig", "KILL", str(binary), *arguments]
        self._directory = directory
        self._name = arguments[0]
        self.start()

    def start(self) -> None:
        output = self._directory / f"{self._name}.out"
        with output.open("wb") as stdout, output.with_suffix(".log").open("ab") as stderr:
            self._process = subprocess.Popen(
                self._command, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr, cwd=self._directory
            )

        def address() -> str:
            for line in output.read_text().splitlines():
                if line.startswith("READY "):
                    return line.split()[1].partition("=")[2].removeprefix("http://")
            raise CheckFailed(f"tidemill {self._name} did not start; see {output.with_suffix('.log')}")

        self.address = eventually(address)

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()


class Tidemill(ExitStack):
    """A broker, a Connect worker and a SQL server. Only addresses, folders and the partition count are configured.

    With `avro`, there is also a Schema Registry, and the worker's converters use it.
    """

    def __init__(self, binary: Path, directory: Path, avro: bool) -> None:
        super().__init__()
        directory.mkdir(parents=True)

        def start(*arguments: str) -> TidemillProcess:
            process = TidemillProcess(binary, directory, *arguments)
            self.callback(process.kill)
            return process

        broker = start("broker", "-Xlisteners=PLAINTEXT://127.0.0.1:0", "-Xlog.dirs=log", f"-Xnum.partitions={PARTITIONS}")
        cluster = ["--bootstrap-server", broker.address]
        worker_keys, sql_keys = [], []
        self.uses_avro = avro
        if avro:
            url = f"http://{start('registry', *cluster, '--listen', '127.0.0.1:0').address}"
            sql_keys = [f"-Xksql.schema.registry.url={url}"]
            for converter in ("key.converter", "value.converter"):
                worker_keys += [f"-X{converter}={AVRO_CONVERTER}", f"-X{converter}.schema.registry.url={url}"]
        # The worker keeps its port over restarts.
        self.worker = start("connect", *cluster, "--listen", f"127.0.0.1:{_free_port()}", *worker_keys)
        state = f"-Xksql.streams.state.dir={directory}/state"
        self.sql = start("sql", *cluster, "--listen", "127.0.0.1:0", state, *sql_keys)
