//! Resolves the `ON` condition of a join, and checks that the join is supported.

use std::sync::Arc;

use super::joins::JoinedSources;
use super::projection::type_of;
use super::rekey::is_other_key;
use super::sources::Sources;
use crate::ast::{
    ComparisonOperator, Expression, ExpressionKind, JoinKind, JoinedSource, LogicalOperator, SourceKind,
};
use crate::catalog::WindowType;
use crate::expressions::AnalysisError;
use crate::plan::Node;

/// `ON left = right`, with the source that each side refers to.
pub(super) struct JoinCondition {
    pub(super) left: Expression,
    pub(super) right: Expression,
    left_source: Arc<str>,
    right_source: Arc<str>,
    /// Both sides as written, for error messages.
    texts: (String, String),
}

impl JoinCondition {
    /// Resolves the `ON` clause of a join.
    pub(super) fn new(join: &JoinedSource, sources: &Sources) -> Result<Self, AnalysisError> {
        let on = sources.qualified(&join.on)?;
        let failed = |message: String| AnalysisError::at(on.span, message);
        let (left, right) = match &on.kind {
            ExpressionKind::Comparison { operator: ComparisonOperator::Equal, left, right } => (left, right),
            ExpressionKind::Comparison { .. } => {
                return Err(failed("Only equality join criteria is supported.".to_owned()));
            }
            ExpressionKind::Logical { operator: LogicalOperator::And | LogicalOperator::Or, left, right }
                if is_equality(left) && is_equality(right) =>
            {
                return Err(failed(format!(
                    "Invalid join condition: joins on multiple conditions are not yet supported. Got {on}."
                )));
            }
            _ => return Err(failed(format!("Unsupported join expression: {on}"))),
        };
        let of = |side: &Expression| {
            let used = sources.check(side, "JOIN ON")?;
            let [source] = &used[..] else {
                return Err(failed(format!(
                    "Invalid comparison expression '{side}' in join '{on}'. Each side of the join comparision must contain \
                     references from exactly one source."
                )));
            };
            Ok(Arc::clone(source))
        };
        let left_source = of(left)?;
        let right_source = of(right)?;
        if left_source == right_source {
            return Err(failed(format!(
                "Each side of the join must reference exactly one source and not the same source. Left side references \
                 `{left_source}` and right references `{right_source}`"
            )));
        }
        check_windows(sources, &left_source, &right_source)?;
        if ![&left_source, &right_source].contains(&&join.source.alias) {
            return Err(failed(format!(
                "A join criteria is expected to reference the source (`{}`) in the FROM clause, instead the right source references \
                 `{right_source}` and the left source references `{left_source}`",
                join.source.alias
            )));
        }
        let texts = (left.to_string(), right.to_string());
        Ok(Self { left: (**left).clone(), right: (**right).clone(), left_source, right_source, texts })
    }

    /// Swaps the sides if necessary, so that the right side refers to the newly joined source.
    pub(super) fn towards(self, joined: &JoinedSources, new: &Arc<str>) -> Result<Self, AnalysisError> {
        let turned = if self.right_source == *new {
            self
        } else {
            Self {
                left: self.right,
                right: self.left,
                left_source: self.right_source,
                right_source: self.left_source,
                ..self
            }
        };
        if joined.aliases.contains(&turned.left_source) {
            return Ok(turned);
        }
        Err(AnalysisError::new(format!(
            "Cannot build JOIN tree; neither source in the join is the FROM source or included in a previous JOIN: `{}` and `{}`.",
            turned.left_source, turned.right_source
        )))
    }

    /// Rejects unsupported joins. Returns whether this is a foreign-key join.
    pub(super) fn check(
        &self,
        joined: &JoinedSources,
        right: &Node,
        join: &JoinedSource,
        sources: &Sources,
    ) -> Result<bool, AnalysisError> {
        let failed = |message: String| Err(AnalysisError::at(join.on.span, message));
        let names = || self.names(join.kind, sources);
        match (joined.node.kind, right.kind) {
            (SourceKind::Stream, SourceKind::Stream) => Ok(false),
            (SourceKind::Table, SourceKind::Stream) => failed(format!(
                "Invalid join order: table-stream joins are not supported; only stream-table joins. Got {}.",
                names()
            )),
            (SourceKind::Stream, SourceKind::Table)
                if matches!(join.kind, JoinKind::Full | JoinKind::Right) =>
            {
                failed(format!(
                    "Invalid join type: full-outer join not supported for stream-table join. Got {}.",
                    names()
                ))
            }
            (SourceKind::Stream, SourceKind::Table) if !is_key(&self.right, &self.right_source, sources) => {
                failed(format!(
                    "Invalid join condition: stream-table joins require to join on the table's primary key. Got {} = {}.",
                    self.texts.0, self.texts.1
                ))
            }
            (SourceKind::Stream, SourceKind::Table) => Ok(false),
            (SourceKind::Table, SourceKind::Table) => {
                let checked = self.check_tables(joined, right, join.kind, sources);
                checked.map_err(|error| error.or_at(join.on.span))
            }
        }
    }

    fn check_tables(
        &self,
        joined: &JoinedSources,
        right: &Node,
        kind: JoinKind,
        sources: &Sources,
    ) -> Result<bool, AnalysisError> {
        let failed = |message: String| Err(AnalysisError::new(message));
        let texts = &self.texts;
        if !is_key(&self.right, &self.right_source, sources) {
            return failed(format!(
                "Invalid join condition: table-table joins require to join on the primary key of the right input table. Got {} = {}.",
                texts.0, texts.1
            ));
        }
        let is_foreign = !is_key(&self.left, &self.left_source, sources);
        if is_foreign && kind == JoinKind::Full {
            return failed(format!(
                "Invalid join type: full-outer join not supported for foreign-key table-table join. Got {}.",
                self.names(kind, sources)
            ));
        }
        if is_foreign && !joined.is_first() {
            return failed(format!(
                "Invalid join condition: foreign-key table-table joins are not supported as part of n-way joins. Got {} = {}.",
                texts.0, texts.1
            ));
        }
        let left_type = type_of(&sources_column(&self.left, joined, sources), &joined.node.schema)?;
        let right_type = type_of(&unqualified(&self.right), &right.schema)?;
        if left_type != right_type {
            let is_turned = texts.0 != self.left.to_string();
            let (first, second) = if is_turned { (right_type, left_type) } else { (left_type, right_type) };
            return failed(format!(
                "Invalid join condition: types don't match. Got {}{{{first}}} = {}{{{second}}}.",
                texts.0, texts.1
            ));
        }
        if is_foreign && kind == JoinKind::Right {
            return failed("RIGHT OUTER JOIN on a foreign key is not supported".to_owned());
        }
        if is_foreign && right.key_format.window.is_some() {
            return failed("Foreign-key table-table joins are not supported on windowed tables.".to_owned());
        }
        Ok(is_foreign)
    }

    fn names(&self, kind: JoinKind, sources: &Sources) -> String {
        let name = |alias: &str| sources.find(alias).map_or("", |known| &*known.source.name);
        let kind = match kind {
            JoinKind::Inner => "[INNER] JOIN",
            JoinKind::Left => "LEFT [OUTER] JOIN",
            JoinKind::Right => "RIGHT [OUTER] JOIN",
            JoinKind::Full => "[FULL] OUTER JOIN",
        };
        format!("{} {kind} {}", name(&self.left_source), name(&self.right_source))
    }
}

/// Returns whether one side of a condition is the key of its source.
fn is_key(side: &Expression, source: &str, sources: &Sources) -> bool {
    let schema = sources.find(source).map(|known| &known.source.schema);
    schema.is_some_and(|schema| !is_other_key(schema, &[unqualified(side)]))
}

/// Rewrites column references to their names in the rows joined so far.
fn sources_column(side: &Expression, joined: &JoinedSources, sources: &Sources) -> Expression {
    if joined.is_first() { unqualified(side) } else { sources.plain(side) }
}

fn is_equality(expression: &Expression) -> bool {
    matches!(expression.kind, ExpressionKind::Comparison { operator: ComparisonOperator::Equal, .. })
}

/// Rejects a join of a windowed with a non-windowed source, or of session windows with time windows.
fn check_windows(sources: &Sources, left: &str, right: &str) -> Result<(), AnalysisError> {
    let window = |alias: &str| sources.find(alias)?.source.topic.key.window.map(|window| window.kind);
    let name = |window: Option<WindowType>| match window {
        None => "not",
        Some(WindowType::Tumbling) => "TUMBLING",
        Some(WindowType::Hopping) => "HOPPING",
        Some(WindowType::Session) => "SESSION",
    };
    let left_window = window(left);
    let right_window = window(right);
    let is_session = |window| window == Some(WindowType::Session);
    if left_window.is_some() != right_window.is_some() {
        return Err(AnalysisError::new(format!(
            "Can not join windowed source to non-windowed source.\n`{left}` is {} windowed\n`{right}` is {} windowed",
            name(left_window),
            name(right_window)
        )));
    }
    if is_session(left_window) != is_session(right_window) {
        return Err(AnalysisError::new(format!(
            "Incompatible windowed sources.\nLeft source: {}\nRight source: {}\nSession windowed sources can only be joined to other \
             session windowed sources, and may still not result in expected behaviour as session bounds must be an exact match for the \
             join to work\nHopping and tumbling windowed sources can only be joined to other hopping and tumbling windowed sources",
            name(left_window),
            name(right_window)
        )));
    }
    Ok(())
}

/// Removes the source qualifiers from column references.
fn unqualified(expression: &Expression) -> Expression {
    let plain = |part: &Expression| -> Result<Option<Expression>, AnalysisError> {
        let ExpressionKind::Column { name, .. } = &part.kind else { return Ok(None) };
        Ok(Some(Expression {
            kind: ExpressionKind::Column { source: None, name: Arc::clone(name) },
            span: part.span,
        }))
    };
    expression.rewritten(&mut { plain }).unwrap_or_else(|_| expression.clone())
}
