"""Starts Postgres, a broker and SQL servers, and connects to them."""

import functools
import os
import tarfile
import uuid
from contextlib import contextmanager

import psycopg
from confluent_kafka import Producer

from system.support.checks import require
from system.support.commands import output_of
from system.support.files import TIDEMILL
from system.support.ports import free_port
from system.support.servers import Server, ServerGroup, start_postgres

EXECUTIONS = os.environ.get("EXECUTION", "EPOCHS PARTITIONED").split()


@functools.cache
def postgres_port():
    return start_postgres("jit=off", "timezone=UTC").port


@contextmanager
def postgres():
    """Yields a connection to a new database in the server that all tests share."""
    connect = functools.partial(psycopg.connect, host="127.0.0.1", port=postgres_port(), user="postgres", autocommit=True)
    # A prepared statement would keep the constants of an earlier time zone.
    connect = functools.partial(connect, prepare_threshold=None)
    name = f"test_{uuid.uuid4().hex}"
    with connect() as maintenance:
        maintenance.execute(f"CREATE DATABASE {name} TEMPLATE template0 ENCODING 'UTF8' LOCALE 'C.UTF-8'")
    with connect(dbname=name) as connection:
        yield connection


class SqlServer(Server):
    """A server that keeps its ports and its state directory across restarts."""

    def __init__(self, name, directory, bootstrap, options):
        self.port = free_port()
        self.connection = None
        command = [TIDEMILL, "sql", "--bootstrap-server", bootstrap, "--listen", f"127.0.0.1:{free_port()}", *options]
        command += [f"-Xtidemill.postgres.listener=127.0.0.1:{self.port}", f"-Xksql.streams.state.dir={directory / name}"]
        super().__init__(name, command, directory)

    def start(self):
        super().start()
        self.connection = self.connect(autocommit=True)
        return self

    def connect(self, **options):
        return psycopg.connect(host="127.0.0.1", port=self.port, user="test", **options)

    def kill(self):
        super().kill()
        if self.connection:
            self.connection.close()

    def execute(self, sql, parameters=None):
        return self.connection.execute(sql, parameters)

    def view_warnings(self):
        found = []
        with self.connect(autocommit=True) as connection:
            connection.add_notice_handler(lambda notice: found.append(notice.message_primary))
            connection.execute("SHOW MATERIALIZED VIEWS")
        return "\n".join(found)


class Deployment(ServerGroup):
    """A broker, SQL servers, and a producer whose partitioner is not the Java client's.

    `dialect` is that of the Postgres port; None keeps its default. `partitions` is that of new topics. All other settings have theirs.
    """

    def __init__(self, servers=1, options=(), stored=None, has_registry=False, dialect="ksqldb", partitions=1):
        super().__init__("views")
        if dialect:
            options = [*options, f"-Xtidemill.postgres.dialect={dialect}"]
        if stored:
            output_of("tar", "-xzf", stored, "-C", self.directory)
        # Each view has a consumer group, whose first rebalance would take 3 s.
        settings = ["group.initial.rebalance.delay.ms=0", "log.dirs=log", f"num.partitions={partitions}"]
        settings.append(f"listeners=PLAINTEXT://127.0.0.1:{free_port()}")
        self.broker = self.start("broker", [TIDEMILL, "broker", *(f"-X{setting}" for setting in settings)])
        bootstrap = self.broker.addresses["kafka"]
        if has_registry:
            registry = self.start("registry", [TIDEMILL, "registry", "--bootstrap-server", bootstrap, "--listen", "127.0.0.1:0"])
            options = [*options, f"-Xksql.schema.registry.url=http://{registry.addresses['registry']}"]
        self.servers = [
            self.enter_context(SqlServer(f"sql-{number}", self.directory, bootstrap, options)).start()
            for number in range(servers)
        ]
        self.sql = self.servers[0]
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "log_level": 0})

    def store(self, path):
        """Stops the servers, and archives the broker's directory."""
        self.sql.stop()
        self.broker.stop()
        with tarfile.open(path, "x:gz") as archive:
            archive.add(self.directory / "log", "log")


def fixtures(folder, write):
    """Returns the stored directories in a folder, after it has added the one that WRITE_FIXTURE names."""
    if name := os.environ.get("WRITE_FIXTURE"):
        write(folder / f"{name}.tar.gz")
    found = sorted(folder.glob("*.tar.gz"))
    require(found, f"{folder} has no fixtures")
    return found
