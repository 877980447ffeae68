//! Finds the first byte of a string that needs escaping in JSON.

/// Returns the byte offset of the first quote, backslash or control character, or `None` if there is none.
///
/// Strings make up most of typical JSON, so the scan tests eight bytes at a time.
#[inline]
pub fn plain_json_length(text: &str) -> Option<usize> {
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    // Sets the high bit of each byte below `limit`. Bytes after the first match may be false positives.
    let less = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & (ONES << 7);
    let equal = |word: u64, byte: u8| less(word ^ (ONES * u64::from(byte)), 1);
    let (words, rest) = text.as_bytes().as_chunks();
    for (index, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let marks = less(word, 0x20) | equal(word, b'"') | equal(word, b'\\');
        if marks != 0 {
            return Some(index * 8 + marks.trailing_zeros() as usize / 8);
        }
    }
    let end = rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | 0..0x20));
    end.map(|end| words.len() * 8 + end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scan_stops_at_the_first_byte_that_needs_escaping() {
        for length in 0..20 {
            for end in ['"', '\\', '\n', '\0', '\u{1f}'] {
                let text = format!(
                    "{}{end}\"!#[]~\u{7f}é",
                    " é\u{7f}!#[]~".repeat(3).chars().take(length).collect::<String>()
                );
                assert_eq!(plain_json_length(&text), text.find(end), "{text:?}");
            }
        }
        assert_eq!(plain_json_length("no end in sight"), None);
    }
}
