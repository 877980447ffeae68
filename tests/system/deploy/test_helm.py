"""Lints and renders the chart with Helm, and runs its pods on loopback."""

import re
import unittest

import yaml

from system.deploy.loopback import DEPLOY, Network, fetch, require_no_warnings, require_working_pipeline
from system.support.checks import CheckFailed, eventually
from system.support.commands import output_of
from system.support.tools import program

CHART = DEPLOY / "helm" / "tidemill"


def render(*values):
    objects = yaml.safe_load_all(output_of(program("helm"), "template", "shop", CHART, "--namespace=data", "--kube-version=1.31.0", *values))
    return {(found["kind"], found["metadata"]["name"]): found for found in objects if found}


def pods(objects):
    """Yields the name, the index and the StatefulSet of each pod."""
    for (kind, name), found in objects.items():
        if kind == "StatefulSet":
            yield from ((f"{name}-{index}", index, found) for index in range(found["spec"]["replicas"]))


class Helm(unittest.TestCase):
    def start(self, network, objects, name, index, stateful_set):
        pod = stateful_set["spec"]["template"]["spec"]
        container = pod["containers"][0]
        mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
        for volume in (volume for volume in pod["volumes"] if "secret" in volume):
            for file, text in objects["Secret", volume["secret"]["secretName"]]["stringData"].items():
                network.write(name, f"{mounts[volume['name']]}/{file}", text)
        fields = {"metadata.name": name, "metadata.labels['apps.kubernetes.io/pod-index']": str(index)}
        variables = {variable["name"]: fields[variable["valueFrom"]["fieldRef"]["fieldPath"]] for variable in container["env"]}
        return network.launch_container(name, [re.sub(r"\$\((\w+)\)", lambda used: variables[used[1]], argument) for argument in container["args"]], variables)

    def test_the_pods_pass_their_probes_and_run_a_pipeline(self):
        output_of(program("helm"), "lint", "--strict", "--kube-version=1.31.0", CHART)
        objects = render("--set=broker.replicas=4,sql.replicas=2,connect.replicas=2")
        network = self.enterContext(Network())
        for name, index, found in pods(objects):
            service = [] if index else [objects["Service", found["metadata"]["name"]]["metadata"]["name"]]
            network.add(name, f"{name}.{found['spec']['serviceName']}.data.svc.cluster.local", *service)
        for is_broker in (True, False):
            for server in [self.start(network, objects, *pod) for pod in pods(objects) if ("broker" in pod[0]) == is_broker]:
                require_no_warnings(server.wait_until_ready())
        for name, _, found in pods(objects):
            container = found["spec"]["template"]["spec"]["containers"][0]
            ports = {port["name"]: port["containerPort"] for port in container["ports"]}
            for probe in (container[f"{kind}Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")):
                url = f"{probe['scheme']}://{network.addresses[name]}:{ports[probe['port']]}{probe['path']}"
                eventually(lambda url=url: fetch(url))
            self.assertIn("process_cpu_seconds_total", fetch(f"http://{network.addresses[name]}:{ports['http']}/metrics"))
        require_working_pipeline(f"{network.addresses['shop-console']}:8080", 4)

    def test_values_reach_the_secret_the_probes_and_the_budget(self):
        sql = '{"listeners": "https://0.0.0.0:8088", "ssl.key.password": "a\\\\b"}'
        objects = render(f"--set-json=sql.config={sql}", '--set-json=broker.config={"log.retention.ms": 604800000}', "--set=registry.replicas=0")
        self.assertIn("log.retention.ms=604800000\n", objects["Secret", "shop-broker"]["stringData"]["tidemill.properties"])
        self.assertIn("ssl.key.password=a\\\\b\n", objects["Secret", "shop-sql"]["stringData"]["tidemill.properties"])
        console = objects["Secret", "shop-console"]["stringData"]["tidemill.properties"]
        self.assertIn("sql.url=https://", console)
        self.assertNotIn("registry", console)
        self.assertNotIn("ssl.key.password", yaml.safe_dump(objects["StatefulSet", "shop-sql"]))
        self.assertEqual(objects["StatefulSet", "shop-sql"]["spec"]["template"]["spec"]["containers"][0]["livenessProbe"]["httpGet"]["scheme"], "HTTPS")
        self.assertEqual([name for kind, name in objects if kind == "PodDisruptionBudget"], ["shop-broker"])

    def test_lists_are_joined_and_monitors_follow_the_listener(self):
        sql = '{"config": {"listeners": "https://0.0.0.0:8088"}, "scrape": {"tlsConfig": {"serverName": "sql"}}}'
        objects = render(f"--set-json=sql={sql}", '--set-json=broker.config={"log.cleanup.policy": ["compact", "delete"]}', "--set=podMonitor=true")
        self.assertIn("log.cleanup.policy=compact,delete\n", objects["Secret", "shop-broker"]["stringData"]["tidemill.properties"])
        endpoint = {"port": "http", "scheme": "https", "tlsConfig": {"serverName": "sql"}}
        self.assertEqual(objects["PodMonitor", "shop-sql"]["spec"]["podMetricsEndpoints"], [endpoint])

    def test_values_that_cannot_work_are_rejected(self):
        for value, message in {
            "console.config.listeners=https://0.0.0.0:8443": "must keep the port 8080",
            "connect.config.config.providers=directory": "has nested keys",
            "broker.replicas=1": "broker.voters must not exceed",
        }.items():
            with self.subTest(value), self.assertRaisesRegex(CheckFailed, message):
                render(f"--set={value}")
