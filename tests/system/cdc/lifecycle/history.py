"""Generates the history of one seed. Nothing here depends on timing or on a server.

Every table keeps the columns `id`, `customer` and `amount`, which the writes and the views use.
"""

from dataclasses import dataclass, field
from enum import Enum
from random import Random

PHASES = 3
EVENTS_PER_PHASE = 4
# Too long and too irregular to stay in its row.
TOASTED = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 400) g)"
COLUMNS = "id int NOT NULL, customer int, amount numeric(10, 2)"
# Tables that migrations change, and a table that nothing but writes touches.
MIGRATED = ["orders", "items"]
STEADY = "steady"
INITIAL_TABLES = [*MIGRATED, STEADY, "visits", "links", "seats", "notes"]


def rows(first: int, last: int) -> str:
    return f"SELECT n, nullif(n % 5, 0), n * 1.25 FROM generate_series({first}, {last}) n"


def create_migrated(name: str) -> str:
    return f"""CREATE TYPE {name}_state AS ENUM ('new', 'legacy', 'done');
        CREATE TABLE {name} ({COLUMNS}, city text DEFAULT 'Bern', state {name}_state NOT NULL DEFAULT 'new', extra int DEFAULT 7,
            token uuid DEFAULT gen_random_uuid(), placed timestamp(3) DEFAULT '2026-01-02 03:04:05', code serial, body text, PRIMARY KEY (id));
        INSERT INTO {name} {rows(1, 30)};
        UPDATE {name} SET city = NULL, state = 'legacy', body = {TOASTED} WHERE id % 7 = 0;"""


SETUP = f"""{"".join(map(create_migrated, MIGRATED))}
    CREATE TABLE steady ({COLUMNS}, PRIMARY KEY (id));
    CREATE TABLE notes ({COLUMNS}, PRIMARY KEY (id));
    CREATE TABLE ignored ({COLUMNS}, PRIMARY KEY (id));
    CREATE TABLE seats ({COLUMNS}, PRIMARY KEY (id) DEFERRABLE);
    CREATE TABLE links ({COLUMNS});
    ALTER TABLE seats REPLICA IDENTITY FULL;
    ALTER TABLE links REPLICA IDENTITY FULL;
    CREATE TABLE visits ({COLUMNS}, PRIMARY KEY (id)) PARTITION BY RANGE (id);
    CREATE TABLE visits_1 PARTITION OF visits FOR VALUES FROM (-100) TO (0);
    CREATE TABLE visits_2 PARTITION OF visits FOR VALUES FROM (0) TO (1000);
    INSERT INTO visits {rows(-10, 0)};
    INSERT INTO links {rows(1, 5)};
    {"".join(f"INSERT INTO {name} {rows(1, 30)};" for name in ["steady", "notes", "ignored", "seats", "links", "visits"])}"""

# `{t}` is one of MIGRATED. Each migration happens at most once in a seed.
MIGRATIONS = {
    "truncate": "TRUNCATE {t}; INSERT INTO {t} " + rows(3, 6),
    "rewrite": "ALTER TABLE {t} ALTER amount TYPE numeric(14, 4) USING amount / 7",
    "widen a column": "ALTER TABLE {t} ALTER customer TYPE bigint; UPDATE {t} SET customer = 5000000000 WHERE id < 4",
    "widen the key": "ALTER TABLE {t} ALTER id TYPE bigint",
    "lengthen the key": "ALTER TABLE {t} DROP CONSTRAINT {t}_pkey, ADD PRIMARY KEY (id, code)",
    "identity index": "CREATE UNIQUE INDEX {t}_code ON {t} (code); ALTER TABLE {t} REPLICA IDENTITY USING INDEX {t}_code",
    "rename a column": "ALTER TABLE {t} RENAME city TO town",
    "drop a column": "ALTER TABLE {t} DROP extra",
    "constant default": "ALTER TABLE {t} ADD level int NOT NULL DEFAULT 5",
    "volatile default": "ALTER TABLE {t} ADD tag uuid DEFAULT gen_random_uuid(), ADD seq serial",
    "later default": "ALTER TABLE {t} ADD plan text; ALTER TABLE {t} ALTER plan SET DEFAULT 'free'",
    "uuid to text": "ALTER TABLE {t} ALTER token TYPE text; UPDATE {t} SET token = 'none' WHERE id < 4",
    "add a time zone": "ALTER TABLE {t} ALTER placed TYPE timestamptz(3)",
    "remove an enum value": """UPDATE {t} SET state = 'done' WHERE state = 'legacy'; ALTER TYPE {t}_state RENAME TO old_state;
        CREATE TYPE {t}_state AS ENUM ('new', 'done');
        ALTER TABLE {t} ALTER state DROP DEFAULT, ALTER state TYPE {t}_state USING state::text::{t}_state, ALTER state SET DEFAULT 'new';
        DROP TYPE old_state CASCADE""",
    "swap": """CREATE TABLE stage (LIKE {t} INCLUDING ALL); INSERT INTO stage SELECT * FROM {t} WHERE id % 2 = 0;
        UPDATE stage SET amount = 1; ALTER TABLE {t} RENAME TO retired; ALTER TABLE retired RENAME CONSTRAINT {t}_pkey TO retired_pkey;
        ALTER TABLE stage RENAME TO {t}; ALTER TABLE {t} RENAME CONSTRAINT stage_pkey TO {t}_pkey""",
    "cluster": "CLUSTER {t} USING {t}_pkey",
    "drop a partition": "DROP TABLE visits_1",
    "attach a partition": f"""CREATE TABLE visits_3 (LIKE visits); INSERT INTO visits_3 {rows(1000, 1005)};
        ALTER TABLE visits ATTACH PARTITION visits_3 FOR VALUES FROM (1000) TO (2000)""",
    "shift deferrable keys": "UPDATE seats SET id = id + 1",
    "truncate a keyless table": "TRUNCATE links; INSERT INTO links " + rows(1, 4),
    "add a keyless column": "ALTER TABLE links ADD weight int DEFAULT 2",
    "add a key": "ALTER TABLE links ADD code serial PRIMARY KEY",
    "drop the key": "ALTER TABLE seats DROP CONSTRAINT seats_pkey",
    "rename a table": "ALTER TABLE notes RENAME TO memos",
    "create a table": f"CREATE TABLE fresh ({COLUMNS}, PRIMARY KEY (id)); INSERT INTO fresh {rows(1, 9)}",
}
ADDED_TABLES = {"rename a table": "memos", "create a table": "fresh"}

# Each view has two definitions, with the tables that they read. `{p}` starts the names in SQL.
VIEWS = {
    "totals": [
        "SELECT customer, COUNT(*) AS n, SUM(amount) AS total FROM {p}orders GROUP BY customer",
        "SELECT customer, COUNT(*) AS n, SUM(amount) AS total, MAX(id) AS newest FROM {p}orders WHERE id % 3 <> 0 GROUP BY customer",
    ],
    "large": ["SELECT customer, total FROM {p}totals WHERE n > 1", "SELECT n, SUM(total) AS total FROM {p}totals GROUP BY n"],
    "linked": [
        "SELECT i.id, l.amount FROM {p}items i JOIN {p}links l ON i.id = l.id",
        "SELECT i.id, l.amount + i.amount AS amount FROM {p}items i LEFT JOIN {p}links l ON i.id = l.id",
    ],
}
VIEW_TABLES = {"totals": ["orders"], "large": ["orders"], "linked": ["items", "links"]}


class Action(Enum):
    """Something that happens outside of the database's tables. The subject is a table, a view or a sink."""

    SQL = "execute"
    LOSE_SLOT = "lose the slot"
    INCLUDE_TABLE = "include a table"
    EXPIRE = "expire"
    COMPACT = "compact"
    DELETE_TOPIC = "delete a topic"
    REPLACE_VIEW = "replace a view"
    RECREATE_SINK = "recreate a sink"


@dataclass(frozen=True)
class Event:
    name: str
    action: Action
    subject: str
    writes: str
    """Ordinary changes, which happen during an action or after a migration."""


@dataclass
class History:
    seed: int
    phases: list[list[Event]] = field(default_factory=list)
    tables: list[str] = field(default_factory=lambda: list(INITIAL_TABLES))
    """All tables that are captured at some time."""

    def __post_init__(self) -> None:
        self._random = Random(self.seed)
        operations = [action for action in Action if action is not Action.SQL]
        choices: list[str | Action] = [*MIGRATIONS, *operations, Action.REPLACE_VIEW, Action.EXPIRE, Action.RECREATE_SINK]
        events = [self._event(choice) for choice in self._random.sample(choices, PHASES * EVENTS_PER_PHASE)]
        self.phases = [events[start : start + EVENTS_PER_PHASE] for start in range(0, len(events), EVENTS_PER_PHASE)]

    def describe(self) -> str:
        return "; ".join(event.name for phase in self.phases for event in phase)

    def _event(self, choice: str | Action) -> Event:
        table = self._random.choice(MIGRATED)
        if isinstance(choice, str):
            self.tables += [ADDED_TABLES[choice]] if choice in ADDED_TABLES else []
            name = f"{choice} ({table})" if "{t}" in MIGRATIONS[choice] else choice
            return Event(name, Action.SQL, MIGRATIONS[choice].replace("{t}", table), self._writes())
        subjects = {Action.REPLACE_VIEW: list(VIEWS), Action.RECREATE_SINK: ["copy", "search"], Action.INCLUDE_TABLE: ["ignored"]}
        subject = self._random.choice(subjects.get(choice, [table]))
        self.tables += [subject] if choice is Action.INCLUDE_TABLE else []
        return Event(f"{choice.value} ({subject})", choice, subject, self._writes())

    def _writes(self) -> str:
        statements = []
        for table in [*MIGRATED, STEADY, "visits", "links", "seats"]:
            key, other = self._random.sample(range(1, 45), 2)
            is_free = f"NOT EXISTS (SELECT FROM {table} WHERE id = {key})"
            statements += [
                f"INSERT INTO {table} (id, customer, amount) SELECT {key}, {other % 5}, {other}.5 WHERE {is_free} OR {table == 'links'}",
                f"UPDATE {table} SET amount = amount + 1 WHERE id % 11 = {other % 11}",
                self._random.choice([f"DELETE FROM {table} WHERE id = {key}", f"DELETE FROM {table} WHERE id = {other}"]),
                f"UPDATE {table} SET id = {key} WHERE id = {other} AND {is_free}",
            ]
        return ";\n".join(self._random.sample(statements, len(statements) // 2))
