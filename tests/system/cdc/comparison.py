"""Compares the rows of a target with the rows that Postgres says it must have."""

from dataclasses import dataclass

Row = dict[str, str]
"""Canonical JSON by column name."""


@dataclass(frozen=True)
class Contents:
    types: dict[str, str]
    rows: list[Row]


@dataclass(frozen=True)
class Difference:
    kind: str
    key: str = ""
    column: str = ""
    expected: str = ""
    actual: str = ""

    def __str__(self) -> str:
        place = " ".join(part for part in (self.kind, self.key, self.column) if part)
        if self.expected == self.actual:
            return place
        pairs = enumerate(zip(self.expected, self.actual, strict=False))
        start = max(0, next((index for index, (left, right) in pairs if left != right), 0) - 50)
        return f"{place}: expected {self.expected[start : start + 120]}, found {self.actual[start : start + 120]}"


def compare(keys: list[str], expected: Contents, actual: Contents) -> list[Difference]:
    def key_of(row: Row) -> str:
        return "(" + ", ".join(row.get(name, "null") for name in keys) + ")"

    differences = [
        Difference("wrong type", "", name, type_, actual.types.get(name, "no column"))
        for name, type_ in expected.types.items()
        if actual.types.get(name) != type_
    ]
    remaining = {key_of(row): row for row in expected.rows}
    assert len(remaining) == len(expected.rows), "the model maps two source keys to one"
    for row in actual.rows:
        key = key_of(row)
        wanted = remaining.pop(key, None)
        if wanted is None:
            differences.append(Difference("extra row", key))
            continue
        for name in sorted(wanted.keys() | row.keys()):
            # A document that was written before a column was added has no such field.
            left = wanted.get(name, "no column")
            right = row.get(name, "null")
            if left != right:
                differences.append(Difference("wrong value", key, name, left, right))
    return differences + [Difference("missing row", key) for key in remaining]
