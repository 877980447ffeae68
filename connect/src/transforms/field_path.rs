//! Field paths, which can address nested fields (KIP-821).
//!
//! ```text
//! V1   the literal field name
//! V2   address.street   `dotted.name`.street   a backtick inside a name is literal, or escaped by a backslash
//! ```

use tidemill_connect_api::{ConfigKey, ConfigProblem, ConfigType, Schema, Settings, Value};

/// `field.syntax.version`.
pub(super) const SYNTAX: ConfigKey = ConfigKey::new(
    "field.syntax.version",
    ConfigType::String,
    "The field path syntax: V1 takes the name literally; V2 uses dots to address nested fields.",
)
.or("V1")
.one_of(&["V1", "V2"]);

/// The sequence of field names that leads to a nested field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FieldPath {
    steps: Vec<String>,
}

impl FieldPath {
    /// Parses the path in the setting `key`, using the configured syntax version.
    pub(super) fn read(settings: &Settings, key: &str) -> Result<Self, ConfigProblem> {
        let path = settings.text(key);
        if settings.text(SYNTAX.name).trim().eq_ignore_ascii_case("V1") {
            return Ok(Self { steps: vec![path.to_owned()] });
        }
        let steps = parse(path);
        let unclosed = || ConfigProblem::new(key, format!("Unclosed backtick in field path {path}"));
        Ok(Self { steps: steps.ok_or_else(unclosed)? })
    }

    /// Returns the schema of the field.
    pub(super) fn schema<'a>(
        &self,
        schema: &'a std::sync::Arc<Schema>,
    ) -> Option<&'a std::sync::Arc<Schema>> {
        self.steps
            .iter()
            .try_fold(schema, |schema, step| Some(&schema.fields()[schema.position(step)?].schema))
    }

    /// Returns the field's value, or null if the field or one of its parents is null or missing.
    pub(super) fn value(&self, schema: Option<&Schema>, value: Value) -> Value {
        let mut at = (schema, value);
        for step in &self.steps {
            at = match at {
                (Some(schema), Value::Struct(mut values)) => match schema.position(step) {
                    Some(position) => {
                        (Some(&*schema.fields()[position].schema), values.swap_remove(position))
                    }
                    None => return Value::Null,
                },
                (_, Value::Map(entries)) => {
                    let found = entries.into_iter().find(|(key, _)| key.as_text() == Some(step));
                    (None, found.map_or(Value::Null, |(_, value)| value))
                }
                _ => return Value::Null,
            };
        }
        at.1
    }
}

fn parse(path: &str) -> Option<Vec<String>> {
    let mut steps = Vec::new();
    let mut rest = path;
    loop {
        let step_end = if let Some(quoted) = rest.strip_prefix('`') {
            let (step, after) = quoted_step(quoted)?;
            steps.push(step);
            after
        } else {
            let end = rest.find('.').unwrap_or(rest.len());
            steps.push(rest[..end].to_owned());
            &rest[end..]
        };
        match step_end.strip_prefix('.') {
            Some(next) => rest = next,
            None => return Some(steps),
        }
    }
}

/// Reads a quoted step up to its closing backtick: an unescaped one before a dot or at the end of the path.
fn quoted_step(text: &str) -> Option<(String, &str)> {
    let mut step = String::new();
    for (index, character) in text.char_indices() {
        let after = &text[index + character.len_utf8()..];
        if character == '`' && (after.is_empty() || after.starts_with('.')) {
            if step.ends_with('\\') {
                step.pop();
            } else {
                return Some((step, after));
            }
        }
        step.push(character);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_paths_split_at_dots_outside_backticks() {
        let steps = |path: &str| parse(path).map(|steps| steps.join("|"));
        assert_eq!(steps("a").as_deref(), Some("a"));
        assert_eq!(steps("a.b.c").as_deref(), Some("a|b|c"));
        assert_eq!(steps("`a.b`.c").as_deref(), Some("a.b|c"));
        assert_eq!(steps("a.`b`c.d`").as_deref(), Some("a|b`c.d"));
        assert_eq!(steps("`a\\`.b`").as_deref(), Some("a`.b"));
        assert_eq!(steps("`a.b"), None);
    }
}
