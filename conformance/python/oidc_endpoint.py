"""A loopback token endpoint for the three ways in which librdkafka's OIDC client requests a token.

The broker is under test, so the endpoint checks only the parameters that librdkafka's negative tests get wrong.
"""

import base64
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Literal
from urllib.parse import parse_qsl, urlsplit

from shared_fixtures import identity_provider

SCOPE = "kafka"
JWT_BEARER_GRANT = "urn:ietf:params:oauth:grant-type:jwt-bearer"
MANAGED_IDENTITY_PARAMETERS = {"api-version", "resource", "client_id"}

TokenKind = Literal["valid", "expired", "untrusted"]


def assertion_algorithm(assertion: str) -> str:
    header = assertion.partition(".")[0]
    return str(json.loads(base64.urlsafe_b64decode(f"{header}=="))["alg"])


class Handler(BaseHTTPRequestHandler):
    server: OidcEndpoint

    def do_POST(self) -> None:
        """Serves the client credentials grant and the JWT bearer grant."""
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        if form.get("scope") != SCOPE:
            self.respond(400, {"error": "invalid_scope"})
        elif form["grant_type"] == JWT_BEARER_GRANT and assertion_algorithm(form["assertion"]) != "RS256":
            self.respond(400, {"error": "invalid_grant"})
        else:
            self.respond_with_token()

    def do_GET(self) -> None:
        """Serves a request in the format of Azure's managed identities."""
        if dict(parse_qsl(urlsplit(self.path).query)).keys() >= MANAGED_IDENTITY_PARAMETERS:
            self.respond_with_token()
        else:
            self.respond(400, {"error": "invalid_request"})

    def respond_with_token(self) -> None:
        self.respond(200, {"access_token": self.server.tokens[urlsplit(self.path).path.removeprefix("/")]})

    def respond(self, status: int, body: dict[str, str]) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_arguments: object, **_options: object) -> None:
        pass


class OidcEndpoint(ThreadingHTTPServer):
    """Serves the tokens of a new identity provider until the end of a `with` block."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.provider = identity_provider.IdentityProvider()
        self.tokens: dict[str, str] = {
            "valid": self.provider.token(),
            "expired": self.provider.token(exp=1),
            "untrusted": self.provider.token(key=identity_provider.SigningKey("RS256")),
        }
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_exception: object) -> None:
        for server in (self, self.provider):
            server.shutdown()
            server.server_close()

    def url(self, kind: TokenKind) -> str:
        return f"http://127.0.0.1:{self.server_port}/{kind}"
