//! Seeds for the decoder of the SQL engine's `JSON` format.

/// Spellings of the columns of `check_json_row`, and a name that matches no column.
const NAMES: [&str; 15] =
    ["B", "i", "L", "d", "M", "s", "S", "y", "T", "e", "Z", "a", "P", "\\u0072", "other"];
const VALUES: [&str; 16] = [
    "null",
    "true",
    "17",
    "-9223372036854775808",
    "-1.25e+2",
    "0.30000000000000004",
    r#""-12.50""#,
    r#""NaN""#,
    r#""AQID""#,
    r#""a\"\n\u00e9\ud83d\ude00ž""#,
    r#""2024-02-29""#,
    r#""23:59:59.5""#,
    r#""2024-02-29T12:00:00.123+01:00""#,
    "[1, null, 2.5]",
    r#"{"k": [1.5], "k": []}"#,
    r#"{"i": 1, "é": {"x": [false, "y"]}}"#,
];

/// Generates an object for each pair of a column and a value.
pub fn seeds() -> Vec<Vec<u8>> {
    let objects =
        NAMES.iter().flat_map(|name| VALUES.map(|value| format!(r#"{{"{name}":{value}, "I": 1}}"#)));
    objects.chain(["\u{feff} null".to_owned()]).map(String::into_bytes).collect()
}
