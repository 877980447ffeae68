//! Reads statements: text becomes the tree of `ast`. By hand, so that errors name the place and what should be there.
//!
//! In reading order: `lexer` splits the text, `cursor` walks over the tokens, `expression` and `primary` read what has a value,
//! `sql_type` types, `query` what follows SELECT, `create` what makes and changes sources, `statement` everything else.
//! `variables` replaces `${name}` beforehand.

mod create;
mod cursor;
mod error;
mod expression;
mod lexer;
mod primary;
mod query;
mod sql_type;
mod statement;
mod variables;

pub(crate) use error::line_and_column;
pub(crate) use primary::interval_unit;
pub(crate) use sql_type::{COMPOSED_TYPES, PLAIN_TYPES};
pub(crate) use statement::{ParsedStatement, parse, parse_expression};
pub(crate) use variables::substitute;
