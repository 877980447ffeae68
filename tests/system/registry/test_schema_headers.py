"""Confluent's Python client in header mode, in which a record header has the GUID of the schema."""

import hashlib
import json
import unittest
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from system.registry.api import Api
from system.registry.deployment import dev
from system.registry.order_schemas import AVRO, JSON, ORDER, PROTOBUF, parse_lines
from system.registry.sql_api import SqlApi
from system.registry.test_python_client import message_class
from system.support.checks import TIMEOUT, eventually, require, require_equal
from system.support.commands import output_of, succeeded
from system.support.files import EXAMPLES, TIDEMILL, new_directory, write_properties
from system.support.rest import RestClient
from system.support.servers import Server

HEADER_MODE = {"schema.id.serializer": header_schema_id_serializer}
NULLABLE = [{"name": name, "type": ["null", "int"]} for name in "abcd"]
# Its payload starts like the prefix of another schema id.
SPARSE = json.dumps({"type": "record", "name": "Sparse", "fields": [*NULLABLE, {"name": "n", "type": "int"}, {"name": "m", "type": "int"}]})


class SchemaHeaders(unittest.TestCase):
    def setUp(self):
        self.server = dev()
        self.sql = SqlApi(self.server)
        self.client = SchemaRegistryClient({"url": self.server.url})
        self.addCleanup(self.client.close)

    def produce(self, topic, serializer, value, key_serializer=None, key=None):
        headers = []
        payload = serializer(value, SerializationContext(topic, MessageField.VALUE, headers))
        key = key_serializer and key_serializer(key, SerializationContext(topic, MessageField.KEY, headers))
        self.assertIn("__value_schema_id", dict(headers))
        producer = Producer({"bootstrap.servers": self.server.bootstrap})
        producer.produce(topic, payload, key, headers=headers)
        self.assertEqual(producer.flush(TIMEOUT), 0)

    def test_every_format_is_read_by_sql_the_command_line_and_the_rust_serde(self):
        order = message_class(PROTOBUF.old, "shop.Order")
        for schemas, serializer, value in [
            (AVRO, AvroSerializer(self.client, AVRO.old, conf=HEADER_MODE), ORDER),
            (JSON, JSONSerializer(JSON.old, self.client, conf=HEADER_MODE), ORDER),
            (PROTOBUF, ProtobufSerializer(order, self.client, conf=HEADER_MODE), order(**ORDER)),
        ]:
            topic = f"orders_{schemas.extension}"
            self.produce(topic, serializer, value)
            self.assertEqual(parse_lines(succeeded(self.server.run("consume", topic, "--decode", "--raw"))), [ORDER])
            arguments = ["consume", self.server.bootstrap, self.server.url, topic, schemas.type, schemas.file(schemas.old)]
            self.assertIn(ORDER["item"], output_of(EXAMPLES / "orders", *arguments))
            options = f"KAFKA_TOPIC='{topic}', VALUE_FORMAT='{schemas.type.replace('JSON', 'JSON_SR')}'"
            self.sql.execute(f"CREATE STREAM {topic} (id BIGINT, item STRING) WITH ({options});")
            self.assertEqual(self.sql.rows(f"SELECT * FROM {topic};"), [{"ID": ORDER["id"], "ITEM": ORDER["item"]}])
            printed = self.sql.send("POST", "/query", {"ksql": f"PRINT '{topic}' FROM BEGINNING LIMIT 1;"}).text
            self.assertIn('"state":"SHIPPED"', printed)

    def test_the_header_comes_first_and_is_not_copied_to_results(self):
        keys = AvroSerializer(self.client, '"string"', conf=HEADER_MODE)
        values = AvroSerializer(self.client, SPARSE, conf=HEADER_MODE)
        self.produce("sparse", values, dict.fromkeys("abcd") | {"n": 2, "m": 21}, keys, "k")
        self.sql.execute(
            """CREATE TABLE sparse WITH (KAFKA_TOPIC='sparse', FORMAT='AVRO');
            CREATE TABLE copied WITH (KAFKA_TOPIC='copied') AS SELECT rowkey, m FROM sparse;
            CREATE MATERIALIZED VIEW totals AS SELECT rowkey, SUM(n) AS n FROM sparse GROUP BY rowkey;"""
        )
        eventually(lambda: require_equal(self.sql.rows("SELECT * FROM totals;"), [{"ROWKEY": "k", "N": 2}]))
        self.assertIn("a second row", self.sql.statement("INSERT INTO sparse (rowkey, n, m) VALUES ('k', 1, 1);").expect(400).text)
        with Consumer({"bootstrap.servers": self.server.bootstrap, "group.id": "copied"}) as consumer:
            consumer.assign([TopicPartition("copied", 0, 0)])
            (record,) = consumer.consume(1, TIMEOUT)
        self.assertIsNone(record.headers())
        self.assertEqual(AvroDeserializer(self.client)(record.value(), SerializationContext("copied", MessageField.VALUE)), {"M": 21})

    def test_inserts_are_rejected_once_the_producer_changes_to_header_mode(self):
        self.sql.execute(
            """CREATE TABLE changed (k STRING PRIMARY KEY, v INT) WITH (KAFKA_TOPIC='changed', FORMAT='AVRO', PARTITIONS=1);
            INSERT INTO changed VALUES ('a', 1);"""
        )
        keys = AvroSerializer(self.client, '"string"', conf=HEADER_MODE)
        values = AvroSerializer(self.client, self.client.get_latest_version("changed-value").schema, conf=HEADER_MODE)

        def require_rejection():
            self.produce("changed", values, {"V": 2}, keys, "b")
            require("a second row" in self.sql.statement("INSERT INTO changed VALUES ('a', 3);").text, "the insert is accepted")

        eventually(require_rejection)

    def test_a_sink_connector_reads_the_header(self):
        self.produce("sunk", AvroSerializer(self.client, SPARSE, conf=HEADER_MODE), dict.fromkeys("abcd") | {"n": 2, "m": 21})
        files = new_directory("files")
        # The worker of `tidemill dev` has no file connectors.
        properties = {"group.id": "files", **{f"{kind}.storage.topic": f"files-{kind}" for kind in ["config", "offset", "status"]}}
        options = ["--config", write_properties(files / "worker.properties", properties), "--files", files]
        command = [TIDEMILL, "connect", "--listen", "127.0.0.1:0", "--bootstrap-server", self.server.bootstrap, *options]
        with Server("connect", command) as worker:
            config = {
                "connector.class": "FileStreamSink",
                "topics": "sunk",
                "file": "sunk.txt",
                "value.converter": "io.confluent.connect.avro.AvroConverter",
                "value.converter.schema.registry.url": self.server.url,
            }
            RestClient(worker.start().addresses["connect"]).call("PUT", "/connectors/sink/config", config)
            output = files / "sunk.txt"
            eventually(lambda: require_equal(output.exists() and output.read_text(), "Struct{n=2,m=21}\n"))

    def test_the_python_deserializer_finds_the_schema_by_its_guid(self):
        headers = []
        context = SerializationContext("guids", MessageField.VALUE, headers)
        payload = AvroSerializer(self.client, AVRO.old, conf=HEADER_MODE)(ORDER, context)
        with SchemaRegistryClient({"url": self.server.url}) as other:
            self.assertEqual(AvroDeserializer(other)(payload, context), ORDER)

    def test_an_imported_schema_keeps_the_guid_of_its_text(self):
        api = Api(self.server.address)
        text = '{"type": "fixed",  "name": "Imported", "size": 3}'
        guid = str(uuid.UUID(bytes=hashlib.md5(text.encode()).digest()))
        api.fails(40403, "GET", f"/schemas/guids/{guid}")
        api.put("/mode/imported", mode="IMPORT")
        self.assertEqual(api.post("/subjects/imported/versions", {"id": 900, "schema": text})["guid"], guid)
        self.assertIn("Imported", api.get(f"/schemas/guids/{guid}")["schema"])
        self.assertEqual(api.get(f"/schemas/guids/{guid}/ids"), [{"context": ".", "id": 900}])
        self.assertEqual(api.get("/contexts/./subjects/imported/versions"), [1])
        api.purge("/subjects/imported")
        api.fails(40403, "GET", f"/schemas/guids/{guid}")
