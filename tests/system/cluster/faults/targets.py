"""Finds the node that currently has a role."""

import json
import random
from functools import partial

from system.cluster.faults.clients import COPIER_ID, READERS_GROUP
from system.cluster.faults.history import TOPICS
from system.cluster.faults.load import WRITER_IDS
from system.cluster.nodes import Cluster, Node
from system.kafka.admin import partitions_of
from system.support.checks import require
from system.support.commands import succeeded

GROUP_TOPIC = "__consumer_offsets"
TRANSACTION_TOPIC = "__transaction_state"


def partition_leader(cluster: Cluster, chooser: random.Random) -> Node:
    partitions = partitions_of(cluster.bootstrap, chooser.choice(TOPICS))
    return cluster[chooser.choice(sorted(partitions, key=lambda partition: partition.id)).leader]


def java_hash_code(text: str) -> int:
    unsigned = sum(ord(character) * 31**power for power, character in enumerate(reversed(text))) % 2**32
    return unsigned - 2**32 if unsigned >= 2**31 else unsigned


def coordinator(topic: str, keys: list[str], cluster: Cluster, chooser: random.Random) -> Node:
    leaders = {partition.id: partition.leader for partition in partitions_of(cluster.bootstrap, topic)}
    return cluster[leaders[abs(java_hash_code(chooser.choice(keys))) % len(leaders)]]


def active_controller(cluster: Cluster, _chooser: random.Random) -> Node:
    rows = json.loads(succeeded(cluster.command("cluster", "status", "--output", "json")))
    leaders = [row["id"] for row in rows if row["quorum"] == "leader"]
    require(len(leaders) == 1, f"the quorum has the leaders {leaders}")
    return cluster[leaders[0]]


ROLES = {
    "partition leader": partition_leader,
    "group coordinator": partial(coordinator, GROUP_TOPIC, [READERS_GROUP, COPIER_ID]),
    "transaction coordinator": partial(coordinator, TRANSACTION_TOPIC, [*WRITER_IDS, COPIER_ID]),
    "active controller": active_controller,
}
