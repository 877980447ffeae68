//! Suggests the closest known name for a misspelt one.

/// Longer input gets no suggestion: it is slow to compare and unlikely to be typed by hand.
const MAX_CHARS: usize = 100;

/// Returns the item whose name has the smallest case-insensitive edit distance to `given`.
///
/// Returns `None` if that distance exceeds a third of the length of `given`, or if `given` has more than 100
/// characters.
pub fn nearest<T>(
    given: &str,
    known: impl IntoIterator<Item = T>,
    name: impl for<'a> Fn(&'a T) -> &'a str,
) -> Option<T> {
    let given = given.to_lowercase();
    let length = given.chars().count();
    let max_distance = length / 3;
    // The difference in length is a lower bound for the edit distance.
    let is_possible = |known: &T| name(known).chars().count().abs_diff(length) <= max_distance;
    let known = known.into_iter().filter(|known| length <= MAX_CHARS && is_possible(known));
    let with_distance = known.map(|known| (strsim::levenshtein(&given, &name(&known).to_lowercase()), known));
    let (distance, known) = with_distance.min_by_key(|(distance, _)| *distance)?;
    (distance <= max_distance).then_some(known)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_close_name_is_suggested() {
        let known = ["public.orders", "public.customers"];
        let nearest = |given| nearest(given, known, |name| name);
        assert_eq!(nearest("public.Custmers"), Some("public.customers"));
        assert_eq!(nearest("sales.people"), None);
        assert_eq!(nearest(&"public.orders".repeat(100_000)), None);
    }
}
