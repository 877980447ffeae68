"""Compares the registry's compatibility verdicts and canonical text with those of Apache Avro's Java library.

SEED selects the random schema pairs, and PAIRS their number.
"""

import json
import os
import random
import unittest
from collections import Counter
from pathlib import Path

from system.registry.api import Api
from system.registry.avro_pairs import Generator
from system.registry.deployment import PlainBroker, Registry
from system.support.commands import output_of
from system.support.java import java
from system.support.tools import avro_classpath

SEED = int(os.environ.get("SEED", "1"))
PAIRS = int(os.environ.get("PAIRS", "1000"))


def java_verdicts(pairs):
    command = java(avro_classpath(), Path(__file__).with_name("AvroVerdicts.java"))
    output = output_of(*command, stdin="".join(f"{json.dumps(pair)}\n" for pair in pairs), timeout=600)
    return [json.loads(line) for line in output.splitlines()]


def registry_verdict(api, subject, writer, reader):
    """Registers each schema in a subject of its own, and checks the other schema against it."""
    verdict = {"writer": writer, "reader": reader}
    for role, direction, own, other in [("writer", "backward", writer, reader), ("reader", "forward", reader, writer)]:
        schema_id = api.register(f"{subject}-{role}", {"schema": own})
        verdict[f"{role}Text"] = api.get(f"/schemas/ids/{schema_id}")["schema"]
        path = f"/compatibility/subjects/{subject}-{role}/versions/1"
        verdict[direction] = api.post(path, {"schema": other})["is_compatible"]
    return verdict


class AvroVerdicts(unittest.TestCase):
    def test_the_registry_agrees_with_apache_avro(self):
        api = Api(Registry(PlainBroker().start().bootstrap).start().address)
        generator = Generator(random.Random(SEED))
        ours = [registry_verdict(api, f"pair-{number}", *generator.pair()) for number in range(PAIRS)]
        counts = Counter()
        failures = []
        for own, expected in zip(ours, java_verdicts(ours), strict=True):
            counts.update(name for name, holds in expected.items() if holds)
            for direction in ["backward", "forward"]:
                if own[direction] != expected[direction]:
                    counts["disagreements"] += 1
                    failures.append(f"{direction}: Java's verdict is {expected[direction]}: {json.dumps(own)}")
            if not expected["equal"]:
                failures.append(f"the canonical text is another schema: {json.dumps(own)}")
        print(
            f"\nseed {SEED}: {PAIRS} pairs, {counts['backward']} backward and {counts['forward']} forward compatible;"
            f" {counts['disagreements']} of {2 * PAIRS} verdicts differ; the canonical texts of {counts['equal']}"
            f" pairs are equal schemas, and of {counts['identical']} pairs identical to Java's text"
        )
        self.assertEqual(len(failures), 0, "\n".join(sorted(failures, key=len)[:3]))
        self.assertTrue(0.3 <= counts["backward"] / PAIRS <= 0.7, "the pairs are too one-sided")
