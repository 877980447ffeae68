//! Builds the topologies for the recorded Kafka Streams cases in `punctuation.json`.

use std::time::Duration;

use tidemill_streams::{
    ProcessError, Processor, ProcessorContext, PunctuationId, PunctuationType, Record, StoreBuilder,
    StreamsBuilder,
};

use super::case::Params;
use super::functions::{Text, pair};
use super::shorthand::{out, stream, texts};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let input = stream(builder, "input");
    let plan = match name {
        "punctuate" => Plan { schedules: vec![(params.ms("interval"), "tick")], ..Plan::default() },
        "punctuate_until_cancelled" => Plan {
            schedules: vec![(params.ms("interval"), "tick")],
            last_tick: Some(params.number("times")),
            ..Plan::default()
        },
        "punctuate_twice" => Plan {
            schedules: vec![(params.ms("interval"), "tick"), (params.ms("other"), "tock")],
            ..Plan::default()
        },
        "punctuate_since_first_record" => {
            Plan { schedules: vec![(params.ms("interval"), "tick")], awaits_record: true, ..Plan::default() }
        }
        "process_with_store" => {
            builder.add_state_store(StoreBuilder::key_value("last", texts(), texts()).in_memory());
            out(&input.process(|| WithLast, &["last"]));
            return true;
        }
        _ => return false,
    };
    out(&input.process(move || Ticking { plan: plan.clone(), ..Ticking::default() }, &[]));
    true
}

/// When to tick.
#[derive(Clone, Default)]
struct Plan {
    /// The intervals, each with the key of its ticks.
    schedules: Vec<(Duration, &'static str)>,
    /// Whether they are scheduled with the first record, not before.
    awaits_record: bool,
    /// The number of the tick that cancels its schedule.
    last_tick: Option<u64>,
}

/// Forwards every record; a tick forwards how many there were since the one before.
#[derive(Default)]
struct Ticking {
    /// Without schedules once they are scheduled.
    plan: Plan,
    scheduled: Vec<(PunctuationId, &'static str)>,
    records: u64,
    ticks: u64,
}

impl Ticking {
    fn start(&mut self, context: &mut ProcessorContext<'_, '_, Text, Text>) {
        for (interval, key) in std::mem::take(&mut self.plan.schedules) {
            self.scheduled.push((context.schedule(interval, PunctuationType::StreamTime), key));
        }
    }
}

impl Processor<Text, Text, Text, Text> for Ticking {
    fn init(&mut self, context: &mut ProcessorContext<'_, '_, Text, Text>) -> Result<(), ProcessError> {
        if !self.plan.awaits_record {
            self.start(context);
        }
        Ok(())
    }

    fn process(
        &mut self,
        record: Record<Text, Text>,
        context: &mut ProcessorContext<'_, '_, Text, Text>,
    ) -> Result<(), ProcessError> {
        self.start(context);
        self.records += 1;
        context.forward(record);
        Ok(())
    }

    fn punctuate(
        &mut self,
        punctuation: PunctuationId,
        timestamp: i64,
        context: &mut ProcessorContext<'_, '_, Text, Text>,
    ) -> Result<(), ProcessError> {
        let scheduled = self.scheduled.iter().find(|(id, _)| *id == punctuation);
        let key = scheduled.map(|(_, key)| (*key).to_owned());
        let records = std::mem::take(&mut self.records);
        context.forward(Record::new(key, Some(records.to_string()), timestamp));
        self.ticks += 1;
        if self.plan.last_tick == Some(self.ticks) {
            context.cancel(punctuation);
        }
        Ok(())
    }
}

/// Pairs a value with the one that its key had before.
struct WithLast;

impl Processor<Text, Text, Text, Text> for WithLast {
    fn process(
        &mut self,
        record: Record<Text, Text>,
        context: &mut ProcessorContext<'_, '_, Text, Text>,
    ) -> Result<(), ProcessError> {
        let last = context.key_value_store::<Text, Text>("last")?;
        let before = last.get(&record.key)?;
        last.put(&record.key, record.value.clone(), record.timestamp)?;
        let value = pair(before, &record.value);
        context.forward(record.with_value(Some(value)));
        Ok(())
    }
}
