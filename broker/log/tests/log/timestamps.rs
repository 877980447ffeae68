//! Retention and time lookups follow the records' timestamps, whatever the producer wrote into the batch header.

use crate::batches::{LogFolder, NOON, append, now, read_all, read_batches, sync};
use bytes::Bytes;
use std::fs;
use std::time::{Duration, UNIX_EPOCH};
use tidemill_environment::Now;
use tidemill_log::{AppendError, LogConfig, PartitionLog, ValidationError};
use tidemill_protocol::records::{BatchBuilder, BatchHeader, BatchOptions, Compression, RecordBatch};

const DAY: i64 = 86_400_000;

/// A batch of records with these timestamps, whose header states `max_timestamp`.
fn stating(max_timestamp: i64, timestamps: &[i64], options: BatchOptions) -> Bytes {
    let mut builder = BatchBuilder::new(options);
    for timestamp in timestamps {
        builder.try_append(*timestamp, Some(b"key"), Some(b"value"), &[]).unwrap();
    }
    let batch = RecordBatch::decode_next(&mut builder.build().unwrap()).unwrap().unwrap();
    batch.with_header(BatchHeader { max_timestamp, ..*batch.header() }).into_bytes()
}

fn offset_for(log: &PartitionLog, timestamp: i64) -> Option<i64> {
    log.offset_for_timestamp(timestamp).unwrap().map(|found| found.offset)
}

/// Applies the default retention of seven days and returns the number of records left.
fn retained_at(log: &mut PartitionLog, wall_ms: i64) -> usize {
    sync(log);
    log.apply_retention(log.end_offset(), Now::at_ms(wall_ms)).unwrap();
    read_all(log).len()
}

#[test]
fn a_wrong_max_timestamp_is_corrected_on_append() {
    for compression in [Compression::None, Compression::Zstd] {
        for stated in [-1, NOON - 8 * DAY, NOON + 1_000 * DAY] {
            let folder = LogFolder::new(LogConfig::default());
            let mut log = folder.open(true);
            let options = BatchOptions { compression, ..BatchOptions::default() };
            append(&mut log, stating(stated, &[NOON - DAY, NOON, NOON - 8 * DAY], options)).unwrap();
            assert_eq!(read_batches(&log, 0, 1_000)[0].header().max_timestamp, NOON);
            assert_eq!(offset_for(&log, NOON - 1), Some(1));
            assert_eq!(retained_at(&mut log, NOON), 3);
            assert_eq!(retained_at(&mut log, NOON + 8 * DAY), 0);
        }
    }
}

#[test]
fn a_wrong_header_does_not_hide_a_future_timestamp() {
    let folder = LogFolder::new(LogConfig::default());
    let records = stating(NOON, &[NOON + DAY, NOON], BatchOptions::default());
    let error = append(&mut folder.open(true), records).unwrap_err();
    assert!(matches!(error, AppendError::Invalid(ValidationError::InvalidTimestamp { .. })), "{error}");
}

#[test]
fn a_segment_without_timestamps_ages_from_its_last_write() {
    let folder = LogFolder::new(LogConfig::default());
    let mut log = folder.open(true);
    append(&mut log, stating(-1, &[-1], BatchOptions::default())).unwrap();
    let segment = fs::File::options().write(true).open(folder.path().join(format!("{:020}.log", 0)));
    segment.unwrap().set_modified(UNIX_EPOCH + Duration::from_millis(NOON.unsigned_abs())).unwrap();
    assert_eq!(retained_at(&mut log, NOON + 6 * DAY), 1);
    assert_eq!(retained_at(&mut log, NOON + 8 * DAY), 0);
}

/// A closed log as release 0.1 wrote it: two segments with wrong headers, time indexes that repeat them, and a
/// version 1 checkpoint.
fn written_with_wrong_headers() -> LogFolder {
    let folder = LogFolder::new(LogConfig::default());
    fs::create_dir(folder.path()).unwrap();
    let old = NOON - 8 * DAY;
    for (base_offset, stated, newest) in [(0, old, NOON - DAY), (2, -1, NOON)] {
        let write = |ending, bytes: &[u8]| {
            fs::write(folder.path().join(format!("{base_offset:020}.{ending}")), bytes).unwrap();
        };
        let options = BatchOptions { base_offset, ..BatchOptions::default() };
        write("log", &stating(stated, &[newest, old], options));
        write("index", &[]);
        let entry = [&stated.to_be_bytes()[..], &1_u32.to_be_bytes()].concat();
        write("timeindex", if stated < 0 { &[] } else { &entry });
    }
    let checkpoint = "tidemill-checkpoint 1 1\nlog_start_offset 0\nrecovery_point 4\n";
    fs::write(folder.path().join("tidemill-checkpoint"), checkpoint).unwrap();
    folder
}

#[test]
fn segments_written_with_wrong_headers_are_reindexed_and_stay_so() {
    for first_start_is_clean in [true, false] {
        let folder = written_with_wrong_headers();
        for clean in [first_start_is_clean, true, false] {
            let mut log = folder.open(clean);
            assert_eq!(retained_at(&mut log, now().wall_ms), 4);
            assert_eq!([NOON - DAY, NOON, NOON + 1].map(|at| offset_for(&log, at)), [Some(0), Some(2), None]);
            assert_eq!(log.max_timestamp_offset().unwrap().unwrap().offset, 2);
            log.close().unwrap();
        }
        let mut log = folder.open(true);
        assert_eq!(retained_at(&mut log, NOON + 7 * DAY), 2);
        assert_eq!(retained_at(&mut log, NOON + 8 * DAY), 0);
    }
}
