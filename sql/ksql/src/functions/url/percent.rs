//! Percent-encoding by the rules of Java's `URLDecoder` and `URLEncoder`.

/// Decodes percent escapes; returns `None` if one is incomplete. Invalid UTF-8 becomes U+FFFD.
pub(super) fn decode(text: &str) -> Option<String> {
    let is_escape =
        |rest: &str| rest.get(..2).is_some_and(|pair| pair.bytes().all(|byte| byte.is_ascii_hexdigit()));
    let is_valid = text.split('%').skip(1).all(is_escape);
    is_valid.then(|| percent_encoding::percent_decode_str(text).decode_utf8_lossy().into_owned())
}

/// Encodes a string as `application/x-www-form-urlencoded`.
pub(super) fn encode(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}
