//! The freshness of a view that runs in epochs: how long ago its result is known to have been current.
//!
//! It is the greater of two ages: that of the last moment at which an epoch had all records of the view's topics, and that of
//! the database state which the epoch shows. An epoch ends only when its joins have no pending work.

use tidemill_cuts::{CutFollower, SourceMarks, application_cut_topic};
use tidemill_environment::{Clock, SystemClock};

use super::running_query::RunningQuery;

fn seconds_since(follower: &CutFollower, sources: &SourceMarks, caught_up_ms: Option<i64>) -> f64 {
    let now_ms = SystemClock::new().now().wall_ms;
    let current_ms = caught_up_ms.into_iter().chain(follower.history().current_until_ms(sources)).min();
    current_ms.map_or(0, |current_ms| (now_ms - current_ms).max(0)) as f64 / 1e3
}

/// Returns the freshness in seconds of a view that has a result on this server.
pub(crate) fn local_freshness(follower: &CutFollower, view: &RunningQuery) -> Option<f64> {
    let status = view.epoch_status()?;
    Some(seconds_since(follower, &status.sources?, Some(status.caught_up_ms)))
}

/// Returns the freshness in seconds of a view on any server; `None` while it has no result. For another server it comes from the
/// last published cut, and is an upper bound. `has_lag` tells whether the view has unread records.
pub(crate) fn freshness(follower: &CutFollower, view: &RunningQuery, has_lag: bool) -> Option<f64> {
    if view.epoch_status().is_some() {
        return local_freshness(follower, view);
    }
    let cut_topic = application_cut_topic(view.application_id());
    let topic = &view.started.query.sink.topic.name;
    let history = follower.history();
    let is_working = has_lag || !history.latest(&cut_topic, topic)?.is_settled;
    let cut = history.settled(&cut_topic, topic).next()?.clone();
    drop(history);
    Some(seconds_since(follower, &cut.sources, is_working.then_some(cut.time_ms)))
}
