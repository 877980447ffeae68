"""Cases of the API matrix for ACLs, SCRAM credentials and quotas. `c` is a Caller.

Each kind of invalid input has its own request, because one invalid entry can fail a whole request.
"""

from system.security.broker.matrix.principals import (
    ANY,
    CLUSTER,
    DELEGATION_TOKEN,
    GROUP,
    LITERAL,
    MATCH,
    PREFIXED,
    TOPIC,
    USER,
    acl,
)
from system.security.broker.matrix.runner import acl_filter, case, quota, scram_credential
from system.security.broker.matrix.topic_cases import named

EXACT, DEFAULT, SPECIFIED = range(3)
UNKNOWN_CODES = (0, 99)
FILTER_CODES = ["ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType"]
UNUSUAL_ACLS = {
    "any_resource_type": {"ResourceType": ANY},
    "any_pattern_type": {"ResourcePatternType": ANY},
    "match_pattern_type": {"ResourcePatternType": MATCH},
    "any_operation": {"Operation": ANY},
    "any_permission": {"PermissionType": ANY},
    **{
        f"{field}_{code}": {field: code}
        for field in ("ResourceType", "ResourcePatternType", "Operation", "PermissionType")
        for code in UNKNOWN_CODES
    },
    "empty_name": {"ResourceName": ""},
    "wrong_cluster_name": {"ResourceType": CLUSTER},
    "principal_without_type": {"Principal": "alice"},
    "empty_principal": {"Principal": ""},
    "other_principal_type": {"Principal": "Group:staff"},
    "empty_host": {"Host": ""},
    "host_name": {"Host": "not an address"},
    "prefixed_wildcard": {"ResourceName": "*", "ResourcePatternType": PREFIXED},
    "delegation_token": {"ResourceType": DELEGATION_TOKEN},
    "user": {"ResourceType": USER},
}
USER_A = [("user", "a")]
UNUSUAL_QUOTAS = {
    "default_user": [quota([("user", None)])],
    "ip": [quota([("ip", "127.0.0.2")], "connection_creation_rate", 10)],
    "request_percentage": [quota(USER_A, "request_percentage", 0.5)],
    "controller_mutation_rate": [quota(USER_A, "controller_mutation_rate", 0.5)],
    "removal_of_unset_key": [quota(USER_A, "consumer_byte_rate", remove=True)],
    "removal_of_unknown_key": [quota(USER_A, "unknown", remove=True)],
    "unknown_key": [quota(USER_A, "unknown")],
    "zero": [quota(USER_A, value=0)],
    "negative": [quota(USER_A, value=-1)],
    "fractional_byte_rate": [quota(USER_A, value=1.5)],
    "byte_rate_above_long": [quota(USER_A, value=1e30)],
    "empty_entity": [quota([])],
    "empty_name": [quota([("user", "")])],
    "unknown_entity_type": [quota([("unknown", "a")])],
    "repeated_entity_type": [quota([("user", "a"), ("user", "b")])],
    "user_with_ip": [quota([*USER_A, ("ip", "127.0.0.2")])],
    "byte_rate_of_ip": [quota([("ip", "127.0.0.2")])],
    "connection_rate_of_user": [quota(USER_A, "connection_creation_rate", 10)],
    "repeated_entity": [quota(USER_A), quota(USER_A, "consumer_byte_rate")],
    "repeated_key": [quota(USER_A) | {"Ops": quota(USER_A)["Ops"] * 2}],
}
QUOTA_FILTERS = {
    "all": [],
    "exact": [("user", EXACT, "a")],
    "default": [("user", DEFAULT, None)],
    "specified": [("client-id", SPECIFIED, None)],
    "user_and_client": [("user", EXACT, "a"), ("client-id", EXACT, "b")],
    "exact_without_name": [("user", EXACT, None)],
    "default_with_name": [("user", DEFAULT, "a")],
    "specified_with_name": [("user", SPECIFIED, "a")],
    "unknown_match_type": [("user", 9, None)],
    "empty_entity_type": [("", SPECIFIED, None)],
    "unknown_entity_type": [("unknown", SPECIFIED, None)],
    "repeated_entity_type": [("user", EXACT, "a"), ("user", EXACT, "b")],
    "user_with_ip": [("user", EXACT, "a"), ("ip", SPECIFIED, None)],
}
ACL_FILTERS = {
    "principal": {"PrincipalFilter": "User:consumer"},
    "wildcard_principal": {"PrincipalFilter": "User:*"},
    "literal": {"PrincipalFilter": "User:wildcardDenyAll", "ResourceNameFilter": "a", "PatternTypeFilter": LITERAL},
    "match": {"ResourceTypeFilter": GROUP, "ResourceNameFilter": "ab", "PatternTypeFilter": MATCH},
    "host": {"ResourceTypeFilter": CLUSTER, "HostFilter": "127.0.0.2"},
    "empty_name": {"ResourceNameFilter": ""},
    "principal_without_type": {"PrincipalFilter": "alice"},
}
INVALID_FILTERS = {f"{field}_{code}": {field: code} for field in FILTER_CODES for code in UNKNOWN_CODES}


def variants(api, version, table):
    """Registers one case per table entry, for a function that takes a Caller and the entry."""

    def register(function):
        for name, entry in table.items():
            case(api, version, name=name)(lambda c, entry=entry: function(c, entry))
        return function

    return register


def scratch_acl(c, **fields):
    return acl(TOPIC, c.scratch, "Read") | {"Principal": f"User:{c.scratch}"} | fields


def observe_acls(c):
    c.observe("DescribeAcls", 3, **acl_filter(PrincipalFilter=f"User:{c.scratch}"))


@case("CreateAcls", 1, 3)
def create_acls(c):
    c.send(Creations=[scratch_acl(c)] * 2)
    c.send(Creations=[])
    yield
    observe_acls(c)


@variants("CreateAcls", 3, UNUSUAL_ACLS)
def create_unusual_acl(c, fields):
    c.send(Creations=[scratch_acl(c, **fields), scratch_acl(c, ResourceType=GROUP)])
    yield
    observe_acls(c)


@case("DeleteAcls", 1, 3)
def delete_acls(c):
    c.broker.admin("CreateAcls", 3, Creations=[scratch_acl(c), scratch_acl(c, ResourceType=GROUP)])
    selected = acl_filter(ResourceNameFilter=c.scratch, ResourceTypeFilter=TOPIC)
    c.send(Filters=[selected, acl_filter(PrincipalFilter="User:missing"), selected])
    c.send(Filters=[])
    yield
    observe_acls(c)


@variants("DeleteAcls", 3, INVALID_FILTERS)
def delete_with_invalid_filter(c, fields):
    c.send(Filters=[acl_filter(ResourceNameFilter=c.scratch, **each) for each in (fields, {})])


@variants("DescribeAcls", 1, {"principal": ACL_FILTERS["principal"]})
@variants("DescribeAcls", 3, {**ACL_FILTERS, **INVALID_FILTERS})
def describe_acls(c, fields):
    c.send(**acl_filter(**fields))


@case("DescribeUserScramCredentials", 0)
def describe_credentials(c):
    authorized = c.send(Users=[]).get("ErrorCode") == 0
    for names in (["a", "a-missing"], ["a", "a"], [""]):
        c.send(Users=named(names))
    # Apache Kafka 4.3.1 never responds to an unauthorized request with a null list.
    if authorized:
        c.send(Users=None)


@case("AlterUserScramCredentials", 0)
def alter_credentials(c):
    c.send(Upsertions=[scram_credential(c.scratch, Mechanism=2, Iterations=16384, SaltedPassword=bytes(64))])
    yield
    c.observe("DescribeUserScramCredentials", 0, Users=named([c.scratch]))
    c.send(Deletions=named([c.scratch, "a-missing"], Mechanism=2))
    yield
    c.observe("DescribeUserScramCredentials", 0, Users=named([c.scratch]))


@case("AlterUserScramCredentials", 0)
def invalid_credentials(c):
    for field, values in {"Name": [""], "Mechanism": UNKNOWN_CODES, "Iterations": [-1, 4095, 16385]}.items():
        for value in values:
            c.send(Upsertions=[scram_credential(c.scratch) | {field: value}])
    c.send(Deletions=[{"Name": "", "Mechanism": 1}, {"Name": "a", "Mechanism": 0}])
    c.send(Deletions=named(["a"], Mechanism=2))
    c.send()


@case("AlterUserScramCredentials", 0)
def repeated_user(c):
    credential = scram_credential(c.scratch)
    deletion = {"Name": c.scratch, "Mechanism": 1}
    c.send(Upsertions=[credential] * 2)
    c.send(Upsertions=[credential, credential | {"Mechanism": 2}])
    c.send(Upsertions=[credential], Deletions=[deletion])
    c.send(Deletions=[deletion] * 2)


@variants("DescribeClientQuotas", 1, QUOTA_FILTERS)
def describe_quotas(c, components):
    components = [{"EntityType": kind, "MatchType": match, "Match": name} for kind, match, name in components]
    for strict in (False, True):
        c.send(Components=components, Strict=strict)


@case("AlterClientQuotas", 0, 1)
def alter_quotas(c):
    for remove in (False, True):
        c.send(Entries=[quota([("user", c.scratch)], remove=remove)])
        yield
        c.observe("DescribeClientQuotas", 0, Components=[{"EntityType": "user", "Match": c.scratch}])


@variants("AlterClientQuotas", 1, UNUSUAL_QUOTAS)
def validate_quotas(c, entries):
    c.send(Entries=entries, ValidateOnly=True)
