//! Restores many changes as one sorted table file, which spares their insertion into the memtable.

use rocksdb::{ColumnFamily, DB, IngestExternalFileOptions, Options, SstFileWriter};

use crate::state::changes::Changes;

/// The file that is being written, in the directory of the database. RocksDB ignores one that a crash has left.
const FILE: &str = "tidemill-restored";
/// Changes that are located together, so that their CPU cache misses overlap.
const GROUP: usize = 64;

/// Adds changes of one store, which must not be empty, to its family. They are durable when this returns.
pub(super) fn ingest(
    database: &DB,
    family: &ColumnFamily,
    options: &Options,
    changes: &Changes,
) -> Result<(), rocksdb::Error> {
    let path = database.path().join(FILE);
    // After a crash, the name may still be a second link to a file of the database, which must not be overwritten.
    drop(std::fs::remove_file(&path));
    let mut writer = SstFileWriter::create(options);
    writer.open(&path)?;
    let mut sorted = changes.latest_in_order().peekable();
    let mut group = Vec::with_capacity(GROUP);
    while sorted.peek().is_some() {
        group.extend(sorted.by_ref().take(GROUP));
        for change in group.drain(..) {
            match change.stored {
                Some(stored) => writer.put(change.key, stored)?,
                None => writer.delete(change.key)?,
            }
        }
    }
    writer.finish()?;
    let mut options = IngestExternalFileOptions::default();
    options.set_move_files(true);
    database.ingest_external_file_cf_opts(family, &options, vec![path])
}
