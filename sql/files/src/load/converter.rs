//! The second pass: writes each row in the text format of `COPY`, after its line number. The server parses the values.

use std::io::Write;

use super::error::{LoadError, Place, RejectedRow};
use super::input::{Opener, decoded};
use super::plan::{Conversion, LoadPlan, PlannedColumn};
use super::readings::{NumericDate, write_number};
use super::records::{Form, Records};
use crate::copy::write_text;

/// One request has about this many bytes of rows.
const PART_BYTES: usize = 4 << 20;
/// A part also ends at this many rejected rows, so that their number in memory is bounded.
const MAX_PART_REJECTIONS: usize = 10_000;
/// Brokers accept records of 1 MiB by default, and the server requests of 10 MiB.
const MAX_ROW_BYTES: usize = 5 << 20;

pub struct Converter<'a> {
    plan: &'a LoadPlan,
    records: Records<'a>,
}

impl LoadPlan {
    /// # Errors
    /// [`LoadError`] if the file cannot be read again.
    pub fn converter<'a, 'file: 'a>(&'a self, open: Opener<'file>) -> Result<Converter<'a>, LoadError> {
        let records = Records::new(decoded(open, self.survey.encoding)?, &self.survey.layout)?;
        Ok(Converter { plan: self, records })
    }
}

impl Converter<'_> {
    /// Appends the rows of one request to `part`, and returns whether more may follow.
    ///
    /// # Errors
    /// [`LoadError`] if the file cannot be read.
    pub fn fill(&mut self, part: &mut Vec<u8>, rejected: &mut Vec<RejectedRow>) -> Result<bool, LoadError> {
        let end = part.len() + PART_BYTES;
        let max_rejections = rejected.len() + MAX_PART_REJECTIONS;
        while part.len() < end && rejected.len() < max_rejections {
            if !self.records.advance()? {
                return Ok(false);
            }
            let start = part.len();
            if let Err(rejection) = self.write_row(part) {
                part.truncate(start);
                rejected.push(rejection);
            }
        }
        Ok(true)
    }

    fn write_row(&self, part: &mut Vec<u8>) -> Result<(), RejectedRow> {
        let line = self.records.line();
        let whole_row = |reason: String| RejectedRow { place: Place::new(line, None, None), reason };
        if let Some(defect) = &self.records.defect {
            return Err(whole_row(defect.clone()));
        }
        if self.records.repeats_header() {
            return Ok(());
        }
        let start = part.len();
        write!(part, "{line}").expect("a vector grows");
        for column in &self.plan.columns {
            part.push(b'\t');
            self.write_value(part, column)?;
        }
        part.push(b'\n');
        if part.len() - start > MAX_ROW_BYTES {
            return Err(whole_row(format!("the row has more than {} MiB", MAX_ROW_BYTES >> 20)));
        }
        Ok(())
    }

    fn write_value(&self, part: &mut Vec<u8>, column: &PlannedColumn) -> Result<(), RejectedRow> {
        let is_text = column.conversion == Conversion::Text;
        let cell = self.records.cell(column.position).filter(|cell| {
            let text = cell.text.trim_ascii();
            let is_marker = column.null_markers.iter().any(|marker| marker.as_bytes() == text);
            if is_text || (column.conversion == Conversion::Json && !text.is_empty()) {
                !is_marker || cell.form == Form::Quoted
            } else {
                !is_marker && !(text.is_empty() && cell.form != Form::JsonString)
            }
        });
        let Some(cell) = cell else {
            part.extend_from_slice(b"\\N");
            return Ok(());
        };
        let text = cell.text.trim_ascii();
        let mut converted = Vec::new();
        let value = match column.conversion {
            Conversion::Text if !self.plan.trims || cell.form != Form::Plain => &cell.text,
            Conversion::Json => self.records.json(column.position).unwrap_or(text),
            Conversion::Number(Some(mark)) if cell.form != Form::JsonScalar => {
                write_number(&mut converted, text, mark);
                &converted[..]
            }
            Conversion::Date(order)
                if let Some(date) = NumericDate::of(text).filter(|date| !date.starts_with_year()) =>
            {
                if !date.write(&mut converted, order) {
                    let place = Place::new(self.records.line(), Some(&column.name), Some(text));
                    return Err(RejectedRow {
                        place,
                        reason: "it is no date with a year of four digits in the column's order".to_owned(),
                    });
                }
                &converted[..]
            }
            _ => text,
        };
        write_text(part, b'\t', value);
        Ok(())
    }
}
