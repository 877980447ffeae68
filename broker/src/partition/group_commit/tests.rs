//! Tests of append ordering, and of isolating a panic in the storage layer to one partition.

use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;
use std::path::Path;

use tidemill_environment::{Now, SystemClock};
use tidemill_log::storage::{
    DirectoryEntry, FileHandle, OpenFiles, OpenMode, SimulatedDisk, SimulatedFaults,
};
use tidemill_log::{
    Admission, AppendOrigin, LogConfig, OpenOptions, PartitionLog, Storage, StorageError, StoredFile,
};
use tidemill_protocol::records::{BatchBuilder, BatchOptions, EndTransactionMarker, ProducerIdentity};
use tidemill_protocol::{ErrorCode, Uuid};

use super::*;
use crate::catalog::cluster::PartitionImage;
use crate::coordinator_shard::partition_shard_log::PartitionShardLog;
use crate::coordinator_shard::shard_log::ShardLog;
use crate::coordinator_shard::step::{ProducerCheck, TransactionProducer};
use crate::handlers::errors;
use crate::partition::leader::Leader;
use crate::partition::partition::{PartitionId, ReplicaAssignment};
use crate::partition::waiters::Closed;

const OPTIONS: AppendOptions = AppendOptions { origin: AppendOrigin::Client, leader_epoch: 0 };

fn partition(storage: Arc<dyn Storage>, index: i32) -> Arc<Partition> {
    let config = LogConfig { max_message_bytes: 64 << 20, ..LogConfig::default() };
    let directory = format!("/data/topic-{index}");
    let open = OpenOptions { clean: true };
    let (log, _) = PartitionLog::open(storage, Path::new(&directory), config, open, Now::at_ms(0)).unwrap();
    let id = PartitionId { topic_id: Uuid([7; 16]), index };
    let partition = Partition::new(id, "topic".into(), log, 0);
    let state = Arc::new(PartitionImage::new(vec![1], 0));
    partition
        .assign(ReplicaAssignment { node_id: 1, state, min_isr: 1, syncs: true }, std::time::Duration::ZERO);
    Arc::new(partition)
}

fn disk() -> Arc<dyn Storage> {
    Arc::new(SimulatedDisk::new(1, SimulatedFaults::default()))
}

fn batch(size_bytes: usize) -> Bytes {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.try_append(0, None, Some(&vec![b'x'; size_bytes]), &[]).unwrap();
    batch.build().unwrap()
}

fn started(callers: usize) -> GroupCommit {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
    GroupCommit::start(&GroupCommitOptions { shards: 1, queue_length: 100, callers }, &clock).unwrap()
}

fn submit(
    commit: &GroupCommit,
    partition: &Arc<Partition>,
    records: Bytes,
) -> oneshot::Receiver<Result<AppendedInfo, AppendFailure>> {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(commit.submit(partition, records, OPTIONS))
}

#[test]
fn a_batch_is_appended_inline_when_the_shard_is_idle() {
    let commit = started(1);
    let partition = partition(disk(), 0);
    let mut answered = submit(&commit, &partition, batch(10));
    // The result is already available, because the append ran inline.
    assert_eq!(answered.try_recv().unwrap().unwrap().base_offset, 0);
    commit.stop();
}

#[test]
fn no_batch_overtakes_one_that_waits_for_the_append_thread() {
    let commit = started(1);
    let partition = partition(disk(), 0);
    let mut answers = Vec::new();
    for _ in 0..20 {
        // Too large for the caller's thread, then one that is not.
        answers.push(submit(&commit, &partition, batch(4 << 20)));
        answers.push(submit(&commit, &partition, batch(10)));
    }
    for (expected, answered) in (0..).zip(answers) {
        assert_eq!(answered.blocking_recv().unwrap().unwrap().base_offset, expected);
    }
    commit.stop();
}

#[test]
fn without_callers_every_batch_goes_to_the_append_thread() {
    let commit = started(0);
    let partition = partition(disk(), 0);
    let answered = submit(&commit, &partition, batch(10));
    assert_eq!(answered.blocking_recv().unwrap().unwrap().base_offset, 0);
    commit.stop();
    let refused = submit(&commit, &partition, batch(10)).blocking_recv().unwrap();
    assert!(matches!(refused, Err(AppendFailure::Closed)));
}

#[test]
fn after_the_stop_nothing_is_appended() {
    let commit = started(1);
    let partition = partition(disk(), 0);
    commit.stop();
    let refused = submit(&commit, &partition, batch(10)).blocking_recv().unwrap();
    assert!(matches!(refused, Err(AppendFailure::Closed)));
    assert_eq!(partition.with_log(PartitionLog::end_offset), 0);
}

#[test]
fn a_panic_while_syncing_closes_its_partition_and_no_other() {
    let faulty = partition(Arc::new(PanickingDisk(SimulatedDisk::new(1, SimulatedFaults::default()))), 0);
    let commit = started(1);
    let sound = partition(disk(), 1);
    let durable = Leader::of(Arc::clone(&faulty)).unwrap().when_durable(1);
    submit(&commit, &faulty, batch(10)).blocking_recv().unwrap().unwrap();
    assert_eq!(durable.blocking_recv().unwrap(), Err(Closed::SyncFailed));
    // Further appends fail, but the shard's other partition is unaffected.
    let refused = submit(&commit, &faulty, batch(10)).blocking_recv().unwrap();
    assert!(matches!(refused, Err(AppendFailure::Closed)));
    submit(&commit, &sound, batch(10)).blocking_recv().unwrap().unwrap();
    assert_eq!(Leader::of(Arc::clone(&sound)).unwrap().when_durable(1).blocking_recv().unwrap(), Ok(()));
    commit.stop();
    // Its log counts as not closed, so the next start verifies it.
    let log = Arc::into_inner(faulty).unwrap().into_log();
    assert!(log.close().is_err());
}

/// A disk that panics when batches are synced.
#[derive(Debug)]
struct PanickingDisk(SimulatedDisk);

#[derive(Debug)]
struct PanickingFile(Arc<StoredFile>);

impl Storage for PanickingDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> Result<Arc<StoredFile>, StorageError> {
        let file = self.0.open(path, mode)?;
        Ok(Arc::new(StoredFile::new(path.to_path_buf(), Box::new(PanickingFile(file)))))
    }

    fn create_directory(&self, path: &Path) -> Result<(), StorageError> {
        self.0.create_directory(path)
    }

    fn list(&self, path: &Path) -> Result<Vec<DirectoryEntry>, StorageError> {
        self.0.list(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), StorageError> {
        self.0.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> Result<(), StorageError> {
        self.0.remove_file(path)
    }

    fn remove_directory(&self, path: &Path) -> Result<(), StorageError> {
        self.0.remove_directory(path)
    }

    fn sync_directory(&self, path: &Path) -> Result<(), StorageError> {
        self.0.sync_directory(path)
    }

    fn open_files(&self) -> &OpenFiles {
        self.0.open_files()
    }
}

impl FileHandle for PanickingFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.0.read_at(buffer, position).map_err(io::Error::other)
    }

    fn write_at(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
        let bytes: Vec<u8> = parts.iter().flat_map(|part| part.iter().copied()).collect();
        self.0.write_all_at(&mut [IoSlice::new(&bytes)], position).map_err(io::Error::other)?;
        Ok(bytes.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len).map_err(io::Error::other)
    }

    fn size_bytes(&self) -> io::Result<u64> {
        self.0.size_bytes().map_err(io::Error::other)
    }

    fn sync_data(&self) -> io::Result<()> {
        assert!(self.0.path().extension() != Some("log".as_ref()), "a bug, planted by the test");
        self.0.sync_data().map_err(io::Error::other)
    }

    fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }
}

#[tokio::test]
async fn a_write_that_a_marker_overtook_after_its_verification_is_retriable() {
    let commit = Arc::new(started(0));
    let partition = partition(disk(), 0);
    let shard_log = PartitionShardLog::new(Leader::of(Arc::clone(&partition)).unwrap(), Arc::clone(&commit));
    let producer = ProducerIdentity { id: 4, epoch: 0, base_sequence: 0 };
    let marker = EndTransactionMarker { committed: true, coordinator_epoch: 0 };
    let options = BatchOptions {
        producer: Some(ProducerIdentity { base_sequence: -1, ..producer }),
        transactional: true,
        control: true,
        ..Default::default()
    };
    let mut control = BatchBuilder::new(options);
    control.try_append(0, Some(&marker.key()), Some(&marker.value()), &[]).unwrap();
    shard_log.append(control.build().unwrap()).await.unwrap();

    let check = |asked_at| {
        shard_log
            .check(ProducerCheck::Records { producer: TransactionProducer { id: 4, epoch: 0 }, asked_at })
    };
    assert_eq!([check(0), check(1)], [Err(ErrorCode::CoordinatorNotAvailable), Ok(())]);

    let mut batch = BatchBuilder::new(BatchOptions {
        producer: Some(producer),
        transactional: true,
        ..Default::default()
    });
    batch.try_append(0, None, Some(b"x"), &[]).unwrap();
    let origin = AppendOrigin::AdmittedClient(Admission { asked_at: 0, begins_at_zero: false });
    let appended =
        commit.submit(&partition, batch.build().unwrap(), AppendOptions { origin, ..OPTIONS }).await;
    assert_eq!(errors::of_append(&appended.await.unwrap().unwrap_err()), ErrorCode::NotEnoughReplicas);
    tokio::task::spawn_blocking(move || commit.stop()).await.unwrap();
}
