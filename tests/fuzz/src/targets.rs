//! The list of fuzz targets.

use crate::{
    batch, expansions, jaas, json_rows, messages, pgoutput, properties, row_files, sasl, schemas, sql,
};

/// A parser of untrusted input.
pub struct Target {
    /// The name in `FUZZ_TARGETS`.
    pub name: &'static str,
    /// Panics if the parser mishandles the input.
    pub check: fn(&[u8]),
    /// Generates valid inputs to start from.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

/// All targets.
pub const TARGETS: [Target; 15] = [
    Target { name: "request", check: messages::check_request, seeds: messages::request_seeds },
    Target { name: "response", check: messages::check_response, seeds: messages::response_seeds },
    Target { name: "batch", check: batch::check, seeds: batch::seeds },
    Target { name: "sasl", check: sasl::check, seeds: sasl::seeds },
    Target { name: "jaas", check: jaas::check, seeds: jaas::seeds },
    Target { name: "properties", check: properties::check, seeds: properties::seeds },
    Target { name: "pgoutput", check: tidemill_connectors::fuzzing::check_pgoutput, seeds: pgoutput::seeds },
    Target { name: "sql", check: tidemill_sql::fuzzing::check_sql, seeds: sql::seeds },
    Target { name: "json-rows", check: tidemill_sql::fuzzing::check_json_row, seeds: json_rows::seeds },
    Target { name: "schemas", check: schemas::check, seeds: schemas::seeds },
    Target { name: "sql-planning", check: expansions::check_query, seeds: expansions::query_seeds },
    Target { name: "schema-limits", check: expansions::check_schema, seeds: expansions::schema_seeds },
    Target {
        name: "postgres-messages",
        check: tidemill_sql::fuzzing::check_postgres_message,
        seeds: row_files::message_seeds,
    },
    Target { name: "copy", check: tidemill_sql_files::fuzzing::check_copy, seeds: row_files::file_seeds },
    Target { name: "load", check: tidemill_sql_files::fuzzing::check_load, seeds: row_files::file_seeds },
];
