"""Keeps the temporary files of the tests in memory, because their servers sync and delete many small files."""

import os
import shutil
import tempfile
from pathlib import Path

MEMORY_FILE_SYSTEM = Path("/dev/shm")
# Several times what the tests hold at once, so that a small machine keeps its memory for the compiler and the servers.
MIN_FREE_BYTES = 6 << 30
# The mode of /tmp. Postgres and Elasticsearch run as other users.
SHARED_MODE = 0o1777


class ScratchDirectory:
    """The `TMPDIR` of this process and its children. An inherited one is used as it is."""

    def __init__(self) -> None:
        self._path: Path | None = None
        if not os.environ.get("TMPDIR") and is_usable(MEMORY_FILE_SYSTEM):
            self._path = Path(tempfile.mkdtemp(prefix="tidemill-", dir=MEMORY_FILE_SYSTEM))
            self._path.chmod(SHARED_MODE)
            os.environ["TMPDIR"] = str(self._path)

    def close(self, has_failures: bool) -> None:
        """Removes the directory, unless it may hold the logs of a failure or `KEEP` is set."""
        if self._path is None:
            return
        if has_failures or os.environ.get("KEEP"):
            print(f"The temporary files in {self._path} are kept, and use memory until they are deleted.", flush=True)
        else:
            shutil.rmtree(self._path, ignore_errors=True)


def is_usable(directory: Path) -> bool:
    """Returns whether the directory has room, and allows the programs that some tests unpack or compile."""
    if not os.access(directory, os.W_OK):
        return False
    file_system = os.statvfs(directory)
    allows_programs = not file_system.f_flag & os.ST_NOEXEC
    return allows_programs and file_system.f_bavail * file_system.f_frsize >= MIN_FREE_BYTES
