//! Tests of the map functions.

use crate::functions::testing::check;

#[test]
fn functions_of_maps_return_what_ksqldb_returns() {
    check(&[
        ("AS_MAP(ARRAY['a', 'b', 'a'], ARRAY[1, 2])", "MAP('a' := NULL, 'b' := 2)"),
        ("AS_MAP(NULL, ARRAY[1])", "NULL"),
        ("ENTRIES(MAP('b' := 1, 'a' := 2), FALSE)", "ARRAY[STRUCT('b', 1), STRUCT('a', 2)]"),
        ("ENTRIES(MAP('b' := 'x', 'a' := 'y'), TRUE)", "ARRAY[STRUCT('a', 'y'), STRUCT('b', 'x')]"),
        ("MAP_KEYS(MAP('b' := 1, 'a' := NULL))", "ARRAY['b', 'a']"),
        ("MAP_KEYS(CAST(NULL AS STRING))", "error: Function 'map_keys' does not accept parameters (STRING)."),
        (
            "MAP_UNION(MAP('a' := 1, 'b' := 2), MAP('c' := 3, 'b' := NULL))",
            "MAP('a' := 1, 'b' := NULL, 'c' := 3)",
        ),
        ("MAP_UNION(NULL, MAP('b' := 2))", "MAP('b' := 2)"),
        ("MAP_VALUES(MAP('b' := 1, 'a' := NULL))", "ARRAY[1, NULL]"),
    ]);
}
