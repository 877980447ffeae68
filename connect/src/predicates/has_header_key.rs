//! `HasHeaderKey`: matches records that have a header with the configured name.

use tidemill_connect_api::{ConfigKey, ConfigType, Predicate, Record};

use super::PredicateKind;

const KEYS: &[ConfigKey] = &[ConfigKey::new("name", ConfigType::String, "The name of the header.")];

pub(super) const KIND: PredicateKind = PredicateKind {
    class: "org.apache.kafka.connect.transforms.predicates.HasHeaderKey",
    keys: KEYS,
    build: |settings| Ok(Box::new(HasHeaderKey(settings.text("name").to_owned()))),
};

struct HasHeaderKey(String);

impl Predicate for HasHeaderKey {
    fn test(&self, record: &Record) -> bool {
        record.headers.iter().any(|header| header.key == self.0)
    }
}
