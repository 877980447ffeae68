//! Warns about an application whose state does not fit its committed offsets.

use std::collections::BTreeSet;
use std::error::Error;

use tidemill_client::BlockingAdmin;

use super::offset_backup::{OFFSET_BACKUP_KEY, check_offset_backup, offset_backup_topic};
use crate::runtime::config::StreamsConfig;

/// Logs the warning, if it applies. This start has found the `created_topics` missing.
pub(crate) fn check(
    admin: &BlockingAdmin,
    config: &StreamsConfig,
    internal_topics: &BTreeSet<String>,
    created_topics: &[String],
    has_backup: bool,
) {
    let application_id = &config.application_id;
    let cause = match find_cause(admin, config, internal_topics, has_backup) {
        Ok(None) => find_late_topics(admin, application_id, created_topics),
        found => found,
    };
    match cause {
        Ok(Some(cause)) => {
            tidemill_config::warn(&format_args!(
                "application {application_id}: {cause}. {}",
                reset_advice(application_id)
            ));
        }
        Ok(None) => {}
        Err(error) => {
            tracing::warn!(%error, "cannot check whether the offsets of the application have expired")
        }
    }
}

/// Returns the sentence that says how to compute the state of an application again.
pub(crate) fn reset_advice(application_id: &str) -> String {
    format!(
        "To compute the state again, stop the application, delete its local state and run: tidemill streams reset \
         {application_id} --to-earliest --execute"
    )
}

/// Returns why the state does not fit the backup of the offsets, or that it has offsets neither there nor in the group.
fn find_cause(
    admin: &BlockingAdmin,
    config: &StreamsConfig,
    internal_topics: &BTreeSet<String>,
    has_backup: bool,
) -> Result<Option<String>, Box<dyn Error>> {
    let application_id = &config.application_id;
    if has_backup && admin.any_has_had_records([offset_backup_topic(application_id)])? {
        let mismatch = check_offset_backup(admin, config, internal_topics)?;
        return Ok(mismatch.map(|mismatch| mismatch.to_string()));
    }
    if internal_topics.is_empty() || !admin.list_group_offsets(application_id, None)?.is_empty() {
        return Ok(None);
    }
    // A running instance may not have reached its first commit.
    if admin.has_members(application_id)? {
        return Ok(None);
    }
    Ok(admin.any_has_had_records(internal_topics)?.then(|| {
        format!(
            "it has state, but its consumer group has no offsets, so it may process records twice or skip them. Offsets \
             expire after the broker's offsets.retention.minutes; {OFFSET_BACKUP_KEY}=true keeps them"
        )
    }))
}

/// Returns a cause if internal topics were created after a task has committed. Other offsets have no metadata.
fn find_late_topics(
    admin: &BlockingAdmin,
    application_id: &str,
    created_topics: &[String],
) -> Result<Option<String>, Box<dyn Error>> {
    if created_topics.is_empty() {
        return Ok(None);
    }
    let offsets = admin.list_group_offsets(application_id, None)?;
    Ok(offsets.values().any(|offset| !offset.metadata.is_empty()).then(|| {
        format!(
            "its state lacks the records that it has already processed, because these topics were deleted or are new: {}",
            created_topics.join(", ")
        )
    }))
}

#[cfg(test)]
mod tests {
    use tidemill_client::{OffsetAndMetadata, ProducerRecord, TopicPartition};
    use tidemill_testkit::TestBroker;

    use super::*;

    #[test]
    fn state_without_matching_offsets_gets_a_warning() {
        const CHANGELOG: &str = "app-counts-changelog";
        let broker = TestBroker::start();
        broker.create_topic(CHANGELOG, 1);
        broker.create_topic(&offset_backup_topic("app"), 1);
        let config = StreamsConfig::new("app", &broker.bootstrap_servers());
        let topics = BTreeSet::from([CHANGELOG.to_owned()]);
        let cause = |has_backup| find_cause(&broker.admin(), &config, &topics, has_backup).unwrap();
        assert_eq!(cause(false), None, "the application is new");

        let write_change = || broker.produce_all([ProducerRecord::new(CHANGELOG).key("k").value("1")]);
        write_change();
        assert!(cause(true).unwrap().contains("has no offsets"));
        let saved = ProducerRecord::new(offset_backup_topic("app")).key(format!("{CHANGELOG}-0"));
        broker.produce_all([saved.value(r#"{"version":1,"topic_id":null,"offset":1,"metadata":""}"#)]);
        assert_eq!(cause(true), None);
        assert!(cause(false).is_some(), "a backup that is not used may be outdated");
        write_change();
        assert!(cause(true).unwrap().contains("older than topic app-counts-changelog"));

        let offsets = [(TopicPartition::new(CHANGELOG, 0), OffsetAndMetadata::new(1))].into();
        broker.admin().alter_group_offsets("app", &offsets).unwrap();
        assert_eq!(cause(false), None);
        assert_eq!(cause(true), None);

        let saved = ProducerRecord::new(offset_backup_topic("app")).key(format!("{CHANGELOG}-0"));
        broker.produce_all([saved.value(r#"{"version":1,"topic_id":null,"offset":3,"metadata":""}"#)]);
        assert!(cause(true).unwrap().contains("state is lost"), "the changelog ends at offset 2");
    }

    #[test]
    fn a_topic_that_is_created_after_a_task_has_committed_gets_a_warning() {
        let broker = TestBroker::start();
        broker.create_topic("words", 1);
        let cause = |metadata: &str, created_topics: &[String]| {
            let next = OffsetAndMetadata { metadata: metadata.to_owned(), ..OffsetAndMetadata::new(1) };
            let offsets = [(TopicPartition::new("words", 0), next)].into();
            broker.admin().alter_group_offsets("app", &offsets).unwrap();
            find_late_topics(&broker.admin(), "app", created_topics).unwrap()
        };
        let created_topics = ["app-counts-changelog".to_owned()];
        assert_eq!(cause("", &created_topics), None, "the application was reset");
        assert_eq!(cause("AgAAAAAAAAAB", &[]), None);
        assert!(cause("AgAAAAAAAAAB", &created_topics).unwrap().ends_with("app-counts-changelog"));
    }
}
