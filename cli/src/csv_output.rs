//! Writes the rows of `--output csv` and `--output csv-exact`, as Postgres's `COPY` does: NULL is an empty field, and an
//! empty string has quotes.

use std::sync::Once;

use tidemill_sql_files::copy::{CopyFormat, CopyOptions, write_row};

use crate::arguments::OutputFormat;
use crate::output;

/// Returns whether a spreadsheet would evaluate a text.
fn is_formula(text: &str) -> bool {
    text.len() > 1 && text.starts_with(['=', '+', '-', '@', '\t', '\r']) && text.parse::<f64>().is_err()
}

fn as_text(formula: &str) -> String {
    static WARNING: Once = Once::new();
    WARNING.call_once(|| {
        output::warn(&"text that a spreadsheet would evaluate starts with an apostrophe; -o csv-exact writes it unchanged");
    });
    format!("'{formula}")
}

/// Returns one row with its line end.
pub(crate) fn line(format: OutputFormat, cells: impl IntoIterator<Item = Option<String>>) -> String {
    let guarded =
        |text: String| if format == OutputFormat::Csv && is_formula(&text) { as_text(&text) } else { text };
    let cells: Vec<Option<String>> = cells.into_iter().map(|cell| cell.map(guarded)).collect();
    let mut line = Vec::new();
    write_row(
        &mut line,
        &CopyOptions { is_foreign: true, ..CopyOptions::of(CopyFormat::Csv) },
        cells.iter().map(|cell| cell.as_deref().map(str::as_bytes)),
    );
    String::from_utf8(line).expect("quotes keep the text valid")
}

pub(crate) fn header(format: OutputFormat, titles: &[impl ToString]) -> String {
    line(format, titles.iter().map(|title| Some(title.to_string())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_csv_exact_leaves_a_formula_unchanged() {
        let cells = || {
            ["=1+1", "-5.2", "-", "a,\"b\"", ""].map(|text| Some(text.to_owned())).into_iter().chain([None])
        };
        assert_eq!(line(OutputFormat::Csv, cells()), "'=1+1,-5.2,\"-\",\"a,\"\"b\"\"\",\"\",\n");
        assert_eq!(line(OutputFormat::CsvExact, cells()), "=1+1,-5.2,\"-\",\"a,\"\"b\"\"\",\"\",\n");
    }
}
