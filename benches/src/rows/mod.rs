//! The benchmark groups, one per file, and the list that registers them. `sendfile` is the baseline for
//! `fetch`.

mod cluster;
mod connect;
mod fetch;
mod life;
mod many;
mod native;
mod paced;
mod produce;
mod schemas;
mod secured;
mod sendfile;
mod sink;
mod source;
mod sql;
mod sql_latency;
mod sql_load;
mod sql_shapes;
mod sql_start;
mod state;
mod streams;
mod views;

use crate::bench::Bench;

/// Measures one group.
type Group = fn(&mut Bench) -> anyhow::Result<()>;

/// All groups, in measurement order.
pub(crate) const GROUPS: &[(&str, Group)] = &[
    ("life", life::measure),
    ("produce", produce::measure),
    ("fetch", fetch::measure),
    ("secured", secured::measure),
    ("paced", paced::measure),
    ("many", many::measure),
    ("native", native::measure),
    ("cluster", cluster::measure),
    ("streams", streams::measure),
    ("state", state::measure),
    ("connect", connect::measure),
    ("connect/sources", source::measure),
    ("connect/sinks", sink::measure),
    ("sql/start", sql_start::measure),
    ("sql", sql::measure),
    ("sql/shapes", sql_shapes::measure),
    ("sql/schemas", schemas::measure),
    ("sql/latency", sql_latency::measure),
    ("sql/load", sql_load::measure),
    ("sql/views", views::measure),
];
