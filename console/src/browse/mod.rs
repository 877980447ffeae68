//! Searches and tails a topic. The response has one JSON object per line: a `record`, `progress`, an `error`, or `replace`, which
//! withdraws the records before it.
//!
//! `scan` reads ranges of offsets, `record` and `envelope` decode the records, `condition` filters them, and `ranking` keeps the best
//! matches. A task writes the lines into a channel that holds one chunk, so it stops fetching while the browser does not read.

mod condition;
mod envelope;
mod ranking;
mod record;
mod scan;

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;
use tidemill_client::{OffsetSpec, TopicPartition};
use tokio::sync::mpsc;

use self::condition::Condition;
use self::record::Selector;
use self::scan::{Ranges, Scan};
use crate::api::offsets;
use crate::error::{ApiError, ApiResult, only, parse};
use crate::service::ConsoleState;
use crate::session::{Session, User};

const MAX_RECORDS: usize = 500;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Start {
    Newest,
    Oldest,
    Offset(String),
    /// Milliseconds since the epoch.
    Time(i64),
    /// The newest records, and then all that arrive.
    Live,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Search {
    topic: String,
    partition: Option<i32>,
    start: Start,
    key: Option<String>,
    condition: Option<String>,
    limit: usize,
    /// Whether a single record is returned without truncation.
    #[serde(default)]
    is_whole: bool,
}

async fn ranges(user: &User, search: &Search) -> ApiResult<Ranges> {
    let topic = only(user.admin.describe_topics(&[&search.topic]).await?)?;
    let wanted = topic
        .partitions
        .iter()
        .map(|one| one.partition)
        .filter(|number| search.partition.is_none_or(|only| only == *number));
    let partitions: Vec<_> = wanted.map(|number| TopicPartition::new(&*search.topic, number)).collect();
    if partitions.is_empty() {
        return Err(ApiError::invalid(format_args!(
            "{} has {} partitions, numbered from 0",
            topic.name,
            topic.partitions.len()
        )));
    }
    let (starts, ends) = offsets::bounds(&user.admin, &partitions).await?;
    let firsts = match &search.start {
        Start::Offset(text) => {
            let offset =
                text.parse().map_err(|_| ApiError::invalid(format_args!("{text:?} is not an offset")))?;
            starts.into_iter().map(|(partition, start)| (partition, start.max(offset))).collect()
        }
        &Start::Time(time_ms) => {
            offsets::list(&user.admin, &partitions, OffsetSpec::AtOrAfter(time_ms.max(0))).await?
        }
        _ => starts,
    };
    let range = |partition: TopicPartition| {
        let unknown = || {
            ApiError::upstream(format_args!(
                "cannot list the offsets of {partition}; select another partition"
            ))
        };
        let end = *ends.get(&partition).ok_or_else(unknown)?;
        Ok((partition.clone(), firsts.get(&partition).map_or(end, |first| end.min(*first))..end))
    };
    partitions.into_iter().map(range).collect()
}

pub(crate) async fn search(
    State(service): State<Arc<ConsoleState>>,
    Session(user): Session,
    body: Bytes,
) -> ApiResult {
    let search: Search = parse(&body)?;
    if !(1..=if search.is_whole { 1 } else { MAX_RECORDS }).contains(&search.limit) {
        return Err(ApiError::invalid(format_args!("the limit must be between 1 and {MAX_RECORDS}")));
    }
    let condition =
        search.condition.as_deref().map(Condition::parse).transpose().map_err(ApiError::invalid)?;
    let busy = |_| {
        ApiError::new(
            StatusCode::TOO_MANY_REQUESTS,
            "too many record searches and live tails are open (max.streams)",
        )
    };
    let permit = Arc::clone(&service.streams).try_acquire_owned().map_err(busy)?;
    let ranges = ranges(&user, &search).await?;
    let selector =
        Selector { registry: user.registry.clone(), key: search.key, condition, is_whole: search.is_whole };
    let (lines, mut receiver) = mpsc::channel::<String>(1);
    let mut scan = Scan::connect(user, selector, search.limit, lines.clone()).await?;
    tokio::spawn(async move {
        let run = async {
            match search.start {
                Start::Newest => scan.newest(ranges).await,
                Start::Live => scan.live(ranges).await,
                _ => scan.forward(ranges).await,
            }
        };
        tokio::select! {
            () = lines.closed() => {}
            outcome = run => if let Err(error) = outcome {
                drop(lines.send(format!("{}\n", json!({ "error": error.message }))).await);
            }
        }
        drop(permit);
    });
    let chunks = futures_util::stream::poll_fn(move |context| {
        receiver.poll_recv(context).map(|chunk| chunk.map(Ok::<_, Infallible>))
    });
    Ok(([(header::CONTENT_TYPE, "application/x-ndjson")], Body::from_stream(chunks)).into_response())
}
