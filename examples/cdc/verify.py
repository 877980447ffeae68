"""Compares both targets of the demo with the pipeline's queries, run in the source database."""

import json
import subprocess
import urllib.error
import urllib.request
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True)
class Column:
    """A column's expected type in each target."""

    postgres: str
    elasticsearch: str


@dataclass(frozen=True)
class Table:
    """A table of pipeline.sql, with the equivalent Postgres query."""

    name: str
    query: str
    columns: dict[str, Column]


JOIN = """SELECT o.id AS id, c.name AS customer, c.country, o.amount, o.due, o.placed_at, o.details
          FROM orders o JOIN customers c ON o.customer_id = c.id"""
TEXT = Column("text", "text")
NUMERIC = Column("numeric", "double")
TABLES = [
    Table(
        "order_details",
        JOIN,
        {
            "id": Column("integer", "long"),
            "customer": TEXT,
            "country": TEXT,
            "amount": NUMERIC,
            "due": Column("date", "date"),
            "placed_at": Column("timestamp without time zone", "date"),
            "details": Column("jsonb", "object"),
        },
    ),
    Table(
        "revenue",
        f"SELECT country, COUNT(*) AS order_count, SUM(amount) AS total FROM ({JOIN}) j GROUP BY country",
        {"country": TEXT, "order_count": Column("bigint", "long"), "total": NUMERIC},
    ),
]


@dataclass
class Comparison:
    """The number of expected rows, and one line for each difference in either target."""

    rows: int = 0
    differences: list[str] = field(default_factory=list)

    def add(self, target: str, expected: list[str], found: list[str]) -> None:
        """Records the lines that are missing from a target, unexpected or duplicated."""
        self.differences += [f"{target} lacks {line}" for line in sorted(set(expected) - set(found))]
        self.differences += [f"{target} should not have {line}" for line in sorted(set(found) - set(expected))]
        self.differences += [f"{target} has a duplicate"] * (len(found) - len(set(found)))


def psql(database: str, query: str) -> list[str]:
    """Returns the lines of a query's result."""
    command = ["psql", "-qAtX", "-d", database, "-f", "-", "-v", "ON_ERROR_STOP=1"]
    return subprocess.run(command, input=query, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def rows(database: str, query: str) -> list[str]:
    """Returns a query's rows as canonical JSON."""
    return psql(database, f"SELECT to_jsonb(r) FROM ({query}) r")


def compare_postgres(comparison: Comparison, table: Table, expected: list[str]) -> None:
    """Compares the column types and rows of a table in the database `reports`."""
    types = psql(
        "reports",
        f"SELECT column_name || ' ' || data_type FROM information_schema.columns WHERE table_name = '{table.name}'",
    )
    target = f"table {table.name}"
    comparison.add(target, [f"{name} {column.postgres}" for name, column in table.columns.items()], types)
    comparison.add(target, expected, rows("reports", f"TABLE {table.name}") if types else [])


def get(url: str) -> Any:
    """Returns a JSON response. Fractions stay strings, so that no digit is lost."""
    with urllib.request.urlopen(url, timeout=60) as response:
        return json.load(response, parse_float=str)


def compare_index(comparison: Comparison, table: Table, expected: list[str], search_url: str) -> None:
    """Compares the field types and documents of an index."""
    target, url = f"index {table.name}", f"{search_url}/{table.name}"
    try:
        get(f"{url}/_refresh")
        fields = get(f"{url}/_mapping")[table.name]["mappings"].get("properties", {})
        documents = [hit["_source"] for hit in get(f"{url}/_search?size=10000")["hits"]["hits"]]
    except urllib.error.HTTPError as error:
        comparison.differences.append(f"{target} cannot be read: {error}")
        return
    types = [f"{name} {mapping.get('type', 'object')}" for name, mapping in fields.items()]
    comparison.add(target, [f"{name} {column.elasticsearch}" for name, column in table.columns.items()], types)
    # Postgres parses the documents, so that equal numbers and timestamps have the same text.
    literal = json.dumps(documents).replace("'", "''")
    columns = ", ".join(f"{name} {column.postgres}" for name, column in table.columns.items())
    comparison.add(target, expected, rows("postgres", f"SELECT * FROM jsonb_to_recordset('{literal}') d({columns})"))


def compare(search_url: str) -> Comparison:
    """Compares every table with both of its targets."""
    comparison = Comparison()
    for table in TABLES:
        expected = rows("postgres", table.query)
        comparison.rows += len(expected)
        compare_postgres(comparison, table, expected)
        compare_index(comparison, table, expected, search_url)
    return comparison
