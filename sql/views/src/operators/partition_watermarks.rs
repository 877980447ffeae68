//! Generates the watermark of a source whose partitions are all read by one task. It is the lowest of their watermarks.
//!
//! A partition that is added later starts at the lowest of the others, because their results up to it may be final.

use std::sync::Arc;

use super::changes::Change;
use super::interface::{Operator, Outcome, StepContext};
use super::watermark::Watermark;

#[derive(Clone)]
pub(super) struct PartitionWatermarks {
    topic: Arc<str>,
    /// By partition number.
    partitions: Vec<Watermark>,
}

impl PartitionWatermarks {
    pub(super) fn new(first: &Watermark, topic: Arc<str>, partition_count: i32) -> Self {
        Self { topic, partitions: (0..partition_count).map(|number| first.of_partition(number)).collect() }
    }

    fn emit_lowest(&self, step: &mut StepContext<'_>) {
        step.watermark = self.partitions.iter().map(Watermark::current).min().unwrap_or(i64::MIN);
    }
}

impl Operator for PartitionWatermarks {
    fn start(&mut self, step: &mut StepContext<'_>) -> Outcome {
        let mut lowest = None;
        for watermark in &mut self.partitions {
            if !watermark.load(step)? {
                watermark.begin_at(lowest.unwrap_or(i64::MIN), step)?;
            }
            lowest = Some(watermark.current().min(lowest.unwrap_or(i64::MAX)));
        }
        self.emit_lowest(step);
        Ok(())
    }

    fn process(&mut self, port: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let index = usize::try_from(step.input_partition).unwrap_or(usize::MAX);
        let Some(watermark) = self.partitions.get_mut(index) else {
            return Err(tidemill_streams::ProcessError::user(format!(
                "topic {} has got new partitions",
                self.topic
            )));
        };
        watermark.process(port, changes, step)?;
        self.emit_lowest(step);
        Ok(())
    }

    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        for (number, watermark) in (0..).zip(&mut self.partitions) {
            let mut lagging = step.lagging_partitions.iter();
            step.is_caught_up = !lagging.any(|other| other.partition == number && other.topic == self.topic);
            watermark.wake(step)?;
        }
        self.emit_lowest(step);
        Ok(())
    }
}
