//! Generates the `.proto` schema for a list of columns, as Confluent's converter does. Clients use it to
//! decode rows.
//!
//! ```text
//! syntax = "proto3";
//!
//! message ConnectDefault1 {
//!   int32 ID = 1;
//!   repeated ConnectDefault2Entry TAGS = 2;
//!
//!   message ConnectDefault2Entry {
//!     string key = 1;
//!     string value = 2;
//!   }
//! }
//! ```

use std::collections::BTreeSet;

use crate::schema::{Column, SqlType};

/// State of schema generation.
#[derive(Default)]
struct Declarations {
    /// Number of messages so far, used to number their names.
    count: usize,
    /// The `.proto` files to import.
    imports: BTreeSet<&'static str>,
}

/// Declares the message that has a field for each column.
pub(super) fn declaration(columns: &[Column]) -> String {
    let mut declarations = Declarations::default();
    let name = declarations.next_name("");
    let fields: Vec<_> = columns.iter().map(|column| (&*column.name, &column.kind)).collect();
    let message = declarations.message(&name, &fields);
    let mut text = "syntax = \"proto3\";\n\n".to_owned();
    for import in &declarations.imports {
        text.push_str(&format!("import \"{import}\";\n"));
    }
    if !declarations.imports.is_empty() {
        text.push('\n');
    }
    text + &message
}

impl Declarations {
    fn next_name(&mut self, end: &str) -> String {
        self.count += 1;
        format!("ConnectDefault{}{end}", self.count)
    }

    /// Declares a message with its nested messages.
    fn message(&mut self, name: &str, fields: &[(&str, &SqlType)]) -> String {
        let (mut own, mut inner) = (String::new(), String::new());
        for (number, (field, kind)) in (1..).zip(fields) {
            let (kind, options) = (self.kind(kind, &mut inner), options(kind));
            own.push_str(&format!("{kind} {field} = {number}{options};\n"));
        }
        let gap = if inner.is_empty() { "" } else { "\n" };
        format!("message {name} {{\n{}{gap}{}}}\n", indented(&own), indented(&inner))
    }

    /// Returns a field's Protobuf type and appends any nested message to `inner`.
    fn kind(&mut self, kind: &SqlType, inner: &mut String) -> String {
        let (file, name) = match kind {
            SqlType::Boolean => ("", "bool"),
            SqlType::Integer => ("", "int32"),
            SqlType::Bigint => ("", "int64"),
            SqlType::Double => ("", "double"),
            SqlType::String => ("", "string"),
            SqlType::Bytes => ("", "bytes"),
            SqlType::Decimal { .. } => ("confluent/type/decimal.proto", "confluent.type.Decimal"),
            SqlType::Timestamp => ("google/protobuf/timestamp.proto", "google.protobuf.Timestamp"),
            SqlType::Date => ("google/type/date.proto", "google.type.Date"),
            SqlType::Time => ("google/type/timeofday.proto", "google.type.TimeOfDay"),
            SqlType::Array(element) => return format!("repeated {}", self.kind(element, inner)),
            SqlType::Map(key, value) => {
                let name = self.next_name("Entry");
                inner.push_str(&self.message(&name, &[("key", &**key), ("value", &**value)]));
                return format!("repeated {name}");
            }
            SqlType::Struct(fields) => {
                let name = self.next_name("");
                let fields: Vec<_> = fields.iter().map(|field| (&*field.name, &field.kind)).collect();
                inner.push_str(&self.message(&name, &fields));
                return name;
            }
        };
        if !file.is_empty() {
            self.imports.insert(file);
        }
        name.to_owned()
    }
}

/// Returns the field options: the precision and scale of a decimal.
fn options(kind: &SqlType) -> String {
    let SqlType::Decimal { precision, scale } = kind else { return String::new() };
    let parameter = |key: &str, value: &u32| format!("{{\n  value: \"{value}\",\n  key: \"{key}\"\n}}");
    let parameters = format!("{},\n{}\n", parameter("precision", precision), parameter("scale", scale));
    let parameters = format!("params: [\n{}]\n", indented(&parameters));
    format!(" [(confluent.field_meta) = {{\n{}}}]", indented(&parameters))
}

fn indented(text: &str) -> String {
    text.lines().flat_map(|line| ["  ", line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::StructField;

    #[test]
    fn messages_are_declared_as_ksqldb_declares_them() {
        let field = |name: &str, kind: SqlType| StructField { name: name.into(), kind };
        let strings = SqlType::Array(Box::new(SqlType::String));
        let entries = SqlType::Map(
            Box::new(SqlType::String),
            Box::new(SqlType::Struct(vec![field("F1", SqlType::Bigint)])),
        );
        let columns = [
            Column::key("K", SqlType::Struct(vec![field("F1", strings)])),
            Column::value("DEC", SqlType::Decimal { precision: 4, scale: 2 }),
            Column::value("COMPLEX", SqlType::Struct(vec![field("ENTRIES", entries)])),
            Column::value("DATE", SqlType::Date),
        ];
        let expected = r#"syntax = "proto3";

import "confluent/type/decimal.proto";
import "google/type/date.proto";

message ConnectDefault1 {
  ConnectDefault2 K = 1;
  confluent.type.Decimal DEC = 2 [(confluent.field_meta) = {
    params: [
      {
        value: "4",
        key: "precision"
      },
      {
        value: "2",
        key: "scale"
      }
    ]
  }];
  ConnectDefault3 COMPLEX = 3;
  google.type.Date DATE = 4;

  message ConnectDefault2 {
    repeated string F1 = 1;
  }
  message ConnectDefault3 {
    repeated ConnectDefault4Entry ENTRIES = 1;
__
    message ConnectDefault4Entry {
      string key = 1;
      ConnectDefault5 value = 2;
____
      message ConnectDefault5 {
        int64 F1 = 1;
      }
    }
  }
}
"#;
        // Blank lines between nested messages are indented too.
        let expected = expected.replace("____", "    ").replace("__", "  ");
        assert_eq!(declaration(&columns), expected);
    }
}
