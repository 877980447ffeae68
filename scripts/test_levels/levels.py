"""Assigns the tests to `make test` and `make test-system`.

Each Rust test belongs to `make test`, unless an entry of SYSTEM_RUST_TESTS selects it.
"""

import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from .rust_tests import BINARIES, SetupError, TestExecutable, build, compile_tests
from .stages import Stage


@dataclass(frozen=True)
class RustSelection:
    """The tests of one executable whose names contain one of the filters."""

    stage: str
    executable: str
    filters: Sequence[str]
    variables: Mapping[str, str] = field(default_factory=dict)


# Longest first.
SYSTEM_RUST_TESTS = [
    RustSelection(
        "connector repairs",
        "connectors: connectors",
        [
            "concurrent_migrations::",
            "drift::",
            "dumped_target::",
            "late_partitions::",
            "leftover_rows::",
            "merged_tables::",
            "reconfigured::",
            "restored_targets::",
        ],
    ),
    RustSelection("elasticsearch", "connectors: connectors", ["external::"]),
    RustSelection("compaction model", "broker/log: log", ["compaction_model::"]),
    RustSelection(
        "kill loops",
        "cli: cli",
        ["cdc_kills::", "compaction::", "copier::", "instances::", "kill::", "sql_kills::", "workload::"],
    ),
    # The requests in which the two servers differ. `make test-servers` runs all tests against OpenSearch.
    RustSelection(
        "opensearch",
        "connectors: connectors",
        ["external::search_edits::", "external::search_sink::", "external::search_source::"],
        {"TIDEMILL_TEST_SEARCH_SERVER": "opensearch", "TIDEMILL_TEST_SEARCH_URL": ""},
    ),
    RustSelection("generated sql", "sql: sql", ["robustness::"]),
    RustSelection(
        "cluster simulation",
        "broker: unit tests",
        ["simulation::seeds_are_clean", "simulation::a_seed_repeats_exactly", "simulation::planted_bugs_are_found"],
    ),
    RustSelection(
        "connector faults",
        "connectors: connectors",
        ["faults::postgres_restarts::", "faults::worker_kills::", "however_often_the_worker_crashes"],
    ),
]
# The suites of tests/system, longest first.
SYSTEM_SUITES = ["views", "cluster", "kafka", "security/rest", "cdc", "streams", "registry", "security/broker", "clients", "deploy"]
# These test targets run longest, so they are compiled first.
LONG_TARGETS = ["cli", "connectors", "sql", "streams"]


def rust_level() -> Iterator[Stage]:
    """Yields the stages of `make test` while it compiles them."""
    # Cargo reports a test executable without waiting for the binary that it runs.
    build(["--bin=tidemill"])
    started: set[str] = set()
    for cargo_options in [[f"--test={target}" for target in LONG_TARGETS], ["--tests"]]:
        for executable in compile_tests(cargo_options):
            if executable.path not in started:
                started.add(executable.path)
                yield executable.stage(executable.name, skip_options(executable), {})
    yield Stage("doc tests", ["cargo", "test", "--workspace", "--doc", "--quiet", "--no-fail-fast"])


def skip_options(executable: TestExecutable) -> list[str]:
    selections = [selection for selection in SYSTEM_RUST_TESTS if selection.executable == executable.name]
    return [f"--skip={name}" for selection in selections for name in selection.filters]


def system_level() -> list[Stage]:
    """Compiles everything that `make test-system` needs, and returns its stages, roughly the longest first."""
    executables = {executable.name: executable for executable in compile_tests(["--tests"])}
    build(["--bin=tidemill", "--bin=cdc-enrichment", "--bin=order-service", "--examples"])
    tidemill = str(BINARIES / "tidemill")
    binary = {"TIDEMILL": tidemill}
    return [
        Stage("console", ["scripts/console-pages", "test", "--project=tidemill"], binary),
        *(Stage(suite, ["tests/system/run", "--short", suite], binary) for suite in SYSTEM_SUITES),
        Stage("interop", ["interop/run", tidemill]),
        Stage("conformance", ["conformance/run", tidemill, "--suite=kafka-python"]),
        Stage("debezium", ["python3", "conformance/debezium/compare.py", tidemill, "--only=plain"]),
        Stage("client on apache kafka", ["broker/client/kafka/run.sh", "--test-threads=4"]),
        *(selected_stage(executables[selection.executable], selection) for selection in SYSTEM_RUST_TESTS),
        Stage("cdc tutorial", ["examples/cdc/tutorial-test", tidemill]),
    ]


def selected_stage(executable: TestExecutable, selection: RustSelection) -> Stage:
    """A filter that matches no test is an error, because the stage would pass without running it."""
    names = subprocess.run([executable.path, "--list"], capture_output=True, text=True, check=True).stdout
    for name in selection.filters:
        if name not in names:
            raise SetupError(
                f"{executable.name} has no test {name}; update SYSTEM_RUST_TESTS, "
                "or, if RUSTFLAGS is set, add --cfg tokio_unstable to it"
            )
    return executable.stage(selection.stage, selection.filters, selection.variables)
