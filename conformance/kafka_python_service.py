"""Stands in for `test/service.py`, which the source package of kafka-python leaves out."""

from spawned_broker import SpawnedService


class ExternalService:
    """A broker that somebody else starts and stops."""

    def __init__(self, host, port):
        self.host, self.port = host, port

    def open(self):
        """Nothing to start."""

    def close(self):
        """Nothing to stop."""

    def dump_logs(self):
        """Its log is elsewhere."""
