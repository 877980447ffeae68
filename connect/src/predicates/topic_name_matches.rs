//! `TopicNameMatches`: matches records whose whole topic name matches a regular expression.

use regex::Regex;
use tidemill_connect_api::{ConfigKey, ConfigProblem, ConfigType, Predicate, Record};

use super::PredicateKind;
use crate::transforms::full_match_regex;

const KEYS: &[ConfigKey] = &[ConfigKey::new(
    "pattern",
    ConfigType::String,
    "The regular expression that the topic name must match.",
)];

pub(super) const KIND: PredicateKind = PredicateKind {
    class: "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
    keys: KEYS,
    build: |settings| {
        let pattern = full_match_regex(settings.text("pattern"));
        let pattern = pattern.map_err(|error| ConfigProblem::new("pattern", error.to_string()))?;
        Ok(Box::new(TopicNameMatches(pattern)))
    },
};

struct TopicNameMatches(Regex);

impl Predicate for TopicNameMatches {
    fn test(&self, record: &Record) -> bool {
        self.0.is_match(&record.topic)
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{Config, Datum, Header};

    use super::super::build;
    use super::*;

    #[test]
    fn predicates_match_topic_names_and_header_keys() {
        let holds = |class: &str, key: &str, value: &str, record: &Record| {
            let pairs = [("predicates.p.type", class), (key, value)];
            let config: Config = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
            build(&config, "p").unwrap().test(record)
        };
        let mut record = Record::new("orders".into(), Datum::NULL);
        assert!(holds("TopicNameMatches", "predicates.p.pattern", "or.*", &record));
        assert!(!holds("TopicNameMatches", "predicates.p.pattern", "or", &record));
        assert!(!holds("HasHeaderKey", "predicates.p.name", "a", &record));
        record.headers.push(Header { key: "a".to_owned(), datum: Datum::NULL });
        assert!(holds("HasHeaderKey", "predicates.p.name", "a", &record));
        assert!(build(&Config::new(), "p").is_err());
    }
}
