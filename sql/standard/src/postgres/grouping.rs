//! Binds `GROUP BY`. Several grouping sets become a union of one aggregation for each.
//!
//! Invariant: a grouped column of the input keeps its name in the output, so subqueries can still refer to it.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::functions_aggregate::expr_fn::{count, min};
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan, lit};
use datafusion::sql::sqlparser::ast::{self, GroupByExpr, GroupByWithModifier};
use datafusion::sql::sqlparser::tokenizer::Span;
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::binder::{Binder, Bound, PlanColumn, Positioned, error, extend, project, rewritten, unsupported};
use super::expressions::unnested;
use super::query::union;
use super::scope::{Clause, Deferred, GroupingCall, PRESENCE};
use super::select::{Output, referenced_output};
use super::spelling::{means, spelled};
use super::subqueries::read_columns;
use super::typed::Typed;

const MAX_SETS: usize = 64;

/// The keys of each grouping set.
pub(super) type GroupingSets = Vec<Vec<Typed>>;

/// Combines each set of one list with each of another.
fn product(one: &GroupingSets, other: &GroupingSets) -> Bound<GroupingSets> {
    if one.len() * other.len() > MAX_SETS {
        return error(format!("a query can have at most {MAX_SETS} grouping sets"));
    }
    Ok(one.iter().flat_map(|one| other.iter().map(move |other| [&one[..], other].concat())).collect())
}

impl<'a> Binder<'a> {
    /// Returns `None` without `GROUP BY`.
    pub(super) fn grouping_sets(
        &mut self,
        written: &'a GroupByExpr,
        outputs: &[Output],
    ) -> Bound<Option<GroupingSets>> {
        let (elements, modifiers) = match written {
            GroupByExpr::Expressions(elements, modifiers) => (elements, modifiers),
            GroupByExpr::All(_) => {
                let is_key = |value: &&Typed| !self.reads_deferred(&value.expr);
                return Ok(Some(vec![
                    outputs.iter().map(|(_, value)| value).filter(is_key).cloned().collect(),
                ]));
            }
        };
        let mut sets = vec![Vec::new()];
        for element in elements {
            sets = product(&sets, &self.element_sets(element, outputs)?).at(element)?;
        }
        for modifier in modifiers {
            let GroupByWithModifier::GroupingSets(element) = modifier else { return unsupported(modifier) };
            sets = product(&sets, &self.element_sets(element, outputs)?)?;
        }
        Ok((!elements.is_empty() || !modifiers.is_empty()).then_some(sets))
    }

    fn reads_deferred(&self, expr: &Expr) -> bool {
        let level = self.levels.last().into_iter();
        let mut deferred = level.flat_map(|level| level.aggregates.iter().chain(&level.windows));
        deferred.any(|call| expr.column_refs().iter().any(|column| column.name == call.column.id))
    }

    /// A name is that of an input column if there is one, and otherwise that of an item.
    fn group_keys(
        &mut self,
        written: impl IntoIterator<Item = &'a ast::Expr>,
        outputs: &[Output],
    ) -> Bound<Vec<Typed>> {
        let mut keys = Vec::new();
        for key in written {
            let is_column = matches!(unnested(key), ast::Expr::Identifier(name) if self.level().scope.columns.iter().any(|column| means(&spelled(name), &column.name)));
            match (unnested(key), if is_column { None } else { referenced_output(key, outputs)? }) {
                (ast::Expr::Tuple(items), _) => keys.extend(self.group_keys(items, outputs)?),
                (_, Some(output)) => keys.push(output),
                (_, None) => keys.push(self.expression(key)?),
            }
            if keys.last().is_some_and(|last| self.reads_deferred(&last.expr)) {
                return error("GROUP BY cannot have an aggregate or window function; use a subquery").at(key);
            }
        }
        Ok(keys)
    }

    fn element_sets(&mut self, element: &'a ast::Expr, outputs: &[Output]) -> Bound<GroupingSets> {
        let mut lists = |lists: &'a [Vec<ast::Expr>]| {
            lists.iter().map(|list| self.group_keys(list, outputs)).collect::<Bound<GroupingSets>>()
        };
        match element {
            ast::Expr::GroupingSets(sets) => lists(sets),
            ast::Expr::Rollup(items) => lists(items)
                .map(|items| (0..=items.len()).rev().map(|count| items[..count].concat()).collect()),
            ast::Expr::Cube(items) => lists(items)?
                .into_iter()
                .try_fold(vec![Vec::new()], |sets, item| product(&sets, &vec![item, Vec::new()])),
            key => Ok(vec![self.group_keys([key], outputs)?]),
        }
    }

    pub(super) fn grouping_call(&mut self, arguments: Vec<&'a ast::Expr>) -> Bound<Typed> {
        if self.level().clause < Clause::Group || !(1..32).contains(&arguments.len()) {
            return error("GROUPING takes 1 to 31 keys, and is allowed only where an aggregate is");
        }
        let arguments = self.limited_to(Clause::Row, |binder| binder.expressions(arguments))?;
        let arguments: Vec<Expr> = arguments.into_iter().map(|argument| argument.expr).collect();
        if let Some(known) = self.level().groupings.iter().find(|known| known.arguments == arguments) {
            return Ok(known.column.typed());
        }
        let column = self.new_column("GROUPING", SqlType::Integer);
        self.level().groupings.push(GroupingCall { arguments, column: column.clone() });
        Ok(column.typed())
    }

    /// Aggregates by columns. Of equal keys that are stored differently, such as `1.0` and `1.00`, the result has the least.
    pub(super) fn grouped(
        &mut self,
        input: LogicalPlan,
        keys: &[PlanColumn],
        calls: &[Deferred],
    ) -> Bound<LogicalPlan> {
        let mut computed = Vec::new();
        let mut groups = Vec::new();
        let mut results: Vec<Expr> = calls.iter().map(Deferred::named).collect();
        for key in keys {
            match self.equality_key(key.typed())? {
                column @ Expr::Column(_) => groups.push(column),
                value => {
                    let column = self.new_column("KEY", SqlType::Bytes);
                    computed.push(value.alias(&column.id));
                    groups.push(column.expr());
                    results.push(min(key.expr()).alias(&key.id));
                }
            }
        }
        if groups.is_empty() && results.is_empty() {
            results.push(count(lit(1_i64)).alias(self.new_column("COUNT", SqlType::Bigint).id));
        }
        Ok(LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(extend(input, computed)?), groups, results)?))
    }

    /// Plans the aggregation, and makes the `later` expressions read its result.
    pub(super) fn group(
        &mut self,
        input: LogicalPlan,
        sets: GroupingSets,
        later: Vec<&mut Expr>,
    ) -> Bound<LogicalPlan> {
        let mut keys: Vec<Deferred> = Vec::new();
        for key in sets.iter().flatten() {
            // A cast that changes no value is no expression of its own.
            let is_recast =
                |known: &Deferred| known.call == key.expr && known.column.kind != key.settled_kind();
            if sets.len() > 1 && keys.iter().any(is_recast) {
                return error("grouping sets cannot have both a value and its cast; cast it in a subquery");
            }
            if keys.iter().all(|known| known.call != key.expr) {
                let column = match &key.expr {
                    Expr::Column(column) if self.types[&column.name] == key.settled_kind() => {
                        PlanColumn { id: column.name.clone(), kind: key.settled_kind() }
                    }
                    _ => self.new_column("KEY", key.settled_kind()),
                };
                keys.push(Deferred { call: key.expr.clone(), column });
            }
        }
        let key_of = |expr: &Expr| keys.iter().find(|key| key.call == *expr).map(|key| key.column.clone());
        let mut sets: Vec<Vec<PlanColumn>> = sets
            .iter()
            .map(|set| {
                keys.iter()
                    .filter(|key| set.iter().any(|own| own.expr == key.call))
                    .map(|key| key.column.clone())
                    .collect()
            })
            .collect();
        let mut columns: Vec<PlanColumn> = keys.iter().map(|key| key.column.clone()).collect();
        for expr in later {
            let replace = &mut |part: &Expr| {
                key_of(part).filter(|_| !matches!(part, Expr::Literal(..))).map(|column| column.expr())
            };
            *expr = rewritten(std::mem::take(expr), replace)?;
            for id in read_columns(expr)? {
                if input.schema().has_column_with_unqualified_name(&id)
                    && columns.iter().all(|column| column.id != id)
                {
                    let column = self.dependent_column(id, &sets)?;
                    sets.iter_mut().for_each(|set| set.push(column.clone()));
                    columns.push(column);
                }
            }
        }
        let computed = keys.iter().filter(|key| key.call != key.column.expr()).map(Deferred::named).collect();
        let input = extend(input, computed)?;
        let calls = std::mem::take(&mut self.level().aggregates);
        let groupings = std::mem::take(&mut self.level().groupings);
        let mut branches = Vec::new();
        for set in &sets {
            let mut values = Vec::new();
            for column in &columns {
                values.push(if set.contains(column) {
                    column.expr()
                } else {
                    Typed::literal(&Value::Null, column.kind.clone())?.expr.alias(&column.id)
                });
            }
            for GroupingCall { arguments, column } in &groupings {
                let Some(arguments) = arguments.iter().map(key_of).collect::<Option<Vec<_>>>() else {
                    return error(
                        "arguments to GROUPING must be grouping expressions of the associated query level",
                    );
                };
                values.push(
                    lit(arguments.iter().fold(0, |mask, key| mask << 1 | i32::from(!set.contains(key))))
                        .alias(&column.id),
                );
            }
            values.extend(calls.iter().map(|call| call.column.expr()));
            branches.push(project(self.dependent_grouped(input.clone(), set, &calls)?, values)?);
        }
        union(branches)
    }

    /// Accepts a column that is not a key if every set has the primary key of its table.
    fn dependent_column(&mut self, id: String, sets: &[Vec<PlanColumn>]) -> Bound<PlanColumn> {
        let range = self
            .level()
            .scope
            .ranges
            .iter()
            .find(|range| range.columns.iter().any(|named| named.column.id == id));
        let is_grouped = |part: &String| sets.iter().all(|set| set.iter().any(|key| key.id == *part));
        if range.is_some_and(|range| !range.key.is_empty() && range.key.iter().all(is_grouped)) {
            return Ok(PlanColumn { kind: self.types[&id].clone(), id });
        }
        let name = id.rsplit_once('#').map_or(PRESENCE, |(name, _)| name);
        error(format!(
            "column \"{}\" must appear in the GROUP BY clause or be used in an aggregate function",
            field_name(name)
        ))
        .at_span(&|| self.references.get(&id).copied().unwrap_or(Span::empty()))
    }

    /// Aggregates by a set. A column that only depends on a primary key is the least of its one value, so that the result
    /// keeps that key, and the column needs no equality.
    fn dependent_grouped(
        &mut self,
        input: LogicalPlan,
        set: &[PlanColumn],
        calls: &[Deferred],
    ) -> Bound<LogicalPlan> {
        let is_key = |id: &String| set.iter().any(|key| key.id == *id);
        let determined = self
            .level()
            .scope
            .ranges
            .iter()
            .filter(|range| !range.key.is_empty() && range.key.iter().all(is_key));
        let dependent: BTreeSet<String> = determined
            .flat_map(|range| {
                range.columns.iter().map(|named| named.column.id.clone()).filter(|id| !range.key.contains(id))
            })
            .collect();
        let (dependent, keys): (Vec<PlanColumn>, Vec<PlanColumn>) =
            set.iter().cloned().partition(|column| dependent.contains(&column.id));
        let least = dependent.into_iter().map(|column| Deferred { call: min(column.expr()), column });
        self.grouped(input, &keys, &calls.iter().cloned().chain(least).collect::<Vec<_>>())
    }
}
