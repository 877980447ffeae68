"""Restarts three brokers as the rendered chart makes Kubernetes do it, under writes and with a throttled follower.

The upgrade tests need release 0.2; see cluster/slow_rolling_upgrade.py.
"""

import json
import time
import unittest
from collections import Counter
from pathlib import Path

from confluent_kafka import Producer

from system.cluster.clients import QUIET
from system.cluster.disks import fill_disk
from system.cluster.slow_rolling_upgrade import RELEASE, released_binary
from system.deploy.kubernetes import Release, only, render, set_json
from system.deploy.loopback import fetch
from system.support.checks import eventually, require, require_equal, require_none
from system.support.commands import output_of
from system.support.files import ROOT, TIDEMILL, new_directory
from system.support.periodic import Periodic

TOPIC = "orders"
# A follower needs about ten seconds for the backlog. The throttle never splits a fetch, so fetches are small.
THROTTLE = {"follower.replication.throttled.rate": 200_000, "replica.fetch.max.bytes": 50_000}
BACKLOG_RECORDS = 200
BACKLOG_PADDING = "x" * 10_000
ON_SMALL_DISK = 'mkdir -p "$0" && mount -t tmpfs -o size=24m tmpfs "$0" && exec "$@"'


def released_chart():
    directory = new_directory("released-chart")
    output_of("sh", "-c", 'git -C "$0" archive "$1" deploy/helm | tar -x -C "$2"', ROOT, RELEASE, directory)
    return directory / "deploy/helm/tidemill"


def throttled(*options, **chart):
    return render(only(), set_json("broker.config", THROTTLE), *options, **chart)


class Writer(Periodic):
    """Writes with acks=all and without retries inside a `with` block, so that it sees every error."""

    def __init__(self, bootstrap):
        super().__init__(self._send, 0.02)
        self.acknowledged = []
        self.errors = Counter()
        self._keys = iter(range(1_000_000))
        settings = {"acks": "all", "retries": 0, "enable.idempotence": False, "batch.size": 20_000, "partitioner": "random"}
        self._producer = Producer({"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 300, "logger": QUIET, **settings})

    @property
    def rejections(self):
        """The number of NOT_ENOUGH_REPLICAS and NOT_ENOUGH_REPLICAS_AFTER_APPEND errors."""
        return sum(count for name, count in list(self.errors.items()) if name.startswith("NOT_ENOUGH_REPLICAS"))

    def _on_delivery(self, error, message):
        if error:
            self.errors[error.name()] += 1
        else:
            self.acknowledged.append(message.key().decode())

    def _send(self, value=""):
        self._producer.produce(TOPIC, value, str(next(self._keys)), on_delivery=self._on_delivery)
        self._producer.poll(0)

    def wait_for_progress(self):
        target = len(self.acknowledged) + 20
        eventually(lambda: require(len(self.acknowledged) >= target or self.rejections, f"writes are stalled: {self.errors}"))

    def write_backlog(self):
        """Writes what a stopped broker will have to copy."""
        self.wait_for_progress()
        for _ in range(BACKLOG_RECORDS):
            self._send(BACKLOG_PADDING)
        self._producer.flush(60)


class RolloutCase(unittest.TestCase):
    def install(self, objects, entrypoint=(TIDEMILL,)):
        self.release = self.enterContext(Release(objects))
        self.release.install(entrypoint)
        self.tidemill("topic", "create", TOPIC, "--partitions=3", "--config=follower.replication.throttled.replicas=*")

    def bootstrap(self):
        return ",".join(pod.address("kafka") for pod in self.release.endpoints("shop-broker"))

    def tidemill(self, *arguments, stdin=""):
        return output_of(TIDEMILL, *arguments, f"--bootstrap-server={self.bootstrap()}", stdin=stdin)

    def isr_sizes(self):
        return [len(row["in_sync_replicas"]) for row in json.loads(self.tidemill("topic", "describe", TOPIC, "--output=json"))]

    def require_no_rejection(self, writer):
        print(f"\n{len(writer.acknowledged)} writes acknowledged; errors: {dict(writer.errors)}")
        self.assertEqual(writer.rejections, 0, writer.errors)
        self.assertGreater(len(writer.acknowledged), BACKLOG_RECORDS)
        stored = self.tidemill("consume", TOPIC, "--from-beginning", r"--format=%k\n").split()
        require_none(set(writer.acknowledged) - set(stored), "acknowledged records are lost")


class Restarts(RolloutCase):
    def roll(self):
        with Writer(self.bootstrap()) as writer:
            self.release.roll_brokers(writer.write_backlog)
            writer.wait_for_progress()
        return writer

    def test_rollout_with_a_slow_follower_rejects_no_write(self):
        self.install(throttled())
        started = time.monotonic()
        self.require_no_rejection(self.roll())
        self.assertGreater(time.monotonic() - started, 3 * 8, "the followers were not slow")

    def test_rollout_with_the_plain_readiness_probe_rejects_writes(self):
        self.install(throttled("--set=broker.waitForIsr=false"))
        writer = self.roll()
        print(f"\nerrors: {dict(writer.errors)}")
        self.assertGreater(writer.rejections, 0)

    def test_budget_alone_delays_a_drain_until_the_follower_is_in_sync(self):
        self.install(throttled("--set=broker.stopWaitSeconds=0"))
        with Writer(self.bootstrap()) as writer:
            for pod in self.release.brokers:
                self.release.evict(pod)
                writer.write_backlog()
                pod.create(self.release.objects)
        self.require_no_rejection(writer)

    def test_hook_delays_a_rollout_that_starts_during_a_catch_up(self):
        self.install(throttled())
        first = self.release.brokers[0]
        with Writer(self.bootstrap()) as writer:
            first.delete()
            writer.write_backlog()
            first.create(self.release.objects)
            first.server.wait_until_ready()
            self.assertFalse(first.is_ready())
            self.release.roll_brokers(writer.wait_for_progress)
        self.require_no_rejection(writer)

    def test_hook_gives_up_after_its_wait(self):
        self.install(throttled("--set=broker.stopWaitSeconds=3"))
        self.release.brokers[0].delete()
        eventually(lambda: require_equal(self.isr_sizes(), [2, 2, 2]))
        started = time.monotonic()
        self.release.brokers[1].delete()
        self.assertGreater(time.monotonic() - started, 3)


class DegradedCluster(RolloutCase):
    def wait_until_no_broker_is_ready(self):
        eventually(lambda: require_none([pod.name for pod in self.release.brokers if pod.is_ready()], "brokers are ready"))

    def test_clients_connect_without_a_quorum(self):
        self.install(throttled())
        for pod in self.release.brokers[1:]:
            pod.server.kill()
        self.wait_until_no_broker_is_ready()
        self.release.brokers[0].probe("liveness").expect(200)
        self.assertIn(TOPIC, self.tidemill("topic", "list"))
        for pod in self.release.brokers[1:]:
            pod.create(self.release.objects)
        for pod in self.release.brokers:
            pod.wait_until_ready()

    def test_the_console_deletes_a_topic_while_all_disks_are_full(self):
        release = self.release = self.enterContext(Release(render(only("console"))))
        volumes = {pod: release.localize(pod.name, "/var/lib/tidemill") for pod in release.brokers}
        for pod, volume in volumes.items():
            pod.create(release.objects, ["unshare", "--map-root-user", "--mount", "sh", "-c", ON_SMALL_DISK, volume, TIDEMILL])
        for pod in release.brokers:
            pod.wait_until_ready()
        self.tidemill("topic", "create", TOPIC, "--partitions=1")
        self.tidemill("produce", TOPIC, stdin=f"{BACKLOG_PADDING}\n" * 1000)
        for pod, volume in volumes.items():
            fill_disk(Path(f"/proc/{pod.server.process.pid}/root{volume}"))
        self.wait_until_no_broker_is_ready()
        self.assertEqual(release.endpoints("shop-broker"), release.brokers)

        console = release.pods[-1]
        console.create(release.objects)
        console.wait_until_ready()
        fetch(f"http://{console.address('http')}/api/topics/{TOPIC}", method="DELETE")
        for pod in release.brokers:
            pod.wait_until_ready()


class Upgrade(RolloutCase):
    def setUp(self):
        self.old_image = [released_binary()]
        self.old_objects = throttled(chart=released_chart())
        self.install(self.old_objects, self.old_image)

    def test_upgrade_of_the_released_chart_and_image_rejects_no_write(self):
        self.release.objects = throttled()
        for field in ("serviceName", "podManagementPolicy", "selector", "volumeClaimTemplates"):
            old, new = (objects["StatefulSet", "shop-broker"]["spec"][field] for objects in (self.old_objects, self.release.objects))
            self.assertEqual(old, new, "Kubernetes rejects a change of this field")
        with Writer(self.bootstrap()) as writer:
            self.release.roll_brokers(writer.write_backlog)
        self.require_no_rejection(writer)

    def test_rollout_pauses_on_the_released_image_and_resumes_with_the_new_one(self):
        self.release.objects = throttled()
        last = self.release.brokers[-1]
        with Writer(self.bootstrap()) as writer:
            last.delete()
            last.create(self.release.objects, self.old_image)
            last.server.wait_until_ready()
            last.probe("readiness").expect(404)
            eventually(lambda: require_equal(self.isr_sizes(), [3, 3, 3]))
            self.release.roll_brokers(writer.write_backlog)
        self.require_no_rejection(writer)
