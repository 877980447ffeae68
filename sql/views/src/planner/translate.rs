//! Translates each node of DataFusion's logical plan to relational operators.

use std::sync::Arc;

use datafusion::common::tree_node::TreeNode;
use datafusion::common::{Column, DFSchema, JoinType, NullEquality, NullHandling, Result};
use datafusion::logical_expr::utils::{merge_schema, split_conjunction};
use datafusion::logical_expr::{self as logical, Expr, LogicalPlan, Operator, binary_expr};

use super::calls::{self, OperandColumns};
use super::graph::Graph;
use super::hidden_subquery::{HiddenSubquery, SubqueryUsage, has_subquery, outer_columns};
use super::relation::{Correlation, Relation};
use super::scalars::{ColumnScope, as_type};
use super::scans::Scans;
use super::subquery::{Comparison, DependentJoin};
use super::time_conditions::{TimeCondition, called_clock};
use super::{ordered, unsupported};
use crate::plan::{Field, JoinKind, NodeId};
use crate::scalar::{Function, Scalar};

/// Translates one query or subquery.
pub(super) struct Translator<'a, 'b> {
    pub(super) graph: &'a mut Graph<'b>,
    scans: &'a mut Scans<'b>,
    /// The columns of the enclosing query that this one reads, in the order of the domain.
    outer: Vec<(Column, Field)>,
    domain: Option<NodeId>,
}

/// A relation that has columns for subqueries, and the results of those subqueries.
struct ExtendedRelation {
    relation: Relation,
    subqueries: Vec<(Expr, Scalar)>,
}

pub(super) fn unaliased(expression: &Expr) -> &Expr {
    if let Expr::Alias(alias) = expression { unaliased(&alias.expr) } else { expression }
}

fn join_kind(kind: JoinType) -> Result<JoinKind> {
    Ok(match kind {
        JoinType::Inner => JoinKind::Inner,
        JoinType::Left => JoinKind::Left,
        JoinType::Right => JoinKind::Right,
        JoinType::Full => JoinKind::Full,
        JoinType::LeftSemi => JoinKind::Semi,
        JoinType::LeftAnti => JoinKind::Anti,
        other => return unsupported(format!("a {other} join"), "JOIN"),
    })
}

impl<'a, 'b> Translator<'a, 'b> {
    pub(super) fn new(graph: &'a mut Graph<'b>, scans: &'a mut Scans<'b>) -> Self {
        Self { graph, scans, outer: Vec::new(), domain: None }
    }

    pub(super) fn relation(&mut self, plan: &LogicalPlan) -> Result<Relation> {
        match plan {
            LogicalPlan::TableScan(scan) => {
                let columns: Vec<&str> =
                    scan.projected_schema.fields().iter().map(|field| field.name().as_str()).collect();
                let node = self.scans.read(self.graph, &scan.table_name, &columns)?;
                Ok(Relation::new(self.graph, node, self.domain))
            }
            LogicalPlan::SubqueryAlias(alias) => self.relation(&alias.input),
            // The rows of a view have no order.
            LogicalPlan::Sort(sort) => self.relation(&sort.input),
            LogicalPlan::Projection(projection) => {
                let input = self.relation(&projection.input)?;
                self.select(input, &projection.expr, projection.input.schema())
            }
            LogicalPlan::Filter(filter) => {
                let conditions = split_conjunction(&filter.predicate);
                let input = match &*filter.input {
                    LogicalPlan::Window(window) => ordered::window(self, window, &conditions)?,
                    input => self.relation(input)?,
                };
                self.filter(input, conditions, filter.input.schema())
            }
            LogicalPlan::Aggregate(aggregate) => self.aggregate(aggregate),
            LogicalPlan::Join(join) => self.join(join),
            LogicalPlan::Union(union) => {
                let inputs = union.inputs.iter().map(|input| self.relation(input)).collect::<Result<_>>()?;
                Relation::union(self.graph, inputs)
            }
            LogicalPlan::Window(window) => ordered::window(self, window, &[]),
            LogicalPlan::Limit(limit) => ordered::limited(self, limit, &limit.input),
            LogicalPlan::Unnest(unnest) => self.unnest(unnest),
            LogicalPlan::Values(values) => self.values(&values.values, &values.schema),
            LogicalPlan::EmptyRelation(empty) => {
                self.values(&Vec::from_iter(empty.produce_one_row.then(Vec::new)), &empty.schema)
            }
            LogicalPlan::RecursiveQuery(_) => unsupported("WITH RECURSIVE", "RECURSIVE"),
            LogicalPlan::Subquery(subquery) => self.relation(&subquery.subquery),
            other => unsupported(other.display().to_string(), "SELECT"),
        }
    }

    fn scope<'s>(&'s self, extended: &'s ExtendedRelation, schema: &'s DFSchema) -> ColumnScope<'s> {
        ColumnScope {
            schema,
            fields: self.graph.fields(extended.relation.node),
            outer: &self.outer,
            subqueries: &extended.subqueries,
        }
    }

    /// Adds the results of the subqueries in some expressions, the innermost first.
    fn extend<'e>(
        &mut self,
        relation: Relation,
        expressions: impl IntoIterator<Item = &'e Expr>,
        schema: &DFSchema,
    ) -> Result<ExtendedRelation> {
        let mut extended = ExtendedRelation { relation, subqueries: Vec::new() };
        let mut found = Vec::new();
        for expression in expressions {
            expression.apply(|part| {
                found.extend(HiddenSubquery::of(part).map(|_| part.clone()));
                Ok(datafusion::common::tree_node::TreeNodeRecursion::Continue)
            })?;
        }
        for call in found.into_iter().rev() {
            let Some((subquery, arguments)) = HiddenSubquery::of(&call) else { continue };
            if extended.subqueries.iter().any(|(known, _)| *known == call) {
                continue;
            }
            let (application, comparison) = self.application(&extended, subquery, arguments, schema)?;
            let added = Scalar::Column(application.outer.width);
            let (relation, result) = match (subquery.usage, comparison) {
                (_, Some(comparison)) => application.any(self.graph, &comparison)?,
                (SubqueryUsage::Scalar, None) => {
                    let stored = &self.graph.fields(application.inner.node)[0];
                    let value = as_type(added, stored, subquery.plan.schema().field(0).data_type())?;
                    (
                        application
                            .scalar(self.graph, subquery.plan.max_rows().is_some_and(|rows| rows <= 1))?,
                        value,
                    )
                }
                (_, None) => (application.join(self.graph, JoinKind::Mark, None)?, added),
            };
            extended.relation = relation;
            extended.subqueries.push((call.clone(), result));
        }
        Ok(extended)
    }

    /// Translates a plan that reads `columns` of `outer`, which are at `parameters`. Its domain has their distinct values.
    fn correlated(
        &mut self,
        outer: NodeId,
        plan: &LogicalPlan,
        columns: &[Column],
        parameters: &[usize],
    ) -> Result<Relation> {
        let domain = (!parameters.is_empty()).then(|| self.graph.distinct(outer, parameters)).transpose()?;
        let fields = parameters.iter().map(|parameter| self.graph.fields(outer)[*parameter].clone());
        let outer = columns.iter().cloned().zip(fields).collect();
        Translator { graph: self.graph, scans: self.scans, outer, domain }.relation(plan)
    }

    fn application(
        &mut self,
        input: &ExtendedRelation,
        subquery: &HiddenSubquery,
        arguments: &[Expr],
        schema: &DFSchema,
    ) -> Result<(DependentJoin, Option<Comparison>)> {
        let scope = self.scope(input, schema);
        let (parameters, others) = arguments.split_at(subquery.outer.len());
        let guard = others.last().filter(|_| subquery.has_guard);
        let values: Vec<Scalar> =
            parameters.iter().chain(guard).map(|value| scope.stored(value)).collect::<Result<_>>()?;
        let operand = others.first().map(|operand| scope.scalar(operand)).transpose()?;
        let (outer, mut parameters) = input.relation.clone().with_columns(self.graph, &values)?;
        let needed_rows = match parameters.pop_if(|_| subquery.has_guard) {
            Some(guard) => self.graph.filter(outer.node, Scalar::Column(guard)),
            None => outer.node,
        };
        let inner = self.correlated(needed_rows, &subquery.plan, &subquery.outer, &parameters)?;
        let inner = inner.truncate(self.graph, usize::from(subquery.usage != SubqueryUsage::Exists))?;
        let mut comparison = None;
        if let (SubqueryUsage::Any(operator), Some(operand)) = (subquery.usage, operand) {
            let value = as_type(
                Scalar::Column(0),
                &self.graph.fields(inner.node)[0],
                subquery.plan.schema().field(0).data_type(),
            )?;
            comparison = Some(Comparison { operand, operator, value });
        }
        Ok((DependentJoin { outer, inner, parameters }, comparison))
    }

    fn stored(
        &mut self,
        input: Relation,
        expressions: &[Expr],
        schema: &DFSchema,
    ) -> Result<(Relation, Vec<Scalar>)> {
        let extended = self.extend(input, expressions, schema)?;
        let values = expressions
            .iter()
            .map(|expression| self.scope(&extended, schema).stored(expression))
            .collect::<Result<_>>()?;
        Ok((extended.relation, values))
    }

    pub(super) fn select(
        &mut self,
        input: Relation,
        expressions: &[Expr],
        schema: &DFSchema,
    ) -> Result<Relation> {
        let (input, values) = self.stored(input, expressions, schema)?;
        input.select(self.graph, values)
    }

    /// Makes the expressions columns. The first `kept` columns stay.
    pub(super) fn inputs<'s>(
        &mut self,
        input: Relation,
        kept: usize,
        expressions: Vec<Expr>,
        schema: &'s DFSchema,
    ) -> Result<(Relation, OperandColumns<'s>)> {
        let (input, values) = self.stored(input, &expressions, schema)?;
        let mut all = Scalar::columns(0..kept);
        for value in &values {
            if !all.contains(value) {
                all.push(value.clone());
            }
        }
        let positions: Vec<usize> =
            values.iter().filter_map(|value| all.iter().position(|known| known == value)).collect();
        let input = input.select(self.graph, all)?.settle(self.graph)?;
        let columns = positions
            .into_iter()
            .map(|position| (position, self.graph.fields(input.node)[position].clone()))
            .collect();
        Ok((input, OperandColumns { schema, expressions, columns }))
    }

    fn filter(
        &mut self,
        mut relation: Relation,
        mut conditions: Vec<&Expr>,
        schema: &DFSchema,
    ) -> Result<Relation> {
        let width = relation.width;
        // The plain conditions reduce the rows that are joined with subqueries, or stored until their time comes.
        conditions.sort_by_key(|condition| (has_subquery(condition), called_clock(condition).is_some()));
        for condition in conditions {
            let (test, kind) = if let Expr::Not(test) = condition {
                (&**test, JoinKind::Anti)
            } else {
                (condition, JoinKind::Semi)
            };
            let is_join = |usage| {
                usage == SubqueryUsage::Exists || (usage != SubqueryUsage::Scalar && kind == JoinKind::Semi)
            };
            relation = if let Some(timed) = TimeCondition::of(condition)? {
                let (extended, operands) = self.stored(relation, &timed.operands(), schema)?;
                let (input, columns) = extended.with_columns(self.graph, &operands)?;
                timed.apply(self.graph, input, &columns)?
            } else if let Some((subquery, arguments)) =
                HiddenSubquery::of(test).filter(|(subquery, _)| is_join(subquery.usage))
            {
                let extended = self.extend(relation, arguments, schema)?;
                let (application, comparison) = self.application(&extended, subquery, arguments, schema)?;
                application.join(self.graph, kind, comparison.as_ref())?
            } else {
                let extended = self.extend(relation, [condition], schema)?;
                let condition = self.scope(&extended, schema).scalar(condition)?;
                extended.relation.filter(self.graph, condition.conjuncts())
            };
            relation = relation.truncate(self.graph, width)?;
        }
        Ok(relation)
    }

    fn aggregate(&mut self, aggregate: &logical::Aggregate) -> Result<Relation> {
        let calls: Vec<&Expr> = aggregate.aggr_expr.iter().map(unaliased).collect();
        let operands = aggregate
            .group_expr
            .iter()
            .cloned()
            .chain(calls.iter().flat_map(|call| calls::operands(call)))
            .collect();
        let input = self.relation(&aggregate.input)?;
        let (input, inputs) = self.inputs(input, 0, operands, aggregate.input.schema())?;
        let keys: Vec<usize> = aggregate.group_expr.iter().map(|key| inputs.position(key)).collect();
        input.aggregate(
            self.graph,
            &keys,
            calls.into_iter().map(|call| inputs.aggregate_call(call)).collect::<Result<_>>()?,
        )
    }

    fn join(&mut self, join: &logical::Join) -> Result<Relation> {
        let kind = join_kind(join.join_type)?;
        let equals = if join.null_equality == NullEquality::NullEqualsNull {
            Operator::IsNotDistinctFrom
        } else {
            Operator::Eq
        };
        let left = self.relation(&join.left)?;
        let schema = merge_schema(&[&join.left, &join.right]);
        let keys: Vec<Expr> =
            join.on.iter().map(|(left, right)| binary_expr(left.clone(), equals, right.clone())).collect();
        let conditions: Vec<&Expr> =
            keys.iter().chain(join.filter.iter().flat_map(split_conjunction)).collect();
        let lateral: Vec<Column> = outer_columns(&join.right)?.into_keys().collect();
        if lateral.iter().any(|column| join.left.schema().has_column(column)) {
            return self.lateral_join(left, join, &lateral, conditions);
        }
        let right = self.relation(&join.right)?;
        let is_later = |condition: &&Expr| {
            kind == JoinKind::Inner && (has_subquery(condition) || called_clock(condition).is_some())
        };
        let (later, conditions): (Vec<&Expr>, Vec<&Expr>) = conditions.into_iter().partition(is_later);
        let fields =
            [&self.graph.fields(left.node)[..left.width], &self.graph.fields(right.node)[..right.width]]
                .concat();
        let scope = ColumnScope { schema: &schema, fields: &fields, outer: &self.outer, subqueries: &[] };
        let conditions =
            conditions.into_iter().map(|condition| scope.scalar(condition)).collect::<Result<_>>()?;
        let joined = left.join(self.graph, right, kind, conditions)?;
        self.filter(joined, later, &schema)
    }

    fn lateral_join(
        &mut self,
        left: Relation,
        join: &logical::Join,
        columns: &[Column],
        conditions: Vec<&Expr>,
    ) -> Result<Relation> {
        let kind = join_kind(join.join_type)?;
        let is_unconditional = conditions.iter().all(|condition| **condition == logical::lit(true));
        if left.is_correlated() || !(kind == JoinKind::Inner || (kind == JoinKind::Left && is_unconditional))
        {
            return unsupported("this LATERAL join; use a comma, or LEFT JOIN LATERAL .. ON TRUE", "LATERAL");
        }
        let is_per_row = !join.right.exists(|node| {
            use LogicalPlan::{EmptyRelation, Projection, Subquery, SubqueryAlias, Unnest};
            Ok(!matches!(node, EmptyRelation(_) | Projection(_) | Subquery(_) | SubqueryAlias(_) | Unnest(_)))
        })?;
        let joined = if is_per_row && kind == JoinKind::Inner {
            // Such a subquery, usually an UNNEST, is applied to the left rows themselves, and needs no state.
            let outer = join
                .left
                .schema()
                .columns()
                .into_iter()
                .zip(self.graph.fields(left.node).iter().cloned())
                .collect();
            let mut inner =
                Translator { graph: self.graph, scans: self.scans, outer, domain: Some(left.node) };
            let right = inner.relation(&join.right)?.bind(self.graph)?;
            let columns = Scalar::columns(right.bound_columns().iter().copied().chain(0..right.width));
            Relation { correlation: Correlation::Pending(Vec::new()), domain: self.domain, ..right }
                .select(self.graph, columns)?
        } else {
            let parameters: Vec<usize> = columns
                .iter()
                .map(|column| join.left.schema().index_of_column(column))
                .collect::<Result<_>>()?;
            let inner = self.correlated(left.node, &join.right, columns, &parameters)?;
            DependentJoin { outer: left, inner, parameters }.join(self.graph, kind, None)?
        };
        self.filter(joined, if is_unconditional { Vec::new() } else { conditions }, &join.schema)
    }

    fn unnest(&mut self, unnest: &logical::Unnest) -> Result<Relation> {
        if !unnest.struct_type_columns.is_empty()
            || unnest.list_type_columns.iter().any(|(_, list)| list.depth > 1)
        {
            return unsupported(
                "UNNEST of a struct or of an UNNEST; select the fields, or use a subquery",
                "UNNEST",
            );
        }
        let input = self.relation(&unnest.input)?;
        let columns = unnest.list_type_columns.iter().map(|(column, _)| *column).collect();
        let nulls = unnest.options.null_handling;
        let node = self.graph.unnest(
            input.node,
            columns,
            nulls != NullHandling::Drop,
            nulls == NullHandling::PreserveAndExpandEmpty,
        );
        Relation { node, ..input }
            .select(self.graph, Scalar::columns(unnest.dependency_indices.iter().copied()))
    }

    fn values(&mut self, rows: &[Vec<Expr>], schema: &DFSchema) -> Result<Relation> {
        let scope = ColumnScope { schema: &DFSchema::empty(), fields: &[], outer: &[], subqueries: &[] };
        let value = |(value, field): (&Expr, &Arc<datafusion::arrow::datatypes::Field>)| {
            Ok(scope.scalar(value)?.passed_to(Function::Cast(field.data_type().to_string())))
        };
        let rows = rows
            .iter()
            .map(|row| row.iter().zip(schema.fields()).map(value).collect())
            .collect::<Result<_>>()?;
        let field = |field: &Arc<datafusion::arrow::datatypes::Field>| {
            let null = Scalar::literal(datafusion::common::ScalarValue::try_from(field.data_type())?)?;
            Ok(Field { name: field.name().as_str().into(), ..self.graph.field(&null, &[])? })
        };
        let fields = schema.fields().iter().map(field).collect::<Result<_>>()?;
        let node = self.scans.values(self.graph, rows, fields)?;
        Ok(Relation::new(self.graph, node, self.domain))
    }
}
