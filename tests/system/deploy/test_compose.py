"""Lints the Dockerfile, renders the compose files with Docker Compose, and runs their Tidemill containers on loopback."""

import json
import re
import unittest

from checks import eventually
from loopback import (
    DEPLOY,
    Network,
    await_ready,
    fetch,
    require_no_warnings,
    require_working_pipeline,
)
from processes import run_command


class Compose(unittest.TestCase):
    def start(self, file):
        rendered = run_command(["env", "POSTGRES_PASSWORD=any", "docker-compose", "--file", DEPLOY / "compose" / file, "config", "--format=json"])
        services = {name: service for name, service in json.loads(rendered)["services"].items() if service["image"].startswith("tidemill:")}
        network = self.enterContext(Network())
        for name in services:
            network.add(name)
        for is_dependent in (False, True):
            stage = {name: service for name, service in services.items() if ("depends_on" in service) == is_dependent}
            for process in [network.start(name, service["command"], service.get("environment", {})) for name, service in stage.items()]:
                await_ready(process)
                require_no_warnings(process)
            for name, check in ((name, service["healthcheck"]["test"]) for name, service in stage.items() if "healthcheck" in service):
                eventually(lambda name=name, check=check: network.tidemill(name, *check[2:]), 30)
        return network

    def test_one_node(self):
        network = self.start("one-node.yaml")
        require_working_pipeline(f"{network.addresses['tidemill']}:8080", 1)

    def test_three_nodes(self):
        network = self.start("three-nodes.yaml")
        require_working_pipeline(f"{network.addresses['console']}:8080", 3)
        self.assertEqual(len(json.loads(fetch(f"http://{network.addresses['console']}:8080/api/topics/users"))[0]["replicas"]), 3)

    def test_the_default_command_of_the_image_is_a_healthy_broker(self):
        dockerfile = DEPLOY / "Dockerfile"
        run_command(["hadolint", dockerfile])
        network = self.enterContext(Network())
        network.add("broker")
        await_ready(network.start("broker", json.loads(re.search(r"^CMD (.*)", dockerfile.read_text(), re.MULTILINE)[1]), {}))
        self.assertEqual(fetch(f"http://{network.addresses['broker']}:9404/health/ready"), "ready\n")
