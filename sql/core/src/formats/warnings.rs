//! The warnings of a format about the records that it has read or written.

use std::sync::OnceLock;

/// A reason why values may be lost or changed.
#[derive(Debug, Clone, Copy)]
pub(super) enum WarningKind {
    UndeclaredProperty,
    UndeclaredBranch,
    UnfitDefault,
    OversizedSchema,
    UnreadableSubject,
    /// The only column has no property, and release 0.2 gave it the whole record.
    NoPropertyForColumn,
    /// A string is read into a `BYTES` column, which release 0.2 decoded as Base64.
    StringAsBytes,
    TextAsJson,
    /// A NULL is written as an absent property, which has a default.
    ReplacedNull,
    /// This variant stays last, because it gives the number of kinds.
    NonFiniteNumeric,
}

/// Keeps the first warning of each kind, so that the records cannot make them grow, and one kind does not hide another.
#[derive(Debug, Default)]
pub(super) struct FormatWarnings([OnceLock<String>; WarningKind::NonFiniteNumeric as usize + 1]);

impl FormatWarnings {
    pub(super) fn add(&self, kind: WarningKind, message: impl FnOnce() -> String) {
        self.0[kind as usize].get_or_init(message);
    }

    pub(super) fn has(&self, kind: WarningKind) -> bool {
        self.0[kind as usize].get().is_some()
    }

    pub(super) fn for_each(&self, visit: &mut dyn FnMut(&str)) {
        self.0.iter().filter_map(OnceLock::get).for_each(|message| visit(message));
    }
}
