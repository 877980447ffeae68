"""A SQL server with an exactly-once aggregation and an exactly-once stream-table join."""

import json
from collections import Counter

from system.kafka.admin import create_topics, partitions_of
from system.kafka.faults.outputs import TopicOutput
from system.kafka.faults.workloads.base import KEYS, Workload
from system.support.checks import eventually, require, require_none, require_records
from system.support.ports import free_port
from system.support.rest import RestClient

STATEMENTS = [
    "CREATE STREAM events (id STRING KEY, seq BIGINT, bucket STRING) WITH (kafka_topic='events', value_format='JSON');",
    "CREATE TABLE labels (id STRING PRIMARY KEY, label STRING) WITH (kafka_topic='labels', value_format='JSON');",
    # Grouping by a value column adds a repartition topic.
    """CREATE TABLE counts WITH (kafka_topic='counts') AS
       SELECT bucket, COUNT(*) AS n, MAX(seq) AS seq FROM events GROUP BY bucket;""",
    """CREATE STREAM joined WITH (kafka_topic='joined') AS
       SELECT e.id AS id, e.seq AS seq, l.label AS label FROM events e JOIN labels l ON e.id = l.id;""",
]


def key_of(sequence):
    return f"k{sequence % KEYS}"


def label_of(sequence):
    return f"label-{sequence % KEYS}"


def sequence_of(_key, value):
    return json.loads(value)["SEQ"]


def expected_counts(total):
    return Counter(map(key_of, range(total))).items()


class Sql(Workload):
    name = "sql"

    def start(self):
        create_topics(self.bootstrap, ["events", "labels"])
        for number in range(KEYS):
            self.feeder.send("labels", number, json.dumps({"label": label_of(number)}), key_of(number))
        self.feeder.flush()
        self.address = f"127.0.0.1:{free_port()}"
        settings = [f"state.dir={self.directory}", "processing.guarantee=exactly_once_v2", "auto.offset.reset=earliest"]
        self.launch_server("sql", "--listen", self.address, *(f"-Xksql.streams.{setting}" for setting in settings))
        for statement in STATEMENTS:
            self.execute(statement)
        if self.environment.brokers > 2:
            with self.environment.report.check("CREATE STREAM AS SELECT inherits the replication factor of its source"):
                self.verify_inherited_replication_factor()
        self.counts = TopicOutput("sql-count", self.bootstrap, "counts", sequence_of)
        self.joined = TopicOutput("sql-join", self.bootstrap, "joined", sequence_of)
        self.outputs = [self.counts, self.joined]

    def execute(self, statement):
        RestClient(self.address).call("POST", "/ksql", {"ksql": statement})

    def verify_inherited_replication_factor(self):
        create_topics(self.bootstrap, ["two-replicas"], replicas=2)
        self.execute("CREATE STREAM two (x INT) WITH (kafka_topic='two-replicas', value_format='JSON');")
        self.execute("CREATE STREAM two_copy WITH (kafka_topic='two-replicas-copy') AS SELECT * FROM two;")
        partitions = eventually(lambda: partitions_of(self.bootstrap, "two-replicas-copy"))
        # With min.insync.replicas=2 these topics cannot tolerate a fault, so the query must not stay.
        self.execute("DROP STREAM two_copy;")
        replicas = [len(partition.replicas) for partition in partitions]
        require(set(replicas) == {2}, f"the source has 2 replicas, the partitions of the sink have {replicas}")

    def feed(self, sequence):
        value = json.dumps({"seq": sequence, "bucket": key_of(sequence)})
        self.feeder.send("events", sequence, value, key_of(sequence))

    def verify_outputs(self, total):
        joined = [(r.key, r.sequence, json.loads(r.value)["LABEL"]) for r in self.joined.records]
        require_records(joined, [(key_of(number), number, label_of(number)) for number in range(total)])
        # Updates may be coalesced, but each one must have the count that its highest sequence number implies.
        updates = [(r.key, r.sequence, json.loads(r.value)["N"]) for r in self.counts.records]
        require_none([(key, seq, n) for key, seq, n in updates if n != seq // KEYS + 1], "updates have a wrong count")
        require_none([update for update, times in Counter(updates).items() if times > 1], "updates are duplicated")
        require_records({key: n for key, _seq, n in updates}.items(), expected_counts(total))

    def verify_queries(self, total):
        with self.environment.report.check("pull queries return the exact counts"):
            expected = dict(expected_counts(total))
            eventually(lambda: require_records(self.pull("SELECT bucket, n FROM counts;"), expected.items()))
            for key, count in expected.items():
                require_records(self.pull(f"SELECT bucket, n FROM counts WHERE bucket = '{key}';"), [(key, count)])

    def pull(self, query):
        response = RestClient(self.address).call("POST", "/query", {"ksql": query}).json()
        return [tuple(part["row"]["columns"]) for part in response if part.get("row")]
