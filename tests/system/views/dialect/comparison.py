"""Captures a database with the preset source, and compares results with Postgres's: names, types and the text of each value."""

import itertools
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, field

import psycopg

from system.support.checks import CheckFailed, eventually, require
from system.support.files import TIDEMILL
from system.support.rest import RestClient
from system.views.deployment import Deployment
from system.views.oracle import await_idle

TEXT = 25
# Other types are compared as `text`, and their arrays as `text[]`. A row of a table has a type of its own only in Postgres.
OWN_TYPES = "bool bytea int2 int4 int8 float4 float8 numeric bpchar varchar uuid json jsonb date time timestamp timestamptz interval"
OWN_OIDS = {oid for name in OWN_TYPES.split() for oid in (psycopg.postgres.types[name].oid, psycopg.postgres.types[name].array_oid)}
ARRAY_OIDS = {kind.array_oid for kind in psycopg.postgres.types}
TEXT_ARRAY = 1009
FIRST_USER_OID = 16384
FLOATS = {700, 701}
# Functions such as `stddev` and `sum` of floats depend on the order of their input.
FLOAT_DIGITS = 11


@dataclass
class Result:
    names: list
    types: list
    rows: list


def _compared_type(connection, oid):
    if oid in OWN_OIDS:
        return oid
    if oid >= FIRST_USER_OID:
        (is_array,) = connection.execute("SELECT typcategory = 'A' FROM pg_type WHERE oid = %s", [oid]).fetchone()
        return TEXT_ARRAY if is_array else TEXT
    return TEXT_ARRAY if oid in ARRAY_OIDS else TEXT


def result_of(connection, sql):
    result = connection.execute(sql).pgresult
    columns = range(result.nfields)
    types = [_compared_type(connection, result.ftype(column)) for column in columns]

    def cell(row, column):
        value = result.get_value(row, column)
        return None if value is None else bytes(value).decode()

    rows = [tuple(cell(row, column) for column in columns) for row in range(result.ntuples)]
    return Result([result.fname(column).decode() for column in columns], types, rows)


def _rounded(result):
    def cell(value, oid):
        return f"{float(value) + 0:.{FLOAT_DIGITS}g}" if value and oid in FLOATS else value

    return [tuple(map(cell, row, result.types, strict=True)) for row in result.rows]


def require_same(actual, expected, is_ordered=False):
    require(actual.names == expected.names, f"the columns are {actual.names}, not {expected.names}")
    require(actual.types == expected.types, f"the types are {actual.types}, not {expected.types}")
    found = Counter(_rounded(actual))
    wanted = Counter(_rounded(expected))
    require(found == wanted, f"has {list(found - wanted)[:3]}, lacks {list(wanted - found)[:3]}")
    require(not is_ordered or _rounded(actual) == _rounded(expected), f"the order is {actual.rows[:5]}, not {expected.rows[:5]}")


@dataclass
class Verdicts:
    """The queries that Tidemill has rejected, and those with another result than Postgres's, each with the reason."""

    rejected: dict = field(default_factory=dict)
    different: dict = field(default_factory=dict)

    def report(self):
        lines = [f"{kind}: {query}\n    {reason}" for kind, found in vars(self).items() for query, reason in found.items()]
        return "\n".join(lines)


class CapturedDatabase:
    """Has a source table for each table of a database."""

    def __init__(self, deployment, database, name="db"):
        self.deployment = deployment
        self.database = database
        self.views = {}
        self._numbers = itertools.count()
        self.verdicts = Verdicts()
        bootstrap = deployment.broker.addresses["kafka"]
        self.worker = deployment.start("connect", [TIDEMILL, "connect", "--bootstrap-server", bootstrap, "--listen", "127.0.0.1:0"])
        self.connect = RestClient(self.worker.addresses["connect"])
        url = f"postgres://postgres@127.0.0.1:{database.info.port}/{database.info.dbname}"
        config = {"connector.class": "tidemill.PostgresSource", "url": url, "slot.name": database.info.dbname}
        self.connect.call("PUT", f"/connectors/{name}/config", config)
        listed = database.execute("SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind = 'r'")
        self.tables = [table for (table,) in listed]
        for table in self.tables:
            create = f"CREATE SOURCE TABLE {table} WITH (KAFKA_TOPIC='{name}.public.{table}', FORMAT='DEBEZIUM_JSON')"
            eventually(lambda create=create: self.own_result(deployment.sql.connection, create))
        self.await_tables()

    def await_tables(self):
        for table in self.tables:
            query = f"SELECT * FROM {table}"
            eventually(lambda query=query: self._compare(self.deployment.sql, query, query))

    def own_result(self, connection, sql):
        try:
            return result_of(connection, sql)
        except psycopg.Error as error:
            raise CheckFailed(str(error)) from None

    def _compare(self, server, own, query):
        require_same(self.own_result(server.connection, own), result_of(self.database, query))

    def create_view(self, query):
        name = f"view{next(self._numbers)}"
        try:
            self.deployment.sql.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
            self.views[name] = query
        except psycopg.Error as error:
            self.verdicts.rejected[query] = str(error)

    def drop_views(self):
        while self.views:
            self.deployment.sql.execute(f"DROP MATERIALIZED VIEW {self.views.popitem()[0]}")

    def compare_views(self, timeout=60):
        self.await_tables()
        await_idle(self.deployment.sql, 300)
        for number, (name, query) in enumerate(self.views.items()):
            server = self.deployment.servers[number % len(self.deployment.servers)]
            try:
                patience = 1 if self.verdicts.different else timeout
                eventually(lambda s=server, n=name, q=query: self._compare(s, f"SELECT * FROM {n}", q), patience)
            except psycopg.DataError:
                # After the changes, the query fails in Postgres.
                require(self.deployment.sql.view_warnings(), f"no view has a warning, but {query} fails")
            except CheckFailed as failure:
                self.verdicts.different[query] = f"{name}: {failure}"

    def compare_batch(self, query, is_ordered=False):
        expected = result_of(self.database, query)
        try:
            require_same(result_of(self.deployment.sql.connection, query), expected, is_ordered)
        except psycopg.Error as error:
            self.verdicts.rejected[query] = f"batch: {error}"
        except CheckFailed as failure:
            self.verdicts.different[query] = f"batch: {failure}"


@contextmanager
def captured(database, servers=1, has_registry=False):
    with Deployment(servers=servers, dialect=None, has_registry=has_registry) as deployment:
        yield CapturedDatabase(deployment, database)
    # A server has few slots.
    slots = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database() AND NOT active"
    database.execute(slots)
