//! Compares evaluation on rows with DataFusion's evaluation of the whole expression, one row at a time.

use datafusion::arrow::datatypes::DataType;
use datafusion::datasource::empty::EmptyTable;
use datafusion::logical_expr::LogicalPlan;
use datafusion::optimizer::AnalyzerRule;
use datafusion::optimizer::analyzer::type_coercion::TypeCoercion;
use datafusion::prelude::SessionContext;
use futures_util::FutureExt;
use proptest::prelude::*;
use proptest::sample::select;
use tidemill_sql_ksql::catalog::Catalog;
use tidemill_sql_standard::{QuerySettings, StandardQuery, UserFunctions, plan_query};

use super::*;
use crate::plan::ViewPlan;

const KINDS: [SqlType; 3] = [SqlType::Integer, SqlType::Decimal { precision: 5, scale: 2 }, SqlType::String];

struct PlannedExpression {
    functions: Functions,
    expression: Expr,
    schema: DFSchema,
    kind: SqlType,
}

impl PlannedExpression {
    /// Plans an expression over the columns `0`, `1` and `2`, which have the types `KINDS`.
    fn of(text: &str) -> Result<Self> {
        let functions = Functions::new(&UserFunctions::default(), ViewPlan::VERSION, Arc::default())?;
        let context = SessionContext::new_with_state(functions.state.clone());
        let field = |(position, kind): (usize, _)| Field::new(position.to_string(), arrow_type(kind), true);
        let fields: Vec<Field> = KINDS.iter().enumerate().map(field).collect();
        context.register_table("\"T\"", Arc::new(EmptyTable::new(Arc::new(Schema::new(fields)))))?;
        let query =
            StandardQuery::read(&format!("SELECT {text} AS x FROM t;"), QuerySettings::default()).unwrap();
        let plan = plan_query(&context, query, &Catalog::default(), &functions.resources, None)
            .now_or_never()
            .unwrap()?
            .into_plan()?;
        let plan = TypeCoercion::new().analyze(plan, functions.state.config_options())?;
        let LogicalPlan::Projection(projection) = plan else { panic!("expected a projection") };
        let expression = projection.expr[0].clone().unalias();
        let schema = DFSchema::clone(projection.input.schema());
        let kind = sql_type(&expression.get_type(&schema)?).unwrap();
        Ok(Self { functions, expression, schema, kind })
    }

    fn compiled(&self) -> RowExpression {
        RowCompiler { functions: &self.functions, schema: &self.schema }
            .compile(&self.expression, &self.kind)
            .unwrap()
    }

    fn evaluate_in_datafusion(&self, row: &[Value]) -> Result<Value> {
        let arrays = row.iter().zip(&KINDS).map(|(value, kind)| array(&[value], kind).unwrap()).collect();
        let batch = RecordBatch::try_new(Arc::clone(self.schema.inner()), arrays)?;
        let physical = self.functions.physical(&self.expression, &self.schema)?;
        Ok(values_as(&physical.evaluate(&batch)?.into_array(1)?, &self.kind)?.remove(0))
    }
}

fn rows() -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for integer in [Value::Null, Value::Integer(0), Value::Integer(3), Value::Integer(i32::MAX)] {
        for decimal in
            [Value::Null, Value::Decimal("0.00".parse().unwrap()), Value::Decimal("-1.5".parse().unwrap())]
        {
            for text in [Value::Null, Value::text("7")] {
                rows.push(vec![integer.clone(), decimal.clone(), text]);
            }
        }
    }
    rows
}

fn number() -> impl Strategy<Value = String> {
    let leaf = select(vec!["`0`", "`1`", "LEN(`2`)", "octet_length(`2`)", "0", "2"]).prop_map(str::to_owned);
    let forms = vec![
        "({a} + {b})",
        "({a} / {b})",
        "(- {a})",
        "ROUND({a} * 1.25, 1)",
        "signum({a})",
        "CAST({a} AS INT)",
        "TRY_CAST({a} AS SMALLINT)",
        "ARRAY[{a}, {a}][1]",
        "CASE WHEN {a} > 0 THEN {b} ELSE {c} END",
        "CASE WHEN {a} <> 0 AND 6 / {a} > {b} THEN {c} END",
        "CASE WHEN {a} = 0 OR 6 / {b} > 1 THEN 1 WHEN NOT ({c} > 1 AND {a} + 1 > 1) THEN {b} END",
        "CASE {a} WHEN 0 THEN {b} ELSE 6 / {c} END",
    ];
    leaf.prop_recursive(3, 12, 3, move |operand| {
        (select(forms.clone()), operand.clone(), operand.clone(), operand)
            .prop_map(|(form, a, b, c)| form.replace("{a}", &a).replace("{b}", &b).replace("{c}", &c))
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn results_equal_those_of_datafusion(text in number()) {
        let planned = PlannedExpression::of(&text);
        prop_assume!(planned.is_ok());
        let planned = planned.unwrap();
        let compiled = planned.compiled();
        let mut valid_rows = Vec::new();
        let mut expected_values = Vec::new();
        for row in rows() {
            let expected = planned.evaluate_in_datafusion(&row).ok();
            let actual = compiled.evaluate(&[&row]).ok().map(|mut values| values.remove(0));
            prop_assert_eq!(format!("{actual:?}"), format!("{expected:?}"), "{:?}", row);
            if let Some(expected) = expected {
                valid_rows.push(row);
                expected_values.push(expected);
            }
        }
        // A batch may fail where its single rows do not. The evaluator then takes them one at a time.
        if let Ok(values) = compiled.evaluate(&valid_rows.iter().map(Vec::as_slice).collect::<Vec<_>>()) {
            prop_assert_eq!(format!("{values:?}"), format!("{expected_values:?}"));
        }
    }
}

#[test]
fn a_guarded_division_reports_no_failure() {
    let rows = rows();
    let rows: Vec<&[Value]> = rows.iter().map(Vec::as_slice).filter(|row| !row[0].is_null()).collect();
    for (text, fails) in [
        ("`0` <> 0 AND 6 / `0` > 1", false),
        ("`0` = 0 OR 6 / `0` > 1", false),
        ("CASE WHEN `0` <> 0 THEN 6 / `0` END", false),
        ("CASE `0` WHEN 0 THEN 0 ELSE 6 / `0` END", false),
        ("6 / `0` > 1", true),
    ] {
        let planned = PlannedExpression::of(text).unwrap();
        assert_eq!(planned.compiled().evaluate(&rows).unwrap().len(), rows.len());
        assert_eq!(!planned.functions.tally().warnings().is_empty(), fails, "{text}");
    }
}

#[test]
fn only_the_inputs_of_datafusions_operations_are_converted() {
    let operation = |text| PlannedExpression::of(text).unwrap().compiled().operation;
    let RowOperation::Template { arguments, .. } = operation("ROUND(`1`, 1)") else {
        panic!("expected a template")
    };
    assert!(matches!(arguments[..], [RowExpression { operation: RowOperation::Column(1), .. }]));
    let RowOperation::Vectorized { schema, inputs, .. } = operation("LEN(`2`) > 1") else {
        panic!("expected a batch")
    };
    assert_eq!(*schema.field(0).data_type(), DataType::Int32);
    assert!(matches!(inputs[..], [RowExpression { operation: RowOperation::Template { .. }, .. }]));
}
