"""The Java control, whose resume time is the reference for the other workloads."""

from pathlib import Path

from system.kafka.admin import create_topics
from system.kafka.faults.outputs import TopicOutput
from system.kafka.faults.workloads.base import Workload
from system.support.checks import require_records
from system.support.commands import output_of
from system.support.java import JVM_FLAGS, java
from system.support.tools import kafka_classpath


class Control(Workload):
    name = "java-control"

    def start(self):
        topics = ["control-input", "control-output"]
        create_topics(self.bootstrap, topics)
        classpath = kafka_classpath()
        # -path and -proc:none: the manifests of Kafka's jars name absent jars, and Log4j brings an annotation processor.
        flags = [*(f"-J{flag}" for flag in JVM_FLAGS), "-Xlint:all,-path", "-Werror", "-proc:none"]
        output_of("javac", *flags, "-cp", classpath, "-d", self.directory, Path(__file__).with_name("Copier.java"))
        self.launch(java(f"{self.directory}:{classpath}", "Copier", self.bootstrap, *topics, heap="128m"))
        self.outputs = [TopicOutput(self.name, self.bootstrap, "control-output", lambda _key, value: int(value))]

    def feed(self, sequence):
        self.feeder.send("control-input", sequence, str(sequence))

    def verify_outputs(self, total):
        require_records([record.sequence for record in self.outputs[0].records], range(total))
