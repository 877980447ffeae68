//! Seeds for the formats of `COPY`, the files of `tidemill load` and the messages of the Postgres protocol.

const FILES: [&[u8]; 8] = [
    b"id,name,day\n1,\"a \"\"b\"\"\r\nc\",2024-02-29\n2,NA,13/01/2024 8:00 PM\n",
    b"sep=;\nTitle;;\n\na;b;c\n1,5;1.234;true\nTotal;;\n",
    b"1\t\\N\t\\x41\\101\\n\n\\.\n",
    b"a, b\n-1e5, \"2024-01-01T00:00:00.123456789+05:30\"\n",
    b"{\"a\":1,\"b\":[null],\"c\":\"\\u00e9\"}\n\n{\"A\":\"5 Mar 2024\"}\n",
    b"\xff\xfea\0,\0b\0\n\x001\0,\x002\0",
    b"name\nJos\xe9\n",
    b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0\0\x02\0\0\0\x01a\xff\xff\xff\xff\xff\xff",
];

const STATEMENTS: [&str; 8] = [
    "SELECT $1, \"a\" FROM db.public.t WHERE b = E'\\''; -- c",
    "BEGIN ISOLATION LEVEL SERIALIZABLE, READ ONLY",
    "SET LOCAL TIME ZONE 'Asia/Tokyo'",
    "SET search_path TO a, \"b\"",
    "DECLARE c BINARY NO SCROLL CURSOR WITH HOLD FOR SELECT 1",
    "FETCH FORWARD 5 FROM c",
    "COPY t (a, b) FROM STDIN WITH (FORMAT csv, HEADER match, NULL 'NA')",
    "COPY (SELECT 1) TO STDOUT CSV HEADER DELIMITER ';'",
];

/// Returns small files in the ways that programs write them.
pub fn file_seeds() -> Vec<Vec<u8>> {
    FILES.map(<[u8]>::to_vec).into()
}

/// Generates messages, each as its tag and its body.
pub fn message_seeds() -> Vec<Vec<u8>> {
    let queries = STATEMENTS.map(|text| format!("Q{text}\0").into_bytes());
    let others: [&[u8]; 6] = [
        b"Ps\0SELECT $1\0\0\x01\0\0\0\x17",
        b"Bp\0s\0\0\x01\0\x01\0\x02\0\0\0\x04\0\0\0\x07\xff\xff\xff\xff\0\0",
        b"B\0\0\0\x01\0\x01\0\x01\0\0\0\x1c\0\0\0\x01\0\0\0\0\0\0\0\x17\0\0\0\x01\0\0\0\x01\0\0\0\x04\0\0\0\x07\0\0",
        b"B\0\0\0\x01\0\x01\0\x01\0\0\0\x0c\0\x02\0\0\0\0\0\x02\0\x01\x13\x88\0\0",
        b"DSs\0",
        b"Ep\0\0\0\0\x05",
    ];
    queries.into_iter().chain(others.map(<[u8]>::to_vec)).collect()
}
