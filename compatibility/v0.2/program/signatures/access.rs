//! The public items of `tidemill_access`, one on each line. Compiled, never called.

use std::convert::identity;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;
use tidemill_access::{
    Access, AclBinding, AclEntry, AclFilter, AclOperation, AclSet, Authorizer, Denial, FilterCodes, Identity,
    Operation, PatternFilter, PatternType, Permission, Permissions, Policy, Resource, ResourcePattern,
    ResourceType, UnknownValue,
};

fn acl_binding_literal(this: AclBinding) { let _ = AclBinding { pattern: identity::<ResourcePattern>(this.pattern), entry: identity::<AclEntry>(this.entry) }; }
fn acl_binding_from() { fn check<Checked: From<AclBinding>>() {} check::<AclFilter>(); }
fn acl_binding_from_iterator() { fn check<Checked: FromIterator<AclBinding>>() {} check::<AclSet>(); }
fn acl_binding_traits() where AclBinding: Send + Sync + Debug + Clone + PartialEq + Eq + PartialOrd + Ord + serde::Serialize {}
fn acl_entry_literal(this: AclEntry) { let _ = AclEntry { principal: identity::<String>(this.principal), host: identity::<String>(this.host), operation: identity::<AclOperation>(this.operation), permission: identity::<Permission>(this.permission) }; }
fn acl_entry_traits() where AclEntry: Send + Sync + Debug + Clone + PartialEq + Eq + PartialOrd + Ord + serde::Serialize {}
fn acl_filter_fields(this: AclFilter) { let _: Option<ResourceType> = this.resource_type; let _: Option<String> = this.name; let _: PatternFilter = this.pattern; let _: Option<String> = this.principal; let _: Option<String> = this.host; let _: Option<AclOperation> = this.operation; let _: Option<Permission> = this.permission; }
fn acl_filter_from_codes(codes: FilterCodes) { let _: Result<AclFilter, UnknownValue> = <AclFilter>::from_codes(codes); }
fn acl_filter_codes(this: &AclFilter) { let _: FilterCodes = <AclFilter>::codes(this); }
fn acl_filter_matches(this: &AclFilter, argument1: &AclBinding) { let _: bool = <AclFilter>::matches(this, argument1); }
fn acl_filter_traits() where AclFilter: Send + Sync + Debug + Clone + Default + PartialEq + Eq + From<AclBinding> {}
fn acl_operation_variants(this: AclOperation) { match this { AclOperation::All => {} AclOperation::Read => {} AclOperation::Write => {} AclOperation::Create => {} AclOperation::Delete => {} AclOperation::Alter => {} AclOperation::Describe => {} AclOperation::ClusterAction => {} AclOperation::DescribeConfigs => {} AclOperation::AlterConfigs => {} AclOperation::IdempotentWrite => {} AclOperation::CreateTokens => {} AclOperation::DescribeTokens => {} AclOperation::TwoPhaseCommit => {} _ => {} } }
fn acl_operation_code(this: AclOperation) { let _: i8 = <AclOperation>::code(this); }
fn acl_operation_from_code(code: i8) { let _: Result<AclOperation, UnknownValue> = <AclOperation>::from_code(code); }
fn acl_operation_traits() where AclOperation: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + PartialOrd + Ord + Hash + serde::Serialize + Display + FromStr {}
fn cluster_name_constant() { let _: &&str = &tidemill_access::CLUSTER_NAME; }
fn filter_codes_literal(this: FilterCodes) { let _ = FilterCodes { resource_type: identity::<i8>(this.resource_type), pattern_type: identity::<i8>(this.pattern_type), operation: identity::<i8>(this.operation), permission: identity::<i8>(this.permission) }; }
fn filter_codes_traits() where FilterCodes: Send + Sync + Debug + Clone + Copy + PartialEq + Eq {}
fn pattern_filter_variants(this: PatternFilter) { match this { PatternFilter::Any => {} PatternFilter::Match => {} PatternFilter::Only(field0) => { let _: PatternType = field0; } _ => {} } }
fn pattern_filter_traits() where PatternFilter: Send + Sync + Debug + Clone + Copy + Default + PartialEq + Eq {}
fn pattern_type_variants(this: PatternType) { match this { PatternType::Literal => {} PatternType::Prefixed => {} _ => {} } }
fn pattern_type_code(this: PatternType) { let _: i8 = <PatternType>::code(this); }
fn pattern_type_from_code(code: i8) { let _: Result<PatternType, UnknownValue> = <PatternType>::from_code(code); }
fn pattern_type_traits() where PatternType: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + PartialOrd + Ord + Hash + serde::Serialize + Display + FromStr {}
fn permission_variants(this: Permission) { match this { Permission::Deny => {} Permission::Allow => {} _ => {} } }
fn permission_code(this: Permission) { let _: i8 = <Permission>::code(this); }
fn permission_from_code(code: i8) { let _: Result<Permission, UnknownValue> = <Permission>::from_code(code); }
fn permission_traits() where Permission: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + PartialOrd + Ord + Hash + serde::Serialize + Display + FromStr {}
fn resource_pattern_literal(this: ResourcePattern) { let _ = ResourcePattern { resource_type: identity::<ResourceType>(this.resource_type), pattern_type: identity::<PatternType>(this.pattern_type), name: identity::<String>(this.name) }; }
fn resource_pattern_covers(this: &ResourcePattern, name: &str) { let _: bool = <ResourcePattern>::covers(this, name); }
fn resource_pattern_traits() where ResourcePattern: Send + Sync + Debug + Clone + PartialEq + Eq + PartialOrd + Ord + serde::Serialize {}
fn resource_type_variants(this: ResourceType) { match this { ResourceType::Topic => {} ResourceType::Group => {} ResourceType::Cluster => {} ResourceType::TransactionalId => {} ResourceType::DelegationToken => {} ResourceType::User => {} _ => {} } }
fn resource_type_code(this: ResourceType) { let _: i8 = <ResourceType>::code(this); }
fn resource_type_from_code(code: i8) { let _: Result<ResourceType, UnknownValue> = <ResourceType>::from_code(code); }
fn resource_type_operations(this: ResourceType) { let _: &'static [AclOperation] = <ResourceType>::operations(this); }
fn resource_type_traits() where ResourceType: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + PartialOrd + Ord + Hash + serde::Serialize + Display + FromStr {}
fn unknown_value_traits() where UnknownValue: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn wildcard_constant() { let _: &&str = &tidemill_access::WILDCARD; }
fn access_literal<'a>(this: Access<'a>) { let _ = Access { authorization: identity::<Option<&'a str>>(this.authorization), operation: identity::<Operation>(this.operation), resource: identity::<Resource<'a>>(this.resource) }; }
fn access_traits() where Access<'static>: Send + Sync + Clone + Copy {}
fn authorizer_new(allows: impl Fn(&Access<'_>) -> bool + Send + Sync + 'static) { let _: Authorizer = <Authorizer>::new(allows); }
fn authorizer_check(this: &Authorizer, access: &Access<'_>) { let _: Result<(), String> = <Authorizer>::check(this, access); }
fn authorizer_traits() where Authorizer: Send + Sync + Default {}
fn operation_variants(this: Operation) { match this { Operation::Describe => {} Operation::Read => {} Operation::Write => {} Operation::Alter => {} } }
fn operation_traits() where Operation: Send + Sync + Debug + Clone + Copy + PartialEq + Eq {}
fn resource_variants<'a>(this: Resource<'a>) { match this { Resource::Server => {} Resource::Connector(field0) => { let _: &'a str = field0; } Resource::Topic(field0) => { let _: &'a str = field0; } } }
fn resource_traits() where Resource<'static>: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + Display {}
fn acl_set_insert(this: &mut AclSet, argument1: AclBinding) { let _: () = <AclSet>::insert(this, argument1); }
fn acl_set_remove(this: &mut AclSet, argument1: &AclBinding) { let _: () = <AclSet>::remove(this, argument1); }
fn acl_set_iter(this: &AclSet) { let _: AclBinding = <AclSet>::iter(this).into_iter().next().unwrap(); }
fn acl_set_traits() where AclSet: Send + Sync + Debug + Clone + Default + PartialEq + Eq + FromIterator<AclBinding> {}
fn denial_traits() where Denial: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn identity_new(user: &str, host: IpAddr) { let _: Identity = <Identity>::new(user, host); }
fn identity_anonymous(host: IpAddr) { let _: Identity = <Identity>::anonymous(host); }
fn identity_is_anonymous(this: &Identity) { let _: bool = <Identity>::is_anonymous(this); }
fn identity_principal(this: &Identity) { let _: &str = <Identity>::principal(this); }
fn identity_user(this: &Identity) { let _: &str = <Identity>::user(this); }
fn identity_traits() where Identity: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn permissions_unrestricted(identity: Identity) { let _: Permissions = <Permissions>::unrestricted(identity); }
fn permissions_none(identity: Identity) { let _: Permissions = <Permissions>::none(identity); }
fn permissions_identity(this: &Permissions) { let _: &Identity = <Permissions>::identity(this); }
fn permissions_allows(this: &Permissions, operation: AclOperation, resource_type: ResourceType, name: &str) { let _: bool = <Permissions>::allows(this, operation, resource_type, name); }
fn permissions_check(this: &Permissions, operation: AclOperation, resource_type: ResourceType, name: &str) { let _: Result<(), Denial> = <Permissions>::check(this, operation, resource_type, name); }
fn permissions_check_prefix(this: &Permissions, operation: AclOperation, resource_type: ResourceType, prefix: &str) { let _: Result<(), Denial> = <Permissions>::check_prefix(this, operation, resource_type, prefix); }
fn permissions_allows_any(this: &Permissions, operation: AclOperation, resource_type: ResourceType) { let _: bool = <Permissions>::allows_any(this, operation, resource_type); }
fn permissions_authorized_operations(this: &Permissions, resource_type: ResourceType, name: &str) { let _: i32 = <Permissions>::authorized_operations(this, resource_type, name); }
fn permissions_traits() where Permissions: Send + Sync + Debug + Clone {}
fn policy_new(super_users: &str, allow_if_no_acl: bool) { let _: Option<Policy> = <Policy>::new(super_users, allow_if_no_acl); }
fn policy_permissions(this: &Policy, identity: Identity, acls: Arc<AclSet>) { let _: Permissions = <Policy>::permissions(this, identity, acls); }
fn policy_traits() where Policy: Send + Sync + Debug + Clone + Default + PartialEq + Eq {}
