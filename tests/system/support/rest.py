"""The HTTP client for every REST API."""

import base64
import http.client
import json
import ssl
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from typing import Any, BinaryIO, Self

from system.support.checks import TIMEOUT, CheckFailed, require

SWITCHING_PROTOCOLS = 101
CLOSE_FRAME = 8

Headers = Mapping[str, str]


class NoResponse(CheckFailed):
    """The connection or the TLS handshake failed, or the request timed out."""


@dataclass
class Response:
    request: str
    status: int
    headers: http.client.HTTPMessage
    text: str

    def json(self) -> Any:
        return json.loads(self.text)

    def expect(self, *statuses: int) -> Self:
        """Requires one of the statuses, or by default any 2xx status."""
        is_expected = self.status in (statuses or range(200, 300))
        require(is_expected, f"{self.request}: status {self.status} instead of {statuses or '2xx'}: {self.text[:800]}")
        return self


def basic_authorization(user: str, password: str) -> str:
    return f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"


def read_text_frames(stream: BinaryIO) -> str:
    """Returns the text frames that a WebSocket server sends before it closes the connection, one per line."""
    frames = []
    while len(head := stream.read(2)) == 2 and head[0] & 0xF != CLOSE_FRAME:
        length = head[1] if head[1] < 126 else int.from_bytes(stream.read(2 if head[1] == 126 else 8), "big")
        frames.append(stream.read(length).decode())
    return "\n".join(frames)


class RestClient:
    """A client of HOST:PORT that opens a connection for each request. Without a TLS context it uses plain HTTP."""

    def __init__(
        self,
        address: str,
        tls_context: ssl.SSLContext | None = None,
        headers: Headers | None = None,
        timeout: float = TIMEOUT,
    ) -> None:
        self.address = address
        self.tls_context = tls_context
        self.headers = {"Content-Type": "application/json", **(headers or {})}
        self.timeout = timeout

    def connect(self) -> http.client.HTTPConnection:
        connection = (
            http.client.HTTPSConnection(self.address, timeout=self.timeout, context=self.tls_context)
            if self.tls_context
            else http.client.HTTPConnection(self.address, timeout=self.timeout)
        )
        connection.connect()
        return connection

    @contextmanager
    def stream(
        self, method: str, path: str, body: object = None, headers: Headers | None = None
    ) -> Iterator[http.client.HTTPResponse]:
        """Yields the response before its body is read. A request body other than text or bytes is sent as JSON."""
        content = body if body is None or isinstance(body, str | bytes) else json.dumps(body)
        try:
            with closing(self.connect()) as connection:
                # The server may reject a long body, and close the connection, before the body has been sent.
                with suppress(BrokenPipeError, ConnectionResetError):
                    connection.request(method, path, content, {**self.headers, **(headers or {})})
                with connection.getresponse() as response:
                    yield response
        except (OSError, http.client.HTTPException) as error:
            raise NoResponse(f"{method} {self.address}{path[:200]}: {error!r}") from None

    def send(self, method: str, path: str, body: object = None, headers: Headers | None = None) -> Response:
        """Returns the response whatever its status."""
        with self.stream(method, path, body, headers) as response:
            text = read_text_frames(response.fp) if response.status == SWITCHING_PROTOCOLS else response.read().decode()
        return Response(f"{method} {self.address}{path[:200]}", response.status, response.headers, text)

    def call(self, method: str, path: str, body: object = None) -> Response:
        """Sends a request and requires a 2xx status."""
        return self.send(method, path, body).expect()
