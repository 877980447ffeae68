//! Compares the indexed evaluation with a scan of all ACLs.

use proptest::prelude::*;

use super::*;

const HOST: &str = "10.0.0.1";
const NAME: &str = "[abä]{1,3}";

fn binding() -> impl Strategy<Value = AclBinding> {
    let patterns = prop_oneof![
        NAME.prop_map(|name| (PatternType::Literal, name)),
        NAME.prop_map(|name| (PatternType::Prefixed, name)),
        Just((PatternType::Literal, WILDCARD.to_owned())),
    ];
    let operations =
        prop::sample::select(&[AclOperation::All, AclOperation::Read, AclOperation::Describe][..]);
    (patterns, r"User:(alice|bob|\*)", r"\*|10\.0\.0\.[12]", operations, prop::bool::weighted(0.2)).prop_map(
        |((pattern_type, name), principal, host, operation, denies)| AclBinding {
            pattern: ResourcePattern { resource_type: ResourceType::Topic, pattern_type, name },
            entry: AclEntry {
                principal,
                host,
                operation,
                permission: if denies { Permission::Deny } else { Permission::Allow },
            },
        },
    )
}

fn alice(acls: &[AclBinding], policy: &Policy) -> Permissions {
    policy
        .permissions(Identity::new("alice", HOST.parse().unwrap()), Arc::new(acls.iter().cloned().collect()))
}

fn may_describe_by_scan(acls: &[AclBinding], name: &str, allow_if_no_acl: bool) -> bool {
    let entries: Vec<_> = acls.iter().filter(|acl| acl.pattern.covers(name)).map(|acl| &acl.entry).collect();
    let own = || entries.iter().filter(|entry| entry.principal != "User:bob" && entry.host != "10.0.0.2");
    let is_denied =
        own().any(|entry| entry.permission == Permission::Deny && entry.operation != AclOperation::Read);
    let is_allowed = own().any(|entry| entry.permission == Permission::Allow);
    !is_denied && (is_allowed || (entries.is_empty() && allow_if_no_acl))
}

proptest! {
    #[test]
    fn decisions_equal_a_scan(acls in prop::collection::vec(binding(), 0..12), name in NAME, open: bool) {
        let permissions = alice(&acls, &Policy::new("User:bob", open).unwrap());
        let is_allowed = permissions.allows(AclOperation::Describe, ResourceType::Topic, &name);
        prop_assert_eq!(is_allowed, may_describe_by_scan(&acls, &name, open));
        prop_assert!(!is_allowed || permissions.allows_any(AclOperation::Describe, ResourceType::Topic));
        prop_assert!(!permissions.allows(AclOperation::Describe, ResourceType::Group, &name) || open);
    }

    #[test]
    fn an_allowed_prefix_has_no_denied_name(
        acls in prop::collection::vec(binding(), 0..6), prefix in "[abä]{0,2}", rest in "[abä]{0,2}", open: bool
    ) {
        let permissions = alice(&acls, &Policy::new("", open).unwrap());
        if permissions.check_prefix(AclOperation::Describe, ResourceType::Topic, &prefix).is_ok() {
            prop_assert!(may_describe_by_scan(&acls, &(prefix + &rest), open));
        }
    }

    #[test]
    fn super_users_ignore_all_acls(acls in prop::collection::vec(binding(), 0..6), name in NAME) {
        let permissions = alice(&acls, &Policy::new("User:bob; User:alice", false).unwrap());
        prop_assert!(permissions.allows(AclOperation::Read, ResourceType::Topic, &name));
    }
}
