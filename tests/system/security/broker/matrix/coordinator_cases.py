"""Cases of the API matrix for groups and transactions. `c` is a Caller."""

from system.security.broker.matrix.principals import NAMES
from system.security.broker.matrix.runner import TRANSACTION_TIMEOUT_MS, case, v3_and_below
from system.security.broker.matrix.topic_cases import TIMEOUT, named
from system.security.broker.raw_client import record_batch

GROUP_KEY = 0
TRANSACTION_KEY = 1
OFFSETS = [{"CommittedOffset": 2}]
JOIN = {"SessionTimeoutMs": 30_000, "ProtocolType": "consumer", "Protocols": [{"Name": "range"}]}


def observe_offsets(c):
    c.observe("OffsetFetch", 7, GroupId=c.scratch, Topics=named(["a", "b"], PartitionIndexes=[0]))


@case("FindCoordinator", 0, 3, 6)
def find_coordinator(c):
    for key_type in (GROUP_KEY, TRANSACTION_KEY) if c.version else (GROUP_KEY,):
        for key in ("a", "b") if c.version < 4 else ("",):
            c.send(KeyType=key_type, Key=key, CoordinatorKeys=NAMES)


@case("JoinGroup", 9)
def first_join(c):
    c.send(GroupId=c.scratch, **JOIN)
    c.send(GroupId="", **JOIN)


@case("JoinGroup", 0, 9)
@case("SyncGroup", 0, 5)
@case("Heartbeat", 0, 4)
@case("LeaveGroup", 0, 5)
def unknown_member(c):
    fields = {
        "JoinGroup": JOIN,
        "SyncGroup": {"ProtocolType": "consumer", "ProtocolName": "range"},
        "LeaveGroup": {"Members": [{"MemberId": "unknown"}]},
    }
    for group in ("a", "b", "a-missing"):
        c.send(GroupId=group, MemberId="unknown", **fields.get(c.api, {}))


@case("ConsumerGroupHeartbeat", 0, 1)
def join_consumer_group(c):
    join = {"GroupId": c.scratch, "MemberId": "member", "RebalanceTimeoutMs": 30_000, "TopicPartitions": []}
    for topics in (["a", "b"], ["a"]):
        joined = c.send(SubscribedTopicNames=topics, **join)
    if joined.get("ErrorCode") == 0:
        c.send(GroupId=c.scratch, MemberId="member", MemberEpoch=-1)


@case("ConsumerGroupHeartbeat", 1)
def leave_missing_group(c):
    c.send(GroupId="a-missing", MemberId="member", MemberEpoch=-1)


@case("ConsumerGroupDescribe", 0, 1)
def describe_consumer_groups(c):
    c.send(GroupIds=NAMES, IncludeAuthorizedOperations=True)


@case("OffsetCommit", 2, 9, 10)
def commit_offsets(c):
    c.send(GroupId=c.scratch, Topics=c.topics(Partitions=OFFSETS))
    observe_offsets(c)


@case("OffsetFetch", 1, 7, 9, 10)
def fetch_offsets(c):
    for group in ("a", "b", "a-missing"):
        groups = [{"GroupId": group, "Topics": c.topics(PartitionIndexes=[0])}]
        c.send(GroupId=group, Topics=named(PartitionIndexes=[0]), Groups=groups)


@case("OffsetFetch", 2, 9, 10)
def fetch_all_offsets(c):
    c.send(GroupId="a", Topics=None, Groups=named(key="GroupId", Topics=None))


@case("OffsetDelete", 0)
def delete_offsets(c):
    c.broker.commit_offsets(c.scratch)
    for group in (c.scratch, "a-missing"):
        c.send(GroupId=group, Topics=named(Partitions=[{}]))
    observe_offsets(c)


@case("DescribeGroups", 0, 5, 6)
def describe_groups(c):
    c.send(Groups=NAMES, IncludeAuthorizedOperations=True)


@case("ListGroups", 0, 5)
def list_groups(c):
    c.send()


@case("DeleteGroups", 0, 2)
def delete_groups(c):
    c.broker.commit_offsets(c.scratch)
    c.send(GroupsNames=[c.scratch, "a-missing", "b-missing"])
    observe_offsets(c)


@case("InitProducerId", 0, 5)
def init_producer_id(c):
    for transactional_id in (None, c.scratch, ""):
        c.send(TransactionalId=transactional_id, TransactionTimeoutMs=TRANSACTION_TIMEOUT_MS)


@case("Produce", 11, 13)
def transactional(c):
    producer = c.broker.begin_transaction(c.scratch)
    partitions = [{"Records": record_batch(producer["ProducerId"], producer["ProducerEpoch"], transactional=True)}]
    for transactional_id in (c.scratch, None):
        c.send(TransactionalId=transactional_id, Acks=1, TopicData=c.topics(PartitionData=partitions), **TIMEOUT)


@case("Produce", 13)
def idempotent(c):
    producer = c.broker.init_producer(None)
    topics = c.topics(PartitionData=[{"Records": record_batch(producer["ProducerId"], producer["ProducerEpoch"])}])
    # The transactional id is authorized only if a batch is transactional.
    c.send(TransactionalId="b", Acks=1, TopicData=topics, **TIMEOUT)


@case("AddPartitionsToTxn", 0, 3, 5)
def add_partitions(c):
    producer = c.broker.init_producer(c.scratch)
    for names in (NAMES, ["a", "b"], ["a"]):
        topics = named(names, Partitions=[0])
        c.send(Transactions=[{**producer, "Topics": topics}], V3AndBelowTopics=topics, **v3_and_below(producer))


@case("AddOffsetsToTxn", 0, 4)
def add_offsets(c):
    producer = c.broker.init_producer(c.scratch)
    for group in ("a", "b"):
        c.send(GroupId=group, **producer)


@case("TxnOffsetCommit", 0, 5)
def commit_in_transaction(c):
    producer = c.broker.init_producer(c.scratch)
    c.broker.admin("AddOffsetsToTxn", 3, GroupId=c.scratch, **producer)
    c.send(GroupId=c.scratch, Topics=named(Partitions=OFFSETS), **producer)


@case("EndTxn", 0, 5)
def end_transaction(c):
    c.send(Committed=True, **c.broker.begin_transaction(c.scratch))
    c.send(TransactionalId="a-missing")


@case("WriteTxnMarkers", 1, 2)
def write_markers(c):
    producer_id = c.broker.init_producer(None)["ProducerId"]
    c.send(Markers=[{"ProducerId": producer_id, "Topics": named(["b", "b-missing"], PartitionIndexes=[0])}])


@case("DescribeTransactions", 0)
def describe_transactions(c):
    c.send(TransactionalIds=NAMES)


@case("ListTransactions", 0, 2)
def list_transactions(c):
    c.send()
