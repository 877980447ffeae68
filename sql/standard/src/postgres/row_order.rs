//! The order in which Postgres produces rows that no `ORDER BY` sorts.
//!
//! The manual promises none, but applications rely on it: `ARRAY(SELECT unnest(a))` is `a`, and the first input of a
//! `UNION ALL` comes first. Views and DataFusion keep no order, so such rows are numbered, and the numbers are sort keys.

use std::collections::BTreeSet;

use datafusion::common::{Column, ScalarValue};
use datafusion::logical_expr::{Expr, ExprSchemable, SortExpr, WindowFrameUnits, ident, lit};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_postgres::{KeyNeed, internal, key_need};

use super::binder::{Binder, Bound, PlanColumn, extend};
use super::query::Rows;
use super::scope::{Deferred, Scope};
use super::typed::Typed;

/// The operations that respect an order. Each value includes the earlier ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum OrderUse {
    /// Aggregates, window functions and `DISTINCT ON`, which hold their rows anyway.
    #[default]
    Groups,
    Limit,
    /// The result of a batch query is sorted too, which takes memory for all its rows.
    Result,
}

#[derive(Debug, Clone, Default)]
pub(super) struct RowOrder {
    pub(super) keys: Vec<SortExpr>,
    /// The number of leading keys that the `ORDER BY` of the query itself has.
    pub(super) written: usize,
    pub(super) usage: OrderUse,
    /// If the first key is the number of an input of `UNION ALL`, the count of those inputs; otherwise zero.
    pub(super) input_count: i32,
}

impl RowOrder {
    pub(super) fn written(keys: Vec<SortExpr>) -> Self {
        Self { written: keys.len(), keys, usage: OrderUse::Result, input_count: 0 }
    }

    pub(super) fn by_number(number: &PlanColumn, usage: OrderUse) -> Self {
        Self { keys: vec![number.expr().sort(true, false)], usage, ..Self::default() }
    }

    /// Returns the order of the primary keys, in which an enclosing query aggregates the rows.
    pub(super) fn of_tables(scope: &Scope) -> Self {
        Self { keys: primary_keys(scope), ..Self::default() }
    }

    /// Returns the keys if the order has this use.
    pub(super) fn keys_for(&self, usage: OrderUse) -> Vec<SortExpr> {
        if self.usage >= usage { self.keys.clone() } else { Vec::new() }
    }

    /// Appends the order among the rows that tie.
    pub(super) fn then(mut self, next: Self) -> Self {
        if self.keys.is_empty() {
            return Self { written: 0, ..next };
        }
        self.keys.extend(next.keys);
        self
    }

    /// Returns the order of the rows that a function or `LATERAL` subquery yields, in the order `inner`, for each row of
    /// `outer`. The primary keys keep the rows for one outer row together.
    pub(super) fn nested(self, outer: &Scope, inner: Self) -> Self {
        if outer.ranges.is_empty() {
            return self.then(inner);
        }
        self.then(Self::of_tables(outer)).then(Self { usage: OrderUse::Groups, ..inner })
    }

    /// Returns the columns that the keys read.
    pub(super) fn columns(&self) -> BTreeSet<Column> {
        self.keys.iter().flat_map(|key| key.expr.column_refs()).cloned().collect()
    }
}

fn primary_keys(scope: &Scope) -> Vec<SortExpr> {
    scope.ranges.iter().flat_map(|range| &range.key).map(|id| ident(id).sort(true, false)).collect()
}

/// Makes the window functions without `ORDER BY` see the rows in the order of their input. A ranking or a frame of peers
/// keeps its lack of order, in which all rows tie.
pub(super) fn order_windows(windows: &mut [Deferred], input: &RowOrder) {
    for window in windows {
        if let Expr::WindowFunction(call) = &mut window.call
            && call.params.order_by.is_empty()
            && call.params.window_frame.units == WindowFrameUnits::Rows
            && !["rank", "dense_rank", "percent_rank", "cume_dist"].contains(&call.fun.name())
        {
            call.params.order_by.clone_from(&input.keys);
        }
    }
}

impl Binder<'_> {
    /// Gives one order to the aggregates that list their values and have no `ORDER BY`, so that their lists line up. It is
    /// that of the input, then that of its primary keys, and then, if those do not identify a row, that of all the values.
    pub(super) fn order_lists(&mut self, input: &RowOrder) -> Bound<()> {
        let lists = std::mem::take(&mut self.level().unordered_lists);
        let scope = &self.level().scope;
        let mut keys = [input.keys.clone(), primary_keys(scope)].concat();
        if scope.ranges.iter().any(|range| range.key.is_empty()) {
            for list in &lists {
                keys.push(self.any_order_key(list.element.clone())?.sort(true, false));
            }
        }
        let is_list = |call: &&mut Deferred| lists.iter().any(|list| list.result == call.column.expr());
        for aggregate in self.level().aggregates.iter_mut().filter(is_list) {
            if let Expr::AggregateFunction(call) = &mut aggregate.call {
                call.params.order_by.clone_from(&keys);
            }
        }
        Ok(())
    }

    /// Returns a key that separates different values, also of a type without an order.
    fn any_order_key(&self, value: Typed) -> Bound<Expr> {
        match key_need(&value.settled_kind()) {
            KeyNeed::NoKey => Ok(self.convert(value, &SqlType::String)?.expr),
            _ => self.order_key(value),
        }
    }

    /// Returns the order of a `UNION ALL`, and adds its columns to the `values` that each input selects. The first is the
    /// number of the input, which continues through a chain. Each key of an input follows, and is NULL in the other input.
    pub(super) fn concatenated_order(
        &mut self,
        inputs: [&Rows; 2],
        values: &mut [Vec<Expr>; 2],
    ) -> Bound<RowOrder> {
        let is_small_or_sorted =
            |input: &&Rows| input.plan.max_rows().is_some() || input.order.usage == OrderUse::Result;
        let usage = if inputs.iter().any(is_small_or_sorted) { OrderUse::Result } else { OrderUse::Limit };
        let number = self.new_column("INPUT", SqlType::Integer);
        let mut keys = inputs.map(|input| &input.order.keys[..]);
        let earlier_count = inputs[0].order.input_count.max(1);
        let earlier_number = if earlier_count > 1 { keys[0].split_off_first() } else { None };
        values[0].push(earlier_number.map_or(lit(0), |key| key.expr.clone()).alias(&number.id));
        values[1].push(lit(earlier_count).alias(&number.id));
        let mut order = RowOrder { input_count: earlier_count + 1, ..RowOrder::by_number(&number, usage) };
        for (own, input) in inputs.into_iter().enumerate() {
            for key in keys[own] {
                let data_type = key.expr.get_type(input.plan.schema())?;
                let column = self.column_for("KEY", &key.expr, &input.plan)?;
                values[own].push(key.expr.clone().alias(&column.id));
                values[1 - own].push(lit(ScalarValue::try_from(&data_type)?).alias(&column.id));
                order.keys.push(key.with_expr(column.expr()));
            }
        }
        Ok(order)
    }

    /// Copies the keys of a `UNION ALL` through a function. DataFusion would otherwise sort each input, omit the keys that
    /// are constant there, and then reject its own plan.
    pub(super) fn with_copied_keys(&mut self, mut rows: Rows) -> Bound<Rows> {
        let mut copies = Vec::new();
        for key in &mut rows.order.keys {
            let column = self.column_for("KEY", &key.expr, &rows.plan)?;
            let kind = column.kind.clone();
            let original = Typed::new(std::mem::replace(&mut key.expr, column.expr()), kind.clone());
            copies.push(self.call(internal::CAST, vec![original], kind)?.expr.alias(&column.id));
        }
        Ok(Rows { plan: extend(rows.plan, copies)?, ..rows })
    }
}
