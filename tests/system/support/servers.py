"""Starts child processes on free loopback ports and guarantees that they end with the run."""

import random
import socket
import subprocess

from checks import CheckFailed, require

# The kernel kills the child, even a stopped one, if the runner itself is killed.
DIE_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]
# Several JVMs share as few as two cores.
JVM_FLAGS = [
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-Duser.timezone=UTC",
    "-Dorg.slf4j.simpleLogger.showDateTime=true",
    "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
]
# Below the ephemeral range, so that no outgoing connection takes the port of a node that is down.
_candidate_ports = iter(random.sample(range(20000, 32000), 12000))


def free_port():
    for port in _candidate_ports:
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        return port
    raise CheckFailed("no free port")


def java(classpath, *arguments, heap="384m"):
    return ["java", f"-Xmx{heap}", *JVM_FLAGS, "-cp", classpath, *arguments]


def write_properties(path, properties):
    path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    return path


def run_command(command, stdin="", timeout=60):
    """Runs a command to completion, requires exit code 0 and returns its stdout."""
    command = [*DIE_WITH_PARENT, *map(str, command)]
    try:
        result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=timeout, check=False)
    except subprocess.TimeoutExpired as expired:
        raise CheckFailed(f"no exit within {timeout} s\n{(expired.stderr or b'').decode()}") from None
    require(result.returncode == 0, f"exit code {result.returncode}\n{result.stderr}{result.stdout}")
    return result.stdout


class Process(subprocess.Popen):
    """A background process that appends its stdout and stderr to a log file."""

    def __init__(self, command, log):
        self.log = log
        with log.open("ab") as output:
            super().__init__(
                [*DIE_WITH_PARENT, *map(str, command)],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                cwd=log.parent,
                start_new_session=True,
            )

    def log_tail(self):
        lines = self.log.read_text(errors="replace").splitlines()[-5:]
        return "".join(f"\n    {self.log.name}: {line[:400]}" for line in lines)

    def require_alive(self):
        if self.poll() is not None:
            raise CheckFailed(f"exited with code {self.returncode}{self.log_tail()}")

    def require_clean_shutdown(self, timeout=45):
        self.require_alive()
        self.terminate()
        try:
            self.wait(timeout)
        except subprocess.TimeoutExpired:
            raise CheckFailed(f"still running {timeout} s after SIGTERM{self.log_tail()}") from None
        require(self.returncode == 0, f"exit code {self.returncode}{self.log_tail()}")


class Processes:
    """The working directory and the background processes of one run."""

    def __init__(self, directory):
        directory.mkdir(parents=True)
        self.directory = directory
        self.started = []

    def start(self, name, command):
        """Call from the main thread only: the parent-death signal fires when the calling thread ends."""
        self.started.append(Process(command, self.directory / f"{name}.log"))
        return self.started[-1]

    def __enter__(self):
        return self

    def __exit__(self, *_exception):
        for process in self.started:
            process.kill()
        for process in self.started:
            process.wait()
