"""Generates a random Avro schema and a mutation of it."""

import copy
import json
from dataclasses import dataclass, field

PRIMITIVE_DEFAULTS = {
    "null": None,
    "boolean": True,
    "int": -7,
    "long": 1 << 40,
    "float": 1.5,
    "double": -0.25,
    "bytes": "\u00ff\u0000",
    "string": 'a "é"\n',
}
PROMOTIONS = {"int": "long", "long": "float", "float": "double", "string": "bytes", "bytes": "string"}
LOGICAL_TYPES = {
    "int": [{"logicalType": "date"}, {"logicalType": "time-millis"}],
    "long": [{"logicalType": "timestamp-millis"}, {"logicalType": "local-timestamp-micros"}],
    "string": [{"logicalType": "uuid"}, {"connect.name": "custom"}],
    "bytes": [{"logicalType": "decimal", "precision": 9, "scale": scale} for scale in [0, 2]],
    "fixed": [{"logicalType": "decimal", "precision": 2, "scale": 1}],
}
NAMESPACES = ["shop", "shop", "shop.orders", "other", ""]
NAMED = ("record", "enum", "fixed")


@dataclass(eq=False)
class Type:
    kind: str
    name: str = ""
    namespace: str = ""
    aliases: list = field(default_factory=list)
    slots: list = field(default_factory=list)
    symbols: list = field(default_factory=list)
    attributes: dict = field(default_factory=dict)

    @property
    def full_name(self):
        return f"{self.namespace}.{self.name}".lstrip(".") or self.kind


@dataclass(eq=False)
class Slot:
    """The position of a type: the root, a field, a union branch, or the element of an array or a map."""

    type: Type
    name: str = ""
    has_default: bool = False
    attributes: dict = field(default_factory=dict)


def default_value(node, enclosing):
    """Raises RecursionError if the default contains an enclosing record, which Java's parser cannot validate."""
    if node in enclosing:
        raise RecursionError
    if node.kind == "record":
        return {slot.name: default_value(slot.type, (*enclosing, node)) for slot in node.slots}
    if node.kind == "union":
        return default_value(node.slots[0].type, enclosing)
    if node.kind == "enum":
        return node.symbols[0]
    if node.kind == "fixed":
        return "x" * node.attributes["size"]
    return {**PRIMITIVE_DEFAULTS, "array": [], "map": {}}[node.kind]


def branches(union):
    """Flattens nested unions and drops duplicate branches, both of which Avro forbids."""
    found = {}
    for slot in union.slots:
        for node in branches(slot.type) if slot.type.kind == "union" else [slot.type]:
            found.setdefault(node.full_name, node)
    return list(found.values())


class Generator:
    def __init__(self, random):
        self.random = random
        self.count = 0
        self.named = []
        self.enclosing = []

    def pair(self):
        """Returns the texts of a schema and of its mutation."""
        self.named = []
        old = Slot(self.new_type(3, "record" if self.chance(0.85) else None))
        new = copy.deepcopy(old)
        for _ in range(self.random.randint(1, 3)):
            self.mutate(new)
        return [json.dumps(self.to_json(root.type, "", set())) for root in [old, new]]

    def chance(self, probability):
        return self.random.random() < probability

    def new_name(self, prefix):
        self.count += 1
        return f"{prefix}{self.count}"

    def new_field(self, depth):
        attributes = self.random.choice([{}, {}, {"doc": "A field."}, {"order": "descending"}, {"tags": ["a", 1]}])
        return Slot(self.new_type(depth), self.new_name("f"), self.chance(0.5), dict(attributes))

    def new_type(self, depth, kind=None):
        if not kind and self.named and self.chance(0.12):
            nullable = Type("union", slots=[Slot(Type("null")), Slot(self.random.choice(self.named))])
            return self.random.choice([nullable, Type("array", slots=nullable.slots[1:])])
        containers = ["record", "record", "union", "array", "map"] * 2 if depth > 0 else []
        node = Type(kind or self.random.choice([*PRIMITIVE_DEFAULTS, "enum", "enum", "fixed", *containers]))
        if node.kind in LOGICAL_TYPES and self.chance(0.3):
            node.attributes |= self.random.choice(LOGICAL_TYPES[node.kind])
        if node.kind in NAMED:
            node.name = self.new_name("T")
            node.namespace = self.random.choice(NAMESPACES)
            node.aliases = [self.new_name("Old")] if self.chance(0.15) else []
            node.attributes |= {"doc": "A type."} if self.chance(0.2) else {}
            self.named.append(node)
        if node.kind == "record":
            node.slots = [self.new_field(depth - 1) for _ in range(self.random.randint(1, 4))]
        elif node.kind in ("union", "array", "map"):
            count = self.random.randint(1, 4) if node.kind == "union" else 1
            node.slots = [Slot(self.new_type(depth - 1)) for _ in range(count)]
        elif node.kind == "enum":
            node.symbols = [self.new_name("S") for _ in range(self.random.randint(1, 4))]
            node.attributes |= {"default": node.symbols[0]} if self.chance(0.3) else {}
        elif node.kind == "fixed":
            node.attributes["size"] = self.random.choice([2, 4, 16])
        return node

    def mutate(self, root):
        slots = [root]
        seen = set()
        for slot in slots:
            if slot.type not in seen:
                seen.add(slot.type)
                slots.extend(slot.type.slots)
        self.named = [slot.type for slot in slots if slot.type.kind in NAMED]
        slot = self.random.choice(slots)
        kind = slot.type.kind
        mutations = [self.replace_type, self.wrap_in_union]
        mutations += [self.rename_field, self.toggle_default] if slot.name else []
        mutations += [self.rename_type, self.move_type] if kind in NAMED else []
        mutations += [self.add_member, self.remove_member, self.reorder] * 2 if kind in ("record", "union") else []
        mutations += [self.change_symbols] * 4 if kind == "enum" else []
        mutations += [self.resize] * 2 if kind == "fixed" else []
        mutations += [self.promote] * 3 if kind in PROMOTIONS else []
        mutations += [self.change_logical_type] if kind in LOGICAL_TYPES else []
        mutations += [self.unwrap] if kind in ("union", "array", "map") else []
        self.random.choice(mutations)(slot)

    def replace_type(self, slot):
        slot.type = self.new_type(1)

    def wrap_in_union(self, slot):
        slot.type = Type("union", slots=self.random.sample([Slot(slot.type), Slot(self.new_type(0))], 2))

    def unwrap(self, slot):
        slot.type = self.random.choice(slot.type.slots).type

    def promote(self, slot):
        slot.type = Type(PROMOTIONS[slot.type.kind])

    def change_logical_type(self, slot):
        slot.type.attributes |= self.random.choice(LOGICAL_TYPES[slot.type.kind])

    def resize(self, slot):
        slot.type.attributes["size"] += 1

    def toggle_default(self, slot):
        slot.has_default = not slot.has_default

    def rename_field(self, slot):
        slot.attributes |= {"aliases": [slot.name]} if self.chance(0.6) else {}
        slot.name = self.new_name("f")

    def rename_type(self, slot):
        node = slot.type
        node.aliases += self.random.choice([[], [node.name], [node.full_name], [f"wrong.{node.name}"]])
        node.name = self.new_name("T")
        if self.chance(0.3):
            self.move_type(slot)

    def move_type(self, slot):
        slot.type.namespace = self.random.choice(NAMESPACES)

    def add_member(self, slot):
        slot.type.slots.append(self.new_field(1) if slot.type.kind == "record" else Slot(self.new_type(1)))

    def remove_member(self, slot):
        if len(slot.type.slots) > 1:
            slot.type.slots.remove(self.random.choice(slot.type.slots))

    def reorder(self, slot):
        self.random.shuffle(slot.type.slots)

    def change_symbols(self, slot):
        node = slot.type
        node.symbols = (
            node.symbols[:-1] if self.chance(0.5) and node.symbols[1:] else [*node.symbols, self.new_name("S")]
        )
        if self.chance(0.3):
            node.attributes["default"] = node.symbols[0]

    def to_json(self, node, namespace, defined):
        """Defines each named type at its first use, and chooses at random among the spellings of a name."""
        if node.kind == "union":
            return [self.to_json(branch, namespace, defined) for branch in branches(node)]
        if node.kind in ("array", "map"):
            element = self.to_json(node.slots[0].type, namespace, defined)
            return {"type": node.kind, "items" if node.kind == "array" else "values": element}
        if node.kind not in NAMED:
            return {"type": node.kind, **node.attributes} if node.attributes or self.chance(0.1) else node.kind
        is_inherited = node.namespace == namespace and self.chance(0.6)
        if node in defined:
            return node.name if is_inherited else node.full_name
        defined.add(node)
        result = {"type": node.kind, "name": node.name, **node.attributes}
        if not is_inherited:
            is_dotted = node.namespace and self.chance(0.4)
            result |= {"name": node.full_name} if is_dotted else {"namespace": node.namespace}
        result |= {"aliases": node.aliases} if node.aliases else {}
        result |= {"symbols": node.symbols} if node.kind == "enum" else {}
        if node.kind == "record":
            self.enclosing.append(node)
            result["fields"] = [self.field_json(slot, node.namespace, defined) for slot in node.slots]
            self.enclosing.pop()
        return result

    def field_json(self, slot, namespace, defined):
        result = {"name": slot.name, "type": self.to_json(slot.type, namespace, defined), **slot.attributes}
        try:
            return result | ({"default": default_value(slot.type, self.enclosing)} if slot.has_default else {})
        except RecursionError:
            return result
