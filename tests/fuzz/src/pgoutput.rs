//! Seeds for the decoder of Postgres's logical replication messages and column values.

/// Values in Postgres's text format.
const VALUES: [&str; 24] = [
    "t",
    "-1234.50",
    "NaN",
    "-$1,234.56",
    "0110",
    "\\x00ff",
    "2024-02-29",
    "0044-03-15 BC",
    "23:59:59.999999",
    "12:00:00+05:30",
    "2024-02-29 12:00:00.5",
    "2024-02-29 12:00:00.123456-08",
    "-infinity",
    "1 year 2 mons -3 days 04:05:06.7",
    "P1Y2M-3DT4H5M6.7S",
    r#""a"=>"b\"", "c"=>NULL"#,
    "[1.5,-2e3]",
    "{1:0.5,7:2}/9",
    "(1,2.5)",
    "{1,-1,0}",
    "[(0,0),(1,1)]",
    "<(0,0),2>",
    "0101000020E6100000000000000000F03F0000000000000040",
    r#"[0:1]={{"a,\\b",NULL},{1,""}}"#,
];

/// Generates every message type, and an insert of each value for each column type.
///
/// The last two bytes of a relation id select the representation and the type; see `check_pgoutput`.
pub fn seeds() -> Vec<Vec<u8>> {
    let id = &16_384_u32.to_be_bytes()[..];
    let mut seeds = vec![
        [b"R", id, b"public\0parcels\0d\0\x01\x01id\0", &23_u32.to_be_bytes(), &[0xff; 4]].concat(),
        [b"U", id, b"N", &row("1")].concat(),
        [b"U", id, b"K", &row("1"), b"N", &row("2")].concat(),
        [b"D", id, b"O", &row("1")].concat(),
        [b"T\0\0\0\x02\0", id, id].concat(),
        [b"O", id, id, b"origin\0"].concat(),
        [b"Y", id, b"public\0mood\0"].concat(),
    ];
    for representation in 0..7 {
        for column_type in 0..32 {
            let id = &[0, 0, representation, column_type][..];
            seeds.extend(VALUES.map(|value| [b"I", id, b"N", &row(value)].concat()));
        }
    }
    seeds
}

/// Encodes a row of a null, an unchanged TOAST value and `text`.
fn row(text: &str) -> Vec<u8> {
    let length = u32::try_from(text.len()).expect("the values are short");
    [b"\0\x03nut", &length.to_be_bytes()[..], text.as_bytes()].concat()
}
