//! Converts ksqlDB's response entities to rows and warnings.

use serde::Serialize;
use serde_json::{Map, Value as Json};
use tidemill_sql_core::Dialect;
use tidemill_sql_ksql::catalog::Catalog;

use super::catalog::Relation;
use super::portal::Portal;
use crate::responses::{
    Entity, PersistentQueryDetails, QueryDescription, SourceDescription, StatementResponse, TopicInfo,
    to_json,
};

pub(super) fn warnings(response: &StatementResponse) -> Vec<String> {
    let mut warnings = response.warnings.clone();
    if let Entity::Warning(warning) = &response.entity {
        warnings.push(warning.clone());
    }
    warnings.into_iter().map(|warning| warning.message).collect()
}

/// Returns the result of `SHOW`, `DESCRIBE` or `EXPLAIN`.
pub(super) fn listing(response: Option<&StatementResponse>, catalog: &Catalog, dialect: Dialect) -> Portal {
    let Some(response) = response else { return empty_listing() };
    match &response.entity {
        Entity::QueryDescription { query_description } => {
            let lines = query_description.execution_plan.lines().map(|line| vec![Some(line.to_owned())]);
            Portal::listing(&["QUERY PLAN"], lines)
        }
        Entity::ShowCreate { name, statement } => {
            Portal::listing(&["name", "statement"], [vec![Some(name.clone()), Some(statement.clone())]])
        }
        Entity::SourceDescription { source_description } => {
            source_listing(source_description, catalog, dialect)
        }
        Entity::Streams { streams: sources } | Entity::Tables { tables: sources } => row_per_item(sources),
        Entity::Views { views } => row_per_item(views),
        Entity::MaterializedViews { views } => row_per_item(views),
        Entity::SourceDescriptions { source_descriptions } => row_per_item(source_descriptions),
        Entity::Queries { queries } => row_per_item(queries),
        Entity::QueryDescriptions { query_descriptions } => {
            let persistent = Some(PersistentQueryDetails::default());
            rows_like(&QueryDescription { persistent, ..QueryDescription::default() }, query_descriptions)
        }
        Entity::KafkaTopics { topics } => row_per_item(topics),
        Entity::KafkaTopicsExtended { topics } => {
            let template =
                TopicInfo { consumer_count: Some(0), consumer_group_count: Some(0), ..TopicInfo::default() };
            rows_like(&template, topics)
        }
        Entity::FunctionNames { functions } => row_per_item(functions),
        Entity::Properties(list) => row_per_item(&list.properties),
        Entity::Variables { variables } => row_per_item(variables),
        Entity::ConnectorList { connectors } => row_per_item(connectors),
        Entity::ConnectorPluginsList { plugins } => row_per_item(plugins),
        Entity::DescribeFunction(function) => row_per_member(function),
        Entity::TypeList(types) => row_per_member(types),
        Entity::ConnectorDescription(connector) => row_per_member(connector),
        Entity::CurrentStatus(status) => row_per_member(status),
        Entity::Warning(warning) => row_per_member(warning),
        Entity::AssertTopic(assertion) => row_per_member(assertion),
        Entity::AssertSchema(assertion) => row_per_member(assertion),
        Entity::ConnectorInfo(connector) => row_per_member(connector),
        Entity::DropConnector(connector) => row_per_member(connector),
        Entity::Unknown {} => empty_listing(),
    }
}

/// Lists the columns of a source, or its whole description after `EXTENDED`.
fn source_listing(description: &SourceDescription, catalog: &Catalog, dialect: Dialect) -> Portal {
    match Relation::named(&description.name, catalog, dialect) {
        Some(relation) if !description.extended => {
            let rows = relation.attributes.iter().map(|attribute| {
                vec![Some(attribute.column.name.clone()), Some(attribute.column.type_name())]
            });
            Portal::listing(&["column", "type"], rows)
        }
        _ => row_per_member(description),
    }
}

/// Returns a table with a column for each member of the items, none of which is optional.
fn row_per_item<T: Serialize + Default>(items: &[T]) -> Portal {
    rows_like(&T::default(), items)
}

/// Returns a table with a column for each member of a template. `id` and `name` come first. The columns must not depend on
/// the items, because a prepared statement fixes them.
fn rows_like<T: Serialize>(template: &T, items: &[T]) -> Portal {
    let items: Vec<Map<String, Json>> = items.iter().map(members).collect();
    let template = members(template);
    let mut fields: Vec<&String> = template.keys().collect();
    fields.sort_by_key(|field| !["id", "name"].contains(&field.as_str()));
    let rows = items.iter().map(|item| fields.iter().map(|field| item.get(*field).and_then(cell)).collect());
    Portal::listing(&fields.iter().map(|field| column_name(field)).collect::<Vec<_>>(), rows)
}

/// Returns the name and value of each member, except for empty lists.
fn row_per_member(item: &impl Serialize) -> Portal {
    let filled = members(item).into_iter().filter(|(_, value)| !value.as_array().is_some_and(Vec::is_empty));
    let rows = filled.map(|(name, value)| vec![Some(column_name(&name)), cell(&value)]);
    Portal::listing(&["name", "value"], rows)
}

fn empty_listing() -> Portal {
    Portal::listing(&["name", "value"], [])
}

fn members(item: &impl Serialize) -> Map<String, Json> {
    match to_json(item) {
        Json::Object(members) => members,
        _ => Map::new(),
    }
}

fn cell(value: &Json) -> Option<String> {
    match value {
        Json::Null => None,
        Json::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}

/// Converts `sourceLag` to `source_lag`.
fn column_name(field: &str) -> String {
    field
        .chars()
        .flat_map(|letter| letter.is_uppercase().then_some('_').into_iter().chain(letter.to_lowercase()))
        .collect()
}
