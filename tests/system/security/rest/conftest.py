"""Gives each module its own broker, also when one process runs several modules."""

import pytest

from system.security.rest.deployment import cluster
from system.security.rest.matrix import create_principals
from system.support.servers import kill_all


@pytest.fixture(autouse=True, scope="module")
def own_broker():
    yield
    kill_all()
    cluster.cache_clear()
    create_principals.cache_clear()
