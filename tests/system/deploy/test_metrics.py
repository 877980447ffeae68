"""A real Prometheus scrapes every role under a workload, and evaluates the expressions of the dashboard and the alerts."""

import json
import re
import unittest
import urllib.parse

import yaml

from system.cluster.clients import Clients
from system.cluster.nodes import Cluster
from system.deploy.loopback import DEPLOY, fetch
from system.support.checks import eventually, require
from system.support.commands import output_of
from system.support.files import ROOT, TIDEMILL, new_directory
from system.support.ports import free_port
from system.support.servers import DevServer, Server, start_postgres
from system.support.tools import program, psql

ALERTS = DEPLOY / "prometheus" / "alerts.yaml"
GROUP = 'a "quoted" \\ group'
QUERIES = """
    CREATE STREAM clicks (page STRING, ts BIGINT) WITH (KAFKA_TOPIC='clicks', FORMAT='JSON', PARTITIONS=1, TIMESTAMP='ts');
    CREATE MATERIALIZED VIEW pages WITH (WATERMARK_DELAY='0 SECONDS', IDLE_TIMEOUT='1 HOUR', PARTITIONS=2) AS
        SELECT page, window_start, COUNT(*) AS n FROM TUMBLE(clicks, ts, INTERVAL '1' DAY) GROUP BY page, window_start;
    CREATE STREAM homes AS SELECT * FROM clicks WHERE page = 'home';"""


class Metrics(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.at = cls.enterClassContext(DevServer()).start().addresses
        directory = new_directory("prometheus")
        config = yaml.safe_load((DEPLOY / "prometheus" / "prometheus.yaml").read_text())
        config |= {"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": [str(ALERTS)]}
        config["scrape_configs"][0]["static_configs"] = [{"targets": [cls.at[role] for role in ("metrics", "connect", "sql", "registry", "console")]}]
        config["scrape_configs"].append({"job_name": "cluster", "static_configs": [{"targets": [cls.start_cluster_node()]}]})
        file = directory / "prometheus.yaml"
        cls.prometheus = f"127.0.0.1:{free_port()}"
        file.write_text(yaml.safe_dump(config))
        options = [f"--config.file={file}", f"--storage.tsdb.path={directory / 'tsdb'}", f"--web.listen-address={cls.prometheus}"]
        cls.enterClassContext(Server("prometheus", [program("prometheus"), *options], directory)).launch()
        cls.start_connectors()
        fetch(f"http://{cls.at['sql']}/ksql", {"ksql": QUERIES})
        clicks = [{"page": "home", "ts": 5000}, {"page": "shop", "ts": 6000}, {"page": "home", "ts": 1000}]
        cls.tidemill("produce", "clicks", stdin="".join(f"{json.dumps(click)}\n" for click in clicks) + "not JSON\n")
        cls.tidemill("group", "reset-offsets", GROUP, "--topic=clicks", "--to-offset=1", "--execute")

    @classmethod
    def start_cluster_node(cls):
        """Returns the HTTP address of a voter with a topic that has too few replicas. A standalone broker lacks those gauges."""
        cluster = cls.enterClassContext(Cluster.of(1, {"cluster.enable": "true", "default.replication.factor": 3})).start()
        Clients(cluster).create_topic("single", 2, replicas=1)
        return f"{cluster[1].host}:{cluster[1].http_port}"

    @classmethod
    def tidemill(cls, *arguments, stdin=""):
        return output_of(TIDEMILL, *arguments, f"--bootstrap-server={cls.at['kafka']}", stdin=stdin)

    @classmethod
    def start_connectors(cls):
        port = str(cls.enterClassContext(start_postgres()).port)
        tables = "CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1), (2); CREATE DATABASE reports;"
        output_of(psql(), "-X", "-h127.0.0.1", f"-p{port}", "-Upostgres", stdin=tables)
        source, sink = (json.loads((ROOT / "examples/cdc" / file).read_text().replace("5432", port)) for file in ("shop.json", "postgres-sink.json"))
        sink["config"]["topics"] = "shop.public.items"
        for connector in (source, sink):
            fetch(f"http://{cls.at['connect']}/connectors", connector)

    def query(self, expression):
        found = json.loads(fetch(f"http://{self.prometheus}/api/v1/query?{urllib.parse.urlencode({'query': expression})}"))
        return [float(series["value"][1]) for series in found["data"]["result"]]

    def require_series(self, expression):
        with self.subTest(expression):
            eventually(lambda: require(self.query(expression), "no series"))

    def test_the_values_are_those_of_the_workload(self):
        expected = {
            "sum(up)": 6,
            "tidemill_partitions_below_default_replication_factor": 2,
            'ALERTS{alertname="TidemillPartitionsBelowDefaultReplicationFactor", alertstate="pending"}': 1,
            'count(ALERTS{alertname=~"Tidemill(Disk(Full|Hanging)|OfflineReplicas|VoterStopped)"}) or vector(0)': 0,
            f"kafka_consumergroup_lag{{consumergroup={json.dumps(GROUP)}}}": 3,
            'kafka_topic_partition_current_offset{topic="clicks"}': 4,
            'tidemill_sql_query_rows_in_total{query=~"VIEW_PAGES.*"}': 4,
            'tidemill_sql_query_rows_out_total{query=~"VIEW_PAGES.*"}': 2,
            'tidemill_sql_query_rows_late_total{query=~"VIEW_PAGES.*"}': 1,
            'tidemill_sql_query_rows_skipped_total{query=~"VIEW_PAGES.*"}': 1,
            'tidemill_sql_query_rows_out_total{query=~"CSAS_HOMES.*"}': 2,
            'kafka_connect_sink_task_sink_record_send_total{connector="reports"}': 2,
            'kafka_network_requestmetrics_requests_total{job="tidemill", request="OffsetCommit"} > bool 0': 1,
        }
        for expression, value in expected.items():
            with self.subTest(expression):
                eventually(lambda e=expression, v=value: require(self.query(e) == [v], f"{self.query(e)}, not {v}"))

    def test_every_panel_has_data(self):
        panels = json.loads((DEPLOY / "grafana" / "tidemill.json").read_text())["panels"]
        expressions = [target["expr"] for panel in panels for target in panel.get("targets", [])]
        self.assertGreater(len(expressions), 20)
        for expression in expressions:
            self.require_series(expression.replace("$job", "tidemill|cluster").replace("$__rate_interval", "1m"))

    def test_every_alert_compares_existing_series(self):
        rules = yaml.safe_load(ALERTS.read_text())["groups"][0]["rules"]
        self.assertGreater(len(rules), 10)
        for rule in rules:
            # With `bool`, a comparison has a result for each series, whether it holds or not. No query fails here.
            self.require_series(re.sub(r" (==|!=|<|>) ", r" \1 bool ", rule["expr"].replace('status="error"', 'status="running"')))
        self.tidemill("topic", "create", "noise")
        fetch(f"http://{self.at['sql']}/ksql", {"ksql": "CREATE STREAM noise (a INT) WITH (KAFKA_TOPIC='noise', FORMAT='JSON'); CREATE STREAM quiet AS SELECT * FROM noise;"})
        self.require_series('tidemill_sql_query_rows_skipped_total{query=~"CSAS_QUIET.*"} == 0')
        self.tidemill("produce", "noise", stdin="not JSON\n")
        self.require_series('ALERTS{alertname="TidemillQuerySkipsRecords", alertstate="firing", query=~"CSAS_QUIET.*"}')
        loaded = json.loads(fetch(f"http://{self.prometheus}/api/v1/rules"))["data"]["groups"][0]["rules"]
        self.assertEqual([rule["health"] for rule in loaded], ["ok"] * len(rules))

    def test_every_role_is_live_and_ready(self):
        for role in ("metrics", "connect", "sql", "registry", "console"):
            for path in ("live", "ready"):
                self.assertTrue(fetch(f"http://{self.at[role]}/health/{path}"), role)
