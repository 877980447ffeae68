"""A blocking Kafka connection that sends any version of any request, encoded from the protocol schemas.

Messages are dictionaries with the schemas' field names. A field that the version lacks is ignored, and an
omitted field has its default. A response has only the tagged fields that were sent.
"""

import functools
import io
import re
import socket
import struct
from dataclasses import dataclass, field
from pathlib import Path

PROTOCOL = Path(__file__).resolve().parents[2] / "broker/protocol"
NUMBERS = {"bool": ">?", "int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "int64": ">q", "float64": ">d"}
EMPTY = {"string": "", "bytes": b"", "records": b"", "uuid": bytes(16)}
ERRORS = {
    int(code): name
    for code, name in re.findall(r"(?m)^ +(-?\d+) \w+ ([A-Z_]+) ", (PROTOCOL / "src/error_code.rs").read_text())
}


def version_range(text):
    if text == "none":
        return range(0)
    first, _, last = text.rstrip("+").partition("-")
    return range(int(first), 1 << 15 if text.endswith("+") else int(last or first) + 1)


@dataclass
class Field:
    """A field, or a whole message. Options are the keyword-value pairs that follow the versions."""

    name: str
    type: str
    versions: range
    options: dict
    fields: list = field(default_factory=list)

    def default(self):
        text = self.options.get("default")
        if text == "null":
            return None
        if self.type in NUMBERS:
            return text == "true" if self.type == "bool" else int(text or 0)
        return [] if self.type.startswith("[]") else EMPTY.get(self.type, {})


@functools.cache
def schema(api):
    """Returns the API's key, request and response."""
    file = PROTOCOL / "schemas" / (re.sub("(?<!^)(?=[A-Z])", "_", api).lower() + ".schema")
    head, *lines = filter(str.strip, file.read_text().splitlines())
    messages, parents, structs = [], {}, {}
    for line in lines:
        depth, words = len(line) - len(line.lstrip()), line.split()
        if words[0] == "struct":
            parents[depth] = structs[words[1]]
        elif depth == 0:
            messages.append(Field(api, api, version_range(words[1]), {"flexible": words[3]}))
            parents[0], structs = messages[-1].fields, {}
        else:
            name, kind, versions, *options = words
            parents[depth] = structs.setdefault(kind.removeprefix("[]"), [])
            options = dict(zip(options[::2], options[1::2], strict=False))
            parents[depth - 2].append(Field(name, kind, version_range(versions), options, parents[depth]))
    return int(head.split()[1]), *messages


def unsigned_varint(value):
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + unsigned_varint(value >> 7)


def read_unsigned_varint(source):
    (byte,) = source.read(1)
    return byte if byte < 0x80 else byte & 0x7F | read_unsigned_varint(source) << 7


def read_number(source, form):
    return struct.unpack(form, source.read(struct.calcsize(form)))[0]


@dataclass
class Codec:
    version: int
    flexible: bool

    def encode(self, item, kind, value):
        if kind in NUMBERS:
            return struct.pack(NUMBERS[kind], value)
        if kind == "uuid":
            return value
        if kind.startswith("[]"):
            return self.length(kind, value) + b"".join(self.encode(item, kind[2:], each) for each in value or [])
        if kind in EMPTY:
            content = value.encode() if isinstance(value, str) else value
            return self.length(kind, content) + (content or b"")
        if item.options.get("null") and not item.type.startswith("[]"):
            return b"\xff" if value is None else b"\1" + self.encode_struct(item, value)
        return self.encode_struct(item, value)

    def length(self, kind, value):
        length = -1 if value is None else len(value)
        return unsigned_varint(length + 1) if self.flexible else struct.pack(">h" if kind == "string" else ">i", length)

    def encode_struct(self, item, values):
        unknown = values.keys() - {each.name for each in item.fields}
        assert not unknown, f"{item.name} has no field {unknown}"
        plain, tagged = [], []
        for each in item.fields:
            if self.version not in each.versions:
                continue
            content = self.encode(each, each.type, values.get(each.name, each.default()))
            if "tag" not in each.options:
                plain.append(content)
            elif each.name in values:
                tagged.append(unsigned_varint(int(each.options["tag"])) + unsigned_varint(len(content)) + content)
        return b"".join([*plain, unsigned_varint(len(tagged)), *tagged] if self.flexible else plain)

    def decode(self, item, kind, source):
        if kind in NUMBERS:
            return read_number(source, NUMBERS[kind])
        if kind == "uuid":
            return source.read(16)
        if kind in EMPTY or kind.startswith("[]"):
            form = ">h" if kind == "string" else ">i"
            length = read_unsigned_varint(source) - 1 if self.flexible else read_number(source, form)
            if length < 0:
                return None
            if kind.startswith("[]"):
                return [self.decode(item, kind[2:], source) for _ in range(length)]
            return source.read(length).decode() if kind == "string" else source.read(length)
        if item.options.get("null") and not item.type.startswith("[]") and read_number(source, ">b") < 0:
            return None
        present = [each for each in item.fields if self.version in each.versions and "tag" not in each.options]
        values = {each.name: self.decode(each, each.type, source) for each in present}
        tags = self.read_tags(source)
        for each in item.fields:
            if content := tags.get(int(each.options.get("tag", -1))):
                values[each.name] = self.decode(each, each.type, io.BytesIO(content))
        return values

    def read_tags(self, source):
        count = read_unsigned_varint(source) if self.flexible else 0
        return {read_unsigned_varint(source): source.read(read_unsigned_varint(source)) for _ in range(count)}


class Connection:
    """A connection to a loopback port, authenticated with SASL/PLAIN."""

    def __init__(self, port, user, password):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.correlation_id = 0
        self.call("SaslHandshake", 1, Mechanism="PLAIN")
        response = self.call("SaslAuthenticate", 2, AuthBytes=f"\0{user}\0{password}".encode())
        assert response["ErrorCode"] == 0, f"{user} cannot authenticate: {response}"

    def close(self):
        self.input.close()
        self.socket.close()

    def call(self, api, version, **fields):
        """Returns the response. Raises ConnectionError if the broker closes the connection instead."""
        key, request, response = schema(api)
        codec = Codec(version, version in version_range(request.options["flexible"]))
        self.correlation_id += 1
        header = struct.pack(">hhih6s", key, version, self.correlation_id, 6, b"matrix") + b"\0" * codec.flexible
        frame = header + codec.encode_struct(request, fields)
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        size = self.input.read(4)
        if len(size) < 4:
            raise ConnectionError(f"the broker closed the connection after {api} v{version}")
        source = io.BytesIO(self.input.read(int.from_bytes(size, "big")))
        assert read_number(source, ">i") == self.correlation_id, f"{api} v{version}: wrong correlation id"
        if api != "ApiVersions":
            codec.read_tags(source)
        values = codec.decode(response, api, source)
        assert not source.read(), f"{api} v{version}: bytes after the response"
        return values


def record_batch(producer_id=-1, producer_epoch=-1, transactional=False):
    """Returns a batch of one record with a null key and an empty value. Its timestamp is NO_TIMESTAMP."""
    sequence = -1 if producer_id < 0 else 0
    covered = struct.pack(">hiqqqhii", 0x10 * transactional, 0, -1, -1, producer_id, producer_epoch, sequence, 1)
    covered += bytes([12, 0, 0, 0, 1, 0, 0])
    crc = 0xFFFFFFFF
    for byte in covered:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return struct.pack(">qiibI", 0, 9 + len(covered), -1, 2, crc ^ 0xFFFFFFFF) + covered
