//! Tests the transaction state machine's handling of broker errors.

use tidemill_protocol::ErrorCode;
use tidemill_recovery::{Recoverable, Recovery};

use super::effects::{Call, CallEnd, CoordinatorResponse, Operation, TransactionEffect};
use super::fixtures::{World, ms, named, offsets, partition};
use crate::producer::effects::BatchFailure;

#[test]
fn a_failed_batch_requires_an_abort_and_in_protocol_1_an_epoch_bump() {
    for code in [
        ErrorCode::TransactionAbortable,
        ErrorCode::InvalidProducerEpoch,
        ErrorCode::InvalidTxnState,
        ErrorCode::OutOfOrderSequenceNumber,
        ErrorCode::UnknownProducerId,
        ErrorCode::MessageTooLarge,
        ErrorCode::UnknownServerError,
        ErrorCode::NotEnoughReplicas,
    ] {
        for version in [1, 2] {
            let mut world = World::open(version);
            world.machine.want(0);
            world.drain().into_iter().for_each(|call| world.code(&call, ErrorCode::None));
            world.machine.on_produce();
            world.fail_batch(code);
            let refused = world.machine.commit().unwrap_err();
            assert_eq!((refused.recovery(), refused.code()), (Recovery::Abort, Some(code)));
            assert_eq!(world.machine.begin().unwrap_err().recovery(), Recovery::Abort);
            assert_eq!(world.machine.send_offsets(offsets("g")).unwrap_err().recovery(), Recovery::Abort);
            world.machine.abort().unwrap();
            assert_eq!(world.succeed(), Call::End { committed: false });
            if version == 1 {
                let init = world.call();
                assert_eq!(init.call, Call::Init { recover: Some((7, 0)) }, "{code:?}");
                world.answer(&init, named(ErrorCode::None, 7, 1));
            }
            world.drain();
            assert_eq!(world.outcome(Operation::Abort), Ok(()));
            assert_eq!(world.machine.begin(), Ok(()));
        }
    }
}

#[test]
fn a_batch_that_fails_while_committing_fails_the_commit() {
    let mut world = World::open(2);
    world.machine.on_produce();
    world.settled = false;
    world.machine.commit().unwrap();
    let operation = Operation::Commit;
    world.machine.on_batch_failed(&partition(), &BatchFailure::Timeout { last: None });
    world.settled = true;
    assert_eq!(world.outcome(operation).unwrap_err().recovery(), Recovery::Abort);
    assert!(world.drain().is_none(), "nothing is committed");
    world.machine.abort().unwrap();
    assert_eq!(world.call().call, Call::End { committed: false });
}

#[test]
fn fencing_errors_fail_the_producer() {
    for code in [ErrorCode::ProducerFenced, ErrorCode::InvalidProducerEpoch] {
        for version in [1, 2] {
            let mut world = World::open(version);
            world.machine.want(0);
            world.drain().into_iter().for_each(|call| world.code(&call, ErrorCode::None));
            world.machine.on_produce();
            world.machine.commit().unwrap();
            let end = world.call();
            world.code(&end, code);
            let error = world.outcome(Operation::Commit).unwrap_err();
            assert_eq!((error.recovery(), error.code()), (Recovery::Fenced, Some(code)));
            assert!(!error.cause().unwrap().may_be_committed, "the coordinator refused the first try");
            assert_eq!(world.machine.begin().unwrap_err().recovery(), Recovery::Fenced);
            assert_eq!(world.machine.abort().unwrap_err().recovery(), Recovery::Fenced);
            assert!(world.drain().is_none());
        }
    }
    let mut world = World::open(2);
    world.fail_batch(ErrorCode::ProducerFenced);
    assert_eq!(world.machine.abort().unwrap_err().recovery(), Recovery::Fenced);
    let mut world = World::new();
    world.machine.init().unwrap();
    let call = world.call();
    world.code(&call, ErrorCode::ProducerFenced);
    assert_eq!(world.outcome(Operation::Init).unwrap_err().recovery(), Recovery::Fenced);
}

#[test]
fn unrecoverable_errors_are_fatal() {
    for code in
        [ErrorCode::TransactionalIdAuthorizationFailed, ErrorCode::InvalidTxnState, ErrorCode::InvalidRequest]
    {
        let mut world = World::open(2);
        world.machine.on_produce();
        world.machine.on_batch_written();
        world.machine.commit().unwrap();
        let end = world.call();
        world.code(&end, code);
        assert_eq!(world.outcome(Operation::Commit).unwrap_err().recovery(), Recovery::Fatal, "{code:?}");
        assert!(world.is_failed());
        world.drain();
        assert!(matches!(world.effects.last(), Some(TransactionEffect::DropAll { .. })));
    }
    let mut world = World::new();
    world.machine.init().unwrap();
    let call = world.call();
    let end = CallEnd::Unanswered { reason: "no version".to_owned(), retriable: false };
    world.machine.on_call_end(call.number, end, world.now);
    assert_eq!(world.outcome(Operation::Init).unwrap_err().recovery(), Recovery::Fatal);
}

#[test]
fn retriable_errors_back_off_and_concurrent_transactions_only_briefly() {
    for code in [
        ErrorCode::ConcurrentTransactions,
        ErrorCode::CoordinatorLoadInProgress,
        ErrorCode::NotCoordinator,
        ErrorCode::CoordinatorNotAvailable,
        ErrorCode::RequestTimedOut,
    ] {
        let mut world = World::open(1);
        world.machine.want(0);
        let call = world.call();
        world.code(&call, code);
        let (effects, wake_at) = world.machine.drain(world.now, true);
        assert!(effects.is_empty());
        let delay = wake_at.unwrap() - world.now;
        let range = if code == ErrorCode::ConcurrentTransactions { ms(1)..ms(21) } else { ms(79)..ms(121) };
        assert!(range.contains(&delay), "{code:?}: {delay:?}");
        assert_eq!(world.call().call, call.call, "{code:?}");
    }
}

#[test]
fn an_error_after_a_lost_commit_response_reports_may_be_committed() {
    let mut world = World::open(2);
    world.machine.on_produce();
    world.machine.commit().unwrap();
    let end = world.call();
    world.unanswered(&end);
    let end = world.call();
    world.code(&end, ErrorCode::ProducerFenced);
    let error = world.outcome(Operation::Commit).unwrap_err();
    assert!(error.cause().unwrap().may_be_committed, "{error}");
}

#[test]
fn aborting_an_unconfirmed_transaction_accepts_invalid_txn_state() {
    let mut world = World::open(1);
    world.machine.want(0);
    let add = world.call();
    world.machine.abort().unwrap();
    assert!(world.drain().is_none(), "the call under way comes first");
    world.unanswered(&add);
    let end = world.call();
    assert_eq!(end.call, Call::End { committed: false });
    world.code(&end, ErrorCode::InvalidTxnState);
    // What is still on its way must find another epoch.
    let init = world.call();
    assert_eq!(init.call, Call::Init { recover: Some((7, 0)) });
    world.answer(&init, named(ErrorCode::None, 7, 1));
    assert_eq!(world.outcome(Operation::Abort), Ok(()));
}

#[test]
fn group_errors_in_txn_offset_commit_require_an_abort() {
    for code in [
        ErrorCode::IllegalGeneration,
        ErrorCode::UnknownMemberId,
        ErrorCode::FencedInstanceId,
        ErrorCode::GroupAuthorizationFailed,
        ErrorCode::TransactionAbortable,
    ] {
        let mut world = World::open(2);
        let operation = world.machine.send_offsets(offsets("g")).unwrap();
        let call = world.call();
        world.code(&call, code);
        let error = world.outcome(operation).unwrap_err();
        assert_eq!((error.recovery(), error.code()), (Recovery::Abort, Some(code)));
        world.machine.abort().unwrap();
        assert_eq!(world.call().call, Call::End { committed: false });
    }
}

#[test]
fn a_persistently_unknown_topic_in_txn_offset_commit_requires_an_abort() {
    let mut world = World::open(2);
    let operation = world.machine.send_offsets(offsets("g")).unwrap();
    for _ in 0..6 {
        let call = world.call();
        assert!(matches!(call.call, Call::CommitOffsets { .. }));
        world.code(&call, ErrorCode::UnknownTopicOrPartition);
    }
    let error = world.outcome(operation).unwrap_err();
    assert_eq!((error.recovery(), error.code()), (Recovery::Abort, Some(ErrorCode::UnknownTopicOrPartition)));
}

#[test]
fn most_severe_partition_error_determines_the_transaction_error() {
    let mut world = World::open(1);
    [0, 1, 2].into_iter().for_each(|slot| world.machine.want(slot));
    let call = world.call();
    let codes = [ErrorCode::UnknownTopicOrPartition, ErrorCode::TopicAuthorizationFailed, ErrorCode::None];
    let rows = codes.into_iter().map(|code| (code, Some(partition()))).collect();
    world.answer(&call, CoordinatorResponse { rows, ..CoordinatorResponse::default() });
    let error = world.machine.commit().unwrap_err();
    assert_eq!(
        (error.recovery(), error.code()),
        (Recovery::Abort, Some(ErrorCode::TopicAuthorizationFailed))
    );
}

#[test]
fn a_rejected_partition_is_reported_instead_of_those_that_were_not_attempted() {
    let mut world = World::open(1);
    [0, 1, 2].into_iter().for_each(|slot| world.machine.want(slot));
    let call = world.call();
    let skipped = ErrorCode::OperationNotAttempted;
    let codes = [skipped, ErrorCode::TopicAuthorizationFailed, skipped];
    let rows = codes.into_iter().map(|code| (code, Some(partition()))).collect();
    world.answer(&call, CoordinatorResponse { rows, ..CoordinatorResponse::default() });
    assert_eq!(world.machine.commit().unwrap_err().code(), Some(ErrorCode::TopicAuthorizationFailed));
}

#[test]
fn an_unknown_partition_is_retried_with_those_that_were_not_attempted() {
    let mut world = World::open(1);
    [0, 1].into_iter().for_each(|slot| world.machine.want(slot));
    let call = world.call();
    let codes = [ErrorCode::OperationNotAttempted, ErrorCode::UnknownTopicOrPartition];
    let rows = codes.into_iter().map(|code| (code, Some(partition()))).collect();
    world.answer(&call, CoordinatorResponse { rows, ..CoordinatorResponse::default() });
    assert_eq!(world.call().call, call.call);
}

#[test]
fn an_expired_producer_id_is_replaced_during_the_abort() {
    let mut world = World::open(2);
    let operation = world.machine.send_offsets(offsets("g")).unwrap();
    let call = world.call();
    world.code(&call, ErrorCode::InvalidProducerIdMapping);
    assert_eq!(world.outcome(operation).unwrap_err().recovery(), Recovery::Abort);
    world.machine.abort().unwrap();
    let init = world.call();
    assert_eq!(init.call, Call::Init { recover: Some((7, 0)) }, "there is nothing to end under the old id");
    world.answer(&init, named(ErrorCode::None, 9, 0));
    world.drain();
    assert_eq!(world.effects.last(), Some(&TransactionEffect::BeginEpoch { id: 9, epoch: 0 }));
    assert_eq!(world.outcome(Operation::Abort), Ok(()));
}
