"""Lints the Dockerfile, renders the compose files with Docker Compose, and runs their Tidemill containers on loopback."""

import json
import re
import sys
import unittest
from pathlib import Path

from system.deploy.loopback import DEPLOY, Network, fetch, require_no_warnings, require_working_pipeline
from system.support.checks import eventually
from system.support.commands import output_of, run, succeeded
from system.support.tools import program


class Compose(unittest.TestCase):
    def start(self, file):
        command = [program("docker-compose"), "--file", DEPLOY / "compose" / file, "config", "--format=json"]
        rendered = succeeded(run(*command, environment={"POSTGRES_PASSWORD": "any"}))
        services = {name: service for name, service in json.loads(rendered)["services"].items() if service["image"].startswith("tidemill:")}
        network = self.enterContext(Network())
        for name in services:
            network.add(name)
        for is_dependent in (False, True):
            stage = {name: service for name, service in services.items() if ("depends_on" in service) == is_dependent}
            for server in [network.launch_container(name, service["command"], service.get("environment", {})) for name, service in stage.items()]:
                require_no_warnings(server.wait_until_ready())
            for name, check in ((name, service["healthcheck"]["test"]) for name, service in stage.items() if "healthcheck" in service):
                eventually(lambda name=name, check=check: network.tidemill(name, *check[2:]))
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
        output_of(Path(sys.executable).with_name("hadolint"), dockerfile)
        network = self.enterContext(Network())
        network.add("broker")
        network.launch_container("broker", json.loads(re.search(r"^CMD (.*)", dockerfile.read_text(), re.MULTILINE)[1]), {}).wait_until_ready()
        self.assertEqual(fetch(f"http://{network.addresses['broker']}:9404/health/ready"), "ready\n")
