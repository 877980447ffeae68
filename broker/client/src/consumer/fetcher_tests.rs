//! Tests the fetcher state machine with a simulated clock.

use std::collections::HashMap;
use std::time::Duration;

use bytes::Bytes;
use tidemill_environment::{Now, SeededRandom};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::{BatchBuilder, BatchOptions};

use super::assignors::fixtures::{cluster, of_t};
use super::buffered::ReadOptions;
use super::errors::PollError;
use super::fetch_plan::{FetchEffect, FetchTarget, ResetTarget};
use super::fetcher::{FetchResult, Fetcher, FetcherSettings};
use super::partition_state::Position;
use crate::config::{AutoOffsetReset, IsolationLevel};
use crate::connection::Backoff;
use crate::list_offsets::EARLIEST;
use crate::{OffsetAndMetadata, OffsetAndTimestamp, TopicPartition};

const MAX_WAIT: Duration = Duration::from_millis(500);

fn fetcher(reset: AutoOffsetReset) -> Fetcher {
    let settings = FetcherSettings {
        reset,
        partition_bytes: 1_000,
        buffer_bytes: 1_500,
        max_wait: MAX_WAIT,
        read: ReadOptions { check_crcs: true, isolation_level: IsolationLevel::ReadUncommitted },
        backoff: Backoff { first: Duration::from_millis(100), max: Duration::from_secs(1) },
    };
    Fetcher::new(settings, SeededRandom::new(2))
}

fn at(ms: i64) -> Now {
    Now::at_ms(ms)
}

fn only(partition: i32) -> TopicPartition {
    of_t(&[partition]).remove(0)
}

fn batch(base_offset: i64, records: usize) -> Bytes {
    let mut builder =
        BatchBuilder::new(BatchOptions { base_offset, leader_epoch: 3, ..BatchOptions::default() });
    for _ in 0..records {
        builder.try_append(0, None, Some(&[b'x'; 50]), &[]).unwrap();
    }
    builder.build().unwrap()
}

fn answer(code: ErrorCode, records: Bytes) -> FetchResult {
    FetchResult {
        code,
        high_watermark: 100,
        last_stable_offset: 100,
        diverging_end: None,
        aborted: Vec::new(),
        records,
    }
}

fn fetches(effects: &[FetchEffect]) -> Vec<FetchTarget> {
    let of = |effect: &FetchEffect| match effect {
        FetchEffect::Fetch { targets, .. } => targets.clone(),
        _ => Vec::new(),
    };
    effects.iter().flat_map(of).collect()
}

fn reset_target(effects: &[FetchEffect]) -> ResetTarget {
    let found = effects.iter().find_map(|effect| match effect {
        FetchEffect::ListOffsets { targets, .. } => targets.first().cloned(),
        _ => None,
    });
    found.expect("an offset is asked for")
}

/// A fetcher that fetches partition 0 of `t` from offset 10 on.
fn fetching() -> (Fetcher, Vec<FetchTarget>) {
    let mut fetcher = fetcher(AutoOffsetReset::Earliest);
    fetcher.add(only(0), false, false);
    fetcher.seek(&only(0), Position { offset: 10, epoch: 3 });
    let targets = fetches(&fetcher.drain(at(0), &cluster(&[("t", 2)])).0);
    assert_eq!(targets.len(), 1);
    (fetcher, targets)
}

fn answered(fetcher: &mut Fetcher, targets: Vec<FetchTarget>, answer: FetchResult) {
    let answers = HashMap::from([(targets[0].partition.clone(), answer)]);
    fetcher.on_fetch(1, targets, Some(answers), Duration::ZERO);
}

#[test]
fn auto_offset_reset_applies_without_a_committed_offset() {
    let mut fetcher = fetcher(AutoOffsetReset::Earliest);
    let view = cluster(&[("t", 1)]);
    fetcher.add(only(0), true, false);
    let (effects, _) = fetcher.drain(at(0), &view);
    let [FetchEffect::FetchCommitted { partitions }] = effects.as_slice() else { panic!("{effects:?}") };
    fetcher.on_committed(&only(0), partitions[0].1, Ok(None), Duration::ZERO);
    let target = reset_target(&fetcher.drain(at(0), &view).0);
    assert_eq!(target.timestamp, EARLIEST);
    let found = OffsetAndTimestamp { offset: 5, timestamp: -1, leader_epoch: None };
    fetcher.on_reset(&target, Ok(Some(found)), Duration::ZERO);
    assert_eq!(fetches(&fetcher.drain(at(0), &view).0)[0].position.offset, 5);
}

#[test]
fn fetching_starts_at_the_committed_offset() {
    let mut fetcher = fetcher(AutoOffsetReset::None);
    let view = cluster(&[("t", 1)]);
    fetcher.add(only(0), true, false);
    let (effects, _) = fetcher.drain(at(0), &view);
    let [FetchEffect::FetchCommitted { partitions }] = effects.as_slice() else { panic!("{effects:?}") };
    let committed = OffsetAndMetadata::new(42);
    fetcher.on_committed(&only(0), partitions[0].1, Ok(Some(committed)), Duration::ZERO);
    assert_eq!(fetches(&fetcher.drain(at(0), &view).0)[0].position.offset, 42);
}

#[test]
fn one_fetch_per_broker_prefetches_up_to_the_buffer_limit() {
    let (mut fetcher, targets) = fetching();
    let view = cluster(&[("t", 2)]);
    fetcher.add(only(1), false, false);
    fetcher.seek(&only(1), Position { offset: 0, epoch: -1 });
    assert!(fetches(&fetcher.drain(at(0), &view).0).is_empty(), "the broker is busy");
    answered(&mut fetcher, targets, answer(ErrorCode::None, batch(10, 10)));
    let targets = fetches(&fetcher.drain(at(0), &view).0);
    let offsets: Vec<i64> = targets.iter().map(|target| target.position.offset).collect();
    assert_eq!(offsets, [20, 0], "nothing was polled yet");
    answered(&mut fetcher, targets, answer(ErrorCode::None, batch(20, 10)));
    let targets = fetches(&fetcher.drain(at(10_000), &view).0);
    assert_eq!(targets.len(), 1, "partition 0 has buffered its share");
    assert_eq!(fetcher.take(1_000).unwrap().iter().map(|batch| batch.len()).sum::<usize>(), 20);
    assert_eq!(fetcher.position(&only(0)).unwrap().unwrap(), Position { offset: 30, epoch: 3 });
}

#[test]
fn a_full_buffer_stops_fetches_unless_its_partitions_are_paused() {
    let (mut fetcher, targets) = fetching();
    answered(&mut fetcher, targets, answer(ErrorCode::None, batch(10, 50)));
    fetcher.add(only(1), false, false);
    fetcher.seek(&only(1), Position { offset: 0, epoch: -1 });
    assert_eq!(fetches(&fetcher.drain(at(0), &cluster(&[("t", 2)])).0), []);
    fetcher.set_paused(&only(0), true);
    let targets = fetches(&fetcher.drain(at(0), &cluster(&[("t", 2)])).0);
    assert_eq!(targets.iter().map(|target| &target.partition).collect::<Vec<_>>(), [&only(1)]);
}

#[test]
fn max_wait_is_short_while_a_full_partition_is_omitted() {
    let (mut fetcher, targets) = fetching();
    answered(&mut fetcher, targets, answer(ErrorCode::None, batch(10, 20)));
    fetcher.add(only(1), false, false);
    fetcher.seek(&only(1), Position { offset: 0, epoch: -1 });
    let max_wait = |fetcher: &mut Fetcher| match fetcher.drain(at(0), &cluster(&[("t", 2)])).0.as_slice() {
        [FetchEffect::Fetch { max_wait, targets, .. }] => (*max_wait, targets.clone()),
        effects => panic!("{effects:?}"),
    };
    let (beside_full, targets) = max_wait(&mut fetcher);
    assert!(beside_full < MAX_WAIT / 10, "{beside_full:?}");
    answered(&mut fetcher, targets, answer(ErrorCode::None, Bytes::new()));
    fetcher.take(1_000).unwrap();
    assert_eq!(max_wait(&mut fetcher).0, MAX_WAIT, "nobody is left out");
}

#[test]
fn a_seek_discards_buffered_and_in_flight_records() {
    let (mut fetcher, targets) = fetching();
    fetcher.seek(&only(0), Position { offset: 77, epoch: -1 });
    answered(&mut fetcher, targets, answer(ErrorCode::None, batch(10, 1)));
    assert!(fetcher.take(10).unwrap().is_empty());
    let targets = fetches(&fetcher.drain(at(0), &cluster(&[("t", 1)])).0);
    assert_eq!(targets[0].position.offset, 77);
}

#[test]
fn a_leader_change_backs_off_and_refreshes_metadata() {
    let (mut fetcher, targets) = fetching();
    let view = cluster(&[("t", 1)]);
    answered(&mut fetcher, targets, answer(ErrorCode::NotLeaderOrFollower, Bytes::new()));
    let (effects, wake_at) = fetcher.drain(at(0), &view);
    assert!(effects.is_empty());
    assert!(wake_at.unwrap() >= Duration::from_millis(80));
    let (effects, _) = fetcher.drain(at(200), &view);
    assert!(effects.contains(&FetchEffect::RefreshMetadata));
    assert_eq!(fetches(&effects).len(), 1);
}

#[test]
fn an_offset_out_of_range_is_reset_or_reported() {
    let (mut fetcher, targets) = fetching();
    answered(&mut fetcher, targets, answer(ErrorCode::OffsetOutOfRange, Bytes::new()));
    let target = reset_target(&fetcher.drain(at(0), &cluster(&[("t", 1)])).0);
    assert_eq!(target.timestamp, EARLIEST);

    let mut strict = self::fetcher(AutoOffsetReset::None);
    strict.add(only(0), true, false);
    strict.seek(&only(0), Position { offset: 10, epoch: -1 });
    let targets = fetches(&strict.drain(at(0), &cluster(&[("t", 1)])).0);
    answered(&mut strict, targets, answer(ErrorCode::OffsetOutOfRange, Bytes::new()));
    assert!(matches!(strict.take_error(), Some(PollError::OffsetOutOfRange { offset: 10, .. })));
    assert!(strict.drain(at(10_000), &cluster(&[("t", 1)])).0.is_empty(), "stopped until a seek");
}

#[test]
fn a_position_error_is_dropped_with_its_position() {
    let moves: [fn(&mut Fetcher); 2] =
        [|fetcher| assert!(fetcher.seek_to_time(&only(0), EARLIEST)), |fetcher| fetcher.remove(&only(0))];
    for move_away in moves {
        let mut strict = fetcher(AutoOffsetReset::None);
        strict.add(only(0), true, false);
        strict.seek(&only(0), Position { offset: 10, epoch: -1 });
        let targets = fetches(&strict.drain(at(0), &cluster(&[("t", 1)])).0);
        answered(&mut strict, targets, answer(ErrorCode::OffsetOutOfRange, Bytes::new()));
        strict.add(only(1), false, false);
        move_away(&mut strict);
        assert!(
            matches!(strict.take_error(), Some(PollError::NoOffset { partition }) if partition == only(1))
        );
        assert!(strict.take_error().is_none());
    }
}

#[test]
fn a_truncated_log_is_read_again_from_where_it_diverges() {
    let (mut fetcher, targets) = fetching();
    let diverging = FetchResult { diverging_end: Some(7), ..answer(ErrorCode::None, Bytes::new()) };
    answered(&mut fetcher, targets, diverging);
    assert_eq!(fetches(&fetcher.drain(at(0), &cluster(&[("t", 1)])).0)[0].position.offset, 7);
}

#[test]
fn a_corrupt_batch_is_reported_and_refetched_until_a_seek() {
    let (mut fetcher, targets) = fetching();
    let mut bytes = batch(10, 2).to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    answered(&mut fetcher, targets, answer(ErrorCode::None, bytes.into()));
    assert!(matches!(fetcher.take(10), Err(PollError::Corrupt { offset: 10, .. })));
    assert_eq!(fetches(&fetcher.drain(at(0), &cluster(&[("t", 1)])).0)[0].position.offset, 10);
}

#[test]
fn prefetched_records_do_not_skip_a_corrupt_batch() {
    let (mut fetcher, targets) = fetching();
    let view = cluster(&[("t", 1)]);
    let mut bytes = batch(10, 2).to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    answered(&mut fetcher, targets, answer(ErrorCode::None, bytes.into()));
    let ahead = fetches(&fetcher.drain(at(0), &view).0);
    assert_eq!(ahead[0].position.offset, 12);
    assert!(fetcher.take(10).is_err());
    answered(&mut fetcher, ahead, answer(ErrorCode::None, batch(12, 2)));
    assert!(fetcher.take(10).unwrap().is_empty());
    assert_eq!(fetcher.position(&only(0)).unwrap().unwrap().offset, 10);
}

#[test]
fn truncation_resumes_from_the_poll_position() {
    let (mut fetcher, targets) = fetching();
    let view = cluster(&[("t", 1)]);
    answered(&mut fetcher, targets, answer(ErrorCode::None, batch(10, 10)));
    let ahead = fetches(&fetcher.drain(at(0), &view).0);
    let diverging = FetchResult { diverging_end: Some(15), ..answer(ErrorCode::None, Bytes::new()) };
    answered(&mut fetcher, ahead, diverging);
    assert_eq!(fetches(&fetcher.drain(at(0), &view).0)[0].position.offset, 10);
}

#[test]
fn held_partitions_are_not_fetched() {
    let mut fetcher = fetcher(AutoOffsetReset::Earliest);
    fetcher.add(only(0), false, true);
    assert!(fetcher.drain(at(0), &cluster(&[("t", 1)])).0.is_empty());
    fetcher.release_held();
    assert_eq!(fetcher.drain(at(0), &cluster(&[("t", 1)])).0.len(), 1);
}

#[test]
fn polls_serve_partitions_in_turn() {
    let mut fetcher = fetcher(AutoOffsetReset::Earliest);
    for partition in of_t(&[0, 1]) {
        fetcher.add(partition.clone(), false, false);
        fetcher.seek(&partition, Position { offset: 0, epoch: 3 });
    }
    let targets = fetches(&fetcher.drain(at(0), &cluster(&[("t", 2)])).0);
    let answers =
        of_t(&[0, 1]).into_iter().map(|partition| (partition, answer(ErrorCode::None, batch(0, 6))));
    fetcher.on_fetch(1, targets, Some(answers.collect()), Duration::ZERO);
    let served = [(); 4].map(|()| fetcher.take(2).unwrap()[0].partition());
    assert_eq!(served, [0, 1, 0, 1]);
}

#[test]
fn fetch_errors_are_retried_and_reported_as_in_java() {
    for (code, is_reported, waits) in [
        (ErrorCode::UnknownServerError, false, true),
        (ErrorCode::CorruptMessage, true, true),
        (ErrorCode::ThrottlingQuotaExceeded, false, false),
    ] {
        let (mut fetcher, targets) = fetching();
        answered(&mut fetcher, targets, answer(code, Bytes::new()));
        assert_eq!(fetcher.take_error().is_some(), is_reported, "{code:?}");
        let (effects, _) = fetcher.drain(at(if waits { 2_000 } else { 0 }), &cluster(&[("t", 2)]));
        assert_eq!(fetches(&effects).len(), 1, "{code:?}");
        assert_eq!(effects.contains(&FetchEffect::RefreshMetadata), waits, "{code:?}");
    }
}

#[test]
fn a_poll_that_only_skips_records_frees_room() {
    let (mut fetcher, targets) = fetching();
    // The batch ends before the position.
    answered(&mut fetcher, targets, answer(ErrorCode::None, batch(0, 5)));
    assert!(!fetcher.has_freed_room);
    assert!(fetcher.take(500).unwrap().is_empty());
    assert!(fetcher.has_freed_room);
}
