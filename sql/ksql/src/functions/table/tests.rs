//! Tests of the table functions.

use crate::functions::testing::check;

#[test]
fn table_functions_make_the_rows_that_ksqldb_makes() {
    check(&[
        ("EXPLODE(ARRAY[1, NULL])", "ARRAY[1, NULL]"),
        ("EXPLODE(ARRAY_SORT(ARRAY[1], 'up'))", "ARRAY[]"),
        (
            "CUBE_EXPLODE(ARRAY['a', 'b'])",
            "ARRAY[ARRAY[NULL, NULL], ARRAY[NULL, 'b'], ARRAY['a', NULL], ARRAY['a', 'b']]",
        ),
        ("CUBE_EXPLODE(ARRAY[1, NULL])", "ARRAY[ARRAY[NULL, NULL], ARRAY[1, NULL]]"),
        ("CUBE_EXPLODE(GENERATE_SERIES(1, 21))", "error: cube_explode: too many columns (21); max is 20"),
    ]);
}
