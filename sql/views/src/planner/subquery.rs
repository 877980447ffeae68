//! Joins a relation with the rows of a subquery.

use datafusion::common::{Result, ScalarValue};
use datafusion::logical_expr::Operator;
use tidemill_sql_core::schema::SqlType;

use super::graph::Graph;
use super::relation::{Relation, substituted};
use crate::plan::{AggregateCall, AggregateFunction, Field, JoinKind};
use crate::scalar::{Function, Scalar};

/// A subquery and the query around it.
#[derive(Clone)]
pub(super) struct DependentJoin {
    pub(super) outer: Relation,
    pub(super) inner: Relation,
    /// The columns of `outer` that `inner` is correlated with.
    pub(super) parameters: Vec<usize>,
}

/// The comparison of `x op ANY (..)`.
pub(super) struct Comparison {
    /// Over the outer columns.
    pub(super) operand: Scalar,
    pub(super) operator: Operator,
    /// Over the only column of the subquery.
    pub(super) value: Scalar,
}

fn call(function: AggregateFunction, arguments: Vec<Scalar>, result: Field) -> AggregateCall {
    AggregateCall { function, arguments, filter: None, is_distinct: false, order: Vec::new(), result }
}

impl DependentJoin {
    /// Returns the outer columns, followed by the mark or by the visible inner columns.
    pub(super) fn join(
        self,
        graph: &mut Graph<'_>,
        kind: JoinKind,
        comparison: Option<&Comparison>,
    ) -> Result<Relation> {
        let Self { outer, inner, parameters } = self;
        let start = outer.width;
        let shifted = |scalar: &Scalar| scalar.moving(|column| column + start);
        let mut conditions: Vec<Scalar> = inner
            .correlation
            .conditions()
            .iter()
            .map(|condition| substituted(&shifted(condition), &parameters))
            .collect();
        conditions.extend(
            comparison
                .map(|test| test.operand.clone().binary(&test.operator.to_string(), shifted(&test.value))),
        );
        let right = Relation::new(graph, inner.node, outer.domain);
        let joined = outer.join(graph, right, kind, conditions)?;
        if kind.emits_pairs() { joined.truncate(graph, start + inner.width) } else { Ok(joined) }
    }

    /// Appends the value of a scalar subquery. It is null if there are several rows.
    pub(super) fn scalar(mut self, graph: &mut Graph<'_>, has_one_row: bool) -> Result<Relation> {
        if !has_one_row {
            let single = call(
                AggregateFunction::Single,
                Scalar::columns([0]),
                graph.fields(self.inner.node)[0].clone(),
            );
            self.inner = self.inner.aggregate(graph, &[], vec![single])?;
        }
        self.join(graph, JoinKind::Left, None)
    }

    /// Appends columns, and returns the three-valued result of `ANY`: without a match, it is null if a comparison is.
    pub(super) fn any(self, graph: &mut Graph<'_>, comparison: &Comparison) -> Result<(Relation, Scalar)> {
        let [has_match, rows, values] = [0, 1, 2].map(|added| Scalar::Column(self.outer.width + added));
        let count = |name: &str, arguments| {
            call(AggregateFunction::Count, arguments, Field { name: name.into(), kind: SqlType::Bigint })
        };
        let counts = self.inner.clone().aggregate(
            graph,
            &[],
            vec![count("rows", Vec::new()), count("values", Scalar::columns([0]))],
        )?;
        let marked = self.clone().join(graph, JoinKind::Mark, Some(comparison))?;
        let relation = Self { outer: marked, inner: counts, ..self }.join(graph, JoinKind::Left, None)?;
        let has_rows = rows.clone().binary(">", Scalar::literal(0_i64)?);
        let is_unknown = rows.binary(">", values).binary(
            "OR",
            comparison.operand.clone().passed_to(Function::IsNull).binary(Scalar::AND, has_rows),
        );
        let cases = vec![
            has_match,
            Scalar::literal(true)?,
            is_unknown,
            Scalar::literal(ScalarValue::Boolean(None))?,
            Scalar::literal(false)?,
        ];
        Ok((relation, Scalar::Call(Function::Case, cases)))
    }
}
