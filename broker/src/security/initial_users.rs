//! Creates the first SCRAM credentials from the configuration, as `kafka-storage format --add-scram` does.
//!
//! ```text
//! SCRAM-SHA-512=[name=admin,password=secret] SCRAM-SHA-256=[name="a",password="b,c",iterations=8192]
//! ```

use std::num::NonZeroU32;
use std::sync::LazyLock;

use regex::Regex;
use tidemill_credentials::{SaltedPassword, ScramHash};

use crate::catalog::change::Change;
use crate::config::error::ConfigError;
use crate::config::properties::Properties;

const KEY: &str = "sasl.scram.initial.credentials";

static CREDENTIAL: LazyLock<Regex> = LazyLock::new(|| {
    let value = r#"("[^"]+"|[^",\]]+)"#;
    let pattern =
        format!(r"^[\s;,]*([\w-]+)=\[name={value},\s*password={value}(?:,\s*iterations=(\d+))?\]\s*");
    Regex::new(&pattern).expect("a valid pattern")
});

/// Returns the changes that create the configured credentials.
pub(crate) fn changes(fixed: &Properties) -> Result<Vec<Change>, ConfigError> {
    let invalid = || ConfigError::InvalidValue {
        key: KEY.to_owned(),
        value: "[hidden]".to_owned(),
        expected:
            "entries such as SCRAM-SHA-512=[name=admin,password=secret,iterations=4096], with 4096 to 16384 \
                   iterations"
                .to_owned(),
    };
    let mut rest = fixed.get(KEY).map_or("", |text| text.trim());
    let mut changes = Vec::new();
    while !rest.is_empty() {
        let parts = CREDENTIAL.captures(rest).ok_or_else(invalid)?;
        let hash = ScramHash::from_mechanism(&parts[1]).ok_or_else(invalid)?;
        let iterations =
            parts.get(4).map_or(Some(ScramHash::DEFAULT_ITERATIONS), |count| count.as_str().parse().ok());
        let iterations = iterations.filter(|count: &NonZeroU32| ScramHash::ITERATIONS.contains(&count.get()));
        let password = SaltedPassword::new(hash, parts[3].trim_matches('"'), iterations.ok_or_else(invalid)?);
        changes.push(Change::scram_credential(parts[2].trim_matches('"'), hash, Some(password.credential())));
        rest = &rest[parts[0].len()..];
    }
    Ok(changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_have_the_syntax_of_kafka_storage_and_errors_hide_them() {
        let read = |text: &str| changes(&[(KEY.to_owned(), text.to_owned())].into());
        let two =
            r#"SCRAM-SHA-512=[name=a,password=b] SCRAM-SHA-256=[name="c",password="d,]",iterations=8192]"#;
        assert_eq!(read(two).unwrap().len(), 2);
        for text in [
            "a:canary",
            "PLAIN=[name=a,password=canary]",
            "SCRAM-SHA-512=[name=a,password=canary,iterations=1]",
        ] {
            assert!(!read(text).unwrap_err().to_string().contains("canary"));
        }
    }
}
