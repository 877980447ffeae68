//! Decides the type of each column and how its values are converted.

use encoding_rs::UTF_8;
use serde::{Deserialize, Serialize};

use super::error::{LoadError, Place};
use super::layout::Layout;
use super::names::normalized;
use super::options::{DateOrder, DecimalMark, LoadOptions};
use super::readings::{
    BIGINT, BOOLEAN, DATE, DAY_FIRST, DECIMAL_COMMA, DOUBLE, GROUPED, MONTH_FIRST, NUMBERS, NUMERIC, ORDERS,
    Readings, TIME, TIMESTAMP, TIMESTAMPTZ, TYPES,
};
use super::survey::{ColumnSurvey, Survey, UNIVERSAL_MARKERS};
use crate::copy::NULL_MARKERS;

const TIMESTAMP_TYPE: &str = "TIMESTAMP WITHOUT TIME ZONE";
const TIME_TYPE: &str = "TIME WITHOUT TIME ZONE";
/// The first type that all values of a column fit is taken.
const INFERRED_TYPES: [(Readings, &str); 9] = [
    (BOOLEAN, "BOOLEAN"),
    (BIGINT, "BIGINT"),
    (NUMERIC, "NUMERIC"),
    (DOUBLE, "DOUBLE PRECISION"),
    (GROUPED | DECIMAL_COMMA, "NUMERIC"),
    (DATE, "DATE"),
    (TIMESTAMP, TIMESTAMP_TYPE),
    (TIMESTAMPTZ, "TIMESTAMPTZ"),
    (TIME, TIME_TYPE),
];
const NUMBER_TYPES: [&str; 9] =
    ["int", "bigint", "smallint", "numeric", "dec", "real", "double", "float", "money"];
const TEXT_TYPES: [&str; 5] = ["text", "string", "varchar", "char", "bpchar"];

/// A column of an existing stream or table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetColumn {
    pub name: String,
    /// As Postgres names it.
    #[serde(rename = "type")]
    pub type_name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Conversion {
    Text,
    Json,
    /// The mark is absent if the numbers have SQL's notation.
    Number(Option<DecimalMark>),
    Date(DateOrder),
    /// Only the spaces around the value are removed.
    Other,
}

#[derive(Debug, Clone)]
pub struct PlannedColumn {
    pub name: String,
    pub type_name: String,
    /// Its position in the file.
    pub(super) position: usize,
    pub(super) conversion: Conversion,
    /// The texts that stand for NULL, beside an empty field.
    pub null_markers: Vec<String>,
}

pub struct LoadPlan {
    pub columns: Vec<PlannedColumn>,
    /// It includes the rows that will be rejected.
    pub row_count: u64,
    /// The rows that will be rejected whatever their types.
    pub malformed_count: u64,
    /// The decisions that a user may want to change.
    pub warnings: Vec<String>,
    pub(super) survey: Survey,
    pub(super) trims: bool,
}

/// The evidence that the columns of a file give about each other.
struct Planner<'a> {
    options: &'a LoadOptions,
    /// The NULL markers that occur among numbers or dates, and therefore count among text too.
    markers: u16,
    decimal_mark: Option<DecimalMark>,
    warnings: Vec<String>,
}

fn markers_in(bits: u16) -> impl Iterator<Item = &'static str> {
    NULL_MARKERS
        .into_iter()
        .enumerate()
        .filter(move |(index, _)| bits & 1 << index != 0)
        .map(|(_, marker)| marker)
}

/// In a stream, the short names have ksqlDB's meaning: milliseconds, and no limit on the length.
fn unambiguous(type_name: &str) -> String {
    let upper = type_name.trim().to_ascii_uppercase();
    match upper.as_str() {
        "TIMESTAMP" | "TIMESTAMP(6)" => TIMESTAMP_TYPE.to_owned(),
        "TIME" | "TIME(6)" => TIME_TYPE.to_owned(),
        _ => upper
            .strip_prefix("VARCHAR")
            .map_or(type_name.to_owned(), |rest| format!("CHARACTER VARYING{rest}")),
    }
}

impl ColumnSurvey {
    fn has_type(&self) -> bool {
        self.value_count > 0 && self.readings & TYPES != 0
    }

    /// Returns the only decimal mark with which all its values are numbers.
    fn decimal_mark(&self) -> Option<DecimalMark> {
        match self.readings & (GROUPED | DECIMAL_COMMA) {
            GROUPED => Some(DecimalMark::Point),
            DECIMAL_COMMA => Some(DecimalMark::Comma),
            _ => None,
        }
    }

    fn inferred_type(&self) -> &'static str {
        let has_mixed_orders =
            self.readings & (DATE | TIMESTAMP | TIMESTAMPTZ) != 0 && self.readings & ORDERS == 0;
        match INFERRED_TYPES.iter().find(|(readings, _)| self.readings & readings != 0) {
            _ if self.has_nested => "JSONB",
            Some((_, name)) if self.has_type() && !has_mixed_orders => name,
            _ => "TEXT",
        }
    }
}

impl Planner<'_> {
    fn conversion(&self, column: &ColumnSurvey, type_name: &str) -> Result<Conversion, LoadError> {
        let name = type_name.to_ascii_lowercase();
        let is_among =
            |names: &[&str]| names.iter().any(|known| name.starts_with(known)) && !name.ends_with(']');
        if is_among(&["timestamp"]) && !name.contains("tz") && !name.contains("with time") {
            column.first_offset.clone().map_or(Ok(()), |place| Err(LoadError::LostOffset(place)))?;
        }
        Ok(match () {
            () if is_among(&TEXT_TYPES) => Conversion::Text,
            () if is_among(&["json"]) => Conversion::Json,
            () if is_among(&["date", "timestamp"]) => Conversion::Date(self.date_order(column)?),
            () if is_among(&NUMBER_TYPES) && !is_among(&["interval"]) => {
                Conversion::Number(self.decimal_mark(column)?)
            }
            () => Conversion::Other,
        })
    }

    /// A column's order is known if one of its dates is valid in only one order, and none is valid in only the other.
    fn date_order(&self, column: &ColumnSurvey) -> Result<DateOrder, LoadError> {
        match (self.options.date_order, column.orders, &column.first_ambiguous_date) {
            (Some(order), ..) => Ok(order),
            (None, MONTH_FIRST, _) => Ok(DateOrder::MonthFirst),
            (None, DAY_FIRST, _) | (None, _, None) => Ok(DateOrder::DayFirst),
            (None, _, Some(place)) => Err(LoadError::AmbiguousDate(place.clone())),
        }
    }

    /// `1.234` has a decimal point unless another column has decimal commas. `1,234` needs such evidence for either mark.
    fn decimal_mark(&self, column: &ColumnSurvey) -> Result<Option<DecimalMark>, LoadError> {
        let is_sql = column.readings & (NUMERIC | DOUBLE) != 0;
        let of_file = self.decimal_mark.filter(|_| column.first_ambiguous_number.is_some());
        match (
            self.options.decimal_mark.or(column.decimal_mark()).or(of_file),
            &column.first_ambiguous_number,
        ) {
            (Some(DecimalMark::Point) | None, _) if is_sql => Ok(None),
            (None, Some(place)) if column.readings & NUMBERS != 0 => {
                Err(LoadError::AmbiguousNumber(place.clone()))
            }
            (mark, _) => Ok(mark.or(column.has_type().then_some(DecimalMark::Point))),
        }
    }

    fn column(
        &mut self,
        column: &ColumnSurvey,
        position: usize,
        declared: Option<&str>,
    ) -> Result<PlannedColumn, LoadError> {
        let type_name = declared.unwrap_or(column.inferred_type());
        let conversion = self.conversion(column, type_name)?;
        let is_text = conversion == Conversion::Text;
        // A column that has only markers is empty, unless it is known to hold text.
        let holds_text = is_text && (column.value_count > 0 || declared.is_some());
        let markers = if holds_text { column.unquoted_markers & self.markers } else { column.markers };
        let name = &column.name;
        if holds_text {
            self.warn_about_text(column, declared.is_none());
        } else if let Some(place) = &column.first_nanoseconds {
            self.warnings.push(format!(
                "{place}: times are rounded to microseconds; --type {name}=text keeps them whole"
            ));
        }
        let null_markers =
            markers_in(markers).map(str::to_owned).chain(self.options.null_markers.clone()).collect();
        Ok(PlannedColumn {
            name: name.clone(),
            type_name: type_name.to_owned(),
            position,
            conversion,
            null_markers,
        })
    }

    fn warn_about_text(&mut self, column: &ColumnSurvey, is_inferred: bool) {
        let name = &column.name;
        for marker in markers_in(column.unquoted_markers & !self.markers) {
            self.warnings
                .push(format!("column {name} keeps {marker:?} as text; --null '{marker}' makes it NULL"));
        }
        if let Some(place) = column.first_padded.as_ref().filter(|_| !self.options.trims) {
            self.warnings.push(format!("{place}: the spaces around the text are kept; --trim removes them"));
        }
        let has_leading_zero = |place: &Place| {
            place.value.as_ref().is_some_and(
                |value| matches!(value.as_bytes(), [b'0', rest @ ..] if rest.iter().all(u8::is_ascii_digit)),
            )
        };
        let warning = match (&column.first_untyped, &column.first_short_year) {
            _ if !is_inferred => return,
            _ if column.orders == 0 => {
                format!("column {name} has dates with the day first and with the month first, so it is text")
            }
            (Some(untyped), Some(place)) if untyped == place => {
                format!("{place}: a date needs a year of four digits, so the column is text")
            }
            (Some(place), _) if column.is_mostly_typed() && has_leading_zero(place) => {
                format!(
                    "{place}: the column is text, to keep the leading zero; --type {name}=bigint drops it"
                )
            }
            (Some(place), _) if column.is_mostly_typed() => format!(
                "{place}: it does not have the type of the other values, so the column is text; --type {name}=TYPE rejects such rows instead"
            ),
            _ => return,
        };
        self.warnings.push(warning);
    }
}

impl Survey {
    fn names(&self) -> String {
        self.columns.iter().map(|column| &*column.name).collect::<Vec<_>>().join(", ")
    }

    /// Returns the name that the column with this title or name gets.
    ///
    /// # Errors
    /// [`LoadError::UnknownColumn`].
    pub fn column_name(&self, given: &str) -> Result<&str, LoadError> {
        let by_title = self.columns.iter().find(|column| column.title == given);
        let column = by_title.or_else(|| self.columns.iter().find(|column| column.name == normalized(given)));
        column
            .map(|column| &*column.name)
            .ok_or_else(|| LoadError::UnknownColumn { name: given.to_owned(), known: self.names() })
    }

    fn has_titles(&self) -> bool {
        !matches!(&self.layout, Layout::Delimited(layout) if !layout.has_header)
    }

    fn warnings(&self, options: &LoadOptions) -> Vec<String> {
        let mut warnings = Vec::new();
        if options.encoding.is_none() && self.encoding != UTF_8 && !self.encoding.name().starts_with("UTF") {
            warnings.push(format!(
                "the file is not UTF-8, and is read as {}; --encoding names another",
                self.encoding.name()
            ));
        }
        if let Layout::Delimited(layout) = &self.layout {
            let line = layout.start_line;
            if layout.has_preamble {
                warnings.push(format!(
                    "the text above the header in line {line} is skipped; --skip-lines overrides that"
                ));
            }
            if layout.has_header_of_years {
                warnings.push(format!(
                    "line {line} has years, so it is the header; --no-header loads it as a row"
                ));
            }
            if layout.options.ignores_quotes && !options.ignores_quotes {
                warnings.push(
                    "fields continue after their closing quotes, so all quotes are read as text".to_owned(),
                );
            }
            if layout.fills_rows && !options.fills_rows {
                warnings
                    .push("many rows end before the last column; their missing fields are NULL".to_owned());
            }
            if layout.looks_space_separated && options.delimiter.is_none() {
                warnings.push(
                    "each line is loaded as one value; --delimiter ' ' splits it at its spaces".to_owned(),
                );
            }
            if !layout.has_header && options.has_header.is_none() {
                warnings.push(format!(
                    "line {line} looks like data, so it is loaded as a row; --header makes it the header"
                ));
            }
        }
        if let Some(line) = self.doubtful_quotes {
            warnings.push(format!(
                "line {line} has quotes that may be part of its text; --no-quotes reads all quotes as text"
            ));
        }
        if self.valueless_count > 0 {
            warnings.push(format!("lines without any value are skipped: {}", self.valueless_count));
        }
        if let Some(line) = self.repeated_header {
            warnings.push(format!("line {line} repeats the header; such lines are skipped"));
        }
        if let Some(place) = &self.total_row {
            warnings.push(format!("{place}: the last row looks like a total, and is loaded like the others"));
        }
        warnings
    }

    /// Finds the column of an existing target that gets a column of the file: by its title, or else by its position.
    fn target_of<'a>(
        &self,
        position: usize,
        target: &'a [TargetColumn],
    ) -> Result<&'a TargetColumn, LoadError> {
        let column = &self.columns[position];
        let by_name = || {
            let exact = target.iter().find(|known| known.name == column.title);
            exact.or_else(|| target.iter().find(|known| normalized(&known.name) == column.name))
        };
        let known = || target.iter().map(|known| &*known.name).collect::<Vec<_>>().join(", ");
        let found = if self.has_titles() { by_name() } else { target.get(position) };
        found.ok_or_else(|| LoadError::ExtraColumn { name: column.name.clone(), known: known() })
    }

    /// `target` has the columns of an existing stream or table, whose types then apply.
    ///
    /// # Errors
    /// [`LoadError`] if a value is ambiguous, or a column is unknown.
    pub fn plan(self, options: &LoadOptions, target: Option<&[TargetColumn]>) -> Result<LoadPlan, LoadError> {
        let typed = self.columns.iter().filter(|column| column.has_type());
        let marks: Vec<DecimalMark> = typed.clone().filter_map(ColumnSurvey::decimal_mark).collect();
        let mut planner = Planner {
            options,
            markers: typed.fold(UNIVERSAL_MARKERS, |markers, column| markers | column.markers),
            decimal_mark: marks.first().copied().filter(|first| marks.iter().all(|mark| mark == first)),
            warnings: self.warnings(options),
        };
        let mut declared = Vec::new();
        for (name, type_name) in &options.types {
            declared.push((self.column_name(name)?, unambiguous(type_name)));
        }
        let mut columns = Vec::new();
        for (position, column) in self.columns.iter().enumerate() {
            // A delimiter at the end of each line adds such a column.
            let is_padding =
                position > 0 && column.title.is_empty() && column.value_count == 0 && column.markers == 0;
            if is_padding && (self.has_titles() || position + 1 == self.columns.len()) {
                continue;
            }
            let existing = target.map(|target| self.target_of(position, target)).transpose()?;
            let stated = declared
                .iter()
                .rfind(|(name, _)| *name == column.name)
                .map(|(_, type_name)| type_name.as_str());
            let planned =
                planner.column(column, position, existing.map(|known| &*known.type_name).or(stated))?;
            columns.push(PlannedColumn {
                name: existing.map_or(planned.name.clone(), |known| known.name.clone()),
                ..planned
            });
        }
        let is_absent = |known: &&TargetColumn| columns.iter().all(|column| column.name != known.name);
        for known in target.unwrap_or_default().iter().filter(is_absent) {
            planner
                .warnings
                .push(format!("the file has no column {}, which gets its default or NULL", known.name));
        }
        if columns.is_empty() {
            return Err(LoadError::Empty);
        }
        Ok(LoadPlan {
            columns,
            row_count: self.row_count,
            malformed_count: self.malformed_count,
            warnings: planner.warnings,
            trims: options.trims,
            survey: self,
        })
    }
}
