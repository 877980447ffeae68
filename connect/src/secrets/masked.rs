//! Masks secrets in log messages, errors and REST responses.

use std::sync::Arc;

/// The placeholder that replaces a secret.
pub(crate) const HIDDEN: &str = "[hidden]";
/// Shorter values are not masked, because they would match almost any message.
const MIN_BYTES: usize = 4;

/// A set of secrets to mask.
#[derive(Clone, Default)]
pub(crate) struct SecretMask {
    /// Longest first, because one secret may contain another.
    secrets: Arc<Vec<String>>,
}

impl SecretMask {
    /// Creates the set, ignoring secrets shorter than `MIN_BYTES`.
    pub(crate) fn new(mut secrets: Vec<String>) -> Self {
        secrets.retain(|secret| secret.len() >= MIN_BYTES);
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        secrets.dedup();
        Self { secrets: Arc::new(secrets) }
    }

    /// Returns `text` with every secret replaced by [`HIDDEN`].
    pub(crate) fn hide(&self, text: &str) -> String {
        self.secrets.iter().fold(text.to_owned(), |text, secret| text.replace(secret, HIDDEN))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_config::is_secret_name;

    use super::*;

    #[test]
    fn a_secret_that_contains_another_is_fully_hidden() {
        let masked = SecretMask::new(vec!["canary".to_owned(), "canary-2".to_owned(), "a".to_owned()]);
        assert_eq!(masked.hide("canary-2 and canary at a host"), "[hidden] and [hidden] at a host");
    }

    #[test]
    fn secret_keys_are_recognised_by_name() {
        assert!(is_secret_name("database.password") && is_secret_name("producer.override.sasl.jaas.config"));
        assert!(is_secret_name("basic.auth.user.info") && is_secret_name("ssl.keystore.key"));
        assert!(!is_secret_name("key.converter"));
    }
}
