//! Plans the joins of a query as a left-deep tree: each join combines the result so far with one more source.

use std::sync::Arc;

use tidemill_sql_core::schema::{Column, Schema};

use super::aliases::Aliases;
use super::join_condition::JoinCondition;
use super::projection::{ProjectedColumn, Selection, column, select};
use super::rekey::{force_rekey, rekey, reserialize_key};
use super::sources::{NamedSource, Sources, joined_name};
use crate::ast::{Expression, ExpressionKind, JoinKind, JoinedSource, SourceKind};
use crate::catalog::KeyFormat;
use crate::expressions::AnalysisError;
use crate::plan::{Join, JoinMethod, Node, Step};

/// The result of the joins planned so far.
pub(super) struct JoinedSources {
    pub(super) node: Node,
    pub(super) aliases: Vec<Arc<str>>,
    /// The qualified expressions that are equal to the key. `keys` holds those that are plain columns.
    equal: Vec<Expression>,
    pub(super) keys: Vec<Expression>,
    /// Whether the key is not a column of any source.
    pub(super) is_synthetic: bool,
    /// Whether this is a foreign-key join, whose result has the key of the first source.
    pub(super) is_foreign: bool,
}

/// Returns the plan node that reads a source.
pub(super) fn source(known: &NamedSource) -> Node {
    let key_format = known.source.internal_key_format();
    Node {
        step: Step::Source(Arc::clone(&known.source)),
        schema: known.schema.clone(),
        kind: known.source.kind,
        key_format,
    }
}

impl JoinedSources {
    /// Starts with the first source.
    pub(super) fn new(known: &NamedSource) -> Self {
        Self {
            node: source(known),
            aliases: vec![Arc::clone(&known.alias)],
            equal: Vec::new(),
            keys: Vec::new(),
            is_synthetic: false,
            is_foreign: false,
        }
    }

    /// Returns whether no join has been planned yet.
    pub(super) fn is_first(&self) -> bool {
        self.aliases.len() == 1
    }

    /// Joins one more source.
    pub(super) fn with(
        self,
        join: &JoinedSource,
        sources: &Sources,
        selection: &Selection,
    ) -> Result<Self, AnalysisError> {
        let condition = JoinCondition::new(join, sources)?;
        let condition = condition.towards(&self, &join.source.alias)?;
        let known = sources.find(&join.source.alias);
        let known =
            known.ok_or_else(|| AnalysisError::at(join.source.span, "Cannot join on unknown source"))?;
        let right = source(known);
        let is_foreign = condition.check(&self, &right, join, sources)?;
        if is_foreign {
            return self.with_foreign(&condition, known, join, sources);
        }
        let left = self.prepared(&condition.left, sources)?;
        let right = partitioned(prefixed(right, &known.alias)?, sources.plain(&condition.right))?;
        let (left, right) = in_one_format(left, right)?;
        let (equal, keys) =
            if join.kind == JoinKind::Full { (Vec::new(), Vec::new()) } else { self.equal_to(&condition) };
        let (name, is_synthetic) = match keys.iter().find(|key| selection.contains(key)).or(keys.first()) {
            Some(Expression { kind: ExpressionKind::Column { source: Some(source), name }, .. }) => {
                (joined_name(source, name), false)
            }
            _ => (Aliases::new(sources.list.iter().map(|known| &known.source.schema)).synthetic_key(), true),
        };
        let node = joined(left, right, join, name)?;
        let aliases = [self.aliases, vec![Arc::clone(&known.alias)]].concat();
        Ok(Self { node, aliases, equal, keys, is_synthetic, is_foreign: false })
    }

    /// Rekeys the result so far by the join expression `on`, if necessary.
    fn prepared(&self, on: &Expression, sources: &Sources) -> Result<Node, AnalysisError> {
        let node = self.node.clone();
        let node = if self.is_first() { prefixed(node, &self.aliases[0])? } else { node };
        if self.equal.contains(on) { Ok(node) } else { partitioned(node, sources.plain(on)) }
    }

    /// Returns the expressions that equal the key after the next join, and those of them that are plain
    /// columns.
    fn equal_to(&self, condition: &JoinCondition) -> (Vec<Expression>, Vec<Expression>) {
        let both = [&condition.left, &condition.right];
        let keeps_key = both.iter().any(|side| self.equal.contains(side));
        let mut equal = if keeps_key { self.equal.clone() } else { Vec::new() };
        equal.extend(both.into_iter().cloned());
        let mut keys: Vec<Expression> = Vec::new();
        for key in self.keys.iter().chain(both) {
            let is_column = matches!(key.kind, ExpressionKind::Column { .. });
            if is_column && equal.contains(key) && !keys.contains(key) {
                keys.push(key.clone());
            }
        }
        (equal, keys)
    }

    fn with_foreign(
        self,
        condition: &JoinCondition,
        known: &NamedSource,
        join: &JoinedSource,
        sources: &Sources,
    ) -> Result<Self, AnalysisError> {
        let first = &self.aliases[0];
        let keys: Vec<Expression> =
            sources.list[0].source.schema.key().map(|key| qualified(first, &key.name)).collect();
        let left = prefixed(self.node, first)?;
        let right = prefixed(source(known), &known.alias)?;
        let right = if known.source.has_schema_in_keys() {
            partitioned(right, sources.plain(&condition.right))?
        } else {
            right
        };
        let columns = left.schema.columns.iter().chain(right.schema.value()).cloned().collect();
        let schema = Schema { columns };
        let key_format = left.key_format.clone();
        let method = JoinMethod::ForeignKey(sources.plain(&condition.left));
        let step = Step::Join(Join {
            left: Box::new(left),
            right: Box::new(right),
            kind: join.kind,
            method,
            appends_key: false,
        });
        let node = Node { step, schema, kind: SourceKind::Table, key_format };
        let aliases = vec![Arc::clone(first), Arc::clone(&known.alias)];
        Ok(Self { node, aliases, equal: Vec::new(), keys, is_synthetic: false, is_foreign: true })
    }
}

/// Partitions one side of a join by a key. A source whose keys embed a schema is repartitioned even if it has
/// that key.
fn partitioned(node: Node, key: Expression) -> Result<Node, AnalysisError> {
    let has_schema = matches!(node.sources()[..], [only] if only.has_schema_in_keys());
    if has_schema { reserialize_key(node, vec![key]) } else { rekey(node, vec![key]) }
}

/// Rejects join conditions that are not an equality between two sources.
pub(super) fn check_conditions(joins: &[JoinedSource], sources: &Sources) -> Result<(), AnalysisError> {
    joins.iter().try_for_each(|join| {
        JoinCondition::new(join, sources).map(drop).map_err(|error| error.or_at(join.on.span))
    })
}

fn qualified(alias: &Arc<str>, name: &Arc<str>) -> Expression {
    let mut column = column(name);
    column.kind = ExpressionKind::Column { source: Some(Arc::clone(alias)), name: Arc::clone(name) };
    column
}

/// Prefixes the column names of a source with its alias.
fn prefixed(node: Node, alias: &str) -> Result<Node, AnalysisError> {
    let rename = |column: &Column| Column { name: joined_name(alias, &column.name), ..column.clone() };
    let keys = node.schema.key().map(rename).collect();
    let selected = |from: &Column| ProjectedColumn {
        name: joined_name(alias, &from.name),
        expression: column(&from.name),
    };
    let values = node.schema.value().map(selected).collect();
    select(node, keys, values)
}

/// Both sides must serialize keys identically, so one side is repartitioned if the key formats differ.
fn in_one_format(left: Node, right: Node) -> Result<(Node, Node), AnalysisError> {
    let same = |node: &Node| {
        let KeyFormat { info, wrapping, window } = &node.key_format;
        (info.clone(), *wrapping, window.and_then(|window| window.size))
    };
    if same(&left) == same(&right) {
        return Ok((left, right));
    }
    let is_rekeyed = |node: &Node| match &node.step {
        Step::Select { input, .. } => matches!(input.step, Step::SelectKey { .. }),
        step => matches!(step, Step::SelectKey { .. }),
    };
    let with_format = |node: Node, other: &Node| -> Result<Node, AnalysisError> {
        let keys = node.schema.key().map(|key| column(&key.name)).collect();
        let node = if is_rekeyed(&node) { node } else { force_rekey(node, keys)? };
        Ok(Node { key_format: other.key_format.clone(), ..node })
    };
    if is_rekeyed(&left) && !is_rekeyed(&right) {
        let left = with_format(left, &right)?;
        return Ok((left, right));
    }
    let right = with_format(right, &left)?;
    Ok((left, right))
}

fn joined(left: Node, right: Node, join: &JoinedSource, key: Arc<str>) -> Result<Node, AnalysisError> {
    let single = |node: &Node| {
        let keys: Vec<&Column> = node.schema.key().collect();
        match keys[..] {
            [key] => Ok(key.kind.clone()),
            _ => Err(AnalysisError::new("JOINs are not supported with multiple key columns")),
        }
    };
    let key_type = single(&left)?;
    let right_type = single(&right)?;
    if key_type != right_type {
        return Err(AnalysisError::new(format!(
            "Invalid join. Key types differ: {key_type} vs {right_type}"
        )));
    }
    let method = method(&left, &right, join)?;
    let mut columns = vec![Column::key(Arc::clone(&key), key_type.clone())];
    columns.extend(left.schema.value().chain(right.schema.value()).cloned());
    let appends_key = !columns[1..].iter().any(|column| column.name == key);
    if appends_key {
        columns.push(Column::value(key, key_type));
    }
    let is_table = (left.kind, right.kind) == (SourceKind::Table, SourceKind::Table);
    let kind = if is_table { SourceKind::Table } else { SourceKind::Stream };
    let key_format = left.key_format.clone();
    let step = Step::Join(Join {
        left: Box::new(left),
        right: Box::new(right),
        kind: join.kind,
        method,
        appends_key,
    });
    Ok(Node { step, schema: Schema { columns }, kind, key_format })
}

fn method(left: &Node, right: &Node, join: &JoinedSource) -> Result<JoinMethod, AnalysisError> {
    let refused = |what: &str, again: &str| {
        AnalysisError::at(
            join.source.span,
            format!(
                "A window definition was provided for a {what} join. These joins are not windowed. Please drop the window definition \
             {again}"
            ),
        )
    };
    match (left.kind, right.kind, join.within) {
        (SourceKind::Stream, SourceKind::Stream, Some(within)) => Ok(JoinMethod::Streams(within)),
        (SourceKind::Stream, SourceKind::Stream, None) => Err(AnalysisError::at(
            join.source.span,
            "Stream-Stream joins must have a WITHIN clause specified. None was provided.",
        )),
        (SourceKind::Stream, SourceKind::Table, None) => Ok(JoinMethod::StreamTable),
        (_, _, None) => Ok(JoinMethod::Tables),
        (SourceKind::Stream, _, _) => {
            Err(refused("Stream-Table", "(ie. the WITHIN clause) and try to execute your join again."))
        }
        _ => Err(refused(
            "Table-Table",
            "(i.e. the WITHIN clause) and try to execute your Table-Table join again.",
        )),
    }
}
