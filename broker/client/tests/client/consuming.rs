//! Tests the consumer with manually assigned partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_client::{
    AutoOffsetReset, CommitError, ConnectionConfig, OffsetAndMetadata, OffsetError, PollError,
    ProducerRecord, SubscribeError, TopicPartition,
};
use tidemill_testkit::{TIMEOUT, wait_for_some, wait_until};

use crate::cluster::{
    POLL, Received, admin, consumer, fill, fresh, numbers, partitions, poll_into, producer, read,
    recent_timestamp, topic,
};

#[test]
fn several_partitions_are_read_completely_and_in_order() {
    let name = topic("manual", 4);
    fill(&name, 4, 2_000);
    let consumer = consumer(|_| ());
    consumer.assign(partitions(&name, 4)).unwrap();
    let received = read(&consumer, 8_000);
    for partition in 0..4 {
        assert_eq!(received[&partition], numbers(2_000));
    }
}

#[test]
fn a_poll_returns_no_more_than_max_poll_records_and_continues_inside_the_batch() {
    let name = topic("limit", 1);
    fill(&name, 1, 1_000);
    let consumer = consumer(|config| config.max_poll_records = 7);
    consumer.assign(partitions(&name, 1)).unwrap();
    let mut received = Received::new();
    wait_until("all records are read", || {
        assert!(poll_into(&consumer, &mut received) <= 7);
        received.values().map(Vec::len).sum::<usize>() >= 1_000
    });
    assert_eq!(received[&0], numbers(1_000));
}

#[test]
fn seek_reads_again_from_any_offset_even_inside_a_batch() {
    let name = topic("seek", 1);
    fill(&name, 1, 100);
    let consumer = consumer(|_| ());
    let partition = TopicPartition::new(name.as_str(), 0);
    consumer.assign(vec![partition.clone()]).unwrap();
    read(&consumer, 100);
    consumer.seek(&partition, 63).unwrap();
    assert_eq!(read(&consumer, 37)[&0], numbers(100)[63..]);
    assert_eq!(consumer.position(&partition).unwrap(), 100);
    consumer.seek_to_beginning(std::slice::from_ref(&partition)).unwrap();
    assert_eq!(read(&consumer, 100)[&0], numbers(100));
    consumer.seek_to_end(std::slice::from_ref(&partition)).unwrap();
    assert_eq!(consumer.position(&partition).unwrap(), 100);
    let elsewhere = TopicPartition::new("elsewhere", 0);
    assert!(matches!(consumer.seek(&elsewhere, 0), Err(OffsetError::NotAssigned { .. })));
    assert!(matches!(consumer.seek(&partition, -1), Err(OffsetError::Negative { .. })));
}

#[test]
fn paused_partitions_return_nothing_until_they_are_resumed() {
    let name = topic("pause", 2);
    fill(&name, 2, 50);
    let consumer = consumer(|_| ());
    consumer.assign(partitions(&name, 2)).unwrap();
    let paused = [TopicPartition::new(name.as_str(), 0)];
    consumer.pause(&paused).unwrap();
    assert_eq!(consumer.paused(), paused);
    let received = read(&consumer, 50);
    assert!(!received.contains_key(&0));
    assert!(consumer.poll(POLL).unwrap().is_empty());
    consumer.resume(&paused).unwrap();
    assert_eq!(read(&consumer, 50)[&0], numbers(50));
}

#[test]
fn auto_offset_reset_latest_starts_at_the_end_and_none_fails() {
    let name = topic("reset", 1);
    fill(&name, 1, 10);
    let latest = consumer(|config| config.auto_offset_reset = AutoOffsetReset::Latest);
    latest.assign(partitions(&name, 1)).unwrap();
    assert_eq!(latest.position(&TopicPartition::new(name.as_str(), 0)).unwrap(), 10);
    drop(producer(|_| ()).send(ProducerRecord::new(name.as_str()).value("new")).unwrap());
    assert_eq!(read(&latest, 1)[&0], ["new"]);
    let none = consumer(|config| config.auto_offset_reset = AutoOffsetReset::None);
    none.assign(partitions(&name, 1)).unwrap();
    assert!(matches!(none.poll(POLL).unwrap_err(), PollError::NoOffset { .. }));
    none.seek(&TopicPartition::new(name.as_str(), 0), 1_000).unwrap();
    let error = wait_for_some("an error", || none.poll(POLL).err());
    assert!(matches!(error, PollError::OffsetOutOfRange { offset: 1_000, .. }), "{error}");
}

#[test]
fn a_position_below_the_log_start_is_reset() {
    let name = topic("deleted", 1);
    fill(&name, 1, 100);
    let partition = TopicPartition::new(name.as_str(), 0);
    let deleted = admin().delete_records(&BTreeMap::from([(partition.clone(), 60)])).unwrap();
    assert_eq!(deleted[0].1.as_ref().unwrap(), &60);
    let consumer = consumer(|_| ());
    consumer.assign(vec![partition.clone()]).unwrap();
    consumer.seek(&partition, 10).unwrap();
    assert_eq!(read(&consumer, 40)[&0], numbers(100)[60..]);
}

#[test]
fn offsets_are_found_by_time_and_at_both_ends() {
    let name = topic("times", 1);
    let producer = producer(|_| ());
    let first = recent_timestamp();
    for number in 0..10 {
        let record = ProducerRecord::new(name.as_str()).timestamp(first + 100 * number).value("v");
        drop(producer.send(record).unwrap());
    }
    producer.flush().unwrap();
    let partition = TopicPartition::new(name.as_str(), 0);
    let consumer = consumer(|_| ());
    let one = std::slice::from_ref(&partition);
    assert_eq!(consumer.beginning_offsets(one).unwrap()[&partition], 0);
    assert_eq!(consumer.end_offsets(one).unwrap()[&partition], 10);
    let found = consumer.offsets_for_times(&BTreeMap::from([(partition.clone(), first + 250)])).unwrap();
    assert_eq!((found[&partition].offset, found[&partition].timestamp), (3, first + 300));
    assert!(consumer.offsets_for_times(&BTreeMap::from([(partition, first + 9_999)])).unwrap().is_empty());
}

#[test]
fn another_consumer_of_the_group_resumes_at_the_committed_offset() {
    let name = topic("committed", 1);
    let group = fresh("group");
    fill(&name, 1, 20);
    let partition = TopicPartition::new(name.as_str(), 0);
    let first = consumer(|config| {
        config.group_id = Some(group.clone());
        config.enable_auto_commit = false;
    });
    first.assign(vec![partition.clone()]).unwrap();
    read(&first, 20);
    let offset = OffsetAndMetadata { metadata: "note".to_owned(), ..OffsetAndMetadata::new(12) };
    first.commit_sync(Some(BTreeMap::from([(partition.clone(), offset)]))).unwrap();
    assert_eq!(first.committed(std::slice::from_ref(&partition)).unwrap()[&partition].metadata, "note");
    let second = consumer(|config| config.group_id = Some(group));
    second.assign(vec![partition]).unwrap();
    assert_eq!(read(&second, 8)[&0], numbers(20)[12..]);
    let outside = consumer(|_| ());
    assert!(matches!(outside.commit_sync(None), Err(CommitError::NoGroup)));
}

#[test]
fn lag_counts_records_not_yet_polled() {
    let name = topic("lag", 1);
    fill(&name, 1, 30);
    let partition = TopicPartition::new(name.as_str(), 0);
    let consumer = consumer(|config| config.max_poll_records = 10);
    consumer.assign(vec![partition.clone()]).unwrap();
    assert_eq!(consumer.lag(&partition), None);
    read(&consumer, 10);
    assert_eq!(consumer.lag(&partition), Some(20));
}

#[test]
fn subscription_and_manual_assignment_exclude_each_other() {
    let name = topic("exclusive", 1);
    let consumer = consumer(|config| config.group_id = Some(fresh("group")));
    assert!(matches!(consumer.poll(POLL), Err(PollError::NothingToPoll)));
    consumer.assign(partitions(&name, 1)).unwrap();
    assert_eq!(consumer.subscribe(&[&name]), Err(SubscribeError::Assigned));
    consumer.unsubscribe();
    consumer.subscribe(&[&name]).unwrap();
    assert_eq!(consumer.assign(partitions(&name, 1)), Err(SubscribeError::Subscribed));
    let without_group = crate::cluster::consumer(|_| ());
    assert_eq!(without_group.subscribe(&[&name]), Err(SubscribeError::NoGroup));
}

#[test]
fn a_small_fetch_limit_does_not_starve_later_partitions() {
    let topic = topic("fair", 2);
    let producer = crate::cluster::producer(|_| ());
    for number in 0..200 {
        let record = tidemill_client::ProducerRecord::new(topic.as_str()).partition(number % 2).value("x");
        producer.send(record).unwrap().wait().unwrap();
    }
    let consumer = consumer(|config| {
        config.fetch_max_bytes = 1;
        config.max_poll_records = 1;
    });
    consumer.assign(partitions(&topic, 2)).unwrap();
    assert_eq!(read(&consumer, 90).len(), 2);
}

#[test]
fn a_closed_client_does_not_create_a_deleted_topic_again() {
    const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
    let keep_refreshing = |connection: &mut ConnectionConfig| {
        connection.metadata_max_age = Duration::from_millis(1);
        connection.retry_backoff = REFRESH_INTERVAL;
    };
    let name = topic("deleted", 1);
    let producer = producer(|config| keep_refreshing(&mut config.connection));
    producer.send(ProducerRecord::new(name.as_str()).value("1")).unwrap().wait().unwrap();
    producer.close(TIMEOUT).unwrap();
    let [closed, dropped] = [(); 2].map(|()| {
        let consumer = consumer(|config| {
            keep_refreshing(&mut config.connection);
            // The pending fetch outlives the handle.
            config.fetch_max_wait = 10 * REFRESH_INTERVAL;
        });
        consumer.assign(partitions(&name, 1)).unwrap();
        read(&consumer, 1);
        consumer
    });
    closed.close(TIMEOUT);
    drop(dropped);
    admin().delete_topics(&[&name]).unwrap().remove(0).1.unwrap();
    std::thread::sleep(2 * REFRESH_INTERVAL);
    assert!(admin().list_topics().unwrap().iter().all(|topic| *topic.name != *name));
}
