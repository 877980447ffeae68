//! Counts what the columns lose of a `JSON_SR` record, for warnings and for the choice of a union's field.

use std::sync::Arc;

/// The parts of a record that its columns cannot hold.
#[derive(Default)]
pub(in crate::formats) struct Losses {
    pub(super) misfit: Misfit,
    /// A property that is ignored because the schema does not declare it, although all the declared ones have columns.
    pub(in crate::formats) undeclared: Option<String>,
    pub(in crate::formats) unfit_default: Option<UnfitDefault>,
    /// The defaults that have a field and fit it.
    pub(super) kept_defaults: Vec<DefaultId>,
}

impl Losses {
    /// Compares two readings of one value. The values of the record decide. A default only breaks a tie, in favour
    /// of a type that holds the default that the other one cannot hold, and has no unfit default itself.
    pub(super) fn are_less_than(&self, other: &Self) -> bool {
        let keeps_unfit_default = self.unfit_default.is_none()
            && other.unfit_default.as_ref().is_some_and(|unfit| self.kept_defaults.contains(&unfit.id));
        self.misfit < other.misfit || (self.misfit == other.misfit && keeps_unfit_default)
    }
}

/// Identifies a default by its address in the schema or in its import.
pub(super) type DefaultId = *const ();

/// A default that is read as NULL, because its column cannot hold it.
pub(in crate::formats) struct UnfitDefault {
    pub(super) id: DefaultId,
    /// Its JSON.
    pub(in crate::formats) text: String,
    /// The innermost column or field that contains it.
    pub(in crate::formats) field: Option<Arc<str>>,
}

/// The fields are in the order of their weight.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Misfit {
    pub(super) lost_values: usize,
    /// The values that have changed between text and another type.
    pub(super) conversions: usize,
}
