//! The tables of `tidemill.PostgresSink`, each of which follows the columns and the key of its topic.
//!
//! `shape` describes the table that a record comes from, and `registry` stores the newest shape of each topic in the
//! database. `naming` finds the table for a record, `sharing` its other writers, and `tables` decides how an older
//! record fits it. `migration` alters it, with `column_types`.

mod column_types;
mod migration;
mod naming;
mod registry;
mod rounded;
mod shape;
mod sharing;
mod tables;

pub(super) use column_types::exceeds_modifier;
pub(super) use naming::find_table;
pub(super) use shape::ShapeFit;
pub(super) use tables::{Mirrors, TablePlacement};
