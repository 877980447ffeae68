//! "Did you mean" suggestions for keywords.

use tidemill_text::nearest;

/// Returns an error suffix that suggests the closest known keyword. Empty if none is close.
pub fn word_suggestion<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let meant = nearest(word, known, |known| known);
    meant.map(|meant| format!(" Did you mean {meant}?")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_closest_keyword_is_suggested() {
        assert_eq!(word_suggestion("SELCT", ["INSERT", "SELECT"]), " Did you mean SELECT?");
    }
}
