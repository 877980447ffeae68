//! Names the format of a serde, so that a start can tell whether it can read the state of an earlier deployment.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use ::serde::de::value::Error;
use ::serde::de::{DeserializeOwned, Deserializer, Error as _, Visitor};
use ::serde::{Deserialize, Serialize, forward_to_deserialize_any};
use parking_lot::Mutex;

pub(super) const JSON: &str = "JSON";
const WINDOW_SEPARATOR: &str = " in ";

/// The format of serialized keys or values; see [`Serde::stored_format`](super::Serde::stored_format).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StoredFormat {
    /// Serdes with different names cannot read each other's bytes.
    pub name: String,
    /// The top-level fields that the serde reads, with their aliases. Empty if they are unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// Anything else that changes the bytes of equal data, such as a schema. It is compared for keys, and for JSON values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shape: Option<String>,
}

impl StoredFormat {
    /// Creates a format without known fields.
    #[must_use]
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), fields: Vec::new(), shape: None }
    }

    /// Creates the format of `T`, with its fields if it is a struct, and otherwise its kind of value.
    pub(crate) fn of_type<T: DeserializeOwned>(name: &str) -> Self {
        let mut format = Self::new(name);
        // The probe always fails after it has seen the request, and a hand-written implementation may unwrap that error.
        drop(catch_unwind(AssertUnwindSafe(|| drop(T::deserialize(Probe(&mut format))))));
        format
    }

    /// Returns the kind of value that a JSON serde reads, if it is known.
    pub(crate) fn json_type(&self) -> Option<&str> {
        let kind = if self.fields.is_empty() { self.shape.as_deref() } else { Some("struct") };
        kind.filter(|_| self.name == JSON)
    }

    /// Returns why the keys between two serialized bounds would differ from those that the bounds suggest.
    pub(crate) fn range_problem(&self, min: &[u8], last: &[u8]) -> Option<&'static str> {
        let is_negative = |bound: &[u8]| bound.first().is_some_and(|first| *first >= 0x80);
        match self.without_window() {
            "i32" | "i64" if is_negative(min) != is_negative(last) => Some(
                "negative keys sort after the others, so this range has the wrong keys; query each sign separately",
            ),
            "f64" if is_negative(min) || is_negative(last) => Some(
                "negative floats sort in reverse, so this range has the wrong keys; filter the result of `all`",
            ),
            name if name == JSON || name.starts_with("registered ") => Some(
                "JSON, Avro and Protobuf keys do not sort like their values, so a range has the wrong keys; use the key \
                 serde string() or i64(), as with cdc_table_with_key, or filter the result of `all`",
            ),
            _ => None,
        }
    }

    /// Logs a [`range_problem`](Self::range_problem) once per store. Released programs rely on such ranges succeeding.
    pub(crate) fn warn_of_range(&self, store: &str, min: &[u8], last: &[u8]) {
        static WARNED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
        let Some(problem) = self.range_problem(min, last) else { return };
        let mut warned = WARNED.lock();
        if !warned.contains(store) {
            warned.insert(store.to_owned());
            tidemill_config::warn(&format_args!("store {store}: {problem}"));
        }
    }

    /// Returns the format of a key with a window.
    pub(super) fn in_windows(self, windows: &str) -> Self {
        Self { name: format!("{}{WINDOW_SEPARATOR}{windows}", self.name), ..self }
    }

    /// Returns the name of the part of a key that determines its partition.
    pub(crate) fn without_window(&self) -> &str {
        self.name.split_once(WINDOW_SEPARATOR).map_or(&self.name, |(key, _)| key)
    }
}

/// A deserializer without data, which notes what a type asks for.
struct Probe<'a>(&'a mut StoredFormat);

/// Defines methods of the probe that note one shape.
macro_rules! shape {
    ($shape:literal: $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.0.shape = Some($shape.to_owned());
            self.deserialize_any(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Error> {
        Err(Error::custom("no data"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.fields.extend(fields.iter().map(ToString::to_string));
        self.deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.0.shape = Some(format!("tuple of {length}"));
        self.deserialize_any(visitor)
    }

    shape!("integer": deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128);
    shape!("integer": deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128);
    shape!("float": deserialize_f32 deserialize_f64);
    shape!("string": deserialize_char deserialize_str deserialize_string);
    shape!("boolean": deserialize_bool);
    shape!("list": deserialize_seq);
    forward_to_deserialize_any! { bytes byte_buf unit unit_struct tuple_struct map enum identifier ignored_any }
}
