//! Binds the functions in `FROM`, and expands the arrays of set-returning functions to rows.

use datafusion::common::{Column, NullHandling, UnnestOptions};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use datafusion::sql::sqlparser::ast::{self, FunctionArg, TableAlias, TableFactor};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_postgres::internal;

use super::binder::{Binder, Bound, PlanColumn, error, extend, rewritten, unsupported};
use super::calls::{CallResult, function_name};
use super::from::{Relation, range};
use super::row_order::{OrderUse, RowOrder};
use super::scope::{Deferred, NamedColumn, Range, Scope};
use super::typed::{Typed, array_of};

/// The functions whose columns the alias defines.
const RECORD_FUNCTIONS: [&str; 4] =
    ["json_to_record", "jsonb_to_record", "json_to_recordset", "jsonb_to_recordset"];

/// A function in `FROM`.
pub(super) struct TableFunction<'a> {
    name: String,
    arguments: Vec<&'a ast::Expr>,
    alias: Option<&'a TableAlias>,
    has_ordinality: bool,
}

/// Rows that each have one element of some arrays.
pub(super) struct Elements {
    pub(super) plan: LogicalPlan,
    /// The index of the element.
    pub(super) ordinal: PlanColumn,
}

/// A result column of a function.
struct FunctionColumn {
    name: String,
    value: Typed,
}

impl<'a> TableFunction<'a> {
    pub(super) fn of(factor: &'a TableFactor) -> Bound<Option<Self>> {
        let plain = |arguments: &'a [FunctionArg]| -> Bound<Vec<&'a ast::Expr>> {
            let plain = |argument: &'a FunctionArg| match argument {
                FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(value)) => Ok(value),
                other => unsupported(format_args!("the argument {other}")),
            };
            arguments.iter().map(plain).collect()
        };
        let (name, arguments, alias, has_ordinality) = match factor {
            TableFactor::Table { name, args: Some(given), alias, with_ordinality, .. } => {
                (function_name(name)?, plain(&given.args)?, alias, with_ordinality)
            }
            TableFactor::Function { name, args, alias, with_ordinality, .. } => {
                (function_name(name)?, plain(args)?, alias, with_ordinality)
            }
            TableFactor::UNNEST { array_exprs, alias, with_ordinality, with_offset: false, .. } => {
                ("unnest".to_owned(), array_exprs.iter().collect(), alias, with_ordinality)
            }
            _ => return Ok(None),
        };
        Ok(Some(Self { name, arguments, alias: alias.as_ref(), has_ordinality: *has_ordinality }))
    }

    fn returns_records(&self) -> bool {
        RECORD_FUNCTIONS.contains(&&*self.name)
    }

    /// Returns whether an element that is a row stays one column. That is so if the alias of `unnest` names one column,
    /// as released queries over ksqlDB's `ARRAY<STRUCT>` do.
    fn keeps_rows_whole(&self) -> bool {
        self.name == "unnest"
            && self.alias.is_some_and(|alias| alias.columns.len() == 1 + usize::from(self.has_ordinality))
    }
}

/// Replaces the columns of arrays by their elements, with a row for each index of the longest. With `keeps_row`, an input
/// row without elements stays, with NULLs.
pub(super) fn unnested(plan: LogicalPlan, arrays: &[&PlanColumn], keeps_row: bool) -> Bound<LogicalPlan> {
    let columns = arrays.iter().map(|array| Column::new_unqualified(&array.id)).collect();
    let nulls = if keeps_row { NullHandling::PreserveAndExpandEmpty } else { NullHandling::Drop };
    let options = UnnestOptions::new().with_null_handling(nulls);
    Ok(LogicalPlanBuilder::from(plan).unnest_columns_with_options(columns, options)?.build()?)
}

impl<'a> Binder<'a> {
    /// Computes the arrays of some calls, and expands and numbers their elements.
    pub(super) fn expanded(
        &mut self,
        plan: LogicalPlan,
        calls: &[Deferred],
        keeps_row: bool,
    ) -> Bound<Elements> {
        let plan = extend(plan, calls.iter().map(Deferred::named).collect())?;
        let array = |call: &Deferred| Typed::new(call.column.expr(), array_of(call.column.kind.clone()));
        let ordinals =
            self.call(internal::ORDINALS, calls.iter().map(array).collect(), array_of(SqlType::Bigint))?;
        let ordinal = self.new_column("ORDINALITY", SqlType::Bigint);
        let plan = extend(plan, vec![ordinals.expr.alias(&ordinal.id)])?;
        let arrays: Vec<&PlanColumn> = calls.iter().map(|call| &call.column).chain([&ordinal]).collect();
        Ok(Elements { plan: unnested(plan, &arrays, keeps_row)?, ordinal })
    }

    /// Returns the array of the rows of a function, or of each argument of `unnest`.
    fn function_arrays(&mut self, function: &TableFunction<'a>) -> Bound<Vec<Typed>> {
        let name = function.name.as_str();
        let arguments = self.expressions(function.arguments.iter().copied())?;
        let mut array = |name: &str, arguments| match self.any_call(name, arguments)? {
            CallResult::Set(array) => Ok(array),
            CallResult::Value(value) => {
                self.call(internal::ARRAY, vec![value.clone()], array_of(value.settled_kind()))
            }
        };
        match name {
            "unnest" => arguments.into_iter().map(|argument| array(name, vec![argument])).collect(),
            "json_to_recordset" => Ok(vec![array("json_array_elements", arguments)?]),
            "jsonb_to_recordset" => Ok(vec![array("jsonb_array_elements", arguments)?]),
            _ if function.returns_records() && arguments.len() == 1 => {
                let kind = if name == "json_to_record" { SqlType::JSON } else { SqlType::JSONB };
                let object = self.coerce(arguments[0].clone(), &kind, name)?;
                Ok(vec![self.call(internal::ARRAY, vec![object], array_of(kind))?])
            }
            _ => Ok(vec![array(name, arguments)?]),
        }
    }

    /// Returns the members of a JSON object that the alias defines as columns.
    fn record_columns(&self, function: &TableFunction<'a>, mut object: Typed) -> Bound<Vec<FunctionColumn>> {
        if let Some(SqlType::Struct(_)) = object.kind {
            object = self.field_at(object, 0)?;
        }
        let definitions = function.alias.map_or(&[][..], |alias| &alias.columns);
        if definitions.is_empty() || definitions.iter().any(|column| column.data_type.is_none()) {
            return error(format!(
                "{} needs a column definition list, as in AS x(a int, b text)",
                function.name
            ));
        }
        let mut columns = Vec::new();
        for (name, data_type) in
            definitions.iter().filter_map(|column| Some((&column.name, column.data_type.as_ref()?)))
        {
            let read_as = match self.cast(Typed::untyped(None), data_type)?.settled_kind() {
                SqlType::JSON | SqlType::JSONB => SqlType::JSON,
                SqlType::Array(element) if matches!(*element, SqlType::JSON | SqlType::JSONB) => {
                    array_of(SqlType::JSON)
                }
                SqlType::Array(_) => array_of(SqlType::String),
                _ => SqlType::String,
            };
            let key = Typed::text(&super::scope::shown(&super::spelling::spelled(name)));
            let member = self.call(internal::MEMBER, vec![object.clone(), key], read_as)?;
            columns
                .push(FunctionColumn { name: name.value.clone(), value: self.assigned(member, data_type)? });
        }
        Ok(columns)
    }

    /// Returns the columns for one element: the fields of a row, or else the element under the name of its column.
    fn element_columns(
        &self,
        function: &TableFunction<'a>,
        element: &PlanColumn,
        name: &str,
    ) -> Bound<Vec<FunctionColumn>> {
        if function.returns_records() {
            return self.record_columns(function, element.typed());
        }
        if function.alias.is_some_and(|alias| alias.columns.iter().any(|column| column.data_type.is_some())) {
            return unsupported(format_args!("a column definition list for {}", function.name));
        }
        match &element.kind {
            SqlType::Struct(fields) if !function.keeps_rows_whole() => {
                let field = |position: usize| {
                    let value = self.field_at(element.typed(), position)?;
                    Ok(FunctionColumn { name: fields[position].name.to_string(), value })
                };
                (0..fields.len()).map(field).collect()
            }
            _ => Ok(vec![FunctionColumn { name: name.to_owned(), value: element.typed() }]),
        }
    }

    /// Appends the rows of a function to each row of `input`. Its arguments can read the columns of `visible`.
    pub(super) fn table_function(
        &mut self,
        input: Relation,
        function: &TableFunction<'a>,
        visible: &Scope,
        keeps_row: bool,
    ) -> Bound<Relation> {
        let arrays = self.in_scope(visible.clone(), |binder| {
            binder.in_scope(Scope::default(), |binder| binder.function_arrays(function))
        })?;
        let default_name = function.name.to_uppercase();
        let name =
            function.alias.filter(|_| arrays.len() == 1).map_or(&default_name, |alias| &alias.name.value);
        let mut calls = Vec::new();
        let mut results = Vec::new();
        for array in arrays {
            let Some(SqlType::Array(element)) = array.kind else {
                return unsupported(format_args!("{} in FROM", function.name));
            };
            let column = self.new_column(name, *element);
            results.extend(self.element_columns(function, &column, name)?);
            let of_input = &mut |part: &Expr| match part {
                Expr::OuterReferenceColumn(_, outer) if input.plan.schema().has_column(outer) => {
                    Some(Expr::Column(outer.clone()))
                }
                _ => None,
            };
            calls.push(Deferred { call: rewritten(array.expr, of_input)?, column });
        }
        let Elements { plan, ordinal } = self.expanded(input.plan, &calls, keeps_row)?;
        if function.has_ordinality {
            results.push(FunctionColumn { name: "ORDINALITY".to_owned(), value: ordinal.typed() });
        }
        let is_scalar = results.len() == 1 && !function.returns_records();
        let mut values = Vec::new();
        let mut columns = Vec::new();
        for FunctionColumn { name, value } in results {
            let column = self.new_column(&name, value.settled_kind());
            values.push(value.expr.alias(&column.id));
            columns.push(NamedColumn::new(&name, column));
        }
        let own = Scope::of(Range { is_scalar, ..range(&default_name, columns, function.alias)? });
        Ok(Relation {
            plan: extend(plan, values)?,
            scope: input.scope.joined(&own)?,
            order: input.order.nested(&input.scope, RowOrder::by_number(&ordinal, OrderUse::Result)),
        })
    }
}
