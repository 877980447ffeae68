//! Compatibility levels, and the reasons for which a reader's schema cannot read a writer's data.

use std::fmt;
use std::str::FromStr;

use crate::limits::{MAX_COMPARISONS, MAX_DEPTH};
use crate::{InvalidSchema, ParsedSchema};

/// The rule that a new version of a subject must satisfy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum CompatibilityLevel {
    /// No check.
    None,
    /// The new schema can read data written with the latest version.
    #[default]
    Backward,
    /// The new schema can read data written with every version.
    BackwardTransitive,
    /// The latest version can read data written with the new schema.
    Forward,
    /// Every version can read data written with the new schema.
    ForwardTransitive,
    /// Both `Backward` and `Forward`.
    Full,
    /// Both `BackwardTransitive` and `ForwardTransitive`.
    FullTransitive,
}

const LEVELS: [(CompatibilityLevel, &str); 7] = [
    (CompatibilityLevel::None, "NONE"),
    (CompatibilityLevel::Backward, "BACKWARD"),
    (CompatibilityLevel::BackwardTransitive, "BACKWARD_TRANSITIVE"),
    (CompatibilityLevel::Forward, "FORWARD"),
    (CompatibilityLevel::ForwardTransitive, "FORWARD_TRANSITIVE"),
    (CompatibilityLevel::Full, "FULL"),
    (CompatibilityLevel::FullTransitive, "FULL_TRANSITIVE"),
];

impl CompatibilityLevel {
    /// Returns the name in the REST API.
    #[must_use]
    pub fn name(self) -> &'static str {
        LEVELS.iter().find(|(level, _)| *level == self).map_or("", |(_, name)| name)
    }

    /// Returns how many versions are checked, starting with the latest.
    #[must_use]
    pub fn checked_versions(self) -> usize {
        match self {
            Self::None => 0,
            Self::Backward | Self::Forward | Self::Full => 1,
            Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive => usize::MAX,
        }
    }

    /// Describes each violation of this level between a new schema and one existing version.
    #[must_use]
    pub fn violations(self, new: &ParsedSchema, old: &ParsedSchema) -> Vec<String> {
        let mut messages = Vec::new();
        if !matches!(self, Self::None | Self::Forward | Self::ForwardTransitive) {
            messages.extend(new.incompatibilities(old).iter().map(|found| found.message("new", "old")));
        }
        if !matches!(self, Self::None | Self::Backward | Self::BackwardTransitive) {
            messages.extend(old.incompatibilities(new).iter().map(|found| found.message("old", "new")));
        }
        messages
    }
}

impl FromStr for CompatibilityLevel {
    type Err = InvalidSchema;

    fn from_str(text: &str) -> Result<Self, InvalidSchema> {
        let found = LEVELS.iter().find(|(_, name)| name.eq_ignore_ascii_case(text));
        found.map(|(level, _)| *level).ok_or_else(|| {
            let names = LEVELS.map(|(_, name)| name).join(", ");
            InvalidSchema::new(format!("Invalid compatibility level {text}. Valid values are {names}"))
        })
    }
}

/// One reason for which a reader's schema cannot read a writer's data.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Incompatibility {
    /// The kind of change, such as `TYPE_MISMATCH`. The codes are those of Avro and Confluent's registry.
    pub code: String,
    /// The path of the field; empty for the whole schema.
    pub path: String,
    /// The explanation, in terms of `the reader` and `the writer`.
    pub reason: String,
}

impl Incompatibility {
    pub(crate) fn new(code: &str, reason: impl Into<String>) -> Self {
        Self { code: code.to_owned(), path: String::new(), reason: reason.into() }
    }

    /// Returns the finding of a comparison that exceeds a limit, which is never treated as compatible.
    pub(crate) fn too_complex() -> Self {
        let reason = format!("the comparison exceeds {MAX_DEPTH} levels or {MAX_COMPARISONS} steps");
        Self::new("SCHEMA_TOO_COMPLEX", reason)
    }

    /// Prefixes the path with the name of the enclosing field.
    pub(crate) fn in_field(mut self, name: &str) -> Self {
        self.path = if self.path.is_empty() { name.to_owned() } else { format!("{name}.{}", self.path) };
        self
    }

    fn message(&self, reader: &str, writer: &str) -> String {
        let text = self.to_string().replace("the reader", &format!("the {reader} schema"));
        text.replace("the writer", &format!("the {writer} schema"))
    }
}

impl fmt::Display for Incompatibility {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.is_empty() {
            write!(formatter, "field {}: ", self.path)?;
        }
        write!(formatter, "{} ({})", self.reason, self.code)
    }
}

/// The number of findings that are kept for one pair of types.
const MAX_FINDINGS: usize = 20;

/// Remembers the findings for pairs of types, so that recursive and shared types are compared once.
///
/// A pair that is still being compared counts as compatible. If it then turns out not to be, the compatible
/// results that were found meanwhile are discarded, because they may rest on that assumption.
pub(crate) struct Memo<K> {
    findings: std::collections::HashMap<K, Vec<Incompatibility>>,
    /// The pairs that were found compatible, in order.
    compatible: Vec<K>,
    depth: usize,
    steps: usize,
}

impl<K: Clone + Eq + std::hash::Hash> Memo<K> {
    pub(crate) fn new() -> Self {
        Self { findings: std::collections::HashMap::new(), compatible: Vec::new(), depth: 0, steps: 0 }
    }

    /// Returns the findings for `pair`, and calls `compare` unless they are known. `memo` finds `self` in `owner`.
    pub(crate) fn compare<O>(
        owner: &mut O,
        memo: fn(&mut O) -> &mut Self,
        pair: K,
        compare: impl FnOnce(&mut O) -> Vec<Incompatibility>,
    ) -> Vec<Incompatibility> {
        let this = memo(owner);
        this.steps += 1;
        if this.is_exhausted() || this.depth >= MAX_DEPTH {
            this.steps = MAX_COMPARISONS + 1;
            return vec![Incompatibility::too_complex()];
        }
        if let Some(known) = this.findings.get(&pair) {
            return known.clone();
        }
        this.findings.insert(pair.clone(), Vec::new());
        this.depth += 1;
        let start = this.compatible.len();
        let mut findings = compare(owner);
        findings.truncate(MAX_FINDINGS);
        let this = memo(owner);
        this.depth -= 1;
        if findings.is_empty() {
            this.compatible.push(pair);
        } else {
            this.compatible.split_off(start).iter().for_each(|assumed| drop(this.findings.remove(assumed)));
            this.findings.insert(pair, findings.clone());
        }
        if this.is_exhausted() { vec![Incompatibility::too_complex()] } else { findings }
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.steps > MAX_COMPARISONS
    }
}
