//! The first pass: collects for each column what its values have in common, and the first example of each exception.

use encoding_rs::Encoding;

use super::error::{LoadError, Place};
use super::input::{Opener, decoded, encoding_of};
use super::layout::Layout;
use super::names::next_name;
use super::options::LoadOptions;
use super::readings::{
    DATES, DECIMAL_COMMA, GROUPED, NUMBERS, NumericDate, ORDERS, Readings, TIME, TIMESTAMPTZ, TYPES,
    has_nanoseconds, readings_of,
};
use super::records::{Cell, Form, Records};
use crate::copy::NULL_MARKERS;

/// A bit for each of the [`NULL_MARKERS`] that is NULL in every column.
pub(super) const UNIVERSAL_MARKERS: u16 = 0b11;
/// A text column is still examined for this many values, to tell whether most of them have a type.
const MIN_EXAMINED_VALUES: u64 = 100;
const TOTAL_WORDS: [&str; 5] = ["total", "totals", "grand total", "sum", "summe"];

pub(super) struct ColumnSurvey {
    pub(super) name: String,
    pub(super) title: String,
    /// The readings that all values have, apart from the NULL markers.
    pub(super) readings: Readings,
    pub(super) value_count: u64,
    examined_count: u64,
    typed_count: u64,
    /// A bit for each of `NULL_MARKERS` that occurs.
    pub(super) markers: u16,
    /// Those that occur without quotes. Only these can be NULL among text.
    pub(super) unquoted_markers: u16,
    /// The orders that all numeric dates with a valid one have.
    pub(super) orders: Readings,
    pub(super) has_nested: bool,
    /// The value that has left no reading.
    pub(super) first_untyped: Option<Place>,
    pub(super) first_ambiguous_date: Option<Place>,
    pub(super) first_short_year: Option<Place>,
    /// A number that has different values with the two decimal marks.
    pub(super) first_ambiguous_number: Option<Place>,
    pub(super) first_offset: Option<Place>,
    pub(super) first_nanoseconds: Option<Place>,
    pub(super) first_padded: Option<Place>,
}

impl ColumnSurvey {
    fn new(name: String, title: String) -> Self {
        Self {
            name,
            title,
            readings: Readings::MAX,
            value_count: 0,
            examined_count: 0,
            typed_count: 0,
            markers: 0,
            unquoted_markers: 0,
            orders: ORDERS,
            has_nested: false,
            first_untyped: None,
            first_ambiguous_date: None,
            first_short_year: None,
            first_ambiguous_number: None,
            first_offset: None,
            first_nanoseconds: None,
            first_padded: None,
        }
    }

    pub(super) fn is_mostly_typed(&self) -> bool {
        self.typed_count > 0 && 2 * self.typed_count >= self.examined_count
    }

    fn add(&mut self, cell: &Cell<'_>, line: u64, options: &LoadOptions) {
        let text = cell.text.trim_ascii();
        let is_field = matches!(cell.form, Form::Plain | Form::Quoted);
        let may_be_marker =
            is_field && !text.first().is_some_and(u8::is_ascii_digit) && options.null_markers.is_empty();
        if let Some(index) = NULL_MARKERS.iter().position(|marker| may_be_marker && marker.as_bytes() == text)
        {
            self.markers |= 1 << index;
            self.unquoted_markers |= u16::from(cell.form == Form::Plain) << index;
            return;
        }
        if (is_field && text.is_empty())
            || options.null_markers.iter().any(|marker| marker.as_bytes() == text)
        {
            return;
        }
        self.value_count += 1;
        self.has_nested |= cell.form == Form::JsonNested;
        let note = |first: &mut Option<Place>, applies: bool| {
            if applies && first.is_none() {
                *first = Some(Place::new(line, Some(&self.name), Some(&cell.text)));
            }
        };
        note(&mut self.first_padded, cell.form == Form::Plain && text.len() < cell.text.len());
        // The values of a text column still matter if its type is declared.
        let is_plain_text =
            self.readings & TYPES == 0 && self.examined_count >= MIN_EXAMINED_VALUES && self.typed_count == 0;
        if is_plain_text && !text.first().is_some_and(u8::is_ascii_digit) {
            return;
        }
        let readings = match cell.form {
            Form::JsonString => readings_of(text) & (DATES | ORDERS),
            Form::JsonScalar => readings_of(text) & !DECIMAL_COMMA,
            Form::JsonNested => 0,
            Form::Plain | Form::Quoted => readings_of(text),
        };
        self.examined_count += 1;
        self.typed_count += u64::from(readings & TYPES != 0);
        self.readings &= readings;
        note(&mut self.first_untyped, self.readings & TYPES == 0);
        if readings & NUMBERS != 0 {
            let has_both_marks = readings & (GROUPED | DECIMAL_COMMA) == GROUPED | DECIMAL_COMMA;
            return note(
                &mut self.first_ambiguous_number,
                has_both_marks && text.iter().any(|byte| b".,".contains(byte)),
            );
        }
        note(&mut self.first_offset, readings & TIMESTAMPTZ != 0);
        note(&mut self.first_nanoseconds, readings & (DATES | TIME) != 0 && has_nanoseconds(text));
        if let Some(date) = NumericDate::of(text).filter(|date| !date.starts_with_year()) {
            self.orders &= if date.orders() == 0 { ORDERS } else { date.orders() };
            note(&mut self.first_ambiguous_date, date.is_ambiguous());
            note(&mut self.first_short_year, date.has_short_year());
        }
    }
}

/// All that the first pass has found.
pub struct Survey {
    pub(super) encoding: &'static Encoding,
    pub(super) layout: Layout,
    pub(super) columns: Vec<ColumnSurvey>,
    pub(super) row_count: u64,
    /// The last row, if it starts with a word such as "Total".
    pub(super) total_row: Option<Place>,
    /// The first row that repeats the header, as in files that were concatenated.
    pub(super) repeated_header: Option<u64>,
    /// The first row whose quotes may be no quotes.
    pub(super) doubtful_quotes: Option<u64>,
    /// The number of rows that have no cells, and are rejected.
    pub(super) malformed_count: u64,
    /// The number of lines that are skipped, although they may be rows of NULLs.
    pub(super) valueless_count: u64,
}

impl Survey {
    /// Reads the whole file.
    ///
    /// # Errors
    /// [`LoadError`] if the file cannot be read, or its rows cannot be told apart.
    pub fn of(open: Opener<'_>, options: &LoadOptions) -> Result<Self, LoadError> {
        let encoding = encoding_of(open, options.encoding.as_deref())?;
        let layout = Layout::of(decoded(open, encoding)?, options)?;
        let mut records = Records::new(decoded(open, encoding)?, &layout)?;
        let mut columns: Vec<ColumnSurvey> = Vec::new();
        let mut row_count = 0;
        let mut total_row = None;
        let mut repeated_header = None;
        let mut doubtful_quotes = None;
        let mut malformed_count = 0;
        add_columns(&mut columns, &records.titles);
        while records.advance()? {
            add_columns(&mut columns, &records.titles);
            row_count += 1;
            let line = records.line();
            if doubtful_quotes.is_none() && records.has_doubtful_quotes() {
                doubtful_quotes = Some(line);
            }
            if records.defect.is_some() {
                malformed_count += 1;
                continue;
            }
            let label = (0..columns.len()).find_map(|index| records.cell(index));
            let is_total = |label: &Cell<'_>| {
                TOTAL_WORDS.iter().any(|word| word.as_bytes().eq_ignore_ascii_case(label.text.trim_ascii()))
            };
            total_row = label.filter(is_total).map(|label| Place::new(line, None, Some(&label.text)));
            if records.repeats_header() {
                repeated_header.get_or_insert(line);
                row_count -= 1;
                continue;
            }
            for (index, column) in columns.iter_mut().enumerate() {
                records.cell(index).inspect(|cell| column.add(cell, line, options));
            }
        }
        let valueless_count = records.valueless_count;
        drop(records);
        Ok(Self {
            encoding,
            layout,
            columns,
            row_count,
            total_row,
            repeated_header,
            doubtful_quotes,
            malformed_count,
            valueless_count,
        })
    }
}

fn add_columns(columns: &mut Vec<ColumnSurvey>, titles: &[String]) {
    if titles.len() == columns.len() {
        return;
    }
    let mut names: Vec<String> = columns.iter().map(|column| column.name.clone()).collect();
    for title in &titles[columns.len()..] {
        let name = next_name(title, &names);
        names.push(name.clone());
        columns.push(ColumnSurvey::new(name, title.clone()));
    }
}
