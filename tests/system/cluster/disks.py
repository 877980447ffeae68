"""Small file systems for data directories, and a way to fill them."""

import contextlib
import os
from pathlib import Path

from system.support.commands import output_of


def mount_small_disk(directory: Path, mebibytes: int) -> None:
    """Mounts an empty file system. The process must have its own mount namespace."""
    directory.mkdir()
    output_of("mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "tmpfs", directory)


def fill_disk(directory: Path) -> Path:
    """Takes all free space of a file system with one file in `directory`, and returns that file."""
    filler = directory / "filler"
    with filler.open("ab", buffering=0) as file, contextlib.suppress(OSError):
        # The node may write meanwhile, so the last bytes are taken in small steps.
        space = os.statvfs(directory)
        os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize * 9 // 10 + 1)
        while True:
            file.write(bytes(1 << 16))
    return filler
