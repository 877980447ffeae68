//! Pages of the documentation, made of what the code itself works with, and the help of a shell.
//!
//! `reference/statements.md` has a section for each statement; a test of the command line executes their examples. All else is what the
//! tables of parser, analyser, formats, functions and server say of themselves.

use std::fmt::Write;

use crate::analyzer::{PROPERTIES, PROPERTIES_OF_DEFINITIONS};
use crate::catalog::{PSEUDO_COLUMNS, WINDOW_BOUNDS};
use crate::parser::{COMPOSED_TYPES, PLAIN_TYPES};
use crate::{aggregates, formats, functions};

const MADE_BY: &str = "Made by `cargo run -p tidemill-sql --example reference`.";
const INTRODUCTION: &str = "\
What stands in `[]` can be left out, `|` is between alternatives, `...` means more of the same, and a duration is `10 SECONDS`. Names are
in capitals, however they are written, unless they stand in backquotes.

The examples work one after the other while `tidemill dev` runs, which makes up orders, page views and users. Type them into
`tidemill sql --server http://127.0.0.1:8088`, where `help create stream` shows what is here.

Elsewhere are [functions](sql-functions.md), what a `SELECT` without `EMIT` can do [beyond ksqlDB](compatibility.md#full-sql), and
[how to move from there](from-ksqldb.md).";
const PROPERTIES_TITLE: &str = "\
Properties

`WITH (property = value, ...)` says how a stream or table lies in its topic. The last three are only for statements that list columns.";
const SETTINGS: &str = "
## Settings

[Configuration](configuration.md#sql-server) lists the keys of `SET`, `ALTER SYSTEM` and the server's file.
";
const STATEMENTS: &str = include_str!("reference/statements.md");

/// Returns the syntax, the purpose and examples of the statements that begin with these words; nothing if there are none.
#[must_use]
pub fn statement_help(words: &str) -> String {
    let words = words.to_uppercase();
    let found = sections().filter(|(title, _)| title.split(" and ").any(|name| name.starts_with(&words)));
    let lines = found.flat_map(|(_, section)| section.lines()).filter(|line| !line.starts_with("```"));
    lines.map(|line| format!("{line}\n")).collect()
}

/// Returns a page with all statements, and with what can stand in them except for functions.
#[must_use]
pub fn sql_reference() -> String {
    let link = |(title, _): (&str, &str)| format!("[{title}](#{})", title.to_lowercase().replace(' ', "-"));
    let links: Vec<String> = sections().map(link).collect();
    let mut page = format!(
        "# SQL reference\n\n{MADE_BY}\n\n{INTRODUCTION}\n\n## Statements\n\n{}\n\n{STATEMENTS}",
        links.join(", ")
    );
    heading(&mut page, "Types", "type");
    for (names, _, description) in PLAIN_TYPES {
        row(&mut page, &names.join("`, `"), description);
    }
    for (name, parts, description) in COMPOSED_TYPES {
        row(&mut page, &format!("{name}{parts}"), description);
    }
    heading(&mut page, "Formats", "format");
    for format in formats::ALL {
        let place = if format.features.for_values { "keys and values" } else { "keys" };
        row(&mut page, format.name, &format!("{place}: {}", format.description));
    }
    heading(&mut page, PROPERTIES_TITLE, "property");
    for (name, description) in PROPERTIES.iter().chain(PROPERTIES_OF_DEFINITIONS) {
        row(&mut page, name, description);
    }
    heading(&mut page, "Pseudo columns", "column");
    for (name, kind, description) in PSEUDO_COLUMNS.into_iter().chain(WINDOW_BOUNDS) {
        row(&mut page, &format!("{name} {kind}"), description);
    }
    page.push_str(SETTINGS);
    page
}

/// Returns a page with all functions, in the order in which `SHOW FUNCTIONS` lists their categories.
#[must_use]
pub fn function_reference() -> String {
    let mut page = format!("# SQL functions\n\n{MADE_BY}\n");
    let mut last = "";
    for (category, function) in functions::all() {
        if category != last {
            heading(&mut page, category, "function");
            last = category;
        }
        for overload in function.overloads {
            let text = overload.signature().text(function.name);
            let more =
                if overload.description.is_empty() { function.description } else { overload.description };
            row(&mut page, &text, more);
        }
    }
    heading(&mut page, "AGGREGATE", "function");
    for function in &aggregates::ALL {
        for overload in function.overloads {
            row(&mut page, &overload.signature().text(function.name), function.description);
        }
    }
    page
}

/// Returns the sections about statements, with their titles.
fn sections() -> impl Iterator<Item = (&'static str, &'static str)> {
    STATEMENTS.split("### ").skip(1).map(|section| (section.lines().next().unwrap_or_default(), section))
}

/// Begins a table. Behind the title there can be paragraphs.
fn heading(page: &mut String, title: &str, column: &str) {
    let _ = write!(page, "\n## {title}\n\n| {column} | |\n|---|---|\n");
}

fn row(page: &mut String, name: &str, description: &str) {
    let _ = writeln!(page, "| `{}` | {} |", name.replace('|', "\\|"), description.replace('|', "\\|"));
}
