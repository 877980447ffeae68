"""A sample of SchemaStore's schemas pass their own sample files through SQL whole, or are rejected by name.

`SCHEMA_STORE` is a checkout of github.com/SchemaStore/schemastore; without it, the test fetches one. `ROUNDS` is the size of the
sample (60), and `SEED` its seed. The sample has only schemas with JSON sample files and without references to other files.
Many sample files have properties that their schema does not declare, so the streams set `ADDITIONAL_PROPERTIES`.
"""

import json
import os
import random
import re
import unittest
from decimal import Decimal

from system.registry.api import Api, compact, json_schema
from system.registry.deployment import dev
from system.registry.sql_api import SqlApi, produce_values, with_schema_id
from system.support.checkouts import checkout
from system.support.checks import eventually, require

COMMIT = "3b6446ad8a077bac56f4a4796c0b7fd88927fc8e"
ROUNDS = int(os.environ.get("ROUNDS", "60"))
SEED = int(os.environ.get("SEED", "1"))
OTHERS = "_ADDITIONAL_PROPERTIES"


def candidates(root):
    for folder in sorted((root / "src/test").iterdir()):
        file = root / f"src/schemas/json/{folder.name}.json"
        if file.exists() and any(folder.glob("*.json")) and not re.search(r'"\$ref"\s*:\s*"[^#]', file.read_text()):
            yield file, folder


def lost_paths(found, value, path=""):
    """Returns the paths of the values that a SQL value lacks."""
    if value is None:
        return []
    if isinstance(found, dict) and any(name.startswith("IO.CONFLUENT.") for name in found):
        return lost_paths(next((member for member in found.values() if member is not None), None), value, path)
    if isinstance(found, str) and not isinstance(value, str):
        return [] if json.loads(found) == value else [path]
    if isinstance(value, dict) and isinstance(found, dict):
        others = json.loads(found.get(OTHERS) or "{}")
        members = {name: others[name] if name in others else found.get(name, found.get(name.upper())) for name in value}
        return [lost for name in value for lost in lost_paths(members[name], value[name], f"{path}/{name}")]
    if isinstance(found, dict) and OTHERS in found:
        return lost_paths(found[OTHERS], value, path)
    if isinstance(value, list) and isinstance(found, list) and len(found) == len(value):
        return [lost for pair in zip(found, value, strict=True) for lost in lost_paths(*pair, f"{path}/*")]
    is_number = isinstance(found, int | float | Decimal) and isinstance(value, int | float)
    return [] if found == value or (is_number and float(found) == float(value)) else [path]


class SchemaStore(unittest.TestCase):
    def outcome(self, stream, file, folder):
        """Returns `whole`, or starts with `rejected` or `lost`."""
        server = dev()
        sql = SqlApi(server)
        registered = Api(server.address).send("POST", f"/subjects/{stream}-value/versions", json_schema(json.loads(file.read_text())))
        if registered.status != 200:
            return f"rejected: {registered.json()['message'][:200]}"
        create = f"CREATE STREAM {stream} WITH (KAFKA_TOPIC='{stream}', VALUE_FORMAT='JSON_SR', PARTITIONS=1, ADDITIONAL_PROPERTIES=true{{}});"
        created = sql.statement(create.format(""))
        is_unwrapped = "WRAP_SINGLE_VALUE=false" in created.text
        if is_unwrapped:
            created = sql.statement(create.format(", WRAP_SINGLE_VALUE=false"))
        if created.status != 200:
            return f"rejected: {created.json()['message'][:300]}"
        samples = [json.loads(sample.read_text(encoding="utf-8-sig")) for sample in sorted(folder.glob("*.json"))]
        produce_values(server, stream, [with_schema_id(registered.json()["id"], compact(sample).encode()) for sample in samples])
        rows = sql.rows(f"SELECT * FROM {stream};")
        if len(rows) != len(samples):
            return f"lost {len(samples) - len(rows)} rows"
        sql.execute(f"CREATE STREAM {stream}_copy AS SELECT * FROM {stream};")
        eventually(lambda: require(sql.rows(f"SELECT * FROM {stream}_copy;") == rows, f"the copy of {file.stem} differs"))
        sql.execute("TERMINATE ALL;")
        lost = {path for row, sample in zip(rows, samples, strict=True) for path in lost_paths(row["ROWVAL"] if is_unwrapped else row, sample)}
        return f"lost {sorted(lost)[:5]}" if lost else "whole"

    def test_sample_files_pass_through_sql(self):
        sample = random.Random(SEED).sample(list(candidates(checkout("SCHEMA_STORE", "SchemaStore/schemastore", COMMIT))), ROUNDS)
        outcomes = {file.stem: self.outcome(f"s{number}", file, folder) for number, (file, folder) in enumerate(sample)}
        others = {name: outcome for name, outcome in outcomes.items() if outcome != "whole"}
        report = "\n".join([f"{ROUNDS - len(others)} of {ROUNDS} are whole", *(f"{name}: {outcome}" for name, outcome in others.items())])
        print(report)
        self.assertFalse(any(outcome.startswith("lost") for outcome in others.values()), report)
        self.assertLessEqual(len(others), ROUNDS // 20, report)
