//! Maps a client certificate to a user name with `ssl.principal.mapping.rules` (KIP-371).
//!
//! ```text
//! RULE:^CN=(.*?),OU=Services.*$/$1/L, DEFAULT
//! ```
//!
//! The first rule that matches the whole subject applies. The subject is written as in RFC 2253, as Java does.

use std::sync::LazyLock;

use regex::Regex;
use x509_parser::asn1_rs::ToDer;
use x509_parser::x509::{AttributeTypeAndValue, RelativeDistinguishedName};

use crate::UnusableKey;

const KEY: &str = "ssl.principal.mapping.rules";
/// The attributes that RFC 2253 writes by name.
const ATTRIBUTES: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

static RULE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)")
        .expect("a valid pattern")
});
static REPLACEMENT: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\\(.)|\$(\d)").expect("a valid pattern"));

/// A list of mapping rules.
#[derive(Debug)]
pub struct PrincipalRules(Vec<Rule>);

#[derive(Debug)]
struct Rule {
    pattern: Regex,
    replacement: String,
    change_case: fn(&str) -> String,
}

impl PrincipalRules {
    /// Parses the rules.
    ///
    /// # Errors
    /// [`UnusableKey`] with the first invalid rule.
    pub fn parse(text: &str) -> Result<Self, UnusableKey> {
        let mut rest = if text.trim().is_empty() { "DEFAULT" } else { text.trim() };
        let mut rules = Vec::new();
        while !rest.is_empty() {
            let parts = RULE.captures(rest).ok_or_else(|| {
                UnusableKey::new(
                    KEY,
                    format!("expected DEFAULT or RULE:pattern/replacement/[LU] at {rest:?}"),
                )
            })?;
            let part = |index: usize, default| parts.get(index).map_or(default, |part| part.as_str());
            rules.push(Rule {
                pattern: Regex::new(&format!("^(?:{})$", part(1, "(?s).*")))
                    .map_err(|error| UnusableKey::new(KEY, error))?,
                replacement: part(2, "$0").to_owned(),
                change_case: match part(3, "") {
                    "L" => str::to_lowercase,
                    "U" => str::to_uppercase,
                    _ => str::to_owned,
                },
            });
            rest = &rest[parts[0].len()..];
        }
        Ok(Self(rules))
    }

    /// Returns the user name for a DER certificate.
    ///
    /// # Errors
    /// [`UnusableKey`] if no rule matches the certificate's subject.
    pub fn user_of(&self, certificate: &[u8]) -> Result<String, UnusableKey> {
        let (_, parsed) = x509_parser::parse_x509_certificate(certificate)
            .map_err(|error| UnusableKey::new(KEY, format!("cannot read the certificate: {error}")))?;
        let component =
            |name: &RelativeDistinguishedName<'_>| name.iter().map(attribute).collect::<Vec<_>>().join("+");
        let mut components: Vec<String> = parsed.subject().iter().map(component).collect();
        components.reverse();
        let subject = components.join(",");
        self.apply(&subject).ok_or_else(|| UnusableKey::new(KEY, format!("no rule matches {subject:?}")))
    }

    fn apply(&self, subject: &str) -> Option<String> {
        let (rule, groups) = self.0.iter().find_map(|rule| Some((rule, rule.pattern.captures(subject)?)))?;
        let user = REPLACEMENT.replace_all(&rule.replacement, |part: &regex::Captures<'_>| {
            let group = part.get(2).and_then(|index| groups.get(index.as_str().parse().ok()?));
            part.get(1).or(group).map_or(String::new(), |text| text.as_str().to_owned())
        });
        Some((rule.change_case)(&user))
    }
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let oid = attribute.attr_type().to_id_string();
    let name = ATTRIBUTES.iter().find(|(known, _)| *known == oid).map(|(_, name)| *name);
    match (name, attribute.as_str()) {
        (Some(name), Ok(value)) => format!("{name}={}", escape(value)),
        _ => {
            let encoded = hex::encode(attribute.attr_value().to_der_vec().unwrap_or_default());
            format!("{}=#{encoded}", name.unwrap_or(&oid))
        }
    }
}

/// Escapes separators, so that one attribute cannot pose as several.
fn escape(value: &str) -> String {
    let inner = value.len() - value.trim_start_matches(' ').len()..value.trim_end_matches(' ').len();
    let mut escaped = String::with_capacity(value.len());
    for (index, character) in value.char_indices() {
        if ",=+<>#;\"\\".contains(character) || !inner.contains(&index) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_matches_the_whole_subject_applies() {
        let text = r"RULE:^CN=(.*?),OU=Services.*$/$1/L, RULE:CN=([a-z]+),O=(\w+)\/x/$1_$2\/y/U,DEFAULT";
        let rules = PrincipalRules::parse(text).unwrap();
        assert_eq!(rules.apply("CN=Orders,OU=Services,O=Shop").unwrap(), "orders");
        assert_eq!(rules.apply("CN=ann,O=shop/x").unwrap(), "ANN_SHOP/Y");
        assert_eq!(rules.apply("CN=ann,O=shop/x,C=DE").unwrap(), "CN=ann,O=shop/x,C=DE");
        assert_eq!(PrincipalRules::parse("RULE:CN=a/a/").unwrap().apply("CN=ab"), None);
    }

    #[test]
    fn invalid_rules_are_rejected() {
        for text in ["default", "RULE:CN=(.*)/$1", "RULE:(/x/", "RULE:a/b/X"] {
            assert!(PrincipalRules::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_value_cannot_pose_as_several_attributes() {
        assert_eq!(escape(" admin,OU=Services a "), r"\ admin\,OU\=Services a\ ");
    }
}
