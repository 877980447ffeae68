"""Runs SQL in Postgres through psql."""

import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from checks import TIMEOUT_SECONDS, CheckFailed

# These override the unusual settings that some source databases have.
OUTPUT_SETTINGS = ["TimeZone=UTC", "DateStyle=ISO,MDY", "IntervalStyle=postgres", "bytea_output=hex", "extra_float_digits=1"]
SESSION = " ".join(f"-c {setting}" for setting in [*OUTPUT_SETTINGS, "jit=off", f"lock_timeout={TIMEOUT_SECONDS}s"])
OPEN_TRANSACTIONS = """
    SELECT application_name, state, wait_event, now() - xact_start, left(query, 200) FROM pg_stat_activity
    WHERE datname = current_database() AND xact_start IS NOT NULL AND pid <> pg_backend_pid()"""


def identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


@dataclass(frozen=True)
class Database:
    psql: Path
    port: int
    name: str

    def execute(self, sql: str) -> str:
        connection = f"host=127.0.0.1 port={self.port} user=postgres dbname={self.name} client_encoding=UTF8"
        command = [str(self.psql), "-XqAt", "-v", "ON_ERROR_STOP=1", connection]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
        result = subprocess.run(
            command, input=sql.encode(), capture_output=True, env=environment | {"PGOPTIONS": SESSION}, check=False
        )
        if result.returncode != 0:
            error = result.stderr.decode(errors="replace").partition("\n")[0][:600]
            if "lock timeout" in error and sql != OPEN_TRANSACTIONS:
                error += f"; open transactions:\n{self.execute(OPEN_TRANSACTIONS)}"
            raise CheckFailed(f"database {self.name}: {error}")
        return result.stdout.decode()

    def rows(self, query: str) -> list[dict[str, Any]]:
        rows: list[dict[str, Any]] = json.loads(self.execute(f"SELECT coalesce(json_agg(r), '[]') FROM ({query}) r"))
        return rows

    def create_database(self, name: str) -> "Database":
        self.execute(f"CREATE DATABASE {name} STRATEGY FILE_COPY")
        return Database(self.psql, self.port, name)
