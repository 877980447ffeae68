//! Tests of the array functions.

use crate::functions::testing::check;

#[test]
fn functions_of_arrays_return_what_ksqldb_returns() {
    check(&[
        ("ARRAY_CONCAT(ARRAY[1, 2], ARRAY[2, NULL])", "ARRAY[1, 2, 2, NULL]"),
        ("ARRAY_CONCAT(ARRAY[1], NULL)", "ARRAY[1]"),
        ("ARRAY_CONTAINS(ARRAY[1, NULL], NULL)", "TRUE"),
        ("ARRAY_CONTAINS(ARRAY['a', 'b'], 'c')", "FALSE"),
        ("ARRAY_CONTAINS(NULL, 1)", "FALSE"),
        ("ARRAY_DISTINCT(ARRAY[2, NULL, 1, 2, NULL])", "ARRAY[2, NULL, 1]"),
        ("ARRAY_EXCEPT(ARRAY[3, 1, 3, 2], ARRAY[2])", "ARRAY[3, 1]"),
        ("ARRAY_EXCEPT(ARRAY[1], NULL)", "NULL"),
        ("ARRAY_INTERSECT(ARRAY[3, 1, 3, 2], ARRAY[2, 3])", "ARRAY[3, 2]"),
        ("ARRAY_JOIN(ARRAY[1.50, NULL])", "'1.50,null'"),
        ("ARRAY_JOIN(ARRAY[TRUE, FALSE], ' or ')", "'true or false'"),
        ("ARRAY_JOIN(ARRAY['a', 'b'], NULL)", "'ab'"),
        (
            "ARRAY_JOIN(ARRAY[ARRAY[1]])",
            "error: ARRAY_JOIN accepts only arrays of numbers, strings or booleans",
        ),
        ("ARRAY_LENGTH(ARRAY[1, NULL])", "2"),
        ("ARRAY_MAX(ARRAY[NULL, 1.5E0, 2E0])", "2E0"),
        ("ARRAY_MAX(ARRAY[CAST(NULL AS INTEGER)])", "NULL"),
        ("ARRAY_MIN(ARRAY['b', 'a', NULL])", "'a'"),
        ("ARRAY_REMOVE(ARRAY[1, NULL, 2, 1], 1)", "ARRAY[NULL, 2]"),
        ("ARRAY_REMOVE(ARRAY[1, NULL], NULL)", "ARRAY[1]"),
        ("ARRAY_REMOVE(NULL, 1)", "NULL"),
        ("ARRAY_SORT(ARRAY[2, NULL, 1])", "ARRAY[1, 2, NULL]"),
        ("ARRAY_SORT(ARRAY[2, NULL, 3], 'desc')", "ARRAY[3, 2, NULL]"),
        ("ARRAY_SORT(ARRAY[2, 1], 'up')", "NULL"),
        ("ARRAY_UNION(ARRAY[2, 1], ARRAY[1, 3])", "ARRAY[2, 1, 3]"),
        ("GENERATE_SERIES(4, 2)", "ARRAY[4, 3, 2]"),
        ("GENERATE_SERIES(1L, 6L, 2)", "ARRAY[1L, 3L, 5L]"),
        ("GENERATE_SERIES(1, 1)", "ARRAY[1]"),
        ("GENERATE_SERIES(1, 3, -1)", "error: GENERATE_SERIES step has wrong sign"),
        ("GENERATE_SERIES(1, 3, 0)", "error: GENERATE_SERIES step cannot be zero"),
        ("SLICE(ARRAY['a', 'b', 'c'], 2, 3)", "ARRAY['b', 'c']"),
        ("SLICE(ARRAY['a', 'b', 'c'], NULL, 1)", "ARRAY['a']"),
        ("SLICE(ARRAY['a', 'b', 'c'], 0, 1)", "NULL"),
        ("SLICE(ARRAY['a', 'b', 'c'], 2, 4)", "NULL"),
    ]);
}
