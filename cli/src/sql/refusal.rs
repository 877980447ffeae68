//! Formats a server's error for a statement, with a caret under the position that it reports:
//!
//! ```text
//! Line: 1, Col: 8: SELECT column 'PRICE' cannot be resolved.
//! Statement: SELECT price FROM orders;
//!                   ^
//! ```

const LABEL: &str = "Statement: ";
/// Tidemill servers append this marker and the reason why the statement also failed as a batch query.
const BATCH_MARKER: &str = "\nAs a batch query: ";

/// Returns a server's message with the line of the statement that it refers to.
pub(super) fn explain(statement: &str, message: &str) -> String {
    // Tidemill servers draw the caret themselves for syntax errors.
    if message.lines().last().is_some_and(|line| line.trim_start().starts_with('^')) {
        return message.to_owned();
    }
    let (said, after) = message.split_once(&format!("\n{LABEL}")).unwrap_or((message, ""));
    let (number, column) = place(said).unwrap_or((1, 0));
    let line = statement.lines().nth(number.saturating_sub(1)).unwrap_or_default();
    let mut text = format!("{}\n{LABEL}{}", said.trim_end(), line.replace('\t', " "));
    if column > 0 {
        text += &format!("\n{:>width$}", '^', width = LABEL.len() + column);
    }
    if let Some((_, reason)) = after.split_once(BATCH_MARKER) {
        text += &format!("{BATCH_MARKER}{reason}");
    }
    text
}

/// Adds the file name and line number to the error of a statement that starts on `first_line`.
pub(super) fn in_file(error: anyhow::Error, file: &str, first_line: usize) -> anyhow::Error {
    let line = place(&error.to_string()).map_or(first_line, |(line, _)| first_line + line.saturating_sub(1));
    error.context(format!("{file}:{line}"))
}

/// Finds a position of the form `line 1:8` or `Line: 1, Col: 8`. Lines and columns count from 1.
fn place(message: &str) -> Option<(usize, usize)> {
    [("line ", ":"), ("Line: ", ", Col: ")].into_iter().find_map(|(before, between)| {
        let (_, after) = message.split_once(before)?;
        let (line, after) = number(after)?;
        let (column, _) = number(after.strip_prefix(between)?)?;
        Some((line, column))
    })
}

fn number(text: &str) -> Option<(usize, &str)> {
    let end = text.find(|character: char| !character.is_ascii_digit()).unwrap_or(text.len());
    Some((text[..end].parse().ok()?, &text[end..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const STATEMENT: &str = "SELECT id,\n\tprice FROM orders;";

    #[test]
    fn the_caret_marks_the_line_and_column_of_the_error() {
        let expected = "cannot be resolved.\nStatement:  price FROM orders;\n            ^";
        for place in ["Line: 2, Col: 2: ", "line 2:2: "] {
            let message = format!("{place}cannot be resolved.\nStatement: SELECT id,\n\tprice FROM orders;");
            assert_eq!(explain(STATEMENT, &message), format!("{place}{expected}"));
        }
    }

    #[test]
    fn an_error_without_a_position_shows_the_first_line_of_the_statement() {
        assert_eq!(explain(STATEMENT, "Too many queries."), "Too many queries.\nStatement: SELECT id,");
    }

    #[test]
    fn the_batch_query_error_follows_the_caret() {
        let message = format!("Line: 1, Col: 8: no.\n{LABEL}{STATEMENT}{BATCH_MARKER}unknown column PRICE");
        let expected =
            "no.\nStatement: SELECT id,\n                  ^\nAs a batch query: unknown column PRICE";
        assert!(explain(STATEMENT, &message).ends_with(expected), "{}", explain(STATEMENT, &message));
    }

    #[test]
    fn an_existing_caret_is_kept() {
        let message = "line 1:8: Syntax Error\nStatement: SELECT;\n                 ^ expected FROM";
        assert_eq!(explain("SELECT;", message), message);
    }
}
