//! A seeded pseudorandom number generator: SplitMix64, by Steele, Lea and Flood.

#[derive(Debug, Clone)]
pub(super) struct Random(u64);

impl Random {
    /// Creates an independent generator per sequence number, so that a task can resume anywhere.
    pub(super) fn at(seed: i64, place: u64) -> Self {
        let mut random = Self(seed.cast_unsigned());
        let start = random.next();
        Self(start ^ Self(place).next())
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns an integer from `min` to `last`, inclusive.
    pub(super) fn between(&mut self, min: i64, last: i64) -> i64 {
        let offset = u128::from(self.next()) % (u128::from(last.abs_diff(min)) + 1);
        min.wrapping_add_unsigned(offset as u64)
    }

    /// Returns an element, unless there is none.
    pub(super) fn choose<'a, T>(&mut self, elements: &'a [T]) -> Option<&'a T> {
        elements.get(self.next().checked_rem(elements.len() as u64)? as usize)
    }

    /// Returns a number that is at least 0 and less than 1.
    pub(super) fn fraction(&mut self) -> f64 {
        (self.next() >> 11) as f64 / (1_u64 << 53) as f64
    }
}
