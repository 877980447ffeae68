//! Prints rows as a table, JSON, JSON lines or CSV, and formats numbers, warnings and errors.

use std::fmt::Display;
use std::io::{self, Write};

use comfy_table::{ContentArrangement, Table, presets};
use serde::Serialize;

use crate::arguments::OutputFormat;
use crate::{csv_output, hint};

/// A row of tabular output.
pub(crate) trait Row: Serialize {
    /// The column titles.
    const TITLES: &'static [&'static str];

    /// Returns one cell per title.
    fn cells(&self) -> Vec<String>;
}

/// Prints `rows` to stdout in `format`.
pub(crate) fn print<R: Row>(rows: &[R], format: OutputFormat) -> anyhow::Result<()> {
    let text = match format {
        OutputFormat::Table | OutputFormat::Csv | OutputFormat::CsvExact => listing(rows, format),
        OutputFormat::Json => format!("{}\n", serde_json::to_string_pretty(rows)?),
        OutputFormat::Jsonl => {
            let lines: Result<Vec<String>, _> = rows.iter().map(serde_json::to_string).collect();
            lines?.into_iter().map(|line| line + "\n").collect()
        }
    };
    write(&text)
}

/// Writes to stdout. A closed pipe (`| head`) exits the process with code 0.
pub(crate) fn write(text: &(impl AsRef<[u8]> + ?Sized)) -> anyhow::Result<()> {
    match io::stdout().write_all(text.as_ref()).and_then(|()| io::stdout().flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => std::process::exit(0),
        result => Ok(result?),
    }
}

/// Formats rows as CSV if `format` says so, and otherwise as a table.
pub(crate) fn listing<R: Row>(rows: &[R], format: OutputFormat) -> String {
    if !matches!(format, OutputFormat::Csv | OutputFormat::CsvExact) {
        return table(rows);
    }
    let lines = rows.iter().map(|row| csv_output::line(format, row.cells().into_iter().map(Some)));
    csv_output::header(format, R::TITLES) + &lines.collect::<String>()
}

pub(crate) fn table<R: Row>(rows: &[R]) -> String {
    aligned(R::TITLES, rows.iter().map(R::cells))
}

/// Formats rows as aligned columns under `titles`.
pub(crate) fn aligned<T: Display>(titles: &[T], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(titles);
    rows.into_iter().for_each(|row| {
        table.add_row(row);
    });
    let lines =
        table.lines().map(|line| line.trim_end().strip_prefix(' ').unwrap_or_default().to_owned() + "\n");
    lines.collect()
}

/// Escapes control characters, so that data cannot inject terminal escape sequences.
pub(crate) fn printable(text: &str) -> String {
    let spelled = |character: char| match character {
        '\t' => "\t".to_owned(),
        character if character.is_control() => character.escape_default().to_string(),
        character => character.to_string(),
    };
    text.chars().map(spelled).collect()
}

/// Formats a value, or `-` for `None`.
pub(crate) fn or_dash<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Formats a number with commas as thousands separators.
pub(crate) fn thousands(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Formats a count and its noun, which gets a plural `s` unless the count is 1.
pub(crate) fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", thousands(number), if number == 1 { "" } else { "s" })
}

/// Splits the per-item results of an admin call into successes and error messages.
pub(crate) fn split_results<K, T, E: Into<anyhow::Error>>(
    results: Vec<(K, Result<T, E>)>,
) -> (Vec<(K, T)>, Vec<String>) {
    let mut done = Vec::new();
    let mut failed = Vec::new();
    for (key, result) in results {
        match result {
            Ok(value) => done.push((key, value)),
            Err(error) => failed.push(error_line(&error.into())),
        }
    }
    (done, failed)
}

/// Fails with all messages in `failed`, unless it is empty.
pub(crate) fn ensure_no_failures(failed: &[String]) -> anyhow::Result<()> {
    if failed.is_empty() { Ok(()) } else { Err(anyhow::anyhow!(failed.join("; "))) }
}

/// Formats an error and its causes on one line.
pub(crate) fn error_line(error: &anyhow::Error) -> String {
    let mut parts: Vec<String> = Vec::new();
    for cause in error.chain().map(ToString::to_string) {
        // Some errors end with their cause's text.
        if parts.last().is_none_or(|last| !last.ends_with(&cause)) {
            parts.push(cause);
        }
    }
    parts.join(": ")
}

/// Prints a warning to stderr.
pub(crate) fn warn(warning: &impl Display) {
    eprintln!("warning: {}", printable(&warning.to_string()));
}

/// Prints an error and its hint, if any, to stderr.
pub(crate) fn print_error(error: &anyhow::Error) {
    let line = error_line(error);
    eprintln!("error: {line}");
    if let Some(hint) = hint::for_error(error) {
        eprintln!("hint: {hint}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Serialize)]
    struct Pair(&'static str, u32);

    impl Row for Pair {
        const TITLES: &'static [&'static str] = &["NAME", "COUNT"];

        fn cells(&self) -> Vec<String> {
            vec![self.0.to_owned(), self.1.to_string()]
        }
    }

    #[test]
    fn columns_line_up_under_their_titles() {
        assert_eq!(table(&[Pair("a", 1), Pair("longer", 22)]), "NAME    COUNT\na       1\nlonger  22\n");
        assert_eq!(table::<Pair>(&[]), "NAME  COUNT\n");
    }

    #[test]
    fn an_empty_cell_keeps_its_column() {
        assert_eq!(table(&[Pair("", 1)]), "NAME  COUNT\n      1\n");
    }

    #[test]
    fn control_characters_are_spelled_out() {
        assert_eq!(printable("a\u{1b}[2Jé\n\tb"), "a\\u{1b}[2Jé\\n\tb");
    }

    #[test]
    fn thousands_are_separated() {
        let written = [0, 999, 1_000, 27_004, 1_336_776].map(thousands);
        assert_eq!(written, ["0", "999", "1,000", "27,004", "1,336,776"]);
        assert_eq!(counted(1, "record"), "1 record");
        assert_eq!(counted(0, "record"), "0 records");
    }

    #[test]
    fn repeated_error_causes_are_printed_once() {
        let error = anyhow::anyhow!("no route").context("cannot connect").context("cannot connect");
        assert_eq!(error_line(&error), "cannot connect: no route");
    }
}
