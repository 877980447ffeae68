"""Confluent's Python client, confluent-kafka, in its default settings."""

import contextlib
import datetime
import decimal
import functools
import json
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    ConfigCompatibilityLevel,
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    SchemaRegistryError,
    ServerConfig,
    record_subject_name_strategy,
    topic_record_subject_name_strategy,
    topic_subject_name_strategy,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    json_format,
    message_factory,
)

from system.registry import client_cases
from system.registry.client_cases import Rejected
from system.registry.deployment import Dev
from system.registry.order_schemas import AVRO, JSON, NOTED_ORDER, ORDER, PROTOBUF, OrderTestCase, protoc
from system.support.checks import TIMEOUT, require


@contextlib.contextmanager
def rejections():
    try:
        yield
    except SchemaRegistryError as error:
        raise Rejected(error.http_status_code, error.error_code) from error


@functools.cache
def message_class(text, name):
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(protoc(text)).file:
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(name))


class PythonTestCase(OrderTestCase):
    def client(self):
        """Returns a new client, so that no answer comes from a cache."""
        client = SchemaRegistryClient({"url": self.server.url})
        self.addCleanup(client.close)
        return client

    def schema(self, text, references=()):
        return Schema(text, self.schemas.type, [SchemaReference(**reference) for reference in references])

    @rejections()
    def register(self, subject, text, references=(), normalize=False):
        return self.client().register_schema(subject, self.schema(text, references), normalize)

    @rejections()
    def produce(self, values, text, references=(), message="shop.Order", latest=False, settings=None):
        """Returns the schema id of each record."""
        if latest:
            settings = {"auto.register.schemas": False, "use.latest.version": True}
        serialize = self.serializer(self.schema(text, references), message, settings)
        payloads = [serialize(value, SerializationContext(self.topic, MessageField.VALUE)) for value in values]
        producer = Producer({"bootstrap.servers": self.server.bootstrap})
        for payload in payloads:
            producer.produce(self.topic, payload)
        self.assertEqual(producer.flush(TIMEOUT), 0)
        return [int.from_bytes(payload[1:5], "big") for payload in payloads]

    def consume(self, count, text, references=(), message="shop.Order", latest=False):
        settings = {"use.latest.version": True} if latest else None
        deserialize = self.deserializer(self.schema(text, references), message, settings)
        with Consumer({"bootstrap.servers": self.server.bootstrap, "group.id": self.topic}) as consumer:
            consumer.assign([TopicPartition(self.topic, 0, 0)])
            records = consumer.consume(count, TIMEOUT)
        require(not any(record.error() for record in records), "the consumer returned an error")
        return [deserialize(record.value(), SerializationContext(self.topic, MessageField.VALUE)) for record in records]


class SerializerCases:
    def test_subject_name_strategies(self):
        # The subject of the record strategy is global, so each schema type needs its own record name.
        package = f"shop_{self.schemas.extension}"
        text = self.schemas.old.replace("shop", package)
        name = f"{package}.Order"
        strategies = {
            self.subject: topic_subject_name_strategy,
            name: record_subject_name_strategy,
            f"{self.topic}-{name}": topic_record_subject_name_strategy,
        }
        for subject, strategy in strategies.items():
            ids = self.produce([ORDER], text, message=name, settings={"subject.name.strategy": strategy})
            self.assertEqual(ids, [self.get(f"/subjects/{subject}/versions/1")["id"]])
        self.assert_orders(self.consume(3, text, message=name), [ORDER] * 3)
        self.assert_orders(self.consume_with_command(), [ORDER] * 3)

    def test_lookup_without_auto_registration(self):
        settings = {"auto.register.schemas": False}
        self.assert_rejected(404, 40401, self.produce, [ORDER], self.schemas.old, settings=settings)
        schema_id = self.register(self.subject, self.schemas.old)
        self.assertEqual(self.produce([ORDER], self.schemas.old, settings=settings), [schema_id])
        self.assert_rejected(404, 40403, self.produce, [ORDER], self.schemas.new, settings=settings)

    def test_serializer_normalizes(self):
        first, second = self.equivalent_schemas()
        schema_id = self.register(self.subject, first, normalize=True)
        self.assertEqual(self.produce([ORDER], second, settings={"normalize.schemas": True}), [schema_id])


class ProjectionCases:
    def test_old_reader_drops_new_field(self):
        self.example("produce", self.schemas.new, [NOTED_ORDER])
        self.produce_with_command([NOTED_ORDER], "latest")
        self.assert_orders(self.consume(2, self.schemas.old), [ORDER, ORDER])


class AvroTest(client_cases.AvroCases, SerializerCases, ProjectionCases, PythonTestCase):
    def serializer(self, schema, _message, settings):
        return AvroSerializer(self.client(), schema, conf=settings)

    def deserializer(self, schema, _message, settings):
        return AvroDeserializer(self.client(), schema, conf=settings)

    def test_logical_types(self):
        types = {
            "amount": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
            "day": {"type": "int", "logicalType": "date"},
            "time": {"type": "long", "logicalType": "timestamp-millis"},
            "token": {"type": "string", "logicalType": "uuid"},
            "raw": "bytes",
            "counts": {"type": "map", "values": ["null", "long", "string"]},
        }
        fields = [{"name": name, "type": field_type} for name, field_type in types.items()]
        text = json.dumps({"type": "record", "name": "Payment", "fields": fields})
        payment = {
            "amount": decimal.Decimal("-1234.50"),
            "day": datetime.date(2024, 2, 29),
            "time": datetime.datetime(2024, 2, 29, 12, 30, 0, 250000, datetime.UTC),
            "token": uuid.UUID(int=7),
            "raw": b"\x00\xff",
            "counts": {"none": None, "number": 1, "text": "one"},
        }
        self.produce([payment], text)
        self.produce_with_command(self.consume_with_command(), "latest")
        self.assertEqual(self.consume(2, text), [payment, payment])


class JsonTest(client_cases.JsonCases, SerializerCases, PythonTestCase):
    def serializer(self, schema, _message, settings):
        return JSONSerializer(schema, self.client(), conf=settings)

    def deserializer(self, schema, _message, settings):
        return JSONDeserializer(schema, schema_registry_client=self.client(), conf=settings)


class ProtobufTest(client_cases.ProtobufCases, SerializerCases, ProjectionCases, PythonTestCase):
    def serializer(self, schema, message, settings):
        message_type = message_class(schema.schema_str, message)
        serialize = ProtobufSerializer(message_type, self.client(), settings)
        return lambda value, context: serialize(json_format.ParseDict(value, message_type()), context)

    def deserializer(self, schema, message, settings):
        deserialize = ProtobufDeserializer(message_class(schema.schema_str, message), settings, self.client())
        return lambda payload, context: json_format.MessageToDict(
            deserialize(payload, context), always_print_fields_with_no_presence=True
        )


class AdminTest(PythonTestCase):
    def setUp(self):
        super().setUp()
        # The lists and the global settings must not depend on other tests.
        self.server = self.enterContext(Dev()).start()
        self.old = Schema(AVRO.old, "AVRO")
        self.new = Schema(AVRO.new, "AVRO")
        self.ids = [self.client().register_schema("orders", schema) for schema in [self.old, self.new]]

    def assert_error(self, error_code, function, *arguments):
        with self.assertRaises(SchemaRegistryError) as raised:
            function(*arguments)
        self.assertEqual(raised.exception.error_code, error_code)

    def test_reads(self):
        client = self.client
        self.assertEqual(client().register_schema_full_response("copies", self.old).schema_id, self.ids[0])
        self.assertCountEqual(client().get_schema_types(), [AVRO.type, JSON.type, PROTOBUF.type])
        self.assertEqual(client().get_contexts(), ["."])
        self.assertEqual(client().get_subjects(), ["copies", "orders"])
        self.assertEqual(client().get_subjects(subject_prefix="ord"), ["orders"])
        self.assertEqual(client().get_subjects(offset=1, limit=1), ["orders"])
        self.assertEqual(client().get_versions("orders"), [1, 2])
        self.assertEqual(client().get_version("orders", 1).schema_id, self.ids[0])
        self.assertEqual(client().get_latest_version("orders").schema_id, self.ids[1])
        self.assertEqual(client().lookup_schema("orders", self.new).version, 2)
        self.assertEqual(json.loads(client().get_schema(self.ids[0]).schema_str)["name"], "Order")
        self.assertCountEqual(client().get_subjects_by_schema_id(self.ids[0]), ["copies", "orders"])
        versions = client().get_schema_versions(self.ids[1])
        self.assertEqual([(version.subject, version.version) for version in versions], [("orders", 2)])
        self.assertEqual(client().get_referenced_by("orders", 1), [])
        self.assert_error(40401, client().get_versions, "absent")
        self.assert_error(40402, client().get_version, "orders", 3)
        self.assert_error(40403, client().get_schema, 99)

    def test_subject_with_reserved_characters(self):
        subject = "shop/orders ü+%?#.proto"
        self.client().register_schema(subject, self.old)
        self.assertIn(subject, self.client().get_subjects())
        self.assertEqual(self.client().get_latest_version(subject).subject, subject)
        self.assertEqual(self.client().delete_subject(subject), [1])

    def test_compatibility(self):
        client = self.client()
        incompatible = Schema(AVRO.incompatible, "AVRO")
        self.assertTrue(client.test_compatibility("orders", self.old))
        self.assertFalse(client.test_compatibility("orders", incompatible, 1, verbose=True))
        self.assertTrue(client.test_compatibility_all_versions("orders", self.new))
        self.assertFalse(client.test_compatibility_all_versions("orders", incompatible))
        client.set_compatibility(level="FULL")
        client.set_compatibility("orders", "NONE")
        self.assertEqual([client.get_compatibility(), client.get_compatibility("orders")], ["FULL", "NONE"])
        self.assertTrue(client.test_compatibility("orders", incompatible))
        self.assert_error(42203, client.set_compatibility, "orders", "SIDEWAYS")

    def test_config(self):
        client = self.client()
        forward = ConfigCompatibilityLevel.FORWARD
        self.assertEqual(client.get_config().compatibility_level, ConfigCompatibilityLevel.BACKWARD)
        client.set_config("orders", ServerConfig(compatibility=forward))
        self.assertEqual(client.get_config("orders").compatibility_level, forward)
        self.assertEqual(client.delete_config("orders").compatibility_level, forward)
        self.assert_error(40408, client.get_config, "orders")

    def test_modes(self):
        client = self.client()
        self.assertEqual(client.get_global_mode(), "READWRITE")
        self.assertEqual(client.update_mode("orders", "READONLY"), "READONLY")
        self.assertEqual(client.get_mode("orders"), "READONLY")
        self.assert_error(42205, client.delete_version, "orders", 1)
        self.assertEqual(client.delete_mode("orders"), "READONLY")
        self.assertEqual(client.delete_version("orders", 1), 1)
        self.assertEqual(client.update_global_mode("READONLY"), "READONLY")
        self.assert_error(42205, client.register_schema, "copies", self.old)

    def test_deletion(self):
        client = self.client
        self.assertEqual(client().delete_version("orders", 1), 1)
        self.assertEqual(client().get_versions("orders"), [2])
        self.assertEqual(client().get_versions("orders", deleted=True), [1, 2])
        self.assertEqual(client().get_version("orders", 1, deleted=True).schema_id, self.ids[0])
        self.assertEqual(client().delete_version("orders", 1, permanent=True), 1)
        self.assertEqual(client().delete_subject("orders"), [2])
        self.assertEqual([client().get_subjects(), client().get_subjects(deleted=True)], [[], ["orders"]])
        self.assertEqual(client().delete_subject("orders", permanent=True), [2])
        self.assert_error(40403, client().get_schema, self.ids[1])
