"""The shortest fault scenario. slow_scenarios.py runs all of them."""

from system.kafka.faults.cluster_scenarios import run_faults
from system.kafka.faults.workloads import selected_workloads
from system.kafka.faults.workloads.base import Environment


def test_workloads_resume_after_a_node_is_killed(pytestconfig):
    with Environment("three-nodes") as environment:
        run_faults(environment, pytestconfig.getoption("brokers"), selected_workloads(pytestconfig), ["kill-1"])
