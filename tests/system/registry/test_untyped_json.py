"""Text that the SQL shell inserts into a `JSON_SR` property without a type."""

import json
import unittest

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

from system.registry.deployment import dev
from system.support.commands import run
from system.support.files import TIDEMILL


class UntypedJson(unittest.TestCase):
    def test_the_shell_warns_when_inserted_text_becomes_a_number(self):
        server = dev()
        with SchemaRegistryClient({"url": server.url}) as client:
            client.register_schema("loose-value", Schema(json.dumps({"type": "object", "properties": {"w": {}}}), "JSON"))

        def errors_of(statement):
            result = run(TIDEMILL, "sql", "--server", server.addresses["sql"], "-e", statement)
            self.assertEqual(result.returncode, 0, result.stderr)
            return result.stderr

        errors_of("CREATE STREAM loose WITH (KAFKA_TOPIC='loose', VALUE_FORMAT='JSON_SR', PARTITIONS=2);")
        self.assertNotIn("warning", errors_of("INSERT INTO loose VALUES ('plain');"))
        self.assertIn("warning: the text of property w is valid JSON", errors_of("INSERT INTO loose VALUES ('123');"))
