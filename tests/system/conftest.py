"""The pytest options and hooks of all suites."""

import pytest

from system.support import servers


def pytest_addoption(parser):
    parser.addoption("--short", action="store_true", help="run only the tests marked `short` in modules that have any")
    cdc = parser.getgroup("cdc")
    cdc.addoption("--batch-size", type=int, default=10, help="seeds that run concurrently (default: 10)")
    cdc.addoption("--types", default="", metavar="REGEX", help="generate only the column types whose names match")
    cdc.addoption("--self-test", action="store_true", help="also corrupt the targets of the first seed")
    kafka = parser.getgroup("kafka/faults")
    kafka.addoption("--brokers", choices=["kafka", "tidemill"], default="kafka", help="implementation of the three nodes")
    kafka.addoption("--only", action="append", metavar="SCENARIO", help="run this scenario; repeatable")
    kafka.addoption("--workloads", default="sql,connect,streams", metavar="LIST", help="comma-separated workloads")


def pytest_collection_modifyitems(config, items):
    if not config.getoption("short"):
        return
    sampled_modules = {item.path for item in items if item.get_closest_marker("short")}
    deselected = [item for item in items if item.path in sampled_modules and not item.get_closest_marker("short")]
    config.hook.pytest_deselected(items=deselected)
    items[:] = [item for item in items if item not in deselected]


def fail_if_skipped(report):
    if report.skipped:
        report.outcome = "failed"
        report.longrepr = f"system tests must not be skipped: {report.longrepr}"
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport():
    report = fail_if_skipped((yield))
    # pytest does not count a failed report that has this attribute.
    vars(report).pop("wasxfail", None)
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report():
    return fail_if_skipped((yield))


def pytest_sessionfinish():
    servers.kill_all()
