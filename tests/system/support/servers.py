"""Launches every background process of the tests, and guarantees that it ends with the run."""

import atexit
import json
import re
import selectors
import signal
import subprocess
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Any, ClassVar, Self

from system.support.checks import TIMEOUT, CheckFailed, eventually, require
from system.support.commands import DIE_WITH_PARENT, Variables, environment_with
from system.support.files import SCRIPTS, TIDEMILL, new_directory

_launched: list[Server] = []


@atexit.register
def kill_all() -> None:
    while _launched:
        _launched.pop().kill()


class Server:
    """A process that appends its output to NAME.log in its working directory, and that can be restarted.

    Launch it from the main thread only, because the kernel kills it when the launching thread ends.
    Leaving a `with` block kills it.
    """

    ready_pattern = r"(?m)^READY .*\n"
    command_prefix: ClassVar[list[str]] = DIE_WITH_PARENT
    has_input_pipe: ClassVar[bool] = False
    has_output_pipe: ClassVar[bool] = False

    def __init__(
        self,
        name: str,
        command: Iterable[object] = (),
        directory: Path | None = None,
        environment: Variables | None = None,
    ) -> None:
        self.name = name
        self.command = list(command)
        self.directory = directory or new_directory(name)
        self.environment = dict(environment or {})
        self.log_file = self.directory / f"{name}.log"
        # The listeners in the latest READY line.
        self.addresses: dict[str, str] = {}
        self.is_paused = False
        self._process: subprocess.Popen[bytes] | None = None
        self._log_start = 0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.kill()

    @property
    def process(self) -> subprocess.Popen[bytes]:
        assert self._process, f"{self.name} has not been launched"
        return self._process

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def launch(self) -> Self:
        """Starts the process without waiting for it."""
        require(not self.is_running, f"{self.name} is already running")
        with self.log_file.open("ab") as log:
            self._log_start = log.tell()
            self._process = subprocess.Popen(
                [*self.command_prefix, *map(str, self.command)],
                stdin=subprocess.PIPE if self.has_input_pipe else subprocess.DEVNULL,
                stdout=subprocess.PIPE if self.has_output_pipe else log,
                stderr=log,
                cwd=self.directory,
                env=environment_with(self.environment),
                start_new_session=True,
            )
        _launched.append(self)
        return self

    def wait_until_ready(self) -> Self:
        """Waits until the latest launch has logged that it is ready. Fails immediately if the process exits."""

        def ready_line_or_exit() -> re.Match[str] | None:
            line = re.search(self.ready_pattern, self.current_log())
            require(line or not self.is_running, f"{self.name} is not ready{self.log_tail()}")
            return line

        line = eventually(ready_line_or_exit, 2 * TIMEOUT)
        self.require_alive()
        assert line
        self.addresses = dict(re.findall(r"(\S+?)=(\S+)", line[0]))
        return self

    def start(self) -> Self:
        return self.launch().wait_until_ready()

    def require_alive(self) -> None:
        if not self.is_running:
            raise CheckFailed(f"{self.name} exited with code {self.process.returncode}{self.log_tail()}")

    def wait_for_exit(self, timeout: float = TIMEOUT) -> int:
        """Returns the exit code."""
        try:
            return self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            raise CheckFailed(f"{self.name} is still running after {timeout} s{self.log_tail()}") from None

    def stop(self) -> None:
        """Sends SIGTERM and requires exit code 0 within 45 s."""
        self.require_alive()
        self.process.terminate()
        code = self.wait_for_exit(45)
        require(code == 0, f"{self.name} exited with code {code}{self.log_tail()}")

    def kill(self) -> None:
        """Sends SIGKILL and waits for the exit."""
        if self._process:
            with self._process:
                self._process.kill()
        self.is_paused = False

    def pause(self) -> None:
        self.require_alive()
        self.process.send_signal(signal.SIGSTOP)
        self.is_paused = True

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)
        self.is_paused = False

    def log(self) -> str:
        """Returns the output of all launches."""
        return self.log_file.read_text(errors="replace")

    def current_log(self) -> str:
        """Returns the output of the latest launch."""
        with self.log_file.open("rb") as log:
            log.seek(self._log_start)
            return log.read().decode(errors="replace")

    def log_tail(self) -> str:
        lines = [line[:400] for line in self.current_log().splitlines()[-5:]]
        return "".join(f"\n    {line}" for line in [*lines, f"({self.log_file})"])

    def wait_for_log(self, message: str) -> None:
        eventually(lambda: require(message in self.current_log(), f"no {message!r} in the log{self.log_tail()}"))


class ServerGroup(ExitStack):
    """Servers that share a directory. Leaving the `with` block kills them."""

    def __init__(self, name: str) -> None:
        super().__init__()
        self.directory = new_directory(name)

    def launch(self, name: str, command: Iterable[object], environment: Variables | None = None) -> Server:
        return self.enter_context(Server(name, command, self.directory, environment)).launch()

    def start(self, name: str, command: Iterable[object]) -> Server:
        return self.launch(name, command).wait_until_ready()


class DevServer(Server):
    """`tidemill dev` without samples. Every launch selects new ports."""

    def __init__(self, *options: object, directory: Path | None = None) -> None:
        listeners = [f"--{role}-listen=127.0.0.1:0" for role in ("kafka", "connect", "sql")]
        super().__init__("dev", [TIDEMILL, "dev", "--no-samples", *listeners, *options], directory)
        self.security_directory = self.directory / ".tidemill" / "security"


class ScriptServer(Server):
    """`scripts/NAME serve`, which stops its server and removes the data when its standard input is closed."""

    # SIGKILL would leave the script's server running.
    command_prefix: ClassVar[list[str]] = []
    has_input_pipe = True

    def __init__(self, name: str, *arguments: str) -> None:
        super().__init__(name, [SCRIPTS / name, "serve", *arguments])

    @property
    def address(self) -> str:
        return next(iter(self.addresses.values()))

    @property
    def port(self) -> int:
        return int(self.address.rpartition(":")[2])

    def kill(self) -> None:
        if self._process and self._process.stdin:
            self._process.stdin.close()
            self.wait_for_exit()


def start_postgres(*settings: str) -> ScriptServer:
    """Starts a server with logical replication. The user `postgres` has no password."""
    return ScriptServer("postgres", *(f"-c{setting}" for setting in ["fsync=off", *settings])).start()


class Agent(Server):
    """A program that responds to each line of JSON with a line of JSON. The first request launches it."""

    has_input_pipe = True
    has_output_pipe = True

    def request(self, request: Mapping[str, object]) -> dict[str, Any]:
        if not self.is_running:
            self.launch()
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(f"{json.dumps(request)}\n".encode())
        self.process.stdin.flush()
        with selectors.DefaultSelector() as selector:
            selector.register(self.process.stdout, selectors.EVENT_READ)
            line = self.process.stdout.readline() if selector.select(2 * TIMEOUT) else b""
        if not line:
            self.kill()
            raise CheckFailed(f"{self.name} did not respond{self.log_tail()}")
        response: dict[str, Any] = json.loads(line)
        return response
