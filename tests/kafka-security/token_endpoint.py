"""An OAuth token endpoint that issues unsigned JWTs, which Kafka's default validator accepts."""

import base64
import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from certificates import CANARY

CLIENT_SECRET = f"oauth-{CANARY}"


def token(lifetime_seconds=600):
    now = int(time.time())
    parts = [{"alg": "none"}, {"sub": "admin", "iat": now - 1000, "exp": now + lifetime_seconds}]
    return "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        form = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.server.forms.append(form)
        credentials = base64.b64decode(self.headers["Authorization"].removeprefix("Basic ")).decode()
        is_valid = credentials == f"admin:{CLIENT_SECRET}"
        if is_valid:
            self.respond(200, {"access_token": self.access_token()})
        else:
            self.respond(401, {"error": "invalid_client", "error_description": credentials})

    def access_token(self):
        return token()

    def respond(self, status, body):
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_arguments):
        pass


class TokenEndpoint(ThreadingHTTPServer):
    def __init__(self, handler=Handler):
        super().__init__(("127.0.0.1", 0), handler)
        self.forms = []
        self.url = f"http://127.0.0.1:{self.server_port}/token"
        threading.Thread(target=self.serve_forever, daemon=True).start()
