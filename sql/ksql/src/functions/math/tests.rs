//! Tests of the mathematical functions.

use super::super::testing::{check, evaluate};

#[test]
fn functions_of_angles_and_powers_take_any_number() {
    check(&[
        ("ROUND(ACOS(0.43E0), 13)", "1.1263035498591E0"),
        ("ROUND(ASIN(1), 13)", "1.5707963267949E0"),
        ("ROUND(ATAN(-6L), 13)", "-1.4056476493803E0"),
        ("ROUND(ATAN2(1.1, 0.24), 10)", "1.3559809264E0"),
        ("CBRT(-27)", "-3E0"),
        ("COS(0)", "1E0"),
        ("COSH(0)", "1E0"),
        ("ROUND(COT(1.5), 10)", "7.09148443E-2"),
        ("DEGREES(PI())", "1.8E2"),
        ("EXP(0L)", "1E0"),
        ("LN(1)", "0E0"),
        ("LN(0)", "-inf"),
        ("LOG(1)", "0E0"),
        ("ROUND(LOG(2, 8), 10)", "3E0"),
        ("LOG(1, 8)", "NaN"),
        ("POWER(2, 10)", "1.024E3"),
        ("ROUND(RADIANS(180), 13)", "3.1415926535898E0"),
        ("SIN(0)", "0E0"),
        ("SINH(0)", "0E0"),
        ("SQRT(2.25)", "1.5E0"),
        ("TAN(0)", "0E0"),
        ("TANH(0)", "0E0"),
        ("SIN(CAST(NULL AS DOUBLE))", "NULL"),
    ]);
}

#[test]
fn rounding_keeps_types_and_rounds_ties_up() {
    check(&[
        ("ABS(-5)", "5"),
        ("ABS(-5L)", "5L"),
        ("ABS(-1.50)", "1.50"),
        ("ABS(-1.5E0)", "1.5E0"),
        ("CEIL(-1.5E0)", "-1E0"),
        ("CEIL(1.10)", "2.00"),
        ("FLOOR(7)", "7"),
        ("FLOOR(-1.10)", "-2.00"),
        ("SIGN(-5.5)", "-1"),
        ("SIGN(0)", "0"),
        ("ROUND(1.5E0)", "2L"),
        ("ROUND(-1.5E0)", "-1L"),
        ("ROUND(-1.7E0)", "-2L"),
        ("ROUND(7)", "7L"),
        ("ROUND(1.005E0, 2)", "1.01E0"),
        ("ROUND(-12345.678E0, -2)", "-1.23E4"),
        ("ROUND(1E300, 2)", "1E300"),
        ("ROUND(1.5E40, -40)", "2E40"),
        ("ROUND(1.5E40, -50)", "0E0"),
        ("ROUND(1.234E-50, 52)", "1.23E-50"),
        ("ROUND(-1.234E-50, 2)", "0E0"),
        ("TRUNC(1.55E40, -40)", "1E40"),
        ("ROUND(-1.5)", "-1"),
        ("ROUND(12.345, 2)", "12.350"),
        ("ROUND(12.345, 10)", "12.345"),
        ("ROUND(12.345, -1)", "10.000"),
        ("TRUNC(-1.7E0)", "-1L"),
        ("TRUNC(1.567E0, 2)", "1.56E0"),
        ("TRUNC(-1.7)", "-1"),
        ("TRUNC(1.567, 1)", "1.500"),
        ("ROUND(CAST(NULL AS DOUBLE), 1)", "NULL"),
    ]);
}

#[test]
fn greatest_and_least_ignore_nulls() {
    check(&[
        ("GREATEST(1, 3, 2)", "3"),
        ("LEAST('b', NULL, 'a')", "'a'"),
        ("GREATEST(1.5, 2.25)", "2.25"),
        ("GREATEST(CAST(1 AS DATE), CAST(2 AS DATE))", "2"),
        ("LEAST(CAST(NULL AS DOUBLE), CAST(NULL AS DOUBLE))", "NULL"),
        ("LEAST(X'02', X'01')", "X'01'"),
        (
            "GREATEST(1, 2L)",
            "error: Function 'greatest' cannot be resolved due to ambiguous method parameters (INTEGER, BIGINT).",
        ),
        ("GREATEST()", "error: Function 'greatest' does not accept parameters ()."),
    ]);
}

#[test]
fn random_numbers_are_below_one() {
    let number: f64 = evaluate("RANDOM()").parse().unwrap();
    assert!((0.0..1.0).contains(&number));
}
