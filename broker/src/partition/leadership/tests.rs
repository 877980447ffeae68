//! Tests of the high watermark and the ISR proposals.

use super::*;

const LAG: Duration = Duration::from_secs(10);

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn state(isr: &[i32], partition_epoch: i32) -> Arc<PartitionImage> {
    Arc::new(PartitionImage { isr: isr.to_vec(), partition_epoch, ..PartitionImage::new(vec![1, 2, 3], 0) })
}

/// Broker 1 becomes the leader with 5 records and `min.insync.replicas=2`.
fn leader(isr: &[i32]) -> Leadership {
    let mut leadership = Leadership::new(1, state(isr, 0), 5);
    leadership.follow(state(isr, 0), 2, at(0));
    leadership
}

fn position(id: i32, end_offset: i64) -> FollowerFetch {
    FollowerFetch { id, broker_epoch: 7, is_active: true, start_offset: 0, end_offset }
}

fn ends_at(end_offset: i64) -> LeaderOffsets {
    LeaderOffsets { end_offset, high_watermark: 0 }
}

#[test]
fn the_high_watermark_is_the_lowest_end_in_the_isr() {
    let mut leader = leader(&[1, 2, 3]);
    leader.note_fetch(position(2, 9), ends_at(9), at(1));
    assert_eq!(leader.committed_offset(9, at(1)), None);
    leader.note_fetch(position(3, 6), ends_at(9), at(1));
    assert_eq!(leader.committed_offset(9, at(1)), Some(6));
    assert_eq!(leader.committed_offset(4, at(1)), Some(4));
}

#[test]
fn nothing_is_committed_below_min_isr() {
    assert_eq!(leader(&[1]).committed_offset(9, at(1)), None);
}

#[test]
fn a_follower_joins_only_with_all_records_of_earlier_epochs_and_while_active() {
    let mut leader = leader(&[1, 2]);
    assert!(!leader.note_fetch(position(3, 4), ends_at(9), at(1)));
    assert!(!leader.note_fetch(FollowerFetch { is_active: false, ..position(3, 5) }, ends_at(9), at(1)));
    assert!(leader.note_fetch(position(3, 5), ends_at(9), at(1)));
    assert_eq!(
        leader.proposal(),
        Some(IsrProposal { partition_epoch: 0, isr: vec![1, 2, 3], joining: vec![(3, 7)] })
    );
}

#[test]
fn a_proposed_member_holds_back_the_high_watermark_until_the_controller_decides() {
    let mut leader = leader(&[1, 2]);
    leader.note_fetch(position(2, 9), ends_at(9), at(1));
    leader.note_fetch(position(3, 5), ends_at(9), at(1));
    assert_eq!(leader.committed_offset(9, at(5)), Some(5));
    leader.follow(state(&[1, 2], 1), 2, at(5));
    assert_eq!(leader.committed_offset(9, at(5)), Some(9));
}

#[test]
fn a_lagging_follower_counts_until_the_controller_removes_it() {
    let mut leader = leader(&[1, 2, 3]);
    leader.note_fetch(position(3, 5), ends_at(5), at(1));
    leader.note_fetch(position(2, 9), ends_at(9), at(1));
    leader.remove_lagging(9, LAG, at(11));
    assert_eq!(leader.proposal(), None);
    leader.remove_lagging(9, LAG, at(12));
    assert_eq!(leader.proposal().unwrap().isr, [1, 2]);
    assert_eq!(leader.committed_offset(9, at(12)), Some(5));
}

#[test]
fn a_follower_that_stays_one_fetch_behind_is_in_sync() {
    let mut leader = leader(&[1, 2]);
    for second in 5..40 {
        leader.note_fetch(position(2, second), ends_at(second + 1), at(second.unsigned_abs()));
    }
    leader.remove_lagging(41, LAG, at(40));
    assert_eq!(leader.proposal(), None);
}

#[test]
fn a_restarted_follower_replaces_its_progress_but_a_delayed_fetch_does_not() {
    let mut leader = leader(&[1, 2]);
    leader.note_fetch(position(3, 9), ends_at(9), at(1));
    leader.note_fetch(position(2, 9), ends_at(9), at(1));
    leader.note_fetch(position(2, 6), ends_at(9), at(1));
    assert_eq!(leader.copied_by_all(), 9);
    leader.note_fetch(FollowerFetch { broker_epoch: 8, ..position(2, 0) }, ends_at(9), at(2));
    leader.note_fetch(position(2, 9), ends_at(9), at(2));
    assert_eq!(leader.copied_by_all(), 0);
}
