"""Renders the chart, and does the work of the kubelet and of Kubernetes' controllers for pods on loopback addresses.

Probes, hooks, budgets and selectors are read from the rendered objects. A probe is polled without its period, and
minReadySeconds is ignored as in a drain, so the next pod stops at the earliest time that Kubernetes allows.
"""

import json
import re

import yaml

from system.deploy.loopback import DEPLOY, Network
from system.support.checks import eventually, require
from system.support.commands import output_of
from system.support.files import TIDEMILL
from system.support.rest import NoResponse, RestClient
from system.support.tools import program

CHART = DEPLOY / "helm" / "tidemill"


def render(*options, chart=CHART):
    """Returns the objects of the release `shop` by kind and name."""
    objects = yaml.safe_load_all(output_of(program("helm"), "template", "shop", chart, "--namespace=data", "--kube-version=1.31.0", *options))
    return {(found["kind"], found["metadata"]["name"]): found for found in objects if found}


def set_json(path, value):
    return f"--set-json={path}={json.dumps(value)}"


def only(*roles):
    """Returns the option that leaves out all roles but the brokers and these."""
    return "--set=" + ",".join(f"{role}.replicas=0" for role in ("registry", "connect", "sql", "console") if role not in roles)


def pod_spec(objects, role):
    return objects["StatefulSet", f"shop-{role}"]["spec"]["template"]["spec"]


class Pod:
    """A pod of a StatefulSet. It keeps its address and its volume when it is created again."""

    def __init__(self, network, role, index):
        self.network = network
        self.role = role
        self.index = index
        self.name = f"shop-{role}-{index}"
        # The labels that Kubernetes copies from the node.
        self.node_labels = {}
        self.labels = {}
        self.spec = None
        self.server = None

    @property
    def container(self):
        return self.spec["containers"][0]

    def address(self, port_name):
        (port,) = [port["containerPort"] for port in self.container["ports"] if port["name"] == port_name]
        return f"{self.network.addresses[self.name]}:{port}"

    def create(self, objects, entrypoint=(TIDEMILL,)):
        template = objects["StatefulSet", f"shop-{self.role}"]["spec"]["template"]
        self.spec = template["spec"]
        self.labels = template["metadata"]["labels"] | self.node_labels
        self.labels["statefulset.kubernetes.io/pod-name"] = self.name
        self.labels["apps.kubernetes.io/pod-index"] = str(self.index)
        mounts = {mount["name"]: mount["mountPath"] for mount in self.container["volumeMounts"]}
        for volume in (volume for volume in self.spec["volumes"] if "secret" in volume):
            for file, text in objects["Secret", volume["secret"]["secretName"]]["stringData"].items():
                self.network.write(self.name, f"{mounts[volume['name']]}/{file}", text)
        fields = {"metadata.name": self.name} | {f"metadata.labels['{label}']": value for label, value in self.labels.items()}
        variables = {variable["name"]: fields[variable["valueFrom"]["fieldRef"]["fieldPath"]] for variable in self.container["env"]}
        arguments = [re.sub(r"\$\((\w+)\)", lambda used: variables[used[1]], argument) for argument in self.container["args"]]
        self.server = self.network.launch_container(self.name, arguments, variables, entrypoint)

    def get(self, action, timeout):
        """Runs the httpGet action of a probe or a hook."""
        require(action["scheme"] == "HTTP", f"unsupported action {action}")
        return RestClient(self.address(action["port"]), timeout=timeout).send("GET", action["path"])

    def probe(self, kind):
        probe = self.container[f"{kind}Probe"]
        return self.get(probe["httpGet"], probe.get("timeoutSeconds", 1))

    def is_ready(self):
        try:
            return self.probe("readiness").status == 200
        except NoResponse:
            return False

    def wait_until_ready(self):
        for kind in ("startup", "liveness", "readiness"):
            eventually(lambda kind=kind: self.probe(kind).expect(200))

    def delete(self):
        """Runs the preStop hook and sends SIGTERM. Like the kubelet, it ignores the status of the hook."""
        if hook := self.container.get("lifecycle", {}).get("preStop"):
            self.get(hook["httpGet"], self.spec["terminationGracePeriodSeconds"])
        self.server.stop()

    def matches(self, selector):
        return selector.items() <= self.labels.items()


class Release(Network):
    """The pods of rendered objects. The name of a role's Service resolves to its first pod."""

    def __init__(self, objects):
        super().__init__()
        self.objects = objects
        self.pods = []
        for (kind, name), found in objects.items():
            if kind == "StatefulSet":
                for index in range(found["spec"]["replicas"]):
                    pod = Pod(self, name.removeprefix("shop-"), index)
                    service = [] if index else [objects["Service", name]["metadata"]["name"]]
                    self.add(pod.name, f"{pod.name}.{found['spec']['serviceName']}.data.svc.cluster.local", *service)
                    self.pods.append(pod)
        self.brokers = [pod for pod in self.pods if pod.role == "broker"]

    def install(self, entrypoint=(TIDEMILL,)):
        """Creates the brokers and then the other pods, which Kubernetes would restart until the brokers are ready."""
        for stage in (self.brokers, [pod for pod in self.pods if pod not in self.brokers]):
            for pod in stage:
                pod.create(self.objects, entrypoint)
            for pod in stage:
                pod.server.wait_until_ready()
                pod.wait_until_ready()

    def endpoints(self, service_name):
        """Returns the running pods to which a Service sends connections."""
        service = self.objects["Service", service_name]["spec"]
        selected = [pod for pod in self.pods if pod.matches(service["selector"]) and pod.server.is_running]
        return [pod for pod in selected if service.get("publishNotReadyAddresses") or pod.is_ready()]

    def roll_brokers(self, while_deleted, entrypoint=(TIDEMILL,)):
        """Replaces the brokers as the StatefulSet controller does. It does not check the pods with a lower index."""
        for pod in reversed(self.brokers):
            pod.delete()
            while_deleted()
            pod.create(self.objects, entrypoint)
            pod.wait_until_ready()

    def evict(self, pod):
        """Deletes a broker as soon as the disruption budget allows it."""
        budget = self.objects["PodDisruptionBudget", "shop-broker"]["spec"]
        covered = [other for other in self.pods if other.matches(budget["selector"]["matchLabels"])]

        def require_budget():
            unavailable = [other.name for other in covered if other is pod or not other.is_ready()]
            require(len(unavailable) <= budget["maxUnavailable"], f"{unavailable} would be unavailable")

        eventually(require_budget)
        pod.delete()
