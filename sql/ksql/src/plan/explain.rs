//! Formats a plan for `EXPLAIN`: the last step first, each with its logger name in the processing log.
//!
//! ```text
//!  > [ SINK ] | Schema: `ID` STRING KEY, `N` BIGINT | Logger: processing.CSAS_O_1.O
//!       > [ PROJECT ] | Schema: `ID` STRING KEY, `N` BIGINT | Logger: processing.CSAS_O_1.Project
//! ```

use tidemill_sql_core::schema::Schema;

use super::{Node, Step};
use crate::catalog::Source;

impl Step {
    /// Returns the title of the step in `EXPLAIN` and its logger name in the processing log.
    pub fn names(&self) -> (&'static str, &'static str) {
        match self {
            Self::Source(_) => ("SOURCE", "KsqlTopic.Source"),
            Self::Filter { .. } => ("FILTER", "WhereFilter"),
            Self::Select { .. } => ("PROJECT", "Project"),
            Self::SelectKey { .. } => ("REKEY", "PartitionBy"),
            Self::FlatMap { .. } => ("FLAT_MAP", "FlatMap"),
            Self::Aggregate(step) if step.window.is_some() => ("WINDOW_AGGREGATE", "Aggregate"),
            Self::Aggregate(_) => ("AGGREGATE", "Aggregate"),
            Self::Join(_) => ("JOIN", "Join"),
            Self::View(_) => ("VIEW", "View"),
        }
    }
}

/// Returns the full logger name of a query step in the processing log.
pub fn logger(query: &str, step: &str) -> String {
    format!("processing.{query}.{step}")
}

/// Formats the plan of a query. `sink` is `None` for a query that writes no topic.
pub fn explain(query: &str, plan: &Node, sink: Option<&Source>) -> String {
    if let Step::View(view) = &plan.step {
        return view.explain();
    }
    let sink = sink.map(|sink| line(0, "SINK", &sink.schema, &logger(query, &sink.name)));
    let depth = usize::from(sink.is_some());
    sink.unwrap_or_default() + &steps(query, plan, depth)
}

fn steps(query: &str, node: &Node, depth: usize) -> String {
    let (title, step) = node.step.names();
    let inputs = node.inputs().into_iter().map(|input| steps(query, input, depth + 1));
    line(depth, title, &node.schema, &logger(query, step)) + &inputs.collect::<String>()
}

fn line(depth: usize, title: &str, schema: &Schema, logger: &str) -> String {
    format!("{} > [ {title} ] | Schema: {schema} | Logger: {logger}\n", "\t\t".repeat(depth))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analyzer::testing::first_query;

    #[test]
    fn explain_lists_steps_from_the_sink_with_logger_names() {
        let query = first_query(
            "CREATE STREAM s (k INT KEY, v INT) WITH (kafka_topic='s', value_format='JSON');
                 CREATE STREAM o AS SELECT k, v + 1 AS w FROM s WHERE v > 0;",
        );
        let text = explain("CSAS_O_1", &query.plan, Some(&query.sink));
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(
            lines[..2],
            [
                " > [ SINK ] | Schema: `K` INTEGER KEY, `W` INTEGER | Logger: processing.CSAS_O_1.O",
                "\t\t > [ PROJECT ] | Schema: `K` INTEGER KEY, `W` INTEGER | Logger: processing.CSAS_O_1.Project",
            ]
        );
        assert!(lines[2].starts_with("\t\t\t\t > [ FILTER ]") && lines[3].contains("[ SOURCE ]"), "{text}");
    }
}
