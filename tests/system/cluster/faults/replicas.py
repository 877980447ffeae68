"""Compares the record batches in the segment files of the replicas."""

import struct
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from pathlib import Path

from system.support.checks import require

BATCH_PREFIX = struct.Struct(">qi")  # base offset, length of the rest


def batches(partition_directory: Path) -> Iterator[bytes]:
    for segment in sorted(partition_directory.glob("*.log")):
        content = segment.read_bytes()
        position = 0
        while position + BATCH_PREFIX.size <= len(content):
            _, length = BATCH_PREFIX.unpack_from(content, position)
            if length <= 0:
                require(not any(content[position:]), f"{segment} has an invalid batch at byte {position}")
                break
            end = position + BATCH_PREFIX.size + length
            yield content[position:end]
            position = end


def require_identical_replicas(data_directories: Sequence[Path], partitions: Sequence[str]) -> int:
    """Returns the number of batches in one replica of all partitions. No segment may have been compacted."""
    total = 0
    for partition in partitions:
        replicas = [directory / partition for directory in data_directories]
        for replica in replicas:
            require(replica.is_dir(), f"{replica} does not exist")
        for copies in zip_longest(*map(batches, replicas)):
            offsets = [copy and BATCH_PREFIX.unpack_from(copy)[0] for copy in copies]
            require(len(set(copies)) == 1, f"the replicas of {partition} differ in the batches at the offsets {offsets}")
            total += 1
    require(total, "the replicas have no batches")
    return total
