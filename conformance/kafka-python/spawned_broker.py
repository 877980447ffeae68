"""Starts `tidemill broker` where kafka-python's fixtures would start Apache Kafka."""

import select
import subprocess
from pathlib import Path

READY_SECONDS, STOP_SECONDS = 60, 30


class SpawnedService:
    """The interface that KafkaFixture expects. The last argument of Kafka's command is the properties file."""

    def __init__(self, kafka_command: list[str], environment: dict[str, str]) -> None:
        properties = Path(kafka_command[-1])
        # The broker must not outlive a pytest that is killed at its time limit.
        self.command = ["setpriv", "--pdeathsig", "KILL", environment["TIDEMILL"], "broker", str(properties)]
        credentials = properties.with_name("scram-credentials")
        if credentials.exists():
            self.command += ["-X", f"sasl.scram.initial.credentials={credentials.read_text()}"]
        # Variables such as KAFKA_VERSION and KAFKA_ROOT are not broker properties; KAFKA_OPTS names the JAAS file.
        self.environment = {
            name: value for name, value in environment.items() if name == "KAFKA_OPTS" or not name.startswith("KAFKA_")
        }

    def start(self) -> None:
        """Returns when the broker accepts connections. The broker logs to stderr, which pytest reports on failure."""
        self.process = subprocess.Popen(self.command, env=self.environment, stdout=subprocess.PIPE)
        output = self.process.stdout
        assert output
        if not (select.select([output], [], [], READY_SECONDS)[0] and output.readline().startswith(b"READY kafka=")):
            self.process.kill()
            self.process.communicate()
            raise RuntimeError(f"the broker exited or was not ready within {READY_SECONDS} s")

    def wait_for(self, _kafka_log_pattern: str, timeout: float) -> bool:
        """The fixture waits for the listener and the SCRAM user; both exist once `start` has returned."""
        return True

    def dump_logs(self) -> None:
        """pytest has captured the log already."""

    def stop(self) -> None:
        exit_status = self.process.poll()
        self.process.terminate()
        try:
            self.process.communicate(timeout=STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.communicate()
        if exit_status is not None:
            raise RuntimeError(f"the broker exited during the tests with status {exit_status}")
