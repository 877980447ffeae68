"""Reads each kind of target, and derives its expected contents from the source table."""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import Any

from system.cdc import forms
from system.cdc.column_types import ColumnType, View
from system.cdc.comparison import Contents, Difference, Row, compare
from system.cdc.deployment import request
from system.cdc.postgres import Database, identifier
from system.cdc.workload import AWKWARD_NAMES, REVISION, Column, Table
from system.support.checks import CheckFailed


def _select_text(name: str, expression: str, is_array: bool) -> str:
    """Returns a select-list item with the output text of an expression, or of each element for an array."""
    column = identifier(name)
    if not is_array:
        return f"output({expression.format(column)}) AS {column}"
    elements = f"SELECT output({expression.format('e')}) FROM unnest({column}) WITH ORDINALITY AS u(e, n) ORDER BY n"
    return f"CASE WHEN {column} IS NOT NULL THEN ARRAY({elements}) END AS {column}"


def _in_form(view: View, text: str | list[str | None] | None) -> Any:
    if isinstance(text, list):
        return [_in_form(view, element) for element in text]
    return None if text is None else view.form(text)


@dataclass
class Target(ABC):
    label: str
    source: Database
    table: Table
    columns: list[Column]
    """The columns besides the key and the revision that the target must have."""

    @abstractmethod
    def view(self, column: Column) -> View:
        """Returns the column's type and value in this target."""

    @abstractmethod
    def read(self) -> Contents:
        """Returns the target's current contents."""

    def all_columns(self) -> list[Column]:
        return [*self.table.keys, REVISION, *self.columns]

    def expected(self) -> Contents:
        views = {column.name: self.view(column) for column in self.all_columns()}
        items = [
            _select_text(column.name, views[column.name].expression.format(column.type.carried), column.type.is_array)
            for column in self.all_columns()
        ]
        rows = self.source.rows(f"SELECT {', '.join(items)} FROM {self.table.name}")
        return Contents(
            {name: view.type for name, view in views.items() if view.type is not None},
            [{name: forms.canonical(_in_form(views[name], text)) for name, text in row.items()} for row in rows],
        )

    def differences(self, expected: Contents) -> list[Difference]:
        try:
            return compare([key.name for key in self.table.keys], expected, self.read())
        except CheckFailed as error:
            return [Difference(f"unreadable: {error}")]

    def _row(self, fields: dict[str, Any]) -> Row:
        doubles = {column.name for column in self.columns if self.view(column).form is forms.double}
        fields = {name: forms.with_normal_doubles(value) if name in doubles else value for name, value in fields.items()}
        # No target removes a dropped column from the rows that it already has.
        return {name: forms.canonical(value) for name, value in fields.items() if name not in self.table.dropped}


@dataclass
class PostgresTarget(Target):
    database: Database
    name: str

    def read(self) -> Contents:
        catalog = self.database.rows(
            "SELECT attname, format_type(atttypid, NULL) AS type FROM pg_attribute "
            f"WHERE attrelid = '{self.name}'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum"
        )
        # The sink creates columns in lower case, because quote.identifiers is false by default.
        source_names = {name.lower(): name for name in AWKWARD_NAMES}
        types = {source_names.get(column["attname"], column["attname"]): column["type"] for column in catalog}
        arrays = {column.name for column in self.columns if column.type.is_array}
        items = ", ".join(_select_text(name, "{}", name in arrays) for name in types)
        rows = self.database.rows(f"SELECT {items} FROM {self.name} AS renamed({', '.join(map(identifier, types))})")
        return Contents(types, [self._row(row) for row in rows])


def _array_suffix(type_: ColumnType) -> str:
    return "[]" if type_.is_array else ""


class PostgresCopy(PostgresTarget):
    """The table that the Postgres sink writes from the source's topic."""

    def view(self, column: Column) -> View:
        if self.table.has_prepared_copy:
            return View(None)
        return View(f"{column.type.created.type}{_array_suffix(column.type)}", column.type.created.expression)


class SqlCopy(PostgresTarget):
    """The table that the Postgres sink creates and writes from the topic of a CREATE TABLE AS SELECT."""

    def view(self, column: Column) -> View:
        sql = column.type.sql
        return View(sql.created_type + _array_suffix(column.type), f"output({sql.expression})::{sql.created_type}")


@dataclass
class SearchIndex(Target):
    address: str
    name: str

    def view(self, column: Column) -> View:
        return column.type.document

    def hits(self) -> list[dict[str, Any]]:
        request(self.address, "POST", f"/{self.name}/_refresh")
        hits: list[dict[str, Any]] = request(self.address, "GET", f"/{self.name}/_search?size=1000")["hits"]["hits"]
        return hits

    def read(self) -> Contents:
        fields = request(self.address, "GET", f"/{self.name}/_mapping")[self.name]["mappings"].get("properties", {})
        types = {name: mapping.get("type", "object") for name, mapping in fields.items()}
        return Contents(types, [self._row(hit["_source"]) for hit in self.hits()])


@dataclass
class SqlTable(Target):
    address: str
    name: str

    def view(self, column: Column) -> View:
        sql = column.type.sql
        return View(f"ARRAY<{sql.type}>" if column.type.is_array else sql.type, sql.expression, sql.form)

    def read(self) -> Contents:
        header, *rows = request(self.address, "POST", "/query-stream", {"sql": f"SELECT * FROM {self.name};"})
        if rows and isinstance(rows[-1], dict):
            raise CheckFailed(f"the pull query failed: {rows[-1]}")
        # SQL has a lower-case Postgres name in upper case, so that it needs no quotes.
        names = [name if any(map(str.islower, name)) and name.isascii() else name.lower() for name in header["columnNames"]]
        return Contents(dict(zip(names, header["columnTypes"], strict=True)), [self._row(dict(zip(names, row, strict=True))) for row in rows])
