"""All faults on three nodes, and the run on Kafka 2.6. `--only` selects scenarios."""

from system.kafka.faults.cluster_scenarios import FAULTS, run_faults
from system.kafka.faults.old_broker_scenario import run_on_old_broker
from system.kafka.faults.workloads import selected_workloads
from system.kafka.faults.workloads.base import Environment
from system.support.checks import require

CLUSTER_SCENARIOS = ["first-start", *FAULTS]
SCENARIOS = [*CLUSTER_SCENARIOS, "old-broker"]


def test_scenarios(pytestconfig, subtests):
    brokers = pytestconfig.getoption("brokers")
    selected = pytestconfig.getoption("only") or (SCENARIOS if brokers == "kafka" else CLUSTER_SCENARIOS)
    require(set(selected) <= set(SCENARIOS), f"--only is {selected}; expected a subset of {SCENARIOS}")
    workloads = selected_workloads(pytestconfig)
    if set(selected) & set(CLUSTER_SCENARIOS):
        with subtests.test("three nodes"), Environment("three-nodes") as environment:
            run_faults(environment, brokers, workloads, [name for name in FAULTS if name in selected])
    if "old-broker" in selected:
        with subtests.test("Kafka 2.6"), Environment("old-broker") as environment:
            run_on_old_broker(environment, workloads)
