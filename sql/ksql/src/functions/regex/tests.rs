//! Tests of the regular expression functions.

use super::super::testing::check;

#[test]
fn matches_and_groups_are_extracted() {
    check(&[
        ("REGEXP_EXTRACT('test.', 'some_test_string')", "'test_'"),
        ("REGEXP_EXTRACT('(\\w+) (\\w+)', 'one two', 2)", "'two'"),
        ("REGEXP_EXTRACT('(\\w+) (\\w+)', 'one two', 3)", "NULL"),
        ("REGEXP_EXTRACT('(a)|b', 'b', 1)", "NULL"),
        ("REGEXP_EXTRACT('x', 'b')", "NULL"),
        ("REGEXP_EXTRACT('(', 'b')", "error: Invalid regular expression pattern: ("),
        ("REGEXP_EXTRACT(NULL, 'b')", "NULL"),
        ("REGEXP_EXTRACT_ALL('(\\w+) (\\w*)', 'one two three ', 2)", "ARRAY['two', '']"),
        ("REGEXP_EXTRACT_ALL('x', 'b')", "ARRAY[]"),
        ("REGEXP_EXTRACT_ALL('a*', 'baac')", "ARRAY['', 'aa', '', '']"),
    ]);
}

#[test]
fn patterns_are_those_of_java() {
    check(&[
        ("REGEXP_EXTRACT('(?<=\\$)\\d+', 'costs $12')", "'12'"),
        ("REGEXP_EXTRACT('(\\w)\\1', 'hello')", "'ll'"),
        ("REGEXP_EXTRACT('\\w+', 'größe')", "'gr'"),
        ("REGEXP_EXTRACT('[^\\s,]+', ', ab')", "'ab'"),
        ("REGEXP_EXTRACT('\\Q1+1\\E=.', '1+1=2')", "'1+1=2'"),
        ("REGEXP_EXTRACT('\\p{Alpha}+\\P{Alpha}', 'ab1')", "'ab1'"),
        ("REGEXP_EXTRACT('(?i)B++', 'abBc')", "'bB'"),
        ("REGEXP_EXTRACT('[a-z&&[^b]]+', 'bacb')", "'ac'"),
        (r"REGEXP_EXTRACT('((?:http|https)?://\S+)(?<!\.)', 'https://a.io')", "'https://a.io'"),
    ]);
}

#[test]
fn matches_are_replaced_by_groups() {
    check(&[
        ("REGEXP_REPLACE('one two', '(\\w+) (\\w+)', '$2 $11')", "'two one1'"),
        ("REGEXP_REPLACE('baac', 'a*', 'X')", "'XbXXcX'"),
        ("REGEXP_REPLACE('abc', '(?<last>c)', '<${last}>\\$')", "'ab<c>$'"),
        ("REGEXP_REPLACE('abc', 'b', '$1')", "error: Illegal group reference in '$1'"),
        ("REGEXP_REPLACE('abc', 'b', CAST(NULL AS STRING))", "NULL"),
    ]);
}

#[test]
fn strings_split_at_matches() {
    check(&[
        ("REGEXP_SPLIT_TO_ARRAY('aabcda', '(ab|cd)')", "ARRAY['a', '', 'a']"),
        ("REGEXP_SPLIT_TO_ARRAY('zxy', '(ab|cd)')", "ARRAY['zxy']"),
        ("REGEXP_SPLIT_TO_ARRAY('a,b,', ',')", "ARRAY['a', 'b', '']"),
        ("REGEXP_SPLIT_TO_ARRAY('abc', '')", "ARRAY['a', 'b', 'c']"),
        ("REGEXP_SPLIT_TO_ARRAY('', '')", "ARRAY['']"),
        ("REGEXP_SPLIT_TO_ARRAY('aBcD', '(?=[A-Z])')", "ARRAY['a', 'Bc', 'D']"),
    ]);
}
