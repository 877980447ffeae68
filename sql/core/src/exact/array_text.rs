//! The text form of arrays, `{1,NULL,"a b"}`, and of records, `(1,,"a b")`.

use super::ValueError;

/// Formats elements, of which `None` is NULL. Nested arrays need no quotes.
pub(super) fn array_text(elements: impl Iterator<Item = Option<String>>, are_arrays: bool) -> String {
    let element = |text: Option<String>| {
        let Some(text) = text else { return "NULL".to_owned() };
        let is_special = |symbol: char| "{},\"\\\x0B".contains(symbol) || symbol.is_ascii_whitespace();
        let needs_quotes = text.is_empty() || text.eq_ignore_ascii_case("NULL") || text.contains(is_special);
        if needs_quotes && !are_arrays {
            format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
        } else {
            text
        }
    };
    format!("{{{}}}", elements.map(element).collect::<Vec<_>>().join(","))
}

pub(super) fn record_text(fields: impl Iterator<Item = Option<String>>) -> String {
    let field = |text: String| {
        let is_special = |symbol: char| "(),\"\\\x0B".contains(symbol) || symbol.is_ascii_whitespace();
        let needs_quotes = text.is_empty() || text.contains(is_special);
        if needs_quotes { format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\"\"")) } else { text }
    };
    format!("({})", fields.map(|text| text.map(field).unwrap_or_default()).collect::<Vec<_>>().join(","))
}

/// An element that is being read.
#[derive(Default)]
struct Element {
    text: String,
    /// The length without the white space that follows the element.
    length: usize,
    has_quotes: bool,
    has_escape: bool,
}

impl Element {
    fn push(&mut self, symbol: char) {
        self.text.push(symbol);
        self.length = self.text.len();
    }

    /// Returns `None` if the element is missing, and `Some(None)` for NULL.
    fn finish(mut self) -> Option<Option<String>> {
        self.text.truncate(self.length);
        let is_literal = self.has_quotes || self.has_escape;
        let is_null = !is_literal && self.text.eq_ignore_ascii_case("NULL");
        (is_literal || self.length > 0).then(|| (!is_null).then_some(self.text))
    }
}

/// Splits an array of one dimension into its elements.
pub(super) fn array_elements(text: &str) -> Result<Vec<Option<String>>, ValueError> {
    let invalid = || ValueError::syntax("array", text);
    let unsupported =
        || ValueError::undefined("arrays with several dimensions or explicit bounds are not supported");
    if text.trim_ascii().starts_with('[') {
        return Err(unsupported());
    }
    let inner =
        text.trim_ascii().strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).ok_or_else(invalid)?;
    let mut elements = Vec::new();
    if inner.trim_ascii().is_empty() {
        return Ok(elements);
    }
    let mut element = Element::default();
    let mut is_in_quotes = false;
    let mut symbols = inner.chars();
    while let Some(symbol) = symbols.next() {
        match symbol {
            '"' if is_in_quotes => is_in_quotes = false,
            '\\' if is_in_quotes || !element.has_quotes => {
                element.push(symbols.next().ok_or_else(invalid)?);
                element.has_escape = true;
            }
            _ if is_in_quotes => element.push(symbol),
            ',' => elements.push(std::mem::take(&mut element).finish().ok_or_else(invalid)?),
            '{' => return Err(unsupported()),
            _ if symbol.is_ascii_whitespace() && element.length > 0 => element.text.push(symbol),
            _ if symbol.is_ascii_whitespace() => {}
            '"' if element.length == 0 && !element.has_quotes => {
                is_in_quotes = true;
                element.has_quotes = true;
            }
            _ if element.has_quotes || "\"}".contains(symbol) => return Err(invalid()),
            _ => element.push(symbol),
        }
    }
    elements.push(element.finish().filter(|_| !is_in_quotes).ok_or_else(invalid)?);
    Ok(elements)
}
