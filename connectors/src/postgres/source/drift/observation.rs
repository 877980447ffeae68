//! Reads the fingerprints of all captured tables, and decides for each changed one whether its rows have drifted.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sqlx::{AssertSqlSafe, Connection, PgConnection, Row};

use super::fingerprint::{Fingerprint, FingerprintDifference};
use super::queries;
use crate::postgres::connection::has_sqlstate;
use crate::postgres::source::config::options::{AutocreateMode, SourceOptions};
use crate::postgres::source::config::selection::TableName;

/// The state of the server that concerns all tables.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ServerState {
    /// The OID of the publication.
    pub(super) publication: Option<i64>,
    pub(super) timeline: Option<String>,
    /// Whether standbys receive each change before the connector does.
    pub(super) waits_for_standbys: bool,
    /// The slot, and its `restart_lsn` if that never moves backwards.
    pub(super) slot: String,
    pub(super) restart_lsn: Option<i64>,
    /// The version of the table and column filters, and the first transaction ID under them.
    pub(super) filters: String,
    pub(super) filtered_since: i64,
}

/// What the previous check has found.
#[derive(Default)]
pub(super) struct PreviousCheck {
    /// `None` before the first check.
    pub(super) server: Option<ServerState>,
    pub(super) tables: BTreeMap<TableName, Arc<Fingerprint>>,
}

/// The result of a check.
pub(crate) struct Observation {
    /// Every change that the check has seen is before this LSN.
    pub(super) lsn: u64,
    pub(super) server: ServerState,
    pub(super) tables: BTreeMap<TableName, ObservedTable>,
    /// The selected tables that exist and are not captured, with the reasons.
    pub(super) uncaptured: BTreeMap<TableName, UncapturedReason>,
    /// Lasting reasons why a topic cannot follow its table, with their remedies.
    pub(super) risks: BTreeMap<TableName, String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UncapturedReason {
    Unlogged,
    Unpublished,
    /// Its changes go to the topics of its partitions, or to that of its root.
    Partitioning,
}

impl UncapturedReason {
    const ALL: [Self; 3] = [Self::Unlogged, Self::Unpublished, Self::Partitioning];

    /// Returns the reason that has the text `cause`.
    pub(super) fn of_cause(cause: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|reason| reason.cause() == cause)
    }

    /// Returns the text for the warning about the table.
    pub(super) fn cause(self) -> &'static str {
        match self {
            Self::Unlogged => "it is unlogged, so its changes are not captured",
            Self::Unpublished => "it is no longer in the publication",
            Self::Partitioning => "its changes now go to the topic of another table of its partition tree",
        }
    }
}

pub(super) struct ObservedTable {
    pub(super) fingerprint: Arc<Fingerprint>,
    pub(super) verdict: DriftVerdict,
}

/// Whether the rows of a table still equal their last records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum DriftVerdict {
    Equal,
    /// The table is new. It has no rows, or the stream has had all of them.
    New,
    /// The rows are gone, which the stream explains if it has had a TRUNCATE.
    Emptied,
    OutdatedColumns(String),
    Drifted(String),
}

/// A row of [`queries::details`], apart from its fingerprint.
#[derive(Deserialize)]
struct TableDetails {
    is_listed: bool,
    sends_changes: bool,
    sends_truncates: bool,
    sends_generated: bool,
    /// Whether the index of the key tells values apart that their columns find equal.
    allows_equal_keys: bool,
    columns: Vec<ColumnDetails>,
    files: Vec<FileDetails>,
    /// The transactions that have created the table, and that have last named it.
    created: String,
    named: String,
}

#[derive(Deserialize)]
struct ColumnDetails {
    name: String,
    is_generated: bool,
}

#[derive(Deserialize)]
struct FileDetails {
    id: i64,
    node: i64,
    name: String,
    /// The transactions that have last changed its row in `pg_class`, and that have attached it.
    written: String,
    attached: Option<String>,
}

/// Checks all tables in one transaction.
pub(super) async fn observe(
    connection: &mut PgConnection,
    options: &SourceOptions,
    known: &PreviousCheck,
) -> Result<Observation, sqlx::Error> {
    // Holding one lock while waiting long for another could make a migration the victim of a deadlock.
    const BEGIN: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL lock_timeout = '200ms'; SET LOCAL jit = off";
    let publication = &options.publication.name;
    let mut transaction = connection.begin_with(BEGIN).await?;
    let row = sqlx::query(AssertSqlSafe(queries::server()))
        .bind(publication)
        .bind(&options.slot)
        .fetch_one(&mut *transaction)
        .await?;
    let filters = options.selection.version();
    let same_filters = known.server.as_ref().filter(|server| server.filters == filters);
    let server = ServerState {
        publication: row.get(2),
        timeline: row.get(3),
        waits_for_standbys: row.get(4),
        slot: options.slot.clone(),
        restart_lsn: row.get(5),
        filtered_since: same_filters.map_or_else(|| row.get(1), |server| server.filtered_since),
        filters,
    };
    let lsn = row.get::<Option<i64>, _>(0).unwrap_or_default().cast_unsigned();
    let mut observation = Observation {
        lsn,
        server,
        tables: BTreeMap::new(),
        uncaptured: BTreeMap::new(),
        risks: BTreeMap::new(),
    };
    let names = list_tables(&mut transaction, options, &mut observation).await?;
    let query = sqlx::query_scalar::<_, String>(AssertSqlSafe(queries::details())).bind(publication);
    let query = query.bind(names.keys().copied().collect::<Vec<i64>>()).bind(options.is_exact);
    for json in query.fetch_all(&mut *transaction).await? {
        let invalid = |error: serde_json::Error| sqlx::Error::Decode(error.into());
        let mut fingerprint: Fingerprint = serde_json::from_str(&json).map_err(invalid)?;
        let details: TableDetails = serde_json::from_str(&json).map_err(invalid)?;
        let name = &names[&fingerprint.id];
        fingerprint.columns.retain(|column| options.reads_column(name, &column.name, &fingerprint.key));
        if let Some(key) = options.custom_key(name) {
            fingerprint.key = key.to_vec();
            fingerprint.key_constraint = None;
        }
        observation
            .risks
            .extend(generated_risk(name, &fingerprint, &details, options).map(|risk| (name.clone(), risk)));
        if details.allows_equal_keys && options.custom_key(name).is_none() {
            let risk = "the unique index that is its key has another operator class or collation than its columns, so a \
                 target can take two rows for one. Give the table a primary key";
            observation.risks.insert(name.clone(), risk.to_owned());
        }
        if !details.sends_changes {
            let risk = "its publication omits inserts, updates or deletes. Run ALTER PUBLICATION .. SET (publish = 'insert, update, delete, truncate')";
            observation.risks.insert(name.clone(), risk.to_owned());
        }
        let mut judge = RowInspector { connection: &mut transaction, details: &details };
        let verdict = match known.tables.get(name) {
            _ if known.server.is_none() => DriftVerdict::Equal,
            Some(old) => judge.changed_table(fingerprint.differences(old, same_filters.is_none())).await?,
            None => judge.new_table(observation.server.filtered_since).await?,
        };
        observation
            .tables
            .insert(name.clone(), ObservedTable { fingerprint: Arc::new(fingerprint), verdict });
    }
    transaction.commit().await?;
    Ok(observation)
}

/// Returns the captured tables by OID, and notes the other selected ones.
async fn list_tables(
    connection: &mut PgConnection,
    options: &SourceOptions,
    observation: &mut Observation,
) -> Result<BTreeMap<i64, TableName>, sqlx::Error> {
    let mut captured = BTreeMap::new();
    for row in sqlx::query(queries::TABLES).bind(&options.publication.name).fetch_all(connection).await? {
        let name = TableName { schema: row.get(1), table: row.get(2) };
        if !options.selection.has_table(&name) || options.selection.is_signal_table(&name) {
            continue;
        }
        let [is_published, is_unlogged, is_partition, is_partitioned, has_children]: [bool; 5] =
            [3, 4, 5, 6, 7].map(|index| row.get(index));
        let is_wanted = options.publication.creation == AutocreateMode::Filtered;
        if is_published {
            if has_children && !is_partitioned && !options.is_exact {
                let risk = "its snapshot has the rows of the tables that inherit from it, and their changes go to their own topics";
                observation.risks.insert(name.clone(), risk.to_owned());
            }
            // Colliding topic names are assigned in this order.
            options.topics.of(&name);
            captured.insert(row.get(0), name);
            continue;
        }
        let reason = match () {
            () if is_unlogged => UncapturedReason::Unlogged,
            () if is_partition || (is_partitioned && !options.publication.is_via_root) => {
                UncapturedReason::Partitioning
            }
            () => UncapturedReason::Unpublished,
        };
        let is_split =
            is_partitioned && has_children && !is_partition && reason == UncapturedReason::Partitioning;
        if is_split && options.publication.creation != AutocreateMode::Disabled {
            let risk = "its changes go to the topics of its partitions, so its own topic does not follow it. Run ALTER \
                 PUBLICATION .. SET (publish_via_partition_root = true), and set publish.via.partition.root=true";
            observation.risks.insert(name.clone(), risk.to_owned());
        } else if reason == UncapturedReason::Unpublished && is_wanted {
            let risk = format!(
                "it is not captured, because it cannot be added to the publication. The user must own it, and it needs a \
                 primary key or ALTER TABLE {} REPLICA IDENTITY FULL",
                name.quoted()
            );
            observation.risks.insert(name.clone(), risk);
        }
        observation.uncaptured.insert(name, reason);
    }
    Ok(captured)
}

fn generated_risk(
    table: &TableName,
    fingerprint: &Fingerprint,
    details: &TableDetails,
    options: &SourceOptions,
) -> Option<String> {
    let is_captured =
        |column: &&ColumnDetails| column.is_generated && options.selection.has_column(table, &column.name);
    let name = &details.columns.iter().find(is_captured)?.name;
    let remedy = match options.is_exact {
        true if fingerprint.key.is_empty() => "give the table a key",
        false if !details.sends_generated => "use tidemill.PostgresSource",
        _ => return None,
    };
    Some(format!("its changes lack the generated column {name}. List it in column.exclude.list, or {remedy}"))
}

/// Looks at the rows of a table where the catalog leaves its fate open.
struct RowInspector<'a> {
    connection: &'a mut PgConnection,
    details: &'a TableDetails,
}

impl RowInspector<'_> {
    async fn changed_table(
        &mut self,
        differences: Vec<FingerprintDifference>,
    ) -> Result<DriftVerdict, sqlx::Error> {
        let details = self.details;
        let file = |id: i64| details.files.iter().find(|file| file.id == id);
        let mut verdict = DriftVerdict::Equal;
        for difference in differences {
            match difference {
                FingerprintDifference::Rows(cause) => return Ok(DriftVerdict::Drifted(cause)),
                FingerprintDifference::Columns(cause) if verdict == DriftVerdict::Equal => {
                    verdict = DriftVerdict::OutdatedColumns(cause)
                }
                FingerprintDifference::Columns(_) => {}
                FingerprintDifference::NewPartition(id) => {
                    let Some(FileDetails { name, attached: Some(attached), .. }) = file(id) else { continue };
                    if self.has_row(name, &format!("age(xmin) >= age('{attached}'::xid)")).await?
                        != Some(false)
                    {
                        return Ok(DriftVerdict::Drifted(format!("partition {name} was attached with rows")));
                    }
                }
                FingerprintDifference::NewNode(id) => {
                    let Some(file) = file(id) else { continue };
                    if !self.has_kept_its_rows(file).await? {
                        verdict = DriftVerdict::Emptied;
                    }
                    if verdict == DriftVerdict::Emptied
                        && file.attached.is_some()
                        && details.files.len() > 1
                        && !self.are_all_new(file)
                    {
                        return Ok(DriftVerdict::Drifted(format!("partition {} was truncated", file.name)));
                    }
                }
            }
        }
        Ok(verdict)
    }

    /// Returns whether one transaction has replaced all files, as the TRUNCATE of a partitioned table does.
    fn are_all_new(&self, replaced: &FileDetails) -> bool {
        self.details.files.iter().all(|file| file.written == replaced.written)
    }

    /// Returns whether a new file has the rows of the old one. Only `VACUUM FULL` and `CLUSTER` keep rows that are older
    /// than the file.
    async fn has_kept_its_rows(&mut self, file: &FileDetails) -> Result<bool, sqlx::Error> {
        // The stream has the TRUNCATE of a table that is not a partition. A listed table cannot be made unlogged.
        let sends_truncates = self.details.sends_truncates && file.attached.is_none();
        if sends_truncates
            && (self.details.is_listed || self.has_row(&file.name, "true").await? == Some(false))
        {
            return Ok(true);
        }
        Ok(self.has_row(&file.name, &format!("age(xmin) > age('{}'::xid)", file.written)).await?
            == Some(true))
    }

    /// The stream has all rows of a table that has been published, logged and selected since its creation.
    async fn new_table(&mut self, filtered_since: i64) -> Result<DriftVerdict, sqlx::Error> {
        let TableDetails { created, named, files, is_listed, .. } = self.details;
        let since = u32::try_from(filtered_since & i64::from(u32::MAX)).unwrap_or_default();
        let is_recent =
            created.parse::<u32>().is_ok_and(|created| created.wrapping_sub(since).cast_signed() >= 0);
        for file in files {
            let unstreamed = match &file.attached {
                _ if *is_listed || !is_recent || file.node != file.id => "true".to_owned(),
                Some(attached) => format!("age(xmin) >= age('{attached}'::xid)"),
                None if named != created => format!("age(xmin) >= age('{named}'::xid)"),
                None => continue,
            };
            if self.has_row(&file.name, &unstreamed).await? != Some(false) {
                return Ok(DriftVerdict::Drifted("it had rows before it was captured".to_owned()));
            }
        }
        Ok(DriftVerdict::New)
    }

    /// Returns whether a row meets a condition; `None` if the user may not read the file.
    async fn has_row(&mut self, file: &str, condition: &str) -> Result<Option<bool>, sqlx::Error> {
        const INSUFFICIENT_PRIVILEGE: &str = "42501";
        let mut savepoint = self.connection.begin().await?;
        let sql = AssertSqlSafe(format!("SELECT FROM ONLY {file} WHERE {condition} LIMIT 1"));
        let rows = sqlx::raw_sql(sql).fetch_all(&mut *savepoint).await;
        savepoint.rollback().await?;
        match rows {
            Err(error) if has_sqlstate(&error, &[INSUFFICIENT_PRIVILEGE]) => Ok(None),
            rows => Ok(Some(!rows?.is_empty())),
        }
    }
}
