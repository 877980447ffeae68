//! Selects exactly-once processing for materialized views, and for new queries over views or change events.
//!
//! A table aggregate subtracts the old row and adds the new one. With at-least-once processing, a crash can repeat
//! or lose either step, and the total stays wrong forever. Other queries over change events need the same
//! guarantee, because it makes them skip the aborted output of their upstream queries.

use std::collections::BTreeSet;

use tidemill_client::Properties;
use tidemill_sql_ksql::ast::{CreateSourceAs, Statement};

use crate::server::access::sources;
use crate::session::Session;

const GUARANTEE: &str = "ksql.streams.processing.guarantee";

/// Returns the properties to store with a statement. A guarantee that the user has set is kept.
pub(super) fn with_default_guarantee(
    statement: &Statement,
    session: &Session,
    properties: &Properties,
) -> Properties {
    let mut stored = properties.clone();
    let needs_exactly_once = match statement {
        Statement::CreateSourceAs(CreateSourceAs { query, .. }) | Statement::InsertInto { query, .. } => {
            derive_from_change_events(sources(query).collect(), session)
        }
        Statement::CreateView(_) | Statement::RefreshView(_) => true,
        _ => false,
    };
    if needs_exactly_once {
        stored.entry(GUARANTEE.to_owned()).or_insert_with(|| "exactly_once_v2".to_owned());
    }
    stored
}

/// Rejects a query that would process exactly once on a cluster without transactions. `properties` are the stored ones.
pub(super) fn check_transactions(properties: &Properties, has_transactions: bool) -> Result<(), String> {
    let is_at_least_once = |guarantee: &String| guarantee.trim().eq_ignore_ascii_case("at_least_once");
    if has_transactions || properties.get(GUARANTEE).is_none_or(is_at_least_once) {
        return Ok(());
    }
    Err("The query needs exactly-once processing, and the Kafka cluster does not support transactions. Use a cluster that \
         does. With SET 'processing.guarantee'='at_least_once', a crash can leave the result wrong."
        .to_owned())
}

/// Returns whether one of the sources has change events or transactions, or is written by queries that read such a source.
fn derive_from_change_events<'a>(mut pending: Vec<&'a str>, session: &'a Session) -> bool {
    let mut visited = BTreeSet::new();
    while let Some(name) = pending.pop() {
        if session
            .catalog()
            .source(name)
            .is_some_and(|source| source.has_change_events() || source.has_transactions())
        {
            return true;
        }
        if visited.insert(name) {
            let writers = session.started().values().filter(|started| *started.query.sink.name == *name);
            pending.extend(writers.flat_map(|writer| writer.query.sources.iter().map(|source| &**source)));
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_queries_over_change_events_default_to_exactly_once() {
        let mut session = Session::new(&Properties::new());
        let tables =
            "CREATE TABLE cdc (id INT PRIMARY KEY, v INT) WITH (kafka_topic='cdc', format='DEBEZIUM_JSON');
            CREATE TABLE derived WITH (format='JSON') AS SELECT * FROM cdc;
            CREATE TABLE other (id INT PRIMARY KEY, v INT) WITH (kafka_topic='other', format='JSON');";
        session.execute(tables).unwrap();
        let guarantee = |source: &str, given: &Properties| {
            let (_, parsed) =
                session.parsed(&format!("CREATE TABLE copied AS SELECT * FROM {source};")).unwrap();
            with_default_guarantee(&parsed[0].statement, &session, given).remove(GUARANTEE)
        };
        assert_eq!(guarantee("cdc", &Properties::new()).unwrap(), "exactly_once_v2");
        assert_eq!(guarantee("derived", &Properties::new()).unwrap(), "exactly_once_v2");
        assert_eq!(guarantee("other", &Properties::new()), None);
        let given = Properties::from([(GUARANTEE.to_owned(), "at_least_once".to_owned())]);
        assert_eq!(guarantee("cdc", &given).unwrap(), "at_least_once");
    }
}
