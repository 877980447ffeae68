"""A distributed Connect worker with an exactly-once file source and an at-least-once file sink."""

from functools import partial

from system.kafka.admin import create_topics
from system.kafka.faults.outputs import FileOutput, TopicOutput
from system.kafka.faults.workloads.base import Workload
from system.support.checks import CheckFailed, eventually, require, require_records
from system.support.ports import free_port
from system.support.rest import RestClient

STORAGE_TOPICS = ("config", "offset", "status")
TRANSFORMS = "org.apache.kafka.connect.transforms"
SHARED = {
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.storage.StringConverter",
}
CONNECTORS = {
    "connect-source": {
        "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector",
        "file": "source.txt",
        "topic": "source-output",
        # The line is also the key; the sticky partitioner would write keyless records to one partition.
        "transforms": "hoist,key,unwrap",
        "transforms.hoist.type": f"{TRANSFORMS}.HoistField$Value",
        "transforms.hoist.field": "line",
        "transforms.key.type": f"{TRANSFORMS}.ValueToKey",
        "transforms.key.fields": "line",
        "transforms.unwrap.type": f"{TRANSFORMS}.ExtractField$Value",
        "transforms.unwrap.field": "line",
    },
    "connect-sink": {
        "connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector",
        "file": "sink.txt",
        "topics": "sink-input",
    },
}


class Connect(Workload):
    """Each output has the name of its connector."""

    name = "connect"

    def start(self):
        create_topics(self.bootstrap, ["source-output", "sink-input"])
        (self.directory / "source.txt").touch()
        self.address = f"127.0.0.1:{free_port()}"
        self.status_client = RestClient(self.address, timeout=2)
        with self.environment.report.check("the Connect worker starts at the first attempt"):
            self.launch_worker()
        # The failure is recorded. Each further attempt may create one storage topic, so that the other checks can run.
        for _topic in STORAGE_TOPICS:
            if not self.server.is_running:
                try:
                    self.launch_worker()
                except CheckFailed:
                    self.environment.report.log("a further attempt to start the Connect worker failed")
        self.server.require_alive()
        for name, config in CONNECTORS.items():
            # Like Kafka Connect, the worker responds with 409 until its first rebalance has completed.
            body = {"name": name, "config": {**SHARED, **config}}
            eventually(partial(RestClient(self.address).call, "POST", "/connectors", body))
        self.source = TopicOutput("connect-source", self.bootstrap, "source-output", lambda _key, value: int(value))
        self.sink = FileOutput("connect-sink", self.directory / "sink.txt")
        self.outputs = [self.source, self.sink]

    def launch_worker(self):
        settings = ["group.id=connect", "exactly.once.source.support=enabled"]
        if self.environment.brokers == 1:
            settings += [f"{topic}.storage.replication.factor=1" for topic in STORAGE_TOPICS]
        options = [f"-X{setting}" for setting in settings]
        self.launch_server("connect", "--listen", self.address, "--files", self.directory, *options)

    def feed(self, sequence):
        with (self.directory / "source.txt").open("a") as source:
            source.write(f"{sequence}\n")
        self.feeder.send("sink-input", sequence, str(sequence))

    def verify_outputs(self, total):
        require_records([record.sequence for record in self.source.records], range(total))
        require_records([record.sequence for record in self.sink.records], range(total), allow_duplicates=True)

    def verify_queries(self, total):
        def is_running(connector):
            states = self.task_states(connector)
            require(states == ["RUNNING"], f"the task states are {states}")

        for connector in CONNECTORS:
            with self.environment.report.check(f"the task of {connector} is RUNNING at the end"):
                eventually(partial(is_running, connector))

    def task_states(self, connector):
        status = self.status_client.call("GET", f"/connectors/{connector}/status").json()
        return [task["state"] for task in status["tasks"]]
