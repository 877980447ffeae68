//! The short form of `make fuzz`: each target checks its seeds, and repeatable mutations of them. It has no coverage
//! feedback, so it needs no instrumented build.

use std::panic::catch_unwind;

use tidemill_environment::{Random, SeededRandom};
use tidemill_fuzz::{TARGETS, Target};

const MUTATIONS_PER_TARGET: usize = 2_000;

#[test]
fn every_target_handles_its_seeds_and_their_mutations() {
    for target in &TARGETS {
        let seeds = (target.seeds)();
        assert!(!seeds.is_empty(), "{} has no seeds", target.name);
        for seed in &seeds {
            check(target, seed);
        }
        let mut random = SeededRandom::new(0);
        for _ in 0..MUTATIONS_PER_TARGET {
            check(target, &mutated(&seeds, &mut random));
        }
    }
}

fn check(target: &Target, input: &[u8]) {
    let outcome = catch_unwind(|| (target.check)(input));
    assert!(outcome.is_ok(), "{} mishandles b\"{}\"", target.name, input.escape_ascii());
}

/// Returns a seed in which up to three ranges are deleted, overwritten or replaced with a part of another seed.
fn mutated(seeds: &[Vec<u8>], random: &mut SeededRandom) -> Vec<u8> {
    let mut below = |bound: usize| random.below(bound as u64) as usize;
    let mut input = seeds[below(seeds.len())].clone();
    for _ in 0..=below(3) {
        let start = below(input.len() + 1);
        let end = input.len().min(start + 1 + below(4));
        let replacement: Vec<u8> = match below(3) {
            0 => Vec::new(),
            1 => (start..end).map(|_| below(256) as u8).collect(),
            _ => {
                let other = &seeds[below(seeds.len())];
                other.iter().copied().skip(below(other.len() + 1)).take(below(16)).collect()
            }
        };
        input.splice(start..end, replacement);
    }
    input
}
