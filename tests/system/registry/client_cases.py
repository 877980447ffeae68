"""Test cases that apply to both of Confluent's clients. A subclass supplies the calls to its client."""

import json

from system.registry.order_schemas import (
    AVRO,
    JSON,
    NOTED_ORDER,
    ORDER,
    PROTOBUF,
    PROTOBUF_HEADER,
    ZERO_ORDER,
    protobuf_order,
)

ORDERS = [ORDER, ZERO_ORDER]
SHIPMENT_SCHEMA = f"""{PROTOBUF_HEADER}
import "address.proto";
import "google/protobuf/timestamp.proto";
message Shipment {{
  google.protobuf.Timestamp sent = 1;
  Address destination = 2;
  map<string, int32> weights = 3;
  oneof carrier {{
    string courier = 4;
    int32 locker = 5;
  }}
  bytes label = 6;
}}
"""
SHIPMENT = {
    "sent": "2024-02-29T12:30:00.250Z",
    "destination": ORDER["address"],
    "weights": {"box": 3},
    "locker": 0,
    "label": "AP8=",
}
SEVERAL_MESSAGES = f"""{PROTOBUF_HEADER}
message First {{ string first = 1; }}
message Second {{
  message Other {{ bool other = 1; }}
  message Inner {{ int32 inner = 1; }}
  double second = 1;
}}
"""
# The Python client counts the implicit map entry type in the message index of Inner. The Node.js client does not.
MAP_BEFORE_NESTED = f"""{PROTOBUF_HEADER}
message Outer {{
  map<string, string> labels = 1;
  message Inner {{ int32 inner = 1; }}
}}
"""


class Rejected(Exception):
    """An error response. The arguments are the HTTP status and the error code."""


class Cases:
    """Requires `register`, `produce` and `consume` from the subclass."""

    def assert_rejected(self, status, error_code, function, *arguments, **options):
        with self.assertRaises(Rejected) as raised:
            function(*arguments, **options)
        self.assertEqual(raised.exception.args, (status, error_code))

    def register_address(self):
        """Returns the references of a schema that uses the address. Protobuf serializers choose the same subject."""
        name = self.schemas.reference_name
        self.register(name, self.schemas.address)
        return [{"name": name, "subject": name, "version": 1}]

    def test_evolution(self):
        old = self.register(self.subject, self.schemas.old)
        self.assertEqual(self.register(self.subject, self.schemas.old), old)
        self.assertNotEqual(self.register(self.subject, self.schemas.new), old)
        self.assert_rejected(409, 409, self.register, self.subject, self.schemas.incompatible)
        self.assert_rejected(422, 42201, self.register, self.subject, self.schemas.old[:60])
        self.assertEqual(self.versions(), [1, 2])

    def test_every_reader_reads_every_writer_of_both_versions(self):
        new_orders = [NOTED_ORDER, ZERO_ORDER]
        for schema, orders in [(self.schemas.old, ORDERS), (self.schemas.new, new_orders)]:
            self.produce(orders, schema)
            self.produce_with_command(orders, self.schemas.file(schema))
        # The struct of the example has the fields of the new version.
        self.example("produce", self.schemas.new, new_orders)
        written = ORDERS * 2 + new_orders * 3
        self.assert_orders(self.consume(len(written), self.schemas.new), written)
        self.assert_orders(self.example("consume", self.schemas.new), written)
        self.assert_orders(self.consume_with_command(), written)

    def test_all_writers_share_one_version(self):
        self.produce([ORDER], self.schemas.new)
        self.example("produce", self.schemas.new, [ORDER])
        self.produce_with_command([ORDER], self.schemas.file(self.schemas.new))
        self.assertEqual(self.versions(), [1])

    def test_example_with_old_schema_reads_newer_record(self):
        self.produce([NOTED_ORDER], self.schemas.new)
        orders = self.example("consume", self.schemas.old)
        self.assert_orders([{**order, "note": None} for order in orders], [ORDER])

    def test_use_latest_version(self):
        self.register(self.subject, self.schemas.old)
        latest = self.register(self.subject, self.schemas.new)
        self.assertEqual(self.produce([NOTED_ORDER], self.schemas.new, latest=True), [latest])
        self.assertEqual(self.versions(), [1, 2])
        self.assert_orders(self.consume(1, self.schemas.new, latest=True), [NOTED_ORDER])
        self.assert_orders(self.consume_with_command(), [NOTED_ORDER])

    def test_references(self):
        references = self.register_address()
        [schema_id] = self.produce([ORDER], self.schemas.referencing, references=references)
        self.assertEqual(self.get(f"/schemas/ids/{schema_id}")["references"], references)
        self.assertIn(schema_id, self.get(f"/subjects/{self.schemas.reference_name}/versions/1/referencedby"))
        self.produce_with_command([ZERO_ORDER], "latest")
        self.assert_orders(self.consume(2, self.schemas.referencing, references=references), ORDERS)
        self.assert_orders(self.consume_with_command(), ORDERS)
        self.assert_orders(self.example("consume", self.schemas.old), ORDERS)

    def test_normalize(self):
        first, second = self.equivalent_schemas()
        normalized = self.register(self.subject, first, normalize=True)
        self.assertEqual(self.register(self.subject, second, normalize=True), normalized)
        self.assertEqual(self.versions(), [1])
        plain = f"{self.topic}-plain"
        self.assertNotEqual(self.register(plain, first), self.register(plain, second))


class AvroCases(Cases):
    schemas = AVRO

    def equivalent_schemas(self):
        properties = [("owner", "sales"), ("domain", "shop")]
        return [json.dumps({**json.loads(AVRO.old), **dict(order)}) for order in [properties, properties[::-1]]]


class JsonCases(Cases):
    schemas = JSON

    def equivalent_schemas(self):
        return [JSON.old, json.dumps(dict(reversed(json.loads(JSON.old).items())))]


class ProtobufCases(Cases):
    schemas = PROTOBUF

    def equivalent_schemas(self):
        imports = [f'import "google/protobuf/{name}.proto";\n' for name in ["duration", "timestamp"]]
        return [protobuf_order(imports="".join(order)) for order in [imports, imports[::-1]]]

    def assert_message_crosses(self, schema, message, value):
        """The client and the command line each write the message, and each read both records."""
        self.produce([value], schema, message=message)
        self.produce_with_command([value], "latest", "--message", message)
        self.assertEqual(self.consume(2, schema, message=message), [value, value])
        self.assertEqual(self.consume_with_command(), [value, value])

    def test_second_message(self):
        self.assert_message_crosses(SEVERAL_MESSAGES, "shop.Second", {"second": 1.5})

    def test_nested_message(self):
        self.assert_message_crosses(SEVERAL_MESSAGES, "shop.Second.Inner", {"inner": 7})

    def test_nested_message_after_map_field(self):
        self.assert_message_crosses(MAP_BEFORE_NESTED, "shop.Outer.Inner", {"inner": 7})

    def test_imports_with_timestamp(self):
        self.assert_message_crosses(SHIPMENT_SCHEMA, "shop.Shipment", SHIPMENT)
        references = self.get(f"/subjects/{self.subject}/versions/1")["references"]
        self.assertEqual([reference["name"] for reference in references], ["address.proto"])

    def test_descriptor_matches_registered_text(self):
        schema_id = self.register(self.subject, SHIPMENT_SCHEMA, references=self.register_address())
        self.produce_with_command([SHIPMENT], "latest")
        self.assertEqual(self.produce([SHIPMENT], SHIPMENT_SCHEMA, message="shop.Shipment"), [schema_id])
        self.assertEqual(self.consume(2, SHIPMENT_SCHEMA, message="shop.Shipment"), [SHIPMENT, SHIPMENT])

    def test_serializer_reports_incompatible_schema(self):
        self.register(self.subject, PROTOBUF.incompatible)
        self.assert_rejected(409, 409, self.produce, [ORDER], PROTOBUF.old)
