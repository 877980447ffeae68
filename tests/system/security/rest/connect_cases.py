"""A request for each route of the Connect worker, with its rule in docs/rest-security.md."""

from system.security.rest.deployment import FILE_SINK, await_states, file_sink
from system.security.rest.matrix import RECORD, Case, as_admin

SINK = file_sink("own.in")
SOURCE = {"connector.class": "FileStreamSourceConnector", "file": "empty.txt", "topic": "own.in"}
FIXTURES = [
    {"name": "own-running", "config": SINK},
    {"name": "own-stopped", "config": SINK, "initial_state": "STOPPED"},
    {"name": "own-spare", "config": SINK, "initial_state": "STOPPED"},
    {"name": "foreign", "config": file_sink("foreign"), "initial_state": "STOPPED"},
]
OFFSETS = {"offsets": [{"partition": {"kafka_topic": "own.in", "kafka_partition": 0}, "offset": {"kafka_offset": 1}}]}
SET_OFFSETS = as_admin("PATCH", "/connectors/own-stopped/offsets", OFFSETS)
DELETE_NEW = as_admin("DELETE", "/connectors/own-new")
RESTORE_SPARE = as_admin("PUT", "/connectors/own-spare/config", SINK)


def case(route, rule, body=None, name="own-running", query="", **more):
    path = route.split()[1].format_map({"name": name, "task": 0, "class": FILE_SINK, "logger": "matrix"})
    return Case(route, rule, body, path=path + query, **more)


def create(name, config):
    return {"name": name, "config": config, "initial_state": "STOPPED"}


def resume(worker):
    as_admin("PUT", "/connectors/own-running/resume")(worker)
    await_running(worker)


def await_running(worker):
    await_states(worker, "own-running", "RUNNING", "RUNNING")


def stop_spare(worker):
    as_admin("PUT", "/connectors/own-spare/stop")(worker)


VALIDATE = "PUT /connector-plugins/{class}/config/validate"
PREVIEW = "PUT /connector-plugins/{class}/config/preview"
CASES = [
    case("GET /", "describe_server"),
    case("GET /health", "skipped_path"),
    case("GET /health/live", "describe_server"),
    case("GET /health/ready", "describe_server"),
    case("GET /metrics", "describe_server"),
    case("GET /connectors", "describe_server"),
    case("GET /connector-plugins", "describe_server"),
    case("GET /connector-plugins/{class}/config", "describe_server"),
    case("GET /admin/loggers", "describe_server"),
    case("PUT /admin/loggers/{logger}", "alter_server", {"level": "WARN"}),
    case("PUT /admin/loggers/{logger}", "alter_server", {"level": "ERROR"}, query="?scope=cluster", ok=204),
    case("GET /admin/loggers/{logger}", "describe_server"),
    case("GET /connectors/{name}", "describe_connector"),
    case("GET /connectors/{name}/config", "describe_connector"),
    case("GET /connectors/{name}/status", "describe_connector"),
    case("GET /connectors/{name}/tasks", "describe_connector"),
    case("GET /connectors/{name}/tasks/{task}/status", "describe_connector"),
    case("GET /connectors/{name}/topics", "describe_connector"),
    case("GET /connectors/{name}/offsets", "describe_connector", name="own-stopped"),
    case("GET /connectors/{name}/config", "foreign_resource", name="foreign"),
    case("GET /connectors/{name}/config", "foreign_resource", name="%66oreign", query="/"),
    case("POST /connectors", "configure_sink", create("own-new", SINK), ok=201, undo=DELETE_NEW),
    case("POST /connectors", "configure_source", create("own-new", SOURCE), ok=201, undo=DELETE_NEW),
    case("POST /connectors", "foreign_resource", create("new", SINK), ok=201, undo=as_admin("DELETE", "/connectors/new")),
    case("PUT /connectors/{name}/config", "configure_sink", SINK, name="own-new", ok=201, undo=DELETE_NEW),
    case("PUT /connectors/{name}/config", "configure_sink", {**SINK, "file": "b"}, name="own-spare", undo=RESTORE_SPARE),
    case("PUT /connectors/{name}/config", "foreign_resource", file_sink("foreign"), name="own-spare", undo=RESTORE_SPARE),
    case("PATCH /connectors/{name}/config", "configure_sink", {"file": "b"}, name="own-spare", undo=RESTORE_SPARE),
    case("PATCH /connectors/{name}/config", "foreign_resource", {"topics": "foreign"}, name="own-spare", undo=RESTORE_SPARE),
    case("DELETE /connectors/{name}", "alter_connector", name="own-spare", ok=204, undo=as_admin("POST", "/connectors", FIXTURES[2])),
    case("POST /connectors/{name}/restart", "alter_connector", ok=204, undo=await_running),
    case("POST /connectors/{name}/tasks/{task}/restart", "alter_connector", ok=204, undo=await_running),
    case("PUT /connectors/{name}/pause", "alter_connector", ok=202, undo=resume),
    case("PUT /connectors/{name}/stop", "alter_connector", ok=204, undo=resume),
    case("PUT /connectors/{name}/resume", "alter_connector", name="own-spare", ok=202, undo=stop_spare),
    case("PUT /connectors/{name}/topics/reset", "alter_connector", ok=202),
    case("POST /connectors/{name}/verification", "configure_sink", {}, ok=202, undo=as_admin("DELETE", "/connectors/own-running/verification")),
        case("GET /connectors/{name}/verification", "configure_sink", ok=404),
case("DELETE /connectors/{name}/verification", "alter_connector", ok=204),
    case("DELETE /connectors/{name}/offsets", "alter_connector", name="own-stopped", undo=SET_OFFSETS),
    case(
        "PATCH /connectors/{name}/offsets",
        "alter_connector",
        {"offsets": [{**OFFSETS["offsets"][0], "offset": {"kafka_offset": 0}}]},
        name="own-stopped",
        undo=SET_OFFSETS,
    ),
    case(VALIDATE, "alter_connector", {**SINK, "name": "own-new"}),
    case(VALIDATE, "foreign_resource", {**SINK, "name": "foreign"}),
    case(VALIDATE, "alter_server", SINK),
    # A preview returns the records of the topics.
    case(PREVIEW, "configure_sink", {**SINK, "name": "own-new"}, query="?limit=1", shows=RECORD),
    case(PREVIEW, "foreign_resource", file_sink("foreign", name="own-new"), query="?limit=1", shows=RECORD),
]
UNKNOWN_ROUTES = [Case("GET /unknown", "describe_server", ok=404), Case("POST /unknown", "alter_server", ok=404)]
