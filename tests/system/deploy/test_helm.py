"""Lints and renders the chart with Helm, and runs its pods on loopback. slow_rollout.py restarts them."""

import json
import re
import shutil
import unittest

import yaml

from system.deploy.kubernetes import CHART, Release, only, pod_spec, render, set_json
from system.deploy.loopback import fetch, require_no_warnings, require_working_pipeline
from system.support.checks import CheckFailed
from system.support.commands import output_of
from system.support.files import ROOT, new_directory, write_properties
from system.support.tools import program

ZONE = "topology.kubernetes.io/zone"
PUBLIC = {"type": "NodePort", "port": 9094, "protocol": "PLAINTEXT", "addresses": [f"nodes.example.com:3009{index}" for index in range(3)]}
# The values of release 0.2 that its values.yaml defines.
RELEASED_VALUES = {
    "image": {"repository": "tidemill", "tag": "", "pullSecrets": []},
    "clusterDomain": "cluster.local",
    "podMonitor": False,
    "broker": {"replicas": 3, "voters": 3, "clusterId": "", "storage": {"size": "50Gi", "class": ""}, "resources": {"requests": {"cpu": "500m", "memory": "512Mi"}}},
    "registry": {"replicas": 1, "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}}},
    "connect": {"replicas": 1, "resources": {"requests": {"cpu": "250m", "memory": "256Mi"}}},
    "sql": {"replicas": 1, "storage": {"size": "20Gi", "class": ""}, "resources": {"requests": {"cpu": "500m", "memory": "512Mi"}}},
    "console": {"replicas": 1, "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}}},
}


def documented_values(marker):
    """Returns the option for the YAML block of the deployment page that contains the marker."""
    (block,) = [block for block in re.findall(r"(?s)```yaml\n(.*?)```", (ROOT / "docs/deployment.md").read_text()) if marker in block]
    file = new_directory("values") / "values.yaml"
    file.write_text(block)
    return f"--values={file}"


def public_listener(**changes):
    return set_json("broker.externalListeners.public", PUBLIC | changes)


def racks(release):
    cluster = json.loads(fetch(f"http://{release.addresses['shop-console']}:8080/api/cluster"))
    return {broker["id"]: broker["rack"] for broker in cluster["brokers"]}


class Pods(unittest.TestCase):
    def test_the_pods_pass_their_probes_and_run_a_pipeline(self):
        output_of(program("helm"), "lint", "--strict", "--kube-version=1.31.0", CHART)
        objects = render(f"--set=broker.replicas=4,sql.replicas=2,connect.replicas=2,broker.rack.podLabel={ZONE}", "--kube-version=1.35.0")
        release = self.enterContext(Release(objects))
        for pod in release.pods:
            pod.node_labels = {ZONE: f"zone-{pod.index % 3}"}
        release.install()
        for pod in release.pods:
            require_no_warnings(pod.server)
            self.assertIn("process_cpu_seconds_total", fetch(f"http://{pod.address('http')}/metrics"))
        for pod in release.brokers:
            pod.get(pod.container["lifecycle"]["preStop"]["httpGet"], 60).expect(200)
        self.assertEqual(racks(release), {0: "zone-0", 1: "zone-1", 2: "zone-2", 3: "zone-0"})
        require_working_pipeline(f"{release.addresses['shop-console']}:8080", 4)

    def test_each_broker_has_its_rack_and_its_external_address(self):
        config = {"sasl.enabled.mechanisms": "SCRAM-SHA-512", "sasl.scram.initial.credentials": "SCRAM-SHA-512=[name=ann,password=secret]"}
        addresses = [f"kafka-{index}.example.com:9094" for index in range(3)]
        listener = public_listener(type="LoadBalancer", protocol="SASL_PLAINTEXT", addresses=addresses)
        release = self.enterContext(Release(render(only("console"), listener, set_json("broker.config", config), "--set=broker.rack.names={a,b,c}")))
        for pod in release.brokers:
            release.addresses[f"kafka-{pod.index}.example.com"] = release.addresses[pod.name]
        release.install()
        self.assertEqual(racks(release), {0: "a", 1: "b", 2: "c"})
        for pod in release.brokers:
            require_no_warnings(pod.server)
            self.assertEqual(release.endpoints(f"{pod.name}-public"), [pod])

        login = {
            "bootstrap.servers": release.brokers[1].address("public"),
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.jaas.config": 'org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="secret";',
        }
        client = f"--client-config={write_properties(release.directory / 'client.properties', login)}"
        status = json.loads(release.tidemill("shop-console", "cluster", "status", "--output=json", client))
        self.assertEqual([row["address"] for row in status], [pod.address("public") for pod in release.brokers])


class Values(unittest.TestCase):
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

    def test_rollouts_wait_for_the_isr_and_services_do_not(self):
        objects = render("--set=broker.stopWaitSeconds=1000")
        broker = pod_spec(objects, "broker")
        self.assertEqual(broker["containers"][0]["readinessProbe"]["httpGet"]["path"], "/health/in-sync")
        self.assertEqual(broker["containers"][0]["lifecycle"]["preStop"]["httpGet"]["path"], "/health/stoppable?wait=1000")
        self.assertEqual(broker["terminationGracePeriodSeconds"], 1090)
        self.assertTrue(objects["Service", "shop-broker"]["spec"]["publishNotReadyAddresses"])
        self.assertNotIn("publishNotReadyAddresses", objects["Service", "shop-sql"]["spec"])
        for pod in (pod_spec(objects, "sql"), pod_spec(render("--set=broker.waitForIsr=false"), "broker")):
            self.assertEqual(pod["containers"][0]["readinessProbe"]["httpGet"]["path"], "/health/ready")
            self.assertNotIn("lifecycle", pod["containers"][0])
            self.assertEqual(pod["terminationGracePeriodSeconds"], 90)

    def test_reused_values_of_the_released_chart_get_the_new_defaults(self):
        chart = shutil.copytree(CHART, new_directory("chart") / "tidemill")
        (chart / "values.yaml").write_text(yaml.safe_dump(RELEASED_VALUES))
        self.assertEqual(render(chart=chart), render())

    def test_only_a_changed_file_restarts_the_brokers(self):
        def template(*options):
            return render(*options)["StatefulSet", "shop-broker"]["spec"]["template"]

        self.assertEqual(template(), template("--set=broker.replicas=4"))
        self.assertNotEqual(template("--set=broker.rack.names={a,b,c}"), template("--set=broker.rack.names={a,b,d}"))

    def test_pods_spread_over_zones_and_nodes(self):
        own = [{"topologyKey": "room", "maxSkew": 2, "whenUnsatisfiable": "DoNotSchedule"}]
        objects = render(documented_values("zoneSpread"), set_json("sql.topologySpreadConstraints", own), set_json("sql.affinity.podAntiAffinity", {}))
        selector = objects["StatefulSet", "shop-broker"]["spec"]["selector"]
        broker = pod_spec(objects, "broker")
        self.assertEqual(broker["topologySpreadConstraints"], [{"topologyKey": ZONE, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector}])
        self.assertEqual(set(broker["affinity"]), {"nodeAffinity", "podAntiAffinity"})
        self.assertEqual(broker["tolerations"][0]["key"], "dedicated")
        sql = pod_spec(objects, "sql")
        self.assertEqual(sql["topologySpreadConstraints"], [own[0] | {"labelSelector": objects["StatefulSet", "shop-sql"]["spec"]["selector"]}])
        self.assertEqual(sql["affinity"], {"podAntiAffinity": {}})
        self.assertEqual(pod_spec(render(), "broker")["topologySpreadConstraints"][0]["whenUnsatisfiable"], "ScheduleAnyway")
        self.assertEqual(pod_spec(render("--set=zoneSpread=none"), "broker")["topologySpreadConstraints"], [])

    def test_openshift_assigns_the_ids(self):
        restricted = {"runAsNonRoot": True, "fsGroupChangePolicy": "OnRootMismatch", "seccompProfile": {"type": "RuntimeDefault"}}
        fixed = restricted | {"runAsUser": 1000, "runAsGroup": 1000, "fsGroup": 1000}
        openshift = "--api-versions=security.openshift.io/v1"
        for options, expected in {
            (): fixed,
            (openshift,): restricted,
            ("--set=openShift=true",): restricted,
            (openshift, "--set=openShift=false"): fixed,
            ("--set=broker.podSecurityContext.fsGroup=0",): fixed | {"fsGroup": 0},
        }.items():
            with self.subTest(options):
                self.assertEqual(pod_spec(render(*options), "broker")["securityContext"], expected)

    def test_metadata_reaches_the_pods_the_service_and_the_account(self):
        broker = {"podLabels": {"team": "data"}, "podAnnotations": {"a": "1"}, "serviceAnnotations": {"b": "2"}, "priorityClassName": "high"}
        objects = render(set_json("broker", broker), set_json("serviceAccount", {"create": True, "annotations": {"c": "3"}}), "--set=image.pullPolicy=Always")
        template = objects["StatefulSet", "shop-broker"]["spec"]["template"]
        self.assertEqual(template["metadata"]["labels"], objects["Service", "shop-broker"]["spec"]["selector"] | {"team": "data"})
        self.assertEqual(set(template["metadata"]["annotations"]), {"a", "checksum/config"})
        self.assertEqual(template["spec"]["priorityClassName"], "high")
        self.assertEqual(template["spec"]["containers"][0]["imagePullPolicy"], "Always")
        self.assertEqual(objects["Service", "shop-broker"]["metadata"]["annotations"], {"b": "2"})
        self.assertEqual(objects["ServiceAccount", template["spec"]["serviceAccountName"]]["metadata"]["annotations"], {"c": "3"})
        existing = render("--set=serviceAccount.name=existing")
        self.assertEqual(pod_spec(existing, "sql")["serviceAccountName"], "existing")
        self.assertNotIn("ServiceAccount", [kind for kind, _ in existing])

    def test_an_ingress_leads_to_the_http_port_of_its_role(self):
        ingress = render(documented_values("ingress"))["Ingress", "shop-console"]["spec"]
        self.assertEqual(ingress["tls"], [{"hosts": ["console.example.com"], "secretName": "console-tls"}])
        self.assertEqual(ingress["rules"][0]["http"]["paths"][0]["backend"], {"service": {"name": "shop-console", "port": {"name": "http"}}})

    def test_external_services_have_the_advertised_ports(self):
        internal = set_json("broker.config", {"listener.security.protocol.map": "KAFKA:SSL,CONTROLLER:SSL"})
        objects = render(documented_values("externalListeners"), set_json("broker.externalListeners.nodes", PUBLIC | {"port": 9095}), internal)
        balancer = objects["Service", "shop-broker-1-public"]
        self.assertEqual(balancer["spec"]["ports"], [{"name": "public", "port": 9094, "targetPort": 9094}])
        self.assertEqual(list(balancer["metadata"]["annotations"].values()), ["kafka-1.example.com"])
        self.assertEqual(objects["Service", "shop-broker-1-nodes"]["spec"]["ports"], [{"name": "nodes", "port": 30091, "targetPort": 9095, "nodePort": 30091}])
        properties = objects["Secret", "shop-broker"]["stringData"]["tidemill-1.properties"]
        self.assertIn(",NODES://nodes.example.com:30091,PUBLIC://kafka-1.example.com:9094\n", properties)
        self.assertIn("protocol.map=KAFKA:SSL,CONTROLLER:SSL,NODES:PLAINTEXT,PUBLIC:SASL_SSL\n", properties)

    def test_values_that_cannot_work_are_rejected(self):
        for option, message in {
            "--set=console.config.listeners=https://0.0.0.0:8443": "must keep the port 8080",
            "--set=connect.config.config.providers=directory": "has nested keys",
            "--set=broker.replicas=1": "broker.voters must not exceed",
            "--set=broker.toleration=x": "'toleration' not allowed",
            "--set=sql.rack.podLabel=zone": "'rack' not allowed",
            "--set=zoneSpread=true": "zoneSpread.*must be one of",
            "--set=broker.stopWaitSeconds=3601": "stopWaitSeconds.*maximum",
            "--set=broker.rack.names={a,b}": "one name for each of the 3 brokers",
            "--set=broker.rack.names={a,b,c},broker.rack.podLabel=zone": "set only one of",
            f"--set=broker.rack.podLabel={ZONE}": "since Kubernetes 1.35",
            "--set=broker.ingress.host=kafka.example.com": "use broker.externalListeners",
            "--set=console.ingress.className=nginx": "ingress.*missing property 'host'",
            "--set=serviceAccount.annotations.a=b": "needs serviceAccount.create",
            set_json("sql.podLabels", {"app.kubernetes.io/name": "other"}): "must not set app.kubernetes.io/name",
            set_json("broker.externalListeners.kafka", PUBLIC): "the chart uses this name",
            public_listener(protocol="TLS"): "protocol.*must be one of",
            public_listener(port=9093): "the listener controller already has the port 9093",
            public_listener(addresses=["a:1"]): "one address for each of the 3 brokers",
            public_listener(addresses=["a:1", "b:1", "c"]): "addresses/2.*does not match",
            public_listener(addresses=["a:1", "b:2", "c:70000"]): "between 1 and 65535",
            public_listener(addresses=["a:1", "b:1", "c:1"]): "the node port 1 occurs twice",
            public_listener(addresses=["a:1"] * 3, type="LoadBalancer"): "a:1 occurs twice",
            public_listener(loadBalancerSourceRanges=["10.0.0.0/8"]): "needs the type LoadBalancer",
        }.items():
            with self.subTest(option), self.assertRaisesRegex(CheckFailed, message):
                render(option)
