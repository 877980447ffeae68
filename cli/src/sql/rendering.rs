//! Formats the responses to statements other than queries (ksqlDB's entities) as text and tables.

use tidemill_sql::responses::{
    ArgumentInfo, ConnectorPlugin, ConnectorSummary, Entity, FieldInfo, FunctionDescription, FunctionSummary,
    OverloadInfo, PlainViewInfo, PropertyInfo, QueryDescription, QuerySummary, SchemaAssertion, SchemaInfo,
    SourceDescription, SourceSummary, TopicInfo, VariableInfo, ViewInfo,
};

use super::request::ReceivedResponse;
use crate::arguments::OutputFormat;
use crate::output::{Row, aligned, listing, or_dash, printable};

/// Formats one response entity. The JSON formats, and an entity without a text form, show what the server sent.
pub(super) fn entity(response: &ReceivedResponse, format: OutputFormat) -> String {
    let indented = || format!("{:#}\n", response.json);
    match format {
        OutputFormat::Table | OutputFormat::Csv | OutputFormat::CsvExact => {
            text(&response.parsed.entity, format).unwrap_or_else(indented)
        }
        OutputFormat::Json => indented(),
        OutputFormat::Jsonl => format!("{}\n", response.json),
    }
}

fn text(entity: &Entity, format: OutputFormat) -> Option<String> {
    Some(match entity {
        Entity::Streams { streams: sources } | Entity::Tables { tables: sources } => listing(sources, format),
        Entity::Views { views } => listing(views, format),
        Entity::MaterializedViews { views } => listing(views, format),
        Entity::Queries { queries } => listing(queries, format),
        Entity::KafkaTopics { topics } => listing(topics, format),
        Entity::KafkaTopicsExtended { topics } => extended_topics(topics),
        Entity::FunctionNames { functions } => listing(functions, format),
        Entity::Properties(list) => listing(&list.properties, format),
        Entity::Variables { variables } => listing(variables, format),
        Entity::ConnectorList { connectors } => listing(connectors, format),
        Entity::ConnectorPluginsList { plugins } => listing(plugins, format),
        Entity::TypeList(list) => {
            let rows = list.types.iter().map(|(name, schema)| vec![printable(name), sql_type(schema)]);
            aligned(&["NAME", "TYPE"], rows)
        }
        Entity::SourceDescription { source_description } => source(source_description),
        Entity::SourceDescriptions { source_descriptions } => {
            source_descriptions.iter().map(source).collect::<Vec<_>>().join("\n")
        }
        Entity::QueryDescription { query_description } => query(query_description),
        Entity::QueryDescriptions { query_descriptions } => {
            query_descriptions.iter().map(query).collect::<Vec<_>>().join("\n")
        }
        Entity::DescribeFunction(description) => function(description),
        Entity::ShowCreate { statement, .. } => {
            statement.lines().map(|line| printable(line) + "\n").collect()
        }
        Entity::CurrentStatus(status) => format!("{}\n", cell(&status.command_status.message)),
        Entity::Warning(warning) => format!("{}\n", cell(&warning.message)),
        Entity::AssertTopic(assertion) => {
            format!("Topic {} {}\n", cell(&assertion.topic_name), existence(assertion.exists))
        }
        Entity::AssertSchema(assertion) => schema_assertion(assertion),
        Entity::ConnectorInfo(connector) => {
            format!("Created connector {}\n", optional_cell(connector.name()))
        }
        Entity::DropConnector(connector) => {
            format!("Dropped connector {}\n", cell(&connector.connector_name))
        }
        Entity::ConnectorDescription(_) | Entity::Unknown {} => return None,
    })
}

fn one_line(text: &str) -> String {
    printable(&text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Formats a member that is empty only if the server did not send it.
fn cell(text: &str) -> String {
    if text.is_empty() { "-".to_owned() } else { one_line(text) }
}

fn optional_cell(text: Option<&str>) -> String {
    or_dash(text.map(one_line))
}

impl Row for SourceSummary {
    const TITLES: &'static [&'static str] = &["NAME", "TOPIC", "KEYS", "VALUES", "WINDOWED"];

    fn cells(&self) -> Vec<String> {
        let windowed = or_dash(self.is_windowed.map(|is_windowed| if is_windowed { "yes" } else { "no" }));
        vec![cell(&self.name), cell(&self.topic), cell(&self.key_format), cell(&self.value_format), windowed]
    }
}

impl Row for PlainViewInfo {
    const TITLES: &'static [&'static str] = &["NAME", "DIALECT", "READS"];

    fn cells(&self) -> Vec<String> {
        vec![cell(&self.name), cell(&self.dialect), cell(&self.reads.join(", "))]
    }
}

impl Row for ViewInfo {
    const TITLES: &'static [&'static str] =
        &["NAME", "STATE", "PROGRESS", "SOURCE LAG", "INTERNAL LAG", "QUERY", "EXECUTION", "FRESHNESS"];

    fn cells(&self) -> Vec<String> {
        vec![
            cell(&self.name),
            cell(&self.state),
            cell(&self.progress),
            self.source_lag.to_string(),
            self.internal_lag.to_string(),
            cell(&self.query_id),
            cell(&self.execution),
            self.freshness_seconds.map(|seconds| format!("{seconds:.1} s")).unwrap_or_default(),
        ]
    }
}

impl Row for QuerySummary {
    const TITLES: &'static [&'static str] = &["ID", "TYPE", "STATE", "WRITES", "STATEMENT"];

    fn cells(&self) -> Vec<String> {
        let sinks = one_line(&self.sinks.join(", "));
        vec![cell(&self.id), cell(&self.query_type), cell(&self.state), sinks, cell(&self.query_string)]
    }
}

impl Row for TopicInfo {
    const TITLES: &'static [&'static str] = &["NAME", "REPLICAS OF EACH PARTITION"];

    fn cells(&self) -> Vec<String> {
        let replicas: Vec<String> = self.replica_info.iter().map(ToString::to_string).collect();
        vec![cell(&self.name), replicas.join(", ")]
    }
}

fn extended_topics(topics: &[TopicInfo]) -> String {
    let cells = |topic: &TopicInfo| {
        [topic.cells(), vec![or_dash(topic.consumer_count), or_dash(topic.consumer_group_count)]].concat()
    };
    aligned(&[TopicInfo::TITLES, &["CONSUMERS", "GROUPS"]].concat(), topics.iter().map(cells))
}

impl Row for FunctionSummary {
    const TITLES: &'static [&'static str] = &["NAME", "TYPE", "CATEGORY"];

    fn cells(&self) -> Vec<String> {
        vec![cell(&self.name), cell(&self.kind), one_line(&self.category)]
    }
}

impl Row for PropertyInfo {
    const TITLES: &'static [&'static str] = &["NAME", "VALUE"];

    fn cells(&self) -> Vec<String> {
        vec![cell(&self.name), optional_cell(self.value.as_deref())]
    }
}

impl Row for VariableInfo {
    const TITLES: &'static [&'static str] = &["NAME", "VALUE"];

    fn cells(&self) -> Vec<String> {
        vec![cell(&self.name), one_line(&self.value)]
    }
}

impl Row for ConnectorSummary {
    const TITLES: &'static [&'static str] = &["NAME", "TYPE", "CLASS", "STATE"];

    fn cells(&self) -> Vec<String> {
        vec![
            cell(&self.name),
            optional_cell(self.kind.as_deref()),
            optional_cell(self.class_name.as_deref()),
            cell(&self.state),
        ]
    }
}

impl Row for ConnectorPlugin {
    const TITLES: &'static [&'static str] = &["CLASS", "TYPE", "VERSION"];

    fn cells(&self) -> Vec<String> {
        vec![
            optional_cell(self.class_name.as_deref()),
            optional_cell(self.kind.as_deref()),
            optional_cell(self.version.as_deref()),
        ]
    }
}

/// Returns the outcome of an `ASSERT` statement.
fn existence(exists: bool) -> &'static str {
    if exists { "exists" } else { "does not exist" }
}

fn schema_assertion(assertion: &SchemaAssertion) -> String {
    let subject = assertion.subject.as_deref().map(|subject| format!("subject {}", one_line(subject)));
    let id = assertion.id.map(|id| format!("id {id}"));
    let given: Vec<String> = subject.into_iter().chain(id).collect();
    format!("Schema with {} {}\n", given.join(" and "), existence(assertion.exists))
}

/// `STREAM ORDERS on topic orders, keys KAFKA, values JSON`, its columns, and the queries that write and read it.
fn source(described: &SourceDescription) -> String {
    let queries = |queries: &[QuerySummary], verb: &str| -> String {
        let line =
            |query: &QuerySummary| format!("{verb} by {}: {}\n", cell(&query.id), cell(&query.query_string));
        queries.iter().map(line).collect()
    };
    let title = format!(
        "{} {} on topic {}, keys {}, values {}\n",
        cell(&described.kind),
        cell(&described.name),
        cell(&described.topic),
        cell(&described.key_format),
        cell(&described.value_format)
    );
    [
        title,
        columns(&described.fields),
        details(described),
        queries(&described.write_queries, "written"),
        queries(&described.read_queries, "read"),
    ]
    .concat()
}

/// Formats the part that `EXTENDED` adds: partitions, statistics and the offsets of the queries that write
/// the source.
fn details(described: &SourceDescription) -> String {
    if !described.extended {
        return String::new();
    }
    let mut offsets: Vec<Vec<String>> = Vec::new();
    for topic in described.query_offset_summaries.iter().flat_map(|group| &group.topic_summaries) {
        for partition in &topic.offsets {
            offsets.push(vec![
                cell(&topic.kafka_topic),
                partition.partition.to_string(),
                or_dash(partition.log_start_offset),
                partition.consumer_offset.to_string(),
                partition.log_end_offset.to_string(),
            ]);
        }
    }
    let counted = format!(
        "partitions: {} replicas: {}\n{} {}\n",
        described.partitions,
        described.replication,
        one_line(&described.statistics),
        one_line(&described.error_stats)
    );
    let titles = ["READS", "PARTITION", "FIRST", "COMMITTED", "END"];
    if offsets.is_empty() { counted } else { counted + &aligned(&titles, offsets) }
}

/// Formats a query's most recent error, statement, columns, plan and topology.
fn query(described: &QueryDescription) -> String {
    let persistent = described.persistent.as_ref();
    let id = &described.id;
    let state = persistent.map_or("", |details| &details.state);
    let error = persistent.and_then(|details| details.query_errors.last());
    let failure = error.map(|error| format!("failed: {}\n", cell(&error.error_message))).unwrap_or_default();
    let statement = described.statement_text.trim_end();
    let columns = columns(&described.fields);
    let plan = described.execution_plan.trim_end();
    let topology = described.topology.trim_end();
    let text = format!("{id} {state}\n{failure}{statement}\n\n{columns}\n{plan}\n\n{topology}\n");
    text.trim_start().to_owned()
}

/// The columns of a stream, table or query.
fn columns(fields: &[FieldInfo]) -> String {
    let cells = |column: &FieldInfo| {
        let kind = format!("{} {}", sql_type(&column.schema), column.role.as_deref().unwrap_or_default());
        vec![cell(&column.name), kind.trim_end().to_owned()]
    };
    aligned(&["COLUMN", "TYPE"], fields.iter().map(cells))
}

/// Formats `ABS (SCALAR): ..` and one line per signature.
fn function(described: &FunctionDescription) -> String {
    let name = cell(&described.name);
    let argument = |argument: &ArgumentInfo| {
        let more = if argument.is_variadic { "..." } else { "" };
        format!("{} {}{more}", one_line(&argument.name), cell(&argument.kind))
    };
    let call = |overload: &OverloadInfo| {
        let arguments: Vec<String> = overload.arguments.iter().map(argument).collect();
        format!("{name}({}) {}", arguments.join(", "), overload.return_type).trim_end().to_owned() + "\n"
    };
    let calls: String = described.overloads.iter().map(call).collect();
    format!("{name} ({}): {}\n{calls}", cell(&described.kind), one_line(&described.description))
}

/// Formats a schema as a SQL type.
fn sql_type(schema: &SchemaInfo) -> String {
    let member = || schema.member_schema.as_deref().map(sql_type).unwrap_or_default();
    match schema.base_name.as_str() {
        "ARRAY" => format!("ARRAY<{}>", member()),
        "MAP" => format!("MAP<STRING, {}>", member()),
        "STRUCT" => {
            let field = |field: &FieldInfo| format!("{} {}", cell(&field.name), sql_type(&field.schema));
            format!("STRUCT<{}>", schema.fields.iter().flatten().map(field).collect::<Vec<_>>().join(", "))
        }
        "DECIMAL" if let Some(decimal) = &schema.parameters => {
            format!("DECIMAL({}, {})", decimal.precision, decimal.scale)
        }
        other => printable(other),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};
    use tidemill_sql::responses::from_json;

    use super::*;

    fn entity(json: &Json, format: OutputFormat) -> String {
        super::entity(&json.clone().into(), format)
    }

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
        assert_eq!(details(&from_json(&described)), expected);
        assert_eq!(details(&from_json(&json!({}))), "");
    }

    #[test]
    fn an_unknown_entity_is_printed_as_json() {
        let answer = json!({ "@type": "news", "info": { "name": "c" } });
        assert_eq!(entity(&answer, OutputFormat::Table), format!("{answer:#}\n"));
    }
}
