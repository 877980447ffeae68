"""Requests between two SQL servers and two Connect workers carry the caller's credentials."""

import json

from system.security.rest.deployment import (
    ADMIN,
    RestServer,
    TestCase,
    await_acls,
    await_states,
    client_tls,
    cluster,
    file_sink,
    start,
    storage_topics,
)
from system.security.rest.rest_client import Client, basic, bearer
from system.security.rest.sql_cases import sink
from system.support.checks import eventually, require
from system.support.files import new_directory, write_properties
from system.support.rest import NoResponse

KEYS = [f"key-{number}" for number in range(16)]


class Forwarding(TestCase):
    """`allowed` may use the topic. `denied` may change the servers and connectors, but has no ACL on the topic."""

    name = "forwarding"
    client_auth = "none"
    client_certificate = None

    @classmethod
    def setUpClass(cls):
        kafka = cluster()
        name = cls.name
        kafka.add_users("allowed", "denied")
        groups = f"--group tidemill:sql:{name} --group tidemill:connect:{name}"
        kafka.allow("allowed denied", f"AlterConfigs --resource-pattern-type prefixed {groups}")
        kafka.allow("allowed", f"Read --topic {name}")
        kafka.admin(f"topic create {name} --partitions 4")
        kafka.admin(f"produce {name} --key-separator =", stdin="".join(f'{key}={{"v":1}}\n' for key in KEYS))
        shared = {"listeners.https.ssl.client.auth": cls.client_auth}
        cls.workers = [RestServer("connect", {**shared, "group.id": name, **storage_topics(name)}) for _ in range(2)]
        # Only the first server has the super user `partial-admin`, so only the second can deny this user.
        cls.servers = [
            RestServer("sql", {**shared, "ksql.service.id": name, "ksql.connect.url": worker.url, "super.users": users})
            for worker, users in zip(cls.workers, ["User:admin;User:partial-admin", "User:admin"], strict=True)
        ]
        for server in cls.workers + cls.servers:
            server.tls_context = client_tls(cls.client_certificate)
        start(cls.addClassCleanup, *cls.workers, *cls.servers)
        table = f"CREATE SOURCE TABLE t (k STRING PRIMARY KEY, v INT) WITH (KAFKA_TOPIC='{name}', VALUE_FORMAT='JSON');"
        cls.servers[0].statement(ADMIN, table).expect(200)
        await_acls()

    def keys(self, server, authorization, condition=""):
        response = server.statement(authorization, f"SELECT k FROM t {condition};", "/query").expect(200)
        return sorted(part["row"]["columns"][0] for part in response.json() if "row" in part)

    def await_shared_table(self):
        def require_both_active():
            for server in self.servers:
                hosts = server.request(ADMIN, "GET", "/clusterStatus").expect(200).json()["clusterStatus"].values()
                queries = [query for host in hosts for query in host["activeStandbyPerQuery"].values()]
                require(sum(bool(query["activePartitions"]) for query in queries) == 2, f"not shared: {queries}")
                require(self.keys(server, ADMIN) == sorted(KEYS), "rows are missing")

        eventually(require_both_active)

    def test_a_pull_query_is_forwarded_for_an_allowed_caller_only(self):
        self.await_shared_table()
        for server in self.servers:
            for authorization in [basic("allowed"), bearer("allowed")]:
                self.assertEqual(self.keys(server, authorization), sorted(KEYS))
            for key in KEYS:
                self.assertEqual(self.keys(server, basic("allowed"), f"WHERE k = '{key}'"), [key])
                server.statement(basic("denied"), f"SELECT k FROM t WHERE k = '{key}';", "/query").expect(403)

    def test_the_receiver_of_a_pull_query_authorizes_the_caller_again(self):
        self.await_shared_table()
        response = self.servers[0].statement(bearer("partial-admin"), "SELECT k FROM t;", "/query")
        self.assertIn("not authorized", response.text)
        self.assertLess(response.text.count("key-"), len(KEYS))
        self.assert_denial_logged(self.servers[1], "partial-admin", f"tidemill:sql:{self.name}")

    def test_the_marks_of_a_forwarded_request_grant_nothing(self):
        self.await_shared_table()
        properties = {"ksql.query.pull.skip.forwarding": self.name, "ksql.query.pull.partitions": "0,1,2,3"}
        query = {"sql": "SELECT k FROM t;", "properties": properties}
        connector = file_sink(self.name)
        for authorization, status in [(None, 401), ("Local x", 401), (basic("denied"), 403)]:
            self.servers[0].request(authorization, "POST", "/query-stream", query).expect(status)
            for worker in self.workers:
                mark = {"x-tidemill-forwarded": "true"}
                # A follower rejects a forwarded request with 409.
                worker.request(authorization, "PUT", "/connectors/marked/config", connector, mark).expect(status, 409)
        self.workers[0].request(ADMIN, "GET", "/connectors/marked").expect(404)

    def change(self, send, status):
        """Sends a connector change, again if a rebalance rejects it."""
        response = eventually(lambda: send().expect(200, 201, 202, 204, 400, 401, 403, 404, 500))
        return response.expect(status)

    def test_a_connector_change_is_forwarded_for_an_allowed_caller_only(self):
        config = file_sink(self.name)
        for number, worker in enumerate(self.workers):
            path = f"/connectors/rest-{number}"

            def send(authorization, method, suffix, status, body=None, worker=worker, path=path):
                self.change(lambda: worker.request(authorization, method, path + suffix, body), status)

            send(basic("denied"), "PUT", "/config", 403, config)
            send(ADMIN, "GET", "", 404)
            send(basic("allowed"), "PUT", "/config", 201, config)
            await_states(worker, f"rest-{number}", "RUNNING", "RUNNING")
            send(bearer("denied"), "PATCH", "/config", 403, {"file": "other.txt"})
            send(bearer("allowed"), "DELETE", "", 204)
        # The leader has authorized the changes that both workers received, as their caller.
        logs = [worker.log() for worker in self.workers]
        self.assertEqual(sorted(log.count('principal="User:allowed" connector=Some("rest-') > 0 for log in logs), [False, True])

    def test_create_connector_is_authorized_as_its_caller(self):
        for number, (server, worker) in enumerate(zip(self.servers, self.workers, strict=True)):
            create = sink(f"sql-{number}", self.name)
            response = self.change(lambda server=server, create=create: server.statement(basic("denied"), create), 403)
            self.assertIn("User:denied", response.text)
            worker.request(ADMIN, "GET", f"/connectors/sql-{number}").expect(404)
            self.change(lambda server=server, create=create: server.statement(basic("allowed"), create), 200)
            await_states(worker, f"sql-{number}", "RUNNING", "RUNNING")
            self.assertRegex("".join(worker.log() for worker in self.workers), f"User:allowed.*sql-{number}")


class ForwardingWithClientCertificates(Forwarding):
    name = "mutual"
    client_auth = "required"
    client_certificate = "client"

    def test_a_trusted_certificate_is_required_but_identifies_no_caller(self):
        for server in [self.servers[0], self.workers[0]]:
            for certificate in [None, "selfsigned"]:
                with self.assertRaises(NoResponse):
                    Client(server.address, client_tls(certificate)).request(ADMIN, "GET", "/")
            server.request(None, "GET", "/").expect(401)


class Standalone(TestCase):
    def test_a_worker_with_authentication_creates_the_connectors_of_its_files(self):
        cluster().admin("topic create standalone")
        directory = new_directory("standalone")
        source = {"name": "source", "connector.class": "FileStreamSourceConnector", "file": "in.txt", "topic": "standalone"}
        files = [write_properties(directory / "source.properties", source), directory / "sink.json"]
        files[1].write_text(json.dumps({"name": "sink", "config": file_sink("standalone")}))
        properties = {"offset.storage.file.filename": directory / "offsets", "listeners.https.ssl.client.auth": "required"}
        worker = RestServer("connect", properties, arguments=files, config_option="--standalone")
        worker.tls_context = client_tls("client")
        (worker.files / "in.txt").write_text("line\n")
        start(self.addCleanup, worker)
        output = worker.files / "sink.txt"
        eventually(lambda: require(output.exists() and output.read_text() == "line\n", "the line has not arrived"))
        self.assertEqual(sorted(worker.request(ADMIN, "GET", "/connectors").json()), ["sink", "source"])
        worker.request(None, "GET", "/connectors").expect(401)
        worker.request(bearer("stranger"), "DELETE", "/connectors/sink").expect(403)
