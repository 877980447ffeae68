//! The list of expected failures: lines of `MODES | CASE`, under comments that give the reason.

use std::collections::BTreeSet;

/// Returns the cases that are expected to fail in a mode.
pub(crate) fn read(path: &str, mode: &str) -> Result<BTreeSet<String>, String> {
    let text = std::fs::read_to_string(path).map_err(|error| format!("{path}: {error}"))?;
    let mut cases = BTreeSet::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (modes, case) =
            line.split_once(" | ").ok_or_else(|| format!("{path}: expected MODES | CASE, found {line}"))?;
        if modes.split(' ').any(|listed| listed == mode) {
            cases.insert(case.to_owned());
        }
    }
    Ok(cases)
}
