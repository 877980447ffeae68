//! `InsertHeader`: adds a header with a literal value to every record.

use tidemill_connect_api::{ConfigKey, ConfigType, DataError, Header, Record, Transform};

use super::kind::TransformKind;
use crate::converters::header_text;

const KEYS: &[ConfigKey] = &[
    ConfigKey::new("header", ConfigType::String, "The name of the header."),
    ConfigKey::new("value.literal", ConfigType::String, "The header value: a string, number or boolean."),
];

pub(super) const KIND: TransformKind = TransformKind::of_records("InsertHeader", KEYS, |_, settings| {
    let datum = header_text::parse(settings.text("value.literal"));
    Ok(Box::new(InsertHeader(Header { key: settings.text("header").to_owned(), datum })))
});

struct InsertHeader(Header);

impl Transform for InsertHeader {
    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        record.headers.push(self.0.clone());
        Ok(Some(record))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{Datum, Value};

    use super::super::fixtures::{record, try_build};

    #[test]
    fn the_type_of_a_literal_is_inferred() {
        let mut insert = try_build("InsertHeader", &[("header", "n"), ("value.literal", "300")]).unwrap();
        let headers = insert.apply(record(Datum::NULL)).unwrap().unwrap().headers;
        assert_eq!((headers[0].key.as_str(), &headers[0].datum.value), ("n", &Value::Int16(300)));
    }
}
