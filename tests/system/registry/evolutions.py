"""Generates a type, a changed version of it, and values. The model is the same for Avro, Protobuf and JSON Schema.

A field keeps its number in all versions, and the value of a record maps these numbers to values. No value is false, zero or
empty, so that a lost one differs from it. The branches of a union have values of different Python types.
"""

import copy
import itertools
from dataclasses import dataclass, field

SCALARS = {
    "AVRO": ["boolean", "int", "long", "float", "double", "string", "bytes", "enum"],
    "PROTOBUF": ["boolean", "int", "long", "float", "double", "string", "bytes", "enum"],
    "JSON": ["boolean", "long", "double", "string", "enum"],
}
PROMOTIONS = {
    "AVRO": {"int": ["long", "float", "double"], "long": ["double"], "float": ["double"], "string": ["bytes"], "bytes": ["string"]},
    "PROTOBUF": {"int": ["long"], "string": ["bytes"], "bytes": ["string"]},
    "JSON": {"long": ["double"], "enum": ["string"]},
}


class RecordValue(dict):
    pass


CATEGORIES = {
    "boolean": (bool,),
    **dict.fromkeys(["int", "long", "float", "double"], (int, float)),
    **dict.fromkeys(["string", "bytes", "enum"], (str,)),
    "array": (list,),
    "map": (dict,),
    "record": (RecordValue,),
}


@dataclass
class Type:
    kind: str
    name: str = ""
    element: Type | None = None
    fields: list = field(default_factory=list)
    branches: list = field(default_factory=list)
    symbols: list = field(default_factory=list)

    def branch_of(self, value):
        return next(branch for branch in self.branches if type(value) in CATEGORIES[branch.kind])


@dataclass
class Field:
    number: int
    name: str
    type: Type
    is_nullable: bool = False
    aliases: list = field(default_factory=list)
    oneof: str = ""


class Generator:
    def __init__(self, schema_type, random):
        self.schema_type = schema_type
        self.random = random
        self.numbers = itertools.count(1)

    def name(self, prefix):
        return f"{prefix}{next(self.numbers)}"

    def new_type(self, depth, excluded=()):
        kinds = SCALARS[self.schema_type] + (["record", "record", "array", "map", "union"] if depth else [])
        if self.schema_type == "PROTOBUF":
            excluded = [*excluded, "union"]
        kind = self.random.choice([kind for kind in kinds if kind not in excluded])
        if kind == "record":
            return self.new_record(depth - 1)
        if kind in ("array", "map"):
            # Protobuf cannot nest lists and maps.
            return Type(kind, element=self.new_type(depth - 1, ["array", "map"] if self.schema_type == "PROTOBUF" else []))
        if kind == "union":
            return self.with_branch(self.new_type(depth - 1, ["union"]))
        return Type(kind, self.name("E"), symbols=[self.name("S"), self.name("S")] if kind == "enum" else [])

    def new_record(self, depth):
        record = Type("record", self.name("R"))
        oneofs = [self.name("o"), self.name("o"), "", ""]
        for _ in range(self.random.randint(1, 3)):
            self.add_field(record, depth, self.random.random() < 0.3, self.random.choice(oneofs))
        return record

    def add_field(self, record, depth, is_nullable, oneof=""):
        number = max((known.number for known in record.fields), default=0) + self.random.randint(1, 2)
        added = Field(number, self.name("f"), self.new_type(depth), is_nullable)
        if self.schema_type == "PROTOBUF" and added.type.kind not in ("array", "map"):
            added.oneof = oneof
        record.fields.insert(self.random.randint(0, len(record.fields)), added)

    def with_branch(self, given):
        """Returns a union of the branches of `given`, or of `given` itself, and one more."""
        branches = given.branches or [given]
        taken = {CATEGORIES[branch.kind] for branch in branches}
        if self.schema_type == "JSON" and taken & {(dict,), (RecordValue,)}:
            taken |= {(dict,), (RecordValue,)}
        excluded = [kind for kind, category in CATEGORIES.items() if category in taken]
        if len(branches) < 3:
            branches = [*branches, self.new_type(1, [*excluded, "union"])]
        return Type("union", branches=self.random.sample(branches, len(branches)))

    def evolved(self, record):
        """Returns a version of a record that differs from it."""
        while (changed := self.change(copy.deepcopy(record), may_be_union=False)) == record:
            pass
        return changed

    def sometimes(self):
        return self.random.random() < 0.25

    def change(self, given, may_be_union=True):
        if given.kind == "record":
            self.change_record(given)
        elif given.element:
            given.element = self.change(given.element)
        elif given.branches:
            given.branches = [self.change(branch, may_be_union=False) for branch in given.branches]
        elif self.sometimes() and given.kind in PROMOTIONS[self.schema_type]:
            given.kind = self.random.choice(PROMOTIONS[self.schema_type][given.kind])
        elif self.sometimes() and given.kind == "enum":
            given.symbols.append(self.name("S"))
        return self.with_branch(given) if may_be_union and self.schema_type != "PROTOBUF" and self.sometimes() else given

    def change_record(self, record):
        renamed_oneofs = {known.oneof: self.name("o") for known in record.fields if known.oneof and self.sometimes()}
        for known in record.fields:
            known.type = self.change(known.type)
            known.is_nullable |= self.sometimes()
            known.oneof = renamed_oneofs.get(known.oneof, known.oneof)
            if self.schema_type != "JSON" and self.sometimes():
                known.aliases = [known.name]
                known.name = self.name("f")
            if self.schema_type == "PROTOBUF" and not known.oneof and not known.type.element and self.sometimes():
                known.oneof = self.name("o")
        if self.sometimes():
            self.add_field(record, 1, True, self.random.choice([known.oneof for known in record.fields]))
        if self.schema_type != "JSON" and len(record.fields) > 1 and self.sometimes():
            record.fields.remove(self.random.choice(record.fields))
        if self.sometimes():
            self.random.shuffle(record.fields)

    def value(self, given):
        number = self.random.randint(1, 1_000_000)
        match given.kind:
            case "record":
                return self.record_value(given, RecordValue())
            case "array":
                return [self.value(given.element) for _ in range(self.random.randint(1, 2))]
            case "map":
                return {f"k{number}": self.value(given.element)}
            case "union":
                return self.value(self.random.choice(given.branches))
            case "enum":
                # Protobuf does not write the first symbol.
                return self.random.choice(given.symbols[1:])
            case "string" | "bytes":
                return f"té{number}"
            case "float" | "double":
                return number + 0.5
        return given.kind == "boolean" or number

    def record_value(self, record, value):
        """Fills the fields that `value` lacks."""
        for known in self.random.sample(record.fields, len(record.fields)):
            has_rival = known.oneof and any(other.oneof == known.oneof and value.get(other.number) for other in record.fields)
            if known.number not in value:
                value[known.number] = None if has_rival or (known.is_nullable and self.sometimes()) else self.value(known.type)
        return value

    def carried_over(self, value, newer):
        """Returns a value of an older type as a value of `newer`, which also sets the added fields."""
        if value is None:
            return None
        match newer.kind:
            case "union":
                return self.carried_over(value, newer.branch_of(value))
            case "array":
                return [self.carried_over(element, newer.element) for element in value]
            case "map":
                return {key: self.carried_over(element, newer.element) for key, element in value.items()}
            case "record":
                kept = {known.number: self.carried_over(value[known.number], known.type) for known in newer.fields if known.number in value}
                return self.record_value(newer, RecordValue(kept))
        return value
