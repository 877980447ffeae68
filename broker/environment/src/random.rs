//! An injectable random number source, and a seeded implementation for deterministic tests.

/// A source of random numbers, which callers pass to the code that needs one.
pub trait Random: Send {
    /// Returns 64 random bits.
    fn next_u64(&mut self) -> u64;

    /// Returns a number in `0..bound`.
    ///
    /// # Panics
    /// If `bound` is zero.
    fn below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "bound must be greater than zero");
        // Multiply-shift: the bias is below bound / 2^64.
        let product = u128::from(self.next_u64()) * u128::from(bound);
        u64::try_from(product >> 64).expect("a product of two u64 shifted by 64 bits fits")
    }
}

/// SplitMix64 (Steele, Lea, Flood 2014). The same seed produces the same sequence on every platform.
///
/// Not suitable for secrets. Code that needs unpredictable numbers must seed from the operating system.
#[derive(Debug, Clone)]
pub struct SeededRandom {
    state: u64,
}

impl SeededRandom {
    /// Creates a generator from `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { state: seed }
    }
}

impl Random for SeededRandom {
    fn next_u64(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_seed_gives_the_same_numbers() {
        let mut one = SeededRandom::new(7);
        let mut other = SeededRandom::new(7);
        assert!((0..100).all(|_| one.next_u64() == other.next_u64()));
    }

    #[test]
    fn below_reaches_every_number_of_a_small_range_and_no_other() {
        let mut random = SeededRandom::new(1);
        let mut seen = [0_u32; 5];
        for _ in 0..1_000 {
            seen[usize::try_from(random.below(5)).unwrap()] += 1;
        }
        assert!(seen.iter().all(|count| *count > 100), "{seen:?}");
    }
}
