//! Reads the changes of a Postgres database by logical replication, after the rows that were there before.
//!
//! In reading order:
//! * `connector` is what the worker sees; `keys` and `options` are its configuration, `selection`, `mask` and `snapshot_mode` parts
//!   of it;
//! * `preflight`, `table_checks` and `pattern_check` look for what is wrong before it runs, `advice` for risks;
//!   `preview` shows what would come;
//! * `task` goes from rows to changes, `start_plan` says where it begins, `position` is what is stored, `missed_changes` why it cannot
//!   go on, `slot_guard` what the server keeps meanwhile;
//! * `snapshot` reads the rows of one moment, in `ranges`; `rows` makes records of them, `progress` says how far it is;
//! * `streaming` follows changes, of which `changes` makes records, completed by `reselect`;
//!   `signals` ask for rows between them: `incremental` says which,
//!   `chunks` reads them, and in a `window` they wait for their place;
//! * `replication`, `catalog`, `publication` and `replica_identity` talk with the server; `pgoutput` and `copy_text` read bytes;
//! * `table` knows what becomes of a row, `records`, `origin` and `envelope` what is around it;
//! * `column_type` and `conversion` are the types, `source_type` tells sinks of them, with `calendar`, `decimal`, `interval`, `lists`, `geometry`, `structured`, and
//!   `stand_in` for values that are not there.

mod advice;
mod calendar;
mod catalog;
mod changes;
mod chunks;
mod column_type;
mod connector;
mod conversion;
mod copy_text;
mod decimal;
mod envelope;
#[cfg(test)]
mod fixtures;
mod geometry;
mod incremental;
mod interval;
mod keys;
mod lists;
mod mask;
mod missed_changes;
mod options;
mod origin;
mod pattern_check;
mod pgoutput;
mod position;
mod preflight;
mod preview;
mod progress;
mod publication;
mod ranges;
mod records;
mod replica_identity;
mod replication;
mod reselect;
mod rows;
mod selection;
mod signals;
mod slot_guard;
mod snapshot;
mod snapshot_mode;
mod source_type;
mod stand_in;
mod start_plan;
mod streaming;
mod structured;
mod table;
mod table_checks;
mod task;
mod window;

pub use connector::PostgresSource;
