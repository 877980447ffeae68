"""Sends HTTP and WebSocket requests, and fails if a response contains a secret."""

import base64
import contextlib
import http.client
import json
from dataclasses import dataclass
from urllib.parse import urlencode

from certificates import CANARY
from checks import require
from identity_provider import identity_provider

TIMEOUT = 90
# Every password contains the canary. The encoded passwords and the token signatures are added when they are used.
_secrets = {CANARY}


def password(user):
    return f"{user}-{CANARY}"


def basic(user, secret=None):
    encoded = base64.b64encode(f"{user}:{secret or password(user)}".encode()).decode()
    _secrets.add(encoded)
    return f"Basic {encoded}"


def bearer(user, **claims):
    token = identity_provider().token(sub=user, **claims)
    _secrets.add(token.rsplit(".", 1)[1] or token)
    return f"Bearer {token}"


def require_no_secret(text, origin):
    for secret in _secrets.copy():
        position = text.find(secret)
        require(position < 0, f"{origin} contains a secret: {text[max(position - 200, 0) : position + 100]}")


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def json(self):
        return json.loads(self.text)

    def expect(self, *statuses):
        require(self.status in statuses, f"status {self.status} instead of {statuses}: {self.text[:500]}")
        return self


def read_text_frames(stream):
    """Returns the text frames that a WebSocket server sends before it closes the connection, one per line."""
    frames = []
    while len(head := stream.read(2)) == 2 and head[0] & 0xF != 8:
        length = head[1] if head[1] < 126 else int.from_bytes(stream.read(2 if head[1] == 126 else 8), "big")
        frames.append(stream.read(length).decode())
    return "\n".join(frames)


class Client:
    """A client of one loopback port. Without a TLS context it uses plain HTTP."""

    def __init__(self, port, context):
        self.port, self.context = port, context

    def connect(self):
        if self.context:
            return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=TIMEOUT, context=self.context)
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT)

    @contextlib.contextmanager
    def open(self, authorization, method, path, body=None, headers=None):
        """Yields the response before its body is read. A body that is not text is sent as JSON."""
        headers = {"Content-Type": "application/json", **(headers or {})}
        if authorization:
            headers["Authorization"] = authorization
        with contextlib.closing(self.connect()) as connection:
            connection.request(method, path, body if body is None or isinstance(body, str) else json.dumps(body), headers)
            with connection.getresponse() as response:
                yield response

    def request(self, authorization, method, path, body=None, headers=None):
        with self.open(authorization, method, path, body, headers) as response:
            text = read_text_frames(response.fp) if response.status == 101 else response.read().decode()
        require_no_secret(f"{response.headers}{text}", f"the response to {method} {path}")
        return Response(response.status, response.headers, text)

    def web_socket(self, authorization, path, body):
        headers = {
            "Connection": "Upgrade",
            "Upgrade": "websocket",
            "Sec-WebSocket-Version": "13",
            "Sec-WebSocket-Key": base64.b64encode(bytes(16)).decode(),
        }
        return self.request(authorization, "GET", f"{path}?{urlencode({'request': json.dumps(body)})}", headers=headers)

    def statement(self, authorization, text, path="/ksql"):
        return self.request(authorization, "POST", path, {"ksql": text})
