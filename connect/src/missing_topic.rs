//! Creates a topic if it does not exist.

use std::collections::BTreeMap;

use tidemill_client::{Admin, AdminError, NewTopic};

/// Creates the topic unless it already exists.
pub(crate) async fn create(admin: &Admin, new: NewTopic) -> Result<(), AdminError> {
    create_with_defaults(admin, new, &BTreeMap::new()).await
}

/// As [`create`], with those of the `defaults` that the cluster accepts.
pub(crate) async fn create_with_defaults(
    admin: &Admin,
    new: NewTopic,
    defaults: &BTreeMap<String, String>,
) -> Result<(), AdminError> {
    // The worker may be allowed to use a topic, but not to create it.
    if admin.describe_topics(&[&new.name]).await?.iter().all(|(_, found)| found.is_ok()) {
        return Ok(());
    }
    let topic = new.name.clone();
    admin.create_topic_with_defaults(new, defaults).await?;
    tracing::info!(topic, "created a topic");
    Ok(())
}
