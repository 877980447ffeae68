//! A recursive-descent parser from SQL text to `ast`. It uses no parser generator, so that errors can give
//! the position and the expected tokens.
//!
//! `variables` substitutes `${name}` before parsing, `lexer` produces tokens, `cursor` steps through them and
//! `error` reports failures. The grammar is in `expression` and `primary` (expressions), `sql_type` (types),
//! `query` (`SELECT`), `create` (`CREATE`, `INSERT`, `ALTER`), `view` (materialized views) and
//! `statement` (the remaining statements). `script` splits text without parsing it.

mod create;
mod cursor;
mod error;
mod exact_type;
mod expression;
mod index;
mod lexer;
mod owned_table;
mod primary;
mod query;
mod script;
mod sql_type;
mod statement;
mod variables;
mod view;

pub use error::ParseError;
pub(crate) use error::line_and_column;
pub use owned_table::added_types;
pub use primary::interval_unit;
pub use script::{continuous_queries, find_word, split_statements, token_texts, without_nested_comments};
pub use sql_type::{COMPOSED_TYPES, PLAIN_TYPES};
pub use statement::{COMMANDS, ParsedStatement, parse, parse_column_type, parse_expression, parse_type};
pub use variables::substitute;
pub use view::parse_duration;
