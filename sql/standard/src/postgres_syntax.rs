//! Rewrites Postgres syntax that DataFusion lacks:
//!
//! ```text
//! FETCH FIRST 3 ROWS ONLY               ->   LIMIT 3
//! FROM GENERATE_SERIES(1, n) g          ->   FROM UNNEST(GENERATE_SERIES(1, n)) g (g)
//! UNNEST(a) WITH ORDINALITY u (x, n)    ->   UNNEST(a, GENERATE_SERIES(1, ARRAY_LENGTH(a))) u (x, n)
//! VARIANCE(x), EVERY(x)                 ->   VAR_SAMP(x), BOOL_AND(x)
//! ```

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, Ident, LimitClause, Query, TableAlias, TableAliasColumnDef,
    TableFactor, Value,
};

use super::ksql_syntax::call;
use super::syntax_pass::SyntaxPass;

const SERIES: &str = "GENERATE_SERIES";
const SYNONYMS: [(&str, &str); 2] = [("VARIANCE", "VAR_SAMP"), ("EVERY", "BOOL_AND")];

pub(super) struct PostgresSyntax;

fn one() -> Expr {
    Expr::value(Value::Number("1".to_owned(), false))
}

/// Calls DataFusion's function by its quoted name. ksqlDB's counts down if the end is below the start.
fn series(arguments: Vec<Expr>) -> Expr {
    let mut series = call(SERIES, arguments);
    if let Expr::Function(function) = &mut series {
        function.name = Ident::with_quote('"', SERIES.to_lowercase()).into();
    }
    series
}

/// Returns the `UNNEST` that replaces a call of [`SERIES`] in `FROM`.
fn unnested_series(factor: &TableFactor) -> Option<TableFactor> {
    let (name, arguments, alias, with_ordinality) = match factor {
        TableFactor::Table { name, args: Some(given), alias, with_ordinality, .. } => {
            (name, &given.args, alias, *with_ordinality)
        }
        TableFactor::Function { name, args, alias, with_ordinality, .. } => {
            (name, args, alias, *with_ordinality)
        }
        _ => return None,
    };
    let value = |argument: &FunctionArg| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => Some(value.clone()),
        _ => None,
    };
    let arguments: Vec<Expr> = arguments.iter().map(value).collect::<Option<_>>()?;
    let default = || TableAlias { explicit: true, name: Ident::new(SERIES), columns: Vec::new(), at: None };
    (name.to_string() == SERIES).then(|| TableFactor::UNNEST {
        alias: Some(alias.clone().unwrap_or_else(default)),
        array_exprs: vec![series(arguments)],
        with_offset: false,
        with_offset_alias: None,
        with_ordinality,
    })
}

impl SyntaxPass for PostgresSyntax {
    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<String> {
        let no_limit = || LimitClause::LimitOffset { limit: None, offset: None, limit_by: Vec::new() };
        if query.fetch.as_ref().is_some_and(|fetch| !fetch.with_ties && !fetch.percent)
            && let LimitClause::LimitOffset { limit: limit @ None, .. } =
                query.limit_clause.get_or_insert_with(no_limit)
        {
            *limit = query.fetch.take().map(|fetch| fetch.quantity.unwrap_or_else(one));
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<String> {
        if let Some(unnest) = unnested_series(factor) {
            *factor = unnest;
        }
        if let TableFactor::UNNEST { alias: Some(alias), array_exprs: arrays, with_ordinality, .. } = factor
            && let [array] = &arrays[..]
        {
            let column = |name: Ident| TableAliasColumnDef { name, data_type: None };
            // The only column of a function has the name of its alias.
            if alias.columns.is_empty() {
                alias.columns.push(column(alias.name.clone()));
            }
            if std::mem::take(with_ordinality) {
                arrays.push(series(vec![one(), call("ARRAY_LENGTH", [array.clone()])]));
                if alias.columns.len() == 1 {
                    alias.columns.push(column(Ident::new("ORDINALITY")));
                }
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        if let Expr::Function(function) = expression
            && let Some((_, known)) = SYNONYMS.iter().find(|(name, _)| function.name.to_string() == *name)
        {
            function.name = Ident::new(*known).into();
        }
        ControlFlow::Continue(())
    }
}
