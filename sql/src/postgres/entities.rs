//! Converts ksqlDB's response entities to rows and warnings.

use serde_json::Value as Json;
use tidemill_sql_ksql::catalog::Catalog;

use super::catalog::columns;
use super::portal::Portal;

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

pub(super) fn warnings(entity: &Json) -> Vec<String> {
    let listed = entity["warnings"]
        .as_array()
        .into_iter()
        .flatten()
        .chain((entity["@type"] == "warning_entity").then_some(entity));
    listed.filter_map(|warning| cell(&warning["message"])).collect()
}

/// Returns the result of `SHOW`, `DESCRIBE` or `EXPLAIN`.
pub(super) fn listing(entity: &Json, catalog: &Catalog) -> Portal {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    if let Some(plan) = entity["queryDescription"]["executionPlan"].as_str() {
        return Portal::listing(names(&["QUERY PLAN"]), plan.lines().map(|line| vec![Some(line.to_owned())]));
    }
    if entity["@type"] == "show_create" {
        return Portal::listing(
            names(&["name", "statement"]),
            [vec![cell(&entity["name"]), cell(&entity["statement"])]],
        );
    }
    let described = &entity["sourceDescription"];
    if let Some(source) = described["name"]
        .as_str()
        .and_then(|name| catalog.source(name))
        .filter(|_| described["extended"] != true)
    {
        return Portal::listing(
            names(&["column", "type"]),
            columns(source).into_iter().map(|column| column.map(Some).into()),
        );
    }
    let content = described.as_object().or(entity.as_object()).into_iter().flatten();
    let content: Vec<(&String, &Json)> = content
        .filter(|(name, _)| !["@type", "statementText", "warnings"].contains(&name.as_str()))
        .collect();
    let list = content
        .iter()
        .find_map(|(_, value)| value.as_array().filter(|list| list.first().is_some_and(Json::is_object)));
    match list.filter(|_| content.iter().all(|(_, value)| value.is_array())) {
        Some(list) => {
            let mut fields: Vec<&String> =
                list[0].as_object().into_iter().flatten().map(|(name, _)| name).collect();
            fields.sort_by_key(|field| !["id", "name"].contains(&field.as_str()));
            let rows = list.iter().map(|item| fields.iter().map(|field| cell(&item[field])).collect());
            Portal::listing(fields.iter().map(|field| column_name(field)).collect(), rows)
        }
        None => {
            let filled =
                content.into_iter().filter(|(_, value)| value.as_array().is_none_or(|list| !list.is_empty()));
            Portal::listing(
                names(&["name", "value"]),
                filled.map(|(name, value)| vec![Some(column_name(name)), cell(value)]),
            )
        }
    }
}
