"""Selects the test modules, installs their tools and runs pytest."""

import argparse
import fcntl
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path

from system.support import tools
from system.support.checks import CheckFailed, require
from system.support.commands import DIE_WITH_PARENT
from system.support.files import CACHE, RUN_DIRECTORY_VARIABLE, SYSTEM, TIDEMILL, discard_directory


def programs(*names: str) -> list[Callable[[], object]]:
    return [partial(tools.program, name) for name in names]


# In these tables, a key applies to the module of that path, or to all modules in the folder of that path.
TOOLS: dict[str, list[Callable[[], object]]] = {
    "cdc": [tools.psql, tools.elasticsearch],
    "clients": [tools.psql],
    "clients/slow_tools.py": [tools.jdbc_classpath, tools.pgx_script, tools.sqlx_script, tools.dbt],
    "clients/test_tools.py": [tools.node_modules],
    "cluster/faults/slow_faults.py": programs("ip"),
    "cluster/java_client": [tools.kafka_classpath],
    "cluster/slow_kafka_tools.py": [tools.kafka_classpath],
    "cluster/test_disk_faults.py": programs("cc", "unshare"),
    "cluster/test_security.py": programs("openssl"),
    "deploy/slow_migration.py": [tools.mirror_maker_classpath, *programs("jq")],
    "deploy/slow_rollout.py": programs("helm", "unshare"),
    "deploy/test_compose.py": programs("docker-compose"),
    "deploy/test_helm.py": programs("helm"),
    "deploy/test_metrics.py": [tools.psql, *programs("prometheus")],
    "deploy/test_systemd.py": programs("openssl", "systemd-analyze"),
    "kafka": [tools.kafka_classpath],
    "kafka/faults/slow_scenarios.py": [tools.old_kafka_classpath],
    "kafka/security": [tools.psql, *programs("openssl")],
    "registry/slow_avro_verdicts.py": [tools.avro_classpath],
    "registry/test_node_client.py": [tools.node_modules],
    "registry/test_security.py": programs("openssl"),
    "security/broker": [tools.kafka_classpath, tools.node_modules, *programs("openssl")],
    "security/rest": programs("curl", "openssl"),
    "streams": [tools.psql],
    "streams/slow_outside.py": [tools.streams_and_debezium_classpath],
    "views": [tools.psql],
    "views/dialect/slow_pagila.py": [tools.elasticsearch],
    "views/slow_jdbc.py": [tools.jdbc_classpath],
}
RUST_EXAMPLES = {
    "kafka": ["word_count"],
    "registry/test_evolutions.py": ["decode_records"],
    "registry/test_node_client.py": ["orders"],
    "registry/test_python_client.py": ["orders"],
    "registry/test_schema_headers.py": ["orders"],
    "views/slow_tpch.py": ["tpch"],
}
RUST_PROGRAMS = {
    "streams/test_cdc_enrichment.py": ["cdc-enrichment"],
    "streams/test_order_service.py": ["order-service"],
}
# The modules of these suites run concurrently, each with its own servers.
CONCURRENT_SUITES = ["clients", "registry", "security/rest", "views"]
WORKERS = 3
# The caller's environment must not supply settings, credentials or addresses. The exceptions configure scripts/.
FOREIGN_VARIABLE = re.compile(r"(TIDEMILL_(?!TEST_|KAFKA_LIBS)|KAFKA_|KSQL_|PG).*|CLUSTER_ID")
NO_TESTS_COLLECTED = 5


def suite_names() -> list[str]:
    return sorted(path.parent.name for path in SYSTEM.glob("*/__init__.py") if path.parent.name != "support")


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="tests/system/run",
        usage="%(prog)s [--short|--slow] SUITE... [-- PYTEST_ARGUMENT...]\n       %(prog)s --install [--slow] [SUITE...]",
        description="Runs system tests against the binary $TIDEMILL. See tests/system/README.md.",
    )
    form = parser.add_mutually_exclusive_group()
    form.add_argument("--short", action="store_true", help="run the subset of `make test-system`")
    form.add_argument("--slow", action="store_true", help="run the modules slow_*.py instead of test_*.py")
    parser.add_argument("--install", action="store_true", help="only install the environment and the tools")
    parser.add_argument(
        "suites", nargs="*", metavar="SUITE", help=f"{', '.join(suite_names())}, or a folder or module in one of them"
    )
    end = words.index("--") if "--" in words else len(words)
    arguments = parser.parse_intermixed_args(words[:end])
    arguments.pytest_arguments = words[end + 1 :]
    if not arguments.suites and not arguments.install:
        parser.error("name at least one suite")
    return arguments


def select_modules(suites: Sequence[str], is_slow: bool) -> list[Path]:
    pattern = "slow_*.py" if is_slow else "test_*.py"
    modules = []
    for suite in suites:
        path = SYSTEM / suite
        require(path.exists(), f"unknown suite {suite}; expected one of {', '.join(suite_names())}, or a path in one")
        found = [path] if path.is_file() else sorted(path.rglob(pattern))
        require(found, f"{suite} has no modules {pattern}")
        modules += found
    return list(dict.fromkeys(modules))


def entries_for[T](modules: Sequence[Path], table: Mapping[str, list[T]]) -> list[T]:
    keys = [key for key in table if any(module.is_relative_to(SYSTEM / key) for module in modules)]
    return list(dict.fromkeys(entry for key in keys for entry in table[key]))


def install(modules: Sequence[Path]) -> None:
    """Installs the environment and the tools of the modules. The error names every tool that is missing."""
    tools.program("setpriv")
    problems = []
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "system.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for tool in [tools.python_environment, *entries_for(modules, TOOLS)]:
            try:
                tool()
            except CheckFailed as failure:
                problems.append(str(failure))
    require(not problems, "\n".join(dict.fromkeys(problems)))


def run_pytest(modules: Sequence[Path], options: Sequence[str], directory: Path) -> int:
    environment = {name: value for name, value in os.environ.items() if not FOREIGN_VARIABLE.fullmatch(name)}
    environment |= {
        "TIDEMILL": str(TIDEMILL),
        RUN_DIRECTORY_VARIABLE: str(directory),
        "PYTHONDONTWRITEBYTECODE": "1",
        "no_proxy": "127.0.0.1",
    }
    pytest = [str(tools.python_environment() / "bin/pytest"), "-c", str(SYSTEM / "pytest.ini")]
    return subprocess.call([*DIE_WITH_PARENT, *pytest, *map(str, modules), *options], env=environment)


def run_modules(modules: Sequence[Path], arguments: argparse.Namespace, directory: Path) -> bool:
    """Returns whether at least one test ran and all passed."""
    options = ["--short"] if arguments.short else []
    if any(module.name.startswith("slow_") for module in modules):
        # Long tests log their progress.
        options.append("--capture=no")
    options += arguments.pytest_arguments

    concurrent = [module for module in modules if any(module.is_relative_to(SYSTEM / s) for s in CONCURRENT_SUITES)]
    if len(concurrent) == 1 or "--capture=no" in options:
        concurrent = []
    sequential = [module for module in modules if module not in concurrent]
    codes = set()
    if concurrent:
        codes.add(run_pytest(concurrent, [f"--numprocesses={WORKERS}", "--dist=loadfile", *options], directory))
    if sequential:
        codes.add(run_pytest(sequential, options, directory))
    require(codes != {NO_TESTS_COLLECTED}, "the selection contains no test")
    return codes <= {0, NO_TESTS_COLLECTED}


def test(modules: Sequence[Path], arguments: argparse.Namespace) -> bool:
    """Runs the modules in a new directory, which is kept after a failure."""
    directory = Path(tempfile.mkdtemp(prefix="tidemill-system-"))
    has_passed = False
    try:
        has_passed = run_modules(modules, arguments, directory)
    finally:
        if has_passed or not any(directory.iterdir()):
            discard_directory(directory)
        if directory.exists():
            print(f"Logs and data: {directory}")
    return has_passed


def main(words: list[str]) -> int:
    arguments = parse_arguments(words)
    signal.signal(signal.SIGTERM, lambda number, _frame: sys.exit(128 + number))
    try:
        modules = select_modules(arguments.suites or ["."], arguments.slow)
        if arguments.install:
            install(modules)
            return 0
        tools.require_built(entries_for(modules, RUST_EXAMPLES), entries_for(modules, RUST_PROGRAMS))
        install(modules)
        return 0 if test(modules, arguments) else 1
    except CheckFailed as failure:
        print(f"tests/system/run: {failure}", file=sys.stderr)
        return 2
