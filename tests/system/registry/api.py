"""A client of the registry's REST API that checks the status and the form of every response."""

import base64
import contextlib
import http.client
import json
from typing import NamedTuple

from checks import require
from deployment import CONTENT_TYPE, WAIT


def avro(*fields, name="Order"):
    """Returns the request body of a record. A field is an object, or the name of a required string."""
    fields = [{"name": field, "type": "string"} if isinstance(field, str) else field for field in fields]
    return {"schema": compact({"type": "record", "name": name, "fields": fields})}


def optional(name):
    return {"name": name, "type": "string", "default": ""}


def protobuf(text):
    return {"schemaType": "PROTOBUF", "schema": f'syntax = "proto3"; {text}'}


def json_schema(schema):
    return {"schemaType": "JSON", "schema": compact(schema)}


def referencing(body, name, subject, version=1):
    references = [*body.get("references", []), {"name": name, "subject": subject, "version": version}]
    return {**body, "references": references}


def compact(value):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


class Reply(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    text: str


class Api:
    def __init__(self, address, tls_context=None, credentials=None):
        self.address, self.tls_context = address, tls_context
        self.headers = {"Content-Type": CONTENT_TYPE}
        if credentials:
            self.headers["Authorization"] = f"Basic {base64.b64encode(credentials.encode()).decode()}"

    def send(self, method, path, body=None, headers=None):
        """Sends `body` as JSON unless it is bytes, and returns the response whatever its status."""
        if self.tls_context:
            connection = http.client.HTTPSConnection(self.address, timeout=WAIT, context=self.tls_context)
        else:
            connection = http.client.HTTPConnection(self.address, timeout=WAIT)
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        with contextlib.closing(connection):
            connection.connect()
            # The server may reject a long body, and close the connection, before the body has been sent.
            with contextlib.suppress(BrokenPipeError, ConnectionResetError):
                connection.request(method, path, data, {**self.headers, **(headers or {})})
            response = connection.getresponse()
            return Reply(response.status, response.headers, response.read().decode())

    def text(self, method, path, body=None, status=200):
        reply = self.send(method, path, body)
        request = f"{method} {path[:200]}"
        require(reply.status == status, f"{request}: status {reply.status}, not {status}: {reply.text[:500]}")
        require(reply.headers["Content-Type"] == CONTENT_TYPE, f"{request}: {reply.headers}")
        return reply.text

    def get(self, path):
        return json.loads(self.text("GET", path))

    def post(self, path, body):
        return json.loads(self.text("POST", path, body))

    def put(self, path, **fields):
        return json.loads(self.text("PUT", path, fields))

    def delete(self, path):
        return json.loads(self.text("DELETE", path))

    def register(self, subject, body, query=""):
        """Returns the id of the schema."""
        return self.post(f"/subjects/{subject}/versions{query}", body)["id"]

    def purge(self, path):
        """Deletes a subject or a version permanently."""
        self.delete(path)
        return self.delete(f"{path}?permanent=true")

    def fails(self, code, method, path, body=None):
        """Requires an error code and its HTTP status, and returns the message."""
        error = json.loads(self.text(method, path, body, int(str(code)[:3])))
        require(error["error_code"] == code and error["message"], f"{method} {path[:200]}: {error}, not {code}")
        return error["message"]
