//! Formats a plan for `EXPLAIN`: its operators, their keys, and the state that each keeps.

use std::fmt::Write as _;

use tidemill_sql_postgres::internal;

use super::operators::TOMBSTONE_RETENTION_DAYS;
use super::plan::{
    AggregateFunction, Deadline, Field, Node, Operator, Ordering, Reach, Side, TimeFilter, ViewPlan,
};
use super::scalar::{Function, Scalar};

/// Formats an expression with the names of its columns.
pub(super) fn text(scalar: &Scalar, fields: &[Field]) -> String {
    let (function, arguments) = match scalar {
        Scalar::Column(position) => return fields[*position].name.to_string(),
        Scalar::Outer(position) => return format!("${position}"),
        Scalar::Literal(_) => {
            return scalar.as_constant().map_or_else(String::new, |value| match value.try_as_str() {
                Some(Some(text)) => format!("'{text}'"),
                _ => tidemill_sql_standard::interval_ms(&value)
                    .map_or_else(|| value.to_string(), |ms| format!("{ms} ms")),
            });
        }
        Scalar::Call(function, arguments) => (function, arguments),
    };
    let parts: Vec<String> = arguments.iter().map(|argument| text(argument, fields)).collect();
    let all = parts.join(", ");
    match function {
        Function::Binary(symbol) => format!("({})", parts.join(&format!(" {symbol} "))),
        Function::Not => format!("NOT {all}"),
        Function::Negative => format!("-{all}"),
        Function::IsNull => format!("{all} IS NULL"),
        Function::IsTrue => format!("{all} IS TRUE"),
        Function::IsFalse => format!("{all} IS FALSE"),
        Function::Like { .. } => parts.join(" LIKE "),
        Function::Case => format!("CASE({all})"),
        Function::Cast(_) | Function::TryCast(_) => all,
        Function::In => format!("IN({all})"),
        Function::Named(name) => format!("{}({all})", name.to_uppercase()),
        Function::Template(template) => template.text_with(&parts),
        Function::Postgres(call) => match call.name() {
            internal::CAST => format!("CAST({all} AS {})", call.result),
            name if name.contains(char::is_alphabetic) => {
                format!("{}({all})", name.trim_start_matches('$').to_uppercase())
            }
            symbol if parts.len() == 1 => format!("{symbol}{all}"),
            symbol => format!("({})", parts.join(&format!(" {symbol} "))),
        },
    }
}

fn names(fields: &[Field], columns: impl IntoIterator<Item = usize>) -> String {
    format!("[{}]", columns.into_iter().map(|column| &*fields[column].name).collect::<Vec<_>>().join(", "))
}

fn ordered_by(ordering: &Ordering, fields: &[Field]) -> String {
    let order = names(fields, ordering.order.iter().map(|key| key.column));
    format!("partition by {} order by {order}", names(fields, ordering.partition.iter().copied()))
}

impl ViewPlan {
    /// Returns one line for each operator, the result first.
    pub fn explain(&self) -> String {
        let key =
            self.key.as_ref().map_or("generated".to_owned(), |key| names(&self.fields, key.iter().copied()));
        let state = if self.only_appends() { "" } else { "; state: every row" };
        let execution = if self.execution.is_partitioned() { "" } else { "; in epochs" };
        let mut lines =
            format!("Result {}, key {key}{state}{execution}\n", names(&self.fields, 0..self.fields.len()));
        for (id, node) in self.nodes.iter().enumerate().rev() {
            let inputs: String = node.inputs.iter().map(|input| format!(" <- #{input}")).collect();
            let state = self.state(node).map_or_else(String::new, |state| format!("; state: {state}"));
            writeln!(lines, "#{id} {}{inputs}{state}", self.title(node)).expect("a string accepts any text");
        }
        lines
    }

    fn title(&self, node: &Node) -> String {
        let input: Vec<Field> =
            node.inputs.iter().flat_map(|input| self.nodes[*input].fields.clone()).collect();
        let output = |first: usize| names(&node.fields, first..node.fields.len());
        match &node.operator {
            Operator::Scan(scan) => {
                format!("Scan {} {}", scan.source, names(&scan.columns, 0..scan.columns.len()))
            }
            Operator::Watermark { delay_ms, idle_timeout_ms, .. } => {
                format!("Watermark delay {delay_ms} ms, idle timeout {idle_timeout_ms} ms")
            }
            Operator::Expire { ttl_ms, .. } => format!("Expire after {ttl_ms} ms"),
            Operator::TimeFilter(filter) => {
                let order = if filter.keeps_greater { ">" } else { "<" };
                let equality = if filter.keeps_equal { "=" } else { "" };
                let bound = text(&filter.bound, &TimeFilter::clock_fields());
                let exemption =
                    filter.exemption.map_or_else(String::new, |column| format!(" OR {}", input[column].name));
                format!("Time filter {} {order}{equality} {bound}{exemption}", input[filter.value].name)
            }
            Operator::Latest { key_count } => format!("Latest by {}", names(&input, 0..*key_count)),
            Operator::Values { rows } => format!("Values, {} rows", rows.len()),
            Operator::Filter { condition } => format!("Filter {}", text(condition, &input)),
            Operator::Project { .. } => format!("Project {}", output(0)),
            Operator::Unnest { columns, .. } => format!("Unnest {}", names(&input, columns.iter().copied())),
            Operator::Union => "Union".to_owned(),
            Operator::Exchange { keys: None, .. } => "Repartition by partition number".to_owned(),
            Operator::Exchange { keys: Some(keys), .. } if keys.is_empty() => {
                "Repartition to one task".to_owned()
            }
            Operator::Exchange { keys: Some(keys), .. } => {
                format!("Repartition by {}", names(&input, keys.iter().copied()))
            }
            Operator::Aggregate { keys, .. } => {
                format!("Aggregate {} by {}", output(keys.len()), names(&input, keys.iter().copied()))
            }
            Operator::FinalAggregate { keys, .. } => {
                format!(
                    "Aggregate {} by {}, emit final",
                    output(keys.len()),
                    names(&input, keys.iter().copied())
                )
            }
            Operator::ReadProgress => "Read progress".to_owned(),
            Operator::Join(join) | Operator::TemporalJoin(join) => {
                let temporal = if matches!(node.operator, Operator::Join(_)) { "" } else { " temporal" };
                let key_names = |side: Side| {
                    names(
                        &self.nodes[node.inputs[side.index()]].fields,
                        join.keys.iter().map(|key| key.columns[side.index()]),
                    )
                };
                let condition = join
                    .condition
                    .as_ref()
                    .map_or_else(String::new, |condition| format!(" and {}", text(condition, &input)));
                format!(
                    "{:?}{temporal} join on {} = {}{condition}",
                    join.kind,
                    key_names(Side::Left),
                    key_names(Side::Right)
                )
            }
            Operator::Sessions(sessions) => {
                let keys = names(&input, sessions.keys.iter().copied());
                format!(
                    "Aggregate {} by {keys} in sessions with a gap of {} ms",
                    output(sessions.keys.len() + 2),
                    sessions.gap_ms
                )
            }
            Operator::TopN { ordering, limit, .. } | Operator::SmallTopN { ordering, limit } => {
                format!("Top {limit} {}", ordered_by(ordering, &input))
            }
            Operator::Over { ordering, reach, .. } => {
                let cost =
                    if *reach == Reach::Partition { ", recomputed for the whole partition" } else { "" };
                format!("Over {} {}{cost}", output(input.len()), ordered_by(ordering, &input))
            }
            Operator::Finalize { deadline } => format!("Emit final by {}", input[deadline.column].name),
        }
    }

    /// Describes the state of a node, and whether anything limits it.
    fn state(&self, node: &Node) -> Option<String> {
        let is_append_only = node.inputs.iter().all(|input| self.nodes[*input].is_append_only);
        let (content, deadlines): (&str, &[Option<Deadline>]) = match &node.operator {
            Operator::Expire { .. } => return Some("the rows within the TTL".to_owned()),
            Operator::Finalize { .. } => return Some("the rows ahead of the watermark".to_owned()),
            Operator::Latest { .. } if self.keeps_tombstones(node) => {
                return Some(format!(
                    "one row per key of the table, and deleted keys for {TOMBSTONE_RETENTION_DAYS} days"
                ));
            }
            Operator::Latest { .. } => return Some("one row per key of the table".to_owned()),
            Operator::TemporalJoin(_) => {
                return Some("the rows of the table, and the stream rows that wait for it".to_owned());
            }
            Operator::FinalAggregate { .. } => return Some("the groups ahead of the watermark".to_owned()),
            Operator::Aggregate { keys, calls, deadline } => {
                let keeps_values = calls.iter().any(|call| call.keeps_arguments(is_append_only));
                let recomputes =
                    calls.iter().any(|call| matches!(call.function, AggregateFunction::Other(_)));
                let content = match (keeps_values, recomputes) {
                    (false, _) if keys.is_empty() => return Some("one row".to_owned()),
                    (false, _) => "one row per group",
                    (true, false) => "the distinct values of each group",
                    (true, true) => "the distinct values of each group, which are read for each change",
                };
                (content, std::slice::from_ref(deadline))
            }
            Operator::TimeFilter(_) => ("all rows", &[None]),
            Operator::Join(join) => ("all rows of both inputs", &join.deadlines),
            Operator::Sessions(sessions) => ("one row per session", std::slice::from_ref(&sessions.deadline)),
            Operator::TopN { ordering, .. } | Operator::SmallTopN { ordering, .. }
                if is_append_only && ordering.partition.is_empty() =>
            {
                return Some("the top rows".to_owned());
            }
            Operator::TopN { ordering, .. } | Operator::SmallTopN { ordering, .. } if is_append_only => {
                ("the top rows of each partition", std::slice::from_ref(&ordering.deadline))
            }
            Operator::TopN { ordering, .. } | Operator::Over { ordering, .. } => {
                ("all rows", std::slice::from_ref(&ordering.deadline))
            }
            _ => return None,
        };
        let limit = match () {
            () if deadlines.iter().all(Option::is_some) => "until the watermark passes",
            () if self.grows(node) => "UNBOUNDED",
            () => "limited by the tables and the TTL",
        };
        Some(format!("{content}, {limit}"))
    }

    /// Returns whether a node reads a stream that has no TTL.
    fn grows(&self, node: &Node) -> bool {
        let mut grows = Vec::with_capacity(self.nodes.len());
        for node in &self.nodes {
            grows.push(match node.operator {
                Operator::Scan(_) => true,
                Operator::Expire { .. } | Operator::Latest { .. } | Operator::Values { .. } => false,
                _ => node.inputs.iter().any(|input| grows[*input]),
            });
        }
        node.inputs.iter().any(|input| grows[*input])
    }
}
