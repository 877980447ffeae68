//! Creates a topic if it does not exist.

use tidemill_client::{Admin, AdminError, ErrorCode, NewTopic};

/// Creates the topic unless it already exists.
pub(crate) async fn create(admin: &Admin, new: NewTopic) -> Result<(), AdminError> {
    if admin.describe_topics(&[&new.name]).await?.iter().all(|(_, found)| found.is_ok()) {
        return Ok(());
    }
    for (topic, created) in admin.create_topics(vec![new]).await? {
        match created {
            // Another client may have created the topic concurrently.
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => return Err(error),
            _ => tracing::info!(topic, "created a topic"),
        }
    }
    Ok(())
}
