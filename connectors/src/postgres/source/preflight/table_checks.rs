//! Checks tables for set-ups that would lose changes or block the application's writes, and suggests fixes.

use std::collections::BTreeMap;

use sqlx::Row as _;
use sqlx::postgres::{PgConnection, PgRow};
use tidemill_connect_api::ConfigProblem;
use tidemill_connect_api::TableTopic;

use crate::postgres::connection::quoted;
use crate::postgres::source::config::options::{AutocreateMode, SourceOptions};
use crate::postgres::source::config::selection::{TableName, given};
use crate::postgres::source::config::topic_names::collision_form;
use crate::postgres::source::replication::replica_identity::needing_full;
use crate::postgres::source::replication::replica_identity::{self, IdentityRule};

/// `$1` is the publication.
const TABLES: &str = "
    WITH published AS MATERIALIZED (SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = $1)
    SELECT n.nspname::text AS schema, c.relname::text AS name, rn.nspname::text AS root_schema, r.relname::text AS root_name,
        c.relkind = 'p' AS is_partitioned, c.relreplident::text AS identity,
        row_security_active(c.oid) AS has_policies,
        ARRAY(SELECT a.attname::text FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
            AND NOT has_column_privilege(c.oid, a.attnum, 'SELECT')) AS unreadable_columns,
        ARRAY(SELECT a.attname::text FROM pg_index i JOIN pg_attribute a ON a.attrelid = c.oid
            AND a.attnum = ANY ((i.indkey::int2[])[:i.indnkeyatts - 1]) WHERE i.indrelid = c.oid
            AND CASE c.relreplident WHEN 'i' THEN i.indisreplident ELSE i.indisprimary END) AS identity_columns,
        ARRAY(SELECT a.attname::text FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
            AND a.attstorage <> 'p' AND a.atttypid <> 'numeric'::regtype AND a.atttypmod NOT BETWEEN 0 AND 500
            AND c.reltoastrelid <> 0) AS long_columns,
        ARRAY(SELECT a.attname::text FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attgenerated <> ''
            AND NOT a.attisdropped) AS generated_columns,
        EXISTS (SELECT FROM pg_partition_tree(c.oid) p JOIN pg_foreign_table f ON f.ftrelid = p.relid) AS has_foreign_partitions,
        (n.nspname, c.relname) IN (SELECT * FROM published) AS is_published,
        pg_stat_get_tuples_updated(c.oid) + pg_stat_get_tuples_deleted(c.oid) > 0 AS was_changed,
        EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary AND i.indimmediate) AS has_usable_key,
        EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisunique AND i.indpred IS NULL AND i.indexprs IS NULL) AS has_key,
    EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisreplident) AS has_identity_index,
        EXISTS (SELECT FROM pg_index p JOIN pg_index i ON i.indrelid = p.indrelid AND i.indisreplident
            WHERE p.indrelid = c.oid AND p.indisprimary
            AND NOT (p.indkey::int2[])[:p.indnkeyatts - 1] <@ (i.indkey::int2[])[:i.indnkeyatts - 1]) AS index_lacks_key,
        EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attgenerated = 's' AND NOT a.attisdropped) AS has_generated
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    JOIN pg_class r ON r.oid = coalesce(pg_partition_root(c.oid), c.oid) JOIN pg_namespace rn ON rn.oid = r.relnamespace
    WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'
    ORDER BY 1, 2";

/// The tables of a database, and the publication.
pub(crate) struct DatabaseTables<'a> {
    options: &'a SourceOptions,
    rows: Vec<PgRow>,
    /// `publish_via_partition_root` of the publication, if that exists.
    via_root: Option<bool>,
    version: i32,
    /// The tables that the preset will give `REPLICA IDENTITY FULL`.
    completed: Vec<TableName>,
}

/// One row of [`TABLES`].
#[derive(Clone, Copy)]
struct KnownTable<'a>(&'a PgRow);

impl KnownTable<'_> {
    fn name(self) -> TableName {
        TableName { schema: self.0.get("schema"), table: self.0.get("name") }
    }

    /// Returns the root of the table's partition tree, or the table itself.
    fn root(self) -> TableName {
        TableName { schema: self.0.get("root_schema"), table: self.0.get("root_name") }
    }

    fn columns(self, list: &str) -> Vec<String> {
        self.0.get(list)
    }

    fn flag(self, column: &str) -> bool {
        self.0.get(column)
    }
}

impl<'a> DatabaseTables<'a> {
    /// Reads the catalog of a server with this major version.
    pub(crate) async fn read(
        connection: &mut PgConnection,
        options: &'a SourceOptions,
        version: i32,
    ) -> Result<Self, sqlx::Error> {
        let name = &options.publication.name;
        let via_root =
            sqlx::query_scalar("SELECT pubviaroot FROM pg_publication WHERE pubname = $1").bind(name);
        let via_root = via_root.fetch_optional(&mut *connection).await?;
        let needing_full =
            if options.is_exact { needing_full(connection, options).await? } else { Vec::new() };
        Ok(Self {
            completed: needing_full
                .into_iter()
                .filter(|table| table.statement.is_some())
                .map(|table| table.table)
                .collect(),
            options,
            rows: sqlx::query(TABLES).bind(name).fetch_all(connection).await?,
            via_root,
            version,
        })
    }

    fn all(&self) -> impl Iterator<Item = KnownTable<'_>> {
        self.rows.iter().map(KnownTable)
    }

    fn is_selected(&self, table: KnownTable<'_>) -> bool {
        [table.name(), table.root()].iter().any(|name| self.options.selection.has_table(name))
    }

    /// Returns whether records use the table's own topic. Those of a partition may use its root's.
    fn has_own_topic(&self, table: KnownTable<'_>) -> bool {
        let is_via_root = self.via_root.unwrap_or(self.options.publication.is_via_root);
        self.options.selection.has_table(&table.name()) && (table.name() == table.root() || !is_via_root)
    }

    /// Returns the selected tables that are not partitions.
    pub(crate) fn selected(&self) -> Vec<TableName> {
        let roots = self.all().filter(|table| table.name() == table.root() && self.is_selected(*table));
        roots.map(KnownTable::name).collect()
    }

    /// Returns the topics of the selected tables.
    pub(crate) fn topics(&self) -> Vec<TableTopic> {
        let topic = |table: KnownTable<'_>| {
            let has_key = table.flag("has_key") || self.options.custom_key(&table.name()).is_some();
            self.options.table_topic(&table.name(), has_key)
        };
        self.all().filter(|table| self.has_own_topic(*table)).map(topic).collect()
    }

    /// Returns the replica identity that a table has once the task has started.
    fn identity(&self, table: KnownTable<'_>) -> String {
        if self.completed.contains(&table.root()) {
            return "f".to_owned();
        }
        let rule = IdentityRule::of(self.options, &table.root());
        rule.map_or_else(|| table.0.get("identity"), |rule| rule.code.to_owned())
    }

    /// Returns why Postgres will reject updates and deletes of a table once the connector has published it.
    fn blocked_writes(&self, table: KnownTable<'_>) -> Option<String> {
        let will_be_published = match (self.via_root, self.options.publication.creation) {
            (None, AutocreateMode::AllTables) => true,
            (_, AutocreateMode::Filtered) => {
                self.options.selection.has_table(&table.root()) && !table.flag("is_published")
            }
            _ => false,
        };
        let name = table.name();
        let sql_name = table.name().quoted();
        let (cause, identity) = match self.identity(table).as_str() {
            _ if !will_be_published || table.flag("is_partitioned") => return None,
            "f" if self.version >= 18 && !self.options.is_exact && table.flag("has_generated") => {
                ("has REPLICA IDENTITY FULL and a stored generated column", "DEFAULT")
            }
            "f" => return None,
            "d" if table.flag("has_usable_key") => return None,
            "i" if table.flag("has_identity_index") || IdentityRule::of(self.options, &name).is_some() => {
                return None;
            }
            _ => ("has no primary key that replication can use", "FULL"),
        };
        Some(format!(
            "{name} {cause}, and publishing it would forbid updates and deletes: run ALTER TABLE {sql_name} REPLICA IDENTITY \
             {identity}; or publish other tables only, with publication.autocreate.mode=filtered"
        ))
    }

    /// Returns whether a table may be an append-only log that the user wants captured. Blocked updates are
    /// then only a warning.
    fn may_be_a_log(&self, table: KnownTable<'_>) -> bool {
        self.is_selected(table) && !table.flag("was_changed") && self.identity(table) != "f"
    }

    /// Returns the set-ups that the connector rejects.
    pub(crate) fn problems(&self) -> Vec<ConfigProblem> {
        let mut messages = Vec::new();
        let mut topics = BTreeMap::new();
        for table in self.all() {
            messages.extend(self.blocked_writes(table).filter(|_| !self.may_be_a_log(table)));
            if !self.is_selected(table) {
                continue;
            }
            messages.extend(self.lost_rows(table));
            messages.extend(self.lost_changes(table));
            let name = table.name();
            let topic = self.options.topics.of(&table.name());
            if self.has_own_topic(table)
                && let Some(other) = topics.insert(collision_form(&topic), name.clone())
            {
                messages.push(format!(
                    "{other} and {name} would share the topic {topic}, in which . and _ count as the same: capture them \
                     with separate connectors, or use tidemill.PostgresSource"
                ));
            }
        }
        messages.dedup();
        messages.into_iter().map(|message| ConfigProblem::new("table.include.list", message)).collect()
    }

    /// Returns why a snapshot cannot read every row of a table.
    fn lost_rows(&self, table: KnownTable<'_>) -> Option<String> {
        let name = table.name();
        let user = quoted(&self.options.server.user);
        if !self.has_own_topic(table) {
            return None;
        }
        let key = table.columns("identity_columns");
        if table
            .columns("unreadable_columns")
            .iter()
            .any(|column| self.options.reads_column(&name, column, &key))
        {
            return Some(format!(
                "The user cannot read {name}: run GRANT SELECT ON {} TO {user}; or list the unreadable columns in \
                 column.exclude.list",
                name.quoted()
            ));
        }
        let reads_rows = self.options.snapshot.mode.at_first;
        (reads_rows && table.flag("has_policies")).then(|| {
            format!(
                "Row-level security would hide rows of {name} from the snapshot: run ALTER \
                 ROLE {user} BYPASSRLS;"
            )
        })
    }

    /// Returns why changes of a table would be lost or would lack their keys.
    fn lost_changes(&self, table: KnownTable<'_>) -> Option<String> {
        let name = table.name();
        let root = table.root();
        let publication = quoted(&self.options.publication.name);
        if !self.options.snapshot.mode.has_changes || table.flag("is_partitioned") {
            return None;
        }
        if self.identity(table) == "i" && table.flag("index_lacks_key") && !self.options.repairs_drift {
            return Some(format!(
                "The replica identity of {name} is an index without the primary key, so deletes would lack their key: run ALTER TABLE \
                 {} REPLICA IDENTITY DEFAULT;",
                name.quoted()
            ));
        }
        if !self.options.selection.has_table(&name)
            && !self.via_root.unwrap_or(self.options.publication.is_via_root)
        {
            let remedy = match self.via_root {
                Some(_) => {
                    format!("run ALTER PUBLICATION {publication} SET (publish_via_partition_root = true);")
                }
                None => "set publish.via.partition.root=true".to_owned(),
            };
            return Some(format!(
                "Changes of {root} would be published under the names of its partitions, which are not \
                 captured: {remedy}"
            ));
        }
        self.unpublished(table).filter(|_| self.is_named(&root))
    }

    fn unpublished(&self, table: KnownTable<'_>) -> Option<String> {
        let root = table.root();
        let is_maintained = self.options.publication.creation == AutocreateMode::Filtered;
        let is_published = table.flag("is_published")
            || (root != table.name()
                && self.all().any(|other| other.root() == root && other.flag("is_published")));
        (self.via_root.is_some() && !is_maintained && !is_published).then(|| {
            let publication = quoted(&self.options.publication.name);
            format!(
                "The publication lacks {root}: run ALTER PUBLICATION {publication} ADD TABLE {};",
                root.quoted()
            )
        })
    }

    /// Returns whether `table.include.list` names a table literally, rather than through a wildcard.
    fn is_named(&self, table: &TableName) -> bool {
        let patterns = self.options.selection.wanted_tables().map_or(&[][..], regex::RegexSet::patterns);
        patterns
            .iter()
            .any(|pattern| given(pattern).replace('\\', "").eq_ignore_ascii_case(&table.to_string()))
    }

    /// Returns the set-ups that work as Debezium documents them but may lose data, each with its remedy.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let options = self.options;
        let selection = &self.options.selection;
        let selected = || self.all().filter(|table| self.is_selected(*table));
        let blocked =
            selected().filter_map(|table| self.blocked_writes(table).filter(|_| self.may_be_a_log(table)));
        let mut warnings: Vec<String> = blocked.collect();
        let mut about = |holds: &dyn Fn(KnownTable<'_>) -> bool, consequence: &str| {
            warnings.extend(self.warning_about(holds, consequence));
        };
        let lacks_old_rows =
            |table: KnownTable<'_>| !table.flag("is_partitioned") && self.identity(table) != "f";
        let may_be_missing = |name: &TableName, column: &String| {
            selection.has_column(name, column) && !options.reselection.covers(name, column)
        };
        about(
            &|table| {
                lacks_old_rows(table)
                    && table
                        .columns("long_columns")
                        .iter()
                        .any(|column| may_be_missing(&table.root(), column))
            },
            &format!(
                "updates omit unchanged TOAST values (over 2 kB). Tidemill's sinks and SQL tables keep the \
                 old value; other consumers see a placeholder, and compaction can remove the last record with the \
                 value after seven days. To send whole rows, set {}=.*:FULL",
                replica_identity::KEY
            ),
        );
        about(
            &|table| {
                let sent = table.columns("identity_columns");
                let key = options.custom_key(&table.root());
                lacks_old_rows(table) && key.unwrap_or_default().iter().any(|column| !sent.contains(column))
            },
            "the replica identity lacks a column of message.key.columns, so a delete has no key: the \
             column is NULL, or the task fails. Use REPLICA IDENTITY FULL",
        );
        warnings.extend(self.uncaptured_changes());
        warnings
    }

    /// Returns a warning about the selected tables for which a condition holds, unless there are none.
    fn warning_about(&self, holds: &dyn Fn(KnownTable<'_>) -> bool, consequence: &str) -> Option<String> {
        let tables = self.all().filter(|table| self.is_selected(*table) && holds(*table));
        let names: Vec<String> = tables.map(|table| table.name().to_string()).collect();
        warning(&names, consequence)
    }

    /// Returns the warnings about changes that do not reach the topic of their table.
    fn uncaptured_changes(&self) -> Vec<String> {
        let options = self.options;
        let selection = &options.selection;
        let mut warnings = Vec::new();
        let mut about = |holds: &dyn Fn(KnownTable<'_>) -> bool, consequence: &str| {
            warnings.extend(self.warning_about(holds, consequence));
        };
        about(
            &|table| {
                table.flag("is_partitioned")
                    && self.has_own_topic(table)
                    && !self.via_root.unwrap_or(options.publication.is_via_root)
            },
            "changes go to the topics of the partitions, so the topic of the partitioned table will not follow them. \
             Publish them with publish.via.partition.root=true",
        );
        about(
            &|table| {
                !options.is_exact
                    && table
                        .columns("generated_columns")
                        .iter()
                        .any(|column| selection.has_column(&table.name(), column))
            },
            "changes do not carry generated columns, so their snapshot values go stale. List them in column.exclude.list, or on \
             Postgres 18 create the publication with publish_generated_columns = stored",
        );
        about(
            &|table| table.flag("has_foreign_partitions"),
            "partitions that are foreign tables send no changes. Capture them on their own server",
        );
        about(
            &|table| {
                !table.flag("is_partitioned")
                    && self.unpublished(table).is_some()
                    && !self.is_named(&table.root())
            },
            "not in the publication, and therefore not captured. Use ALTER PUBLICATION .. ADD TABLE, or \
             exclude them",
        );
        warnings
    }
}

/// Returns a warning about some tables or columns, unless there are none.
pub(crate) fn warning(names: &[String], consequence: &str) -> Option<String> {
    const SHOWN: usize = 5;
    let more = if names.len() > SHOWN { format!(" and {} more", names.len() - SHOWN) } else { String::new() };
    (!names.is_empty())
        .then(|| format!("{}{more}: {consequence}", names[..names.len().min(SHOWN)].join(", ")))
}
