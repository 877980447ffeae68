//! The methods of a task that runs in epochs: it reads several partitions of a topic, each up to a limit.

use super::source_queue::SourceQueue;
use super::stream_task::Task;
use crate::operator::TaskError;

impl Task {
    /// Returns the queue of each input partition.
    pub(crate) fn inputs(&self) -> impl Iterator<Item = &SourceQueue> {
        self.queues.iter()
    }

    /// Sets the offset of each partition at which processing stops.
    pub(crate) fn set_limits(&mut self, limit: impl Fn(&SourceQueue) -> i64) {
        self.queues.iter_mut().for_each(|source| source.limit = limit(source));
    }

    /// Returns the queue with the earliest record below its limit. The order among the queues does not change the result
    /// of an epoch, so a run need not end where their timestamps interleave.
    pub(super) fn choose_epoch_queue(&self) -> Option<usize> {
        let is_open =
            |source: &SourceQueue| source.queue.next_offset().is_some_and(|next| next < source.limit);
        let open = self.queues.iter().enumerate().filter(|(_, source)| is_open(source));
        open.filter_map(|(index, source)| Some((source.queue.head_timestamp()?, index)))
            .min()
            .map(|(_, index)| index)
    }

    /// Returns whether a processor has yet to emit some of the effects of its input.
    pub(crate) fn has_unfinished_work(&self) -> bool {
        self.nodes.has_unfinished_work()
    }

    /// Forwards the buffered records, unless a processor has other work left. Returns whether all work is finished then.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(crate) fn finish_work(&mut self) -> Result<bool, TaskError> {
        if self.has_unfinished_work() {
            return Ok(false);
        }
        self.nodes.flush()?;
        Ok(!self.has_unfinished_work())
    }
}
