//! Tests of the URL functions.

use super::super::testing::check;

#[test]
fn url_components_are_extracted() {
    let cases = [
        ("PROTOCOL", "http://test@confluent.io:8080/nested%20path?q=2", "'http'"),
        ("HOST", "http://test@confluent.io:8080/nested%20path?q=2", "'confluent.io'"),
        ("PORT", "http://test@confluent.io:8080/nested%20path?q=2", "8080"),
        ("PATH", "http://test@confluent.io:8080/nested%20path?q=2", "'/nested path'"),
        ("QUERY", "http://www.test.com?q1&q2#fragment", "'q1&q2'"),
        ("FRAGMENT", "http://www.test.com/?query#fragment", "'fragment'"),
        ("PATH", "http://www.test.com?query#fragment", "''"),
        ("PORT", "http://test@confluent.io", "NULL"),
        ("PORT", "https://[::1]:443/", "443"),
        ("HOST", "http://no_host/", "NULL"),
        ("HOST", "/only/a/path", "NULL"),
        ("PATH", "mailto:test@confluent.io", "NULL"),
        ("QUERY", "http://www.test.com", "NULL"),
        ("HOST", "http://a b", "error: URL input has invalid syntax: http://a b"),
        ("HOST", "http://", "error: URL input has invalid syntax: http://"),
    ];
    for (part, url, expected) in cases {
        check(&[(&format!("URL_EXTRACT_{part}('{url}')"), expected)]);
    }
}

#[test]
fn parameters_are_found_and_encoded() {
    check(&[
        ("URL_EXTRACT_PARAMETER('https://a.b/?x=1=2&y&z=%C3%A9', 'x')", "'1=2'"),
        ("URL_EXTRACT_PARAMETER('https://a.b/?x=1&y&z=%C3%A9', 'y')", "''"),
        ("URL_EXTRACT_PARAMETER('https://a.b/?x=1&y&z=%C3%A9', 'z')", "'é'"),
        ("URL_EXTRACT_PARAMETER('https://a.b/', 'z')", "NULL"),
        ("URL_EXTRACT_PARAMETER('https://a.b/?x=1', NULL)", "NULL"),
        ("URL_ENCODE_PARAM('a b&é*')", "'a+b%26%C3%A9*'"),
        ("URL_DECODE_PARAM('a+b%26%C3%A9*')", "'a b&é*'"),
        ("URL_DECODE_PARAM('%4')", "error: '%4' has an incomplete escape"),
    ]);
}
