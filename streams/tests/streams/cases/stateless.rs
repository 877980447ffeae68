//! Builds the topologies for the recorded Kafka Streams cases in `stateless.json`.

use tidemill_streams::{
    KStream, ProcessError, Processor, ProcessorContext, Produced, Record, Repartitioned, StreamsBuilder,
};

use super::case::Params;
use super::functions::{Text, characters, even, letter, pair, wrap};
use super::shorthand::{out, stream, texts};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, _params: &Params, builder: &StreamsBuilder) -> bool {
    let input = || stream(builder, "input");
    match name {
        "filter" => out(&input().filter(|_, value| even(value))),
        "filter_not" => out(&input().filter_not(|_, value| even(value))),
        "map_values" => out(&input().map_values(wrap)),
        "map_values_with_key" => out(&input().map_values_with_key(|key, value| pair(key, value))),
        "flat_map_values" => out(&input().flat_map_values(characters)),
        "peek" => out(&input().peek(|_, _| {})),
        "select_key" => out(&input().select_key(|_, value| letter(value))),
        "map" => out(&input().map(|key, value| (letter(&value), pair(key, value)))),
        "flat_map" => out(&input().flat_map(|key, value| {
            characters(value).into_iter().map(move |character| (character, key.clone()))
        })),
        "repartition" => {
            let by_letter = input().select_key(|_, value| letter(value));
            out(&by_letter.repartition(Repartitioned::with(texts(), texts())));
        }
        "merge" => out(&stream(builder, "left").merge(&stream(builder, "right"))),
        "split" => split(&input()),
        "split_without_default" => split_without_default(&input()),
        "to_chosen_topic" => input().to_dynamic(
            |_, value| if even(value) { "even".to_owned() } else { "odd".to_owned() },
            Produced::inherited(),
        ),
        "process" => out(&input().process(|| Twice, &[])),
        "process_values" => out(&input().process_values(|| Mark, &[])),
        _ => return false,
    }
    true
}

fn split(input: &KStream<Text, Text>) {
    let branches = input
        .named("to-")
        .split()
        .branch_named("even", |_, value| even(value))
        .branch_named("x", |_, value| letter(value).as_deref() == Some("x"))
        .default_branch_named("rest");
    for (branch, topic) in branches.iter().zip(["to-even", "to-x", "to-rest"]) {
        branch.to(topic, Produced::inherited());
    }
}

fn split_without_default(input: &KStream<Text, Text>) {
    let branches = input
        .split()
        .branch(|_, value| even(value))
        .branch(|_, value| letter(value).as_deref() == Some("x"))
        .no_default_branch();
    for (branch, topic) in branches.iter().zip(["even", "x"]) {
        branch.to(topic, Produced::inherited());
    }
}

/// Forwards a record, then one whose key is the letter of the value and which is a millisecond later.
struct Twice;

impl Processor<Text, Text, Text, Text> for Twice {
    fn process(
        &mut self,
        record: Record<Text, Text>,
        context: &mut ProcessorContext<'_, '_, Text, Text>,
    ) -> Result<(), ProcessError> {
        let key = letter(&record.value);
        let timestamp = record.timestamp + 1;
        context.forward(record.clone());
        context.forward(record.with_key(key).with_timestamp(timestamp));
        Ok(())
    }
}

/// Forwards a record with its value wrapped, but none without a value.
struct Mark;

impl Processor<Text, Text, Text, Text> for Mark {
    fn process(
        &mut self,
        record: Record<Text, Text>,
        context: &mut ProcessorContext<'_, '_, Text, Text>,
    ) -> Result<(), ProcessError> {
        if record.value.is_some() {
            let value = wrap(&record.value);
            context.forward(record.with_value(Some(value)));
        }
        Ok(())
    }
}
