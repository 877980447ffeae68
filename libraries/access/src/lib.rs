//! Authorization for the broker and the HTTP servers.
//!
//! `acl` defines Kafka's ACLs, and `policy` evaluates them. `hook` lets an embedding application add its own checks.

mod acl;
mod hook;
mod policy;

pub use acl::{
    AclBinding, AclEntry, AclFilter, AclOperation, CLUSTER_NAME, FilterCodes, PatternFilter, PatternType,
    Permission, ResourcePattern, ResourceType, UnknownValue, WILDCARD,
};
pub use hook::{Access, Authorizer, Operation, Resource};
pub use policy::{AclSet, Denial, Identity, Permissions, Policy};
