"""The principals of the route matrices, their expected statuses, and the checks that both matrices share."""

import functools
import re
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from system.security.rest.deployment import ADMIN, await_acls, cluster
from system.security.rest.rest_client import basic, bearer
from system.support.certificates import CANARY
from system.support.checks import eventually, require

SQL_SERVICE = "tidemill:sql:matrix_"
# The name of a worker without `group.id`.
CONNECT_CLUSTER = "tidemill:connect:connect-configs"
CONNECTORS = f"{CONNECT_CLUSTER}/own-"
PREFIXED = "--resource-pattern-type prefixed"
# The value of the records in the topics, which only an allowed response may contain.
RECORD = "stored-value"

# Each row is a rule of docs/rest-security.md, and each column a principal. `ok` is the route's status of success.
#
#   anon, wrong   no credentials; a wrong password
#   none          no ACL
#   describe      DescribeConfigs on the SQL service, the Connect cluster and the connectors `own-*`
#   alter         AlterConfigs on them
#   full          as `alter`, and All on the topics `own.*`
#   noX           as `alter`, and Read, Write, Create and Delete on these topics, except X
#   denytopic     as `full`, with a Deny of All on the topics
#   denyalter     as `full`, with a Deny of AlterConfigs, and an Allow of DescribeConfigs
#   servers       AlterConfigs on the SQL service and the Connect cluster, All on the topics, nothing on connectors
#   owner         AlterConfigs on the connectors and All on the topics, nothing on the servers
TABLE = """
rule                    anon wrong none describe alter full noread nowrite nocreate nodelete denytopic denyalter servers owner admin
skipped_path            ok   401   ok   ok       ok    ok   ok     ok      ok       ok       ok        ok        ok      ok    ok
describe_server         401  401   403  ok       ok    ok   ok     ok      ok       ok       ok        ok        ok      403   ok
alter_server            401  401   403  403      ok    ok   ok     ok      ok       ok       ok        403       ok      403   ok
describe_topic          401  401   403  403      403   ok   ok     ok      ok       ok       403       ok        ok      403   ok
read_topic              401  401   403  403      403   ok   403    ok      ok       ok       403       ok        ok      403   ok
write_topic             401  401   403  403      403   ok   ok     403     ok       ok       403       ok        ok      403   ok
alter_read              401  401   403  403      403   ok   403    ok      ok       ok       403       403       ok      403   ok
alter_read_create       401  401   403  403      403   ok   403    ok      403      ok       403       403       ok      403   ok
alter_read_write        401  401   403  403      403   ok   403    403     ok       ok       403       403       ok      403   ok
alter_read_write_create 401  401   403  403      403   ok   403    403     403      ok       403       403       ok      403   ok
alter_delete            401  401   403  403      403   ok   ok     ok      ok       403      403       403       ok      403   ok
sql_describe_connector  401  401   403  ok       ok    ok   ok     ok      ok       ok       ok        ok        403     403   ok
sql_alter_connector     401  401   403  403      ok    ok   ok     ok      ok       ok       ok        403       403     403   ok
sql_create_sink         401  401   403  403      403   ok   403    ok      ok       ok       403       403       403     403   ok
sql_create_source       401  401   403  403      403   ok   ok     403     ok       ok       403       403       403     403   ok
describe_connector      401  401   403  ok       ok    ok   ok     ok      ok       ok       ok        ok        403     ok    ok
alter_connector         401  401   403  403      ok    ok   ok     ok      ok       ok       ok        403       403     ok    ok
configure_sink          401  401   403  403      403   ok   403    ok      ok       ok       403       403       403     ok    ok
configure_source        401  401   403  403      403   ok   ok     403     ok       ok       403       403       403     ok    ok
foreign_resource        401  401   403  403      403   403  403    403     403      403      403       403       403     403   ok
"""
_HEADER, *_ROWS = (line.split() for line in TABLE.strip().splitlines())
PRINCIPALS = _HEADER[1:]
RULES = {rule: dict(zip(PRINCIPALS, statuses, strict=True)) for rule, *statuses in _ROWS}
BEARER_SAMPLE = ["wrong", "none", "describe", "full"]
# A change that succeeds for `alter` is not repeated for these.
ALTER_WITH_TOPIC_ACLS = ["noread", "nowrite", "nocreate", "nodelete", "denytopic"]
THREADS = 8
DENIAL = re.compile(r"User:(\w+) is not authorized for \w+ on [\w :./*-]*[\w*]")


@functools.cache
def create_principals():
    kafka = cluster()
    kafka.add_users(*(user for user in PRINCIPALS if user not in ("anon", "wrong", "admin")))
    servers = f"--group {SQL_SERVICE} --group {CONNECT_CLUSTER}"
    connectors = f"{PREFIXED} --group {CONNECTORS}"
    topics = f"{PREFIXED} --topic own."
    altering = "alter full noread nowrite nocreate nodelete denytopic denyalter"
    for resources, only in [(servers, "servers"), (connectors, "owner")]:
        kafka.allow("describe denyalter", f"DescribeConfigs {resources}")
        kafka.allow(f"{altering} {only}", f"AlterConfigs {resources}")
        kafka.deny("denyalter", f"AlterConfigs {resources}")
    kafka.allow("full denytopic denyalter servers owner", f"All {topics}")
    kafka.deny("denytopic", f"All {topics}")
    operations = ["Read", "Write", "Create", "Delete"]
    for missing in operations:
        kafka.allow(f"no{missing.lower()}", f"{','.join(name for name in operations if name != missing)} {topics}")
    kafka.admin("topic create own.in foreign")
    for topic in ["own.in", "foreign"]:
        kafka.admin(f"produce {topic} --key k", stdin=f'{{"v":"{RECORD}"}}')
    await_acls()


@functools.cache
def credentials(principal, scheme):
    if scheme == "Bearer":
        return bearer("full", exp=1) if principal == "wrong" else bearer(principal)
    if principal == "wrong":
        return basic("full", f"wrong-{CANARY}")
    return None if principal == "anon" else basic(principal)


@dataclass
class Case:
    """One request. `route` is the method and the path as the router declares them."""

    route: str
    rule: str
    body: object = None
    ok: int = 200
    # The path, if it is not the route's.
    path: str = ""
    # Text that a successful response contains.
    shows: str = ""
    # Restores the initial state after a success, given the server.
    undo: object = None

    def __str__(self):
        return f"{self.route} {self.path} {self.body or ''}"

    def callers(self, is_allowed):
        """Returns (principal, scheme, status) for the allowed or for the rejected callers."""
        callers = [(name, "Basic") for name in PRINCIPALS] + [(name, "Bearer") for name in BEARER_SAMPLE]
        expected = [(name, scheme, RULES[self.rule][name]) for name, scheme in callers]
        return [
            (name, scheme, self.ok if is_allowed else int(status))
            for name, scheme, status in expected
            if (status == "ok") == is_allowed
        ]

    def send(self, server, authorization):
        method, path = self.route.split()
        if path == "/ws/query":
            return server.web_socket(authorization, path, self.body)
        return server.request(authorization, method, self.path or path, self.body)

    def status(self, response):
        """Returns the status, or 403 for a denial that a streaming route reports after its status."""
        is_streaming = self.route.split()[1] in ("/ws/query", "/inserts-stream")
        return 403 if is_streaming and DENIAL.search(response.text) else response.status


def as_admin(method, path, body=None):
    """Returns an `undo` that sends one request."""
    return lambda server: server.request(ADMIN, method, path, body).expect(200, 201, 202, 204)


def check_rejections(test, server, cases, state, logging_servers):
    """Sends every request that must be rejected. Checks the statuses, the audit log, and that `state()` is unchanged."""
    before = state()
    offsets = [len(logging.denials()) for logging in logging_servers]
    requests = [
        (case, name, scheme, status, credentials(name, scheme))
        for case in cases
        for name, scheme, status in case.callers(is_allowed=False)
    ]
    with ThreadPoolExecutor(THREADS) as pool:
        responses = list(pool.map(lambda request: request[0].send(server, request[-1]), requests))
    denials = Counter()
    problems = {}
    for (case, name, scheme, status, _), response in zip(requests, responses, strict=True):
        denial = DENIAL.search(response.text)
        is_explained = "WWW-Authenticate" in response.headers if status == 401 else denial and denial[1] == name
        if case.status(response) != status or not is_explained or RECORD in response.text:
            problem = f"{name} ({scheme}): expected {status}, got {response.status} {response.text[:200]}"
            problems.setdefault(str(case), []).append(problem)
        elif denial:
            denials[denial[0]] += 1
    for case, lines in problems.items():
        with test.subTest(case):
            test.fail("\n".join(lines))
    test.assertEqual(state(), before, "a rejected request had an effect")

    def require_logged():
        lines = [line for logging, seen in zip(logging_servers, offsets, strict=True) for line in logging.denials()[seen:]]
        missing = [text for text, count in denials.items() if sum(text in line for line in lines) < count]
        require(denials and not missing, f"denials are missing in the log: {missing}")

    eventually(require_logged)


def check_success(test, server, case, name, scheme, status):
    response = case.send(server, credentials(name, scheme))
    test.assertEqual(case.status(response), status, f"{name} ({scheme}): {response.text[:500]}")
    if case.undo:
        case.undo(server)
    test.assertIn(case.shows, response.text, name)


def check_successes(test, server, cases):
    """Sends every request that must succeed. Requests that have an `undo` are slow, and run one at a time."""
    for case in cases:
        callers = case.callers(is_allowed=True)
        if case.undo:
            redundant = ALTER_WITH_TOPIC_ACLS if RULES[case.rule]["alter"] == "ok" else []
            callers = [caller for caller in callers if caller[1] == "Basic" and caller[0] not in redundant]
        with test.subTest(str(case)), ThreadPoolExecutor(1 if case.undo else THREADS) as pool:
            for check in [pool.submit(check_success, test, server, case, *caller) for caller in callers]:
                check.result()
