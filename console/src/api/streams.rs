//! The topology and the stores that a Streams application has recorded under the name of its group.

use std::error::Error;
use std::ops::ControlFlow;
use std::time::Duration;

use axum::extract::Path;
use serde_json::Value as Json;
use tidemill_client::{Consumer, ConsumerConfig, ErrorCode, OffsetSpec, TopicPartition};

use crate::error::{ApiError, ApiResult, blocking, ok};
use crate::session::{Session, User};

/// The format of the record that the pages can show.
const VERSION: u64 = 1;
const MAX_IDLE: Duration = Duration::from_secs(10);

/// Responds with the record, or with null if the group has none that the user may read.
pub(super) async fn topology(Session(user): Session, Path(group): Path<String>) -> ApiResult {
    let topic = format!("{group}-tidemill-topology-changelog");
    let record = blocking(move || last_topology(&user, &topic).map_err(ApiError::upstream)).await?;
    ok(&if record["version"] == VERSION { record } else { Json::Null })
}

fn last_topology(user: &User, topic: &str) -> Result<Json, Box<dyn Error>> {
    let admin = user.admin.blocking();
    let absent = [ErrorCode::InvalidTopicException, ErrorCode::TopicAuthorizationFailed];
    match admin.has_had_records(topic) {
        Ok(Some(true)) => {}
        Err(error) if !error.code().is_some_and(|code| absent.contains(&code)) => return Err(error.into()),
        _ => return Ok(Json::Null),
    }
    let partition = TopicPartition::new(topic, 0);
    let offset = |spec| admin.partition_offsets([partition.clone()], spec).map(|found| found[&partition]);
    let offsets = offset(OffsetSpec::Earliest)?..offset(OffsetSpec::Latest)?;
    let config = ConsumerConfig::from_properties(&user.properties(&[("allow.auto.create.topics", "false")]))?;
    let mut topology = Json::Null;
    Consumer::connect(config)?.blocking().read_range(
        &partition,
        offsets,
        |idle| idle >= MAX_IDLE,
        |record| {
            if record.key == Some(b"topology") {
                topology = serde_json::from_slice(record.value.unwrap_or_default()).unwrap_or_default();
            }
            Ok(ControlFlow::Continue(()))
        },
    )?;
    Ok(topology)
}
