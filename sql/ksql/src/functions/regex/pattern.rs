//! Translates Java regular expressions for `regex_automata` and `fancy_regex`, and matches them as Java does.

use std::iter;
use std::ops::Range;

use regex_automata::Input;
use smallvec::SmallVec;

use super::super::signature::EvaluationError;

/// A compiled regular expression.
pub(in crate::functions) enum Pattern {
    /// Matches in linear time without allocating.
    Plain(regex_automata::meta::Regex),
    /// Backtracks; supports look-around, backreferences and possessive quantifiers.
    Fancy(fancy_regex::Regex),
}

/// Byte ranges of the whole match, followed by those of its capture groups.
pub(super) type MatchRanges = SmallVec<Option<Range<usize>>, 3>;

impl Pattern {
    pub(in crate::functions) fn compile(pattern: &str) -> Result<Self, EvaluationError> {
        let translated = translate(pattern);
        // `regex_automata` accepts syntax that Java rejects, so `fancy_regex` must parse the pattern too.
        if is_plain(&translated)
            && fancy_regex::Expr::parse_tree(&translated).is_ok()
            && let Ok(plain) = regex_automata::meta::Regex::new(&translated)
        {
            return Ok(Self::Plain(plain));
        }
        let error = |_| EvaluationError(format!("Invalid regular expression pattern: {pattern}"));
        fancy_regex::Regex::new(&translated).map(Self::Fancy).map_err(error)
    }

    /// Returns the number of capture groups, excluding the whole match.
    pub(super) fn groups(&self) -> usize {
        match self {
            Self::Plain(regex) => regex.captures_len() - 1,
            Self::Fancy(regex) => regex.captures_len() - 1,
        }
    }

    /// Returns the index of a named group.
    pub(super) fn group(&self, name: &str) -> Option<usize> {
        match self {
            Self::Plain(_) => None,
            Self::Fancy(regex) => regex.capture_names().position(|known| known == Some(name)),
        }
    }

    /// Returns all matches, each with its first `groups` capture groups. Unlike in the libraries' iterators,
    /// an empty match may directly follow another match: `a*` matches `ab` three times.
    pub(super) fn matches(
        &self,
        text: &str,
        groups: usize,
    ) -> impl Iterator<Item = Result<(Range<usize>, MatchRanges), EvaluationError>> {
        let mut next = Some(0);
        iter::from_fn(move || {
            let covered = match self.find(text, next.take()?, groups).transpose()? {
                Ok(covered) => covered,
                Err(error) => return Some(Err(error)),
            };
            let whole = covered[0].clone()?;
            next = if whole.is_empty() {
                text[whole.end..].chars().next().map(|skipped| whole.end + skipped.len_utf8())
            } else {
                Some(whole.end)
            };
            Some(Ok((whole, covered)))
        })
    }

    fn find(&self, text: &str, start: usize, groups: usize) -> Result<Option<MatchRanges>, EvaluationError> {
        match self {
            Self::Plain(regex) => {
                let mut slots: SmallVec<_, 6> = std::iter::repeat_n(None, 2 * (groups + 1)).collect();
                let found = regex.search_slots(&Input::new(text).range(start..), &mut slots);
                let bounds = slots.as_chunks().0.iter();
                Ok(found.map(|_| {
                    bounds.map(|[start, end]| Some(start.as_ref()?.get()..end.as_ref()?.get())).collect()
                }))
            }
            Self::Fancy(regex) => {
                let found = regex.captures_from_pos(text, start);
                let found = found.map_err(|error| EvaluationError(error.to_string()))?;
                Ok(found.map(|found| found.iter().map(|group| Some(group?.range())).collect()))
            }
        }
    }
}

/// Returns whether the pattern is certain to mean the same in `regex_automata`: it has no `(?` groups, no
/// stacked quantifiers and only single-character escapes.
fn is_plain(pattern: &str) -> bool {
    !pattern.as_bytes().array_windows().any(|pair| match pair {
        [b'\\', escaped] => {
            !matches!(escaped, b't' | b'n' | b'f' | b'r' | b'x') && !escaped.is_ascii_punctuation()
                || matches!(escaped, b'<' | b'>')
        }
        [b'(', b'?'] | [b'*' | b'+' | b'?' | b'}', b'*' | b'+' | b'{'] => true,
        _ => false,
    })
}

/// Translates Java's ASCII-only character classes and `\Q..\E` quoting.
fn translate(pattern: &str) -> String {
    let mut result = String::with_capacity(pattern.len());
    let mut rest = pattern;
    while let Some((plain, escaped)) = rest.split_once('\\') {
        result.push_str(plain);
        let mut characters = escaped.chars();
        let escape = characters.next();
        rest = characters.as_str();
        match escape {
            Some('d') => result.push_str("[0-9]"),
            Some('D') => result.push_str("[^0-9]"),
            Some('w') => result.push_str("[a-zA-Z0-9_]"),
            Some('W') => result.push_str("[^a-zA-Z0-9_]"),
            Some('s') => result.push_str(r"[ \t\n\x0B\f\r]"),
            Some('S') => result.push_str(r"[^ \t\n\x0B\f\r]"),
            Some('Q') => {
                let (quoted, after) = rest.split_once("\\E").unwrap_or((rest, ""));
                result.push_str(&fancy_regex::escape(quoted));
                rest = after;
            }
            Some(sign @ ('p' | 'P')) => match posix_class(rest) {
                Some((name, after)) => {
                    let negation = if sign == 'P' { "^" } else { "" };
                    result.push_str(&format!("[{negation}[:{}:]]", name.to_lowercase()));
                    rest = after;
                }
                None => result.extend(['\\', sign]),
            },
            escape => {
                result.push('\\');
                result.extend(escape);
            }
        }
    }
    result + rest
}

/// Parses a POSIX class name such as `{Alpha}`.
fn posix_class(text: &str) -> Option<(&str, &str)> {
    const NAMES: [&str; 12] = [
        "Lower", "Upper", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl", "XDigit",
        "Space",
    ];
    let (name, after) = text.strip_prefix('{')?.split_once('}')?;
    NAMES.contains(&name).then_some((name, after))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const PARTS: &[&str] = &[
        "a", "b", "é", "(", ")", "(a", "|", "*", "+", "?", "{2}", "{1,}", ".", "^", "$", "[ab]", "[^b]", "[",
        "]", "-", "&&", "\\.", "\\d", "\\s", "\\w", "\\Qa+\\E", " ", "1",
    ];

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(10_000))]

        #[test]
        fn both_regex_engines_agree(
            parts in prop::collection::vec(prop::sample::select(PARTS), 1..8),
            text in "[ab1. é\n+]{0,12}",
        ) {
            let pattern = parts.concat();
            if let Ok(plain @ Pattern::Plain(_)) = Pattern::compile(&pattern) {
                let fancy = Pattern::Fancy(fancy_regex::Regex::new(&translate(&pattern)).unwrap());
                let groups = plain.groups();
                prop_assert_eq!(groups, fancy.groups());
                let found = |pattern: &Pattern| pattern.matches(&text, groups).collect::<Result<Vec<_>, _>>().unwrap();
                prop_assert_eq!(found(&plain), found(&fancy), "{} in {}", pattern, text);
            }
        }
    }
}
