"""Every route in the routers' source code has a row in a matrix."""

import re
import unittest

from system.security.rest import connect_cases, sql_cases
from system.support.files import ROOT

# Only an application can start a query server, so streams/tests/streams/secured_queries.rs covers these.
STREAMS_ROUTES = {"GET /stores/{store}/{form}/{key}", "GET /stores/{store}/range", "GET /hosts", "GET /metrics"}
METHOD = re.compile(r"\b(get|post|put|patch|delete|head|options|trace|connect|any)\(")


def arguments(text):
    """Returns the text before the parenthesis that closes a call."""
    depth = 1
    for position, character in enumerate(text):
        depth += {"(": 1, ")": -1}.get(character, 0)
        if depth == 0:
            return text[:position]
    raise ValueError(f"unbalanced parentheses: {text[:80]}")


class RouteCoverage(unittest.TestCase):
    def routes(self, file):
        source = (ROOT / file).read_text()
        self.assertNotRegex(source, r"\.(nest|nest_service|route_service)\(", "this test reads only .route( calls")
        routes = set()
        for call in map(arguments, source.split(".route(")[1:]):
            path = re.match(r'\s*"([^"]+)"', call)
            methods = METHOD.findall(call)
            self.assertTrue(path and methods, f"cannot read the route {call}")
            routes |= {f"{method.upper()} {path[1]}" for method in methods}
        return routes

    def test_sql(self):
        self.assertEqual(self.routes("sql/src/rest/mod.rs"), {case.route for case in sql_cases.CASES})

    def test_connect(self):
        self.assertEqual(self.routes("connect/src/rest/mod.rs"), {case.route for case in connect_cases.CASES})

    def test_streams(self):
        self.assertEqual(self.routes("streams/src/queries/server.rs"), STREAMS_ROUTES)
