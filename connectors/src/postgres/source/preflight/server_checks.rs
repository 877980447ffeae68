//! Validates the server's settings, the user's privileges, the slot and the publication. All problems are
//! reported together, each with the SQL that fixes it.

use sqlx::postgres::PgConnection;
use tidemill_connect_api::ConfigProblem;

use super::pattern_check::{self, TableColumns};
use super::table_checks::DatabaseTables;
use crate::postgres::connection::{ConnectionKeys, DescribedError, no_connection, quoted};
use crate::postgres::source::config::options::{AutocreateMode, SourceOptions};
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::replication::connection::PARAMETERS;
use crate::postgres::source::replication::publication::find;

/// Logical decoding messages in pgoutput and TID range scans need this version.
const MIN_VERSION: i32 = 14;

/// The state of the server and the user.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ServerInfo {
    version: i32,
    wal_level: String,
    is_superuser: bool,
    may_replicate: bool,
    may_create: bool,
    free_slots: i64,
    /// Whether slots may retain unlimited WAL (`max_slot_wal_keep_size = -1`).
    keeps_all: bool,
    /// If the slot exists, its plugin (or why it is unusable) and the `application_name` of its active
    /// session.
    slot: Option<(String, Option<String>)>,
    /// Whether the publication is `FOR ALL TABLES`; `None` if it does not exist.
    publication: Option<bool>,
    selected: Vec<TableName>,
    table_problems: Vec<ConfigProblem>,
    /// Includes partitions.
    columns: Vec<TableColumns>,
}

/// Returns all problems that would prevent the connector from running.
pub(crate) async fn problems(options: &SourceOptions) -> Vec<ConfigProblem> {
    const KEYS: ConnectionKeys = ConnectionKeys {
        server: "database.hostname",
        user: "database.user",
        password: "database.password",
        database: "database.dbname",
        tls: "database.sslmode",
    };
    const URL: ConnectionKeys =
        ConnectionKeys { server: "url", user: "url", password: "url", database: "url", tls: "url" };
    let keys = if options.is_exact { &URL } else { &KEYS };
    let mut connection = match options.server.connect(&options.application_name(), &PARAMETERS).await {
        Ok(connection) => connection,
        Err(error) => return vec![no_connection(&options.server.options(), keys, error)],
    };
    match look(&mut connection, options).await {
        Ok(facts) => {
            if facts.keeps_all {
                tracing::warn!(
                    "without max_slot_wal_keep_size, the server retains WAL while the connector is stopped, until \
                     its disk is full"
                );
            }
            let mut problems = server_problems(options, &facts);
            problems.extend(slot_problem(options, &facts));
            problems.extend(publication_problem(options, &facts));
            problems.extend(pattern_check::problems(options, &facts.columns));
            problems.extend(facts.table_problems);
            problems
        }
        Err(error) => {
            let message = format!("Cannot inspect the database: {}", DescribedError(error));
            vec![ConfigProblem::new("database.dbname", message)]
        }
    }
}

async fn look(connection: &mut PgConnection, options: &SourceOptions) -> Result<ServerInfo, sqlx::Error> {
    // Managed cloud services grant replication through their own roles.
    const SERVER: &str = "SELECT current_setting('server_version_num')::int / 10000, \
         current_setting('wal_level'), r.rolsuper OR EXISTS (SELECT FROM pg_roles g WHERE g.rolname = 'rds_superuser' \
           AND pg_has_role(g.oid, 'member')), r.rolreplication OR EXISTS (SELECT FROM pg_roles g \
           WHERE g.rolname IN ('rds_replication', 'cloudsqlsuperuser', 'azure_pg_admin') \
           AND pg_has_role(g.oid, 'member')), has_database_privilege(current_database(), 'CREATE'), \
         current_setting('max_replication_slots')::int8 - (SELECT count(*) FROM pg_replication_slots), \
         current_setting('max_slot_wal_keep_size') = '-1' FROM pg_roles r WHERE r.rolname = current_user";
    const SLOT: &str = "SELECT CASE WHEN s.plugin IS NULL THEN 'physical replication' \
           WHEN s.database <> current_database() THEN 'database ' || s.database ELSE s.plugin::text END, \
         a.application_name FROM pg_replication_slots s \
         LEFT JOIN pg_stat_activity a ON a.pid = s.active_pid WHERE s.slot_name = $1";
    type Server = (i32, String, bool, bool, bool, i64, bool);
    let server: Server = sqlx::query_as(SERVER).fetch_one(&mut *connection).await?;
    let (version, wal_level, is_superuser, may_replicate, may_create, free_slots, keeps_all) = server;
    let slot = sqlx::query_as(SLOT).bind(&options.slot).fetch_optional(&mut *connection).await?;
    let publication = find(connection, &options.publication.name).await?;
    let columns = pattern_check::tables(connection).await?;
    let tables = DatabaseTables::read(connection, options, version).await?;
    Ok(ServerInfo {
        version,
        wal_level,
        is_superuser,
        may_replicate,
        may_create,
        free_slots,
        keeps_all,
        slot,
        publication,
        selected: tables.selected(),
        table_problems: tables.problems(),
        columns,
    })
}

fn server_problems(options: &SourceOptions, facts: &ServerInfo) -> Vec<ConfigProblem> {
    let mut problems = Vec::new();
    let mut wrong = |key: &str, message: String| problems.push(ConfigProblem::new(key, message));
    let ServerInfo { version, wal_level, .. } = facts;
    if *version < MIN_VERSION {
        let message = format!("Postgres {version} is too old: {MIN_VERSION} or later is required");
        wrong("database.hostname", message);
    }
    if wal_level != "logical" {
        let remedy = "run ALTER SYSTEM SET wal_level = logical; and restart it";
        wrong("database.hostname", format!("The server has wal_level={wal_level}: {remedy}"));
    }
    if !facts.is_superuser && !facts.may_replicate {
        let user = quoted(&options.server.user);
        wrong(
            "database.user",
            format!("The user lacks the REPLICATION attribute: run ALTER ROLE {user} REPLICATION;"),
        );
    }
    problems
}

fn slot_problem(options: &SourceOptions, facts: &ServerInfo) -> Option<ConfigProblem> {
    let slot = &options.slot;
    let message = match &facts.slot {
        Some((plugin, _)) if plugin != "pgoutput" => format!(
            "The slot {slot} was created for {plugin}: choose another slot.name, or, if nothing uses it, run SELECT \
             pg_drop_replication_slot('{slot}');"
        ),
        // A running connector holds its own slot.
        Some((_, Some(holder))) if *holder != options.application_name() => {
            format!(
                "The slot {slot} is in use by {holder}: choose another slot.name. If that is this connector under \
                 another topic.prefix, stop it first"
            )
        }
        None if facts.free_slots < 1 => {
            let remedy = "drop one, or raise max_replication_slots and restart it";
            format!("The server has no free replication slot: {remedy}")
        }
        _ => return None,
    };
    Some(ConfigProblem::new("slot.name", message))
}

fn publication_problem(options: &SourceOptions, facts: &ServerInfo) -> Option<ConfigProblem> {
    let name = quoted(&options.publication.name);
    let names: Vec<String> = facts.selected.iter().map(TableName::quoted).collect();
    let create = match names.as_slice() {
        [] => format!("CREATE PUBLICATION {name} FOR ALL TABLES;"),
        names => format!("CREATE PUBLICATION {name} FOR TABLE {};", names.join(", ")),
    };
    let message = match (facts.publication, options.publication.creation) {
        (Some(_), _) => return None,
        (None, AutocreateMode::Disabled) => format!("The publication {name} does not exist: run {create}"),
        (None, AutocreateMode::AllTables) if !facts.is_superuser => {
            let remedy = format!("set publication.autocreate.mode=filtered, or run {create}");
            format!("Only a superuser can create a publication for all tables: {remedy}")
        }
        (None, _) if !facts.may_create && !facts.is_superuser => {
            let database = quoted(&options.server.database);
            let user = quoted(&options.server.user);
            let grant = format!("GRANT CREATE ON DATABASE {database} TO {user};");
            format!("The user lacks the privilege to create a publication: run {grant} or {create}")
        }
        _ => return None,
    };
    Some(ConfigProblem::new("publication.name", message))
}
