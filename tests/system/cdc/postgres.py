"""Runs SQL in Postgres through psql."""

import json
from dataclasses import dataclass
from typing import Any

from system.support.checks import TIMEOUT, CheckFailed
from system.support.commands import run
from system.support.tools import psql

# These override the unusual settings that some source databases have.
OUTPUT_SETTINGS = ["TimeZone=UTC", "DateStyle=ISO,MDY", "IntervalStyle=postgres", "bytea_output=hex", "extra_float_digits=1"]
SESSION = " ".join(f"-c {setting}" for setting in [*OUTPUT_SETTINGS, "jit=off", f"lock_timeout={TIMEOUT}s"])
OPEN_TRANSACTIONS = """
    SELECT application_name, state, wait_event, now() - xact_start, left(query, 200) FROM pg_stat_activity
    WHERE datname = current_database() AND xact_start IS NOT NULL AND pid <> pg_backend_pid()"""


def identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


@dataclass(frozen=True)
class Database:
    port: int
    name: str

    @property
    def url(self) -> str:
        return f"postgres://postgres@127.0.0.1:{self.port}/{self.name}"

    def execute(self, sql: str) -> str:
        connection = f"host=127.0.0.1 port={self.port} user=postgres dbname={self.name} client_encoding=UTF8"
        result = run(psql(), "-XqAt", "-v", "ON_ERROR_STOP=1", connection, stdin=sql, environment={"PGOPTIONS": SESSION}, timeout=2 * TIMEOUT)
        if result.returncode != 0:
            error = result.stderr.partition("\n")[0][:600]
            if "lock timeout" in error and sql != OPEN_TRANSACTIONS:
                error += f"; open transactions:\n{self.execute(OPEN_TRANSACTIONS)}"
            raise CheckFailed(f"database {self.name}: {error}")
        return result.stdout

    def rows(self, query: str) -> list[dict[str, Any]]:
        rows: list[dict[str, Any]] = json.loads(self.execute(f"SELECT coalesce(json_agg(r), '[]') FROM ({query}) r"))
        return rows

    def create_database(self, name: str) -> Database:
        self.execute(f"CREATE DATABASE {name} STRATEGY FILE_COPY")
        return Database(self.port, name)
