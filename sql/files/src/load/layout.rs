//! Infers from the first lines of a file whether it is JSON Lines, or else its delimiter and its header.

use std::cmp::Reverse;
use std::io::Read;

use super::LoadError;
use super::input::Text;
use super::options::LoadOptions;
use super::readings::{TYPES, readings_of};
use super::records::is_blank;
use super::survey::NULL_MARKERS;
use crate::copy::{CopyFormat, CopyOptions, Fields, RowReader};

const SAMPLE_BYTES: u64 = 1 << 20;
const SAMPLE_ROWS: usize = 1_000;
/// The header is among this many first rows.
const MAX_TITLE_ROWS: usize = 20;
/// Of two that fit equally well, the earlier is taken, because commas occur in values most often.
const DELIMITERS: [u8; 4] = *b"\t;|,";

pub(super) enum Layout {
    JsonLines,
    Delimited(DelimitedLayout),
}

pub(super) struct DelimitedLayout {
    pub(super) options: CopyOptions,
    /// The title of each column. They are empty if the file has no header.
    pub(super) titles: Vec<String>,
    /// The line of the header, or else that of the first row.
    pub(super) start_line: u64,
    pub(super) has_header: bool,
    /// Whether every field has quotes, so that they do not tell text from NULL.
    pub(super) quotes_all: bool,
    /// Whether text above `start_line` was skipped without an option that says so.
    pub(super) has_preamble: bool,
}

struct SampleRow {
    line: u64,
    fields: Fields,
}

impl SampleRow {
    fn cell(&self, index: usize) -> &[u8] {
        self.fields.get(index).unwrap_or_default().trim_ascii()
    }

    fn filled_count(&self) -> usize {
        (0..self.fields.len()).filter(|index| !self.cell(*index).is_empty()).count()
    }

    fn is_typed(&self, index: usize) -> bool {
        readings_of(self.cell(index)) & TYPES != 0
    }

    fn is_missing(&self, index: usize) -> bool {
        self.cell(index).is_empty() || NULL_MARKERS.iter().any(|marker| marker.as_bytes() == self.cell(index))
    }
}

/// The first rows as one delimiter splits them.
struct Sample {
    options: CopyOptions,
    rows: Vec<SampleRow>,
}

impl Sample {
    fn of(text: &[u8], delimiter: u8, skipped_lines: u64) -> Self {
        let first_line = text
            .split(|byte| b"\r\n".contains(byte))
            .skip(skipped_lines as usize)
            .find(|line| line.contains(&delimiter));
        let is_spaced =
            |line: &[u8]| line.split(|byte| *byte == delimiter).skip(1).all(|field| field.starts_with(b" "));
        let skips_spaces = first_line.is_some_and(is_spaced);
        let options =
            CopyOptions { delimiter, is_foreign: true, skips_spaces, ..CopyOptions::of(CopyFormat::Csv) };
        let mut reader = RowReader::new(text, options.clone());
        let mut rows = Vec::new();
        let mut fields = Fields::default();
        // The sample can end within a row.
        let has_rest = reader.skip_lines(skipped_lines).is_ok();
        while has_rest && rows.len() < SAMPLE_ROWS && reader.read(&mut fields).unwrap_or(false) {
            if !is_blank(&fields) {
                rows.push(SampleRow { line: reader.line(), fields: fields.clone() });
            }
        }
        Self { options, rows }
    }

    fn count_of_width(&self, width: usize) -> usize {
        self.rows.iter().filter(|row| row.fields.len() == width).count()
    }

    /// Returns the most frequent number of fields; of two, that which occurs first.
    fn width(&self) -> usize {
        let widths = self.rows.iter().take(2 * MAX_TITLE_ROWS).map(|row| row.fields.len());
        widths.min_by_key(|width| Reverse(self.count_of_width(*width))).unwrap_or(0)
    }

    /// Rates the delimiter by the rows that have the same number of fields, and then by that number.
    fn score(&self) -> [usize; 2] {
        let width = self.width().max(self.rows.first().map_or(0, |first| first.fields.len()));
        if width > 1 { [self.count_of_width(width), width] } else { [0, 0] }
    }

    /// A row is a header if it has text above a column of numbers or dates. If no column is such, it is a header unless
    /// it has a number or date itself, or a value that its column repeats.
    fn is_header(&self, position: usize) -> bool {
        let row = &self.rows[position];
        let below = &self.rows[position + 1..];
        let is_typed_column = |index: usize| {
            let present = below.iter().filter(|row| !row.is_missing(index));
            2 * present.clone().filter(|row| row.is_typed(index)).count() > present.count()
        };
        let is_repeated = |index: usize| {
            10 * below.iter().filter(|other| other.cell(index) == row.cell(index)).count() > below.len()
        };
        let mut filled = (0..row.fields.len()).filter(|index| !row.is_missing(*index));
        filled.clone().any(|index| !row.is_typed(index) && is_typed_column(index))
            || !filled.any(|index| row.is_typed(index) || is_repeated(index))
    }

    /// Returns the number of rows above the header: those of another width, and those that are mostly empty and are
    /// followed by a fuller header.
    fn preamble_length(&self) -> usize {
        let width = self.width();
        let first = &self.rows[0];
        let is_full = |row: &SampleRow| row.fields.len() == width && 2 * row.filled_count() > width;
        let has_only_text = |row: &SampleRow| !(0..width).any(|index| row.is_typed(index));
        let header = self.rows.iter().take(MAX_TITLE_ROWS).position(is_full);
        let header =
            header.filter(|position| has_only_text(&self.rows[*position]) && self.is_header(*position));
        header.filter(|_| first.fields.len() <= width).unwrap_or(0)
    }
}

/// Reads the line `sep=;`, with which a file tells Excel its delimiter.
fn declared_delimiter(text: &[u8]) -> Option<u8> {
    match text.strip_prefix(b"\"").unwrap_or(text).strip_prefix(b"sep=")? {
        [delimiter, b'\r' | b'\n' | b'"', ..] => Some(*delimiter),
        _ => None,
    }
}

impl Layout {
    pub(super) fn of(input: Text<'_>, options: &LoadOptions) -> Result<Self, LoadError> {
        let mut text = Vec::new();
        input.take(SAMPLE_BYTES).read_to_end(&mut text).map_err(LoadError::Input)?;
        let starts_with = |symbols: &[u8], text: &[u8]| {
            text.trim_ascii_start().first().is_some_and(|first| symbols.contains(first))
        };
        let is_json = match text.trim_ascii_start() {
            [b'{', rest @ ..] => starts_with(b"\"}", rest),
            [b'[', rest @ ..] => starts_with(b"{]", rest),
            [b'`', b'`', b'`', ..] => {
                return Err(LoadError::OtherFormat("Markdown, with a code fence in its first line"));
            }
            _ => false,
        };
        if is_json && options.delimiter.is_none() {
            return Ok(Self::JsonLines);
        }
        DelimitedLayout::of(&text, options).map(Self::Delimited)
    }
}

impl DelimitedLayout {
    fn of(text: &[u8], options: &LoadOptions) -> Result<Self, LoadError> {
        let declared = declared_delimiter(text);
        let skipped_lines = options.skipped_lines.unwrap_or(declared.is_some().into());
        let delimiters =
            options.delimiter.or(declared).map_or(DELIMITERS.to_vec(), |delimiter| vec![delimiter]);
        let samples = delimiters.into_iter().map(|delimiter| Sample::of(text, delimiter, skipped_lines));
        let sample = samples.min_by_key(|sample| Reverse(sample.score())).expect("there is a delimiter");
        let Some(first) = sample.rows.first() else {
            let mut reader = RowReader::new(text, sample.options);
            return Err(reader
                .read(&mut Fields::default())
                .map_or_else(|cause| LoadError::Malformed { line: 1, cause }, |_| LoadError::Empty));
        };
        let is_stated = options.skipped_lines.is_some() || options.has_header == Some(false);
        let position = if is_stated { 0 } else { sample.preamble_length() };
        let start = &sample.rows[position];
        let width = sample.width();
        let has_extra_values =
            |row: &SampleRow| (start.fields.len()..row.fields.len()).any(|index| !row.cell(index).is_empty());
        if !is_stated
            && 2 * sample.rows.iter().filter(|row| has_extra_values(row)).count() > sample.rows.len()
        {
            return Err(LoadError::UnclearStart {
                line: first.line,
                found: first.fields.len(),
                expected: width,
            });
        }
        let has_header = options.has_header.unwrap_or_else(|| sample.is_header(position));
        let title = |index: usize| {
            if has_header { String::from_utf8_lossy(start.cell(index)).into_owned() } else { String::new() }
        };
        let is_quoted = |row: &SampleRow| (0..row.fields.len()).all(|index| row.fields.is_quoted(index));
        Ok(Self {
            titles: (0..start.fields.len()).map(title).collect(),
            start_line: start.line,
            has_header,
            quotes_all: sample.rows[position..].iter().all(is_quoted),
            has_preamble: position > 0,
            options: sample.options.clone(),
        })
    }
}
