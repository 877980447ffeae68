//! The vocabulary of Kafka's ACLs (KIP-11, KIP-140, KIP-290): bindings and the filters that select them.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The resource name, user name or host that matches all others.
pub const WILDCARD: &str = "*";
/// The name of the only cluster resource.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// The filter code that matches any value of an enum.
const ANY: i8 = 1;
/// The pattern type code of a filter that selects every pattern that applies to a resource.
const MATCH: i8 = 2;

/// A name or a protocol code that no variant has.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid {what} {found}; expected one of {expected}")]
pub struct UnknownValue {
    what: &'static str,
    found: String,
    expected: String,
}

/// Declares an enum whose variants have Kafka's names and protocol codes.
macro_rules! coded {
    ($(#[$doc:meta])* $name:ident, $what:literal: $($variant:ident = $code:literal),+) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[non_exhaustive]
        pub enum $name {
            $(#[doc = concat!("Protocol code ", $code, ".")] $variant = $code),+
        }

        impl $name {
            /// Returns the protocol code.
            #[must_use]
            pub fn code(self) -> i8 {
                self as i8
            }

            /// Converts a protocol code.
            ///
            /// # Errors
            /// [`UnknownValue`] for an unknown code, and for the codes that only filters may use.
            pub fn from_code(code: i8) -> Result<Self, UnknownValue> {
                Self::find(&code, |value| value.code() == code)
            }

            fn find(found: &dyn fmt::Display, is_wanted: impl Fn(&Self) -> bool) -> Result<Self, UnknownValue> {
                [$(Self::$variant),+].into_iter().find(is_wanted).ok_or_else(|| UnknownValue {
                    what: $what,
                    found: found.to_string(),
                    expected: [$(stringify!($variant)),+].join(", "),
                })
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(self, formatter)
            }
        }

        /// Ignores case, hyphens and underscores.
        impl FromStr for $name {
            type Err = UnknownValue;

            fn from_str(text: &str) -> Result<Self, UnknownValue> {
                let name = text.replace(['-', '_'], "");
                Self::find(&text, |value| value.to_string().eq_ignore_ascii_case(&name))
            }
        }
    };
}

coded! {
    /// The type of a resource.
    ResourceType, "resource type":
    Topic = 2, Group = 3, Cluster = 4, TransactionalId = 5, DelegationToken = 6, User = 7
}

coded! {
    /// How a pattern's name is compared with a resource's name.
    PatternType, "pattern type": Literal = 3, Prefixed = 4
}

coded! {
    /// An operation on a resource.
    AclOperation, "operation":
    All = 2, Read = 3, Write = 4, Create = 5, Delete = 6, Alter = 7, Describe = 8, ClusterAction = 9,
    DescribeConfigs = 10, AlterConfigs = 11, IdempotentWrite = 12, CreateTokens = 13, DescribeTokens = 14,
    TwoPhaseCommit = 15
}

coded! {
    /// The effect of an ACL.
    Permission, "permission": Deny = 2, Allow = 3
}

impl ResourceType {
    /// Returns the operations that apply to this type, other than [`AclOperation::All`].
    #[must_use]
    pub fn operations(self) -> &'static [AclOperation] {
        use AclOperation as Op;
        match self {
            Self::Topic => &[
                Op::Read,
                Op::Write,
                Op::Create,
                Op::Delete,
                Op::Alter,
                Op::Describe,
                Op::DescribeConfigs,
                Op::AlterConfigs,
            ],
            Self::Group => &[Op::Read, Op::Delete, Op::Describe, Op::DescribeConfigs, Op::AlterConfigs],
            Self::Cluster => &[
                Op::Create,
                Op::Alter,
                Op::Describe,
                Op::ClusterAction,
                Op::DescribeConfigs,
                Op::AlterConfigs,
                Op::IdempotentWrite,
            ],
            Self::TransactionalId => &[Op::Write, Op::Describe, Op::TwoPhaseCommit],
            Self::DelegationToken => &[Op::Describe],
            Self::User => &[Op::CreateTokens, Op::DescribeTokens],
        }
    }
}

/// The resources that an ACL applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ResourcePattern {
    /// The type of the resources.
    pub resource_type: ResourceType,
    /// Whether `name` is a whole name or a prefix.
    pub pattern_type: PatternType,
    /// A name, a prefix, or the literal [`WILDCARD`].
    pub name: String,
}

/// Allows or denies an operation to a principal.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AclEntry {
    /// `User:name`, or `User:*` for all users.
    pub principal: String,
    /// The client's IP address, or [`WILDCARD`].
    pub host: String,
    /// The operation.
    pub operation: AclOperation,
    /// Whether the operation is allowed or denied.
    pub permission: Permission,
}

/// One ACL.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AclBinding {
    /// The resources.
    pub pattern: ResourcePattern,
    /// The rule for these resources.
    pub entry: AclEntry,
}

/// Selects ACLs. `None` matches any value, so the default selects all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct AclFilter {
    /// The type of the resources.
    pub resource_type: Option<ResourceType>,
    /// The pattern's name.
    pub name: Option<String>,
    /// How patterns are compared with `name`.
    pub pattern: PatternFilter,
    /// The principal.
    pub principal: Option<String>,
    /// The host.
    pub host: Option<String>,
    /// The operation.
    pub operation: Option<AclOperation>,
    /// The permission.
    pub permission: Option<Permission>,
}

/// The patterns that an [`AclFilter`] selects.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum PatternFilter {
    /// Patterns of any type with exactly the filter's name.
    #[default]
    Any,
    /// Literal, wildcard and prefixed patterns that apply to a resource with the filter's name.
    Match,
    /// Patterns of one type with exactly the filter's name.
    Only(PatternType),
}

/// The enum fields of an [`AclFilter`] as protocol codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FilterCodes {
    /// The resource type.
    pub resource_type: i8,
    /// The pattern type.
    pub pattern_type: i8,
    /// The operation.
    pub operation: i8,
    /// The permission.
    pub permission: i8,
}

impl ResourcePattern {
    /// Returns whether the pattern applies to the resource of its type with this name.
    #[must_use]
    pub fn covers(&self, name: &str) -> bool {
        match self.pattern_type {
            PatternType::Literal => self.name == name || self.name == WILDCARD,
            PatternType::Prefixed => name.starts_with(&self.name),
        }
    }
}

impl AclFilter {
    /// Creates a filter from protocol codes, with no condition on the name, the principal or the host.
    ///
    /// # Errors
    /// [`UnknownValue`] for an unknown code.
    pub fn from_codes(codes: FilterCodes) -> Result<Self, UnknownValue> {
        let specific = |code: i8| Some(code).filter(|code| *code != ANY);
        Ok(Self {
            resource_type: specific(codes.resource_type).map(ResourceType::from_code).transpose()?,
            pattern: match codes.pattern_type {
                ANY => PatternFilter::Any,
                MATCH => PatternFilter::Match,
                code => PatternFilter::Only(PatternType::from_code(code)?),
            },
            operation: specific(codes.operation).map(AclOperation::from_code).transpose()?,
            permission: specific(codes.permission).map(Permission::from_code).transpose()?,
            ..Self::default()
        })
    }

    /// Returns the protocol codes of the enum fields.
    #[must_use]
    pub fn codes(&self) -> FilterCodes {
        FilterCodes {
            resource_type: self.resource_type.map_or(ANY, ResourceType::code),
            pattern_type: match self.pattern {
                PatternFilter::Any => ANY,
                PatternFilter::Match => MATCH,
                PatternFilter::Only(pattern_type) => pattern_type.code(),
            },
            operation: self.operation.map_or(ANY, AclOperation::code),
            permission: self.permission.map_or(ANY, Permission::code),
        }
    }

    /// Returns whether the filter selects an ACL.
    #[must_use]
    pub fn matches(&self, AclBinding { pattern, entry }: &AclBinding) -> bool {
        fn accepts<T: PartialEq>(wanted: &Option<T>, found: &T) -> bool {
            wanted.as_ref().is_none_or(|wanted| wanted == found)
        }
        let is_pattern_selected = match self.pattern {
            PatternFilter::Any => accepts(&self.name, &pattern.name),
            PatternFilter::Match => self.name.as_ref().is_none_or(|name| pattern.covers(name)),
            PatternFilter::Only(wanted) => {
                wanted == pattern.pattern_type && accepts(&self.name, &pattern.name)
            }
        };
        is_pattern_selected
            && accepts(&self.resource_type, &pattern.resource_type)
            && accepts(&self.principal, &entry.principal)
            && accepts(&self.host, &entry.host)
            && accepts(&self.operation, &entry.operation)
            && accepts(&self.permission, &entry.permission)
    }
}

impl From<AclBinding> for AclFilter {
    /// Creates the filter that selects only this ACL.
    fn from(AclBinding { pattern, entry }: AclBinding) -> Self {
        Self {
            resource_type: Some(pattern.resource_type),
            name: Some(pattern.name),
            pattern: PatternFilter::Only(pattern.pattern_type),
            principal: Some(entry.principal),
            host: Some(entry.host),
            operation: Some(entry.operation),
            permission: Some(entry.permission),
        }
    }
}
