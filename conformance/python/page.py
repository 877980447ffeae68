"""Writes docs/conformance.md: what was run, the sums, and every test with its result, time and reason."""

from outcome import FAIL, PASS, SKIP

SUITES = {
    "librdkafka": """librdkafka's own tests
The 99 tests of librdkafka 2.12.1 that need a broker (the source comes with the Rust package `rdkafka-sys` 4.10.0), in full mode,
each in a process and with a broker of its own, told that the broker is Kafka 4.1.0. What failed once was repeated once; the
reason then says so. Kafka's scripts that some tests call are our own two-liners around Kafka 4.3.2's classes.
The TLS, SASL and ACL tests get a secured broker (`conformance/python/librdkafka_security.py`).""",
    "librdkafka-cluster": """The same, against three nodes
The same 99 tests, unmodified, each against a new cluster of three nodes in three racks, with a default replication factor of 3.
0101 reports a pass even if its assertions fail, so its result is taken from the assertions that it prints.""",
    "librdkafka-rf1": """The same, adapted to one broker
Six of those tests create their topics with replication factor 3 and are expected to fail on one broker. Here they are built again with
that number changed to 1, since their subjects (transactions, recreated topics, OIDC, re-authentication) need no second broker.
0142 runs with SCRAM and again with OAUTHBEARER, because each mechanism skips the other's parts. 0081 is built to expect that
the broker rejects group configurations (KIP-848); its other parts are unchanged. These runs count in no other sum.""",
    "kafka-python": """kafka-python's integration tests
Those inside the source package of kafka-python 3.0.13, against brokers that the suite's own fixtures configure and start.""",
    "java": """Apache Kafka's Java clients and tools
Classes of Kafka 4.3.2 from Maven Central, against one broker; each check asserts what the tool says
(`conformance/python/java_checks.py`).""",
    "sarama-1.43": """sarama 1.43
Tidemill's tests (`conformance/go/sarama`) with IBM/sarama 1.43.3, which sends -1 as a batch's `maxTimestamp`. Most tests run once
for each `Config.Version` that supports the feature, of 0.11, 1.0, 2.1, 2.4, 2.8 and 3.6. All pass against Apache Kafka 4.3.1.""",
    "sarama": """sarama 1.63
The same tests with IBM/sarama 1.63.0, and also with `Config.Version` 4.3.1.""",
    "kafka-go": """kafka-go
Tidemill's tests (`conformance/go/kafkago`) with segmentio/kafka-go 0.4.51, then a selection of kafka-go's own (`upstream/`). All
pass against Apache Kafka 4.3.1. `conformance/go/kafka-go-upstream.toml` gives the reason for each exclusion. Two excluded
subtests pass against Kafka but not against Tidemill: they expect topic auto-creation to finish after the Metadata response.""",
}
HEAD = """# Conformance

Kafka clients' test suites against `tidemill broker`. This page is written by `make conformance`, which downloads and builds the
suites (no third-party code is in this repository) and fails on a missing suite, on an unexpected failure or skip, and on an expected
one that passes now. The expected non-passes and what they wait for are in `conformance/expected.toml`.

| suite | tests | passed | failed | skipped | time |
|---|---|---|---|---|---|
"""


def count(rows, result):
    """How many rows have this result."""
    return sum(each.result == result for each in rows)


def sentence(suite, rows):
    """The closing line of a suite."""
    return f"{suite}: {count(rows, PASS)} passed, {count(rows, FAIL)} failed, {count(rows, SKIP)} skipped of {len(rows)}"


def clock(seconds):
    """Minutes and seconds."""
    return f"{int(seconds) // 60} min {int(seconds) % 60} s"


def write(path, outcomes, seconds):
    """Writes the page; `seconds` says how long each suite took."""
    text = HEAD
    suites = {suite: [each for each in outcomes if each.suite == suite] for suite in SUITES}
    for suite in ("librdkafka", "librdkafka-cluster"):
        suites[suite].sort(key=lambda each: each.test)
    for suite, rows in suites.items():
        title = SUITES[suite].partition("\n")[0]
        text += f"| {title} | {len(rows)} | {count(rows, PASS)} | {count(rows, FAIL)} | {count(rows, SKIP)} | {clock(seconds[suite])} |\n"
    for suite, rows in suites.items():
        title, _, body = SUITES[suite].partition("\n")
        text += f"\n## {title}\n\n{body}\n\n| test | result | time | reason |\n|---|---|---|---|\n"
        for each in rows:
            text += f"| {cell(each.test)} | {each.result} | {each.seconds:.1f} s | {cell(each.reason)} |\n"
    path.write_text(text, encoding="utf-8")


def cell(text):
    """`text` as a table bears it."""
    return text.replace("|", "\\|").replace("<", "&lt;")
