"""Java commands, and Apache Kafka's tools and servers."""

import functools
from pathlib import Path

from system.support.checks import require
from system.support.servers import Agent, Server
from system.support.tools import kafka_classpath

# Several JVMs share as few as two cores.
JVM_FLAGS = [
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-Duser.timezone=UTC",
    "-Dorg.slf4j.simpleLogger.showDateTime=true",
    "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
]
KAFKA_READY_PATTERN = "Kafka Server started"
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"


def java(classpath: str, *arguments: object, heap: str = "384m") -> list[object]:
    return ["java", f"-Xmx{heap}", *JVM_FLAGS, "-cp", classpath, *arguments]


@functools.cache
def _tool_agent() -> Agent:
    quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"
    return Agent("kafka-tools", java(kafka_classpath(), quiet, Path(__file__).with_name("KafkaTools.java")))


def kafka_tool(class_name: str, *arguments: object) -> str:
    """Runs a tool, requires exit code 0, and returns its standard output and error.

    All calls share one JVM, because starting one takes seconds of CPU time.
    """
    response = _tool_agent().request({"tool": class_name, "arguments": [str(argument) for argument in arguments]})
    require(response["status"] == 0, f"{class_name} exited with code {response['status']}\n{response['output']}")
    return str(response["output"])


def format_kafka_node(properties_file: Path) -> None:
    kafka_tool("kafka.tools.StorageTool", "format", "--cluster-id", CLUSTER_ID, "--config", properties_file)


def kafka_node(properties_file: Path) -> Server:
    """Formats the storage of an Apache Kafka node, and returns the node without launching it."""
    format_kafka_node(properties_file)
    node = Server(properties_file.stem, java(kafka_classpath(), "kafka.Kafka", properties_file), properties_file.parent)
    node.ready_pattern = KAFKA_READY_PATTERN
    return node
