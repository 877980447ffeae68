"""Proves that the comparison can fail, by corrupting the targets of a seed that has passed."""

from collections.abc import Callable
from functools import partial
from urllib.parse import quote

from system.cdc.comparison import Contents
from system.cdc.deployment import request
from system.cdc.pipeline import Pipeline
from system.cdc.postgres import Database, identifier
from system.cdc.targets import PostgresTarget, SearchIndex, SqlTable, Target
from system.cdc.workload import FINAL_KEY_NUMBERS, Table
from system.support.checks import CheckFailed, eventually

CHANGED, REMOVED, MOVED = FINAL_KEY_NUMBERS[:3]
UNUSED_KEY_NUMBER = 999


def _corrupt_table(database: Database, name: str, table: Table) -> None:
    new_key = ", ".join(f"{identifier(key)} = {value}" for key, value in table.key_values(UNUSED_KEY_NUMBER).items())
    database.execute(f"""
        UPDATE {name} SET revision = -1 WHERE {table.condition(CHANGED)};
        DELETE FROM {name} WHERE {table.condition(REMOVED)};
        UPDATE {name} SET {new_key} WHERE {table.condition(MOVED)};
    """)


def _corrupt_index(index: SearchIndex) -> None:
    changed, removed = (quote(hit["_id"], safe="") for hit in index.hits()[:2])
    request(index.address, "POST", f"/{index.name}/_update/{changed}", {"doc": {"revision": -1}})
    request(index.address, "DELETE", f"/{index.name}/_doc/{removed}")
    request(index.address, "PUT", f"/{index.name}/_doc/extra", {"revision": 0})


def _require_row_differences(target: Target, expected: Contents) -> None:
    kinds = {difference.kind for difference in target.differences(expected)}
    if kinds != {"wrong value", "missing row", "extra row"}:
        raise CheckFailed(f"self-test: the corrupted {target.label} has the differences {sorted(kinds)}")


def _require_column_differences(target: Target, expected: Contents, rewrite: Callable[[], object]) -> None:
    """Requires a difference between two non-null values in every column."""
    unnoticed = {column.name for column in target.columns}
    unnoticed &= {name for row in expected.rows for name, value in row.items() if value != "null"}

    def check() -> None:
        for difference in target.differences(expected):
            if "null" not in (difference.expected, difference.actual):
                unnoticed.discard(difference.column)
        if unnoticed:
            rewrite()
            raise CheckFailed(f"self-test: no difference in the columns {sorted(unnoticed)} of the {target.label}")

    eventually(check)


def run(pipeline: Pipeline) -> None:
    """Compares each corrupted target with the contents that it had to have before."""
    if len({type(target) for target in pipeline.targets}) < 4:
        raise CheckFailed("self-test: this seed lacks a kind of target; choose another first seed")
    frozen = [(target, target.expected()) for target in pipeline.targets]
    for target, expected in frozen:
        if isinstance(target, PostgresTarget):
            _corrupt_table(target.database, target.name, target.table)
        elif isinstance(target, SearchIndex):
            _corrupt_index(target)
        else:
            continue
        _require_row_differences(target, expected)
    # A SQL source table is read-only, so its corruption arrives as change events.
    for target, expected in frozen:
        if isinstance(target, SqlTable):
            _corrupt_table(pipeline.source, target.table.name, target.table)
            eventually(partial(_require_row_differences, target, expected))
    for target, expected in frozen:
        _require_column_differences(target, expected, partial(_rewrite, pipeline, target.table))


def _rewrite(pipeline: Pipeline, table: Table) -> None:
    pipeline.source.execute(pipeline.workload.rewrite_statements(table))
