//! The response to a statement other than a query. `/ksql` returns an array of them.
//!
//! ```text
//! {"@type":"drop_connector","connectorName":"C","statementText":"DROP CONNECTOR c;","warnings":[]}
//! ```

use serde::{Deserialize, Serialize};

use super::commands::CurrentStatus;
use super::connectors::{
    ConnectorDescription, ConnectorPlugin, ConnectorSummary, CreatedConnector, DroppedConnector,
};
use super::functions::{FunctionDescription, FunctionSummary};
use super::listings::{PlainViewInfo, PropertyList, TopicInfo, TypeList, VariableInfo, ViewInfo};
use super::queries::{QueryDescription, QuerySummary};
use super::sources::{SourceDescription, SourceSummary};

/// An entity with the members that all entities have.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StatementResponse {
    pub statement_text: String,
    pub warnings: Vec<Warning>,
    #[serde(flatten)]
    pub entity: Entity,
}

impl StatementResponse {
    pub(crate) fn new(statement_text: &str, entity: Entity) -> Self {
        Self { statement_text: statement_text.to_owned(), warnings: Vec::new(), entity }
    }

    pub(crate) fn with_warnings(mut self, messages: impl IntoIterator<Item = String>) -> Self {
        self.add_warnings(messages);
        self
    }

    pub(crate) fn add_warnings(&mut self, messages: impl IntoIterator<Item = String>) {
        self.warnings.extend(messages.into_iter().map(|message| Warning { message }));
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Warning {
    pub message: String,
}

/// The result of a statement. The tags are ksqlDB's, except for `views`, `materialized_views` and `show_create`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "@type", rename_all = "snake_case", rename_all_fields = "camelCase")]
pub enum Entity {
    #[serde(rename = "currentStatus")]
    CurrentStatus(CurrentStatus),
    /// The reason why a statement with `IF EXISTS` or `IF NOT EXISTS` had no effect.
    #[serde(rename = "warning_entity")]
    Warning(Warning),
    Streams {
        #[serde(default)]
        streams: Vec<SourceSummary>,
    },
    Tables {
        #[serde(default)]
        tables: Vec<SourceSummary>,
    },
    Views {
        #[serde(default)]
        views: Vec<PlainViewInfo>,
    },
    MaterializedViews {
        #[serde(default)]
        views: Vec<ViewInfo>,
    },
    #[serde(rename = "sourceDescription")]
    SourceDescription {
        #[serde(default)]
        source_description: Box<SourceDescription>,
    },
    SourceDescriptions {
        #[serde(default)]
        source_descriptions: Vec<SourceDescription>,
    },
    ShowCreate {
        #[serde(default)]
        name: String,
        #[serde(default)]
        statement: String,
    },
    Queries {
        #[serde(default)]
        queries: Vec<QuerySummary>,
    },
    #[serde(rename = "queryDescription")]
    QueryDescription {
        #[serde(default)]
        query_description: Box<QueryDescription>,
    },
    QueryDescriptions {
        #[serde(default)]
        query_descriptions: Vec<QueryDescription>,
    },
    KafkaTopics {
        #[serde(default)]
        topics: Vec<TopicInfo>,
    },
    KafkaTopicsExtended {
        #[serde(default)]
        topics: Vec<TopicInfo>,
    },
    FunctionNames {
        #[serde(default)]
        functions: Vec<FunctionSummary>,
    },
    DescribeFunction(FunctionDescription),
    Properties(PropertyList),
    TypeList(TypeList),
    Variables {
        #[serde(default)]
        variables: Vec<VariableInfo>,
    },
    AssertTopic(TopicAssertion),
    AssertSchema(SchemaAssertion),
    ConnectorInfo(CreatedConnector),
    DropConnector(DroppedConnector),
    ConnectorDescription(ConnectorDescription),
    ConnectorList {
        #[serde(default)]
        connectors: Vec<ConnectorSummary>,
    },
    ConnectorPluginsList {
        #[serde(default, rename = "connectorsPlugins")]
        plugins: Vec<ConnectorPlugin>,
    },
    /// A received entity whose tag or shape is none of the above.
    #[serde(untagged)]
    Unknown {},
}

impl Default for Entity {
    fn default() -> Self {
        Self::Unknown {}
    }
}

/// An `ASSERT TOPIC` that holds.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TopicAssertion {
    pub topic_name: String,
    pub exists: bool,
}

/// An `ASSERT SCHEMA` that holds.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SchemaAssertion {
    pub subject: Option<String>,
    pub id: Option<i32>,
    pub exists: bool,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::responses::{from_json, to_text};

    #[test]
    fn members_are_written_in_the_order_of_their_names() {
        let entity = Entity::AssertSchema(SchemaAssertion { subject: None, id: Some(7), exists: true });
        let response = StatementResponse::new("ASSERT ..", entity).with_warnings(["w".to_owned()]);
        let expected = concat!(
            r#"{"@type":"assert_schema","exists":true,"id":7,"statementText":"ASSERT ..","subject":null,"#,
            r#""warnings":[{"message":"w"}]}"#
        );
        assert_eq!(to_text(&response), expected);
    }

    #[test]
    fn missing_null_and_unknown_members_are_tolerated() {
        let queries = json!([{ "id": "Q", "state": null, "sinks": null, "new": 1 }]);
        let response: StatementResponse = from_json(&json!({ "@type": "queries", "queries": queries }));
        let Entity::Queries { queries } = response.entity else { panic!("{response:?}") };
        assert_eq!(queries[0].id, "Q");
    }

    #[test]
    fn an_unknown_entity_keeps_its_warnings() {
        for tag in [json!("news"), json!("queries"), json!(null)] {
            let sent = json!({ "@type": tag, "queries": 1, "warnings": [{ "message": "w" }] });
            let response: StatementResponse = from_json(&sent);
            assert!(matches!(response.entity, Entity::Unknown {}), "{response:?}");
            assert_eq!(response.warnings[0].message, "w");
        }
    }
}
