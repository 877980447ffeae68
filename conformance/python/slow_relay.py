"""A loopback TCP relay that delays the start of each connection."""

import select
import socket
import threading
import time
from contextlib import suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

DELAY_SECONDS = 0.1


class Handler(BaseRequestHandler):
    server: SlowRelay

    def handle(self) -> None:
        time.sleep(DELAY_SECONDS)
        with suppress(ConnectionError), socket.create_connection(("127.0.0.1", self.server.target_port)) as target:
            peers = {self.request: target, target: self.request}
            while True:
                for source in select.select(list(peers), [], [])[0]:
                    if not (received := source.recv(1 << 16)):
                        return
                    peers[source].sendall(received)


class SlowRelay(ThreadingTCPServer):
    """Relays from `address` to `target_port` until the end of a `with` block."""

    daemon_threads = True

    def __init__(self) -> None:
        """Selects both ports; the caller starts the target."""
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.target_port: int = probe.getsockname()[1]
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_exception: object) -> None:
        self.shutdown()
        self.server_close()
