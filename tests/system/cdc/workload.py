"""Generates the tables, transactions and column changes of one seed. Nothing here depends on timing or on a server."""

import re
from dataclasses import dataclass, field, replace
from enum import Enum
from random import Random

from system.cdc.column_types import BY_NAME, KEYS, WIDENINGS, ColumnType
from system.cdc.postgres import identifier, literal

PHASES = 4
STEPS_PER_PHASE = 8
INITIAL_ROWS = 8
# Few enough that deleted keys are used again.
KEY_NUMBERS = range(40)
# The last rows of a table, enough to reach every partition. A target that has them has read the whole topic.
FINAL_KEY_NUMBERS = range(100, 116)
AVRO_NAMES = ["op", "after", "source", "select", "MixedCase"]
AWKWARD_NAMES = [*AVRO_NAMES, "with space", "größe"]


class ToastRemedy(Enum):
    """The way in which change events get the TOASTed values that an update does not change."""

    NONE = "no TOAST remedy"
    FULL_IDENTITY = "REPLICA IDENTITY FULL"
    AUTOSET = "replica.identity.autoset.values"
    RESELECT = "column reselection"


@dataclass(frozen=True)
class Column:
    name: str
    type: ColumnType
    is_nullable: bool = True

    def definition(self) -> str:
        return f"{identifier(self.name)} {self.type.declaration}{'' if self.is_nullable else ' NOT NULL'}"


REVISION = Column("revision", BY_NAME["bigint"], is_nullable=False)


@dataclass
class Table:
    """A source table. After generation, the fields describe its final state."""

    name: str
    keys: list[Column]
    columns: list[Column]
    has_prepared_copy: bool
    """Whether the Postgres copy is created and migrated like the source table, instead of by the sink."""
    initial_columns: list[Column] = field(default_factory=list)
    dropped: set[str] = field(default_factory=set)
    outgrows_sql_types: bool = False
    """Whether a column is widened beyond the SQL type that was inferred for it, which stops that SQL table."""
    rows: list[int] = field(default_factory=list)
    """The key numbers of the existing rows."""

    def create_statement(self) -> str:
        columns = ", ".join(column.definition() for column in [*self.keys, REVISION, *self.initial_columns])
        keys = ", ".join(identifier(key.name) for key in reversed(self.keys))
        return f"CREATE TABLE {self.name} ({columns}, PRIMARY KEY ({keys}));"

    def key_values(self, number: int) -> dict[str, str]:
        """The rows of a composite key share values in each of its columns."""
        numbers = [number] if len(self.keys) == 1 else divmod(number, 5)
        return {key.name: literal(KEYS[key.type.name](part)) for key, part in zip(self.keys, numbers, strict=True)}

    def condition(self, number: int) -> str:
        return " AND ".join(f"{identifier(name)} = {value}" for name, value in self.key_values(number).items())


@dataclass(frozen=True)
class Step:
    source_sql: str = ""
    copy_sql: str = ""
    """A migration of the prepared copy, which runs before that of the source."""
    restarts_source: bool = False
    """A restart commits the source's offset, so that a later kill resumes in the middle of the WAL."""


class Workload:
    def __init__(self, seed: int, types: list[ColumnType], avro: bool) -> None:
        self.seed = seed
        self._names = AVRO_NAMES if avro else AWKWARD_NAMES
        self._random = Random(seed)
        self._types = types
        self._counter = 0
        self.toast_remedy = [ToastRemedy.NONE, *ToastRemedy][seed % 5]
        self.has_unusual_settings = self._random.random() < 0.3
        self.tables = self._deal_tables()
        self.setup_sql = "\n".join(self._set_up(table) for table in self.tables)
        self.phases = [self._phase(number) for number in range(PHASES)]

    def rewrite_statements(self, table: Table) -> str:
        """Returns updates that give every column of every row a new random value."""
        return "\n".join(self._update_row(table, number, self._values(table.columns)) for number in table.rows)

    def _deal_tables(self) -> list[Table]:
        """Deals every type to one of two tables."""
        random = self._random
        columns = [self._new_column(type_, random.random() > 0.1) for type_ in random.sample(self._types, len(self._types))]
        for index, name in zip(random.sample(range(len(columns)), min(3, len(columns))), random.sample(self._names, 3), strict=False):
            columns[index] = replace(columns[index], name=name)
        split = random.randint(0, len(columns) // 2)
        prepared = random.randrange(2)
        tables = []
        for index, share in enumerate([columns[:split], columns[split:]]):
            key_types = random.choices(list(KEYS), k=random.choice([1, 1, 2]))
            keys = [Column(f"key{place}", BY_NAME[name], is_nullable=False) for place, name in enumerate(key_types)]
            tables.append(Table(f"t{index}", keys, share, index == prepared, initial_columns=list(share)))
        return tables

    def _next_number(self) -> int:
        self._counter += 1
        return self._counter

    def _new_column(self, type_: ColumnType, is_nullable: bool = True) -> Column:
        # A numeric NaN becomes NULL, and stops the source if the column is NOT NULL.
        is_nullable = is_nullable or "'NaN'" in type_.carried
        stem = re.sub(r"\W+", "_", type_.name.replace("[]", " array"))
        return Column(f"{stem.strip('_')}_{self._next_number()}", type_, is_nullable)

    def _set_up(self, table: Table) -> str:
        statements = [table.create_statement()]
        if self.toast_remedy is ToastRemedy.FULL_IDENTITY:
            statements.append(f"ALTER TABLE {table.name} REPLICA IDENTITY FULL;")
        return "\n".join(statements + [self._insert(table) for _ in range(INITIAL_ROWS)])

    def _phase(self, number: int) -> list[Step]:
        """The first phase has no column changes, because SQL infers the initial columns after it."""
        steps = []
        for _ in range(STEPS_PER_PHASE):
            choice = self._random.random()
            if number > 0 and choice < 0.15:
                steps.append(self._column_change(self._random.choice(self.tables)))
            elif number > 0 and choice < 0.2:
                steps.append(Step(restarts_source=True))
            else:
                steps.append(Step(self._transaction()))
        if number == PHASES - 1:
            for table in self.tables:
                required = [column for column in table.columns if not column.is_nullable]
                steps.append(Step("\n".join(self._insert_row(table, key, required) for key in FINAL_KEY_NUMBERS)))
        return steps

    def _transaction(self) -> str:
        random = self._random
        rows_before = [list(table.rows) for table in self.tables]
        statements = [self._statement(random.choice(self.tables)) for _ in range(random.choice([1, 1, 2, 6]))]
        is_rolled_back = random.random() < 0.1
        if is_rolled_back:
            for table, rows in zip(self.tables, rows_before, strict=True):
                table.rows = rows
        return "\n".join(["BEGIN;", *statements, "ROLLBACK;" if is_rolled_back else "COMMIT;"])

    def _statement(self, table: Table) -> str:
        if len(table.rows) < 4:
            return self._insert(table)
        kinds = [self._insert, self._update, self._update_key, self._delete, self._update_many]
        has_free_key = len(table.rows) < len(KEY_NUMBERS)
        return self._random.choices(kinds, [5 * has_free_key, 8, 3 * has_free_key, 3, 1])[0](table)

    def _values(self, columns: list[Column]) -> dict[str, str]:
        def value(column: Column) -> str:
            is_null = column.is_nullable and self._random.random() < 0.15
            return "NULL" if is_null else literal(column.type.generate(self._random))

        return {column.name: value(column) for column in columns} | {REVISION.name: str(self._next_number())}

    def _free_key(self, table: Table) -> int:
        return self._random.choice([number for number in KEY_NUMBERS if number not in table.rows])

    def _insert(self, table: Table) -> str:
        return self._insert_row(table, self._free_key(table), table.columns)

    def _insert_row(self, table: Table, number: int, columns: list[Column]) -> str:
        table.rows.append(number)
        row = table.key_values(number) | self._values(columns)
        return f"INSERT INTO {table.name} ({', '.join(map(identifier, row))}) VALUES ({', '.join(row.values())});"

    def _update_row(self, table: Table, number: int, changes: dict[str, str]) -> str:
        assignments = ", ".join(f"{identifier(name)} = {value}" for name, value in changes.items())
        return f"UPDATE {table.name} SET {assignments} WHERE {table.condition(number)};"

    def _update(self, table: Table) -> str:
        share = self._random.choice([0, 0.1, 0.5])
        columns = [column for column in table.columns if self._random.random() < share]
        return self._update_row(table, self._random.choice(table.rows), self._values(columns))

    def _update_many(self, table: Table) -> str:
        return f"UPDATE {table.name} SET revision = revision + 1 WHERE revision % 3 = {self._random.randrange(3)};"

    def _update_key(self, table: Table) -> str:
        old = self._random.choice(table.rows)
        new = self._free_key(table)
        table.rows[table.rows.index(old)] = new
        return self._update_row(table, old, table.key_values(new) | self._values([]))

    def _delete(self, table: Table) -> str:
        number = table.rows.pop(self._random.randrange(len(table.rows)))
        return f"DELETE FROM {table.name} WHERE {table.condition(number)};"

    def _column_change(self, table: Table) -> Step:
        narrow = [column for column in table.columns if column.type.name in WIDENINGS]
        kind = self._random.choice(["add", "drop", "widen"])
        if kind == "widen" and narrow:
            return self._widen(table, self._random.choice(narrow))
        if kind == "drop" and table.columns:
            column = table.columns.pop(self._random.randrange(len(table.columns)))
            table.dropped.add(column.name)
            # The copy keeps the column, because changes that have it may still be on their way.
            name = identifier(column.name)
            return _migration(table, f"DROP COLUMN {name}", f"ALTER COLUMN {name} DROP NOT NULL")
        column = self._new_column(self._random.choice(self._types))
        table.columns.append(column)
        step = _migration(table, f"ADD COLUMN {column.definition()}")
        return replace(step, source_sql=step.source_sql + self._assign_some(table, column))

    def _widen(self, table: Table, column: Column) -> Step:
        widening = WIDENINGS[column.type.name]
        name = identifier(column.name)
        wide = replace(column, type=widening.to)
        table.columns[table.columns.index(column)] = wide
        was_inferred = any(initial.name == column.name for initial in table.initial_columns)
        table.outgrows_sql_types |= was_inferred and wide.type.sql.type != column.type.sql.type
        step = _migration(table, f"ALTER COLUMN {name} TYPE {widening.to.declaration}")
        backfill = f"UPDATE {table.name} SET {name} = {name};" if widening.changes_values else ""
        return replace(step, source_sql=step.source_sql + backfill + self._assign_some(table, wide))

    def _assign_some(self, table: Table, column: Column) -> str:
        return "\n".join(self._update_row(table, number, self._values([column])) for number in table.rows[:3])


def _migration(table: Table, action: str, copy_action: str | None = None) -> Step:
    copy_sql = f"ALTER TABLE {table.name} {copy_action or action};" if table.has_prepared_copy else ""
    return Step(f"ALTER TABLE {table.name} {action};\n", copy_sql)
