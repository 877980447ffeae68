//! Which known name somebody may have meant.

/// Longer names take long to compare, and nobody types them.
const MAX_LETTERS: usize = 100;

/// Returns what has the name that needs the fewest changes, whatever its case, if it is near enough to be meant.
pub fn nearest<T>(
    given: &str,
    known: impl IntoIterator<Item = T>,
    name: impl for<'a> Fn(&'a T) -> &'a str,
) -> Option<T> {
    let given = given.to_lowercase();
    let letters = given.chars().count();
    let most = letters / 3;
    // As many letters as the lengths differ by have to change in any case.
    let is_possible = |known: &T| name(known).chars().count().abs_diff(letters) <= most;
    let known = known.into_iter().filter(|known| letters <= MAX_LETTERS && is_possible(known));
    let with_distance = known.map(|known| (strsim::levenshtein(&given, &name(&known).to_lowercase()), known));
    let (distance, known) = with_distance.min_by_key(|(distance, _)| *distance)?;
    (distance <= most).then_some(known)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_name_finds_the_one_that_was_meant_and_a_strange_one_none() {
        let known = ["public.orders", "public.customers"];
        let nearest = |given| nearest(given, known, |name| name);
        assert_eq!(nearest("public.Custmers"), Some("public.customers"));
        assert_eq!(nearest("sales.people"), None);
        assert_eq!(nearest(&"public.orders".repeat(100_000)), None);
    }
}
