"""`tidemill schema`, `produce --schema` and `consume --decode`."""

import json

from confluent_kafka import Producer

from system.registry.order_schemas import (
    AVRO,
    JSON,
    NOTED_ORDER,
    ORDER,
    PROTOBUF,
    ZERO_ORDER,
    OrderTestCase,
    json_lines,
    parse_lines,
    write_file,
)
from system.support.checks import TIMEOUT
from system.support.commands import run
from system.support.files import TIDEMILL
from system.support.ports import free_port


class CommandTestCase(OrderTestCase):
    def schema_json(self, *arguments, stdin=""):
        return json.loads(self.tidemill("schema", *arguments, "--output", "json", stdin=stdin))

    def register(self, text, *options, subject=None):
        [row] = self.schema_json("register", subject or self.subject, self.schemas.file(text), *options)
        return row

    def assert_fails(self, result, *messages, code=1):
        self.assertEqual(result.returncode, code, result.stderr)
        for message in messages:
            self.assertIn(message, result.stderr)


class SchemaTypeCases:
    def test_register_and_list(self):
        rows = [self.register(text) for text in [self.schemas.old, self.schemas.new]]
        self.assertEqual([(row["version"], row["type"]) for row in rows], [(n, self.schemas.type) for n in [1, 2]])
        self.assertEqual(self.register(self.schemas.old), rows[0])
        self.assertEqual(self.schema_json("list", self.subject), rows)
        self.assertEqual([row for row in self.schema_json("list") if row["subject"] == self.subject], rows[1:])

    def test_get(self):
        old, new = [self.register(text) for text in [self.schemas.old, self.schemas.new]]
        text = self.tidemill("schema", "get", self.subject, 1)
        self.assertEqual(self.tidemill("schema", "get", "--id", old["id"]), text)
        self.assertEqual(self.schema_json("register", self.subject, "-", stdin=text), [old])
        self.assertEqual(self.schema_json("get", self.subject)["id"], new["id"])
        self.assertEqual(self.schema_json("get", "--id", old["id"]).get("id"), old["id"])

    def test_check_and_rejected_registration(self):
        self.register(self.schemas.old)
        file = self.schemas.file(self.schemas.new)
        self.assertEqual(self.tidemill("schema", "check", self.subject, file), "compatible\n")
        file = self.schemas.file(self.schemas.incompatible)
        result = self.server.run("schema", "check", self.subject, file)
        self.assertEqual(result.returncode, 1)
        self.assertRegex(result.stdout, r"^incompatible\n  field (Order\.)?item: ")
        self.assert_fails(self.server.run("schema", "register", self.subject, file), "item", "BACKWARD")
        self.assertEqual(self.versions(), [1])

    def test_syntax_error_names_line(self):
        lines = self.schemas.old.splitlines()
        lines[3] = "  ?"
        result = self.server.run("schema", "register", self.subject, self.schemas.file("\n".join(lines)))
        self.assert_fails(result, "line 4")

    def test_file_with_byte_order_mark_and_crlf(self):
        row = self.register(self.schemas.old)
        self.assertEqual(self.register("\ufeff" + self.schemas.old.replace("\n", "\r\n")), row)

    def test_diff(self):
        self.register(self.schemas.old)
        self.register(self.schemas.new)
        self.assertRegex(self.tidemill("schema", "diff", self.subject), r"(?m)^\+ .*note")
        self.assertRegex(self.tidemill("schema", "diff", self.subject, 2, 1), r"(?m)^- .*note")
        self.assertEqual(self.tidemill("schema", "diff", self.subject, 1, 1), "")

    def test_references(self):
        name = self.schemas.reference_name
        address = f"{self.topic}-address"
        self.register(self.schemas.address, subject=address)
        file = self.schemas.file(self.schemas.referencing)
        self.assert_fails(self.server.run("schema", "register", self.subject, file), name)
        self.register(self.schemas.referencing, "--reference", f"{name}={address}")
        references = self.schema_json("get", self.subject)["references"]
        self.assertEqual(references, [{"name": name, "subject": address, "version": 1}])
        self.produce_with_command([ORDER], "latest")
        self.assertEqual(self.consume_with_command(), [ORDER])
        self.assert_fails(self.server.run("schema", "delete", address), "42206")

    def test_produce_with_file_id_and_latest(self):
        self.produce_with_command([ORDER], self.schemas.file(self.schemas.old))
        self.register(self.schemas.new)
        self.produce_with_command([NOTED_ORDER], "latest")
        self.produce_with_command([ZERO_ORDER], self.schema_json("get", self.subject, 1)["id"])
        self.assertEqual(self.consume_with_command(), [ORDER, NOTED_ORDER, ZERO_ORDER])

    def test_key_and_tombstone(self):
        key = ORDER["address"]
        options = ["--key", json.dumps(key), "--key-schema", self.schemas.file(self.schemas.address)]
        self.produce_with_command([ORDER], self.schemas.file(self.schemas.old), *options)
        self.tidemill("produce", self.topic, "--tombstone", "--schema", "latest", *options)
        records = parse_lines(self.tidemill("consume", self.topic, "--decode", "--decode-keys", "--output", "jsonl"))
        self.assertEqual([(record["key"], record["value"]) for record in records], [(key, ORDER), (key, None)])
        self.assertEqual(self.versions(f"{self.topic}-key"), [1])

    def produce_after_valid_line(self, line):
        file = self.schemas.file(self.schemas.old)
        result = self.server.run("produce", self.topic, "--schema", file, stdin=json_lines([ORDER]) + line)
        self.assertEqual(self.consume_with_command(), [ORDER])
        return result

    def test_mismatch_names_line_and_field(self):
        line = json.dumps({**ORDER, "address": {"city": "Bonn", "zip": "none"}})
        self.assert_fails(self.produce_after_valid_line(line), "line 2:", "zip")

    def test_unknown_field_names_line_and_field(self):
        self.assert_fails(self.produce_after_valid_line(json.dumps({**ORDER, "colour": "red"})), "line 2:", "colour")

    def test_invalid_json_names_line(self):
        self.assert_fails(self.produce_after_valid_line('{"id": '), "line 2:", "not JSON")

    def test_undecodable_records_name_topic_partition_and_offset(self):
        header = b"\0" + self.register(self.schemas.old)["id"].to_bytes(4, "big")
        truncated = {"AVRO": b"\x02\x10te", "PROTOBUF": b"\x00\x12\x08te", "JSON": b'{"id": 1, "item": "te'}
        reasons = {
            b"\0" + (999999).to_bytes(4, "big") + b"\0": "999999",
            b"plain text": "magic byte",
            header[:3]: "",
            header + truncated[self.schemas.type]: "",
        }
        producer = Producer({"bootstrap.servers": self.server.bootstrap})
        for payload in reasons:
            producer.produce(self.topic, payload)
        self.assertEqual(producer.flush(TIMEOUT), 0)
        self.produce_with_command([ORDER], "latest")
        result = self.server.run("consume", self.topic, "--decode", "--output", "jsonl")
        self.assertEqual(result.returncode, 1)
        for offset, reason in enumerate(reasons.values()):
            self.assertRegex(result.stderr, f"offset {offset} of {self.topic}-0: .*{reason}")
        self.assertEqual(parse_lines(result.stdout)[len(reasons)]["value"], ORDER)


class AvroTest(SchemaTypeCases, CommandTestCase):
    schemas = AVRO


class ProtobufTest(SchemaTypeCases, CommandTestCase):
    schemas = PROTOBUF

    def test_unknown_message_lists_messages(self):
        options = ["--schema", PROTOBUF.file(PROTOBUF.old), "--message", "Invoice", "--value", "{}"]
        self.assert_fails(self.server.run("produce", self.topic, *options), "Invoice", "shop.Order")


class JsonTest(SchemaTypeCases, CommandTestCase):
    schemas = JSON


class SubjectTest(CommandTestCase):
    def test_compatibility(self):
        self.register(AVRO.old)
        self.assertEqual(self.tidemill("schema", "compatibility", self.subject), "BACKWARD\n")
        self.assertEqual(self.tidemill("schema", "compatibility", self.subject, "--set", "none"), "NONE\n")
        self.assertEqual(self.tidemill("schema", "compatibility"), "BACKWARD\n")
        self.assertEqual(self.register(AVRO.incompatible)["version"], 2)
        result = self.server.run("schema", "compatibility", self.subject, "--set", "sideways")
        self.assert_fails(result, "sideways", "FULL_TRANSITIVE", code=2)

    def test_records_stay_readable_until_permanent_deletion(self):
        # Another subject with the same schema would keep the id alive.
        old, new = [text.replace('"Order"', '"DeletedOrder"') for text in [AVRO.old, AVRO.new]]
        self.produce_with_command([ORDER], AVRO.file(old))
        self.register(new)
        self.tidemill("schema", "delete", self.subject, 1)
        self.assertEqual(self.versions(), [2])
        self.tidemill("schema", "delete", self.subject)
        self.assertNotIn(self.subject, self.get("/subjects"))
        self.assertEqual(self.consume_with_command(), [ORDER])
        self.tidemill("schema", "delete", self.subject, "--permanent")
        self.assert_fails(self.server.run("consume", self.topic, "--decode"), "no schema with id")

    def test_avro_schema_in_json_file(self):
        [row] = self.schema_json("register", self.subject, write_file("order.json", AVRO.old))
        self.assertEqual(row["type"], "AVRO")

    def test_invalid_json_file_is_not_parsed_as_protobuf(self):
        file = JSON.file(f"// An order.\n{JSON.old}")
        self.assert_fails(self.server.run("schema", "register", self.subject, file), "JSON", "line 1")

    def test_unknown_names(self):
        self.register(AVRO.old)
        cases = [
            (["schema", "list", "absent"], "absent"),
            (["schema", "get", "absent"], "absent"),
            (["schema", "diff", "absent"], "absent"),
            (["schema", "delete", "absent"], "absent"),
            (["schema", "get", self.subject, 9], "Version 9"),
            (["schema", "get", "--id", 999999], "999999"),
            (["schema", "register", self.subject, "absent.avsc"], "absent.avsc"),
            (["produce", "absent", "--schema", "latest", "--value", "{}"], "absent-value"),
            (["produce", self.topic, "--schema", 999999, "--value", "{}"], "999999"),
        ]
        for arguments, message in cases:
            with self.subTest(arguments):
                self.assert_fails(self.server.run(*arguments), message)

    def test_unreachable_registry_names_address(self):
        address = f"127.0.0.1:{free_port()}"
        self.assert_fails(run(TIDEMILL, "schema", "list", "--registry-url", f"http://{address}"), address)
