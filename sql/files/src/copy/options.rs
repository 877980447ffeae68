//! The options of a `COPY` format.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyFormat {
    Text,
    Csv,
    Binary,
}

/// Whether the first row has the names of the columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Header {
    Absent,
    Present,
    /// The names in an input must be those of the columns.
    Match,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyOptions {
    pub format: CopyFormat,
    pub delimiter: u8,
    /// The text of NULL. In CSV, the same text in quotes is a string.
    pub null: String,
    pub header: Header,
    pub quote: u8,
    /// It precedes a quote within quotes.
    pub escape: u8,
    /// Whether CSV has all values in quotes, except NULL.
    pub quotes_all: bool,
    /// Whether CSV is a file of another program: a quote counts only at the start of a field, `\.` is data, and text that
    /// is one of [`NULL_MARKERS`](super::NULL_MARKERS) is written in quotes.
    pub is_foreign: bool,
    /// Whether the spaces at the start of a CSV field are no part of it.
    pub skips_spaces: bool,
    /// Whether a quote is an ordinary character in an input.
    pub ignores_quotes: bool,
}

impl CopyOptions {
    /// Returns Postgres's defaults for a format.
    #[must_use]
    pub fn of(format: CopyFormat) -> Self {
        let is_csv = format == CopyFormat::Csv;
        Self {
            format,
            delimiter: if is_csv { b',' } else { b'\t' },
            null: if is_csv { "" } else { "\\N" }.to_owned(),
            header: Header::Absent,
            quote: b'"',
            escape: b'"',
            quotes_all: false,
            is_foreign: false,
            skips_spaces: false,
            ignores_quotes: false,
        }
    }
}

impl Default for CopyOptions {
    fn default() -> Self {
        Self::of(CopyFormat::Text)
    }
}
