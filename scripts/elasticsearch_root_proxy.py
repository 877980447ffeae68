"""Answers `GET /` for an Elasticsearch test node and forwards all other requests unchanged.

Recent integration-test archives lack the module that serves `GET /`, where clients read the server's version.
Usage: elasticsearch_root_proxy.py UPSTREAM_PORT VERSION
"""

import json
import sys
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Proxy(BaseHTTPRequestHandler):
    """One client connection and its upstream connection."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        self.upstream = HTTPConnection("127.0.0.1", int(sys.argv[1]))
        try:
            super().handle()
        finally:
            self.upstream.close()

    def forward(self) -> None:
        if "Transfer-Encoding" in self.headers:
            self.send_error(411)
            return
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if (self.command, self.path) == ("GET", "/"):
            root = json.dumps({"version": {"number": sys.argv[2]}}).encode()
            self.reply(200, [("Content-Type", "application/json")], root)
            return
        self.upstream.request(self.command, self.path, body, dict(self.headers))
        response = self.upstream.getresponse()
        self.reply(response.status, response.getheaders(), response.read())

    def reply(self, status: int, headers: list[tuple[str, str]], body: bytes) -> None:
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = forward


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 128
    server = ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
    print(f"READY port={server.server_port}", flush=True)
    server.serve_forever()
