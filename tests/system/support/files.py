"""The paths of the repository and the binaries, and the working directories of a run."""

import atexit
import functools
import os
import shutil
import tempfile
from collections.abc import Mapping
from pathlib import Path

SYSTEM = Path(__file__).resolve().parents[1]
ROOT = SYSTEM.parents[1]
SCRIPTS = ROOT / "scripts"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "tidemill"
TARGET = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target")
TIDEMILL = Path(os.environ.get("TIDEMILL") or TARGET / "debug" / "tidemill").resolve()
EXAMPLES = TIDEMILL.parent / "examples"
# The runner passes its directory to pytest in this variable.
RUN_DIRECTORY_VARIABLE = "SYSTEM_TEST_DIRECTORY"


@functools.cache
def run_directory() -> Path:
    """Returns the runner's directory. Without a runner, returns a new one that is removed on exit."""
    if inherited := os.environ.get(RUN_DIRECTORY_VARIABLE):
        return Path(inherited)
    directory = Path(tempfile.mkdtemp(prefix="tidemill-system-"))
    atexit.register(discard_directory, directory)
    return directory


def new_directory(name: str) -> Path:
    return Path(tempfile.mkdtemp(prefix=f"{name}-", dir=run_directory()))


def discard_directory(directory: Path) -> None:
    """Removes the directory unless KEEP is set."""
    if not os.environ.get("KEEP"):
        shutil.rmtree(directory)


def write_properties(path: Path, properties: Mapping[str, object]) -> Path:
    """Writes the values without escaping them."""
    path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    return path
