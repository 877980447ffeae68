//! Reads the rows of a delimited file or of JSON Lines as cells by column. Blank lines are no rows.

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::LoadError;
use super::input::Text;
use super::layout::Layout;
use crate::copy::{CopyError, CopyOptions, Fields, RowReader};

/// Postgres has the same limit.
const MAX_COLUMNS: usize = 1_600;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// A field without quotes, or in a file whose fields all have them.
    Plain,
    Quoted,
    JsonString,
    /// A number, `true` or `false`.
    JsonScalar,
    /// An object or an array.
    JsonNested,
}

pub(super) struct Cell<'a> {
    pub(super) text: Cow<'a, [u8]>,
    pub(super) form: Form,
}

pub(super) fn is_blank(fields: &Fields) -> bool {
    (0..fields.len()).all(|index| fields.get(index).is_none_or(|field| field.trim_ascii().is_empty()))
}

/// The members of an object, with their duplicates.
struct Members<'a>(Vec<(String, &'a RawValue)>);

impl<'de> Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Members<'de> {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(member) = map.next_entry()? {
            self.0.push(member);
        }
        Ok(self)
    }
}

pub(super) struct Records<'a> {
    reader: RowReader<Text<'a>>,
    layout: &'a Layout,
    /// The title of each column. In JSON Lines, a row can add more.
    pub(super) titles: Vec<String>,
    positions: HashMap<String, usize>,
    /// The current row. In JSON Lines, its fields are JSON.
    fields: Fields,
    /// Why the current row has no cells.
    pub(super) defect: Option<String>,
    has_read_row: bool,
    /// The skipped lines that have delimiters, or that lie between the rows of a single column.
    pub(super) valueless_count: u64,
}

impl<'a> Records<'a> {
    pub(super) fn new(text: Text<'a>, layout: &'a Layout) -> Result<Self, LoadError> {
        let options = if let Layout::Delimited(layout) = layout {
            layout.options.clone()
        } else {
            CopyOptions::default()
        };
        let mut records = Self {
            reader: RowReader::new(text, options),
            layout,
            titles: Vec::new(),
            positions: HashMap::new(),
            fields: Fields::default(),
            defect: None,
            has_read_row: false,
            valueless_count: 0,
        };
        if let Layout::Delimited(layout) = layout {
            records.titles.clone_from(&layout.titles);
            records.reader.skip_lines(layout.start_line - 1).map_err(|cause| records.malformed(cause))?;
            if layout.has_header {
                records.reader.read(&mut records.fields).map_err(|cause| records.malformed(cause))?;
            }
        }
        records.check_width().map(|()| records)
    }

    fn check_width(&self) -> Result<(), LoadError> {
        if self.titles.len() > MAX_COLUMNS { Err(LoadError::TooManyColumns(MAX_COLUMNS)) } else { Ok(()) }
    }

    fn malformed(&self, cause: CopyError) -> LoadError {
        match cause {
            CopyError::Input(error) => LoadError::Input(error),
            cause => LoadError::Malformed { line: self.line(), cause },
        }
    }

    pub(super) fn line(&self) -> u64 {
        self.reader.line()
    }

    /// Moves to the next row, and returns whether there is one.
    pub(super) fn advance(&mut self) -> Result<bool, LoadError> {
        self.defect = None;
        if let Layout::JsonLines = self.layout {
            return self.next_object();
        }
        let mut blank_count = 0;
        while self.reader.read(&mut self.fields).map_err(|cause| self.malformed(cause))? {
            let width = self.titles.len();
            // `""` is how a file of one column writes an empty row.
            if is_blank(&self.fields) && !(width == 1 && self.fields.is_quoted(0)) {
                self.valueless_count += u64::from(self.fields.len() > 1);
                blank_count += u64::from(width == 1);
                continue;
            }
            self.valueless_count += blank_count;
            let fills_rows = matches!(self.layout, Layout::Delimited(layout) if layout.fills_rows);
            let is_filled =
                |index: usize| self.fields.get(index).is_some_and(|field| !field.trim_ascii().is_empty());
            let lacks_column = self
                .titles
                .iter()
                .skip(self.fields.len())
                .any(|title| !title.is_empty() || !self.has_header());
            let count = self.fields.len();
            if lacks_column && !fills_rows {
                self.defect = Some(format!(
                    "the number of fields is {count}, not {width}; --fill makes the missing ones NULL"
                ));
            } else if (width..count).any(is_filled) {
                self.defect = Some(format!("the number of fields is {count}, not {width}"));
            }
            return Ok(true);
        }
        Ok(false)
    }

    /// Returns whether a field continues after its closing quote, or seems to have taken in the rows of a TSV file.
    pub(super) fn has_doubtful_quotes(&self) -> bool {
        let is_tabbed = matches!(self.layout, Layout::Delimited(layout) if layout.options.delimiter == b'\t');
        let spans_rows = |index: usize| {
            self.fields.is_quoted(index)
                && self.fields.get(index).is_some_and(|text| text.contains(&b'\n') && text.contains(&b'\t'))
        };
        self.fields.has_text_after_quote || (is_tabbed && (0..self.fields.len()).any(spans_rows))
    }

    fn has_header(&self) -> bool {
        matches!(self.layout, Layout::Delimited(layout) if layout.has_header)
    }

    /// Returns whether the row has the titles of a header of several columns.
    pub(super) fn repeats_header(&self) -> bool {
        let has_title = |(index, title): (usize, &String)| {
            self.fields.get(index).unwrap_or_default().trim_ascii() == title.as_bytes()
        };
        self.has_header() && self.titles.len() > 1 && self.titles.iter().enumerate().all(has_title)
    }

    fn next_object(&mut self) -> Result<bool, LoadError> {
        let line = loop {
            match self.reader.read_line() {
                Ok(Some(line)) if line.trim_ascii().is_empty() => {}
                Ok(Some(line)) => break line.to_vec(),
                Ok(None) => return Ok(false),
                Err(cause) => return Err(self.malformed(cause)),
            }
        };
        let is_first = !std::mem::replace(&mut self.has_read_row, true);
        match serde_json::from_slice::<Members<'_>>(&line) {
            Ok(members) => self.take_members(members)?,
            Err(error) if is_first && (error.is_eof() || line.trim_ascii_start().starts_with(b"[")) => {
                return Err(LoadError::NotJsonLines { line: self.line() });
            }
            Err(error) => {
                self.defect = Some(format!("invalid JSON: {}", error.to_string().replace(" line 1 ", " ")))
            }
        }
        Ok(true)
    }

    fn take_members(&mut self, members: Members<'_>) -> Result<(), LoadError> {
        let mut values: Vec<Option<&RawValue>> = Vec::new();
        for (name, value) in members.0 {
            if !self.positions.contains_key(&name) {
                self.positions.insert(name.clone(), self.titles.len());
                self.titles.push(name.clone());
                self.check_width()?;
            }
            values.resize(self.titles.len(), None);
            if values[self.positions[&name]].replace(value).is_some() {
                self.defect = Some(format!("the object has the member {name:?} twice"));
            }
            if value.get().starts_with('"')
                && value.get().contains("\\u")
                && serde_json::from_str::<String>(value.get()).is_err()
            {
                self.defect = Some(format!("the member {name:?} has half of a surrogate pair"));
            }
        }
        self.fields.clear();
        for value in values {
            self.fields
                .push(value.map(RawValue::get).filter(|json| *json != "null").map(str::as_bytes), false);
        }
        Ok(())
    }

    /// Returns a member as JSON.
    pub(super) fn json(&self, column: usize) -> Option<&[u8]> {
        self.fields.get(column).filter(|_| matches!(self.layout, Layout::JsonLines))
    }

    /// Returns `None` for an empty field without quotes, and for a member that is null or absent.
    pub(super) fn cell(&self, column: usize) -> Option<Cell<'_>> {
        let text = self.fields.get(column)?;
        let form = match (self.layout, text) {
            (Layout::Delimited(layout), []) if layout.quotes_all => return None,
            (Layout::Delimited(layout), _) if self.fields.is_quoted(column) && !layout.quotes_all => {
                Form::Quoted
            }
            (Layout::Delimited(_), _) => Form::Plain,
            (Layout::JsonLines, [b'"', ..]) => {
                let string: String = serde_json::from_slice(text).ok()?;
                return Some(Cell { text: Cow::Owned(string.into_bytes()), form: Form::JsonString });
            }
            (Layout::JsonLines, [b'{' | b'[', ..]) => Form::JsonNested,
            (Layout::JsonLines, _) => Form::JsonScalar,
        };
        Some(Cell { text: Cow::Borrowed(text), form })
    }
}
