//! Analyses `CREATE MATERIALIZED VIEW`: its properties, its plan, and the table that holds its result.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_sql_core::formats::{FormatInfo, Wrapping};
use tidemill_sql_core::schema::{Column, Schema, SqlType, StructField, VIEW_KEY, is_system};
use tidemill_sql_core::suggestion::word_suggestion;
use tidemill_sql_ksql::analyzer::{Defaults, PersistentQuery, With, check_formats};
use tidemill_sql_ksql::ast::{CreateView, ExpressionKind, Properties, SourceKind, Span};
use tidemill_sql_ksql::catalog::{Catalog, KeyFormat, SharedTopic, Source, Topic};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::{find_word, parse_duration};
use tidemill_sql_ksql::plan::{Node, Step};
use tidemill_sql_standard::{PlanningBudget, QuerySettings, StandardQuery, UserFunctions};

use crate::plan::{Execution, ViewPlan};
use crate::{View, ViewOptions, plan_view, shared_topics};

/// The `WITH` properties that only views have, with their descriptions for the SQL reference.
pub const PROPERTIES_OF_VIEWS: &[(&str, &str)] = &[
    (
        "EXECUTION",
        "`'EPOCHS'` runs the view on one server, and shows only whole transactions; `'PARTITIONED'` spreads it over servers, and is eventually consistent; default: `'EPOCHS'`, unless it has a temporal join",
    ),
    (
        "WATERMARK_DELAY",
        "how far a stream record may be behind the latest event time of its partition, such as `'10 SECONDS'`; later ones are dropped; default: no watermark",
    ),
    (
        "IDLE_TIMEOUT",
        "the time without records after which the watermark of a partition follows the wall clock; default: `'1 MINUTE'`",
    ),
    ("EMIT", "`'FINAL'` shows a row only when the watermark has passed it; default: `'CHANGES'`"),
    (
        "STATE_TTL",
        "the age at which a stream record is removed from the view and its state, such as `'7 DAYS'`; default: never",
    ),
];

/// The properties of other tables that apply to views.
const COMMON: [&str; 7] =
    ["KAFKA_TOPIC", "PARTITIONS", "REPLICAS", "FORMAT", "KEY_FORMAT", "VALUE_FORMAT", "COLUMN_TYPES"];
const DEFAULT_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_PARTITIONS: i32 = 10_000;
/// The key column of a view whose rows have no key.
const ROW_ID: &str = "ROW_ID";

/// The properties of a view, by name.
struct ViewProperties(BTreeMap<String, (String, Span)>);

impl ViewProperties {
    fn new(properties: &Properties) -> Result<Self, AnalysisError> {
        let known: Vec<&str> = PROPERTIES_OF_VIEWS.iter().map(|(name, _)| *name).chain(COMMON).collect();
        let mut values = BTreeMap::new();
        for (name, value) in properties {
            if !known.contains(&&**name) {
                let meant = word_suggestion(name, known.iter().copied());
                return Err(AnalysisError::at(
                    value.span,
                    format!(
                        "{name} is not a property of a materialized view, which has {}.{meant}",
                        known.join(", ")
                    ),
                ));
            }
            let text = if let ExpressionKind::String(text) = &value.kind {
                text.to_string()
            } else {
                value.to_string()
            };
            values.insert(name.to_string(), (text, value.span));
        }
        Ok(Self(values))
    }

    fn get<T>(
        &self,
        name: &str,
        expected: &str,
        read: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, AnalysisError> {
        let read = |(text, span): &(String, Span)| {
            read(text.trim())
                .ok_or_else(|| AnalysisError::at(*span, format!("{name} must be {expected}, not '{text}'")))
        };
        self.0.get(name).map(read).transpose()
    }

    fn execution(&self) -> Result<Option<Execution>, AnalysisError> {
        let named = |text: &str| {
            [Execution::Epochs, Execution::Partitioned]
                .into_iter()
                .find(|known| known.name().eq_ignore_ascii_case(text))
        };
        self.get("EXECUTION", "'EPOCHS' or 'PARTITIONED'", named)
    }

    fn options(&self, source_partitions: BTreeMap<Arc<str>, i32>) -> Result<ViewOptions, AnalysisError> {
        let duration = |name| self.get(name, "a duration such as '10 SECONDS'", parse_duration);
        let partitions = self.get("PARTITIONS", "from 1 to 10000", |text| {
            text.parse().ok().filter(|count| (1..=MAX_PARTITIONS).contains(count))
        })?;
        let emit =
            |text: &str| ["CHANGES", "FINAL"].iter().position(|known| known.eq_ignore_ascii_case(text));
        let options = ViewOptions {
            column_names: Vec::new(),
            execution: Execution::default(),
            partitions: partitions.or(source_partitions.values().copied().max()).unwrap_or(1),
            source_partitions,
            watermark_delay: duration("WATERMARK_DELAY")?,
            idle_timeout: duration("IDLE_TIMEOUT")?.unwrap_or(DEFAULT_IDLE_TIMEOUT),
            state_ttl: duration("STATE_TTL")?,
            emits_final: self.get("EMIT", "'CHANGES' or 'FINAL'", emit)? == Some(1),
            reads_snapshots: false,
        };
        let dependent = self
            .0
            .get_key_value("IDLE_TIMEOUT")
            .or(self.0.get_key_value("EMIT").filter(|_| options.emits_final));
        match (dependent, self.0.get("STATE_TTL")) {
            (Some((name, (_, span))), _) if options.watermark_delay.is_none() => {
                Err(AnalysisError::at(*span, format!("{name} needs a watermark; add WATERMARK_DELAY")))
            }
            (_, Some((_, span))) if options.emits_final => Err(AnalysisError::at(
                *span,
                "STATE_TTL retracts rows, so it cannot be combined with EMIT='FINAL'",
            )),
            _ => Ok(options),
        }
    }
}

/// Splits `line 1:2: message` into the offset in `query` and the message.
fn split_position<'a>(message: &'a str, query: &str) -> Option<(usize, &'a str)> {
    let (position, message) = message.strip_prefix("line ")?.split_once(": ")?;
    let (line, column) = position.split_once(':')?;
    let start: usize =
        query.split_inclusive('\n').take(line.parse::<usize>().ok()?.checked_sub(1)?).map(str::len).sum();
    let before: usize =
        query[start..].chars().take(column.parse::<usize>().ok()?.checked_sub(1)?).map(char::len_utf8).sum();
    Some((start + before, message))
}

/// Returns an error at the position that `message` starts with, or else at a word of the view's query.
pub(super) fn error_in(create: &CreateView, word: Option<&str>, message: String) -> AnalysisError {
    let (offset, message) = match split_position(&message, &create.query) {
        Some((offset, message)) => (Some(offset), message.to_owned()),
        None => (word.and_then(|word| find_word(&create.query, word)), message),
    };
    let start = create.query_span.start + offset.unwrap_or(0);
    AnalysisError::at(Span { start, end: start }, message)
}

/// Parses the query of a view, and checks that its sources exist.
pub(super) fn read_query(
    create: &CreateView,
    settings: QuerySettings,
    catalog: &Catalog,
) -> Result<StandardQuery, AnalysisError> {
    let query = StandardQuery::read_in(&format!("{};", create.query), settings, catalog)
        .map_err(|error| error_in(create, None, error.to_string()))?;
    match query.sources.iter().find(|name| catalog.source(name).is_none()) {
        Some(name) => {
            Err(error_in(create, Some(name), format!("{name} does not exist.{}", catalog.suggestion(name))))
        }
        None => Ok(query),
    }
}

/// What gives the names in the query of a view their meaning.
pub struct PlanningScope<'a> {
    pub catalog: &'a Catalog,
    pub functions: &'a UserFunctions,
    pub settings: QuerySettings,
}

/// Plans a new view, which has `execution` unless it names another. `partitions` returns the partition count of a source.
pub fn view_plan(
    create: &CreateView,
    scope: PlanningScope<'_>,
    execution: Execution,
    partitions: &dyn Fn(&Source) -> i32,
    budget: &PlanningBudget,
) -> Result<ViewPlan, AnalysisError> {
    let at = |word: Option<&str>, message: String| error_in(create, word, message);
    let PlanningScope { catalog, functions, settings } = scope;
    let catalog = &catalog.in_dialect(settings.dialect);
    let query = read_query(create, settings.clone(), catalog)?;
    let sources = query.sources.iter().filter_map(|name| catalog.source(name));
    let counts: BTreeMap<Arc<str>, i32> =
        sources.map(|source| (Arc::clone(&source.name), partitions(source))).collect();
    for shared in SharedTopic::among(counts.keys().filter_map(|name| catalog.source(name))) {
        if let Some(message) = shared_topics::conflict(&shared) {
            return Err(at(Some(&shared.second.name), message));
        }
    }
    let properties = ViewProperties::new(&create.properties)?;
    let demanded = properties.execution()?;
    let mut options = ViewOptions {
        column_names: create.columns.clone(),
        execution: demanded.unwrap_or(execution),
        ..properties.options(counts)?
    };
    let planned = |query, options: &ViewOptions| {
        plan_view(query, catalog, functions, options, budget)
            .map_err(|error| at(error.word.as_deref(), error.message))
    };
    let mut plan = planned(query, &options)?;
    // The table of a temporal join needs tasks of its own.
    if plan.has_temporal_join() && !options.execution.is_partitioned() {
        if demanded.is_some() {
            return Err(at(Some("SYSTEM_TIME"), "a temporal join needs EXECUTION='PARTITIONED'".to_owned()));
        }
        options.execution = Execution::Partitioned;
        plan = planned(read_query(create, settings, catalog)?, &options)?;
    }
    // A server would refresh such a view without end.
    debug_assert!(
        options
            .source_partitions
            .iter()
            .all(|(name, count)| plan.required_partitions_of(name).is_none_or(|planned| planned == *count)),
        "the plan does not allow the partitions that its sources have"
    );
    match plan.fields.iter().find(|field| is_system(&field.name) || &*field.name == VIEW_KEY) {
        Some(field) => Err(at(
            Some(&field.name),
            format!("{} is a system column of the view; rename it with AS", field.name),
        )),
        None => Ok(plan),
    }
}

/// Returns the query that maintains a view.
pub fn view_query(
    create: &CreateView,
    plan: Arc<ViewPlan>,
    catalog: &Catalog,
    functions: &UserFunctions,
    defaults: &Defaults,
) -> Result<PersistentQuery, AnalysisError> {
    let catalog = catalog.in_dialect(plan.settings.dialect);
    let mut sources = BTreeMap::new();
    for (name, scan) in plan.scans() {
        // Another server may have changed the source between the planning and the command.
        let has_columns = |source: &&Arc<Source>| {
            scan.columns.iter().all(|column| {
                is_system(&column.name)
                    || source
                        .schema
                        .find(&column.name)
                        .is_some_and(|known| known.kind.has_values_of(&column.kind))
            })
        };
        let source = catalog
            .source(name)
            .filter(has_columns)
            .ok_or_else(|| AnalysisError::new(format!("{name} has changed; create the view again")))?;
        sources.insert(Arc::clone(name), Arc::clone(source));
    }
    let sink = table(create, &plan, &sources, defaults)?;
    let names = sources.keys().cloned().collect();
    let step =
        Step::View(Arc::new(View { plan, sources, functions: functions.clone(), indexes: Vec::new() }));
    let plan = Node {
        step,
        schema: sink.schema.clone(),
        kind: SourceKind::Table,
        key_format: sink.internal_key_format(),
    };
    Ok(PersistentQuery { plan, sink, sources: names, properties: defaults.for_queries.clone() })
}

/// All columns of a view are in the value. The key repeats those that identify the row.
fn table(
    create: &CreateView,
    plan: &ViewPlan,
    sources: &BTreeMap<Arc<str>, Arc<Source>>,
    defaults: &Defaults,
) -> Result<Source, AnalysisError> {
    let common: Properties =
        create.properties.iter().filter(|(name, _)| COMMON.contains(&&**name)).cloned().collect();
    let with = With::new(&common, false)?;
    let key_field = |column: &usize| StructField {
        name: Arc::clone(&plan.fields[*column].name),
        kind: plan.fields[*column].kind.clone(),
    };
    let mut key_fields: Vec<StructField> = plan.key.iter().flatten().map(key_field).collect();
    if key_fields.is_empty() {
        key_fields.push(StructField { name: ROW_ID.into(), kind: SqlType::String });
    }
    let wrapping = (key_fields.len() == 1).then_some(Wrapping::Wrapped);
    let values = plan.fields.iter().map(|field| Column::value(Arc::clone(&field.name), field.kind.clone()));
    let schema = Schema::new(values.chain([Column::key(VIEW_KEY, SqlType::Struct(key_fields))]).collect());
    // The sinks of change events expect a schema in each record.
    let change_events = sources.values().find(|source| source.has_change_events());
    let default_format = change_events.map_or("JSON", |source| &source.topic.value.info.name);
    let value = with.format("VALUE", None)?.unwrap_or_else(|| FormatInfo::new(default_format));
    let key = KeyFormat {
        info: with.format("KEY", None)?.unwrap_or_else(|| FormatInfo::new(&value.name)),
        wrapping,
        window: None,
    };
    let value = with.value_format(value, &schema, None)?;
    for (side, info) in [("VALUE", &value.info), ("KEY", &key.info)] {
        if ["KAFKA", "DELIMITED", "NONE"].contains(&&*info.name) || info.name.starts_with("PROTOBUF") {
            return Err(with.wrong_format(side, format!("{} cannot represent every row and null of a view; use JSON, JSON_SR, AVRO or a Debezium format", info.name)));
        }
    }
    check_formats(&schema, &key, &value, &with)?;
    let topic = with
        .get("KAFKA_TOPIC")
        .map_or_else(|| format!("{}{}", defaults.topic_prefix, create.name), str::to_owned);
    let copied = plan.fields.iter().enumerate().filter_map(|(position, field)| {
        let [source, column] = plan.origin(position)?;
        Some((Arc::clone(&field.name), *sources[source].logical_types.get(column)?))
    });
    Ok(Source {
        origin: tidemill_sql_ksql::ast::TableOrigin::default(),
        logical_types: copied.chain(with.column_types(&schema, &value)?).collect(),
        name: Arc::clone(&create.name),
        kind: SourceKind::Table,
        schema,
        topic: Topic::new(topic.into(), key, value, defaults.registry.as_ref()),
        timestamp: None,
        is_read_only: true,
        column_order: Vec::new(),
        rules: None,
    })
}
