//! Holds replies until the state that they reflect is durable.
//!
//! Every reply, even to a read, depends on the shard's records. It is released when the high watermark
//! reaches the log end offset at the time the reply was created.

use std::collections::VecDeque;

use super::step::ReplyToken;

/// A shard's held replies, in creation order.
#[derive(Debug)]
pub struct HeldReplies<R> {
    /// Log end offsets (exclusive, non-decreasing) and the replies that wait for each.
    queue: VecDeque<(i64, Vec<(ReplyToken, R)>)>,
}

impl<R> Default for HeldReplies<R> {
    fn default() -> Self {
        Self { queue: VecDeque::new() }
    }
}

impl<R> HeldReplies<R> {
    /// Holds `replies` until the high watermark reaches `end_offset`, the log end offset after their records.
    pub fn hold(&mut self, end_offset: i64, replies: Vec<(ReplyToken, R)>) {
        debug_assert!(self.queue.back().is_none_or(|(last, _)| *last <= end_offset), "end offset decreased");
        if !replies.is_empty() {
            self.queue.push_back((end_offset, replies));
        }
    }

    /// Removes and returns the replies that the high watermark covers.
    pub fn release(&mut self, high_watermark: i64) -> Vec<(ReplyToken, R)> {
        let covered = self.queue.partition_point(|(end_offset, _)| *end_offset <= high_watermark);
        self.queue.drain(..covered).flat_map(|(_, replies)| replies).collect()
    }

    /// Returns the offset that the oldest held replies wait for.
    #[must_use]
    pub fn next_offset(&self) -> Option<i64> {
        self.queue.front().map(|(end_offset, _)| *end_offset)
    }

    /// Discards all replies and returns their tokens.
    pub fn discard(&mut self) -> Vec<ReplyToken> {
        self.queue.drain(..).flat_map(|(_, replies)| replies).map(|(token, _)| token).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(token: u64) -> (ReplyToken, &'static str) {
        (ReplyToken(token), "reply")
    }

    fn tokens(replies: Vec<(ReplyToken, &str)>) -> Vec<u64> {
        replies.into_iter().map(|(token, _)| token.0).collect()
    }

    #[test]
    fn a_reply_is_released_when_the_high_watermark_covers_its_records() {
        let mut held = HeldReplies::default();
        held.hold(3, vec![reply(1)]);
        held.hold(3, vec![reply(2)]);
        held.hold(5, vec![reply(3)]);
        assert!(held.release(2).is_empty());
        assert_eq!(held.next_offset(), Some(3));
        assert_eq!(tokens(held.release(4)), [1, 2]);
        assert_eq!(tokens(held.release(5)), [3]);
        assert_eq!(held.next_offset(), None);
    }

    #[test]
    fn discard_returns_the_tokens_of_held_replies() {
        let mut held = HeldReplies::default();
        held.hold(3, vec![reply(1), reply(2)]);
        assert_eq!(held.discard(), [ReplyToken(1), ReplyToken(2)]);
        assert!(held.release(10).is_empty());
    }
}
