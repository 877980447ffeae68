"""Two registries on one topic accept concurrent writes while one of them is killed and restarted.

ROUNDS is the number of kills. CLUSTER=HOST:PORT selects a running cluster instead of a new broker.
"""

import itertools
import json
import os
import random
import statistics
import threading
import time
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from system.registry.api import Api, avro, optional
from system.registry.deployment import PlainBroker, Registry
from system.support.checks import eventually, require
from system.support.rest import NoResponse

ROUNDS = int(os.environ.get("ROUNDS", "5"))
WRITERS_PER_INSTANCE = 2
SHARED_SUBJECTS = 8


class Write(NamedTuple):
    instance: int
    subject: str
    version: int
    id: int
    schema: str
    started: float
    seconds: float


def all_versions(api):
    versions = []
    while page := api.get(f"/schemas?offset={len(versions)}"):
        versions += page
    return versions


class Instances(unittest.TestCase):
    def setUp(self):
        self.bootstrap = os.environ.get("CLUSTER") or self.enterContext(PlainBroker()).start().bootstrap
        self.properties = {"kafkastore.topic": f"schemas-{uuid.uuid4().hex}"}
        self.registries = [self.new_registry() for _ in range(2)]
        self.apis = [Api(registry.address) for registry in self.registries]
        self.writes = []
        self.kills = []
        self.visible_writes = []
        # An instance's number is odd from just before its kill until it is ready again.
        self.generations = [0, 0]
        self.stop = threading.Event()

    def new_registry(self):
        return self.enterContext(Registry(self.bootstrap, self.properties)).start()

    def call(self, instance, method, path, body=None):
        """Returns None if the instance was killed. Every other failure is an error."""
        generation = self.generations[instance]
        try:
            return json.loads(self.apis[instance].text(method, path, body))
        except NoResponse:
            if generation % 2 == 0 and generation == self.generations[instance]:
                raise
            time.sleep(0.02)
            return None

    def write(self, writer):
        """Every third schema is one that the other writers register as well."""
        instance = writer % 2
        for number in itertools.count():
            if self.stop.is_set():
                return
            name = f"common{len(self.writes) // 4}" if number % 3 == 0 else f"writer{writer}_{number}"
            subject = f"subject-{random.randrange(SHARED_SUBJECTS)}"
            body = avro(optional(name))
            started = time.monotonic()
            entry = self.call(instance, "POST", f"/subjects/{subject}/versions", body)
            if entry is None:
                continue
            seconds = time.monotonic() - started
            self.writes.append(
                Write(instance, subject, entry["version"], entry["id"], body["schema"], started, seconds)
            )
            paths = [f"/subjects/{subject}/versions/{entry['version']}", f"/schemas/ids/{entry['id']}"]
            if found := self.call(1 - instance, "GET", paths[number % 2]):
                self.assertEqual(found["schema"], body["schema"])
                self.visible_writes.append(entry["id"])
            time.sleep(random.uniform(0, 0.01))

    def await_write(self, instance, since, writers):
        def require_write():
            has_write = any(write.instance == instance and write.started > since for write in reversed(self.writes))
            require(has_write or any(writer.done() for writer in writers), f"no write through instance {instance}")

        eventually(require_write)
        for writer in writers:
            if writer.done():
                writer.result()

    def kill_and_restart(self, victim, restarts_at_once, writers):
        self.await_write(victim, time.monotonic(), writers)
        time.sleep(random.uniform(0, 0.05))
        self.generations[victim] += 1
        self.registries[victim].kill()
        self.kills.append(time.monotonic())
        if not restarts_at_once:
            self.await_write(1 - victim, self.kills[-1], writers)
        self.registries[victim].start()
        self.generations[victim] += 1
        self.await_write(1 - victim, self.kills[-1], writers)

    def test_acknowledged_schemas_survive_kills(self):
        with ThreadPoolExecutor(2 * WRITERS_PER_INSTANCE) as pool:
            writers = [pool.submit(self.write, writer) for writer in range(2 * WRITERS_PER_INSTANCE)]
            try:
                for number in range(ROUNDS):
                    self.kill_and_restart(number % 2, number % 4 >= 2, writers)
            finally:
                self.stop.set()
        for writer in writers:
            writer.result()

        first, second, fresh = [all_versions(api) for api in [*self.apis, Api(self.new_registry().address)]]
        self.assertEqual(first, fresh)
        self.assertEqual(second, fresh)
        stored = {(entry["subject"], entry["version"]): (entry["id"], entry["schema"]) for entry in fresh}
        for write in self.writes:
            self.assertEqual(stored.get((write.subject, write.version)), (write.id, write.schema), write)
        schemas = set(stored.values())
        self.assertEqual(len(dict(schemas)), len(schemas), "an id has two schemas")
        self.assertEqual(len({text for _, text in schemas}), len(schemas), "a schema has two ids")
        self.assertEqual(len({(entry["subject"], entry["id"]) for entry in fresh}), len(fresh), "a duplicate version")
        self.assertFalse([key for key in stored if key[1] > 1 and (key[0], key[1] - 1) not in stored], "a version gap")
        for registry in self.registries:
            self.assertNotIn("ignored a record", registry.log())
        self.assertTrue(self.visible_writes)
        self.print_figures(len(fresh))

    def print_figures(self, versions):
        def worst_latency(kill):
            """Covers the writes that are in progress at the kill or start within the next second."""
            affected = [
                write for write in self.writes if write.started < kill + 1 and write.started + write.seconds > kill
            ]
            return max((write.seconds for write in affected), default=0)

        latencies = sorted(write.seconds for write in self.writes)
        shares = [sum(write.instance == instance for write in self.writes) for instance in range(2)]
        print(
            f"\n{os.environ.get('CLUSTER', 'own broker')}: {ROUNDS} kills, {shares[0]} + {shares[1]} acknowledged writes,"
            f" {versions} versions, {len(self.visible_writes)} immediate reads on the other instance; write latency:"
            f" median {statistics.median(latencies):.3f} s, p99 {latencies[len(latencies) * 99 // 100]:.3f} s,"
            f" worst {latencies[-1]:.3f} s, worst after a kill {max(map(worst_latency, self.kills)):.3f} s"
        )

    def test_settings_and_deletions_are_visible_at_once_on_the_other_instance(self):
        first, second = self.apis
        first.put("/config/orders", compatibility="NONE")
        ids = [second.register("orders", avro("a")), first.register("orders", avro("b"))]
        second.put("/mode/orders", mode="READONLY")
        first.fails(42205, "POST", "/subjects/orders/versions", avro("c"))
        first.delete("/mode/orders")
        self.assertEqual(second.delete("/subjects/orders/versions/latest"), 2)
        self.assertEqual(first.get("/subjects/orders/versions"), [1])
        first.delete("/subjects/orders/versions/2?permanent=true")
        self.assertGreater(second.register("orders", avro("c")), max(ids))

    def test_a_permanently_deleted_id_disappears_from_both_instances(self):
        schema_id = self.apis[0].register("orders", avro("a"))
        for api in self.apis:
            self.assertEqual(api.get(f"/schemas/ids/{schema_id}")["schema"], avro("a")["schema"])
        self.apis[0].purge("/subjects/orders")
        self.apis[0].fails(40403, "GET", f"/schemas/ids/{schema_id}")
        eventually(lambda: self.apis[1].fails(40403, "GET", f"/schemas/ids/{schema_id}"), timeout=5)

    def test_only_one_of_two_conflicting_schemas_is_registered(self):
        def register(instance, subject):
            body = avro({"name": "amount", "type": ["string", "int"][instance]})
            return self.apis[instance].send("POST", f"/subjects/{subject}/versions", body).status

        with ThreadPoolExecutor(2) as pool:
            for number in range(10):
                self.assertCountEqual(pool.map(register, range(2), [f"race-{number}"] * 2), [200, 409])
