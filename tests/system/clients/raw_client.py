"""Sends messages of the Postgres protocol as they are, and summarizes the responses."""

import socket
import struct

from system.support.checks import TIMEOUT


def message(tag, *parts):
    """A string gets its zero byte, and bytes are sent unchanged."""
    body = b"".join(part.encode() + b"\0" if isinstance(part, str) else part for part in parts)
    return tag.encode() + struct.pack("!i", len(body) + 4) + body


def shorts(*numbers):
    return struct.pack(f"!{len(numbers) + 1}h", len(numbers), *numbers)


def query(text):
    return message("Q", text)


def parse(text, name="", types=()):
    return message("P", name, text, struct.pack(f"!h{len(types)}i", len(types), *types))


def bind(*values, statement="", portal="", formats=(), result_formats=()):
    cells = [struct.pack("!i", -1) if value is None else struct.pack("!i", len(value)) + value for value in values]
    return message("B", portal, statement, shorts(*formats), struct.pack("!h", len(values)), *cells, shorts(*result_formats))


def describe(kind, name=""):
    return message("D", kind.encode(), name)


def execute(portal="", limit=0):
    return message("E", portal, struct.pack("!i", limit))


def close(kind, name):
    return message("C", kind.encode(), name)


SYNC = message("S")


def summary(tag, body):
    """Omits the texts of errors, and the table and the column that a result comes from."""
    if tag in "EN":
        fields = {field[:1]: field[1:].decode() for field in body.split(b"\0")}
        return f"{fields[b'V']} {fields[b'C']}"
    if tag == "T":
        columns = []
        rest = body[2:]
        while rest:
            name, rest = rest.split(b"\0", 1)
            columns.append((name, *struct.unpack("!6xih4xh", rest[:18])))
            rest = rest[18:]
        return f"T {columns}"
    return f"{tag} {body}"


def responses(port, database, messages):
    """Sends the messages on a new connection, and returns all responses after the login."""
    with socket.create_connection(("127.0.0.1", port), TIMEOUT) as connection, connection.makefile("rb") as stream:
        def receive():
            try:
                head = stream.read(5)
            except ConnectionResetError:
                return None
            return head and summary(chr(head[0]), stream.read(struct.unpack("!i", head[1:])[0] - 4))

        connection.sendall(message("", struct.pack("!i", 3 << 16), "user", "postgres", "database", database, ""))
        while not receive().startswith("Z"):
            pass
        connection.sendall(b"".join([*messages, message("X")]))
        found = []
        while response := receive():
            # Postgres describes the rows of a simple query before it computes them.
            if response.startswith("ERROR") and found[-1:] and found[-1].startswith("T "):
                found.pop()
            found.append(response)
        return found
