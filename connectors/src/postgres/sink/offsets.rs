//! Exactly-once delivery: consumer offsets are stored in the target database, in the same transaction as the
//! rows.
//!
//! ```text
//! __connect_offsets
//! cluster | connector | topic | partition | offset                     | epoch
//! 5L6g3n… | orders    | o     | 0         | 42: the next one to write  | 3: incremented on each assignment
//! ```
//!
//! A task increments a partition's epoch when the partition is assigned to it. This fences the previous
//! owner: its epoch no longer matches, so its transaction is rolled back.
//!
//! When the worker rewinds a topic, the epoch jumps to the time of that rewind. A smaller epoch therefore reveals a
//! database that was restored from an earlier backup, whose offset belongs to another pass over the topic.
//!
//! Older tables lack the `cluster` column. The migration adds it with an empty value, and the first connector
//! with a matching name that is assigned the partition adopts the row.

use std::collections::BTreeMap;

use sqlx::postgres::PgConnection;
use sqlx::{Connection, Row};
use tidemill_connect_api::TopicPartition;

use super::catalog::change;

pub(super) const TABLE: &str = "__connect_offsets";

/// Returns one row if the table exists: whether it has the current layout.
const FORM: &str = "SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname = 'cluster') \
    FROM pg_class c WHERE oid = to_regclass('__connect_offsets')";
const CREATE: &str = "CREATE TABLE IF NOT EXISTS __connect_offsets (cluster text, connector text, topic text, partition integer, \
    \"offset\" bigint, epoch bigint NOT NULL, PRIMARY KEY (cluster, connector, topic, partition))";
/// Upgrades the older layout.
pub(super) const MIGRATE: &str = "ALTER TABLE __connect_offsets ADD COLUMN IF NOT EXISTS cluster text DEFAULT '', \
    DROP CONSTRAINT IF EXISTS __connect_offsets_pkey, ADD PRIMARY KEY (cluster, connector, topic, partition)";

/// Returns whether the table has the current layout, or `None` if it does not exist.
pub(super) async fn has_current_layout(connection: &mut PgConnection) -> Result<Option<bool>, sqlx::Error> {
    let rows = sqlx::raw_sql(FORM).fetch_all(connection).await?;
    rows.first().map(|row| row.try_get(0)).transpose()
}

/// The owner of stored offsets. Connector names are unique only within a cluster.
#[derive(Debug)]
pub(super) struct OffsetOwner {
    pub(super) cluster: String,
    pub(super) connector: String,
}

/// The partitions of a task, with their epochs.
#[derive(Debug)]
pub(super) struct OffsetStore {
    owner: OffsetOwner,
    epochs: BTreeMap<TopicPartition, i64>,
}

impl OffsetStore {
    /// Creates or migrates the table if needed. No partitions are owned yet.
    pub(super) async fn open(connection: &mut PgConnection, owner: OffsetOwner) -> Result<Self, sqlx::Error> {
        match has_current_layout(connection).await? {
            Some(true) => {}
            Some(false) => change(connection, MIGRATE).await?,
            None => change(connection, CREATE).await?,
        }
        Ok(Self { owner, epochs: BTreeMap::new() })
    }

    /// Claims partitions by incrementing their epochs, to at least `min_epoch`, and returns their stored offsets.
    pub(super) async fn take(
        &mut self,
        connection: &mut PgConnection,
        partitions: &[TopicPartition],
        min_epoch: i64,
    ) -> Result<BTreeMap<TopicPartition, i64>, sqlx::Error> {
        const ADOPT: &str = "
            UPDATE __connect_offsets AS o SET cluster = $1 FROM unnest($3::text[], $4::int[]) AS p (topic, partition)
            WHERE o.cluster = '' AND o.connector = $2 AND o.topic = p.topic AND o.partition = p.partition";
        const TAKE: &str = "
            INSERT INTO __connect_offsets AS o (cluster, connector, topic, partition, epoch)
            SELECT $1, $2, p.topic, p.partition, greatest(1, $5) FROM unnest($3::text[], $4::int[]) AS p (topic, partition) ORDER BY 3, 4
            ON CONFLICT (cluster, connector, topic, partition) DO UPDATE SET epoch = greatest(o.epoch + 1, $5)
            RETURNING topic, partition, \"offset\", epoch";
        let topics: Vec<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        let numbers: Vec<i32> = partitions.iter().map(|partition| partition.partition).collect();
        let OffsetOwner { cluster, connector } = &self.owner;
        let adopted = sqlx::query(ADOPT).bind(cluster).bind(connector).bind(&topics).bind(&numbers);
        let mut transaction = connection.begin().await?;
        adopted.execute(&mut *transaction).await?;
        let taken = sqlx::query_as::<_, (String, i32, Option<i64>, i64)>(TAKE)
            .bind(cluster)
            .bind(connector)
            .bind(topics)
            .bind(numbers)
            .bind(min_epoch);
        let taken = taken.fetch_all(&mut *transaction).await?;
        transaction.commit().await?;
        let mut places = BTreeMap::new();
        for (topic, partition, offset, epoch) in taken {
            let partition = TopicPartition { topic: topic.into(), partition };
            places.extend(offset.map(|offset| (partition.clone(), offset)));
            self.epochs.insert(partition, epoch);
        }
        Ok(places)
    }

    /// Overwrites stored offsets. A partition set to `None` falls back to the consumer group's offset.
    pub(super) async fn alter(
        &mut self,
        connection: &mut PgConnection,
        next: &BTreeMap<TopicPartition, Option<i64>>,
        min_epoch: i64,
    ) -> Result<(), sqlx::Error> {
        const ALTER: &str = "
            UPDATE __connect_offsets AS o SET \"offset\" = n.next
            FROM unnest($3::text[], $4::int[], $5::bigint[]) AS n (topic, partition, next)
            WHERE o.cluster = $1 AND o.connector = $2 AND o.topic = n.topic AND o.partition = n.partition";
        let partitions: Vec<TopicPartition> = next.keys().cloned().collect();
        // Fence any zombie task that still writes these partitions.
        self.take(connection, &partitions, min_epoch).await?;
        let topics: Vec<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        let numbers: Vec<i32> = partitions.iter().map(|partition| partition.partition).collect();
        let offsets: Vec<Option<i64>> = next.values().copied().collect();
        let query = sqlx::query(ALTER).bind(&self.owner.cluster).bind(&self.owner.connector);
        let mut transaction = connection.begin().await?;
        query.bind(topics).bind(numbers).bind(offsets).execute(&mut *transaction).await?;
        transaction.commit().await
    }

    /// Returns the epoch of an owned partition.
    pub(super) fn epoch(&self, partition: &TopicPartition) -> Option<i64> {
        self.epochs.get(partition).copied()
    }

    /// Releases revoked partitions.
    pub(super) fn leave(&mut self, partitions: &[TopicPartition]) {
        self.epochs.retain(|partition, _| !partitions.contains(partition));
    }

    /// Stores the next offset of each partition, inside the rows' transaction. Returns false if the task has
    /// been fenced.
    pub(super) async fn store(
        &self,
        connection: &mut PgConnection,
        next: &BTreeMap<&TopicPartition, i64>,
    ) -> Result<bool, sqlx::Error> {
        const STORE: &str = "
            UPDATE __connect_offsets AS o SET \"offset\" = n.next
            FROM unnest($3::text[], $4::int[], $5::bigint[], $6::bigint[]) AS n (topic, partition, next, epoch)
            WHERE o.cluster = $1 AND o.connector = $2 AND o.topic = n.topic AND o.partition = n.partition AND o.epoch = n.epoch";
        let topics: Vec<&str> = next.keys().map(|partition| &*partition.topic).collect();
        let numbers: Vec<i32> = next.keys().map(|partition| partition.partition).collect();
        // Epochs start at 1, so 0 never matches.
        let epochs: Vec<i64> =
            next.keys().map(|partition| self.epochs.get(*partition).copied().unwrap_or(0)).collect();
        let offsets: Vec<i64> = next.values().copied().collect();
        let query = sqlx::query(STORE).bind(&self.owner.cluster).bind(&self.owner.connector);
        let stored = query.bind(topics).bind(numbers).bind(offsets).bind(epochs).execute(connection).await?;
        Ok(stored.rows_affected() == next.len() as u64)
    }
}
