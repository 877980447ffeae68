"""Every endpoint of the SQL server, asked by curl over HTTP/1.1 and over HTTP/2 without an upgrade."""

import json
import re
import subprocess
from pathlib import Path
from urllib.parse import quote

from registry import check, equal
from sql_statements import new_stream

VERSIONS = [{"version": "1.1"}, {"version": "2"}]
PLAIN_TEXT = ("/health/ready", "/metrics")
# What makes a request one for a WebSocket (RFC 6455, 1.3).
UPGRADE = (
    "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
    "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==",
)


def requests(stream):
    """Path, lines of the request, status, and what holds of the answer; those that one request does not do are checks below."""
    created = f"stream/{stream}/create"
    first = f"SELECT V FROM {stream} EMIT CHANGES LIMIT 1;"
    return [
        ("/", [], 307, lambda answer: answer == []),
        ("/info", [], 200, lambda answer: answer["KsqlServerInfo"]["serverStatus"] == "RUNNING"),
        ("/healthcheck", [], 200, lambda answer: answer["details"]["kafka"]["isHealthy"]),
        ("/chc/ready", [], 200, lambda answer: answer == {}),
        ("/chc/live", [], 200, lambda answer: answer == {}),
        ("/health/live", [], 200, lambda answer: answer == {}),
        ("/health/ready", [], 200, lambda answer: answer == "ready\n"),
        ("/metrics", [], 200, lambda answer: "\nprocess_open_fds " in answer and answer.endswith("# EOF\n")),
        ("/v1/metadata", [], 200, lambda answer: answer["version"] and answer["clusterId"]["scope"]),
        ("/v1/metadata/id", [], 200, lambda answer: answer["scope"]["clusters"]["ksql-cluster"]),
        ("/clusterStatus", [], 200, lambda answer: any(host["hostAlive"] for host in answer["clusterStatus"].values())),
        ("/heartbeat", [{}], 200, lambda answer: answer["isOk"]),
        ("/lag", [{}], 200, lambda answer: answer["isOk"]),
        ("/status", [], 200, lambda answer: answer["commandStatuses"][created] == "SUCCESS"),
        (f"/status/{created}", [], 200, lambda answer: answer["status"] == "SUCCESS"),
        ("/is_valid_property/auto.offset.reset", [], 200, lambda answer: answer is True),
        ("/ksql", [{"ksql": "SHOW STREAMS;"}], 200, lambda answer: answer[0]["@type"] == "streams"),
        # It would end the queries of all checks: a pattern that is none is refused before.
        ("/ksql/terminate", [{"deleteTopicList": ["("]}], 400, lambda answer: answer["error_code"] == 40000),
        ("/inserts-stream", [{"target": stream}, {"ID": 1, "V": "a"}], 200, lambda answer: answer["status"] == "ok"),
        ("/load", [{"target": stream, "columns": ["V"]}], 200, lambda answer: answer["columns"][0]["name"] == "v"),
        ("/query", [{"ksql": first}], 200, lambda answer: answer[1] == {"row": {"columns": ["a"]}}),
        ("/query-stream", [{"sql": first}], 200, lambda answer: answer[1] == ["a"]),
    ]


def parsed(text):
    """The JSON of an answer; a list of what is in its lines if it is not one document."""
    try:
        return json.loads(text)
    except json.JSONDecodeError:
        return [json.loads(line) for line in text.splitlines()]


@check("curl gets what each endpoint has over HTTP/{version}", over=VERSIONS)
def endpoints(context, version):
    curl, stream = context.sql["curl"], new_stream(context, "curl")
    for path, lines, expected, holds in requests(stream):
        with context.step(f"curl gets what {path.replace(stream, 'NAME')} has over HTTP/{version}"):
            status, text = curl.ask(path, *lines, version=version)
            equal(status, expected, f"status of {text}")
            assert holds(text if path in PLAIN_TEXT else parsed(text)), f"the answer is {text}"


@check("curl ends over HTTP/{version} the query that another one listens to", over=VERSIONS)
def close_query(context, version):
    curl, stream = context.sql["curl"], new_stream(context, "curl")
    command = curl.command("/query-stream", {"sql": f"SELECT * FROM {stream} EMIT CHANGES;"}, version=version)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as listening:
        query = json.loads(listening.stdout.readline())["queryId"]
        equal(curl.ask("/close-query", {"queryId": query}, version=version), (200, "{}"), "answer")
        equal(listening.stdout.read().split(), [version, "200"], "what follows the head")


@check("curl is upgraded to a WebSocket")
def web_socket(context):
    curl, stream = context.sql["curl"], new_stream(context, "curl")
    request = quote(json.dumps({"ksql": f"SELECT * FROM {stream};"}))
    status, _ = curl.ask(f"/ws/query?request={request}", version="1.1", headers=UPGRADE)
    equal(status, 101, "status")


@check("curl asks every endpoint that the SQL server has")
def all_endpoints(context):
    source = Path(context.shared.folders.python_scripts, "../../sql/src/rest/mod.rs").read_text(encoding="utf-8")
    asked = [path for path, *_ in requests("NAME")] + ["/close-query", "/ws/query"]
    patterns = [re.sub(r"\{\w+\}", "[^/]+", route) for route in re.findall(r'\.route\("([^"]+)"', source)]
    missing = [pattern for pattern in patterns if not any(re.fullmatch(pattern, path) for path in asked)]
    equal((len(patterns) > 0, missing), (True, []), "endpoints that are there, and those that no check asks")
