//! The exact representation: which types are sent as their text, and the names from which a sink recreates types.

use super::conversion::ColumnConversion;
use super::mapping::{ColumnTypes, PostgresType, TypeKind};

impl ColumnTypes {
    /// Returns whether a type has no schema, or one from which its value cannot be restored.
    pub(super) fn is_sent_as_text(&self, id: u32, modifier: i32) -> bool {
        let Some(PostgresType { name, kind }) = self.known.get(&id) else { return false };
        match kind {
            TypeKind::Enum(_) => false,
            TypeKind::Other => true,
            TypeKind::Domain { base, modifier } => self.is_sent_as_text(*base, *modifier),
            // The text of a nested array is not that of an array of more dimensions.
            TypeKind::Array { element, .. } => {
                self.is_sent_as_text(*element, modifier)
                    || self.exact_name(*element, modifier).ends_with("[]")
            }
            TypeKind::Base => match self.base(name, modifier).map(|(_, conversion)| conversion) {
                Some(ColumnConversion::Shape(_)) => name != "point",
                Some(ColumnConversion::Bit) => name == "varbit",
                None
                | Some(
                    ColumnConversion::Bits | ColumnConversion::ZonedTime | ColumnConversion::SparseVector,
                ) => true,
                Some(_) => false,
            },
        }
    }

    /// Returns the name and the labels of the enum that a type is, or is a domain or array of.
    pub(crate) fn enum_of(&self, id: u32) -> Option<(&str, &[String])> {
        let PostgresType { name, kind } = self.known.get(&id)?;
        match kind {
            TypeKind::Enum(labels) => Some((name, labels)),
            TypeKind::Domain { base: inner, .. } | TypeKind::Array { element: inner, .. } => {
                self.enum_of(*inner)
            }
            TypeKind::Base | TypeKind::Other => None,
        }
    }

    /// Returns the name of the composite type that a type is, or is a domain or array of.
    pub(crate) fn composite_of(&self, id: u32) -> Option<&str> {
        let PostgresType { name, kind } = self.known.get(&id)?;
        match kind {
            TypeKind::Other => Some(name),
            TypeKind::Domain { base: inner, .. } | TypeKind::Array { element: inner, .. } => {
                self.composite_of(*inner)
            }
            TypeKind::Base | TypeKind::Enum(_) => None,
        }
    }

    /// Returns a type in SQL, with its modifier. A domain becomes its base type, and an enum or composite `text`.
    pub(crate) fn exact_name(&self, id: u32, modifier: i32) -> String {
        let Some(PostgresType { name, kind }) = self.known.get(&id) else { return "text".to_owned() };
        match (kind, name.as_str()) {
            (TypeKind::Enum(_) | TypeKind::Other, _) => "text".to_owned(),
            (TypeKind::Domain { base, modifier }, _) => self.exact_name(*base, *modifier),
            (TypeKind::Array { element, .. }, _) => match self.exact_name(*element, modifier) {
                nested if nested.ends_with("[]") => "text".to_owned(),
                element => format!("{element}[]"),
            },
            // Unquoted, these names stand for a length of 1.
            (_, "char") => "\"char\"".to_owned(),
            (_, "bit") if modifier < 0 => "varbit".to_owned(),
            _ if modifier < 0 => name.clone(),
            (_, "numeric") => {
                let packed = modifier - 4;
                format!("numeric({},{})", packed >> 16 & 0xffff, ((packed & 0x7ff) ^ 0x400) - 0x400)
            }
            (_, "varchar" | "bpchar") => format!("{name}({})", modifier - 4),
            (
                _,
                "bit" | "varbit" | "time" | "timetz" | "timestamp" | "timestamptz" | "vector" | "halfvec",
            ) => {
                format!("{name}({modifier})")
            }
            _ => name.clone(),
        }
    }
}
