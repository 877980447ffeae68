"""Sends each request of connect_cases.py to a Connect worker as each principal."""

from system.security.rest.connect_cases import CASES, FIXTURES, SET_OFFSETS, SINK, UNKNOWN_ROUTES, await_running, create
from system.security.rest.deployment import ADMIN, RestServer, TestCase, cluster, start
from system.security.rest.matrix import (
    CONNECT_CLUSTER,
    CONNECTORS,
    check_rejections,
    check_successes,
    create_principals,
)
from system.security.rest.rest_client import basic
from system.support.checks import eventually, require


class ConnectMatrix(TestCase):
    @classmethod
    def setUpClass(cls):
        create_principals()
        cls.worker = start(cls.addClassCleanup, RestServer("connect", {"authentication.skip.paths": "/health"}))
        (cls.worker.files / "empty.txt").touch()
        for fixture in FIXTURES:
            cls.worker.request(ADMIN, "POST", "/connectors", fixture).expect(201)
            cls.addClassCleanup(cls.worker.request, ADMIN, "DELETE", f"/connectors/{fixture['name']}")
        SET_OFFSETS(cls.worker)

    def state(self):
        paths = ["/connectors?expand=info&expand=status", "/admin/loggers", "/connectors/own-stopped/offsets"]
        paths.append("/connectors/own-running/topics")
        responses = [self.worker.request(ADMIN, "GET", path).expect(200).json() for path in paths]
        return responses, cluster().end_offsets("connect-configs")

    def test_rejected_requests_have_no_effect_and_are_logged(self):
        # The task must have read a record, or a reset of its active topics would be invisible.
        await_running(self.worker)

        def require_active_topic():
            cluster().admin("produce own.in --key other", stdin='{"v":"other"}')
            require("own.in" in self.worker.request(ADMIN, "GET", "/connectors/own-running/topics").text, "no active topic")

        eventually(require_active_topic)
        check_rejections(self, self.worker, CASES + UNKNOWN_ROUTES, self.state, [self.worker])

    def test_allowed_requests_succeed(self):
        before = self.state()
        check_successes(self, self.worker, CASES + UNKNOWN_ROUTES)
        self.assertNotEqual(self.state(), before)

    def test_head_is_authorized_like_get(self):
        for authorization, status in [(None, 401), (basic("servers"), 403), (basic("describe"), 200)]:
            self.worker.request(authorization, "HEAD", "/connectors/own-running").expect(status)

    def test_the_listing_omits_connectors_that_the_caller_may_not_read(self):
        own = {"own-running", "own-stopped", "own-spare"}
        for path in ["/connectors", "/connectors?expand=info", "/connectors?expand=status"]:
            for user, names in [("admin", {*own, "foreign"}), ("describe", own), ("servers", set())]:
                self.assertEqual(set(self.worker.request(basic(user), "GET", path).expect(200).json()), names)

    def test_a_second_name_in_the_body_does_not_select_another_connector(self):
        renamed = {**SINK, "name": "other"}
        for method, path, body in [
            ("POST", "/connectors", create("own-new", renamed)),
            ("POST", "/connectors", {"config": renamed}),
            ("PUT", "/connectors/own-new/config", renamed),
            ("PATCH", "/connectors/own-spare/config", {"name": "other"}),
        ]:
            self.worker.request(basic("full"), method, path, body).expect(400, 403)
        self.worker.request(ADMIN, "GET", "/connectors/other").expect(404)

    def test_the_audit_log_names_principals_and_resources(self):
        for user, method, path, body, resource in [
            ("none", "GET", "/metrics", None, CONNECT_CLUSTER),
            ("describe", "DELETE", "/connectors/own-audited", None, f"{CONNECTORS}audited"),
            ("full", "PATCH", "/connectors/own-spare/config", {"topics": "audited-topic"}, "audited-topic"),
        ]:
            self.worker.request(basic(user), method, path, body).expect(403)
            self.assert_denial_logged(self.worker, user, resource)
