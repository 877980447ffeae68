"""Runs the cases of the API matrix on one broker, and reduces each response to a comparable line."""

import re
import uuid
from dataclasses import dataclass

from system.security.broker.matrix.principals import (
    ACLS,
    ANY,
    GROUP,
    NAMES,
    OPERATIONS,
    PRINCIPALS,
    SCRATCH,
    acl,
    password,
)
from system.security.broker.raw_client import ERRORS, Connection, record_batch, schema
from system.support.checks import eventually, require

# Fields that name a resource. Error codes and authorized operations are compared too.
IDENTIFIERS = {
    "Name", "Topic", "TopicName", "GroupId", "TransactionalId", "Key", "User", "ResourceType", "ResourceName",
    "PatternType", "Principal", "Host", "Operation", "PermissionType", "EntityType", "EntityName", "Index",
    "Partition", "PartitionId", "PartitionIndex",
}
VALUES = {"CommittedOffset", "GroupState", "TransactionState", "Mechanism", "Iterations", "Value", "NumPartitions"}
# Fields that an unauthorized principal must not receive, and whose content depends on the broker.
PRESENCE = {"Records", "Configs", "Brokers", "CurrentVoters", "Nodes", "LogDir"}
# The results of these APIs have no identifier and are in request order.
POSITIONAL = {("CreateAcls", "Results"), ("DeleteAcls", "FilterResults")}
SCRATCH_NAME = re.compile(SCRATCH + "[0-9a-f]{32}")
OPERATIONS_OMITTED = -(1 << 31)
TRANSACTION_TIMEOUT_MS = 900_000
CASES = []


@dataclass
class Case:
    api: str
    version: int
    name: str
    function: object


def case(api, *versions, name=None):
    """Registers a function that takes a Caller, once per version.

    The function may be a generator: `yield` waits until the broker has applied all earlier metadata changes.
    """

    def register(function):
        for version in versions:
            CASES.append(Case(api, version, f"{api} v{version} {name or function.__name__}", function))
        return function

    return register


def error_codes(value):
    if isinstance(value, list):
        return [code for each in value for code in error_codes(each)]
    if not isinstance(value, dict):
        return []
    return [each for name, each in value.items() if name.endswith("ErrorCode")] + error_codes(list(value.values()))


def denials(response):
    """Returns the authorization errors only, for requests whose outcome otherwise differs by design."""
    return " ".join(sorted(ERRORS[code] for code in error_codes(response) if "AUTHORIZATION" in ERRORS[code])) or "-"


def operation_names(bits):
    names = {code: name for name, code in OPERATIONS.items()}
    return "|".join(names.get(bit, str(bit)) for bit in range(32) if bits >> bit & 1) or "none"


class BrokerConnections:
    """One connection per principal, and the super user's requests that prepare the cases."""

    def __init__(self, port):
        self.port = port
        self.connections = {}
        self.topic_ids = {}
        self.versions = {
            entry["ApiKey"]: range(entry["MinVersion"], entry["MaxVersion"] + 1)
            for entry in self.admin("ApiVersions", 3, ClientSoftwareName="matrix", ClientSoftwareVersion="1")["ApiKeys"]
        }

    def connection(self, user):
        if user not in self.connections:
            connection = self.connections[user] = Connection(self.port)
            connection.call("SaslHandshake", 1, Mechanism="PLAIN")
            response = connection.call("SaslAuthenticate", 2, AuthBytes=f"\0{user}\0{password(user)}".encode())
            assert response["ErrorCode"] == 0, f"{user} cannot authenticate: {response}"
        return self.connections[user]

    def close(self):
        for connection in self.connections.values():
            connection.close()

    def admin(self, api, version, **fields):
        """Sends a request as the super user, again while it fails, because a coordinator may be loading."""

        def attempt():
            response = self.connection("admin").call(api, version, **fields)
            require(not any(error_codes(response)), f"{api} failed for the super user: {response}")
            return response

        return eventually(attempt)

    def create_topics(self, *names):
        topics = [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in names]
        for topic in self.admin("CreateTopics", 7, Topics=topics)["Topics"]:
            self.topic_ids[topic["Name"]] = topic["TopicId"]

    def commit_offsets(self, group):
        topics = [{"Name": name, "Partitions": [{"CommittedOffset": 1}]} for name in ("a", "b")]
        self.admin("OffsetCommit", 9, GroupId=group, Topics=topics)

    def init_producer(self, transactional_id):
        response = self.admin(
            "InitProducerId", 4, TransactionalId=transactional_id, TransactionTimeoutMs=TRANSACTION_TIMEOUT_MS
        )
        return {"TransactionalId": transactional_id, **{key: response[key] for key in ("ProducerId", "ProducerEpoch")}}

    def begin_transaction(self, transactional_id):
        producer = self.init_producer(transactional_id)
        topics = [{"Name": name, "Partitions": [0]} for name in ("a", "b")]
        self.admin("AddPartitionsToTxn", 3, V3AndBelowTopics=topics, **v3_and_below(producer))
        return producer

    def await_metadata(self):
        """Apache Kafka's broker applies changes after the controller's response, in order and with ACLs last."""
        marker = SCRATCH + uuid.uuid4().hex
        self.admin("CreateAcls", 3, Creations=[{**acl(GROUP, marker, "Read"), "Principal": "User:marker"}])
        query = acl_filter(ResourceNameFilter=marker)
        eventually(lambda: require(self.admin("DescribeAcls", 3, **query)["Resources"], "no marker ACL"))

    def create_resources(self):
        self.admin("CreateAcls", 3, Creations=ACLS)
        self.create_topics("a", "b", "public")
        self.await_metadata()
        for name in ("a", "b"):
            data = [{"Name": name, "PartitionData": [{"Records": record_batch()}]}]
            self.admin("Produce", 12, Acks=-1, TimeoutMs=10_000, TopicData=data)
            for key_type in (0, 1):
                self.admin("FindCoordinator", 4, KeyType=key_type, CoordinatorKeys=[name])
            self.commit_offsets(name)
            self.begin_transaction(name)
        self.admin("AlterUserScramCredentials", 0, Upsertions=[scram_credential("a")])
        self.admin("AlterClientQuotas", 1, Entries=[quota([("user", "a")]), quota([("user", "a"), ("client-id", "b")])])
        self.await_metadata()

    def run(self, case):
        """Returns the result lines of one case by principal. All principals advance from `yield` to `yield`."""
        require(case.version in self.versions.get(schema(case.api)[0], []), f"{case.name}: version not supported")
        callers = [Caller(self, case, user) for user in PRINCIPALS]
        running = [steps for caller in callers if (steps := case.function(caller))]
        while running := [steps for steps in running if next(steps, "finished") != "finished"]:
            self.await_metadata()
        return {caller.user: [line or "empty" for line in caller.lines] for caller in callers}


class Caller:
    """One principal in one case. `scratch` is a resource name that no other caller uses."""

    def __init__(self, broker, case, user):
        self.broker = broker
        self.api = case.api
        self.version = case.version
        self.user = user
        self.scratch = SCRATCH + uuid.uuid4().hex
        self.lines = []

    def topics(self, names=NAMES, key="Name", **fields):
        """Returns topic entries with both name and id, so that they suit every version."""
        return [{key: name, "TopicId": self.topic_id(name), **fields} for name in names]

    def topic_id(self, name):
        """Returns the topic's id, or an unknown id if the topic is missing."""
        return self.broker.topic_ids.get(name, name.encode().ljust(16)[:16])

    def send(self, reduce=None, **fields):
        """Sends the case's request as the principal, and records the result."""
        connection = self.broker.connection(self.user)
        try:
            response = connection.call(self.api, self.version, **fields)
        except ConnectionError:
            self.broker.connections.pop(self.user).close()
            self.lines.append("connection closed")
            return {}
        if self.api == "Fetch":
            # A broker may split the partitions of a topic over several entries.
            topics = response["Responses"]
            response["Responses"] = [topic | {"Partitions": [each]} for topic in topics for each in topic["Partitions"]]
        self.lines.append(reduce(response) if reduce else self.summary(self.api, response))
        return response

    def observe(self, api, version, **fields):
        """Records the super user's view, which shows whether the principal's request had an effect."""
        response = self.broker.connection("admin").call(api, version, **fields)
        self.lines.append(f"then {api}: {self.summary(api, response)}")

    def summary(self, api, struct):
        parts = []
        for name, value in struct.items():
            if name.endswith("ErrorCode"):
                parts.append(ERRORS[value])
            elif name.endswith("AuthorizedOperations"):
                parts += [f"operations={operation_names(value)}"] * (value != OPERATIONS_OMITTED)
            elif name == "TopicId" and any(value):
                known = [topic for topic in (*NAMES, self.scratch) if self.topic_id(topic) == value]
                parts.append(f"id={''.join(known) or 'other'}")
            elif name in IDENTIFIERS:
                parts.append("null" if value is None else str(value) or "''")
            elif name in VALUES:
                parts.append(f"{name}={value}")
            elif name in PRESENCE:
                parts += [f"+{name}"] * bool(value)
            elif isinstance(value, list) and value and isinstance(value[0], dict):
                entries = [self.summary(api, each) for each in value if not self.is_foreign(each)]
                entries = [each for each in (entries if (api, name) in POSITIONAL else sorted(entries)) if each]
                parts += [f"[{', '.join(entries)}]"] * bool(entries)
        return SCRATCH_NAME.sub("scratch", " ".join(parts))

    def is_foreign(self, entry):
        """Returns whether a list entry is the scratch resource of another caller."""
        names = (value for name, value in entry.items() if name in IDENTIFIERS and isinstance(value, str))
        return any(SCRATCH_NAME.fullmatch(name) and name != self.scratch for name in names)


def v3_and_below(producer):
    return {f"V3AndBelow{name}": value for name, value in producer.items()}


def acl_filter(**fields):
    codes = dict.fromkeys(["ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType"], ANY)
    return codes | dict.fromkeys(["ResourceNameFilter", "PrincipalFilter", "HostFilter"]) | fields


def scram_credential(name, **fields):
    return {"Name": name, "Mechanism": 1, "Iterations": 4096, "Salt": b"salt", "SaltedPassword": bytes(32), **fields}


def quota(entity, key="producer_byte_rate", value=1e9, remove=False):
    return {
        "Entity": [{"EntityType": kind, "EntityName": name} for kind, name in entity],
        "Ops": [{"Key": key, "Value": value, "Remove": remove}],
    }
