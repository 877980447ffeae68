"""The Tidemill workloads, by the names that `--workloads` accepts."""

from system.kafka.faults.workloads.connect import Connect
from system.kafka.faults.workloads.sql import Sql
from system.kafka.faults.workloads.word_count import AtLeastOnceWordCount, ExactlyOnceWordCount
from system.support.checks import require

WORKLOADS = {
    "sql": [Sql],
    "connect": [Connect],
    "streams": [ExactlyOnceWordCount, AtLeastOnceWordCount],
}


def selected_workloads(config):
    """Returns the classes of the workloads in pytest's option `--workloads`."""
    names = config.getoption("workloads").split(",")
    require(set(names) <= WORKLOADS.keys(), f"--workloads is {names}; expected a subset of {list(WORKLOADS)}")
    return [workload for name in names for workload in WORKLOADS[name]]
