//! Relational operators that also work inside a correlated subquery (Neumann and Kemper, "Unnesting Arbitrary Queries").
//!
//! A condition on outer columns is carried upwards, and finally becomes the condition of a join with the outer query. An
//! operator that it cannot pass, such as an aggregate, first *binds* the relation: it joins it with the *domain*, the distinct
//! values of the outer columns, and then treats those columns as further keys.

use std::collections::BTreeSet;

use datafusion::common::Result;

use super::graph::Graph;
use super::joins;
use crate::plan::{AggregateCall, AggregateFunction, JoinKind, NodeId, Operator, Side};
use crate::scalar::{Function, Scalar};

/// The rows of a query for each row of the domain.
#[derive(Debug, Clone)]
pub(super) struct Relation {
    pub(super) node: NodeId,
    /// The number of columns that the query sees. The node's other columns serve the correlation.
    pub(super) width: usize,
    /// `None` outside a correlated subquery.
    pub(super) domain: Option<NodeId>,
    pub(super) correlation: Correlation,
}

/// The rows of the node that belong to a row of the domain.
#[derive(Debug, Clone)]
pub(super) enum Correlation {
    /// The rows that meet all conditions, which are none for an uncorrelated relation.
    Pending(Vec<Scalar>),
    /// The rows that have the domain's values in these columns.
    Bound(Vec<usize>),
}

impl Correlation {
    pub(super) fn conditions(&self) -> Vec<Scalar> {
        match self {
            Self::Pending(conditions) => conditions.clone(),
            Self::Bound(columns) => {
                let equal = |(outer, column): (usize, &usize)| {
                    Scalar::Column(*column).binary(Scalar::NOT_DISTINCT, Scalar::Outer(outer))
                };
                columns.iter().enumerate().map(equal).collect()
            }
        }
    }

    fn moving(&self, position: impl Fn(usize) -> usize + Copy) -> Self {
        match self {
            Self::Pending(conditions) => {
                Self::Pending(conditions.iter().map(|condition| condition.moving(position)).collect())
            }
            Self::Bound(columns) => Self::Bound(columns.iter().copied().map(position).collect()),
        }
    }
}

/// Replaces the outer columns by columns of the row.
pub(super) fn substituted(scalar: &Scalar, columns: &[usize]) -> Scalar {
    scalar.replacing(&|leaf| {
        if let Scalar::Outer(outer) = leaf { Some(Scalar::Column(columns[*outer])) } else { None }
    })
}

impl Relation {
    /// Returns all columns of a node, without a correlation.
    pub(super) fn new(graph: &Graph<'_>, node: NodeId, domain: Option<NodeId>) -> Self {
        Self { node, width: graph.width(node), domain, correlation: Correlation::Pending(Vec::new()) }
    }

    pub(super) fn is_correlated(&self) -> bool {
        !matches!(&self.correlation, Correlation::Pending(conditions) if conditions.is_empty())
    }

    /// Returns the columns with the values of the domain; none unless the relation is bound.
    pub(super) fn bound_columns(&self) -> &[usize] {
        if let Correlation::Bound(columns) = &self.correlation { columns } else { &[] }
    }

    pub(super) fn bind(self, graph: &mut Graph<'_>) -> Result<Self> {
        let (Correlation::Pending(conditions), Some(domain)) = (&self.correlation, self.domain) else {
            return Ok(self);
        };
        let columns: Vec<usize> =
            (0..graph.width(domain)).map(|outer| graph.width(self.node) + outer).collect();
        let conditions: Vec<Scalar> =
            conditions.iter().map(|condition| substituted(condition, &columns)).collect();
        let node = match &graph.node(self.node).operator {
            // A SELECT without FROM.
            Operator::Values { rows } if *rows == [Vec::new()] => {
                Scalar::all(conditions).map_or(domain, |condition| graph.filter(domain, condition))
            }
            _ => joins::join(graph, [self.node, domain], JoinKind::Inner, &conditions)?,
        };
        Ok(Self { node, correlation: Correlation::Bound(columns), ..self })
    }

    /// Binds the relation if it is correlated.
    pub(super) fn settle(self, graph: &mut Graph<'_>) -> Result<Self> {
        if self.is_correlated() { self.bind(graph) } else { Ok(self) }
    }

    /// Replaces the visible columns.
    pub(super) fn select(mut self, graph: &mut Graph<'_>, mut values: Vec<Scalar>) -> Result<Self> {
        if values.iter().any(Scalar::is_correlated) {
            self = self.bind(graph)?;
            values = values.iter().map(|value| substituted(value, self.bound_columns())).collect();
        }
        let width = values.len();
        let carried: BTreeSet<usize> =
            self.correlation.conditions().iter().flat_map(Scalar::used_columns).collect();
        let correlation = self.correlation.moving(|column| width + carried.range(..column).count());
        values.extend(Scalar::columns(carried.iter().copied()));
        Ok(Self { node: graph.project(self.node, values)?, width, correlation, ..self })
    }

    /// Keeps the first visible columns.
    pub(super) fn truncate(self, graph: &mut Graph<'_>, width: usize) -> Result<Self> {
        self.select(graph, Scalar::columns(0..width))
    }

    /// Makes each value a visible column, unless it is one, and returns their positions.
    pub(super) fn with_columns(self, graph: &mut Graph<'_>, values: &[Scalar]) -> Result<(Self, Vec<usize>)> {
        let mut all = Scalar::columns(0..self.width);
        let mut position = |value: &Scalar| {
            all.iter().position(|known| known == value).unwrap_or_else(|| {
                all.push(value.clone());
                all.len() - 1
            })
        };
        let positions = values.iter().map(&mut position).collect();
        Ok((self.select(graph, all)?, positions))
    }

    /// Makes the columns that `node` appends to those of this relation's node visible.
    pub(super) fn extended_by(self, graph: &mut Graph<'_>, node: NodeId) -> Result<Self> {
        let columns = (0..self.width).chain(graph.width(self.node)..graph.width(node));
        Self { node, ..self }.select(graph, Scalar::columns(columns))
    }

    pub(super) fn filter(mut self, graph: &mut Graph<'_>, conditions: Vec<Scalar>) -> Self {
        let (correlated, mut local): (Vec<_>, Vec<_>) =
            conditions.into_iter().partition(Scalar::is_correlated);
        match &mut self.correlation {
            Correlation::Pending(pending) => pending.extend(correlated),
            Correlation::Bound(columns) => {
                local.extend(correlated.iter().map(|condition| substituted(condition, columns)))
            }
        }
        Self {
            node: Scalar::all(local).map_or(self.node, |condition| graph.filter(self.node, condition)),
            ..self
        }
    }

    /// Joins two relations. The conditions refer to the visible columns of both.
    pub(super) fn join(
        mut self,
        graph: &mut Graph<'_>,
        mut right: Self,
        kind: JoinKind,
        conditions: Vec<Scalar>,
    ) -> Result<Self> {
        let is_correlated = right.is_correlated() || conditions.iter().any(Scalar::is_correlated);
        let binds = kind != JoinKind::Inner
            && (is_correlated || (self.is_correlated() && kind.pads_with_nulls(Side::Left)));
        if binds {
            self = self.bind(graph)?;
            right = right.bind(graph)?;
        }
        let start = graph.width(self.node);
        let of_right = right.correlation.moving(|column| column + start);
        let conditions = conditions.iter().map(|condition| {
            condition.moving(|column| if column < self.width { column } else { column - self.width + start })
        });
        let (mut pending, mut local): (Vec<_>, Vec<_>) = conditions.partition(Scalar::is_correlated);
        pending.extend(of_right.conditions());
        if binds {
            local.extend(pending.drain(..).map(|condition| substituted(&condition, self.bound_columns())));
        }
        let node = joins::join(graph, [self.node, right.node], kind, &local)?;
        let added = if kind.emits_pairs() { right.width } else { graph.width(node) - start };
        let mut values = Scalar::columns((0..self.width).chain(start..start + added));
        if binds && kind.pads_with_nulls(Side::Left) {
            // Either copy of the domain may be padded.
            let either = |(left, right): (&usize, &usize)| {
                Scalar::Call(
                    Function::Case,
                    vec![
                        Scalar::Column(*left).passed_to(Function::IsNull),
                        Scalar::Column(start + right),
                        Scalar::Column(*left),
                    ],
                )
            };
            let width = values.len();
            values.extend(self.bound_columns().iter().zip(right.bound_columns()).map(either));
            return Ok(Self {
                correlation: Correlation::Bound((width..values.len()).collect()),
                node: graph.project(node, values)?,
                width,
                ..self
            });
        }
        let correlation = if pending.is_empty() {
            self.correlation
        } else {
            Correlation::Pending([self.correlation.conditions(), pending].concat())
        };
        Self { node, correlation, ..self }.select(graph, values)
    }

    pub(super) fn union(graph: &mut Graph<'_>, mut inputs: Vec<Self>) -> Result<Self> {
        let binds = inputs.iter().any(Self::is_correlated);
        for input in &mut inputs {
            let bound = if binds { input.clone().bind(graph)? } else { input.clone() };
            *input = bound.truncate(graph, input.width)?;
        }
        Ok(Self {
            node: graph.union(inputs.iter().map(|input| input.node).collect()),
            ..inputs.swap_remove(0)
        })
    }

    /// Returns the keys and the results of the calls.
    pub(super) fn aggregate(
        self,
        graph: &mut Graph<'_>,
        keys: &[usize],
        calls: Vec<AggregateCall>,
    ) -> Result<Self> {
        let input = self.settle(graph)?;
        let key_count = keys.len();
        let results = keys.len() + input.bound_columns().len();
        let are_counts: Vec<bool> =
            calls.iter().map(|call| call.function == AggregateFunction::Count).collect();
        let node = graph.aggregate(input.node, [keys, input.bound_columns()].concat(), calls)?;
        let visible = Scalar::columns((0..key_count).chain(results..graph.width(node)));
        let Some(domain) = input.domain.filter(|_| input.is_correlated()) else {
            return Ok(Self::new(graph, node, input.domain));
        };
        let correlation = Correlation::Bound((key_count..results).collect());
        if key_count > 0 {
            return Self { node, correlation, ..input }.select(graph, visible);
        }
        // Without GROUP BY, a row of the domain has a result even if it has no input.
        let equal = |column: usize| {
            Scalar::Column(column).binary(Scalar::NOT_DISTINCT, Scalar::Column(results + column))
        };
        let node =
            joins::join(graph, [domain, node], JoinKind::Left, &Vec::from_iter((0..results).map(equal)))?;
        let zero = Scalar::literal(0_i64)?;
        let result = |(value, is_count): (&Scalar, bool)| {
            let value = value.moving(|column| column + results);
            if is_count {
                Scalar::Call(
                    Function::Case,
                    vec![value.clone().passed_to(Function::IsNull), zero.clone(), value],
                )
            } else {
                value
            }
        };
        Self { node, correlation, ..input }
            .select(graph, visible.iter().zip(are_counts).map(result).collect())
    }
}
