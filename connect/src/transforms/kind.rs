//! Transform descriptors: class name, configuration keys and constructor.

use tidemill_connect_api::{ConfigKey, ConfigProblem, Settings, Transform};

use super::part::{OnPart, PartTransform, RecordPart};

/// The package of Kafka's own transforms.
const PACKAGE: &str = "org.apache.kafka.connect.transforms.";

type TransformConstructor = fn(RecordPart, &Settings) -> Result<Box<dyn Transform>, ConfigProblem>;

/// Describes a transform class.
pub(crate) struct TransformKind {
    package: &'static str,
    name: &'static str,
    has_parts: bool,
    pub(crate) keys: &'static [ConfigKey],
    build: TransformConstructor,
}

impl TransformKind {
    /// Describes a transform that applies to the whole record.
    pub(super) const fn of_records(
        name: &'static str,
        keys: &'static [ConfigKey],
        build: TransformConstructor,
    ) -> Self {
        Self { package: PACKAGE, name, has_parts: false, keys, build }
    }

    /// Describes a transform with the variants `NAME$Key` and `NAME$Value`.
    pub(super) const fn of_parts(
        name: &'static str,
        keys: &'static [ConfigKey],
        build: TransformConstructor,
    ) -> Self {
        Self { package: PACKAGE, name, has_parts: true, keys, build }
    }

    /// Sets the Java package, for a transform that is not part of Kafka.
    pub(super) const fn in_package(self, package: &'static str) -> Self {
        Self { package, ..self }
    }

    /// Returns the fully qualified class names of the transform.
    pub(crate) fn classes(&self) -> Vec<String> {
        let suffixes: &[&str] = if self.has_parts { &["$Key", "$Value"] } else { &[""] };
        suffixes.iter().map(|suffix| format!("{}{}{suffix}", self.package, self.name)).collect()
    }

    /// Returns the record part that `class` selects, or `None` if it names another transform. The package is
    /// optional.
    pub(crate) fn part(&self, class: &str) -> Option<RecordPart> {
        let suffix = class.strip_prefix(self.package).unwrap_or(class).strip_prefix(self.name)?;
        match (self.has_parts, suffix) {
            (true, "$Key") => Some(RecordPart::Key),
            (true, "$Value") | (false, "") => Some(RecordPart::Value),
            _ => None,
        }
    }

    /// Creates an instance of the transform.
    pub(crate) fn build(
        &self,
        part: RecordPart,
        settings: &Settings,
    ) -> Result<Box<dyn Transform>, ConfigProblem> {
        (self.build)(part, settings)
    }
}

/// Wraps a key or value transformation as a record transform.
#[expect(clippy::unnecessary_wraps, reason = "the last expression of every build function")]
pub(super) fn on_part(
    part: RecordPart,
    change: impl PartTransform + 'static,
) -> Result<Box<dyn Transform>, ConfigProblem> {
    Ok(Box::new(OnPart { part, change }))
}
