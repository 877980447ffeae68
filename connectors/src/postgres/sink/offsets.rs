//! Exactly once: how far each partition is written stands in the database, and changes in the transaction of its rows.
//!
//! ```text
//! __connect_offsets
//! cluster | connector | topic | partition | offset                     | epoch
//! 5L6g3n… | orders    | o     | 0         | 42: the next one to write  | 3: counts the tasks that have had the partition
//! ```
//!
//! A task that takes a partition raises its epoch. One that had it before, and does not know yet that it has lost it, finds another
//! epoch than its own, and its transaction fails.
//!
//! Earlier tables had no `cluster`. They get it, empty; the first connector of its name that takes such a partition goes on there.

use std::collections::BTreeMap;

use sqlx::postgres::PgConnection;
use sqlx::{Connection, Row};
use tidemill_connect_api::TopicPartition;

use super::catalog::change;

pub(super) const TABLE: &str = "__connect_offsets";

/// Says, if there is the table, whether it has its present form.
const FORM: &str = "SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname = 'cluster') \
    FROM pg_class c WHERE oid = to_regclass('__connect_offsets')";
const CREATE: &str = "CREATE TABLE IF NOT EXISTS __connect_offsets (cluster text, connector text, topic text, partition integer, \
    \"offset\" bigint, epoch bigint NOT NULL, PRIMARY KEY (cluster, connector, topic, partition))";
/// Makes the present form of the earlier one.
pub(super) const MIGRATE: &str = "ALTER TABLE __connect_offsets ADD COLUMN IF NOT EXISTS cluster text DEFAULT '', \
    DROP CONSTRAINT IF EXISTS __connect_offsets_pkey, ADD PRIMARY KEY (cluster, connector, topic, partition)";

/// Says whether the table has its present form; nothing if there is none.
pub(super) async fn has_present_form(connection: &mut PgConnection) -> Result<Option<bool>, sqlx::Error> {
    let rows = sqlx::raw_sql(FORM).fetch_all(connection).await?;
    rows.first().map(|row| row.try_get(0)).transpose()
}

/// Whose places they are: consumer groups and names of connectors belong to a cluster.
#[derive(Debug)]
pub(super) struct Owner {
    pub(super) cluster: String,
    pub(super) connector: String,
}

/// The partitions of a task, with their epochs.
#[derive(Debug)]
pub(super) struct Offsets {
    owner: Owner,
    epochs: BTreeMap<TopicPartition, i64>,
}

impl Offsets {
    /// Begins without partitions. Makes the table, if it is missing.
    pub(super) async fn open(connection: &mut PgConnection, owner: Owner) -> Result<Self, sqlx::Error> {
        match has_present_form(connection).await? {
            Some(true) => {}
            Some(false) => change(connection, MIGRATE).await?,
            None => change(connection, CREATE).await?,
        }
        Ok(Self { owner, epochs: BTreeMap::new() })
    }

    /// Takes partitions over, and returns where to begin with those that were written before.
    pub(super) async fn take(
        &mut self,
        connection: &mut PgConnection,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, sqlx::Error> {
        const ADOPT: &str = "
            UPDATE __connect_offsets AS o SET cluster = $1 FROM unnest($3::text[], $4::int[]) AS p (topic, partition)
            WHERE o.cluster = '' AND o.connector = $2 AND o.topic = p.topic AND o.partition = p.partition";
        const TAKE: &str = "
            INSERT INTO __connect_offsets AS o (cluster, connector, topic, partition, epoch)
            SELECT $1, $2, p.topic, p.partition, 1 FROM unnest($3::text[], $4::int[]) AS p (topic, partition) ORDER BY 3, 4
            ON CONFLICT (cluster, connector, topic, partition) DO UPDATE SET epoch = o.epoch + 1
            RETURNING topic, partition, \"offset\", epoch";
        let topics: Vec<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        let numbers: Vec<i32> = partitions.iter().map(|partition| partition.partition).collect();
        let Owner { cluster, connector } = &self.owner;
        let adopted = sqlx::query(ADOPT).bind(cluster).bind(connector).bind(&topics).bind(&numbers);
        let mut transaction = connection.begin().await?;
        adopted.execute(&mut *transaction).await?;
        let taken = sqlx::query_as::<_, (String, i32, Option<i64>, i64)>(TAKE)
            .bind(cluster)
            .bind(connector)
            .bind(topics)
            .bind(numbers);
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

    /// Changes which offsets are next. Partitions without one begin where the consumer group says.
    pub(super) async fn alter(
        &mut self,
        connection: &mut PgConnection,
        next: &BTreeMap<TopicPartition, Option<i64>>,
    ) -> Result<(), sqlx::Error> {
        const ALTER: &str = "
            UPDATE __connect_offsets AS o SET \"offset\" = n.next
            FROM unnest($3::text[], $4::int[], $5::bigint[]) AS n (topic, partition, next)
            WHERE o.cluster = $1 AND o.connector = $2 AND o.topic = n.topic AND o.partition = n.partition";
        let partitions: Vec<TopicPartition> = next.keys().cloned().collect();
        // Whoever had them, and does not know yet that it has ended, writes nothing more.
        self.take(connection, &partitions).await?;
        let topics: Vec<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        let numbers: Vec<i32> = partitions.iter().map(|partition| partition.partition).collect();
        let offsets: Vec<Option<i64>> = next.values().copied().collect();
        let query = sqlx::query(ALTER).bind(&self.owner.cluster).bind(&self.owner.connector);
        let mut transaction = connection.begin().await?;
        query.bind(topics).bind(numbers).bind(offsets).execute(&mut *transaction).await?;
        transaction.commit().await
    }

    /// Forgets partitions that others have from now on.
    pub(super) fn leave(&mut self, partitions: &[TopicPartition]) {
        self.epochs.retain(|partition, _| !partitions.contains(partition));
    }

    /// Stores, in the transaction of the rows, which offset of each partition is next. Says whether the partitions are still those
    /// of the task.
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
        // No task has the epoch 0.
        let epochs: Vec<i64> =
            next.keys().map(|partition| self.epochs.get(*partition).copied().unwrap_or(0)).collect();
        let offsets: Vec<i64> = next.values().copied().collect();
        let query = sqlx::query(STORE).bind(&self.owner.cluster).bind(&self.owner.connector);
        let stored = query.bind(topics).bind(numbers).bind(offsets).bind(epochs).execute(connection).await?;
        Ok(stored.rows_affected() == next.len() as u64)
    }
}
