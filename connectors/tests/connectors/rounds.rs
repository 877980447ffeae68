//! Scale of the fault tests: small by default, proportional to `ROUNDS` if it is set (`make faults`).

/// Returns an iteration count: `small` without `ROUNDS`, and `full` with `ROUNDS=200` as in `make faults`.
pub(crate) fn rounds(small: usize, full: usize) -> usize {
    let rounds = std::env::var("ROUNDS").ok().map(|rounds| rounds.parse::<usize>().unwrap());
    rounds.map_or(small, |rounds| (full * rounds / 200).max(small))
}
