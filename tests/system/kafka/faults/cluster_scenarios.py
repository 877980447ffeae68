"""The scenarios on three nodes: first start, the faults in sequence, and the final results."""

import time
from functools import partial

from system.kafka.admin import partitions_of
from system.kafka.faults import connect_status
from system.kafka.faults.cluster import CLUSTERS, NODE_IDS
from system.kafka.faults.deployment import Deployment
from system.kafka.faults.resume_times import ResumeTimer
from system.kafka.faults.workloads.connect import Connect
from system.kafka.faults.workloads.control import Control
from system.support.checks import require
from system.support.commands import output_of
from system.support.files import TIDEMILL
from system.support.periodic import Periodic

OUTAGE_SECONDS = 180
# Shorter than the connection setup timeout of 10 s, which a request to the suspended node would wait for.
HEALTHY_READ_TIMEOUT = 8


def kill_node(node, cluster, _deployment, start_timer):
    cluster.kill(node)
    start_timer().check()
    cluster.start(node)


def suspend_node(node, cluster, deployment, start_timer):
    environment = deployment.environment
    partition = next(p for p in partitions_of(cluster.bootstrap, "control-input") if p.leader != node)
    cluster.nodes[node].pause()
    timer = start_timer()
    with environment.report.check("a read from a healthy broker does not wait for the suspended broker"):
        consume = [TIDEMILL, "consume", "control-input", "--from-beginning", "--count", 1, "-o", "jsonl"]
        target = ["--partition", partition.id, "--bootstrap-server", cluster.addresses[partition.leader]]
        printed = output_of(*consume, *target, timeout=HEALTHY_READ_TIMEOUT)
        require(len(printed.splitlines()) == 1, f"expected one record, got {printed!r}")
    timer.check()
    cluster.nodes[node].resume()


def outage(cluster, deployment, start_timer):
    deployment.feeder.while_settled(lambda: cluster.kill(*NODE_IDS))
    timer = start_timer()
    time.sleep(OUTAGE_SECONDS)
    cluster.start(*NODE_IDS)
    timer.check()


FAULTS = {
    **{f"kill-{node}": partial(kill_node, node) for node in NODE_IDS},
    **{f"stop-{node}": partial(suspend_node, node) for node in NODE_IDS},
    "outage": outage,
}


def log_coordinators(cluster, report):
    group, transaction = (
        partitions_of(cluster.bootstrap, topic)[0].leader for topic in ("__consumer_offsets", "__transaction_state")
    )
    report.log(f"injecting the fault; group coordinator: node {group}, transaction coordinator: node {transaction}")


def run_faults(environment, brokers, workloads, faults):
    report = environment.report
    report.scenario = "first-start"
    cluster = CLUSTERS[brokers](environment)
    cluster.format()
    cluster.start(*NODE_IDS)
    cluster.wait_until_healthy()
    environment.bootstrap = cluster.bootstrap
    environment.brokers = len(NODE_IDS)
    report.log(f"three {brokers} nodes listen on {cluster.bootstrap}")

    with Deployment(environment) as deployment:
        # The control starts last, so that Tidemill meets a cluster without coordinator topics.
        deployment.start([*workloads, Control])
        control = deployment.find(Control)
        connect = deployment.find(Connect)
        require(control, "the control is not running")
        monitor = None
        if connect:
            monitor = connect_status.StatusMonitor(connect, control.outputs[0], report)
            deployment.enter_context(Periodic(monitor.sample, connect_status.INTERVAL))
        deployment.check_progress()
        cluster.wait_until_healthy()

        for name in faults:
            report.scenario = name
            log_coordinators(cluster, report)
            FAULTS[name](cluster, deployment, partial(ResumeTimer, deployment, control.outputs[0]))
            cluster.wait_until_healthy()
            deployment.check_progress()
            if monitor:
                monitor.check()

        report.scenario = "results"
        deployment.check_results()
        if monitor:
            monitor.check()
