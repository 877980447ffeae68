"""The databases, connectors and views of one seed, and the events that happen to them."""

import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from system.cdc.deployment import delete_indexes, request
from system.cdc.lifecycle.history import SETUP, STEADY, VIEW_TABLES, VIEWS, Action, Event, History
from system.cdc.pipeline import Environment
from system.support.checks import CheckFailed, eventually, require
from system.support.commands import output_of
from system.support.files import TIDEMILL

EVENT_PAUSE_SECONDS = 0.3
# Several of the broker's retention checks.
EXPIRY_SECONDS = 1.5
SINKS = ["copy", "view-copy", "search"]
_REJECTED_SUBJECT = re.compile(r"([\w.]+\.public\.\w+-(?:key|value))\b.*tidemill schema compatibility", re.DOTALL)
_IDENTITY_ADVICE = re.compile(r"run (ALTER TABLE \S+ REPLICA IDENTITY \w+)")


class Pipeline:
    def __init__(self, history: History, environment: Environment, has_presets: bool) -> None:
        self.history = history
        self.environment = environment
        self.has_presets = has_presets
        self.name = f"seed{history.seed}"
        self.prefix = f"{environment.prefix}{self.name}"
        self.queries = {name: definitions[0] for name, definitions in VIEWS.items()}
        self._excluded = ["ignored", "stage", "retired"]
        self._advised_keys: dict[str, str] = {}

    def create(self) -> None:
        postgres = self.environment.postgres
        self.source = postgres.create_database(self.name)
        self.copy = postgres.create_database(f"{self.name}_copy")
        self.source.execute(SETUP)
        for role in ["source", *SINKS]:
            self._put(role)
        format_ = "DEBEZIUM_AVRO" if self.environment.tidemill.uses_avro else "DEBEZIUM_JSON"
        for table in sorted({table for tables in VIEW_TABLES.values() for table in tables}):
            statement = f"CREATE SOURCE TABLE IF NOT EXISTS {self.name}_{table} WITH (KAFKA_TOPIC='{self.topic(table)}', FORMAT='{format_}');"
            self._execute_eventually(statement)
        for view in VIEWS:
            self._define(view)
        streaming = f"SELECT FROM pg_replication_slots WHERE slot_name = '{self.name}' AND active"
        eventually(lambda: require(self.source.rows(streaming), "the source is not streaming"))

    def run_phase(self, number: int) -> None:
        for event in self.history.phases[number]:
            self._run(event)
            time.sleep(EVENT_PAUSE_SECONDS)

    def topic(self, table: str) -> str:
        return f"{self.prefix}.public.{table}"

    def view_topic(self, view: str) -> str:
        return f"{self.prefix}_{view}"

    def call_worker(self, method: str, role: str, path: str = "", body: object = None) -> Any:
        return eventually(lambda: request(self.environment.tidemill.worker_address, method, f"/connectors/{self.name}-{role}{path}", body))

    def execute(self, statement: str) -> Any:
        return request(self.environment.tidemill.sql_address, "POST", "/ksql", {"ksql": statement})

    def follow_advice(self) -> None:
        """Does what the error of a failed source asks for, and then raises that error.

        Like Debezium, its class stops at an incompatible Avro schema, and at a delete that lacks the key.
        """
        if self.has_presets:
            return
        tasks = self.call_worker("GET", "source", "/status")["tasks"]
        for trace in [task["trace"] for task in tasks if task["state"] == "FAILED"]:
            if (rejected := _REJECTED_SUBJECT.search(trace)) and f".{STEADY}-" not in rejected[1]:
                request(self.environment.tidemill.registry_address, "PUT", f"/config/{rejected[1]}", {"compatibility": "NONE"})
            elif advice := _IDENTITY_ADVICE.search(trace):
                self.source.execute(advice[1])
                self._advised_keys["event.processing.failure.handling.mode"] = "warn"
                self._put("source")
            else:
                continue
            self.call_worker("POST", "source", "/tasks/0/restart")
            raise CheckFailed(f"the source has stopped: {trace}")

    def _eventually(self, action: Callable[[], object]) -> None:
        """Repeats an action that may need a running source."""

        def attempt() -> None:
            self.follow_advice()
            action()

        eventually(attempt)

    def _run(self, event: Event) -> None:
        topic = self.topic(event.subject)
        match event.action:
            case Action.SQL:
                self.source.execute(f"BEGIN; {event.subject}; COMMIT;")
            case Action.LOSE_SLOT:
                with self._stopped("source"):
                    drop = f"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '{self.name}'"
                    eventually(lambda: self.source.execute(drop))
                    self.source.execute(event.writes)
            case Action.INCLUDE_TABLE:
                self._include(event.subject)
            case Action.EXPIRE:
                with self._stopped("copy"), self._stopped("search"):
                    self.source.execute(event.writes)
                    self._alter(topic, "cleanup.policy=delete", "retention.ms=1")
                    time.sleep(EXPIRY_SECONDS)
                    self._alter(topic, "cleanup.policy=compact", "retention.ms=604800000")
            case Action.COMPACT:
                self._alter(topic, "min.compaction.lag.ms=0", "segment.ms=200", "min.cleanable.dirty.ratio=0.01")
            case Action.DELETE_TOPIC:
                self._topic_command("delete", topic)
            case Action.REPLACE_VIEW:
                first, second = VIEWS[event.subject]
                self.queries[event.subject] = second if self.queries[event.subject] == first else first
                # With Debezium's class, a topic that has lost rows stays incomplete.
                self._define(event.subject, "" if self.has_presets else "SET 'tidemill.lost.records.action'='skip';")
            case Action.RECREATE_SINK:
                self._recreate(event.subject)
        self.source.execute(event.writes)

    def _include(self, table: str) -> None:
        self._excluded.remove(table)

        def put() -> None:
            try:
                request(self.environment.tidemill.worker_address, "PUT", f"/connectors/{self.name}-source/config", self._source_config())
            except CheckFailed as error:
                # Debezium's class rejects every configuration while a table has such an identity.
                if not self.has_presets and (advice := _IDENTITY_ADVICE.search(str(error))):
                    self.source.execute(advice[1].replace("\\", ""))
                raise

        eventually(put)

    def _execute_eventually(self, statement: str) -> None:
        self._eventually(lambda: self.execute(statement))

    def _define(self, view: str, setting: str = "") -> None:
        head = f"CREATE OR REPLACE MATERIALIZED VIEW {self.name}_{view} WITH (KAFKA_TOPIC='{self.view_topic(view)}')"
        self._execute_eventually(f"{setting} {head} AS {self.queries[view].format(p=f'{self.name}_')};")

    @contextmanager
    def _stopped(self, role: str) -> Iterator[None]:
        self.call_worker("PUT", role, "/stop")
        yield
        self.call_worker("PUT", role, "/resume")

    def _recreate(self, role: str) -> None:
        """Deletes a sink and its targets, and creates the sink again."""
        address = self.environment.tidemill.worker_address
        path = f"/connectors/{self.name}-{role}"
        self.call_worker("PUT", role, "/stop")
        eventually(lambda: f"{self.name}-{role}" in request(address, "GET", "/connectors") and request(address, "DELETE", path))
        if role == "copy":
            self.copy.execute("".join(f"DROP TABLE IF EXISTS {table};" for table in self.history.tables))
        else:
            delete_indexes(self.environment.search_address, f"{self.prefix}.public.")
        self._put(role)

    def _topic_command(self, *arguments: str) -> None:
        self._eventually(lambda: output_of(TIDEMILL, "topic", *arguments, "--bootstrap-server", self.environment.tidemill.bootstrap_server))

    def _alter(self, topic: str, *settings: str) -> None:
        self._topic_command("alter", topic, *(f"--config={setting}" for setting in settings))

    def _put(self, role: str) -> None:
        config = self._source_config() if role == "source" else self._sink_config(role)
        self.call_worker("PUT", role, "/config", config)

    def _source_config(self) -> dict[str, str]:
        excluded = ",".join(f"public.{table}" for table in self._excluded)
        common = {"topic.prefix": self.prefix, "slot.name": self.name, "table.exclude.list": excluded}
        if self.has_presets:
            return common | {"connector.class": "tidemill.PostgresSource", "url": self.source.url}
        if self.history.seed % 2 == 0:
            # Otherwise the status names each table whose updates omit a TOASTed value, which excuses its targets.
            common["replica.identity.autoset.values"] = "public.*:FULL"
        common |= self._advised_keys
        return common | {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.hostname": "127.0.0.1",
            "database.port": str(self.source.port),
            "database.user": "postgres",
            "database.dbname": self.source.name,
            "publish.via.partition.root": "true",
            "snapshot.mode": "when_needed",
        }

    def _sink_config(self, role: str) -> dict[str, str]:
        suffix = {"copy": r"\.public\..*", "view-copy": "_.*", "search": "[._].*"}[role]
        # After a kill, a static member replaces its predecessor at once instead of after session.timeout.ms.
        common = {"topics.regex": re.escape(self.prefix) + suffix, "consumer.override.group.instance.id": role}
        search_url = f"http://{self.environment.search_address}"
        if self.has_presets:
            kind = {"connector.class": "tidemill.ElasticsearchSink", "url": search_url}
            return common | (kind if role == "search" else {"connector.class": "tidemill.PostgresSink", "url": self.copy.url})
        if role == "search":
            kind = {"connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector", "connection.url": search_url}
            # The class's default of three seconds is too short for a server that ten pipelines share.
            return common | kind | {"behavior.on.null.values": "delete", "read.timeout.ms": "60000"}
        return common | {
            "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
            "connection.url": f"jdbc:postgresql://127.0.0.1:{self.copy.port}/{self.copy.name}",
            "connection.username": "postgres",
            "collection.name.format": "${source.table}" if role == "copy" else "${topic}",
            "insert.mode": "upsert",
            "primary.key.mode": "record_key",
            "delete.enabled": "true",
            "schema.evolution": "basic",
        }
