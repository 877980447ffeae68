//! Builds the topologies for the recorded Kafka Streams cases in `versioned_tables.json`.

use tidemill_streams::{Materialized, ProcessError, Processor, ProcessorContext, Record, StreamsBuilder};

use super::case::Params;
use super::functions::{Text, even, pair, wrap};
use super::shorthand::{aggregated, by_letter, out, out_table, stream, table, versioned_table};

/// Looks up the key as of the timestamp in the record's value, and forwards that version.
struct History;

impl Processor<Text, Text, Text, Text> for History {
    fn process(
        &mut self,
        record: Record<Text, Text>,
        context: &mut ProcessorContext<'_, '_, Text, Text>,
    ) -> Result<(), ProcessError> {
        let mut table = context.versioned_store::<Text, String>("input")?;
        let found = match record.value.as_deref().and_then(|time| time.parse().ok()) {
            Some(time) => table.get_as_of(&record.key, time)?,
            None => table.get(&record.key)?,
        };
        context.forward(record.with_value(found.map(|(value, since)| format!("{value}@{since}"))));
        Ok(())
    }
}

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let input = versioned_table(builder, "input", params);
    let right = || versioned_table(builder, "right", params);
    match name {
        "versioned_table" => out_table(&input),
        "versioned_filter" => out_table(&input.filter(|_, value| even(value))),
        "versioned_map_values" => out_table(&input.map_values(wrap)),
        "versioned_filter_then_materialize" => {
            out_table(&input.filter_materialized(|_, value| even(value), Materialized::named("store")));
        }
        "versioned_group" => out_table(&aggregated(&by_letter(&input))),
        "versioned_join" => out_table(&input.join(&right(), |left, right| pair(left, right))),
        "versioned_left_join" => out_table(&input.left_join(&right(), |left, right| pair(left, right))),
        "versioned_outer_join" => out_table(&input.outer_join(&right(), |left, right| pair(left, right))),
        "versioned_outer_join_with_plain" => {
            out_table(&input.outer_join(&table(builder, "right"), |left, right| pair(left, right)));
        }
        "versioned_history" => out(&stream(builder, "lookup").process(|| History, &["input"])),
        _ => return false,
    }
    true
}
