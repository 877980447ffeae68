"""Keeps the same tables in Postgres and in topics, and compares views with Postgres's results."""

import datetime
import json
import math
from decimal import Decimal

import psycopg

from system.support.checks import TIMEOUT, CheckFailed, eventually, require

EPOCH = datetime.datetime(1970, 1, 1)


def _json_value(value):
    if isinstance(value, datetime.datetime):
        return (value - EPOCH) // datetime.timedelta(milliseconds=1)
    if isinstance(value, datetime.date):
        return (value - EPOCH.date()).days
    return str(value)


class Source:
    """A table, or a stream if it has no key. `columns` is a list such as `id INT, name VARCHAR`, which starts with the key."""

    def __init__(self, deployment, postgres, name, columns, *, keys=0, partitions=1, properties="", is_declared=False):
        self._producer = deployment.producer
        self._postgres = postgres
        self.name = name
        self._keys = keys
        declared = columns.split(", ")
        self._names = [column.split()[0] for column in declared]
        declared = [f"{column} PRIMARY KEY" for column in declared[:keys]] + declared[keys:]
        postgres.execute(f"CREATE TABLE {name} ({columns.replace('DOUBLE', 'FLOAT8')})")
        properties = f"KAFKA_TOPIC='{name}', FORMAT='JSON', PARTITIONS={partitions}{properties}"
        if not is_declared:
            deployment.sql.execute(f"CREATE {'TABLE' if keys else 'STREAM'} {name} ({', '.join(declared)}) WITH ({properties})")

    def change(self, sql, parameters=None):
        """Runs an INSERT, UPDATE or DELETE in Postgres, and writes the affected rows to the topic."""
        for row in self._postgres.execute(f"{sql} RETURNING *", parameters).fetchall():
            self._produce(row, sql.startswith("DELETE"))

    def load(self, rows):
        with self._postgres.cursor().copy(f"COPY {self.name} FROM STDIN") as copy:
            for row in rows:
                copy.write_row(row)
        for row in self._postgres.execute(f"SELECT * FROM {self.name}").fetchall():
            self._produce(row, False)

    def _produce(self, row, is_deleted):
        fields = list(zip(self._names, row, strict=True))
        key = row[0] if self._keys == 1 else dict(fields[: self._keys])
        value = None if is_deleted else json.dumps(dict(fields[self._keys :]), default=_json_value)
        self._producer.produce(self.name, key=json.dumps(key) if self._keys else None, value=value)


def _is_same(one, other):
    """Postgres's quotients have more digits, so fractions are compared with a tolerance. Integers must be equal."""
    if isinstance(one, float | Decimal) and isinstance(other, float | Decimal) and one != other:
        return one != int(one) and math.isclose(one, other, rel_tol=1e-12, abs_tol=1e-6)
    return one == other


def _in_order(rows):
    def cell(value):
        return (value is None, round(float(value), 4) if isinstance(value, float | Decimal) else value)

    return sorted(rows, key=lambda row: [cell(value) for value in row])


def compare(actual, expected):
    actual = _in_order(actual)
    expected = _in_order(expected)
    for one, other in zip(actual, expected, strict=False):
        if len(one) != len(other) or not all(map(_is_same, one, other, strict=True)):
            raise CheckFailed(f"{len(actual)} rows, expected {len(expected)}; found {one} in place of {other}")
    require(len(actual) == len(expected), f"{len(actual)} rows, expected {len(expected)}")


def read(server, sql):
    try:
        return server.execute(sql).fetchall()
    except psycopg.Error as error:
        raise CheckFailed(str(error)) from None


def await_idle(server, timeout):
    """Waits until all views have consumed their input."""

    def check():
        rows = server.connection.cursor(row_factory=psycopg.rows.dict_row).execute("SHOW MATERIALIZED VIEWS").fetchall()
        busy = [row for row in rows if (row["source_lag"], row["internal_lag"]) != ("0", "0")]
        require(not busy, f"{len(busy)} views are behind, for example {busy[:1]}")

    eventually(check, timeout)


def differences(deployment, postgres, queries, timeout=300):
    """Returns a message for each view that differs from its query in Postgres once the input is consumed."""
    deployment.producer.flush()
    await_idle(deployment.sql, timeout)
    found = []
    for number, (name, query) in enumerate(queries.items()):
        server = deployment.servers[number % len(deployment.servers)]
        expected = postgres.execute(query).fetchall()
        try:
            eventually(lambda s=server, n=name, e=expected: compare(read(s, f"SELECT * FROM {n}"), e), 1 if found else TIMEOUT)
        except CheckFailed as failure:
            found.append(f"{name}: {failure}\n    {query}")
    return found
