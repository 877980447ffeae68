//! Projection pushdown: finds the source columns and struct fields that a plan reads, working from the sink
//! to the source.

use std::sync::Arc;

use tidemill_sql_core::schema::Needed;

use super::{Aggregation, Node, Step};
use crate::ast::{Expression, ExpressionKind, SourceKind};

impl Node {
    /// Returns the source columns and fields required to compute the whole output of this step.
    ///
    /// Tables and joins require whole rows, because they store them and later versions resume from that
    /// state.
    pub fn needed(&self) -> Needed {
        needed_before(self, Needed::Whole)
    }
}

/// Returns the source columns and fields required to compute the `needed` part of a step's output.
fn needed_before(node: &Node, mut needed: Needed) -> Needed {
    let mut input_needed = Needed::default();
    match &node.step {
        Step::Source(source) if source.kind == SourceKind::Stream => {
            // The timestamp column provides the event time.
            source.timestamp.iter().for_each(|column| needed.add(&[&column.name], &Needed::Whole));
            needed
        }
        Step::Source(_) | Step::Join(_) | Step::View(_) => Needed::Whole,
        Step::Filter { input, condition } => {
            add_references(condition, &mut needed);
            needed_before(input, needed)
        }
        Step::SelectKey { input, keys: added, .. } | Step::FlatMap { input, functions: added } => {
            added.iter().for_each(|expression| add_references(expression, &mut needed));
            needed_before(input, needed)
        }
        Step::Select { input, values } => {
            for (column, value) in node.schema.value().zip(values) {
                match (path(value), needed.of(&column.name)) {
                    (Some(path), Some(needed)) => input_needed.add(&path, needed),
                    (Some(_), None) => {}
                    // An expression is evaluated even if its result is unused, and a failure is logged.
                    (None, _) => add_references(value, &mut input_needed),
                }
            }
            needed_before(input, input_needed)
        }
        Step::Aggregate(Aggregation { input, group_by, columns, functions, .. }) => {
            for name in columns {
                needed.of(name).into_iter().for_each(|needed| input_needed.add(&[name], needed));
            }
            group_by
                .iter()
                .chain(functions)
                .for_each(|expression| add_references(expression, &mut input_needed));
            needed_before(input, input_needed)
        }
    }
}

/// Adds the columns and fields that an expression depends on.
fn add_references(expression: &Expression, needed: &mut Needed) {
    let is_there = match &expression.kind {
        ExpressionKind::IsNull { operand, .. } => path(operand),
        _ => None,
    };
    match (is_there, path(expression)) {
        (Some(path), _) => needed.add(&path, &Needed::default()),
        (None, Some(path)) => needed.add(&path, &Needed::Whole),
        (None, None) => expression.parts().into_iter().for_each(|part| add_references(part, needed)),
    }
}

/// Returns the path of a column reference or a chain of struct field accesses, or `None` for other
/// expressions.
fn path(expression: &Expression) -> Option<Vec<&Arc<str>>> {
    match &expression.kind {
        ExpressionKind::Column { name, .. } => Some(vec![name]),
        ExpressionKind::Dereference { base, field } => {
            let mut path = path(base)?;
            path.push(field);
            Some(path)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analyzer::testing::first_query;

    const SOURCE: &str = "CREATE STREAM s (a STRUCT<x INT, y STRING, z STRUCT<w INT, v INT>>, b STRING, c INT) \
         WITH (kafka_topic='s', value_format='JSON');";

    /// Returns the paths that a query needs. A star marks a path whose whole value is needed.
    fn needed(query: &str) -> Vec<String> {
        let mut found = Vec::new();
        list("", &first_query(&format!("{SOURCE} {query}")).plan.needed(), &mut found);
        found
    }

    fn list(path: &str, needed: &Needed, found: &mut Vec<String>) {
        match needed {
            Needed::Whole => found.push(format!("{path}*")),
            Needed::Fields(fields) if fields.is_empty() => found.push(path.to_owned()),
            Needed::Fields(fields) => {
                fields.iter().for_each(|(name, needed)| list(&format!("{path}/{name}"), needed, found));
            }
        }
    }

    #[test]
    fn query_needs_only_the_paths_that_it_references() {
        let cases: [(&str, &[&str]); 7] = [
            ("CREATE STREAM o AS SELECT c FROM s;", &["/C*"]),
            (
                "CREATE STREAM o AS SELECT a->x AS x, a->z->w + 1 AS w FROM s WHERE b LIKE 'x%';",
                &["/A/X*", "/A/Z/W*", "/B*"],
            ),
            ("CREATE STREAM o AS SELECT c FROM s WHERE a IS NOT NULL;", &["/A", "/C*"]),
            ("CREATE STREAM o AS SELECT a, a->x AS x FROM s;", &["/A*"]),
            ("CREATE STREAM o AS SELECT a->y AS y, c FROM s PARTITION BY a->y;", &["/A/Y*", "/C*"]),
            (
                "CREATE TABLE o AS SELECT a->x AS x, COUNT(*) AS n, SUM(a->z->v) AS total FROM s GROUP BY a->x;",
                &["/A/X*", "/A/Z/V*", "/ROWTIME*"],
            ),
            (
                "CREATE TABLE t (k INT PRIMARY KEY, v INT) WITH (kafka_topic='t', value_format='JSON'); \
                 CREATE STREAM o AS SELECT k, c FROM s JOIN t ON s.c = t.k;",
                &["*"],
            ),
        ];
        for (query, expected) in cases {
            assert_eq!(needed(query), expected, "{query}");
        }
    }
}
