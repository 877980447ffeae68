//! Formats the rows of a query result in the selected output format.

use serde_json::Value as Json;
use tidemill_sql::responses::{QueryFrame, Row, SchemaHeader};

use super::live_table::LiveTable;
use super::request::Part;
use crate::arguments::OutputFormat;
use crate::csv_output;
use crate::output::{aligned, printable};

/// Minimum column width for streamed rows.
const MIN_WIDTH: usize = 10;

enum RowLayout {
    /// A table, printed when all rows have arrived.
    Table(Vec<Vec<String>>),
    /// One line per row, printed on arrival.
    Lines,
    /// On a terminal: the latest row of each key, in place.
    Live(LiveTable),
    /// An array of objects.
    Array,
    /// A line with an object for each row.
    Objects,
    Csv {
        format: OutputFormat,
        /// Whether a last column tells the deleted rows of a table from the others.
        marks_deletes: bool,
    },
}

/// Incremental formatter for the result of one query.
pub(super) struct RowFormatter {
    form: RowLayout,
    /// Whether updated rows may be redrawn in place.
    is_live: bool,
    query_id: String,
    names: Vec<String>,
    count: u64,
}

impl RowFormatter {
    /// Creates a formatter. The rows of a push query are printed as they arrive.
    pub(super) fn new(format: OutputFormat, is_push: bool, is_live: bool) -> Self {
        let form = match format {
            OutputFormat::Table if is_push => RowLayout::Lines,
            OutputFormat::Table => RowLayout::Table(Vec::new()),
            OutputFormat::Json => RowLayout::Array,
            OutputFormat::Jsonl => RowLayout::Objects,
            OutputFormat::Csv | OutputFormat::CsvExact => RowLayout::Csv { format, marks_deletes: is_push },
        };
        Self { form, is_live, query_id: String::new(), names: Vec::new(), count: 0 }
    }

    /// Returns the id that the server assigned to the query.
    pub(super) fn query_id(&self) -> &str {
        &self.query_id
    }

    /// Whether the header has arrived but no row has.
    pub(super) fn awaits_first_row(&self) -> bool {
        !self.query_id.is_empty() && self.count == 0
    }

    /// Adds a part of the response and returns the text to print.
    pub(super) fn add(&mut self, part: Part) -> anyhow::Result<String> {
        let frame = match part {
            Part::Frame(frame) => frame,
            Part::Line(line) => return Ok(line),
        };
        match *frame {
            QueryFrame { header: Some(header), .. } => Ok(self.begin(header)),
            QueryFrame { row: Some(row), .. } => self.row(&row),
            QueryFrame { warning: Some(warning), .. } => {
                crate::output::warn(&printable(&warning));
                Ok(String::new())
            }
            _ => Ok(String::new()),
        }
    }

    /// Draws pending changes. Called while no rows arrive.
    pub(super) fn rest(&mut self) -> anyhow::Result<()> {
        match &mut self.form {
            RowLayout::Live(table) => table.draw(),
            _ => Ok(()),
        }
    }

    /// Returns the remaining text to print.
    pub(super) fn finish(mut self) -> anyhow::Result<String> {
        self.rest()?;
        Ok(match self.form {
            // No header arrived: there was no response, or it was `PRINT` output.
            _ if self.names.is_empty() => String::new(),
            RowLayout::Table(rows) => aligned(&self.names, rows),
            RowLayout::Array if self.count == 0 => "[]\n".to_owned(),
            RowLayout::Array => "\n]\n".to_owned(),
            RowLayout::Lines | RowLayout::Live(_) | RowLayout::Objects | RowLayout::Csv { .. } => {
                String::new()
            }
        })
    }

    fn begin(&mut self, header: SchemaHeader) -> String {
        self.query_id = header.query_id;
        self.names = column_names(&header.schema);
        let key_columns = header.key_columns.unwrap_or_default();
        if let RowLayout::Csv { format, marks_deletes } = &mut self.form {
            *marks_deletes &= !key_columns.is_empty();
            let marker = marks_deletes.then(|| "_deleted".to_owned());
            return csv_output::header(
                *format,
                &self.names.iter().map(|name| title(name)).chain(marker).collect::<Vec<_>>(),
            );
        }
        if !matches!(self.form, RowLayout::Lines) {
            return String::new();
        }
        if self.is_live && !key_columns.is_empty() {
            self.form = RowLayout::Live(LiveTable::new(self.names.clone(), key_columns));
            return String::new();
        }
        line(&self.names, &self.names)
    }

    fn row(&mut self, row: &Row) -> anyhow::Result<String> {
        self.count += 1;
        Ok(match &mut self.form {
            RowLayout::Table(rows) => {
                rows.push(cells(row));
                String::new()
            }
            RowLayout::Lines => line(&self.names, &cells(row)),
            RowLayout::Live(table) => {
                table.change(cells(row), row.tombstone)?;
                String::new()
            }
            RowLayout::Array => {
                format!("{}{}", if self.count == 1 { "[\n" } else { ",\n" }, object(&self.names, row))
            }
            RowLayout::Objects => format!("{}\n", object(&self.names, row)),
            RowLayout::Csv { format, marks_deletes } => {
                let cells = row
                    .columns
                    .iter()
                    .map(|value| Some(value.get()).filter(|json| *json != "null").map(unquoted));
                csv_output::line(*format, cells.chain(marks_deletes.then(|| Some(row.tombstone.to_string()))))
            }
        })
    }
}

/// Later rows are not known yet, so columns are as wide as their titles. A longer cell shifts only its own
/// line.
fn line(titles: &[String], cells: &[String]) -> String {
    let cell = |(title, cell): (&String, &String)| {
        format!("{cell:<width$}", width = title.chars().count().max(MIN_WIDTH))
    };
    let cells: Vec<String> = titles.iter().zip(cells).map(cell).collect();
    cells.join("  ").trim_end().to_owned() + "\n"
}

fn unquoted(json: &str) -> String {
    serde_json::from_str(json).unwrap_or_else(|_| json.to_owned())
}

/// Returns a name as Postgres would show it, so that a loaded file keeps its header.
fn title(name: &str) -> String {
    if name.bytes().any(|byte| byte.is_ascii_lowercase()) {
        name.to_owned()
    } else {
        name.to_ascii_lowercase()
    }
}

/// Unquotes strings. The values of a deleted row are shown as `<TOMBSTONE>` instead of null, as in ksqlDB.
fn cells(row: &Row) -> Vec<String> {
    let cell = |text: &str| match text {
        "null" if row.tombstone => "<TOMBSTONE>".to_owned(),
        _ => printable(&unquoted(text)),
    };
    row.columns.iter().map(|value| cell(value.get())).collect()
}

fn object(names: &[String], row: &Row) -> String {
    let fields = names.iter().zip(&row.columns);
    let fields = fields.map(|(name, value)| format!("{}:{}", Json::from(&**name), value.get()));
    format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
}

/// Returns the top-level column names in a schema such as `` `ID` STRING KEY, `PLACE` STRUCT<`X` DOUBLE> ``.
fn column_names(schema: &str) -> Vec<String> {
    let mut names = Vec::<String>::new();
    let mut depth = 0_usize;
    let mut between = " ";
    for (index, part) in schema.split('`').enumerate() {
        if index % 2 == 0 {
            depth = (depth + part.matches('<').count()).saturating_sub(part.matches('>').count());
            between = part;
        } else if depth == 0 {
            match names.last_mut() {
                // A backquote in a name is written twice.
                Some(name) if between.is_empty() => *name += &format!("`{part}"),
                _ => names.push(part.to_owned()),
            }
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCHEMA: &str = "`ID` STRING KEY, `A``B` MAP<STRING, STRUCT<`X` INTEGER>>, `V` DECIMAL(4, 2)";

    /// Returns the output for one row and one tombstone.
    fn written(format: OutputFormat, is_push: bool) -> String {
        let parts = [
            format!(r#"{{ "header": {{ "queryId": "q", "schema": "{SCHEMA}" }} }}"#),
            r#"{ "row": { "columns": ["one\n", {"k":{"X":1}}, 1.20] } }"#.to_owned(),
            r#"{ "row": { "columns": ["two", null, null], "tombstone": true } }"#.to_owned(),
        ];
        let mut rows = RowFormatter::new(format, is_push, false);
        let mut text = String::new();
        for part in parts {
            text += &rows.add(Part::Frame(serde_json::from_str(&part).unwrap())).unwrap();
        }
        text + &rows.finish().unwrap()
    }

    #[test]
    fn column_names_exclude_nested_struct_fields() {
        assert_eq!(column_names(SCHEMA), ["ID", "A`B", "V"]);
    }

    #[test]
    fn pull_queries_print_a_table_and_push_queries_stream_lines() {
        let table = "ID     A`B            V\n\
                     one\\n  {\"k\":{\"X\":1}}  1.20\n\
                     two    <TOMBSTONE>    <TOMBSTONE>\n";
        assert_eq!(written(OutputFormat::Table, false), table);
        let lines = "ID          A`B         V\n\
                     one\\n       {\"k\":{\"X\":1}}  1.20\n\
                     two         <TOMBSTONE>  <TOMBSTONE>\n";
        assert_eq!(written(OutputFormat::Table, true), lines);
    }

    #[test]
    fn csv_output_has_unquoted_strings_and_empty_nulls() {
        assert_eq!(
            written(OutputFormat::Csv, false),
            "id,a`b,v\n\"one\n\",\"{\"\"k\"\":{\"\"X\"\":1}}\",1.20\ntwo,,\n"
        );
    }

    #[test]
    fn json_output_preserves_decimal_scale() {
        let objects =
            [r#"{"ID":"one\n","A`B":{"k":{"X":1}},"V":1.20}"#, r#"{"ID":"two","A`B":null,"V":null}"#];
        assert_eq!(written(OutputFormat::Jsonl, true), format!("{}\n{}\n", objects[0], objects[1]));
        assert_eq!(written(OutputFormat::Json, false), format!("[\n{},\n{}\n]\n", objects[0], objects[1]));
        assert_eq!(RowFormatter::new(OutputFormat::Json, false, false).finish().unwrap(), "");
    }
}
