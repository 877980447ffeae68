//! Warnings about a valid configuration: where Debezium's documented defaults lose data, and the setting that prevents it.

use sqlx::PgConnection;
use tidemill_connect_api::TableTopic;
use tidemill_connect_api::{Config, ConnectorError};

use super::pattern_check;
use super::table_checks::{DatabaseTables, warning};
use crate::postgres::connection::failure;
use crate::postgres::source::catalog::SourceCatalog;
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::replication::connection::PARAMETERS;

/// Returns the server's major version.
const VERSION: &str = "SELECT current_setting('server_version_num')::int / 10000";

/// Types that the default configuration represents lossily: the type, the key and the warning.
const LOSSY_TYPES: [[&str; 3]; 2] = [
    [
        "interval",
        "interval.handling.mode",
        "intervals become microseconds, with a month of average length. To keep months and days, set \
         interval.handling.mode=string",
    ],
    [
        "numeric",
        "decimal.handling.mode",
        "NaN and Infinity become NULL. If they can occur, set decimal.handling.mode=string",
    ],
];

/// Returns the warnings. A key that is explicitly set to its default is a deliberate choice and gets none.
pub(crate) async fn warnings(
    options: &SourceOptions,
    config: &Config,
) -> Result<Vec<String>, ConnectorError> {
    let failed = |error| failure("check the tables", error);
    let mut connection =
        options.server.connect(&options.application_name(), &PARAMETERS).await.map_err(failed)?;
    let version = sqlx::query_scalar(VERSION).fetch_one(&mut connection).await.map_err(failed)?;
    let mut warnings =
        DatabaseTables::read(&mut connection, options, version).await.map_err(failed)?.warnings();
    warnings.extend(pattern_check::warnings(
        options,
        &pattern_check::tables(&mut connection).await.map_err(failed)?,
    ));
    let is_partial = sqlx::query_scalar(
        "SELECT NOT (pubinsert AND pubupdate AND pubdelete) FROM pg_publication WHERE pubname = $1",
    );
    if is_partial.bind(&options.publication.name).fetch_optional(&mut connection).await.map_err(failed)?
        == Some(true)
    {
        warnings.push(format!(
            "the publication omits inserts, updates or deletes. To capture all, run ALTER PUBLICATION {} SET (publish = 'insert, \
             update, delete, truncate');",
            crate::postgres::connection::quoted(&options.publication.name)
        ));
    }
    warnings.extend(failover_warning(&mut connection, options).await.map_err(failed)?);
    if !options.is_exact {
        warnings
            .extend(of_types(&mut SourceCatalog::new(connection, options).await?, options, config).await?);
    }
    if !config.contains_key("skipped.operations")
        && options.snapshot.mode.has_changes
        && !options.repairs_drift
    {
        warnings.push(
            "TRUNCATE is not captured, so sinks and views keep the rows, and the connector's status reports the table. \
             To delete the rows automatically, set tidemill.drift.action=repair".to_owned(),
        );
    }
    for name in config.keys() {
        for (old, new) in [(".whitelist", ".include.list"), (".blacklist", ".exclude.list")] {
            if let Some(scope @ ("schema" | "table" | "column")) = name.strip_suffix(old) {
                warnings.push(format!(
                    "{name} was removed in Debezium 2.0 and filters nothing. Rename it to {scope}{new}"
                ));
            }
        }
    }
    if config.get("value.converter").is_some_and(|class| class.contains("Protobuf")) {
        warnings.push(
            "ProtobufConverter writes most times and dates as plain numbers or strings, and a NULL array as an empty \
             one. Other NULLs become zero, false or an empty string unless value.converter.optional.for.nullables=true \
             is set here and on the sinks. AvroConverter keeps all of these".to_owned(),
        );
    }
    if let Some(plugin) = config.get("plugin.name").filter(|plugin| plugin.trim() != "pgoutput") {
        warnings.push(format!("plugin.name={plugin} has no effect: the connector uses pgoutput"));
    }
    Ok(warnings)
}

/// Warns if the server has a standby that a failover would leave without the slot.
async fn failover_warning(
    connection: &mut PgConnection,
    options: &SourceOptions,
) -> Result<Option<String>, sqlx::Error> {
    const SQL: &str = "SELECT EXISTS (SELECT FROM pg_stat_replication r WHERE r.application_name <> 'pg_basebackup' \
         AND NOT EXISTS (SELECT FROM pg_replication_slots s WHERE s.active_pid = r.pid AND s.slot_type = 'logical'))";
    let has_standby: bool = sqlx::query_scalar(SQL).fetch_one(connection).await?;
    let warning = "the server has a standby, and a failover would lose the slot. Set slot.failover=true (Postgres 17), \
         or snapshot.mode=when_needed to take a new snapshot then";
    Ok((has_standby && !options.is_failover_slot && !options.snapshot.mode.when_missed)
        .then(|| warning.to_owned()))
}

/// Returns the topics of the tables that the connector would capture.
pub(crate) async fn table_topics(options: &SourceOptions) -> Result<Vec<TableTopic>, sqlx::Error> {
    let mut connection = options.server.connect(&options.application_name(), &PARAMETERS).await?;
    let version = sqlx::query_scalar(VERSION).fetch_one(&mut connection).await?;
    Ok(DatabaseTables::read(&mut connection, options, version).await?.topics())
}

async fn of_types(
    catalog: &mut SourceCatalog,
    options: &SourceOptions,
    config: &Config,
) -> Result<Vec<String>, ConnectorError> {
    const SQL: &str = "SELECT n.nspname::text, c.relname::text, a.attname::text, a.atttypid::int8 FROM pg_attribute a \
         JOIN pg_class c ON c.oid = a.attrelid JOIN pg_namespace n ON n.oid = c.relnamespace \
         WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND NOT c.relispartition AND a.attnum > 0 AND NOT a.attisdropped \
         ORDER BY 1, 2, a.attnum";
    let rows =
        sqlx::query_as::<_, (String, String, String, i64)>(SQL).fetch_all(&mut catalog.connection).await;
    let captured = |(schema, table, column, type_id): (String, String, String, i64)| {
        let table = TableName { schema, table };
        let is_captured =
            options.selection.has_table(&table) && options.selection.has_column(&table, &column);
        is_captured.then_some((format!("{table}.{column}"), u32::try_from(type_id).ok()?))
    };
    let rows = rows.map_err(|error| failure("read the types of columns", error))?;
    let (columns, ids): (Vec<String>, Vec<u32>) = rows.into_iter().filter_map(captured).unzip();
    let types = catalog.type_names(ids).await?;
    let about = |wanted: Option<&str>, consequence: &str| {
        let found = columns.iter().zip(&types).filter(|(_, name)| name.as_deref() == wanted);
        warning(&found.map(|(column, _)| column.clone()).collect::<Vec<_>>(), consequence)
    };
    let defaults = LOSSY_TYPES.iter().filter(|[_, key, _]| !config.contains_key(*key));
    let mut warnings: Vec<String> =
        defaults.filter_map(|[name, _, consequence]| about(Some(name), consequence)).collect();
    warnings.extend(about(
        None,
        "these columns have unsupported types and are omitted. Set include.unknown.datatypes=true, or \
         exclude them",
    ));
    warnings.extend(about(
        Some("varbit"),
        "records omit the leading zeros of a varbit value. If they matter, store the bits as text",
    ));
    Ok(warnings)
}
