//! Analyzes the statements of unit tests.

use super::{Defaults, PersistentQuery, SinkTarget, define, persistent_query};
use crate::ast::Statement;
use crate::catalog::Catalog;
use crate::parser::parse;

/// Returns the catalog of some `CREATE` statements, and the queries among them.
pub(crate) fn analyze(text: &str) -> (Catalog, Vec<PersistentQuery>) {
    let defaults = Defaults::of(&[].into());
    let mut catalog = Catalog::default();
    let mut queries = Vec::new();
    for parsed in parse(text, &|_| None).unwrap() {
        match &parsed.statement {
            Statement::CreateSource(create) => catalog.put(define(create, &catalog, &defaults).unwrap()),
            Statement::CreateSourceAs(create) => {
                let target = SinkTarget {
                    name: &create.name,
                    span: create.span,
                    created: Some(create.kind),
                    properties: &create.properties,
                };
                let query = persistent_query(&create.query, target, &catalog, &defaults).unwrap();
                catalog.put(query.sink.clone());
                queries.push(query);
            }
            _ => panic!("not a CREATE statement: {}", parsed.text),
        }
    }
    (catalog, queries)
}

/// Returns the first query of some `CREATE` statements.
pub(crate) fn first_query(text: &str) -> PersistentQuery {
    analyze(text).1.remove(0)
}
