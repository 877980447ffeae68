"""The databases, connectors and SQL tables of one seed."""

import time
from dataclasses import dataclass

from system.cdc.deployment import Tidemill, request
from system.cdc.postgres import Database
from system.cdc.targets import PostgresCopy, SearchIndex, SqlCopy, SqlTable, Target
from system.cdc.workload import Table, ToastRemedy, Workload
from system.support.checks import CheckFailed, eventually, require

STEP_PAUSE_SECONDS = 0.1
UNUSUAL_SETTINGS = [
    "TimeZone = 'Asia/Kathmandu'",
    "DateStyle = 'German, DMY'",
    "IntervalStyle = 'sql_standard'",
    "bytea_output = 'escape'",
    "extra_float_digits = -3",
]
REMEDY_CONFIG = {
    ToastRemedy.AUTOSET: {"replica.identity.autoset.values": "public.*:FULL"},
    ToastRemedy.RESELECT: {
        "post.processors": "reselect",
        "post.processors.reselect.type": "io.debezium.processors.reselect.ReselectColumnsPostProcessor",
    },
}


@dataclass(frozen=True)
class Environment:
    postgres: Database
    search_address: str
    tidemill: Tidemill
    prefix: str
    """Starts the name of every topic and index, because other tests may share the search server."""


class Pipeline:
    def __init__(self, workload: Workload, environment: Environment) -> None:
        self.workload = workload
        self.environment = environment
        self.name = f"seed{workload.seed}"
        self.targets: list[Target] = []
        self.compared_values = 0

    def create_databases(self) -> None:
        postgres = self.environment.postgres
        self.source = postgres.create_database(self.name)
        self.copy = postgres.create_database(f"{self.name}_copy")
        self.source.execute(self.workload.setup_sql)
        self.copy.execute("".join(table.create_statement() for table in self.workload.tables if table.has_prepared_copy))
        if self.workload.has_unusual_settings:
            names = [self.source.name, self.copy.name]
            postgres.execute("".join(f"ALTER DATABASE {name} SET {setting};" for name in names for setting in UNUSUAL_SETTINGS))

    def create_connectors(self) -> None:
        source = {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "plugin.name": "pgoutput",
            "database.hostname": "127.0.0.1",
            "database.port": str(self.source.port),
            "database.user": "postgres",
            "database.dbname": self.source.name,
            "topic.prefix": f"{self.environment.prefix}{self.name}",
            "slot.name": self.name,
        }
        if self.environment.tidemill.uses_avro:
            # The topic prefix is not a valid Avro name.
            source["schema.name.adjustment.mode"] = "avro"
        self._create_connector("source", source | REMEDY_CONFIG.get(self.workload.toast_remedy, {}))
        topics = ",".join(map(self._topic, self.workload.tables))
        self._create_connector("copy", self._postgres_sink(topics) | {"collection.name.format": "${source.table}"})
        address = self.environment.search_address
        search = {
            "connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
            "connection.url": f"http://{address}",
            "topics": topics,
            "behavior.on.null.values": "delete",
        }
        self._create_connector("search", search)
        for table in self.workload.tables:
            common = (self.source, table, table.columns)
            self.targets.append(PostgresCopy(f"Postgres copy of {table.name}", *common, self.copy, table.name))
            self.targets.append(SearchIndex(f"index of {table.name}", *common, address, self._topic(table)))

    def create_sql_tables(self) -> None:
        """Creates a source table with the initial columns, and a copy of it that goes back to Postgres."""
        topics = []
        for table in self.workload.tables:
            if table.outgrows_sql_types:
                continue
            name = f"{self.name}_{table.name}"
            self._create_source_table(name, table)
            self._execute_sql(f"CREATE TABLE {name}_sql WITH (KAFKA_TOPIC='{name}_sql') AS SELECT * FROM {name};")
            topics.append(f"{name}_sql")
            inferred = {column.name for column in table.initial_columns}
            common = (self.source, table, [column for column in table.columns if column.name in inferred])
            self.targets.append(SqlTable(f"SQL table {table.name}", *common, self.environment.tidemill.sql_address, name))
            self.targets.append(SqlCopy(f"Postgres copy of SQL table {table.name}", *common, self.copy, f"{name}_sql"))
        if topics:
            self._create_connector("sql-copy", self._postgres_sink(",".join(topics)))

    def await_streaming(self) -> None:
        """Waits until the Postgres copy has the newest row of each table, so that the next kill interrupts live traffic."""

        query = "".join(f"SELECT max(revision) FROM {table.name};" for table in self.workload.tables)
        newest = self.source.execute(query)

        def failures_once_settled() -> list[str]:
            failures = self._task_failures()
            if not failures and self.copy.execute(query) != newest:
                raise CheckFailed("the Postgres copy does not catch up")
            return failures

        if failures := eventually(failures_once_settled):
            raise CheckFailed("\n".join(failures))

    def run_phase(self, number: int) -> None:
        for step in self.workload.phases[number]:
            if step.copy_sql:
                self.copy.execute(step.copy_sql)
            if step.source_sql:
                self.source.execute(step.source_sql)
            if step.restarts_source:
                eventually(lambda: self._call_worker("POST", f"/connectors/{self.name}-source/tasks/0/restart"))
            time.sleep(STEP_PAUSE_SECONDS)

    def verify(self) -> None:
        """Requires every target to match the source, and also a new SQL table if the columns have changed."""
        self._await_equality(self.targets)
        recreated: list[Target] = []
        for table in self.workload.tables:
            if table.columns != table.initial_columns:
                name = f"{self.name}_{table.name}_new"
                address = self.environment.tidemill.sql_address
                self._create_source_table(name, table)
                recreated.append(SqlTable(f"recreated SQL table {table.name}", self.source, table, table.columns, address, name))
        self._await_equality(recreated)

    def _await_equality(self, targets: list[Target]) -> None:
        pending = [(target, target.expected()) for target in targets]
        self.compared_values += sum(len(row) for _, expected in pending for row in expected.rows)

        def failures_once_equal() -> list[str]:
            while pending and not (failures := self._task_failures()):
                target, expected = pending[0]
                require(not target.differences(expected), f"the {target.label} differs")
                pending.pop(0)
            return failures if pending else []

        try:
            failures = eventually(failures_once_equal)
        except CheckFailed as timeout:
            failures = [str(timeout)]
        for target, expected in pending:
            examples = {(found.kind, found.column): found for found in target.differences(expected)}
            failures += [f"{target.label}: {difference}" for difference in examples.values()]
        require(not failures, "\n".join(failures))

    def _task_failures(self) -> list[str]:
        connectors = request(self.environment.tidemill.worker_address, "GET", "/connectors?expand=status")
        return [
            f"{name} failed: {task.get('trace')}"
            for name, connector in connectors.items()
            for task in [connector["status"]["connector"], *connector["status"]["tasks"]]
            if name.startswith(f"{self.name}-") and task["state"] == "FAILED"
        ]

    def _topic(self, table: Table) -> str:
        return f"{self.environment.prefix}{self.name}.public.{table.name}"

    def _postgres_sink(self, topics: str) -> dict[str, str]:
        return {
            "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
            "connection.url": f"jdbc:postgresql://127.0.0.1:{self.copy.port}/{self.copy.name}",
            "connection.username": "postgres",
            "topics": topics,
            "insert.mode": "upsert",
            "primary.key.mode": "record_key",
            "delete.enabled": "true",
            "schema.evolution": "basic",
        }

    def _call_worker(self, method: str, path: str, body: object = None) -> None:
        request(self.environment.tidemill.worker_address, method, path, body)

    def _create_connector(self, role: str, config: dict[str, str]) -> None:
        if role != "source":
            # After a kill, a static member replaces its predecessor at once instead of after session.timeout.ms.
            config = config | {"consumer.override.group.instance.id": role}
        self._call_worker("PUT", f"/connectors/{self.name}-{role}/config", config)

    def _execute_sql(self, statement: str) -> None:
        request(self.environment.tidemill.sql_address, "POST", "/ksql", {"ksql": statement})

    def _create_source_table(self, name: str, table: Table) -> None:
        format_ = "DEBEZIUM_AVRO" if self.environment.tidemill.uses_avro else "DEBEZIUM_JSON"
        self._execute_sql(f"CREATE SOURCE TABLE {name} WITH (KAFKA_TOPIC='{self._topic(table)}', FORMAT='{format_}');")
