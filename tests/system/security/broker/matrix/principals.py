"""The principals of the API matrix, and their ACLs.

Topics, groups and transactional ids use the same names. `a` and `b` exist, `a-missing` and `b-missing` do not,
and a case that changes a resource uses one whose name starts with `a-scratch-`. Most principals have ACLs for
the `a` names only, so a request for all four names has an authorized and an unauthorized half.
"""

ANY = 1
TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER = range(2, 8)
MATCH, LITERAL, PREFIXED = range(2, 5)
DENY = 2
ALLOW = 3
OPERATIONS = {
    name: code
    for code, name in enumerate(
        ["All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction", "DescribeConfigs",
         "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit"],
        start=2,
    )
}
NAMES = ["a", "b", "a-missing", "b-missing"]
SCRATCH = "a-scratch-"
NAMED_TYPES = [TOPIC, GROUP, TRANSACTIONAL_ID]
CLIENT_HOST = "127.0.0.1"
OTHER_HOST = "127.0.0.2"


def acl(resource_type, name, operation, pattern=LITERAL, permission=ALLOW, host="*"):
    """Returns an entry of CreateAcls without its principal."""
    return {
        "ResourceType": resource_type, "ResourceName": name, "ResourcePatternType": pattern,
        "Operation": OPERATIONS[operation], "PermissionType": permission, "Host": host,
    }


def grant(resource_type, operation, **options):
    """Returns the ACLs for an operation on the cluster, or on the `a` names of another resource type."""
    if resource_type == CLUSTER:
        return [acl(CLUSTER, "kafka-cluster", operation, **options)]
    patterns = [("a", LITERAL), ("a-missing", LITERAL), (SCRATCH, PREFIXED)]
    return [acl(resource_type, name, operation, pattern, **options) for name, pattern in patterns]


def everything(**options):
    return [acl(kind, "*", "All", **options) for kind in NAMED_TYPES] + grant(CLUSTER, "All", **options)


def deny(operation, resource_types):
    return [entry for kind in resource_types for entry in grant(kind, operation, permission=DENY)]


CONFIGS = ["DescribeConfigs", "AlterConfigs"]
SINGLE_OPERATIONS = [
    ("topic", TOPIC, ["Describe", "Read", "Write", "Create", "Delete", "Alter", *CONFIGS, "All"]),
    ("group", GROUP, ["Describe", "Read", "Delete", *CONFIGS, "All"]),
    ("txn", TRANSACTIONAL_ID, ["Describe", "Write", "All"]),
    ("cluster", CLUSTER, ["Describe", "Create", "Alter", *CONFIGS, "IdempotentWrite", "ClusterAction", "All"]),
]
PRINCIPALS = {
    # A DENY does not apply to a super user.
    "admin": deny("All", [TOPIC]),
    "noAcl": [],
    **{
        prefix + operation: grant(kind, operation)
        for prefix, kind, operations in SINGLE_OPERATIONS
        for operation in operations
    },
    "consumer": grant(GROUP, "Read") + grant(TOPIC, "Read"),
    "groupReadTopicDescribe": grant(GROUP, "Read") + grant(TOPIC, "Describe"),
    "groupDeleteTopicRead": grant(GROUP, "Delete") + grant(TOPIC, "Read"),
    "txnWriteTopicWrite": grant(TRANSACTIONAL_ID, "Write") + grant(TOPIC, "Write"),
    "txnWriteGroupRead": grant(TRANSACTIONAL_ID, "Write") + grant(GROUP, "Read"),
    "txnConsumer": grant(TRANSACTIONAL_ID, "Write") + grant(GROUP, "Read") + grant(TOPIC, "Read"),
    "clusterCreateTopicDescribe": grant(CLUSTER, "Create") + grant(TOPIC, "Describe"),
    "topicCreateDescribe": grant(TOPIC, "Create") + grant(TOPIC, "Describe"),
    "topicCreateDescribeConfigs": grant(TOPIC, "Create") + grant(TOPIC, "DescribeConfigs"),
    "clusterDeleteTopics": grant(CLUSTER, "Delete"),
    "prefixed": [acl(kind, "a", "All", PREFIXED) for kind in NAMED_TYPES],
    "wildcard": everything(),
    "wildcardDenyAll": everything() + deny("All", NAMED_TYPES),
    "wildcardDenyDescribe": everything() + deny("Describe", [*NAMED_TYPES, CLUSTER]),
    "wildcardDenyReadWrite": everything() + deny("Read", NAMED_TYPES) + deny("Write", NAMED_TYPES),
    # InitProducerId without a transactional id needs Write on any topic, which the DENY takes away.
    "writeUnderDeniedPrefix": [*grant(TOPIC, "Write"), acl(TOPIC, "a", "Write", PREFIXED, DENY)],
    "clientHost": everything(host=CLIENT_HOST) + everything(host=OTHER_HOST, permission=DENY),
    "otherHost": everything(host=OTHER_HOST),
    "clientHostDenied": everything() + everything(host=CLIENT_HOST, permission=DENY),
}
ACLS = [
    {**entry, "Principal": f"User:{user}"}
    for user, entries in {**PRINCIPALS, "*": [acl(TOPIC, "public", "Read")]}.items()
    for entry in entries
]


def password(user):
    return f"{user}-secret"
