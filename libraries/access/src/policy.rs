//! Evaluates ACLs with the rules of Kafka's `StandardAuthorizer` (KIP-801).
//!
//! A super user may do everything. For other principals a matching DENY wins, then a matching ALLOW. Without either,
//! the operation is denied, unless the resource has no ACL at all and `allow.everyone.if.no.acl.found` is set.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::acl::{
    AclBinding, AclEntry, AclOperation, PatternType, Permission, ResourcePattern, ResourceType, WILDCARD,
};

#[cfg(test)]
mod tests;

const ANONYMOUS: &str = "ANONYMOUS";

type EntriesByName = BTreeMap<String, BTreeSet<AclEntry>>;

/// A set of ACLs, indexed by resource.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AclSet {
    patterns: BTreeMap<(ResourceType, PatternType), EntriesByName>,
}

/// An authenticated client.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Identity {
    principal: Arc<str>,
    host: IpAddr,
}

/// The settings of the authorizer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    super_users: BTreeSet<String>,
    allow_if_no_acl: bool,
}

/// The permissions of one client under one version of the ACLs.
#[derive(Debug, Clone)]
pub struct Permissions {
    identity: Identity,
    /// `None` allows everything.
    acls: Option<Arc<AclSet>>,
    allow_if_no_acl: bool,
}

/// A denied operation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} is not authorized for {operation} on {resource}", principal.escape_debug())]
pub struct Denial {
    principal: Arc<str>,
    operation: AclOperation,
    resource: String,
}

impl AclSet {
    /// Adds an ACL, unless it is present.
    pub fn insert(&mut self, AclBinding { pattern, entry }: AclBinding) {
        let names = self.patterns.entry((pattern.resource_type, pattern.pattern_type)).or_default();
        names.entry(pattern.name).or_default().insert(entry);
    }

    /// Removes an ACL, if it is present.
    pub fn remove(&mut self, AclBinding { pattern, entry }: &AclBinding) {
        if let Some(names) = self.patterns.get_mut(&(pattern.resource_type, pattern.pattern_type))
            && let Some(entries) = names.get_mut(&pattern.name)
            && entries.remove(entry)
            && entries.is_empty()
        {
            names.remove(&pattern.name);
        }
    }

    /// Returns all ACLs, ordered by pattern.
    pub fn iter(&self) -> impl Iterator<Item = AclBinding> {
        self.patterns.iter().flat_map(|(&(resource_type, pattern_type), names)| {
            names.iter().flat_map(move |(name, entries)| {
                let pattern = ResourcePattern { resource_type, pattern_type, name: name.clone() };
                entries.iter().map(move |entry| AclBinding { pattern: pattern.clone(), entry: entry.clone() })
            })
        })
    }

    fn names(&self, resource_type: ResourceType, pattern_type: PatternType) -> &EntriesByName {
        static NONE: EntriesByName = BTreeMap::new();
        self.patterns.get(&(resource_type, pattern_type)).unwrap_or(&NONE)
    }

    fn literal(&self, resource_type: ResourceType, name: &str) -> impl Iterator<Item = &AclEntry> + use<'_> {
        self.names(resource_type, PatternType::Literal).get(name).into_iter().flatten()
    }

    /// Returns the entries that apply to every name that starts with `prefix`.
    fn covering<'a>(
        &'a self,
        resource_type: ResourceType,
        prefix: &'a str,
    ) -> impl Iterator<Item = &'a AclEntry> {
        let prefixed = self.names(resource_type, PatternType::Prefixed);
        let mut upper = Bound::Included(prefix);
        // Walks down from the name, skipping the keys between one common prefix and the next.
        let prefixes = std::iter::from_fn(move || {
            loop {
                let (key, entries) = prefixed.range::<str, _>((Bound::Unbounded, upper)).next_back()?;
                if prefix.starts_with(key) {
                    upper = Bound::Excluded(key);
                    return Some(entries);
                }
                let common = key.chars().zip(prefix.chars()).take_while(|(one, other)| one == other);
                upper = Bound::Included(&prefix[..common.map(|(character, _)| character.len_utf8()).sum()]);
            }
        });
        self.literal(resource_type, WILDCARD).chain(prefixes.flatten())
    }

    /// Returns the entries of the patterns whose name starts with `prefix`.
    fn within<'a>(
        &'a self,
        resource_type: ResourceType,
        prefix: &'a str,
    ) -> impl Iterator<Item = &'a AclEntry> {
        [PatternType::Literal, PatternType::Prefixed].into_iter().flat_map(move |pattern_type| {
            let names = self.names(resource_type, pattern_type);
            let names = names.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
            names.take_while(move |(name, _)| name.starts_with(prefix)).flat_map(|(_, entries)| entries)
        })
    }
}

impl FromIterator<AclBinding> for AclSet {
    fn from_iter<I: IntoIterator<Item = AclBinding>>(bindings: I) -> Self {
        let mut acls = Self::default();
        bindings.into_iter().for_each(|binding| acls.insert(binding));
        acls
    }
}

impl Identity {
    /// Creates the identity of the principal `User:<user>`.
    #[must_use]
    pub fn new(user: &str, host: IpAddr) -> Self {
        Self { principal: format!("User:{user}").into(), host: host.to_canonical() }
    }

    /// Creates the identity of a client that has not authenticated.
    #[must_use]
    pub fn anonymous(host: IpAddr) -> Self {
        Self::new(ANONYMOUS, host)
    }

    /// Returns whether the client has not authenticated.
    #[must_use]
    pub fn is_anonymous(&self) -> bool {
        self.user() == ANONYMOUS
    }

    /// Returns the principal, such as `User:alice`.
    #[must_use]
    pub fn principal(&self) -> &str {
        &self.principal
    }

    /// Returns the principal without `User:`.
    #[must_use]
    pub fn user(&self) -> &str {
        self.principal.strip_prefix("User:").unwrap_or(&self.principal)
    }
}

impl Policy {
    /// Reads the values of `super.users`, which is separated by semicolons, and `allow.everyone.if.no.acl.found`.
    ///
    /// Returns `None` if a super user lacks its type, or if two are separated by anything else.
    #[must_use]
    pub fn new(super_users: &str, allow_if_no_acl: bool) -> Option<Self> {
        let is_valid = |principal: &str| principal.contains(':') && principal.matches("User:").count() < 2;
        let super_users = super_users.split(';').map(str::trim).filter(|principal| !principal.is_empty());
        let super_users = super_users.map(|principal| is_valid(principal).then(|| principal.to_owned()));
        Some(Self { super_users: super_users.collect::<Option<_>>()?, allow_if_no_acl })
    }

    /// Returns the permissions of a client.
    #[must_use]
    pub fn permissions(&self, identity: Identity, acls: Arc<AclSet>) -> Permissions {
        let acls = (!self.super_users.contains(identity.principal())).then_some(acls);
        Permissions { identity, acls, allow_if_no_acl: self.allow_if_no_acl }
    }
}

impl Permissions {
    /// Allows everything, as a server without an authorizer does.
    #[must_use]
    pub fn unrestricted(identity: Identity) -> Self {
        Self { identity, acls: None, allow_if_no_acl: true }
    }

    /// Allows nothing.
    #[must_use]
    pub fn none(identity: Identity) -> Self {
        Self { identity, acls: Some(Arc::default()), allow_if_no_acl: false }
    }

    /// Returns whether everything is allowed without consulting ACLs.
    #[must_use]
    pub fn is_unrestricted(&self) -> bool {
        self.acls.is_none()
    }

    /// Returns the client.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Returns whether an operation is allowed. Use it to filter listings: it logs nothing.
    #[must_use]
    pub fn allows(&self, operation: AclOperation, resource_type: ResourceType, name: &str) -> bool {
        self.acls.as_ref().is_none_or(|acls| {
            self.decide(
                operation,
                acls.literal(resource_type, name).chain(acls.covering(resource_type, name)),
            )
        })
    }

    /// Checks an operation that the client has requested.
    ///
    /// # Errors
    /// [`Denial`], which is also logged.
    pub fn check(
        &self,
        operation: AclOperation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), Denial> {
        if self.allows(operation, resource_type, name) {
            return Ok(());
        }
        Err(self.deny(operation, format!("{resource_type}:{}", name.escape_debug())))
    }

    /// Checks an operation on every resource whose name starts with `prefix`, including future ones.
    ///
    /// # Errors
    /// [`Denial`], which is also logged.
    pub fn check_prefix(
        &self,
        operation: AclOperation,
        resource_type: ResourceType,
        prefix: &str,
    ) -> Result<(), Denial> {
        let Some(acls) = &self.acls else { return Ok(()) };
        let covering = || acls.covering(resource_type, prefix);
        let mut within = acls.within(resource_type, prefix);
        // Where only the default allows the operation, any narrower ACL ends that default for some names.
        let has_exception = match covering().next() {
            Some(_) => {
                within.any(|entry| entry.permission == Permission::Deny && self.matches(entry, operation))
            }
            None => within.next().is_some(),
        };
        if self.decide(operation, covering()) && !has_exception {
            return Ok(());
        }
        Err(self.deny(operation, format!("every {resource_type} with the prefix {prefix:?}")))
    }

    /// Returns whether an ACL allows the operation on at least one resource of a type (KIP-679).
    #[must_use]
    pub fn allows_any(&self, operation: AclOperation, resource_type: ResourceType) -> bool {
        let Some(acls) = &self.acls else { return true };
        let is_granted =
            |entry: &AclEntry| entry.permission == Permission::Allow && self.matches(entry, operation);
        let literals = acls.names(resource_type, PatternType::Literal).iter();
        let mut prefixes = acls.names(resource_type, PatternType::Prefixed).iter();
        self.decide(operation, acls.literal(resource_type, WILDCARD))
            || literals
                .filter(|(_, entries)| entries.iter().any(is_granted))
                .any(|(name, _)| self.allows(operation, resource_type, name))
            || prefixes.any(|(prefix, entries)| {
                entries.iter().any(is_granted) && self.decide(operation, acls.covering(resource_type, prefix))
            })
    }

    /// Returns the allowed operations as a bit set, indexed by their protocol codes (KIP-430).
    #[must_use]
    pub fn authorized_operations(&self, resource_type: ResourceType, name: &str) -> i32 {
        let operations = resource_type.operations().iter();
        let allowed = operations.filter(|operation| self.allows(**operation, resource_type, name));
        allowed.fold(0, |bits, operation| bits | 1 << operation.code())
    }

    fn decide<'a>(&self, operation: AclOperation, entries: impl Iterator<Item = &'a AclEntry>) -> bool {
        let mut has_acl = false;
        let mut is_allowed = false;
        for entry in entries {
            has_acl = true;
            if self.matches(entry, operation) {
                if entry.permission == Permission::Deny {
                    return false;
                }
                is_allowed = true;
            }
        }
        is_allowed || (!has_acl && self.allow_if_no_acl)
    }

    fn matches(&self, entry: &AclEntry, operation: AclOperation) -> bool {
        use AclOperation as Op;
        // Only an ALLOW implies the operations that describe the resource.
        let is_implied = entry.permission == Permission::Allow
            && matches!(
                (entry.operation, operation),
                (Op::Read | Op::Write | Op::Delete | Op::Alter, Op::Describe)
                    | (Op::AlterConfigs, Op::DescribeConfigs)
            );
        let Identity { principal, host } = &self.identity;
        (entry.operation == operation || entry.operation == Op::All || is_implied)
            && (entry.principal == **principal || entry.principal == "User:*")
            && (entry.host == WILDCARD || entry.host.parse() == Ok(*host))
    }

    fn deny(&self, operation: AclOperation, resource: String) -> Denial {
        let denial = Denial { principal: Arc::clone(&self.identity.principal), operation, resource };
        tracing::info!(target: "tidemill::authorizer", host = %self.identity.host, "denied: {denial}");
        denial
    }
}
