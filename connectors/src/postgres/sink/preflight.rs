//! Validates the sink's configuration against the database (connectivity, tables, privileges, keys) and
//! suggests fixes.

use sqlx::Connection;
use sqlx::postgres::PgConnection;
use tidemill_connect_api::ConfigProblem;

use super::database::{SessionRole, may_act_as_replica};
use super::offsets;
use super::options::{DeleteHandling, SinkOptions, WriteMode};
use super::options::{REPLICA_ROLE, ReplicaRole};
use super::table::TargetTable;
use super::table_name::TableName;
use crate::postgres::connection::{ConnectionKeys, DescribedError, connect, no_connection, place, quoted};

/// Returns all problems that would prevent the sink from writing.
pub(super) async fn problems(options: &SinkOptions, topics: &[String]) -> Vec<ConfigProblem> {
    const KEYS: ConnectionKeys = ConnectionKeys {
        server: "connection.url",
        user: "connection.url",
        password: "connection.password",
        database: "connection.url",
        tls: "connection.url",
    };
    let mut connection = match connect(&options.connection, &options.tls_files).await {
        Ok(connection) => connection,
        Err(error) => return vec![no_connection(&options.connection, &KEYS, error)],
    };
    let looked = async { look(&mut *connection.begin().await?, options, topics).await }.await;
    // Nothing was written, so an error on close does not matter.
    drop(connection.close().await);
    looked.unwrap_or_else(|error| {
        let message = format!("cannot inspect the database: {}", DescribedError(error));
        vec![ConfigProblem::new("connection.url", message)]
    })
}

async fn look(
    connection: &mut PgConnection,
    options: &SinkOptions,
    topics: &[String],
) -> Result<Vec<ConfigProblem>, sqlx::Error> {
    let mut problems = Vec::new();
    if sqlx::query_scalar("SELECT pg_is_in_recovery()").fetch_one(&mut *connection).await? {
        let place = place(&options.connection);
        let message = format!("{place} is a read-only standby: connect to the primary");
        problems.push(ConfigProblem::new("connection.url", message));
    }
    if options.is_exactly_once {
        let wrong = offsets_table_problem(connection, options).await?;
        let advice = "or set tidemill.exactly.once=false, which allows duplicate rows";
        problems.extend(
            wrong.map(|wrong| ConfigProblem::new("tidemill.exactly.once", format!("{wrong}; {advice}"))),
        );
    }
    if options.replica_role == ReplicaRole::Always && !may_act_as_replica(connection).await? {
        let user = quoted(options.connection.get_username());
        let message = format!(
            "user {user} may not act as a replica: GRANT SET ON PARAMETER session_replication_role TO {user}"
        );
        problems.push(ConfigProblem::new(REPLICA_ROLE.name, message));
    }
    for topic in topics.iter().filter(|_| !options.names_after_source) {
        // A table name that depends on the record cannot be checked in advance.
        let Ok(text) = options.tables.text(topic, |_| None) else { continue };
        let wrong = match options.tables.parse(&text) {
            Ok(table) => table_problem(connection, options, &table).await?,
            Err(problem) => Some(format!("invalid table name: {problem}")),
        };
        problems.extend(wrong.map(|wrong| ConfigProblem::new("topics", format!("topic {topic}: {wrong}"))));
    }
    Ok(problems)
}

async fn offsets_table_problem(
    connection: &mut PgConnection,
    options: &SinkOptions,
) -> Result<Option<String>, sqlx::Error> {
    const IS_OWNER: &str = "SELECT pg_has_role(relowner, 'USAGE') FROM pg_class WHERE oid = to_regclass($1)";
    let table = TableName { schema: None, table: offsets::TABLE.to_owned() };
    match offsets::has_current_layout(connection).await? {
        None => cannot_create(connection, options, &table).await,
        Some(true) => lacks_privileges(connection, options, &table, &["SELECT", "INSERT", "UPDATE"]).await,
        Some(false) => {
            let is_owner: bool =
                sqlx::query_scalar(IS_OWNER).bind(offsets::TABLE).fetch_one(connection).await?;
            let wrong =
                || format!("table {table} has an outdated layout: have its owner run {}", offsets::MIGRATE);
            Ok((!is_owner).then(wrong))
        }
    }
}

async fn table_problem(
    connection: &mut PgConnection,
    options: &SinkOptions,
    table: &TableName,
) -> Result<Option<String>, sqlx::Error> {
    let Some(found) = TargetTable::read(connection, table, SessionRole::Origin).await? else {
        if options.creates_tables {
            return cannot_create(connection, options, table).await;
        }
        let fix = match other_case(connection, table).await? {
            Some(other) => {
                format!("found {other}, whose name differs in case; adjust the table name format")
            }
            None => "create it, or set auto.create=true (schema.evolution=basic)".to_owned(),
        };
        return Ok(Some(format!("table {table} does not exist: {fix}")));
    };
    let mut needed = match options.write {
        WriteMode::Insert => vec!["INSERT"],
        WriteMode::Upsert => vec!["SELECT", "INSERT", "UPDATE"],
        WriteMode::Update => vec!["SELECT", "UPDATE"],
    };
    if options.deletes == DeleteHandling::Applied {
        needed.extend(["SELECT", "DELETE"]);
    }
    if options.truncates {
        needed.push("TRUNCATE");
    }
    let wrong = lacks_privileges(connection, options, table, &needed).await?;
    if wrong.is_some() {
        return Ok(wrong);
    }
    let is_missing = |field: &&String| found.column(field).is_none();
    if let Some(field) = options.key_fields.iter().find(is_missing).filter(|_| !options.adds_columns) {
        let fix = "add it, or set auto.evolve=true (schema.evolution=basic)";
        return Ok(Some(format!("table {table} lacks the primary key column {field}: {fix}")));
    }
    if options.write == WriteMode::Upsert { lacks_key(connection, options, &found).await } else { Ok(None) }
}

/// Finds a table whose name differs only in case, if there is exactly one.
async fn other_case(connection: &mut PgConnection, table: &TableName) -> Result<Option<String>, sqlx::Error> {
    const ALIKE: &str = "
        SELECT quote_ident(nspname) || '.' || quote_ident(relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        WHERE relkind IN ('r', 'p', 'v', 'f') AND lower(relname) = lower($1) AND lower(nspname) = lower(coalesce($2, current_schema()))";
    let alike = sqlx::query_scalar::<_, String>(ALIKE).bind(&table.table).bind(&table.schema);
    let mut alike = alike.fetch_all(connection).await?;
    Ok(alike.pop().filter(|_| alike.is_empty()))
}

async fn cannot_create(
    connection: &mut PgConnection,
    options: &SinkOptions,
    table: &TableName,
) -> Result<Option<String>, sqlx::Error> {
    const SCHEMA: &str = "
        SELECT nspname::text, has_schema_privilege(oid, 'CREATE') FROM pg_namespace
        WHERE nspname = coalesce($1, current_schema())";
    let schema =
        sqlx::query_as::<_, (String, bool)>(SCHEMA).bind(&table.schema).fetch_optional(connection).await?;
    Ok(match (schema, &table.schema) {
        (Some((_, true)), _) => None,
        (Some((schema, false)), _) => {
            let fix = format!(
                "GRANT CREATE ON SCHEMA {} TO {}",
                quoted(&schema),
                quoted(options.connection.get_username())
            );
            Some(format!("no privilege to create table {table}: {fix}"))
        }
        (None, Some(schema)) => {
            Some(format!("the schema of table {table} does not exist: CREATE SCHEMA {}", quoted(schema)))
        }
        (None, None) => {
            Some(format!("no default schema for table {table}: set currentSchema in connection.url"))
        }
    })
}

async fn lacks_privileges(
    connection: &mut PgConnection,
    options: &SinkOptions,
    table: &TableName,
    needed: &[&str],
) -> Result<Option<String>, sqlx::Error> {
    const MISSING: &str =
        "SELECT DISTINCT p FROM unnest($2) AS p WHERE NOT has_table_privilege(to_regclass($1), p)";
    let missing = sqlx::query_scalar::<_, String>(MISSING).bind(table.to_string()).bind(needed);
    let missing = missing.fetch_all(connection).await?.join(", ");
    let user = quoted(options.connection.get_username());
    Ok((!missing.is_empty())
        .then(|| format!("user {user} cannot write to {table}: GRANT {missing} ON {table} TO {user}")))
}

/// An upsert needs a unique index on exactly its key columns.
async fn lacks_key(
    connection: &mut PgConnection,
    options: &SinkOptions,
    table: &TargetTable,
) -> Result<Option<String>, sqlx::Error> {
    const INDEXES: &str = "
        SELECT array_agg(a.attname::text) FROM pg_index i
        JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey)
        WHERE i.indrelid = to_regclass($1) AND i.indisunique AND i.indpred IS NULL AND i.indexprs IS NULL GROUP BY i.indexrelid";
    let name = &table.name;
    let indexes =
        sqlx::query_scalar::<_, Vec<String>>(INDEXES).bind(name.to_string()).fetch_all(connection).await?;
    let column = |field: &String| match table.column(field) {
        Some(column) => column.name.clone(),
        None => options.tables.cased(field).into_owned(),
    };
    let key: Vec<String> = options.key_fields.iter().map(column).collect();
    // Without `pk.fields` the key columns are not known yet, so any unique index passes.
    let is_key = |index: &Vec<String>| {
        key.is_empty() || (index.len() == key.len() && index.iter().all(|column| key.contains(column)))
    };
    let columns = if key.is_empty() {
        "…".to_owned()
    } else {
        key.iter().map(|column| quoted(column)).collect::<Vec<_>>().join(", ")
    };
    let wrong = || {
        format!("table {name} has no primary key for upserts: ALTER TABLE {name} ADD PRIMARY KEY ({columns})")
    };
    Ok((!indexes.iter().any(is_key)).then(wrong))
}
