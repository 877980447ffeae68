"""Starts Postgres, the search server and Tidemill's servers, and sends requests to them."""

import functools
import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from system.cdc.forms import parse_json
from system.cdc.postgres import Database
from system.support.files import TIDEMILL
from system.support.ports import free_port
from system.support.rest import RestClient
from system.support.servers import ScriptServer, Server, ServerGroup, start_postgres

PARTITIONS = 3
AVRO_CONVERTER = "io.confluent.connect.avro.AvroConverter"


def request(address: str, method: str, path: str, body: object = None) -> Any:
    """Requires a 2xx status, and parses the response without rounding its numbers."""
    text = RestClient(address, headers={"Accept": "application/json"}).call(method, path, body).text
    return parse_json(text) if text else None


@functools.cache
def search_address() -> str:
    """Returns the address of the search server that all tests share."""
    if url := os.environ.get("TIDEMILL_TEST_SEARCH_URL"):
        return url.removeprefix("http://")
    return ScriptServer("elasticsearch").start().address


def delete_indexes(address: str, prefix: str) -> None:
    for index in request(address, "GET", f"/{prefix}*/_alias"):
        request(address, "DELETE", f"/{index}")


@contextmanager
def postgres_server() -> Iterator[Database]:
    """Yields the maintenance database of a server whose new databases have schema.sql, and pgvector if it is installed."""
    with start_postgres("max_connections=400", "max_replication_slots=100", "max_wal_senders=100", "autovacuum=off") as server:
        template = Database(server.port, "template1")
        template.execute(Path(__file__).with_name("schema.sql").read_text())
        if has_pgvector(template):
            template.execute("CREATE EXTENSION vector")
        yield Database(server.port, "postgres")


def has_pgvector(database: Database) -> bool:
    return bool(database.rows("SELECT name FROM pg_available_extensions WHERE name = 'vector'"))


class Tidemill(ServerGroup):
    """A broker, a Connect worker and a SQL server. Only addresses, folders and the partition count are configured.

    With `avro`, there is also a Schema Registry, and the worker's converters use it.
    """

    def __init__(self, name: str, avro: bool, broker_settings: Sequence[str] = ()) -> None:
        super().__init__(name)
        self.uses_avro = avro
        broker = self._start("broker", "-Xlisteners=PLAINTEXT://127.0.0.1:0", "-Xlog.dirs=log", f"-Xnum.partitions={PARTITIONS}", *broker_settings)
        self.bootstrap_server = broker.addresses["kafka"]
        cluster = ["--bootstrap-server", self.bootstrap_server]
        worker_keys = []
        sql_keys = [f"-Xksql.streams.state.dir={self.directory}/state"]
        if avro:
            self.registry_address = self._start("registry", *cluster, "--listen", "127.0.0.1:0").addresses["registry"]
            url = f"http://{self.registry_address}"
            sql_keys.append(f"-Xksql.schema.registry.url={url}")
            for converter in ("key.converter", "value.converter"):
                worker_keys += [f"-X{converter}={AVRO_CONVERTER}", f"-X{converter}.schema.registry.url={url}"]
        # The worker and the SQL server keep their ports across restarts.
        self.worker_address = f"127.0.0.1:{free_port()}"
        self.worker = self._start("connect", *cluster, "--listen", self.worker_address, *worker_keys)
        self.sql_address = f"127.0.0.1:{free_port()}"
        self.sql = self._start("sql", *cluster, "--listen", self.sql_address, *sql_keys)

    def _start(self, role: str, *arguments: str) -> Server:
        return self.start(role, [TIDEMILL, role, *arguments])
