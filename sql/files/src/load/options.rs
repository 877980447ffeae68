//! The facts about a file that a user states instead of having them inferred.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateOrder {
    DayFirst,
    MonthFirst,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecimalMark {
    Point,
    Comma,
}

#[derive(Debug, Clone, Default)]
pub struct LoadOptions {
    /// A label of the WHATWG Encoding Standard.
    pub encoding: Option<String>,
    pub delimiter: Option<u8>,
    pub has_header: Option<bool>,
    /// The number of lines above the header or the first row.
    pub skipped_lines: Option<u64>,
    /// If there are any, no other marker is inferred.
    pub null_markers: Vec<String>,
    /// The name and the SQL type of some columns.
    pub types: Vec<(String, String)>,
    pub date_order: Option<DateOrder>,
    pub decimal_mark: Option<DecimalMark>,
    /// Whether the spaces around unquoted text are removed.
    pub trims: bool,
    /// Whether the last fields of a row may be missing.
    pub fills_rows: bool,
    /// Whether a quote is an ordinary character.
    pub ignores_quotes: bool,
}
