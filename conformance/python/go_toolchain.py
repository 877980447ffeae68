"""Finds a Go toolchain that can build the Go suites, and downloads one through the module proxy if the installed Go is too old."""

import functools
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from cache import SuiteMissing, root

# The `go` line of go/go.mod.
MINIMUM = (1, 27)
DOWNLOAD = "go1.27.5"
FIRST_WITH_GOTOOLCHAIN = (1, 21)


def output(command: list[str | Path], folder: Path, **variables: str) -> str:
    """Runs a build step and returns its standard output."""
    environment = os.environ | {"GOTOOLCHAIN": "local", "GOWORK": "off", "CGO_ENABLED": "0"} | variables
    environment.pop("GOROOT", None)
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        step = " ".join(map(str, command))
        raise SuiteMissing(f"{step} failed with status {done.returncode}:\n{(done.stdout + done.stderr)[-3000:]}")
    return done.stdout.strip()


@functools.cache
def binaries() -> Path:
    """The folder that holds `go` and `gofmt`."""
    if not shutil.which("go"):
        raise SuiteMissing("go is missing; on Debian: apt-get install golang-go")
    # Outside the module, whose go.mod an old Go cannot parse.
    folder = root() / "go"  # type: ignore[no-untyped-call]
    folder.mkdir(parents=True, exist_ok=True)
    installed = tuple(map(int, re.findall(r"\d+", output(["go", "env", "GOVERSION"], folder))[:2]))
    if installed >= MINIMUM:
        return Path(output(["go", "env", "GOROOT"], folder), "bin")
    print(f"conformance: the installed Go is too old; using {DOWNLOAD} from the module proxy", flush=True)
    if installed >= FIRST_WITH_GOTOOLCHAIN:
        return Path(output(["go", "env", "GOROOT"], folder, GOTOOLCHAIN=DOWNLOAD), "bin")
    return download(folder) / "bin"


def download(folder: Path) -> Path:
    """Does the work of GOTOOLCHAIN for a Go that predates it, such as Debian 12's 1.19. Returns the GOROOT."""
    platform = "-".join(output(["go", "env", "GOHOSTOS", "GOHOSTARCH"], folder).split())
    module = f"golang.org/toolchain@v0.0.1-{DOWNLOAD}.{platform}"
    goroot = Path(json.loads(output(["go", "mod", "download", "-json", module], folder))["Dir"])
    # Module archives do not store file modes.
    for program in [*goroot.glob("bin/*"), *goroot.glob("pkg/tool/*/*")]:
        program.chmod(0o555)
    return goroot


def go(folder: Path, *arguments: str | Path) -> str:
    """Runs the go command in `folder` and returns its standard output."""
    return output([binaries() / "go", *arguments], folder)
