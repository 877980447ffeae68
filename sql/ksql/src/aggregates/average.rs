//! `AVG`, `STDDEV_SAMP`, `STDDEV_SAMPLE` and `CORRELATION`. Their states are structs of doubles.

use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::Value;

use super::decimal_average;
use super::signature::{
    Aggregate, AggregateFunction, BIGINT, DECIMAL, DOUBLE, INTEGER, Undo, UpdateResult, each,
};
use crate::functions::Outcome;

pub(super) const AVG: AggregateFunction = AggregateFunction {
    name: "AVG",
    description: "Returns the average of a column, or 0 if it has no non-null values. For decimals, the scale of the result is larger by four, and the result is null if there are no values",
    overloads: &each([&[INTEGER], &[BIGINT], &[DOUBLE], &[DECIMAL]], 0, |columns, constants, properties| {
        match columns[0] {
            SqlType::Decimal { .. } => decimal_average::MAKE(columns, constants, properties),
            _ => Ok(Box::new(Statistic { sums_integers: columns[0] != SqlType::Double, ..AVERAGE })),
        }
    }),
};

pub(super) const STDDEV_SAMP: AggregateFunction = AggregateFunction {
    name: "STDDEV_SAMP",
    description: "Returns the sample variance of a column, which is the square of its standard deviation",
    overloads: &each([&[INTEGER], &[BIGINT], &[DOUBLE]], 0, |_, _, _| Ok(Box::new(VARIANCE))),
};

pub(super) const STDDEV_SAMPLE: AggregateFunction = AggregateFunction {
    name: "STDDEV_SAMPLE",
    description: "Returns the sample standard deviation of a column",
    overloads: &each([&[INTEGER], &[BIGINT], &[DOUBLE]], 0, |_, _, _| Ok(Box::new(DEVIATION))),
};

pub(super) const CORRELATION: AggregateFunction = AggregateFunction {
    name: "CORRELATION",
    description: "Returns the Pearson correlation coefficient of two columns",
    overloads: &each([&[INTEGER, INTEGER], &[BIGINT, BIGINT], &[DOUBLE, DOUBLE]], 0, |_, _, _| {
        Ok(Box::new(PEARSON))
    }),
};

/// The maximum number of fields in a state.
const WIDTH: usize = 6;

type Numbers = [f64; WIDTH];

struct Statistic {
    fields: &'static [&'static str],
    /// Updates the state with the values of a row: adds them if `sign` is 1, and retracts them if it is -1.
    change: fn(&mut Numbers, x: f64, y: f64, sign: f64),
    merge: fn(&mut Numbers, &Numbers),
    result: fn(&Numbers) -> f64,
    /// Whether the fields are sums of integers, which are exact up to 2^53.
    sums_integers: bool,
}

const AVERAGE: Statistic = Statistic {
    fields: &["SUM", "COUNT"],
    change: |[sum, count, ..], x, _, sign| {
        *sum += sign * x;
        *count += sign;
    },
    merge: add_all,
    result: |&[sum, count, ..]| if count == 0.0 { 0.0 } else { sum / count },
    sums_integers: false,
};

/// `M2` is the sum of squared deviations from the mean (Welford's algorithm).
const VARIANCE: Statistic = Statistic {
    fields: &["SUM", "COUNT", "M2"],
    change: |[sum, count, m2, ..], x, _, sign| {
        let distance = x * *count - *sum;
        let both_counts = *count * (*count + sign);
        if both_counts > 0.0 {
            *m2 += sign * distance * distance / both_counts;
        }
        *sum += sign * x;
        *count += sign;
    },
    merge: |left, right| {
        let [(left_sum, left_count), (right_sum, right_count)] = [(left[0], left[1]), (right[0], right[1])];
        add_all(left, right);
        if left_count > 0.0 && right_count > 0.0 {
            let distance = left_sum / left_count - right_sum / right_count;
            left[2] += left_count * right_count * distance * distance / (left_count + right_count);
        }
    },
    result: |&[_, count, m2, ..]| if count < 2.0 { 0.0 } else { m2 / (count - 1.0) },
    sums_integers: false,
};

const DEVIATION: Statistic = Statistic { result: |state| (VARIANCE.result)(state).sqrt(), ..VARIANCE };

const PEARSON: Statistic = Statistic {
    fields: &["X_SUM", "Y_SUM", "X_SQUARED_SUM", "Y_SQUARED_SUM", "XY_SUM", "COUNT"],
    change: |state, x, y, sign| {
        for (sum, change) in state.iter_mut().zip([x, y, x * x, y * y, x * y, 1.0]) {
            *sum += sign * change;
        }
    },
    merge: add_all,
    result: |&[x, y, xx, yy, xy, count]| {
        (count * xy - x * y) / ((count * xx - x * x) * (count * yy - y * y)).sqrt()
    },
    sums_integers: false,
};

fn add_all(left: &mut Numbers, right: &Numbers) {
    left.iter_mut().zip(right).for_each(|(left, right)| *left += right);
}

/// Reads the fields of a state. Missing fields are 0.
fn numbers(state: &Value) -> Numbers {
    let mut numbers = [0.0; WIDTH];
    for (number, field) in numbers.iter_mut().zip(state.elements()) {
        *number = field.as_double().unwrap_or(0.0);
    }
    numbers
}

impl Statistic {
    fn row(&self, state: &mut Value, columns: &[Value], sign: f64) {
        let (Some(x), Some(y)) = (columns[0].as_double(), columns[columns.len() - 1].as_double()) else {
            return;
        };
        let mut numbers = numbers(state);
        (self.change)(&mut numbers, x, y, sign);
        write(state, &numbers);
    }
}

fn write(state: &mut Value, numbers: &Numbers) {
    for (field, number) in state.fields_mut().iter_mut().zip(numbers) {
        *field = Value::Double(*number);
    }
}

impl Aggregate for Statistic {
    fn state_type(&self) -> SqlType {
        let field = |name: &&str| StructField { name: (*name).into(), kind: SqlType::Double };
        SqlType::Struct(self.fields.iter().map(field).collect())
    }

    fn result_type(&self) -> SqlType {
        SqlType::Double
    }

    fn initial(&self) -> Value {
        Value::structure(vec![Value::Double(0.0); self.fields.len()])
    }

    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        self.row(state, columns, 1.0);
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        Some(self)
    }

    fn merge(&self, mut left: Value, right: Value) -> Outcome {
        let mut merged = numbers(&left);
        (self.merge)(&mut merged, &numbers(&right));
        write(&mut left, &merged);
        Ok(left)
    }

    fn merges_exactly(&self) -> bool {
        self.sums_integers
    }

    fn result(&self, state: &Value) -> Outcome {
        Ok(Value::Double((self.result)(&numbers(state))))
    }
}

impl Undo for Statistic {
    fn undo(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        self.row(state, columns, -1.0);
        Ok(())
    }
}
