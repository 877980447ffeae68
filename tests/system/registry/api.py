"""A client of the registry's REST API that checks the status and the form of every response."""

import json

from system.support.checks import require
from system.support.rest import RestClient

CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"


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


class Api(RestClient):
    def __init__(self, address, tls_context=None, authorization=None):
        super().__init__(address, tls_context, {"Content-Type": CONTENT_TYPE})
        if authorization:
            self.headers["Authorization"] = authorization

    def text(self, method, path, body=None, status=200):
        response = self.send(method, path, body).expect(status)
        require(response.headers["Content-Type"] == CONTENT_TYPE, f"{response.request}: {response.headers}")
        return response.text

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
