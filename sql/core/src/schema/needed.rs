//! The set of columns and struct fields that a query reads. Deserializers may skip everything else.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The required part of a value. The rest may be decoded as null.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Needed {
    Whole,
    /// These columns of a row, or fields of a struct. If empty, only whether the value is null.
    Fields(BTreeMap<Arc<str>, Self>),
}

impl Default for Needed {
    fn default() -> Self {
        Self::Fields(BTreeMap::new())
    }
}

impl Needed {
    /// Returns the required part of a column or field, or `None` if it is not required.
    pub fn of(&self, name: &str) -> Option<&Self> {
        match self {
            Self::Whole => Some(self),
            Self::Fields(fields) => fields.get(name),
        }
    }

    /// Restricts the set to the columns with these names.
    pub fn among<'a>(&self, names: impl Iterator<Item = &'a Arc<str>>) -> Self {
        Self::Fields(names.filter_map(|name| Some((Arc::clone(name), self.of(name)?.clone()))).collect())
    }

    /// Adds a requirement at `path`, which is a column name followed by any field names.
    pub fn add(&mut self, path: &[&Arc<str>], needed: &Self) {
        let Some((name, path)) = path.split_first() else { return self.unite(needed) };
        if let Self::Fields(fields) = self {
            fields.entry(Arc::clone(name)).or_default().add(path, needed);
        }
    }

    /// Adds all requirements of `other`.
    pub fn unite(&mut self, other: &Self) {
        match other {
            Self::Whole => *self = Self::Whole,
            Self::Fields(others) => others.iter().for_each(|(name, needed)| self.add(&[name], needed)),
        }
    }

    /// Returns whether this set covers `other`.
    pub fn contains(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Whole, _) => true,
            (_, Self::Whole) => false,
            (_, Self::Fields(others)) => {
                others.iter().all(|(name, needed)| self.of(name).is_some_and(|own| own.contains(needed)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn union_contains_both_sets() {
        let [bid, price, url]: [Arc<str>; 3] = ["BID", "PRICE", "URL"].map(Into::into);
        let needed = |path: &[&Arc<str>]| {
            let mut needed = Needed::default();
            needed.add(path, &Needed::Whole);
            needed
        };
        let of_price = needed(&[&bid, &price]);
        let of_url = needed(&[&bid, &url]);
        assert!(!of_price.contains(&of_url) && !of_url.contains(&of_price));
        let mut both = of_price.clone();
        both.unite(&of_url);
        assert!(both.contains(&of_price) && both.contains(&of_url) && !both.contains(&needed(&[&bid])));
        both.add(&[&bid], &Needed::Whole);
        assert_eq!(both, needed(&[&bid]));
        assert!(both.of("BID") == Some(&Needed::Whole) && both.of("PRICE").is_none());
    }
}
