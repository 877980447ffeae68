//! Lets a query with a table function be sorted by a column that it does not select, which DataFusion cannot plan:
//!
//! ```text
//! SELECT UNNEST(a) AS t FROM s ORDER BY id  ->  SELECT * EXCLUDE (SORT_0) FROM (SELECT UNNEST(a) AS t, id AS SORT_0 FROM s) ORDER BY SORT_0
//! ```

use std::mem;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Expr, Ident, OrderByKind, Query, SelectItem, SetExpr, TableFactor};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::Parser;

use super::syntax_pass::{SyntaxPass, has_expression};

/// The visitor that moves the unselected sort keys into a subquery.
pub(super) struct SortColumns;

impl SyntaxPass for SortColumns {
    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<String> {
        // Nothing is changed if the query has another form.
        let _ = wrap(query);
        ControlFlow::Continue(())
    }
}

fn wrap(query: &mut Query) -> Option<()> {
    let (SetExpr::Select(select), OrderByKind::Expressions(order)) =
        (&mut *query.body, &mut query.order_by.as_mut()?.kind)
    else {
        return None;
    };
    let is_unnest = |part: &Expr| matches!(part, Expr::Function(call) if call.name.to_string() == "UNNEST");
    if !has_expression(&select.projection, &is_unnest) || select.distinct.is_some() {
        return None;
    }
    let mut added = Vec::new();
    for key in order {
        let is_alias = |item: &SelectItem| matches!((item, &key.expr), (SelectItem::ExprWithAlias { alias, .. }, Expr::Identifier(name)) if alias.value == name.value);
        if !matches!(key.expr, Expr::Value(_)) && !select.projection.iter().any(is_alias) {
            let alias = Ident::new(format!("KSQL_SORT_{}", added.len()));
            let expr = mem::replace(&mut key.expr, Expr::Identifier(alias.clone()));
            added.push(alias.value.clone());
            select.projection.push(SelectItem::ExprWithAlias { expr, alias });
        }
    }
    if added.is_empty() {
        return None;
    }
    let text = format!("SELECT * EXCLUDE ({}) FROM (SELECT 1)", added.join(", "));
    let mut outer = Parser::new(&GenericDialect {}).try_with_sql(&text).ok()?.parse_select().ok()?;
    let TableFactor::Derived { subquery, .. } = &mut outer.from.first_mut()?.relation else { return None };
    mem::swap(&mut subquery.body, &mut query.body);
    *query.body = SetExpr::Select(Box::new(outer));
    Some(())
}
