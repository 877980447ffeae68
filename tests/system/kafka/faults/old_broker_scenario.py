"""The command line and all workloads against Apache Kafka 2.6."""

import json

from system.kafka.admin import PARTITIONS, create_topics, partitions_of
from system.kafka.faults.deployment import Deployment
from system.kafka.faults.old_broker import start_old_broker
from system.support.checks import require, require_records
from system.support.commands import output_of
from system.support.files import TIDEMILL

LINES = ["one", "two", "three"]


def check_commands(environment):
    check = environment.report.check

    def tidemill(*arguments, stdin=""):
        options = ["--bootstrap-server", environment.bootstrap, "--output", "jsonl"]
        printed = output_of(TIDEMILL, *arguments, *options, stdin=stdin)
        return [json.loads(line) for line in printed.splitlines()]

    # The other commands use a topic that does not depend on `topic create`.
    create_topics(environment.bootstrap, ["greetings"])
    with check("tidemill topic create"):
        tidemill("topic", "create", "created", "--partitions", 2)
        require_records([partition.id for partition in partitions_of(environment.bootstrap, "created")], range(2))
    with check("tidemill topic list"):
        require_records([row["name"] for row in tidemill("topic", "list")], ["created", "greetings"])
    with check("tidemill produce"):
        tidemill("produce", "greetings", stdin="".join(f"{line}\n" for line in LINES))
    with check("tidemill topic describe"):
        rows = tidemill("topic", "describe", "greetings")
        require_records([(row["partition"], row["leader"]) for row in rows], [(p, 1) for p in range(PARTITIONS)])
        require(sum(row["end_offset"] for row in rows) == len(LINES), f"wrong end offsets: {rows}")
    with check("tidemill consume --group"):
        rows = tidemill("consume", "greetings", "--from-beginning", "--count", len(LINES), "--group", "readers")
        require_records([row["value"] for row in rows], LINES)
        tidemill("produce", "greetings", "--value", "four")
        rows = tidemill("consume", "greetings", "--count", 1, "--group", "readers")
        require_records([row["value"] for row in rows], ["four"])
    with check("tidemill group list"):
        require_records([row["group"] for row in tidemill("group", "list")], ["readers"])
    with check("tidemill health"):
        require_records([(row["healthy"], row["brokers"]) for row in tidemill("health")], [(True, 1)])


def run_on_old_broker(environment, workloads):
    environment.report.scenario = "old-broker"
    environment.bootstrap = start_old_broker(environment)
    environment.brokers = 1
    check_commands(environment)
    with Deployment(environment) as deployment:
        deployment.start(workloads)
        deployment.check_progress()
        deployment.check_results()
