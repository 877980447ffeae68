"""Cases of the API matrix for records, topics, configurations and the cluster. `c` is a Caller."""

from system.security.broker.matrix.principals import DENY, NAMES, TOPIC, acl
from system.security.broker.matrix.runner import acl_filter, case, denials
from system.security.broker.raw_client import record_batch

TIMEOUT = {"TimeoutMs": 10_000}
TOPIC_CONFIG = 2
BROKER_CONFIG = 4
BROKER_LOGGER = 8
CLIENT_METRICS = 16
GROUP_CONFIG = 32
FETCH_PARTITIONS = [{"PartitionMaxBytes": 100}]
OPERATIONS = {"IncludeTopicAuthorizedOperations": True}


def named(names=NAMES, key="Name", **fields):
    return [{key: name, **fields} for name in names]


def observe_scratch_topic(c):
    c.observe("Metadata", 9, Topics=named([c.scratch]), AllowAutoTopicCreation=False)


@case("Produce", 3, 12, 13)
def produce(c):
    partitions = [{"Index": index, "Records": record_batch()} for index in (0, 7)]
    c.send(Acks=1, TopicData=c.topics(PartitionData=partitions), **TIMEOUT)


@case("Produce", 12)
def internal_topic(c):
    c.send(Acks=1, TopicData=named(["__consumer_offsets"], PartitionData=[{"Records": record_batch()}]), **TIMEOUT)


@case("Fetch", 4, 12, 18)
def fetch(c):
    c.send(Topics=c.topics(key="Topic", Partitions=[*FETCH_PARTITIONS, {"Partition": 7}]))


@case("Fetch", 12, 18)
def follower(c):
    """Replica 7 is not assigned, so only the authorization errors are of interest."""
    topics = c.topics(key="Topic", Partitions=FETCH_PARTITIONS)
    c.send(denials, ReplicaId=7, ReplicaState={"ReplicaId": 7}, Topics=topics)


@case("Fetch", 12, 18)
def session_with_revoked_acl(c):
    topics = c.topics(["a", "b"], key="Topic", Partitions=FETCH_PARTITIONS)
    session = c.send(SessionEpoch=0, Topics=topics).get("SessionId", 0)
    c.send(SessionId=session, SessionEpoch=1)
    revoked = acl(TOPIC, "a", "Read", permission=DENY, host="127.0.0.1") | {"Principal": f"User:{c.user}"}
    c.broker.admin("CreateAcls", 3, Creations=[revoked])
    yield
    c.send(SessionId=session, SessionEpoch=2)
    selected = acl_filter(ResourceNameFilter="a", PrincipalFilter=revoked["Principal"], HostFilter=revoked["Host"])
    c.broker.admin("DeleteAcls", 3, Filters=[selected])
    yield
    c.send(SessionId=session, SessionEpoch=3)
    c.send(SessionId=session, SessionEpoch=-1)


@case("ListOffsets", 1, 11)
def list_offsets(c):
    c.send(ReplicaId=-1, Topics=named(Partitions=[{"Timestamp": -1}]))


@case("OffsetForLeaderEpoch", 2, 4)
def epoch_end_offsets(c):
    c.send(ReplicaId=-1, Topics=named(key="Topic", Partitions=[{}]))


@case("Metadata", 0, 8, 13)
def all_topics(c):
    c.send(Topics=None if c.version else [], IncludeClusterAuthorizedOperations=True, **OPERATIONS)


@case("Metadata", 4, 10, 13)
def by_name(c):
    topics = named([*NAMES, "a-scratch-illegal name", "public"])
    c.send(Topics=topics, AllowAutoTopicCreation=False, IncludeClusterAuthorizedOperations=True, **OPERATIONS)


@case("Metadata", 13)
def by_id(c):
    c.send(Topics=[{**topic, "Name": None} for topic in c.topics()], AllowAutoTopicCreation=False, **OPERATIONS)


@case("Metadata", 1, 13)
def auto_creation(c):
    c.send(Topics=named(["a", "b"]), **OPERATIONS)
    # Tidemill returns the new topic at once, and Apache Kafka only in a later response.
    c.send(denials, Topics=named([c.scratch]))
    yield
    observe_scratch_topic(c)


@case("DescribeTopicPartitions", 0)
def describe_topics(c):
    c.send(Topics=named())
    c.send(Topics=[])
    c.send(Topics=named(), Cursor={"TopicName": "b"})


@case("DescribeProducers", 0)
def describe_producers(c):
    c.send(Topics=named(PartitionIndexes=[0]))


@case("CreateTopics", 2, 7)
def validate_topics(c):
    topics = named([*NAMES, "__cluster_metadata"], NumPartitions=1, ReplicationFactor=1)
    c.send(Topics=topics, validateOnly=True)
    c.send(Topics=topics[2:4] * 2, validateOnly=True)


@case("CreateTopics", 7)
def create_topic(c):
    c.send(Topics=named([c.scratch], NumPartitions=1, ReplicationFactor=1))
    yield
    observe_scratch_topic(c)


@case("DeleteTopics", 1, 6)
def delete_by_name(c):
    c.broker.create_topics(c.scratch)
    yield
    names = [c.scratch, "a-missing", "b-missing"]
    c.send(TopicNames=names, Topics=named(names), **TIMEOUT)
    yield
    observe_scratch_topic(c)


@case("DeleteTopics", 6)
def delete_by_id(c):
    c.broker.create_topics(c.scratch)
    yield
    c.send(Topics=[{"TopicId": c.topic_id(name)} for name in (c.scratch, "a-missing")], **TIMEOUT)
    yield
    observe_scratch_topic(c)


@case("CreatePartitions", 0, 3)
def validate_partitions(c):
    topics = named(Count=2, Assignments=None)
    c.send(Topics=topics, ValidateOnly=True, **TIMEOUT)
    c.send(Topics=topics[:2] * 2, ValidateOnly=True, **TIMEOUT)


@case("DeleteRecords", 0, 2)
def delete_no_records(c):
    c.send(Topics=named(Partitions=[{"Offset": 0}]), **TIMEOUT)


def config_resources(kind, names, **fields):
    return named(names, key="ResourceName", ResourceType=kind, **fields)


def send_for_unsupported_resources(c, request, **fields):
    """Tidemill has no configurations of groups, loggers or client metrics, but authorizes the requests."""
    for kind, names in [(GROUP_CONFIG, ["a", "b"]), (BROKER_LOGGER, ["1"]), (CLIENT_METRICS, ["a"])]:
        c.send(denials, Resources=config_resources(kind, names, **fields), **request)


@case("DescribeConfigs", 1, 4)
def describe_configs(c):
    c.send(Resources=config_resources(TOPIC_CONFIG, NAMES, ConfigurationKeys=["retention.ms"]))
    c.send(Resources=config_resources(BROKER_CONFIG, ["1", ""], ConfigurationKeys=["num.partitions"]))
    send_for_unsupported_resources(c, {}, ConfigurationKeys=None)


@case("AlterConfigs", 0, 2)
@case("IncrementalAlterConfigs", 0, 1)
def validate_configs(c):
    for kind, names, key in [(TOPIC_CONFIG, NAMES, "retention.ms"), (BROKER_CONFIG, ["1"], "log.retention.ms")]:
        c.send(Resources=config_resources(kind, names, Configs=[{"Name": key, "Value": "9000000"}]), ValidateOnly=True)
    # Apache Kafka keeps min.insync.replicas among the cluster defaults, and rejects a request that would remove it.
    c.send(denials, Resources=config_resources(BROKER_CONFIG, [""]), ValidateOnly=True)
    send_for_unsupported_resources(c, {"ValidateOnly": True})


@case("ListConfigResources", 0, 1)
def list_config_resources(c):
    c.send(ResourceTypes=[TOPIC_CONFIG, BROKER_CONFIG])


@case("DescribeCluster", 0, 2)
def describe_cluster(c):
    c.send(IncludeClusterAuthorizedOperations=True)
    c.send()


@case("DescribeLogDirs", 1, 5)
def describe_log_dirs(c):
    c.send(Topics=named(["a", "b"], key="Topic", Partitions=[0]))


@case("AlterReplicaLogDirs", 1, 2)
def move_to_unknown_directory(c):
    c.send(Dirs=[{"Path": "/no-such-directory", "Topics": named(["a", "b"], Partitions=[0])}])


@case("DescribeQuorum", 0, 2)
def describe_quorum(c):
    c.send(Topics=[{"TopicName": "__cluster_metadata", "Partitions": [{}]}])


@case("AddRaftVoter", 0, 1)
@case("RemoveRaftVoter", 0)
def change_unknown_voter(c):
    """Neither broker has a dynamic quorum, and they report that differently."""
    c.send(denials, ClusterId=None, VoterId=7)


@case("UnregisterBroker", 0)
def unregister_unknown_broker(c):
    c.send(BrokerId=7)


@case("ElectLeaders", 0, 2)
def elect_leaders(c):
    c.send(TopicPartitions=named(key="Topic", Partitions=[0]))


@case("AlterPartitionReassignments", 0, 1)
def cancel_reassignments(c):
    c.send(Topics=named(Partitions=[{"Replicas": None}]))


@case("ListPartitionReassignments", 0)
def list_reassignments(c):
    c.send()
