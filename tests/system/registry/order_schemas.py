"""Schemas and records of an order in each schema type. The records have the fields of the `orders` example."""

import functools
import json
import re
import sys
import unittest
from typing import NamedTuple

from system.registry.api import Api
from system.registry.deployment import dev
from system.support.commands import output_of, succeeded
from system.support.files import EXAMPLES, new_directory

ORDER = {
    "id": 2**40 + 1,
    "item": "café ☕",
    "price": 12.5,
    "state": "SHIPPED",
    "tags": ["gift", ""],
    "address": {"city": "Köln", "zip": -50667},
}
# Protobuf does not write any of these values.
ZERO_ORDER = {"id": 0, "item": "", "price": 0.0, "state": "OPEN", "tags": [], "address": {"city": "", "zip": 0}}
NOTED_ORDER = {**ORDER, "note": "fragile"}

AVRO_ADDRESS = {
    "type": "record",
    "name": "Address",
    "namespace": "shop",
    "fields": [{"name": "city", "type": "string"}, {"name": "zip", "type": "int"}],
}
PROTOBUF_HEADER = 'syntax = "proto3";\npackage shop;\n'
PROTOBUF_ADDRESS = "message Address {\n  string city = 1;\n  int32 zip = 2;\n}\n"
JSON_ADDRESS = {
    "type": "object",
    "properties": {"city": {"type": "string"}, "zip": {"type": "integer"}},
    "additionalProperties": False,
}


def avro_order(note=False, item="string", address=AVRO_ADDRESS):
    fields = [
        {"name": "id", "type": "long"},
        {"name": "item", "type": item},
        {"name": "price", "type": "double"},
        {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["OPEN", "SHIPPED"]}},
        {"name": "tags", "type": {"type": "array", "items": "string"}},
        {"name": "address", "type": address},
    ]
    if note:
        fields.append({"name": "note", "type": ["null", "string"], "default": None})
    return json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": fields}, indent=2)


def protobuf_order(note=False, item="string", imports="", address=PROTOBUF_ADDRESS):
    fields = ["int64 id", f"{item} item", "double price", "State state", "repeated string tags", "Address address"]
    if note:
        fields.append("optional string note")
    body = "".join(f"  {field} = {number};\n" for number, field in enumerate(fields, 1))
    state = "enum State {\n  OPEN = 0;\n  SHIPPED = 1;\n}\n"
    return f"{PROTOBUF_HEADER}{imports}message Order {{\n{body}}}\n{address}{state}"


def json_order(note=False, item="string", address=JSON_ADDRESS):
    properties = {
        "id": {"type": "integer"},
        "item": {"type": item},
        "price": {"type": "number"},
        "state": {"enum": ["OPEN", "SHIPPED"]},
        "tags": {"type": "array", "items": {"type": "string"}},
        "address": address,
    }
    if note:
        properties["note"] = {"type": ["null", "string"]}
    schema = {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "shop.Order",
        "type": "object",
        "properties": properties,
        "required": ["id", "item"],
        "additionalProperties": False,
    }
    return json.dumps(schema, indent=2)


class Schemas(NamedTuple):
    """`new` adds the optional field `note` to `old`. `referencing` uses `address` under `reference_name`."""

    type: str
    extension: str
    old: str
    new: str
    incompatible: str
    referencing: str
    reference_name: str
    address: str

    def file(self, text):
        return write_file(f"order.{self.extension}", text)


AVRO = Schemas(
    type="AVRO",
    extension="avsc",
    old=avro_order(),
    new=avro_order(note=True),
    incompatible=avro_order(item="boolean"),
    referencing=avro_order(address="shop.Address"),
    reference_name="shop.Address",
    address=json.dumps(AVRO_ADDRESS),
)
PROTOBUF = Schemas(
    type="PROTOBUF",
    extension="proto",
    old=protobuf_order(),
    new=protobuf_order(note=True),
    incompatible=protobuf_order(item="bool"),
    referencing=protobuf_order(imports='import "address.proto";\n', address=""),
    reference_name="address.proto",
    address=PROTOBUF_HEADER + PROTOBUF_ADDRESS,
)
JSON = Schemas(
    type="JSON",
    extension="json",
    old=json_order(),
    new=json_order(note=True),
    incompatible=json_order(item="boolean"),
    referencing=json_order(address={"$ref": "address.json"}),
    reference_name="address.json",
    address=json.dumps(JSON_ADDRESS),
)


def write_file(name, text):
    path = new_directory("files") / name
    path.write_text(text)
    return path


def json_lines(values):
    return "".join(f"{json.dumps(value)}\n" for value in values)


def parse_lines(text):
    return [json.loads(line) for line in text.splitlines()]


@functools.cache
def protoc(text):
    """Returns a serialized FileDescriptorSet of `text` as order.proto. The text can import address.proto."""
    directory = PROTOBUF.file(text).parent
    (directory / PROTOBUF.reference_name).write_text(PROTOBUF.address)
    output = directory / "descriptors"
    options = [f"--proto_path={directory}", "--include_imports", f"--descriptor_set_out={output}"]
    output_of(sys.executable, "-m", "grpc_tools.protoc", *options, "order.proto")
    return output.read_bytes()


class OrderTestCase(unittest.TestCase):
    """Gives each test its own topic in the shared `tidemill dev`."""

    maxDiff = None
    schemas = AVRO

    def setUp(self):
        self.server = dev()
        self.topic = re.sub(r"\W", "-", self.id())
        self.subject = f"{self.topic}-value"

    def get(self, path):
        return Api(self.server.address).get(path)

    def versions(self, subject=None):
        return self.get(f"/subjects/{subject or self.subject}/versions")

    def tidemill(self, *arguments, stdin=""):
        return succeeded(self.server.run(*arguments, stdin=stdin))

    def produce_with_command(self, values, schema, *options):
        self.tidemill("produce", self.topic, "--schema", schema, *options, stdin=json_lines(values))

    def consume_with_command(self):
        return parse_lines(self.tidemill("consume", self.topic, "--decode", "--raw"))

    def example(self, action, schema, values=()):
        addresses = [self.server.bootstrap, self.server.url]
        arguments = [action, *addresses, self.topic, self.schemas.type, self.schemas.file(schema)]
        return parse_lines(output_of(EXAMPLES / "orders", *arguments, stdin=json_lines(values)))

    def assert_orders(self, actual, expected):
        """Ignores the differences between JSON mappings: a null or absent note, and an int64 as a string."""

        def canonical(order):
            return {"note": None, **order, "id": int(order["id"])}

        self.assertEqual([canonical(order) for order in actual], [canonical(order) for order in expected])
