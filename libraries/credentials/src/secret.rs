//! Creates and compares secrets.

use aws_lc_rs::{constant_time, digest};

/// Returns 128 random bits in hexadecimal, for a password, a salt or a nonce.
#[must_use]
pub fn random_secret() -> String {
    let mut bytes = [0; 16];
    aws_lc_rs::rand::fill(&mut bytes).expect("the operating system provides randomness");
    hex::encode(bytes)
}

/// Compares two secrets in a time that reveals neither a common prefix nor a difference in length.
#[must_use]
pub fn is_same_secret(one: &[u8], other: &[u8]) -> bool {
    let [one, other] = [one, other].map(|secret| digest::digest(&digest::SHA256, secret));
    constant_time::verify_slices_are_equal(one.as_ref(), other.as_ref()).is_ok()
}
