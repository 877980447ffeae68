"""Compares the registry's compatibility verdicts and canonical text with those of Apache Avro's Java library.

SEED selects the random schema pairs, and PAIRS their number. Needs java 17 or later, and mvn to fetch the jars.
"""

import json
import os
import random
import unittest
from collections import Counter
from pathlib import Path

from api import Api
from avro_pairs import Generator
from deployment import Broker, Registry
from processes import java, run_command

SEED = int(os.environ.get("SEED", "1"))
PAIRS = int(os.environ.get("PAIRS", "1000"))
AVRO_VERSION = "1.12.0"
ARTIFACTS = [
    f"org.apache.avro:avro:{AVRO_VERSION}",
    *(f"com.fasterxml.jackson.core:jackson-{name}:2.17.2" for name in ["annotations", "core", "databind"]),
    "org.slf4j:slf4j-api:2.0.13",
]


def classpath():
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "tidemill" / f"avro-{AVRO_VERSION}"
    jars = {artifact: cache / f"{'-'.join(artifact.split(':')[1:])}.jar" for artifact in ARTIFACTS}
    for artifact, jar in jars.items():
        if not jar.exists():
            options = [f"-Dartifact={artifact}", f"-DoutputDirectory={cache}"]
            run_command(["mvn", "-q", "-B", "dependency:copy", *options], timeout=300)
    return ":".join(map(str, jars.values()))


def java_verdicts(pairs):
    command = java(classpath(), Path(__file__).with_name("AvroVerdicts.java"))
    output = run_command(command, "".join(f"{json.dumps(pair)}\n" for pair in pairs), timeout=600)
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
        api = Api(Registry(Broker().start().bootstrap).start().address)
        generator = Generator(random.Random(SEED))
        ours = [registry_verdict(api, f"pair-{number}", *generator.pair()) for number in range(PAIRS)]
        counts, failures = Counter(), []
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
