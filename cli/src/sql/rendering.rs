//! Formats the responses to statements other than queries (ksqlDB's entities) as text and tables.

use serde_json::Value as Json;

use crate::arguments::OutputFormat;
use crate::output::{aligned, printable};

/// Column titles, each with the JSON field that it shows.
type Columns = &'static [(&'static str, &'static str)];

const SOURCES: Columns = &[
    ("NAME", "name"),
    ("TOPIC", "topic"),
    ("KEYS", "keyFormat"),
    ("VALUES", "valueFormat"),
    ("WINDOWED", "isWindowed"),
];
const SETTINGS: Columns = &[("NAME", "name"), ("VALUE", "value")];

/// List responses: the `@type`, the field that holds the list, and its columns.
const LISTS: [(&str, &str, Columns); 11] = [
    (
        "materialized_views",
        "views",
        &[
            ("NAME", "name"),
            ("STATE", "state"),
            ("PROGRESS", "progress"),
            ("SOURCE LAG", "sourceLag"),
            ("INTERNAL LAG", "internalLag"),
            ("QUERY", "queryId"),
        ],
    ),
    ("streams", "streams", SOURCES),
    ("tables", "tables", SOURCES),
    (
        "queries",
        "queries",
        &[
            ("ID", "id"),
            ("TYPE", "queryType"),
            ("STATE", "state"),
            ("WRITES", "sinks"),
            ("STATEMENT", "queryString"),
        ],
    ),
    ("kafka_topics", "topics", &[("NAME", "name"), ("REPLICAS OF EACH PARTITION", "replicaInfo")]),
    (
        "kafka_topics_extended",
        "topics",
        &[
            ("NAME", "name"),
            ("REPLICAS OF EACH PARTITION", "replicaInfo"),
            ("CONSUMERS", "consumerCount"),
            ("GROUPS", "consumerGroupCount"),
        ],
    ),
    ("function_names", "functions", &[("NAME", "name"), ("TYPE", "type"), ("CATEGORY", "category")]),
    ("properties", "properties", SETTINGS),
    ("variables", "variables", SETTINGS),
    (
        "connector_list",
        "connectors",
        &[("NAME", "name"), ("TYPE", "type"), ("CLASS", "className"), ("STATE", "state")],
    ),
    (
        "connector_plugins_list",
        "connectorsPlugins",
        &[("CLASS", "className"), ("TYPE", "type"), ("VERSION", "version")],
    ),
];

/// Formats one response entity.
pub(super) fn entity(entity: &Json, format: OutputFormat) -> String {
    match format {
        OutputFormat::Table => text(entity),
        OutputFormat::Json => format!("{entity:#}\n"),
        OutputFormat::Jsonl => format!("{entity}\n"),
    }
}

/// Returns the elements of an array, or no elements for any other value.
pub(super) fn items(json: &Json) -> impl Iterator<Item = &Json> {
    json.as_array().into_iter().flatten()
}

fn text(entity: &Json) -> String {
    let kind = entity["@type"].as_str().unwrap_or_default();
    if let Some((_, list, columns)) = LISTS.iter().find(|(known, ..)| *known == kind) {
        let titles: Vec<&str> = columns.iter().map(|(title, _)| *title).collect();
        let cells = |row: &Json| columns.iter().map(|(_, field)| cell(&row[*field])).collect::<Vec<String>>();
        return aligned(&titles, items(&entity[*list]).map(cells));
    }
    match kind {
        "currentStatus" => format!("{}\n", cell(&entity["commandStatus"]["message"])),
        "sourceDescription" => source(&entity["sourceDescription"]),
        "source_descriptions" => {
            items(&entity["sourceDescriptions"]).map(source).collect::<Vec<_>>().join("\n")
        }
        "queryDescription" => query(&entity["queryDescription"]),
        "query_descriptions" => items(&entity["queryDescriptions"]).map(query).collect::<Vec<_>>().join("\n"),
        "warning_entity" => format!("{}\n", cell(&entity["message"])),
        "assert_topic" => format!("Topic {} {}\n", cell(&entity["topicName"]), existence(entity)),
        "assert_schema" => {
            let given = ["subject", "id"].into_iter().filter(|name| !entity[name].is_null());
            let given: Vec<String> = given.map(|name| format!("{name} {}", cell(&entity[name]))).collect();
            format!("Schema with {} {}\n", given.join(" and "), existence(entity))
        }
        "connector_info" => format!("Created connector {}\n", cell(&entity["info"]["name"])),
        "drop_connector" => format!("Dropped connector {}\n", cell(&entity["connectorName"])),
        "describe_function" => function(entity),
        "show_create" => entity["statement"]
            .as_str()
            .unwrap_or_default()
            .lines()
            .map(|line| printable(line) + "\n")
            .collect(),
        "type_list" => {
            let types = entity["types"].as_object().into_iter().flatten();
            aligned(&["NAME", "TYPE"], types.map(|(name, schema)| vec![printable(name), sql_type(schema)]))
        }
        _ => format!("{entity:#}\n"),
    }
}

/// Returns the outcome of an `ASSERT` statement.
fn existence(entity: &Json) -> &'static str {
    if entity["exists"] == true { "exists" } else { "does not exist" }
}

/// Formats a value on one line.
fn cell(value: &Json) -> String {
    match value {
        Json::Null => "-".to_owned(),
        Json::Bool(true) => "yes".to_owned(),
        Json::Bool(false) => "no".to_owned(),
        Json::String(text) => printable(&text.split_whitespace().collect::<Vec<_>>().join(" ")),
        Json::Array(values) => values.iter().map(cell).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

/// `STREAM ORDERS on topic orders, keys KAFKA, values JSON`, its columns, and the queries that write and read it.
fn source(described: &Json) -> String {
    let [kind, name, topic, keys, values] =
        ["type", "name", "topic", "keyFormat", "valueFormat"].map(|field| cell(&described[field]));
    let queries = |field: &str, verb: &str| -> String {
        let queries = items(&described[field]);
        queries
            .map(|query| format!("{verb} by {}: {}\n", cell(&query["id"]), cell(&query["queryString"])))
            .collect()
    };
    format!(
        "{kind} {name} on topic {topic}, keys {keys}, values {values}\n{}{}{}{}",
        columns(described),
        details(described),
        queries("writeQueries", "written"),
        queries("readQueries", "read")
    )
}

/// Formats the part that `EXTENDED` adds: partitions, statistics and the offsets of the queries that write
/// the source.
fn details(described: &Json) -> String {
    if described["extended"] != true {
        return String::new();
    }
    let mut offsets: Vec<Vec<String>> = Vec::new();
    for topic in items(&described["queryOffsetSummaries"]).flat_map(|group| items(&group["topicSummaries"])) {
        for partition in items(&topic["offsets"]) {
            let figures = ["partition", "logStartOffset", "consumerOffset", "logEndOffset"];
            let figures = figures.iter().map(|field| cell(&partition[*field]));
            offsets.push(std::iter::once(cell(&topic["kafkaTopic"])).chain(figures).collect());
        }
    }
    let [partitions, replicas, statistics, errors] =
        ["partitions", "replication", "statistics", "errorStats"].map(|field| cell(&described[field]));
    let counted = format!("partitions: {partitions} replicas: {replicas}\n{statistics} {errors}\n");
    let titles = ["READS", "PARTITION", "FIRST", "COMMITTED", "END"];
    if offsets.is_empty() { counted } else { counted + &aligned(&titles, offsets) }
}

/// Formats a query's most recent error, statement, columns, plan and topology.
fn query(described: &Json) -> String {
    let [id, state, statement, plan, topology] =
        ["id", "state", "statementText", "executionPlan", "topology"]
            .map(|field| described[field].as_str().unwrap_or_default().trim_end());
    let failure = items(&described["queryErrors"]).last();
    let failure = failure.map(|error| format!("failed: {}\n", cell(&error["errorMessage"])));
    let text = format!(
        "{id} {state}\n{}{statement}\n\n{}\n{plan}\n\n{topology}\n",
        failure.unwrap_or_default(),
        columns(described)
    );
    text.trim_start().to_owned()
}

/// The columns of a stream, table or query.
fn columns(described: &Json) -> String {
    let cells = |column: &Json| {
        let kind = format!("{} {}", sql_type(&column["schema"]), column["type"].as_str().unwrap_or_default());
        vec![cell(&column["name"]), kind.trim_end().to_owned()]
    };
    aligned(&["COLUMN", "TYPE"], items(&described["fields"]).map(cells))
}

/// Formats `ABS (SCALAR): ..` and one line per signature.
fn function(described: &Json) -> String {
    let [name, kind, description] = ["name", "type", "description"].map(|field| cell(&described[field]));
    let call = |call: &Json| {
        let argument = |argument: &Json| {
            let more = if argument["isVariadic"] == true { "..." } else { "" };
            format!("{} {}{more}", cell(&argument["name"]), cell(&argument["type"]))
        };
        let arguments: Vec<String> = items(&call["arguments"]).map(argument).collect();
        let returned = call["returnType"].as_str().unwrap_or_default();
        format!("{name}({}) {returned}", arguments.join(", ")).trim_end().to_owned() + "\n"
    };
    let calls: String = items(&described["functions"]).map(call).collect();
    format!("{name} ({kind}): {description}\n{calls}")
}

/// Formats a schema as a SQL type.
fn sql_type(schema: &Json) -> String {
    let member = || sql_type(&schema["memberSchema"]);
    match schema["type"].as_str().unwrap_or_default() {
        "ARRAY" => format!("ARRAY<{}>", member()),
        "MAP" => format!("MAP<STRING, {}>", member()),
        "STRUCT" => {
            let field = |field: &Json| format!("{} {}", cell(&field["name"]), sql_type(&field["schema"]));
            format!("STRUCT<{}>", items(&schema["fields"]).map(field).collect::<Vec<_>>().join(", "))
        }
        "DECIMAL" => {
            let parameters = &schema["parameters"];
            format!("DECIMAL({}, {})", parameters["precision"], parameters["scale"])
        }
        other => printable(other),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_list_is_a_table() {
        let queries = json!([{
            "id": "CTAS_T_1", "queryType": "PERSISTENT", "state": "RUNNING", "sinks": ["T"], "queryString": "CREATE TABLE t\n  AS SELECT 1;",
        }]);
        let expected = "ID        TYPE        STATE    WRITES  STATEMENT\n\
                        CTAS_T_1  PERSISTENT  RUNNING  T       CREATE TABLE t AS SELECT 1;\n";
        let answer = json!({ "@type": "queries", "queries": queries });
        assert_eq!(entity(&answer, OutputFormat::Table), expected);
        assert_eq!(entity(&answer, OutputFormat::Jsonl), format!("{answer}\n"));
    }

    #[test]
    fn a_source_description_shows_types_in_sql_syntax() {
        let string = json!({ "type": "STRING", "fields": null, "memberSchema": null });
        let address = json!({ "type": "STRUCT", "fields": [{ "name": "CITY", "schema": string }] });
        let price = json!({ "type": "DECIMAL", "parameters": { "precision": 4, "scale": 2 } });
        let description = json!({
            "name": "ORDERS", "type": "STREAM", "topic": "orders", "keyFormat": "KAFKA", "valueFormat": "JSON",
            "fields": [
                { "name": "ID", "schema": string, "type": "KEY" },
                { "name": "STOPS", "schema": { "type": "ARRAY", "memberSchema": address } },
                { "name": "PRICES", "schema": { "type": "MAP", "memberSchema": price } },
            ],
            "readQueries": [{ "id": "CTAS_T_1", "queryString": "CREATE .." }],
        });
        let expected = "STREAM ORDERS on topic orders, keys KAFKA, values JSON\n\
                        COLUMN  TYPE\n\
                        ID      STRING KEY\n\
                        STOPS   ARRAY<STRUCT<CITY STRING>>\n\
                        PRICES  MAP<STRING, DECIMAL(4, 2)>\n\
                        read by CTAS_T_1: CREATE ..\n";
        let answer = json!({ "@type": "sourceDescription", "sourceDescription": description });
        assert_eq!(entity(&answer, OutputFormat::Table), expected);
    }

    #[test]
    fn an_extended_description_shows_query_offsets() {
        let offsets =
            json!([{ "partition": 0, "logStartOffset": 1, "logEndOffset": 9, "consumerOffset": 7 }]);
        let topics = json!([{ "kafkaTopic": "orders", "offsets": offsets }]);
        let described = json!({
            "extended": true, "partitions": 2, "replication": 1, "statistics": "total-messages: 6 dropped-messages: 0",
            "errorStats": "failed-messages: 0", "queryOffsetSummaries": [{ "groupId": "g", "topicSummaries": topics }],
        });
        let expected = "partitions: 2 replicas: 1\n\
                        total-messages: 6 dropped-messages: 0 failed-messages: 0\n\
                        READS   PARTITION  FIRST  COMMITTED  END\n\
                        orders  0          1      7          9\n";
        assert_eq!(details(&described), expected);
        assert_eq!(details(&json!({})), "");
    }

    #[test]
    fn an_unknown_entity_is_printed_as_json() {
        let answer = json!({ "@type": "news", "info": { "name": "c" } });
        assert_eq!(entity(&answer, OutputFormat::Table), format!("{answer:#}\n"));
    }
}
