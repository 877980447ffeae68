"""Renders the compose files with Docker Compose, and runs their Tidemill containers on loopback."""

import json
import unittest

from system.deploy.loopback import DEPLOY, Network, fetch, require_no_warnings, require_working_pipeline
from system.support.checks import CheckFailed, eventually
from system.support.commands import run, succeeded
from system.support.tools import program


class Compose(unittest.TestCase):
    def start(self, file):
        command = [program("docker-compose"), "--file", DEPLOY / "compose" / file, "config", "--format=json"]
        services = json.loads(succeeded(run(*command, environment={"POSTGRES_PASSWORD": "any"})))["services"]
        # Docker does not apply on-failure after a reboot.
        self.assertEqual({service.get("restart") for service in services.values()}, {"unless-stopped"})
        self.services = {name: service for name, service in services.items() if service["image"].startswith("tidemill:")}
        self.network = self.enterContext(Network())
        self.containers = {}
        for name in self.services:
            self.network.add(name)
        for is_dependent in (False, True):
            stage = {name: service for name, service in self.services.items() if ("depends_on" in service) == is_dependent}
            for name, service in stage.items():
                self.containers[name] = self.network.launch_container(name, service["command"], service.get("environment", {}))
            for name in stage:
                require_no_warnings(self.containers[name].wait_until_ready())
                eventually(lambda name=name: self.require_healthy(name))

    def require_healthy(self, name):
        self.network.tidemill(name, *self.services[name]["healthcheck"]["test"][2:])

    def test_one_node(self):
        self.start("one-node.yaml")
        require_working_pipeline(f"{self.network.addresses['tidemill']}:8080", 1)

    def test_three_nodes(self):
        self.start("three-nodes.yaml")
        console = f"{self.network.addresses['console']}:8080"
        require_working_pipeline(console, 3)
        self.assertEqual(len(json.loads(fetch(f"http://{console}/api/topics/users"))[0]["replicas"]), 3)

        with self.subTest("only a stopped broker is unhealthy"):
            self.containers["broker-3"].stop()
            self.assertRaisesRegex(CheckFailed, "exit code 10", self.require_healthy, "broker-3")
            for name in ("broker-1", "broker-2"):
                eventually(lambda name=name: self.require_healthy(name))
