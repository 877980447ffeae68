//! Validates the topic of a stream or table, and creates it if it is missing and its partition count is
//! known.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::retention::TableCleanup;
use tidemill_client::{AdminError, BlockingAdmin, ErrorCode, NewTopic, TopicMetadata};
use tidemill_sql_ksql::ast::{Expression, ExpressionKind, Properties, SourceKind, Span, Statement};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_text::nearest;

use crate::server::Caller;
use crate::server::context::ServerContext;
use crate::server::request::RequestError;
use crate::session::{PartitionCounts, Session};

/// The topic that a statement needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NeededTopic {
    name: String,
    /// The position of `KAFKA_TOPIC` in the statement, if it is given.
    span: Option<Span>,
    /// `PARTITIONS` and `REPLICAS`, if they are given.
    partitions: Option<i32>,
    replicas: Option<i16>,
    /// The source topic, which gives the default numbers of partitions and replicas.
    like: Option<String>,
    configs: Vec<(&'static str, String)>,
    /// Settings that are omitted if the cluster rejects them.
    defaults: BTreeMap<String, String>,
}

/// Returns the numeric value of a `WITH` property.
fn number<N: TryFrom<i64>>(properties: &Properties, name: &str) -> Option<N> {
    let value = properties.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?;
    let number = match &value.1 {
        Expression { kind: ExpressionKind::Integer(number), .. } => i64::from(*number),
        Expression { kind: ExpressionKind::Bigint(number), .. } => *number,
        Expression { kind: ExpressionKind::String(text), .. } => text.trim().parse().ok()?,
        _ => return None,
    };
    N::try_from(number).ok()
}

impl NeededTopic {
    /// Describes the topic of `source`. For a query's sink, `first` is the first source of the query.
    pub(crate) fn of(source: &Source, properties: &Properties, first: Option<&Arc<Source>>) -> Self {
        let window = source.topic.key.window;
        let mut configs = Vec::new();
        if source.kind == SourceKind::Table {
            let policy = if window.is_some() { "compact,delete" } else { "compact" };
            configs.push(("cleanup.policy", policy.to_owned()));
        }
        let text = |name: &str| properties.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        if let Some((_, Expression { kind: ExpressionKind::String(policy), .. })) = text("CLEANUP_POLICY") {
            configs = vec![("cleanup.policy", policy.to_lowercase())];
        }
        configs.extend(
            number::<i64>(properties, "RETENTION_MS")
                .map(|retention| ("retention.ms", retention.to_string())),
        );
        let mut defaults = BTreeMap::new();
        if source.is_keyless() {
            configs.clear();
            defaults = TableCleanup::KeepAll.defaults(&BTreeMap::new());
        } else if source.needs_whole_log() && (source.has_transactions() || source.has_change_events()) {
            let given = configs.iter().map(|(key, value)| ((*key).to_owned(), value.clone())).collect();
            defaults = TableCleanup::Compact.defaults(&given);
        }
        // One future event time must not stop the query that writes it. Brokers before Kafka 3.6 have neither the key nor
        // the limit.
        if first.is_some() {
            defaults.insert("message.timestamp.after.max.ms".to_owned(), i64::MAX.to_string());
        }
        Self {
            name: source.topic.name.to_string(),
            span: text("KAFKA_TOPIC").map(|(_, topic)| topic.span),
            partitions: number(properties, "PARTITIONS"),
            replicas: number(properties, "REPLICAS"),
            like: first.map(|first| first.topic.name.to_string()),
            configs,
            defaults,
        }
    }

    pub(crate) fn with_default_partitions(self, partitions: i32) -> Self {
        Self { partitions: self.partitions.or(Some(partitions)), ..self }
    }

    /// Checks that the existing topic of a new view is empty, because readers would take its records for rows of the view.
    pub(super) fn check_unused(&self, admin: &BlockingAdmin, statement: &str) -> Result<(), RequestError> {
        if crate::server::persistent::topic_offsets::ends(admin, &[&self.name])?.values().all(|end| *end == 0)
        {
            return Ok(());
        }
        let message = format!(
            "Topic '{}' already has records; delete it, or choose another with KAFKA_TOPIC",
            self.name
        );
        Err(RequestError::Statement { message, text: statement.to_owned() })
    }

    /// Checks that a table which will own the topic does not take over one that others use.
    pub(super) fn check_absent(&self, admin: &BlockingAdmin, statement: &str) -> Result<(), RequestError> {
        if find(admin, &self.name)?.is_none() {
            return Ok(());
        }
        let message = format!(
            "Topic '{0}' already exists. To read it, add WITH (KAFKA_TOPIC='{0}', FORMAT='JSON'); for a new table, choose \
             another name or delete the topic",
            self.name
        );
        Err(RequestError::Statement { message, text: statement.to_owned() })
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the position of `KAFKA_TOPIC` in the statement, if it is given.
    pub(crate) fn span(&self) -> Option<Span> {
        self.span
    }

    /// Returns `true` if the topic exists, and `false` if it is missing but can be created.
    ///
    /// # Errors
    /// ksqlDB's error if the topic has other partition or replica counts, or is missing and `PARTITIONS` is
    /// not given.
    pub(super) fn check_exists(
        &self,
        admin: &BlockingAdmin,
        caller: &Caller,
        statement: &str,
    ) -> Result<bool, RequestError> {
        let refused = |message: String| RequestError::Statement { message, text: statement.to_owned() };
        match find(admin, &self.name)? {
            Some(found) => self.check(&found).map(|()| true).map_err(|error| refused(error.message)),
            None if self.partitions.is_some() || self.like.is_some() => Ok(false),
            None => Err(refused(format!(
                "Topic '{}' does not exist. If you want to create a new topic for the stream/table please re-run the statement \
                 providing the required 'PARTITIONS' configuration in the WITH clause.{}",
                self.name,
                suggestion(admin, caller, &self.name)
            ))),
        }
    }

    /// Creates the topic if it is missing.
    ///
    /// # Errors
    /// As [`check_exists`](Self::check_exists), or if the creation fails.
    pub(crate) fn create_if_missing(
        &self,
        admin: &BlockingAdmin,
        caller: &Caller,
        statement: &str,
    ) -> Result<(), RequestError> {
        if self.check_exists(admin, caller, statement)? {
            return Ok(());
        }
        let like = self.like.as_ref().map(|like| find(admin, like)).transpose()?.flatten();
        let partitions = self.partitions.or(like.as_ref().map(partitions)).unwrap_or(-1);
        let replicas = self.replicas.or(like.as_ref().map(replicas)).unwrap_or(-1);
        let mut new = NewTopic::new(self.name.as_str(), partitions).replication_factor(replicas);
        for (key, value) in &self.configs {
            new = new.config(*key, value.as_str());
        }
        let created = admin.create_topic_with_defaults(new, &self.defaults);
        created.map_err(|error| RequestError::Statement {
            message: error.to_string(),
            text: statement.to_owned(),
        })
    }

    fn check(&self, found: &TopicMetadata) -> Result<(), AnalysisError> {
        let partitions = partitions(found);
        let replicas = replicas(found);
        let wanted = self.partitions.unwrap_or(partitions);
        let copies = self.replicas.unwrap_or(replicas);
        if (wanted, copies) == (partitions, replicas) {
            return Ok(());
        }
        Err(AnalysisError::new(format!(
            "A Kafka topic with the name '{}' already exists, with different partition/replica configuration than required. KSQL expects \
             {wanted} partitions (topic has {partitions}), and {copies} replication factor (topic has {replicas}).",
            self.name
        )))
    }
}

/// Returns a "Did you mean" suffix with the closest topic that the caller may describe, or an empty string.
pub(crate) fn suggestion(admin: &BlockingAdmin, caller: &Caller, name: &str) -> String {
    let mut topics = admin.list_topics().unwrap_or_default();
    topics.retain(|topic| caller.may_describe(&topic.name));
    let meant = nearest(name, &topics, |topic| &*topic.name);
    meant.map(|meant| format!(" Did you mean '{}'?", meant.name)).unwrap_or_default()
}

pub(crate) fn partitions(topic: &TopicMetadata) -> i32 {
    i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)
}

/// Returns the replication factor of a topic.
pub(crate) fn replicas(topic: &TopicMetadata) -> i16 {
    topic
        .partitions
        .first()
        .map_or(0, |partition| i16::try_from(partition.replicas.len()).unwrap_or(i16::MAX))
}

/// Returns the metadata of a topic, or `None` if it does not exist.
pub(crate) fn find(admin: &BlockingAdmin, name: &str) -> Result<Option<TopicMetadata>, AdminError> {
    match admin.describe_topics(&[name])?.pop() {
        Some((_, Ok(topic))) => Ok(Some(topic)),
        Some((_, Err(error))) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => Err(error),
        _ => Ok(None),
    }
}

/// Returns the topic that a statement needs. `session` has already executed the statement.
pub(super) fn needed_topic(
    statement: &Statement,
    before: &Session,
    session: &Session,
) -> Option<NeededTopic> {
    let (name, properties) = match statement {
        Statement::CreateSource(create) => (&create.name, &create.properties),
        Statement::CreateSourceAs(create) => (&create.name, &create.properties),
        // The query of an existing view has its topic, or publishes to it later.
        Statement::CreateView(create) if before.catalog().source(&create.name).is_some() => return None,
        Statement::CreateView(create) => {
            let plan = session.plan_of(&create.name)?;
            let catalog = session.catalog();
            let first = plan.scans().next().and_then(|(name, _)| catalog.source(name));
            return Some(
                NeededTopic::of(catalog.source(&create.name)?, &create.properties, first)
                    .with_default_partitions(plan.partitions),
            );
        }
        _ => return None,
    };
    // The topic of a rebuild is created when its query starts.
    if session.rebuilds().any(|(_, started, _)| started.query.sink.name == *name) {
        return None;
    }
    let source = session.catalog().source(name)?;
    let first = match statement {
        Statement::CreateSourceAs(create) => session.catalog().source(&create.query.from.name),
        _ => None,
    };
    Some(NeededTopic::of(source, properties, first))
}

/// Returns a lookup of the partition counts of existing topics.
pub(crate) fn partition_counts(context: &Arc<ServerContext>) -> PartitionCounts {
    let context = Arc::clone(context);
    Arc::new(move |topic| find(&context.admin, topic).ok().flatten().map(|found| partitions(&found)))
}
