//! Tells the worker which tables a sink task writes, so that it can tie the offsets to them.

use std::collections::BTreeMap;
use std::sync::Arc;

use sqlx::{AssertSqlSafe, Connection as _, PgConnection, Row as _};
use tidemill_connect_api::Record;
use tidemill_connect_api::{
    BoxFuture, ConnectorError, OrderWarning, SinkTarget, TargetKind, TargetName, TopicBinding, TopicPartition,
};

use super::batch_builder::BatchBuilder;
use super::catalog::CatalogError;
use super::database::Database;
use super::event::RowEvent;
use super::mirror::find_table;
use super::options::SinkOptions;
use super::partition_order;
use super::row_scope::RowScope;
use super::table_name::TableName;
use crate::change_event::is_truncate;
use crate::postgres::connection::{ErrorClass, failure, place};

impl SinkTarget for BatchBuilder {
    fn kind(&self, _topic: &str) -> TargetKind {
        self.options.kind()
    }

    fn bind(&mut self, topic: &Arc<str>, binding: TopicBinding) {
        if self.targets.bind(topic, binding) {
            self.mirrors.clear();
        }
    }

    fn row_keys(&self) -> &'static [&'static str] {
        &[
            "collection.name.format",
            "table.name.format",
            "field.include.list",
            "field.exclude.list",
            "fields.whitelist",
            "primary.key.mode",
            "primary.key.fields",
            "pk.mode",
            "pk.fields",
            "delete.enabled",
        ]
    }

    fn address(&self) -> Option<String> {
        let servers: Vec<String> = self.options.servers.iter().map(place).collect();
        Some(format!("{}/{}", servers.join(","), self.options.connection.get_database().unwrap_or_default()))
    }

    fn system_id(&self) -> Option<String> {
        self.system_id.clone()
    }

    fn wants_previews(&self) -> bool {
        self.options.is_preset
    }

    fn needs_new_preview(&self, topic: &str, records: &[Record]) -> bool {
        self.options.follows_source()
            && self.targets.has_several_partitions(topic)
            && records.iter().any(|record| self.mirrors.may_migrate(record))
    }

    fn order_warning(&self, topic: &str, records: &[Record]) -> Option<OrderWarning> {
        if !self.targets.has_several_partitions(topic) {
            return None;
        }
        partition_order::warning(topic, records, &self.options)
    }

    fn preview(&mut self, newest: &Record) {
        self.mirrors.preview(newest);
    }

    fn name(&self, topic: &str) -> TargetName {
        let tables = &self.options.tables;
        let configured = || Some(tables.parse(&tables.text(topic, |_| None).ok()?).ok()?.to_string());
        self.targets.name(topic, || configured().filter(|_| !self.options.names_after_source))
    }

    fn locate<'a>(&'a mut self, record: &'a Record) -> BoxFuture<'a, Result<Option<String>, ConnectorError>> {
        Box::pin(async move {
            let connection = &mut self.writer.settled().await?.connection;
            match table_of(connection, record, &self.options).await {
                Ok(table) => Ok(table.map(|table| table.to_string())),
                Err(CatalogError::Database(error)) if ErrorClass::of(&error) == ErrorClass::Transient => {
                    Err(failure("look up the target table", error))
                }
                // The write of the record reports a permanent error.
                Err(_) => Ok(None),
            }
        })
    }

    fn may_empty_target(&self, record: &Record) -> bool {
        if is_truncate(record) {
            return self.options.truncates;
        }
        self.options.follows_source() && record.key.value.is_null()
    }

    fn has_written(&self, topic: &str) -> bool {
        self.targets.has_written(topic)
    }

    fn identify<'a>(
        &'a mut self,
        names: &'a [String],
    ) -> BoxFuture<'a, Result<BTreeMap<String, Option<String>>, ConnectorError>> {
        Box::pin(async move {
            let connection = &mut self.writer.settled().await?.connection;
            let refreshed = self.mirrors.rounded.refresh(connection, &self.options).await;
            refreshed.map_err(|error| failure("read the columns of the target tables", error))?;
            identities(connection, names).await.map_err(|error| failure("look up the target tables", error))
        })
    }

    fn is_empty<'a>(&'a mut self, name: &'a str) -> BoxFuture<'a, Result<Option<bool>, ConnectorError>> {
        Box::pin(async move {
            let connection = &mut self.writer.settled().await?.connection;
            let first = async {
                let rows = RowScope::read(connection, name).await?.rows(name, &self.options);
                sqlx::raw_sql(AssertSqlSafe(format!("SELECT FROM {rows} LIMIT 1")))
                    .fetch_all(connection)
                    .await
            };
            match first.await.map_err(|error| failure(format!("read {name}"), error)) {
                // A user who may only insert cannot tell.
                Err(ConnectorError::Failed { .. }) => Ok(None),
                rows => Ok(Some(rows?.is_empty())),
            }
        })
    }

    fn can_group(&self) -> bool {
        self.options.follows_transactions
    }

    fn begin_group(&mut self) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async { self.writer.settled().await.map(Database::begin_group) })
    }

    fn stores_offsets(&self) -> bool {
        self.options.is_exactly_once
    }

    fn has_earlier_epoch<'a>(
        &'a mut self,
        partition: &'a TopicPartition,
        epoch_ms: i64,
    ) -> BoxFuture<'a, Result<bool, ConnectorError>> {
        Box::pin(async move {
            let offsets = self.writer.settled().await?.offsets.as_ref();
            Ok(offsets.and_then(|offsets| offsets.epoch(partition)).is_some_and(|epoch| epoch < epoch_ms))
        })
    }

    fn store_offset<'a>(
        &'a mut self,
        partition: &'a TopicPartition,
        offset: i64,
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(async move {
            let Database { connection, offsets: Some(offsets), .. } = self.writer.settled().await? else {
                return Ok(());
            };
            let next = BTreeMap::from([(partition.clone(), Some(offset))]);
            let altered = offsets.alter(connection, &next, self.targets.rewound_ms(&partition.topic)).await;
            altered.map_err(|error| failure("change offsets in __connect_offsets", error))
        })
    }
}

/// Returns the table that a record goes to, if the record suffices to name it.
pub(super) async fn table_of(
    connection: &mut PgConnection,
    record: &Record,
    options: &SinkOptions,
) -> Result<Option<TableName>, CatalogError> {
    let text = if options.is_preset {
        find_table(connection, record, options).await?
    } else {
        let event = RowEvent::read(record, options).ok().flatten();
        options.tables.text(&record.topic, |field| event.as_ref()?.source(field)).ok().map(String::from)
    };
    Ok(text.and_then(|text| options.tables.parse(&text).ok()))
}

/// Returns the identifier that a server got from `initdb`; `None` if the user may not read it.
pub(super) async fn system_id(connection: &mut PgConnection) -> Result<Option<String>, ConnectorError> {
    let query = sqlx::raw_sql("SELECT system_identifier::text FROM pg_control_system()");
    match query.fetch_one(connection).await {
        Ok(row) => Ok(Some(row.get(0))),
        Err(error) if ErrorClass::of(&error) == ErrorClass::Transient => {
            Err(failure("identify the server", error))
        }
        Err(_) => Ok(None),
    }
}

/// Returns the identity of each existing table: the OIDs of its database and of itself. A view has none, because it
/// can be replaced without losing rows.
async fn identities(
    connection: &mut PgConnection,
    names: &[String],
) -> Result<BTreeMap<String, Option<String>>, sqlx::Error> {
    const SQL: &str = "
        SELECT name, CASE WHEN c.relkind IN ('r', 'p') THEN d.oid || '/' || c.oid END
        FROM unnest($1::text[]) AS name JOIN pg_class c ON c.oid = to_regclass(name)
        JOIN pg_database d ON d.datname = current_database()";
    let mut transaction = connection.begin().await?;
    let rows =
        sqlx::query_as::<_, (String, Option<String>)>(SQL).bind(names).fetch_all(&mut *transaction).await?;
    transaction.commit().await?;
    Ok(rows.into_iter().collect())
}
