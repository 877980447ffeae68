//! Snapshots of existing rows.
//!
//! The initial snapshot (`reader`) copies block `ranges` in parallel, parses the COPY output (`copy_text`), converts
//! the `rows` and reports `progress`. `signals` start an `incremental` snapshot, which reads `chunks` in key order and
//! deduplicates each chunk against concurrent changes in a `window`.

pub(super) mod chunks;
pub(super) mod copy_text;
pub(super) mod incremental;
pub(super) mod progress;
pub(super) mod ranges;
pub(super) mod reader;
pub(super) mod rows;
pub(super) mod signals;
pub(super) mod window;
