"""Starts Postgres, Elasticsearch and Tidemill on free loopback ports for the demo and the tutorial test."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class Servers:
    """The addresses of the running servers, and an empty working directory."""

    folder: Path
    postgres_port: str
    search_url: str


class Server:
    """A process that prints `READY NAME=HOST:PORT ...` when it accepts connections."""

    def __init__(self, command: list[str], log: Path) -> None:
        self.log = log
        with log.open("w") as stderr:
            self.process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr, cwd=log.parent, text=True
            )

    def addresses(self) -> dict[str, str]:
        """Waits for the READY line and returns its addresses by name."""
        assert self.process.stdout is not None
        words = self.process.stdout.readline().split()
        if words[:1] != ["READY"]:
            sys.exit(f"{self.log.stem} did not start:\n{self.log.read_text()}")
        return dict(word.split("=", 1) for word in words[1:])

    def stop(self) -> None:
        """Closes standard input, which stops the server scripts, and waits for the process to exit."""
        self.process.communicate()


@contextmanager
def running(binary: Path, search_url: str | None = None) -> Iterator[Servers]:
    """Runs the servers and points `psql` and `tidemill` at them through the environment.

    Elasticsearch is started unless `search_url` is given. Tidemill's log is printed if the body fails.
    """
    with TemporaryDirectory(prefix="tidemill-cdc.") as temporary, ExitStack() as stack:
        folder = Path(temporary)
        for name in ("bin", "work"):
            (folder / name).mkdir()
        (folder / "bin/tidemill").symlink_to(binary.resolve(strict=True))
        for name in [name for name in os.environ if name.startswith(("PG", "TIDEMILL_"))]:
            del os.environ[name]
        os.environ["PATH"] = f"{folder / 'bin'}:{os.environ['PATH']}"

        def start(name: str, *command: str) -> Server:
            server = Server(list(command), folder / f"{name}.log")
            stack.callback(server.stop)
            return server

        postgres = start("postgres", f"{ROOT}/scripts/postgres", "serve")
        search = None if search_url else start("elasticsearch", f"{ROOT}/scripts/elasticsearch", "serve")
        ports = [f"--{role}-listen=127.0.0.1:0" for role in ("kafka", "connect", "sql")]
        tidemill = start("tidemill", "tidemill", "dev", "--no-samples", *ports)
        stack.callback(tidemill.process.kill)

        port = postgres.addresses()["postgres"].rpartition(":")[2]
        roles = tidemill.addresses()
        os.environ.update(
            PGHOST="127.0.0.1",
            PGPORT=port,
            PGUSER="postgres",
            PSQLRC=os.devnull,
            TIDEMILL_BOOTSTRAP_SERVER=roles["kafka"],
            TIDEMILL_CONNECT_URL=f"http://{roles['connect']}",
            TIDEMILL_SQL_URL=f"http://{roles['sql']}",
        )
        try:
            yield Servers(folder / "work", port, f"http://{search.addresses()['search']}" if search else str(search_url))
        except (Exception, SystemExit):
            print("=== End of Tidemill's log", *tidemill.log.read_text().splitlines()[-20:], sep="\n", file=sys.stderr)
            raise
