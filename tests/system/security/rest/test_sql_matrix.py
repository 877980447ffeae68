"""Sends each request of sql_cases.py to a SQL server as each principal."""

import json

from system.security.rest.deployment import ADMIN, RestServer, TestCase, await_acls, cluster, start
from system.security.rest.matrix import (
    CONNECTORS,
    RECORD,
    SQL_SERVICE,
    check_rejections,
    check_successes,
    create_principals,
)
from system.security.rest.rest_client import basic
from system.security.rest.sql_cases import CASES, FIXTURES, UNKNOWN_ROUTES, on_topic, sink, stream
from system.support.checks import eventually, require


class SqlMatrix(TestCase):
    @classmethod
    def setUpClass(cls):
        create_principals()
        cls.worker = RestServer("connect", {})
        (cls.worker.files / "empty.txt").touch()
        properties = {
            "ksql.service.id": "matrix_",
            "ksql.connect.url": cls.worker.url,
            "authentication.skip.paths": "/healthcheck",
        }
        cls.server = start(cls.addClassCleanup, RestServer("sql", properties), cls.worker)
        for text in FIXTURES:
            cls.server.statement(ADMIN, text).expect(200)
        cls.addClassCleanup(cls.server.statement, ADMIN, "DROP CONNECTOR `own-spare`;")
        for table in ["latest", "hidden_latest"]:
            lookup = f"SELECT * FROM {table} WHERE k = 'k';"
            eventually(lambda lookup=lookup: require(RECORD in cls.server.statement(ADMIN, lookup, "/query").text, lookup))

    def state(self):
        """Every change of a stream, table, type or query is a record in the command topic."""
        offsets = cluster().end_offsets("own.", "foreign", "_tidemill-sql-matrix_-commands")
        self.assertIn(("_tidemill-sql-matrix_-commands", 0), offsets)
        return offsets, self.worker.request(ADMIN, "GET", "/connectors?expand=info").json()

    def test_rejected_requests_have_no_effect_and_are_logged(self):
        check_rejections(self, self.server, CASES + UNKNOWN_ROUTES, self.state, [self.server, self.worker])

    def test_allowed_requests_succeed(self):
        before = self.state()
        check_successes(self, self.server, CASES + UNKNOWN_ROUTES)
        self.assertNotEqual(self.state(), before)

    def test_the_audit_log_names_principals_and_resources(self):
        for user, text, server, resource in [
            ("none", "SHOW STREAMS;", self.server, SQL_SERVICE),
            ("full", "INSERT INTO hidden_spare VALUES ('a', 'b');", self.server, "foreign-spare"),
            ("describe", sink("own-audited", "own.in"), self.worker, f"{CONNECTORS}audited"),
        ]:
            self.server.statement(basic(user), text).expect(403)
            self.assert_denial_logged(server, user, resource)
        self.server.statement(basic("full"), stream("audited", "own.idle") + sink("own-audited", "own.idle")).expect(200)
        self.server.statement(ADMIN, "DROP CONNECTOR `own-audited`;").expect(200)
        self.assertRegex(self.server.log(), r"User:full.*AUDITED")
        self.assertRegex(self.worker.log(), r"User:full.*own-audited")

    def test_show_topics_omits_topics_without_describe(self):
        def topics(user, text):
            return {topic["name"] for topic in self.server.statement(basic(user), text).expect(200).json()[0]["topics"]}

        everything = topics("admin", "SHOW ALL TOPICS;")
        self.assertLessEqual({"own.in", "foreign"}, everything)
        for text in ["SHOW TOPICS;", "SHOW ALL TOPICS;", "SHOW TOPICS EXTENDED;"]:
            self.assertEqual(topics("full", text), {name for name in everything if name.startswith("own.")})
            self.assertEqual(topics("describe", text), set())
            self.assertEqual(topics("denytopic", text), set())

    def test_closing_the_query_of_another_caller_needs_alter_configs(self):
        body = {"sql": "SELECT * FROM idle EMIT CHANGES;"}
        headers = {"Accept": "application/vnd.ksqlapi.delimited.v1", "Authorization": basic("denyalter")}
        for closer in ["denyalter", "alter"]:
            with self.server.stream("POST", "/query-stream", body, headers) as rows:
                query = {"queryId": json.loads(rows.readline())["queryId"]}
                self.server.request(basic("describe"), "POST", "/close-query", query).expect(403)
                self.server.request(basic(closer), "POST", "/close-query", query).expect(200)
                rows.read()

    def test_recreating_a_topic_in_one_request_needs_create(self):
        create = stream("recreated", "own.recreated")
        self.server.statement(ADMIN, create).expect(200)
        self.server.statement(basic("nocreate"), f"DROP STREAM recreated DELETE TOPIC; {create}").expect(403)


class Termination(TestCase):
    def test_terminating_a_service_needs_alter_configs_and_delete(self):
        create_principals()
        cluster().allow("describe", "DescribeConfigs --group tidemill:sql:terminated_")
        cluster().allow("nodelete full", "AlterConfigs --group tidemill:sql:terminated_")
        server = start(self.addCleanup, RestServer("sql", {"ksql.service.id": "terminated_"}))
        await_acls()
        copy = f"CREATE STREAM copied {on_topic('own.terminated')} AS SELECT * FROM input;"
        server.statement(ADMIN, stream("input", "own.in") + copy).expect(200)
        deletion = {"deleteTopicList": ["own.terminated"]}
        # `alter` has AlterConfigs on another service only.
        for user, body in [("describe", {}), ("alter", {}), ("nodelete", deletion)]:
            server.request(basic(user), "POST", "/ksql/terminate", body).expect(403)
        self.assertIn("CSAS_COPIED", server.statement(ADMIN, "SHOW QUERIES;").expect(200).text)
        self.assertIn("own.terminated", cluster().admin("topic list"))
        server.request(basic("full"), "POST", "/ksql/terminate", deletion).expect(200)
        self.assertNotIn("own.terminated", cluster().admin("topic list"))
