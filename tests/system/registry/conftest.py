"""Gives each module its own `tidemill dev`, also when one process runs several modules."""

import pytest

from system.registry.deployment import dev
from system.support.servers import kill_all


@pytest.fixture(autouse=True, scope="module")
def own_servers():
    yield
    kill_all()
    dev.cache_clear()
