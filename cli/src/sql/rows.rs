//! The rows of a query, in the asked form.

use serde_json::Value as Json;

use super::live_table::LiveTable;
use super::request::{Header, Part, Row};
use crate::arguments::OutputFormat;
use crate::output::{aligned, printable};

/// Columns of rows that come one by one are at least as wide.
const MIN_WIDTH: usize = 10;

enum Form {
    /// A table, when all rows are there.
    Table(Vec<Vec<String>>),
    /// A line for each row as it comes.
    Lines,
    /// On a terminal: the latest row of each key, in place.
    Live(LiveTable),
    /// An array of objects.
    Array,
    /// A line with an object for each row.
    Objects,
}

/// See the module.
pub(super) struct Rows {
    form: Form,
    /// Whether rows that replace others may do so on the screen.
    is_live: bool,
    query_id: String,
    names: Vec<String>,
    count: u64,
}

impl Rows {
    /// Begins with no rows. Those of a query that goes on are shown as they come.
    pub(super) fn new(format: OutputFormat, goes_on: bool, is_live: bool) -> Self {
        let form = match format {
            OutputFormat::Table if goes_on => Form::Lines,
            OutputFormat::Table => Form::Table(Vec::new()),
            OutputFormat::Json => Form::Array,
            OutputFormat::Jsonl => Form::Objects,
        };
        Self { form, is_live, query_id: String::new(), names: Vec::new(), count: 0 }
    }

    /// Returns the name that the server has given the query.
    pub(super) fn query_id(&self) -> &str {
        &self.query_id
    }

    /// Says whether the server has begun to answer, and has no row yet.
    pub(super) fn are_none(&self) -> bool {
        !self.query_id.is_empty() && self.count == 0
    }

    /// Takes a part of the answer; returns what is to be written.
    pub(super) fn add(&mut self, part: Part) -> anyhow::Result<String> {
        match part {
            Part { header: Some(header), .. } => Ok(self.begin(header)),
            Part { row: Some(row), .. } => self.row(&row),
            Part { warning: Some(warning), .. } => {
                crate::output::warn(&printable(&warning));
                Ok(String::new())
            }
            Part { line, .. } => Ok(line.unwrap_or_default()),
        }
    }

    /// Shows what waits while nothing comes.
    pub(super) fn rest(&mut self) -> anyhow::Result<()> {
        match &mut self.form {
            Form::Live(table) => table.draw(),
            _ => Ok(()),
        }
    }

    /// Returns what is to be written at the end.
    pub(super) fn finish(mut self) -> anyhow::Result<String> {
        self.rest()?;
        Ok(match self.form {
            // There was no answer, or one of lines.
            _ if self.names.is_empty() => String::new(),
            Form::Table(rows) => aligned(&self.names, rows),
            Form::Array if self.count == 0 => "[]\n".to_owned(),
            Form::Array => "\n]\n".to_owned(),
            Form::Lines | Form::Live(_) | Form::Objects => String::new(),
        })
    }

    fn begin(&mut self, header: Header) -> String {
        self.query_id = header.query_id;
        self.names = column_names(&header.schema);
        if !matches!(self.form, Form::Lines) {
            return String::new();
        }
        if self.is_live && !header.key_columns.is_empty() {
            self.form = Form::Live(LiveTable::new(self.names.clone(), header.key_columns));
            return String::new();
        }
        line(&self.names, &self.names)
    }

    fn row(&mut self, row: &Row) -> anyhow::Result<String> {
        self.count += 1;
        Ok(match &mut self.form {
            Form::Table(rows) => {
                rows.push(cells(row));
                String::new()
            }
            Form::Lines => line(&self.names, &cells(row)),
            Form::Live(table) => {
                table.change(cells(row), row.tombstone)?;
                String::new()
            }
            Form::Array => {
                format!("{}{}", if self.count == 1 { "[\n" } else { ",\n" }, object(&self.names, row))
            }
            Form::Objects => format!("{}\n", object(&self.names, row)),
        })
    }
}

/// The rows that follow are not known yet: columns are as wide as their titles, and a longer cell shifts its own line.
fn line(titles: &[String], cells: &[String]) -> String {
    let cell = |(title, cell): (&String, &String)| {
        format!("{cell:<width$}", width = title.chars().count().max(MIN_WIDTH))
    };
    let cells: Vec<String> = titles.iter().zip(cells).map(cell).collect();
    cells.join("  ").trim_end().to_owned() + "\n"
}

/// Texts lose their quotes. What a row that is gone had is told from null, as in ksqlDB.
fn cells(row: &Row) -> Vec<String> {
    let cell = |text: &str| match text {
        "null" if row.tombstone => "<TOMBSTONE>".to_owned(),
        _ => printable(&serde_json::from_str::<String>(text).unwrap_or_else(|_| text.to_owned())),
    };
    row.columns.iter().map(|value| cell(value.get())).collect()
}

fn object(names: &[String], row: &Row) -> String {
    let fields = names.iter().zip(&row.columns);
    let fields = fields.map(|(name, value)| format!("{}:{}", Json::from(&**name), value.get()));
    format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
}

/// Returns the names of the columns in `` `ID` STRING KEY, `PLACE` STRUCT<`X` DOUBLE> ``, but not those of fields.
fn column_names(schema: &str) -> Vec<String> {
    let (mut names, mut depth, mut between) = (Vec::<String>::new(), 0_usize, " ");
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

    /// What is written for two rows, the last of which is gone.
    fn written(format: OutputFormat, goes_on: bool) -> String {
        let parts = [
            format!(r#"{{ "header": {{ "queryId": "q", "schema": "{SCHEMA}" }} }}"#),
            r#"{ "row": { "columns": ["one\n", {"k":{"X":1}}, 1.20] } }"#.to_owned(),
            r#"{ "row": { "columns": ["two", null, null], "tombstone": true } }"#.to_owned(),
        ];
        let mut rows = Rows::new(format, goes_on, false);
        let mut text = String::new();
        for part in parts {
            text += &rows.add(serde_json::from_str(&part).unwrap()).unwrap();
        }
        text + &rows.finish().unwrap()
    }

    #[test]
    fn names_are_those_of_columns_and_not_of_fields() {
        assert_eq!(column_names(SCHEMA), ["ID", "A`B", "V"]);
    }

    #[test]
    fn rows_that_end_are_a_table_and_others_lines_as_they_come() {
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
    fn objects_have_the_digits_of_the_server() {
        let objects =
            [r#"{"ID":"one\n","A`B":{"k":{"X":1}},"V":1.20}"#, r#"{"ID":"two","A`B":null,"V":null}"#];
        assert_eq!(written(OutputFormat::Jsonl, true), format!("{}\n{}\n", objects[0], objects[1]));
        assert_eq!(written(OutputFormat::Json, false), format!("[\n{},\n{}\n]\n", objects[0], objects[1]));
        assert_eq!(Rows::new(OutputFormat::Json, false, false).finish().unwrap(), "");
    }
}
