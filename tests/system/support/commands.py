"""Runs a command to completion."""

import os
import shlex
import subprocess
from collections.abc import Mapping
from pathlib import Path

from system.support.checks import TIMEOUT, CheckFailed, require
from system.support.files import run_directory

# The kernel kills the child, even a stopped one, when the thread that started it ends.
DIE_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]

Variables = Mapping[str, object]
Result = subprocess.CompletedProcess[str]


def environment_with(variables: Variables | None) -> dict[str, str]:
    return {**os.environ, **{name: str(value) for name, value in (variables or {}).items()}}


def run(
    *command: object,
    stdin: str = "",
    environment: Variables | None = None,
    directory: Path | None = None,
    timeout: float = TIMEOUT,
) -> Result:
    """Returns the result whatever the exit code. `environment` is added to the variables of this process."""
    words = [str(word) for word in command]
    try:
        result = subprocess.run(
            [*DIE_WITH_PARENT, *words],
            input=stdin.encode(),
            capture_output=True,
            timeout=timeout,
            env=environment_with(environment),
            cwd=directory or run_directory(),
            check=False,
        )
    except subprocess.TimeoutExpired as expired:
        output = ((expired.stdout or b"") + (expired.stderr or b"")).decode(errors="replace")
        raise CheckFailed(f"{shlex.join(words)[:300]} did not exit within {timeout} s\n{output[-3000:]}") from None
    return subprocess.CompletedProcess(
        words, result.returncode, result.stdout.decode(errors="replace"), result.stderr.decode(errors="replace")
    )


def succeeded(result: Result) -> str:
    """Requires exit code 0 and returns the standard output."""
    require(result.returncode == 0, f"exit code {result.returncode}\n{result.stderr[-3000:]}{result.stdout[-3000:]}")
    return result.stdout


def output_of(*command: object, stdin: str = "", timeout: float = TIMEOUT) -> str:
    """Runs a command, requires exit code 0 and returns the standard output."""
    return succeeded(run(*command, stdin=stdin, timeout=timeout))
