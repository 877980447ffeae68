//! Infers from the first lines of a file whether it is JSON Lines, or else its delimiter and its header.

use std::cmp::Reverse;
use std::io::Read;
use std::ops::RangeInclusive;

use super::LoadError;
use super::input::Text;
use super::options::LoadOptions;
use super::readings::{TYPES, readings_of};
use super::records::is_blank;
use crate::copy::{CopyFormat, CopyOptions, Fields, RowReader, is_null_marker};

const SAMPLE_BYTES: u64 = 1 << 20;
const SAMPLE_ROWS: usize = 1_000;
/// The header is among this many first rows.
const MAX_TITLE_ROWS: usize = 20;
/// The years that can be titles, and the distances between two of them.
const YEARS: RangeInclusive<i32> = 1700..=2200;
const YEAR_STEPS: RangeInclusive<i32> = 1..=10;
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
    /// Whether only its years mark the header as one.
    pub(super) has_header_of_years: bool,
    /// Whether every field has quotes, so that they do not tell text from NULL.
    pub(super) quotes_all: bool,
    /// Whether text above `start_line` was skipped without an option that says so.
    pub(super) has_preamble: bool,
    /// Whether the last fields of a row may be missing.
    pub(super) fills_rows: bool,
    /// Whether it has one column, and the same number of spaces in each line.
    pub(super) looks_space_separated: bool,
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
        self.cell(index).is_empty() || is_null_marker(self.cell(index))
    }

    fn is_text(&self, index: usize) -> bool {
        !self.is_missing(index) && !self.is_typed(index)
    }

    fn has_quoted_field(&self) -> bool {
        self.fields.has_text_after_quote || (0..self.fields.len()).any(|index| self.fields.is_quoted(index))
    }

    fn is_comment(&self) -> bool {
        self.fields.len() == 1 && self.cell(0).starts_with(b"#")
    }

    fn cells(&self) -> impl Iterator<Item = &[u8]> {
        (0..self.fields.len()).map(|index| self.cell(index))
    }

    /// Returns whether its numbers are several years that ascend in equal steps, as the titles of a time series do.
    fn has_years(&self) -> bool {
        let year =
            |cell: &[u8]| str::from_utf8(cell).ok()?.parse::<i32>().ok().filter(|year| YEARS.contains(year));
        let numbers = self.cells().filter(|cell| readings_of(cell) & TYPES != 0);
        let Some(years) = numbers.map(year).collect::<Option<Vec<i32>>>() else { return false };
        let mut steps = years.windows(2).map(|pair| pair[1] - pair[0]);
        steps.next().is_some_and(|first| YEAR_STEPS.contains(&first) && steps.all(|step| step == first))
    }
}

/// The first rows as one delimiter splits them.
struct Sample {
    options: CopyOptions,
    rows: Vec<SampleRow>,
}

impl Sample {
    fn of(text: &[u8], delimiter: u8, skipped_lines: u64, ignores_quotes: bool) -> Self {
        let first_line = text
            .split(|byte| b"\r\n".contains(byte))
            .skip(skipped_lines as usize)
            .find(|line| line.contains(&delimiter));
        let is_spaced =
            |line: &[u8]| line.split(|byte| *byte == delimiter).skip(1).all(|field| field.starts_with(b" "));
        let skips_spaces = first_line.is_some_and(is_spaced);
        let options = CopyOptions {
            delimiter,
            is_foreign: true,
            skips_spaces,
            ignores_quotes,
            ..CopyOptions::of(CopyFormat::Csv)
        };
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
        // Most programs write TSV without quotes, so that a value can start with one.
        let quoted_count = rows.iter().filter(|row| row.has_quoted_field()).count();
        let continued_count = rows.iter().filter(|row| row.fields.has_text_after_quote).count();
        if delimiter == b'\t' && 2 * continued_count > quoted_count {
            return Self::of(text, delimiter, skipped_lines, true);
        }
        Self { options, rows }
    }

    fn count_of_width(&self, width: usize) -> usize {
        self.rows.iter().filter(|row| row.fields.len() == width).count()
    }

    /// Returns the most frequent number of fields; of two, that which occurs first.
    fn width(&self) -> usize {
        let widths = self
            .rows
            .iter()
            .filter(|row| !row.is_comment())
            .take(2 * MAX_TITLE_ROWS)
            .map(|row| row.fields.len());
        widths.min_by_key(|width| Reverse(self.count_of_width(*width))).unwrap_or(1)
    }

    /// Rates the delimiter by the rows that have its usual number of fields or that of the first row, then by the usual number,
    /// and then by the fields that are numbers or dates.
    fn score(&self) -> [usize; 3] {
        let width = self.width();
        let first_width = self.rows.first().map_or(0, |first| first.fields.len());
        let fitting = self
            .rows
            .iter()
            .filter(|row| row.fields.len() > 1 && [width, first_width].contains(&row.fields.len()));
        let typed = self.rows.iter().flat_map(SampleRow::cells).filter(|cell| readings_of(cell) & TYPES != 0);
        if width.max(first_width) > 1 { [fitting.count(), width, typed.count()] } else { [0; 3] }
    }

    /// Returns whether most values of a column are numbers or dates, in the rows below `position`.
    fn is_typed_column(&self, position: usize, index: usize) -> bool {
        let present = self.rows[position + 1..].iter().filter(|row| !row.is_missing(index));
        2 * present.clone().filter(|row| row.is_typed(index)).count() > present.count()
    }

    /// Returns whether a row has text above a column of numbers or dates.
    fn has_title_above_values(&self, position: usize) -> bool {
        let row = &self.rows[position];
        (0..row.fields.len()).any(|index| row.is_text(index) && self.is_typed_column(position, index))
    }

    /// Returns whether a row has years, and the next row has none.
    fn has_years_above_values(&self, position: usize) -> bool {
        self.rows[position].has_years() && self.rows.get(position + 1).is_some_and(|next| !next.has_years())
    }

    /// A row is a header if it has titles or years above values. Otherwise it is a header unless it has a number or date, or a
    /// value that its column repeats.
    fn is_header(&self, position: usize) -> bool {
        let row = &self.rows[position];
        let below = &self.rows[position + 1..];
        let is_repeated = |index: usize| {
            10 * below.iter().filter(|other| other.cell(index) == row.cell(index)).count() > below.len()
        };
        let mut filled = (0..row.fields.len()).filter(|index| !row.is_missing(*index));
        self.has_title_above_values(position)
            || self.has_years_above_values(position)
            || !filled.any(|index| row.is_typed(index) || is_repeated(index))
    }

    /// Returns the number of rows above the header. Comments in a file of several columns are such rows. Other narrow or mostly
    /// empty rows are so only if titles or years above values follow.
    fn preamble_length(&self) -> usize {
        let width = self.width();
        let is_full = |row: &SampleRow| {
            row.fields.len() == width && 2 * row.filled_count() > width && !row.is_comment()
        };
        let Some(position) = self.rows.iter().take(MAX_TITLE_ROWS).position(is_full) else { return 0 };
        let header = &self.rows[position];
        let has_titles = header.has_years() || !(0..width).any(|index| header.is_typed(index));
        let is_evident = (width > 1 && self.rows[..position].iter().all(SampleRow::is_comment))
            || self.has_title_above_values(position)
            || self.has_years_above_values(position);
        let is_found =
            has_titles && is_evident && self.is_header(position) && self.rows[0].fields.len() <= width;
        if is_found { position } else { 0 }
    }

    /// Returns whether more than a tenth of the rows, and at least two, end before the last column, and all of these look like
    /// data. A footnote and the rest of a broken line do not: they are one text, or have text in a column of numbers or dates.
    fn has_short_rows(&self, position: usize) -> bool {
        let width = self.rows[position].fields.len();
        let typed: Vec<usize> = (0..width).filter(|index| self.is_typed_column(position, *index)).collect();
        let looks_like_data = |row: &SampleRow| {
            (row.fields.len() > 1 || row.is_typed(0)) && !typed.iter().any(|index| row.is_text(*index))
        };
        let mut short =
            self.rows[position..].iter().filter(|row| row.fields.len() < width && !row.is_comment());
        let count = short.clone().count();
        count > 1 && 10 * count > self.rows.len() && short.all(looks_like_data)
    }

    fn looks_space_separated(&self) -> bool {
        let word_count =
            |row: &SampleRow| row.cell(0).split(|byte| *byte == b' ').filter(|word| !word.is_empty()).count();
        let first_count = self.rows.first().map_or(0, word_count);
        first_count > 1 && self.rows.iter().all(|row| row.fields.len() == 1 && word_count(row) == first_count)
    }
}

/// Reads the line `sep=;`, with which a file tells Excel its delimiter.
fn declared_delimiter(text: &[u8]) -> Option<u8> {
    match text.strip_prefix(b"\"").unwrap_or(text).strip_prefix(b"sep=")? {
        [b'\r' | b'\n' | b'"', ..] => None,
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
        let is_comment = |line: &&[u8]| line.starts_with(b"#") || line.starts_with(b"//");
        let comment_bytes: usize =
            text.split_inclusive(|byte| *byte == b'\n').take_while(is_comment).map(<[u8]>::len).sum();
        let is_json = match text[comment_bytes..].trim_ascii_start() {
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
        let samples = delimiters
            .into_iter()
            .map(|delimiter| Sample::of(text, delimiter, skipped_lines, options.ignores_quotes));
        let sample = samples.min_by_key(|sample| Reverse(sample.score())).expect("there is a delimiter");
        let Some(first) = sample.rows.first() else {
            let mut reader = RowReader::new(text, sample.options);
            return Err(reader
                .read(&mut Fields::default())
                .map_or_else(|cause| LoadError::Malformed { line: 1, cause }, |_| LoadError::Empty));
        };
        let is_stated = options.skipped_lines.is_some() || options.has_header.is_some();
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
            has_header_of_years: options.has_header.is_none()
                && sample.has_years_above_values(position)
                && !sample.has_title_above_values(position),
            quotes_all: sample.rows[position..].iter().all(is_quoted),
            has_preamble: position > 0,
            fills_rows: options.fills_rows || sample.has_short_rows(position),
            looks_space_separated: sample.looks_space_separated(),
            options: sample.options.clone(),
        })
    }
}
