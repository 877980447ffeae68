//! Round counts and seeds of the fault tests. They run few rounds by default; `ROUNDS` scales them (`make
//! faults`).

/// Returns `ROUNDS / share`, but at least `small`, which is also the default.
pub(crate) fn rounds(small: u64, share: u64) -> u64 {
    let wanted = std::env::var("ROUNDS").ok().map(|rounds| rounds.parse::<u64>().unwrap());
    wanted.map_or(small, |rounds| (rounds / share).max(small))
}

/// The seed of a test: `TIDEMILL_SEED`, or its own.
pub(crate) fn seed(own: u64) -> u64 {
    std::env::var("TIDEMILL_SEED").map_or(own, |seed| seed.parse().unwrap())
}
