//! Functions that decode numbers from bytes, such as `INT_FROM_BYTES`.

use tidemill_sql_core::value::Value;

use super::overload::{bytes, failure, mismatch, string};
use super::signature::{EvaluationError, Function, Outcome, Overload, Parameter, ParameterKind};

const BYTES: &[Parameter] = &[bytes("value")];
const BYTES_AND_ORDER: &[Parameter] = &[bytes("value"), string("byteOrder")];

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "BIGINT_FROM_BYTES",
        description: "Decodes a BIGINT from 8 bytes. The byte order is BIG_ENDIAN (the default) or \
                      LITTLE_ENDIAN.",
        overloads: &of(ParameterKind::Bigint, |values| {
            read(values, |bytes| Value::Bigint(i64::from_be_bytes(bytes)))
        }),
    },
    Function {
        name: "DOUBLE_FROM_BYTES",
        description: "Decodes a DOUBLE from 8 bytes. The byte order is BIG_ENDIAN (the default) or \
                      LITTLE_ENDIAN.",
        overloads: &of(ParameterKind::Double, |values| {
            read(values, |bytes| Value::Double(f64::from_be_bytes(bytes)))
        }),
    },
    Function {
        name: "INT_FROM_BYTES",
        description: "Decodes an INT from 4 bytes. The byte order is BIG_ENDIAN (the default) or \
                      LITTLE_ENDIAN.",
        overloads: &of(ParameterKind::Integer, |values| {
            read(values, |bytes| Value::Integer(i32::from_be_bytes(bytes)))
        }),
    },
];

const fn of(returned: ParameterKind, body: fn(&[Value]) -> Outcome) -> [Overload; 2] {
    [Overload::strict(BYTES, returned, body), Overload::strict(BYTES_AND_ORDER, returned, body)]
}

fn read<const SIZE: usize>(values: &[Value], number: fn([u8; SIZE]) -> Value) -> Outcome {
    let (bytes, reversed) = match values {
        [Value::Bytes(bytes)] => (bytes, false),
        [Value::Bytes(bytes), Value::String(order)] => (bytes, is_little_endian(order)?),
        _ => return mismatch(values),
    };
    let Ok(mut bytes) = <[u8; SIZE]>::try_from(&**bytes) else {
        return failure(format!("Number of bytes must be equal to {SIZE}, but found {}", bytes.len()));
    };
    if reversed {
        bytes.reverse();
    }
    Ok(number(bytes))
}

pub(super) fn is_little_endian(order: &str) -> Result<bool, EvaluationError> {
    match order.to_ascii_uppercase().as_str() {
        "BIG_ENDIAN" => Ok(false),
        "LITTLE_ENDIAN" => Ok(true),
        _ => Err(EvaluationError(format!(
            "Byte order must be BIG_ENDIAN or LITTLE_ENDIAN. Unknown byte order '{order}'."
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::check;

    #[test]
    fn numbers_are_read_from_bytes() {
        check(&[
            ("INT_FROM_BYTES(X'000007E5')", "2021"),
            ("INT_FROM_BYTES(X'E5070000', 'little_endian')", "2021"),
            ("BIGINT_FROM_BYTES(X'FFFFFFFFFFFFFFFE')", "-2L"),
            ("DOUBLE_FROM_BYTES(X'3FF8000000000000')", "1.5E0"),
            ("INT_FROM_BYTES(X'01')", "error: Number of bytes must be equal to 4, but found 1"),
            (
                "INT_FROM_BYTES(X'00000001', 'ANY')",
                "error: Byte order must be BIG_ENDIAN or LITTLE_ENDIAN. Unknown byte order 'ANY'.",
            ),
            ("INT_FROM_BYTES(CAST(NULL AS BYTES))", "NULL"),
        ]);
    }
}
