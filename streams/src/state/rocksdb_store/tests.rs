//! Tests durability, scans, compaction and expiry of the RocksDB backend.

use std::ops::ControlFlow;

use super::*;
use crate::state::backend::TIMESTAMP_BYTES;
use crate::state::row::RowFormat;
use crate::state::store::StoreTimes;

fn checkpoint(changelog_offset: i64, time_ms: i64) -> StoreCheckpoint {
    let times = StoreTimes { stream_time_ms: time_ms, last_row_ms: time_ms };
    StoreCheckpoint { changelog_offset, times }
}

fn layouts(expiry: Option<Arc<Expiry>>) -> Vec<StoreLayout> {
    vec![
        StoreLayout { index: 3, name: "counts".into(), expiry: None, embedded_stores: 0 },
        StoreLayout { index: 5, name: "by-hour".into(), expiry, embedded_stores: 0 },
    ]
}

fn open(path: &Path) -> RocksDbBackend {
    RocksDbBackend::open(path, &layouts(None), &StateMemory::new(1024 * 1024)).unwrap()
}

fn value(backend: &RocksDbBackend, store: usize, key: &[u8]) -> Option<Vec<u8>> {
    backend.get(store, key).unwrap().map(|stored| stored[TIMESTAMP_BYTES..].to_vec())
}

fn keys(backend: &RocksDbBackend, store: usize, min: &[u8], end: Option<&[u8]>) -> Vec<Vec<u8>> {
    let mut keys = Vec::new();
    backend
        .scan(store, min, end, &mut |key, _| {
            keys.push(key.to_vec());
            ControlFlow::Continue(())
        })
        .unwrap();
    keys
}

#[test]
fn flushed_commit_and_checkpoint_survive_reopening() {
    let folder = tempfile::tempdir().unwrap();
    let checkpoint = checkpoint(7, 40);
    let backend = open(folder.path());
    assert_eq!(backend.checkpoint(3).unwrap(), None);
    let mut changes = Changes::of(3, [(b"a", Some(b"1"))]);
    changes.set(5, b"a", Some(b"2"));
    backend.apply(&changes, &[(3, checkpoint)]).unwrap();
    backend.flush().unwrap();
    drop(backend);
    let backend = open(folder.path());
    assert_eq!(value(&backend, 3, b"a").as_deref(), Some(b"1".as_slice()));
    assert_eq!(value(&backend, 5, b"a").as_deref(), Some(b"2".as_slice()));
    assert_eq!(backend.checkpoint(3).unwrap(), Some(checkpoint));
    assert_eq!(backend.checkpoint(5).unwrap(), None);
}

#[test]
fn unflushed_commit_is_lost_together_with_its_checkpoint() {
    let folder = tempfile::tempdir().unwrap();
    let crashed = tempfile::tempdir().unwrap();
    let backend = open(folder.path());
    backend.apply(&Changes::of(3, [(b"a", Some(b"1"))]), &[(3, checkpoint(1, 1))]).unwrap();
    backend.flush().unwrap();
    backend.apply(&Changes::of(3, [(b"a", Some(b"2"))]), &[(3, checkpoint(2, 2))]).unwrap();
    // The files as a killed process leaves them: closing the database would flush.
    for file in std::fs::read_dir(folder.path()).unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), crashed.path().join(file.file_name())).unwrap();
    }
    let backend = open(crashed.path());
    assert_eq!(value(&backend, 3, b"a").as_deref(), Some(b"1".as_slice()));
    assert_eq!(backend.checkpoint(3).unwrap().unwrap().changelog_offset, 1);
}

#[test]
fn a_flush_waits_for_the_one_that_began_before() {
    let folder = tempfile::tempdir().unwrap();
    let backend = open(folder.path());
    backend.apply(&Changes::of(3, [(b"a", Some(b"1"))]), &[]).unwrap();
    backend.flush_together(false).unwrap();
    backend.flush().unwrap();
    let left = |name: &str| backend.database.property_int_value_cf(backend.family(3), name).unwrap();
    let names = ["rocksdb.num-immutable-mem-table", "rocksdb.num-entries-active-mem-table"];
    assert_eq!(names.map(left), [Some(0), Some(0)]);
}

#[test]
fn long_restore_defers_compaction() {
    let folder = tempfile::tempdir().unwrap();
    let backend = open(folder.path());
    backend.note_restore(true);
    for number in 0..8_u8 {
        backend.apply(&Changes::of(3, [(&[number], Some(b"1"))]), &[]).unwrap();
        backend.flush().unwrap();
    }
    let files = backend.database.property_int_value_cf(backend.family(3), "rocksdb.num-files-at-level0");
    assert_eq!(files, Ok(Some(8)));
    backend.note_restore(false);
    assert_eq!(keys(&backend, 3, b"", None).len(), 8);
}

#[test]
fn lookups_work_with_partitioned_filters() {
    let folder = tempfile::tempdir().unwrap();
    let backend = open(folder.path());
    // A compaction would add a second file, which may be unfinished when the test reads it.
    backend.database.set_options_cf(backend.family(3), &[("disable_auto_compactions", "true")]).unwrap();
    let mut changes = Changes::default();
    for number in (0..200_000_u32).step_by(2) {
        changes.set(3, &number.to_be_bytes(), Some(b"1"));
    }
    backend.apply(&changes, &[]).unwrap();
    backend.flush().unwrap();
    for number in (0..200_000_u32).step_by(101) {
        let is_found = value(&backend, 3, &number.to_be_bytes()).is_some();
        assert_eq!(is_found, number.is_multiple_of(2), "{number}");
    }
    let mut files = std::fs::read_dir(folder.path()).unwrap().map(|file| file.unwrap().path());
    let file = files.find(|path| path.extension().is_some_and(|extension| extension == "sst")).unwrap();
    // RocksDB's name for a partitioned filter block.
    assert!(String::from_utf8_lossy(&std::fs::read(file).unwrap()).contains("partitionedfilter."));
}

#[test]
fn scan_is_in_byte_order_and_excludes_its_end() {
    let folder = tempfile::tempdir().unwrap();
    let backend = open(folder.path());
    let mut changes = Changes::of(3, [(b"b", Some(b"")), (b"a", Some(b"")), (b"c", Some(b""))]);
    changes.set(5, b"bb", Some(b""));
    backend.apply(&changes, &[]).unwrap();
    assert_eq!(keys(&backend, 3, b"a", Some(b"c")), [b"a".to_vec(), b"b".to_vec()]);
    assert_eq!(keys(&backend, 3, b"b", None), [b"b".to_vec(), b"c".to_vec()]);
    backend.apply(&Changes::of(3, [(b"b", None)]), &[]).unwrap();
    assert_eq!(keys(&backend, 3, b"", None), [b"a".to_vec(), b"c".to_vec()]);
}

#[test]
fn compaction_removes_windows_that_the_committed_stream_time_expired() {
    let folder = tempfile::tempdir().unwrap();
    let expiry = Arc::new(Expiry::new(RowFormat::Window, 10));
    let layouts = layouts(Some(Arc::clone(&expiry)));
    let backend = RocksDbBackend::open(folder.path(), &layouts, &StateMemory::new(1024 * 1024)).unwrap();
    let [early, live] = [b"k\0\0\0\0\0\0\0\x05\0\0\0\0", b"k\0\0\0\0\0\0\0\x63\0\0\0\0"];
    backend.apply(&Changes::of(5, [(early, Some(b"early")), (live, Some(b"live"))]), &[]).unwrap();
    expiry.advance(100);
    backend.flush().unwrap();
    backend.database.compact_range_cf(backend.family(5), None::<&[u8]>, None::<&[u8]>);
    assert_eq!(keys(&backend, 5, b"", None), [b"k\0\0\0\0\0\0\0\x63\0\0\0\0".to_vec()]);
}

#[test]
fn database_opens_after_a_store_is_removed_from_the_topology() {
    let folder = tempfile::tempdir().unwrap();
    drop(open(folder.path()));
    let fewer = &layouts(None)[..1];
    let backend = RocksDbBackend::open(folder.path(), fewer, &StateMemory::new(1024 * 1024)).unwrap();
    assert_eq!(backend.get(3, b"a").unwrap(), None);
}

#[test]
fn an_idle_database_gives_up_the_write_buffer_for_a_busy_one() {
    let memory = StateMemory::for_many(16 << 20);
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let [idle, busy] = folders
        .each_ref()
        .map(|folder| RocksDbBackend::open(folder.path(), &layouts(None), &memory).unwrap());
    let write = |backend: &RocksDbBackend, key: u32| {
        backend.apply(&Changes::of(3, [(&key.to_be_bytes(), Some(&[0; 10_000]))]), &[]).unwrap();
    };
    let entries = |backend: &RocksDbBackend| {
        backend
            .database
            .property_int_value_cf(backend.family(3), "rocksdb.num-entries-active-mem-table")
            .unwrap()
    };
    (0..450).for_each(|key| write(&idle, key));
    write(&busy, 0);
    write(&busy, 1);
    assert_eq!(entries(&idle), Some(450));
    (2..300).for_each(|key| write(&busy, key));
    assert_eq!(entries(&idle), Some(0));
    assert_eq!(entries(&busy), Some(300));
    assert!(value(&idle, 3, &449_u32.to_be_bytes()).is_some());
}

#[test]
fn store_named_default_does_not_share_the_checkpoint_column_family() {
    let folder = tempfile::tempdir().unwrap();
    let layouts = [StoreLayout { index: 3, name: "default".into(), expiry: None, embedded_stores: 0 }];
    let open = || RocksDbBackend::open(folder.path(), &layouts, &StateMemory::new(1024 * 1024)).unwrap();
    let backend = open();
    backend.apply(&Changes::of(3, [(b"default", Some(b"1"))]), &[(3, checkpoint(7, 40))]).unwrap();
    drop(backend);
    let backend = open();
    assert_eq!(keys(&backend, 3, b"", None), [b"default".to_vec()]);
    assert_eq!(backend.checkpoint(3).unwrap(), Some(checkpoint(7, 40)));
}

#[test]
fn a_large_restore_replaces_and_deletes_earlier_entries() {
    let folder = tempfile::tempdir().unwrap();
    let backend = open(folder.path());
    backend
        .apply(&Changes::of(3, [(b"a", Some(b"1")), (b"b", Some(b"1")), (b"c", Some(b"1"))]), &[])
        .unwrap();
    let mut changes = Changes::of(3, [(b"b", Some(b"2")), (b"a", None), (b"b", Some(b"3"))]);
    changes.add(3, b"large", 0, Some(&vec![0; MIN_INGESTED_BYTES]));
    backend.restore(3, &changes, checkpoint(9, 9)).unwrap();
    drop(backend);
    let backend = open(folder.path());
    assert_eq!(keys(&backend, 3, b"", None), [&b"b"[..], b"c", b"large"]);
    assert_eq!(value(&backend, 3, b"b").as_deref(), Some(b"3".as_slice()));
    assert_eq!(backend.checkpoint(3).unwrap(), Some(checkpoint(9, 9)));
}
