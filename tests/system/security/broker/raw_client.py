"""A blocking Kafka connection that sends any version of any request, encoded from the protocol schemas.

Messages are dictionaries with the schemas' field names. A field that the version lacks is ignored, and an
omitted field has its default. A response has only the tagged fields that were sent.
"""

import contextlib
import functools
import io
import re
import socket
import struct
from dataclasses import dataclass, field

import crc32c

from system.support.checks import TIMEOUT
from system.support.files import ROOT

PROTOCOL = ROOT / "broker/protocol"
NUMBERS = {"bool": ">?", "int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "int64": ">q", "float64": ">d"}
EMPTY = {"string": "", "bytes": b"", "records": b"", "uuid": bytes(16)}
# These two APIs share a schema file that does not have their keys.
RAFT_VOTER_KEYS = {"AddRaftVoter": 80, "RemoveRaftVoter": 81}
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


def schema_text(api):
    if api not in RAFT_VOTER_KEYS:
        return (PROTOCOL / "schemas" / (re.sub("(?<!^)(?=[A-Z])", "_", api).lower() + ".schema")).read_text()
    definitions = dict(re.findall(r"(?m)^data (\w+) (.*\n(?: .*\n)*)", (PROTOCOL / "schemas/raft_voter.schema").read_text()))
    return f"api {RAFT_VOTER_KEYS[api]}\nrequest {definitions[f'{api}Request']}response {definitions['RaftVoterResponse']}"


@functools.cache
def schema(api):
    """Returns the API's key, request and response."""
    head, *lines = filter(str.strip, schema_text(api).splitlines())
    messages = []
    parents = {}
    structs = {}
    for line in lines:
        depth = len(line) - len(line.lstrip())
        words = line.split()
        if words[0] == "struct":
            parents[depth] = structs.setdefault(words[1], [])
        elif depth == 0:
            messages.append(Field(api, api, version_range(words[1]), {"flexible": words[3]}))
            parents[0] = messages[-1].fields
            structs = {}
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
        plain = []
        tagged = []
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
    """A connection to a loopback port. Reading raises ConnectionError if the broker has closed the connection."""

    def __init__(self, port, timeout=TIMEOUT):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.correlation_id = 0

    def __enter__(self):
        return self

    def __exit__(self, *_exception):
        self.close()

    def close(self):
        self.socket.close()

    def send_bytes(self, content):
        # If the broker has closed the connection, the next read reports it.
        with contextlib.suppress(ConnectionError):
            self.socket.sendall(content)

    def send(self, api, version, **fields):
        key, request, _ = schema(api)
        codec = codec_of(api, version)
        self.correlation_id += 1
        header = struct.pack(">hhih6s", key, version, self.correlation_id, 6, b"matrix") + b"\0" * codec.flexible
        frame = header + codec.encode_struct(request, fields)
        self.send_bytes(struct.pack(">i", len(frame)) + frame)

    def _read(self, size):
        content = b""
        while len(content) < size:
            part = self.socket.recv(min(size - len(content), 1 << 20))
            if not part:
                raise ConnectionError("the broker closed the connection")
            content += part
        return content

    def receive_frame(self):
        return self._read(int.from_bytes(self._read(4), "big"))

    def call(self, api, version, **fields):
        self.send(api, version, **fields)
        source = io.BytesIO(self.receive_frame())
        assert read_number(source, ">i") == self.correlation_id, f"{api} v{version}: wrong correlation id"
        codec = codec_of(api, version)
        if api != "ApiVersions":
            codec.read_tags(source)
        values = codec.decode(schema(api)[2], api, source)
        assert not source.read(), f"{api} v{version}: bytes after the response"
        return values

    def is_closed(self):
        """Waits until the broker closes the connection. Returns False after a response or the timeout."""
        try:
            self.receive_frame()
        except ConnectionError:
            return True
        except TimeoutError:
            pass
        return False


def codec_of(api, version):
    return Codec(version, version in version_range(schema(api)[1].options["flexible"]))


def record_batch(producer_id=-1, producer_epoch=-1, transactional=False, value=b""):
    """Returns a batch of one record with a null key. Its timestamp is NO_TIMESTAMP."""
    sequence = -1 if producer_id < 0 else 0
    # Attributes, timestamp delta, offset delta, key, value and headers. The lengths are zigzag-encoded.
    record = bytes([0, 0, 0, 1]) + unsigned_varint(2 * len(value)) + value + bytes([0])
    covered = struct.pack(">hiqqqhii", 0x10 * transactional, 0, -1, -1, producer_id, producer_epoch, sequence, 1)
    covered += unsigned_varint(2 * len(record)) + record
    return struct.pack(">qiibI", 0, 9 + len(covered), -1, 2, crc32c.crc32c(covered)) + covered
