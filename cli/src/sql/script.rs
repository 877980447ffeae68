//! Splits a text into what a shell carries out one after the other.
//!
//! A statement ends with a semicolon that is in no quotes and no comment; a command for the shell itself, such as `output json`, with
//! its line.

/// What commands begin with, and no statement.
const COMMANDS: [&str; 9] = ["clear", "exit", "help", "history", "output", "quit", "run", "server", "spool"];

/// What comments and quotes begin and end with.
const ENCLOSURES: [(&str, &str); 5] = [("--", "\n"), ("/*", "*/"), ("'", "'"), ("\"", "\""), ("`", "`")];

/// A part of a script, without the comments before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part<'a> {
    /// For the shell.
    Command(&'a str),
    /// For a server, with its semicolon.
    Statement(&'a str),
}

/// Returns the parts of a text, and what has no end yet.
pub(super) fn split(text: &str) -> (Vec<Part<'_>>, &str) {
    let mut parts = Vec::new();
    let mut rest = without_blanks(text);
    while let Some((part, after)) = first(rest) {
        parts.extend((part != Part::Statement(";")).then_some(part));
        rest = without_blanks(after);
    }
    (parts, rest)
}

/// Returns a script with `\n` for its line ends, and with ordinary spaces outside quotes.
///
/// # Errors
/// If a comment is not closed.
pub(super) fn normalized(text: &str) -> anyhow::Result<String> {
    let text = if text.contains('\n') { text.to_owned() } else { text.replace('\r', "\n") };
    let (mut result, mut copied) = (String::with_capacity(text.len()), 0);
    for (place, character) in plain(&text) {
        let rest = &text[place..];
        if rest.starts_with("/*") && !rest[2..].contains("*/") {
            anyhow::bail!("the comment that begins in line {} is not closed with */", line_of(&text, rest));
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

/// Returns the words of a statement in upper case, but for those in quotes and comments.
pub(super) fn words(statement: &str) -> Vec<String> {
    let plain: String = plain(statement).map(|(_, character)| character).collect();
    let words = plain.split(|character: char| !character.is_alphanumeric() && character != '_');
    words.filter(|word| !word.is_empty()).map(str::to_uppercase).collect()
}

/// Returns what follows the first word of a statement.
pub(super) fn operand(statement: &str) -> &str {
    let statement = statement.trim().trim_end_matches(';');
    statement.split_once(char::is_whitespace).map_or("", |(_, operand)| operand.trim())
}

/// Reads `'name' = 'value'`.
pub(super) fn assignment(text: &str) -> Option<(String, String)> {
    let (place, _) = plain(text).find(|(_, character)| *character == '=')?;
    Some((unquoted(&text[..place]), unquoted(&text[place + 1..])))
}

/// Returns a text without the quotes that it may have.
pub(super) fn unquoted(text: &str) -> String {
    let text = text.trim();
    let inside = text.strip_prefix('\'').and_then(|text| text.strip_suffix('\''));
    inside.map_or_else(|| text.to_owned(), |inside| inside.replace("''", "'"))
}

/// Returns the first part of a text that begins with it, and what follows.
fn first(text: &str) -> Option<(Part<'_>, &str)> {
    let word = text.split(|character: char| !character.is_alphanumeric()).next()?;
    if COMMANDS.iter().any(|command| word.eq_ignore_ascii_case(command)) {
        let (command, after) = text.split_at(text.find(['\n', ';']).unwrap_or(text.len()));
        return Some((Part::Command(command.trim_end()), after.trim_start_matches(';')));
    }
    let (end, _) = plain(text).find(|(_, character)| *character == ';')?;
    let (statement, after) = text.split_at(end + 1);
    Some((Part::Statement(statement), after))
}

fn without_blanks(text: &str) -> &str {
    let start = plain(text).find(|(_, character)| !character.is_whitespace());
    start.map_or("", |(start, _)| &text[start..])
}

/// Returns the characters of a text with their places. A comment counts as a space, what is in quotes as its first quote.
fn plain(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut next = 0;
    std::iter::from_fn(move || {
        let (place, rest) = (next, &text[next..]);
        let first = rest.chars().next()?;
        let enclosed = enclosed_length(rest);
        next += enclosed.unwrap_or(first.len_utf8());
        let is_comment = enclosed.is_some() && "-/".contains(first);
        Some((place, if is_comment { ' ' } else { first }))
    })
}

/// Returns the length of the comment or the quotes that a text begins with. Without their end they go on to that of the text.
fn enclosed_length(text: &str) -> Option<usize> {
    let (open, close) = ENCLOSURES.into_iter().find(|(open, _)| text.starts_with(open))?;
    let inside = &text[open.len()..];
    Some(inside.find(close).map_or(text.len(), |end| open.len() + end + close.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_ends_at_a_semicolon_that_means_it() {
        let text =
            "-- one;\nSELECT ';', 'it''s;' /* ; */ FROM `a;b`; \n\nSHOW \"x;\" -- ;\n STREAMS;SELECT 1";
        let expected = [
            Part::Statement("SELECT ';', 'it''s;' /* ; */ FROM `a;b`;"),
            Part::Statement("SHOW \"x;\" -- ;\n STREAMS;"),
        ];
        assert_eq!(split(text), (expected.to_vec(), "SELECT 1"));
        assert_eq!(split("SELECT 'open; SHOW STREAMS;"), (vec![], "SELECT 'open; SHOW STREAMS;"));
        assert_eq!(split(" \n-- nothing; \n /* at all"), (vec![], ""));
    }

    #[test]
    fn a_command_ends_with_its_line() {
        let text = "OUTPUT json\nSHOW STREAMS; run script 'a.sql'; exit";
        let expected = [
            Part::Command("OUTPUT json"),
            Part::Statement("SHOW STREAMS;"),
            Part::Command("run script 'a.sql'"),
            Part::Command("exit"),
        ];
        assert_eq!(split(text), (expected.to_vec(), ""));
    }

    #[test]
    fn words_are_those_outside_of_quotes_and_comments() {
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
