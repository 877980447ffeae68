"""Allocates loopback ports that stay free while their server is down."""

import random
import socket
import threading
from collections.abc import Iterator

from system.support.checks import CheckFailed

# Above Linux's ephemeral range, so that neither an outgoing connection nor a listener on port 0 takes one of them.
PORTS = range(61_000, 65_500)
BLOCK_SIZE = 20


def _reserved_ports() -> Iterator[int]:
    """Yields the ports of blocks that no concurrent run has reserved.

    A reservation is a Unix socket in the abstract namespace, which the kernel releases when the process exits.
    """
    blocks = PORTS[::BLOCK_SIZE]
    reservations = []
    for first_port in random.sample(blocks, len(blocks)):
        reservation = socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f"\0tidemill-system-ports-{first_port}")
        except OSError:
            reservation.close()
            continue
        reservations.append(reservation)
        yield from range(first_port, first_port + BLOCK_SIZE)


_candidates = _reserved_ports()
_lock = threading.Lock()


def free_port() -> int:
    """Returns a port that is not in use, and that no other call returns in this or a concurrent run."""
    with _lock:
        for port in _candidates:
            with socket.socket() as probe:
                try:
                    probe.bind(("127.0.0.1", port))
                except OSError:
                    continue
            return port
    raise CheckFailed(f"no free port in {PORTS}")
