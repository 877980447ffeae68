"""Confluent's Node.js client, @confluentinc/schemaregistry, with kafkajs as the Kafka client."""

import base64
import functools
import json
from pathlib import Path

from system.registry import client_cases
from system.registry.client_cases import Rejected
from system.registry.deployment import Dev
from system.registry.order_schemas import AVRO, ORDER, PROTOBUF, OrderTestCase, protoc
from system.support.checks import require
from system.support.servers import Agent
from system.support.tools import node_modules

AUTO_REGISTER = {"autoRegisterSchemas": True}


@functools.cache
def agent():
    command = ["node", "--no-warnings", Path(__file__).with_name("agent.js")]
    return Agent("node-client", command, environment={"NODE_PATH": node_modules()})


class NodeTestCase(OrderTestCase):
    def ask(self, action, **request):
        context = {"url": self.server.url, "bootstrap": self.server.bootstrap, "topic": self.topic}
        response = agent().request({"action": action, "type": self.schemas.type, **context, **request})
        if "errorCode" in response:
            raise Rejected(response["status"], response["errorCode"])
        require("error" not in response, response.get("error"))
        return response["result"]

    def call(self, method, *arguments):
        return self.ask("call", method=method, args=arguments)

    def register(self, subject, text, references=(), normalize=False):
        schema = {"schemaType": self.schemas.type, "schema": text, "references": references}
        return self.call("register", subject, schema, normalize)

    def produce(self, values, text, references=(), latest=False):
        """Returns the schema id of each record. The Avro and JSON serializers do not take a schema as an argument."""
        if not latest:
            self.register(self.subject, text, references)
        return self.ask("produce", values=values, settings={"useLatestVersion": True})

    def consume(self, count, _text=None, references=(), message=None, latest=False):
        """The deserializers take the writer's schema, references and message type from the registry."""
        return self.ask("consume", count=count, settings={"useLatestVersion": latest})

    def assert_strategies(self, record_name, produce):
        subjects = {"TOPIC": self.subject, "RECORD": record_name, "TOPIC_RECORD": f"{self.topic}-{record_name}"}
        for strategy, subject in subjects.items():
            ids = produce({**AUTO_REGISTER, "subjectNameStrategyType": strategy})
            self.assertEqual(ids, [self.get(f"/subjects/{subject}/versions/1")["id"]])


class InferredSchemaCases:
    def test_schema_inferred_from_value(self):
        # The Avro serializer infers float for an integer that exceeds 32 bits.
        order = {**ORDER, "id": 7}
        self.ask("produce", values=[order], settings=AUTO_REGISTER)
        self.produce_with_command([order], "latest")
        self.assertEqual(self.consume(2), [order, order])
        self.assertEqual(self.consume_with_command(), [order, order])


class AvroTest(client_cases.AvroCases, InferredSchemaCases, NodeTestCase):
    def test_subject_name_strategies(self):
        value = {"item": "tea"}
        self.assert_strategies("Record1", lambda settings: self.ask("produce", values=[value], settings=settings))
        self.assertEqual(self.consume_with_command(), [value] * 3)


class JsonTest(client_cases.JsonCases, InferredSchemaCases, NodeTestCase):
    """The record name strategies need a title, which the schemas that this serializer infers do not have."""


class ProtobufTest(client_cases.ProtobufCases, NodeTestCase):
    def produce(self, values, text, references=(), latest=False, message="shop.Order", settings=AUTO_REGISTER):
        """The serializer registers the imports itself."""
        descriptors = base64.b64encode(protoc(text)).decode()
        settings = {"useLatestVersion": True} if latest else settings
        return self.ask("produce", values=values, settings=settings, descriptors=descriptors, message=message)

    def test_nested_message_after_map_field(self):
        """This client does not count the entries of maps in message indexes, and cannot read records that do."""
        self.produce([{"inner": 7}], client_cases.MAP_BEFORE_NESTED, message="shop.Outer.Inner")
        self.assertEqual(self.consume_with_command(), [{"inner": 7}])

    def test_subject_name_strategies(self):
        self.assert_strategies("shop.Order", lambda settings: self.produce([ORDER], PROTOBUF.old, settings=settings))
        self.assert_orders(self.consume_with_command(), [ORDER] * 3)


class AdminTest(NodeTestCase):
    def setUp(self):
        super().setUp()
        # The lists and the global settings must not depend on other tests.
        self.server = self.enterContext(Dev()).start()
        self.ids = [self.register("orders", text) for text in [AVRO.old, AVRO.new]]

    def test_reads(self):
        new = {"schema": AVRO.new}
        self.assertEqual(self.call("getAllSubjects"), ["orders"])
        self.assertEqual(self.call("getAllVersions", "orders"), [1, 2])
        self.assertEqual(self.call("getId", "orders", new, False), self.ids[1])
        self.assertEqual(self.call("getVersion", "orders", new, False, False), 2)
        self.assertEqual(self.call("getLatestSchemaMetadata", "orders")["id"], self.ids[1])
        self.assertEqual(self.call("getSchemaMetadata", "orders", 1, False)["id"], self.ids[0])
        self.assertEqual(json.loads(self.call("getBySubjectAndId", "orders", self.ids[0])["schema"])["name"], "Order")

    def test_compatibility(self):
        old = {"schema": AVRO.old}
        incompatible = {"schema": AVRO.incompatible}
        self.assertIs(self.call("testSubjectCompatibility", "orders", old), True)
        self.assertIs(self.call("testSubjectCompatibility", "orders", incompatible), False)
        self.assertIs(self.call("testCompatibility", "orders", 1, incompatible), False)
        self.assertEqual(self.call("updateDefaultCompatibility", "FULL"), "FULL")
        self.assertEqual(self.call("updateCompatibility", "orders", "NONE"), "NONE")
        self.assertEqual(self.call("getDefaultCompatibility"), "FULL")
        self.assertEqual(self.call("getCompatibility", "orders"), "NONE")
        self.assertIs(self.call("testCompatibility", "orders", 1, incompatible), True)

    def test_config(self):
        self.call("updateDefaultConfig", {"compatibility": "FORWARD"})
        self.call("updateConfig", "orders", {"compatibility": "FULL", "normalize": True})
        self.assertEqual(self.call("getDefaultConfig")["compatibilityLevel"], "FORWARD")
        self.assertEqual(self.call("getConfig", "orders"), {"compatibilityLevel": "FULL", "normalize": True})

    def test_deletion(self):
        for permanent in [False, True]:
            self.assertEqual(self.call("deleteSubjectVersion", "orders", 1, permanent), 1)
        for permanent in [False, True]:
            self.assertEqual(self.call("deleteSubject", "orders", permanent), [2])
        self.assertEqual(self.call("getAllSubjects"), [])
