//! The mappers, joiners and aggregators that the case topologies apply to string keys and values.

use tidemill_streams::Windowed;

/// Java's string, which may be null.
pub(super) type Text = Option<String>;

/// Converts a value to a nullable string.
pub(super) trait AsText {
    /// Returns the text.
    fn text(&self) -> Text;
}

impl AsText for String {
    fn text(&self) -> Text {
        Some(self.clone())
    }
}

impl AsText for i64 {
    fn text(&self) -> Text {
        Some(self.to_string())
    }
}

impl<T: AsText> AsText for Option<T> {
    fn text(&self) -> Text {
        self.as_ref().and_then(T::text)
    }
}

impl<T: AsText> AsText for &T {
    fn text(&self) -> Text {
        T::text(self)
    }
}

/// As `key@start/end`.
impl<K: AsText> AsText for Windowed<K> {
    fn text(&self) -> Text {
        Some(format!("{}@{}/{}", printed(&self.key), self.window.start_ms, self.window.end_ms))
    }
}

/// Formats a value as Java's string concatenation does.
fn printed(value: impl AsText) -> String {
    value.text().unwrap_or_else(|| "null".to_owned())
}

/// Returns whether the last character is an even digit.
pub(super) fn even(value: impl AsText) -> bool {
    value.text().is_some_and(|text| text.ends_with(['0', '2', '4', '6', '8']))
}

/// Returns the first character, but null for a dash.
pub(super) fn letter(value: impl AsText) -> Text {
    let text = value.text()?;
    let first = text.chars().next()?;
    (first != '-').then(|| first.to_string())
}

/// Returns the characters, each as text of its own.
pub(super) fn characters(value: impl AsText) -> Vec<Text> {
    let text = value.text().unwrap_or_default();
    text.chars().map(|character| Some(character.to_string())).collect()
}

/// Returns `<value>`.
pub(super) fn wrap(value: impl AsText) -> String {
    format!("<{}>", printed(value))
}

/// Returns `(left+right)`: the joiner.
pub(super) fn pair(left: impl AsText, right: impl AsText) -> String {
    format!("({}+{})", printed(left), printed(right))
}

/// Returns `aggregate,value`, but null for a value that ends with `!`: aggregator, adder and reducer.
pub(super) fn add(aggregate: impl AsText, value: impl AsText) -> Text {
    let value = printed(value);
    (!value.ends_with('!')).then(|| format!("{},{value}", printed(aggregate)))
}

/// Returns `aggregate-value`: the subtractor.
pub(super) fn subtract(aggregate: impl AsText, value: impl AsText) -> Text {
    Some(format!("{}-{}", printed(aggregate), printed(value)))
}

/// Returns `one|other`: the merger of sessions.
pub(super) fn merge(one: impl AsText, other: impl AsText) -> Text {
    Some(format!("{}|{}", printed(one), printed(other)))
}

/// Returns the empty text: the initializer.
pub(super) fn empty() -> Text {
    Some(String::new())
}
