//! Warns about an application whose state has outlived its committed offsets.

use tidemill_client::{AdminError, BlockingAdmin, TopicPartition};

use super::internal::TopicPlan;
use super::offset_backup::{OFFSET_BACKUP_KEY, end_offsets, offset_backup_topic};

/// Logs the warning, if it applies.
pub(crate) fn check(admin: &BlockingAdmin, application_id: &str, plan: &TopicPlan, has_backup: bool) {
    match lost_offsets_warning(admin, application_id, plan, has_backup) {
        Ok(Some(warning)) => tidemill_config::warn(&warning),
        Ok(None) => {}
        Err(error) => {
            tracing::warn!(%error, "cannot check whether the offsets of the application have expired")
        }
    }
}

fn any_has_records(
    admin: &BlockingAdmin,
    partitions: impl IntoIterator<Item = TopicPartition>,
) -> Result<bool, AdminError> {
    Ok(end_offsets(admin, partitions)?.values().any(|end| *end > 0))
}

/// Returns the warning for an application that has processed records, and has offsets neither in its group nor in a backup.
fn lost_offsets_warning(
    admin: &BlockingAdmin,
    application_id: &str,
    plan: &TopicPlan,
    has_backup: bool,
) -> Result<Option<String>, AdminError> {
    if plan.internal.is_empty() || !admin.list_group_offsets(application_id, None)?.is_empty() {
        return Ok(None);
    }
    // A running instance may not have reached its first commit.
    let groups = admin.describe_groups(&[application_id])?;
    if groups.iter().any(|(_, group)| group.as_ref().is_ok_and(|group| !group.members.is_empty())) {
        return Ok(None);
    }
    let backup = TopicPartition::new(offset_backup_topic(application_id), 0);
    if has_backup && any_has_records(admin, [backup])? {
        return Ok(None);
    }
    let internal = plan.internal.iter().flat_map(|topic| {
        (0..topic.partitions).map(|partition| TopicPartition::new(topic.name.as_str(), partition))
    });
    Ok(any_has_records(admin, internal)?.then(|| {
        format!(
            "application {application_id} has state, but its consumer group has no offsets, so it may process records twice \
             or skip them. Offsets expire after the broker's offsets.retention.minutes; {OFFSET_BACKUP_KEY}=true keeps them. \
             To compute the state again, stop the application and run: tidemill streams reset {application_id} \
             --input-topic TOPIC --execute"
        )
    }))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tidemill_client::{OffsetAndMetadata, ProducerRecord};
    use tidemill_testkit::TestBroker;

    use super::*;
    use crate::runtime::topics::internal::InternalTopic;
    use crate::runtime::topics::offset_backup::planned_topic;

    #[test]
    fn state_without_any_offsets_gets_a_warning() {
        let broker = TestBroker::start();
        let changelog = InternalTopic { name: "app-counts-changelog".to_owned(), ..planned_topic("app") };
        broker.create_topic(&changelog.name, 1);
        broker.create_topic(&offset_backup_topic("app"), 1);
        let plan = TopicPlan {
            source_partitions: BTreeMap::new(),
            readers: BTreeMap::new(),
            internal: vec![changelog],
        };
        let warning = |has_backup| lost_offsets_warning(&broker.admin(), "app", &plan, has_backup).unwrap();
        assert_eq!(warning(false), None, "the application is new");

        broker.produce_all([ProducerRecord::new("app-counts-changelog").key("k").value("1")]);
        assert!(warning(true).unwrap().contains("tidemill streams reset app"));
        broker.produce_all([ProducerRecord::new(offset_backup_topic("app")).key("k").value("1")]);
        assert_eq!(warning(true), None);
        assert!(warning(false).is_some(), "a backup that is not used may be outdated");

        let offsets = [(TopicPartition::new("app-counts-changelog", 0), OffsetAndMetadata::new(1))].into();
        broker.admin().alter_group_offsets("app", &offsets).unwrap();
        assert_eq!(warning(false), None);
    }
}
