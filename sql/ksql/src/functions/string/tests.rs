//! Tests of the string functions.

use tidemill_sql_core::value::Value;

use super::super::testing::{check, evaluate};
use super::split::{part, split};

#[test]
fn strings_and_bytes_are_concatenated_and_padded() {
    check(&[
        ("CONCAT('a', NULL, 'b')", "'ab'"),
        ("CONCAT(X'01', NULL, X'02')", "X'0102'"),
        ("CONCAT(CAST(NULL AS STRING))", "''"),
        ("CONCAT_WS(', ', 'a', NULL, 'b')", "'a, b'"),
        ("CONCAT_WS(X'00', X'01', X'02')", "X'010002'"),
        ("CONCAT_WS(CAST(NULL AS STRING), 'a')", "NULL"),
        ("CONCAT_WS('a')", "error: Function Concat_WS expects at least two input arguments."),
        ("LPAD('7', 4, 'ab')", "'aba7'"),
        ("LPAD('seven', 2, '0')", "'se'"),
        ("RPAD('7', 4, 'ab')", "'7aba'"),
        ("RPAD(X'07', 3, X'00')", "X'070000'"),
        ("LPAD('7', 3, '')", "NULL"),
        ("LPAD('7', -1, '0')", "NULL"),
    ]);
}

#[test]
fn positions_count_from_one_and_from_the_end() {
    check(&[
        ("SUBSTRING('stream', 3)", "'ream'"),
        ("SUBSTRING('stream', -3, 2)", "'ea'"),
        ("SUBSTRING('stream', 0, 2)", "'st'"),
        ("SUBSTRING('stream', 7, 2)", "''"),
        ("SUBSTRING('stream', 2, -1)", "''"),
        ("SUBSTRING('größe', 3, 2)", "'öß'"),
        ("SUBSTRING(X'010203', 2, 1)", "X'02'"),
        ("SUBSTRING('stream', CAST(NULL AS INTEGER))", "NULL"),
        ("LEN('größe')", "5"),
        ("LEN('😀')", "2"),
        ("LEN(X'0102')", "2"),
        ("INSTR('corporate floor', 'or')", "2"),
        ("INSTR('corporate floor', 'or', 3)", "5"),
        ("INSTR('corporate floor', 'or', 3, 2)", "14"),
        ("INSTR('corporate floor', 'or', -3, 2)", "2"),
        ("INSTR('corporate floor', 'or', 16)", "0"),
        ("INSTR('corporate floor', 'air')", "0"),
        ("INSTR(NULL, 'or')", "0"),
        ("ELT(2, 'a', 'b')", "'b'"),
        ("ELT(3, 'a', 'b')", "NULL"),
        ("FIELD('b', 'a', 'b')", "2"),
        ("FIELD('c', 'a', 'b')", "0"),
        ("FIELD(NULL, 'a', NULL)", "0"),
    ]);
}

#[test]
fn characters_are_converted_and_masked() {
    check(&[
        ("CHR(75)", "'K'"),
        ("CHR('\\u004b')", "'K'"),
        ("CHR('\\ud83d\\ude00')", "'😀'"),
        ("CHR('75')", "NULL"),
        ("CHR(-1)", "NULL"),
        ("INITCAP('  the kSQL\tdb')", "'The Ksql\tDb'"),
        ("LCASE('Ab')", "'ab'"),
        ("LCASE('ab É')", "'ab é'"),
        ("LCASE('a-1')", "'a-1'"),
        ("UCASE('Straße')", "'STRASSE'"),
        ("TRIM(' \t a b\n')", "'a b'"),
        ("REPLACE('banana', 'an', 'o')", "'booa'"),
        ("MASK('My Test $123')", "'Xx-Xxxx--nnn'"),
        ("MASK('My Test $123', '*', NULL, '1', NULL)", "'*y *est $111'"),
        (
            "MASK('a', 'ab', NULL, NULL, NULL)",
            "error: Invalid mask character. Must be only single character, but was 'ab'",
        ),
        ("MASK_KEEP_LEFT('Abc123', 2)", "'Abxnnn'"),
        ("MASK_KEEP_RIGHT('Abc123', 2)", "'Xxxn23'"),
        ("MASK_LEFT('Abc123', 2)", "'Xxc123'"),
        ("MASK_RIGHT('Abc123', 2, '*', '*', '*', '*')", "'Abc1**'"),
        ("MASK_RIGHT('Abc123', 9)", "'Xxxnnn'"),
        ("MASK_LEFT('Abc', -1)", "error: a non-negative number of characters to mask or skip is required"),
        ("MASK(CAST(NULL AS STRING))", "NULL"),
    ]);
}

#[test]
fn strings_split_into_arrays_and_maps() {
    check(&[
        ("SPLIT('a,b,,', ',')", "ARRAY['a', 'b', '', '']"),
        ("SPLIT('abc', '')", "ARRAY['a', 'b', 'c']"),
        ("SPLIT('', '')", "ARRAY['']"),
        ("SPLIT(X'01000200', X'00')", "ARRAY[X'01', X'02', X'']"),
        ("SPLIT(X'0102', X'')", "ARRAY[X'01', X'02']"),
        ("SPLIT_TO_MAP('a:=1/b/a:=2:=3', '/', ':=')", "MAP('a' := '2')"),
        ("SPLIT_TO_MAP('a', '/', '/')", "NULL"),
    ]);
}

#[test]
fn strings_are_encoded_and_decoded() {
    check(&[
        ("ENCODE('0x4a', 'hex', 'utf8')", "'J'"),
        ("ENCODE('X''4A4b''', 'HEX', 'base64')", "'Sks='"),
        ("ENCODE('Ελ', 'utf8', 'hex')", "'ce95cebb'"),
        ("ENCODE('é', 'ascii', 'hex')", "'3f'"),
        ("ENCODE('Sks', 'base64', 'ascii')", "'JK'"),
        (
            "ENCODE('a', 'utf8', 'utf8')",
            "error: Supported input and output encodings are: hex, utf8, ascii and base64",
        ),
        ("FROM_BYTES(X'4a4B', 'hex')", "'4A4B'"),
        ("FROM_BYTES(X'FF', 'ascii')", "'\u{fffd}'"),
        ("TO_BYTES('IQ==', 'base64')", "X'21'"),
        ("TO_BYTES('4', 'hex')", "error: '4' is not hexadecimal"),
        (
            "TO_BYTES('a', 'rot13')",
            "error: Unknown encoding type 'rot13'. Supported formats are 'hex', 'utf8', 'ascii', and 'base64'.",
        ),
        ("MD5('')", "'d41d8cd98f00b204e9800998ecf8427e'"),
        ("UUID(X'000102030405060708090A0B0C0D0E0F')", "'00010203-0405-0607-0809-0a0b0c0d0e0f'"),
        ("UUID(X'00')", "NULL"),
    ]);
    let uuid = evaluate("UUID()");
    assert_eq!((uuid.len(), &uuid[15..16]), (38, "4"));
}

#[test]
fn split_fast_path_matches_the_full_split() {
    for (text, delimiter) in [("a,b,,", ","), ("", ","), ("a::b:", "::"), ("é/ébé", "é"), ("ab", "")] {
        let values = [text, delimiter].map(Value::text);
        let all = split(&values).unwrap();
        for position in 0..5 {
            let expected = all.elements().get(position).cloned().unwrap_or(Value::Null);
            assert_eq!(part(values.each_ref(), position), Ok(expected), "{text:?} {delimiter:?} {position}");
        }
    }
}
