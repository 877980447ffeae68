//! Splits a script into SQL statements and shell commands.
//!
//! A statement ends at a semicolon outside quotes and comments. A shell command, such as `output json`, ends
//! at a semicolon or the end of its line.

/// The first words of shell commands. No SQL statement starts with one of them.
const COMMANDS: [&str; 9] = ["clear", "exit", "help", "history", "output", "quit", "run", "server", "spool"];

/// Opening and closing delimiters of comments and quotes.
const ENCLOSURES: [(&str, &str); 5] = [("--", "\n"), ("/*", "*/"), ("'", "'"), ("\"", "\""), ("`", "`")];

/// A part of a script, without the comments before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ScriptPart<'a> {
    /// A shell command.
    Command(&'a str),
    /// A SQL statement, including its semicolon.
    Statement(&'a str),
}

/// Returns the complete parts of `text`, and the unterminated remainder.
pub(super) fn split(text: &str) -> (Vec<ScriptPart<'_>>, &str) {
    let mut parts = Vec::new();
    let mut rest = without_blanks(text);
    while let Some((part, after)) = first(rest) {
        if part != ScriptPart::Statement(";") {
            parts.push(part);
        }
        rest = without_blanks(after);
    }
    (parts, rest)
}

/// Normalizes line ends to `\n`, and Unicode spaces outside quotes to ASCII spaces.
///
/// # Errors
/// Fails if a block comment is not closed.
pub(super) fn normalized(text: &str) -> anyhow::Result<String> {
    let text = if text.contains('\n') { text.to_owned() } else { text.replace('\r', "\n") };
    let mut result = String::with_capacity(text.len());
    let mut copied = 0;
    for (place, character) in plain(&text) {
        let rest = &text[place..];
        if rest.starts_with("/*") && !rest[2..].contains("*/") {
            anyhow::bail!("the comment that starts on line {} is not closed with */", line_of(&text, rest));
        }
        if !character.is_ascii() && (character.is_whitespace() || "\u{feff}\u{200b}".contains(character)) {
            result.extend([&text[copied..place], " "]);
            copied = place + character.len_utf8();
        }
    }
    Ok(result + &text[copied..])
}

/// Returns the number of the line in which a slice of `text` begins.
pub(super) fn line_of(text: &str, slice: &str) -> usize {
    let start = (slice.as_ptr() as usize).saturating_sub(text.as_ptr() as usize);
    text.get(..start).unwrap_or(text).matches('\n').count() + 1
}

/// Returns the words of a statement in upper case, skipping quotes and comments.
pub(super) fn words(statement: &str) -> Vec<String> {
    let plain: String = plain(statement).map(|(_, character)| character).collect();
    let words = plain.split(|character: char| !character.is_alphanumeric() && character != '_');
    words.filter(|word| !word.is_empty()).map(str::to_uppercase).collect()
}

/// Returns the rest of a statement after its first word.
pub(super) fn operand(statement: &str) -> &str {
    let statement = statement.trim().trim_end_matches(';');
    statement.split_once(char::is_whitespace).map_or("", |(_, operand)| operand.trim())
}

/// Parses `'name' = 'value'`.
pub(super) fn assignment(text: &str) -> Option<(String, String)> {
    let (place, _) = plain(text).find(|(_, character)| *character == '=')?;
    Some((unquoted(&text[..place]), unquoted(&text[place + 1..])))
}

/// Removes enclosing single quotes, if any, and unescapes the string.
pub(super) fn unquoted(text: &str) -> String {
    let text = text.trim();
    let inside = text.strip_prefix('\'').and_then(|text| text.strip_suffix('\''));
    inside.map_or_else(|| text.to_owned(), |inside| inside.replace("''", "'"))
}

/// Splits off the first part. `text` must not start with whitespace or a comment.
fn first(text: &str) -> Option<(ScriptPart<'_>, &str)> {
    let word = text.split(|character: char| !character.is_alphanumeric()).next()?;
    if COMMANDS.iter().any(|command| word.eq_ignore_ascii_case(command)) {
        let (command, after) = text.split_at(text.find(['\n', ';']).unwrap_or(text.len()));
        return Some((ScriptPart::Command(command.trim_end()), after.trim_start_matches(';')));
    }
    let (end, _) = plain(text).find(|(_, character)| *character == ';')?;
    let (statement, after) = text.split_at(end + 1);
    Some((ScriptPart::Statement(statement), after))
}

fn without_blanks(text: &str) -> &str {
    let start = plain(text).find(|(_, character)| !character.is_whitespace());
    start.map_or("", |(start, _)| &text[start..])
}

/// Returns the characters of `text` with their byte offsets. A comment yields one space, and a quoted section
/// its opening quote.
fn plain(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut next = 0;
    std::iter::from_fn(move || {
        let place = next;
        let rest = &text[next..];
        let first = rest.chars().next()?;
        let enclosed = enclosed_length(rest);
        next += enclosed.unwrap_or(first.len_utf8());
        let is_comment = enclosed.is_some() && "-/".contains(first);
        Some((place, if is_comment { ' ' } else { first }))
    })
}

/// Returns the length of the comment or quoted section at the start of `text`. An unclosed one extends to the
/// end.
fn enclosed_length(text: &str) -> Option<usize> {
    let (open, close) = ENCLOSURES.into_iter().find(|(open, _)| text.starts_with(open))?;
    let inside = &text[open.len()..];
    Some(inside.find(close).map_or(text.len(), |end| open.len() + end + close.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn semicolons_in_quotes_and_comments_do_not_end_a_statement() {
        let text =
            "-- one;\nSELECT ';', 'it''s;' /* ; */ FROM `a;b`; \n\nSHOW \"x;\" -- ;\n STREAMS;SELECT 1";
        let expected = [
            ScriptPart::Statement("SELECT ';', 'it''s;' /* ; */ FROM `a;b`;"),
            ScriptPart::Statement("SHOW \"x;\" -- ;\n STREAMS;"),
        ];
        assert_eq!(split(text), (expected.to_vec(), "SELECT 1"));
        assert_eq!(split("SELECT 'open; SHOW STREAMS;"), (vec![], "SELECT 'open; SHOW STREAMS;"));
        assert_eq!(split(" \n-- nothing; \n /* at all"), (vec![], ""));
    }

    #[test]
    fn a_command_ends_with_its_line() {
        let text = "OUTPUT json\nSHOW STREAMS; run script 'a.sql'; exit";
        let expected = [
            ScriptPart::Command("OUTPUT json"),
            ScriptPart::Statement("SHOW STREAMS;"),
            ScriptPart::Command("run script 'a.sql'"),
            ScriptPart::Command("exit"),
        ];
        assert_eq!(split(text), (expected.to_vec(), ""));
    }

    #[test]
    fn word_splitting_skips_quotes_and_comments() {
        assert_eq!(
            words("select é_1,'emit' from a.b -- emit\nLIMIT 3;"),
            ["SELECT", "É_1", "FROM", "A", "B", "LIMIT", "3"]
        );
    }

    #[test]
    fn a_setting_is_read_without_its_quotes() {
        let read = |statement| assignment(operand(statement));
        let expected = |name: &str, value: &str| Some((name.to_owned(), value.to_owned()));
        assert_eq!(read("SET 'a=b' = 'it''s';"), expected("a=b", "it's"));
        assert_eq!(read("define x='1' ;"), expected("x", "1"));
        assert_eq!(read("SET 'a';"), None);
        assert_eq!(unquoted(operand("UNSET 'auto.offset.reset';")), "auto.offset.reset");
    }
}
