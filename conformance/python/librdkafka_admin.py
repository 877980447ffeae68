"""Adapts librdkafka's admin test to a broker without group configurations (KIP-848), for the second build."""

import re
from pathlib import Path

from cache import SuiteMissing


def expect_no_group_configs(tests: Path) -> None:
    """Turns off the test's own switch. An older TEST_KAFKA_VERSION would also change the expected group operations."""
    path = tests / "0081-admin.c"
    text, changes = re.subn(r"(#define group_configs_supported\(\))\s*\\\n.*", r"\1 0", path.read_text())
    if changes != 1:
        raise SuiteMissing(f"{path} does not define group_configs_supported")
    path.write_text(text)
