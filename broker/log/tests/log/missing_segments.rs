//! Tests that segments removed while the log was closed are detected and reported by name.

use crate::batches::{LogFolder, append, batch, bytes_of, now};
use std::error::Error;
use std::fs;
use std::sync::Arc;
use tidemill_log::{Disk, LogConfig, OpenOptions, PartitionLog, Storage};
use tidemill_protocol::records::RecordBatch;

/// A closed log with one record in each of three segments.
fn three_segments() -> LogFolder {
    let folder = LogFolder::new(LogConfig { segment_bytes: 100, ..LogConfig::default() });
    let mut log = folder.open(true);
    for _ in 0..3 {
        append(&mut log, batch(&[b"value"])).unwrap();
    }
    assert_eq!(log.segment_count(), 3);
    log.close().unwrap();
    folder
}

fn segment(offset: i64) -> String {
    format!("{offset:020}.log")
}

fn open(folder: &LogFolder, clean: bool) -> Result<PartitionLog, String> {
    let storage = Arc::new(Disk::default());
    let config = folder.config.clone();
    let opened = PartitionLog::open_existing(storage, &folder.path(), config, OpenOptions { clean }, now());
    let with_cause = |error: &dyn Error| format!("{error}: {:?}", error.source().map(ToString::to_string));
    opened.map(|(log, _)| log).map_err(|error| with_cause(&error))
}

/// Reads as a consumer does, each time from the end of the last batch.
fn offsets(log: &PartitionLog) -> Vec<i64> {
    let next = |offset| {
        let mut bytes = bytes_of(&log.read(offset, 1, i64::MAX, true).unwrap().chunks);
        RecordBatch::decode_next(&mut bytes).unwrap().map(|batch| batch.base_offset())
    };
    std::iter::successors(next(log.start_offset()), |offset| next(offset + 1)).collect()
}

#[test]
fn a_missing_segment_fails_the_open_until_it_is_restored() {
    for (missing, clean) in [(1, true), (1, false), (2, true), (2, false)] {
        let folder = three_segments();
        let path = folder.path().join(segment(missing));
        let backup = folder.folder.path().join("backup");
        fs::rename(&path, &backup).unwrap();
        for _ in 0..2 {
            let error = open(&folder, clean).unwrap_err();
            assert!(error.contains(&segment(missing)) && error.contains("accept-data-loss"), "{error}");
        }
        fs::rename(&backup, &path).unwrap();
        assert_eq!(offsets(&open(&folder, false).unwrap()), [0, 1, 2]);
    }
}

#[test]
fn an_accepted_loss_holds_for_later_starts_and_reuses_no_offset() {
    for (missing, left) in [(&[1][..], &[0, 2, 3][..]), (&[2], &[0, 1, 3]), (&[0, 1, 2], &[3])] {
        let folder = three_segments();
        missing.iter().for_each(|offset| fs::remove_file(folder.path().join(segment(*offset))).unwrap());
        open(&folder, true).unwrap_err();
        let marker = folder.path().join("accept-data-loss");
        fs::write(&marker, "").unwrap();
        let mut log = open(&folder, true).unwrap();
        assert!(!marker.exists());
        assert_eq!(log.ends_with_gap(), missing == [2]);
        assert_eq!(append(&mut log, batch(&[b"value"])).unwrap().base_offset, 3);
        log.close().unwrap();
        for clean in [true, false] {
            let log = open(&folder, clean).unwrap();
            assert_eq!(offsets(&log), left);
            log.close().unwrap();
        }
    }
}

#[test]
fn a_loss_is_reported_until_the_listener_has_stored_it() {
    let folder = three_segments();
    for offset in [0, 2] {
        fs::remove_file(folder.path().join(segment(offset))).unwrap();
    }
    fs::write(folder.path().join("accept-data-loss"), "").unwrap();
    for (is_stored, expected) in [(false, vec![0..1, 2..3]), (true, vec![0..1, 2..3]), (true, vec![])] {
        let reported = std::cell::Cell::new(Vec::new());
        let on_loss = |ranges: &[std::ops::Range<i64>]| {
            reported.set(ranges.to_vec());
            let directory = if is_stored { folder.path() } else { folder.path().join("absent") };
            Disk::default().sync_directory(&directory)
        };
        let storage = Arc::new(Disk::default());
        let opened =
            PartitionLog::open_reporting_loss(storage, &folder.path(), folder.config.clone(), on_loss, now());
        assert_eq!(opened.is_ok(), is_stored);
        assert_eq!(reported.take(), expected);
    }
}

#[test]
fn a_marker_does_not_hide_a_later_loss() {
    for first_loss in [None, Some(0)] {
        let folder = three_segments();
        let mut log = open(&folder, true).unwrap();
        append(&mut log, batch(&[b"value"])).unwrap();
        log.close().unwrap();
        if let Some(offset) = first_loss {
            fs::remove_file(folder.path().join(segment(offset))).unwrap();
        }
        fs::write(folder.path().join("accept-data-loss"), "").unwrap();
        open(&folder, true).unwrap().close().unwrap();
        fs::remove_file(folder.path().join(segment(2))).unwrap();
        assert!(open(&folder, true).unwrap_err().contains(&segment(2)));
    }
}

#[test]
fn a_missing_oldest_segment_only_advances_the_log_start() {
    let folder = three_segments();
    fs::remove_file(folder.path().join(segment(0))).unwrap();
    assert_eq!(offsets(&open(&folder, true).unwrap()), [1, 2]);
}

#[test]
fn a_gap_in_a_version_1_log_is_tolerated_because_compaction_may_have_left_it() {
    let folder = three_segments();
    fs::remove_file(folder.path().join(segment(1))).unwrap();
    let checkpoint = "tidemill-checkpoint 1 1\nlog_start_offset 0\nrecovery_point 3\n";
    fs::write(folder.path().join("tidemill-checkpoint"), checkpoint).unwrap();
    for _ in 0..2 {
        assert_eq!(offsets(&open(&folder, true).unwrap()), [0, 2]);
    }
}

#[test]
fn a_corrupt_base_offset_is_not_reported_as_a_missing_segment() {
    let folder = three_segments();
    let path = folder.path().join(segment(1));
    let mut bytes = fs::read(&path).unwrap();
    bytes[7] = 0;
    fs::write(&path, bytes).unwrap();
    let log = open(&folder, true).unwrap();
    let found = log.segment_to_scrub(1).unwrap().unwrap().verify(&mut |_| true).unwrap();
    assert_eq!(found[0].path, path);
}
