"""ROUNDS seeds of the lifecycle model (200) for each format and kind of class, starting at SEED (0)."""

import pytest

from system.cdc.lifecycle.model import run_lifecycle
from system.cdc.model import slow_seeds


@pytest.mark.parametrize("classes", ["presets", "java"])
@pytest.mark.parametrize("format_", ["json", "avro"])
def test_lifecycle(pytestconfig, format_, classes):
    run_lifecycle(slow_seeds(), avro=format_ == "avro", has_presets=classes == "presets", batch_size=pytestconfig.getoption("batch_size"))
