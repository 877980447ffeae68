"""The pytest options and hooks of all suites."""

import itertools

import pytest

from system.support import servers


def pytest_addoption(parser):
    parser.addoption("--short", action="store_true", help="run only the tests marked `short` in modules that have any")
    parser.addoption("--every", type=int, default=1, metavar="K", help="run every Kth test of a module, from its first")
    cdc = parser.getgroup("cdc")
    cdc.addoption("--batch-size", type=int, default=10, help="seeds that run concurrently (default: 10)")
    cdc.addoption("--types", default="", metavar="REGEX", help="generate only the column types whose names match")
    cdc.addoption("--self-test", action="store_true", help="also corrupt the targets of the first seed")
    kafka = parser.getgroup("kafka/faults")
    kafka.addoption("--brokers", choices=["kafka", "tidemill"], default="kafka", help="implementation of the three nodes")
    kafka.addoption("--only", action="append", metavar="SCENARIO", help="run this scenario; repeatable")
    kafka.addoption("--workloads", default="sql,connect,streams", metavar="LIST", help="comma-separated workloads")


def short_tests(module_items):
    return [item for item in module_items if item.get_closest_marker("short")] or module_items


def pytest_collection_modifyitems(config, items):
    selected = []
    for _, group in itertools.groupby(items, key=lambda item: item.path):
        module_items = list(group)
        if config.getoption("short"):
            module_items = short_tests(module_items)
        selected += module_items[:: config.getoption("every")]
    config.hook.pytest_deselected(items=[item for item in items if item not in selected])
    items[:] = selected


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
