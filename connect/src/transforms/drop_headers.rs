//! `DropHeaders`: removes headers by name.

use tidemill_connect_api::{ConfigKey, ConfigType, DataError, Record, Transform};

use super::kind::TransformKind;

const KEYS: &[ConfigKey] =
    &[ConfigKey::new("headers", ConfigType::List, "The names of the headers to remove.")];

pub(super) const KIND: TransformKind = TransformKind::of_records("DropHeaders", KEYS, |_, settings| {
    Ok(Box::new(DropHeaders(settings.list("headers").to_vec())))
});

struct DropHeaders(Vec<String>);

impl Transform for DropHeaders {
    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        record.headers.retain(|header| !self.0.contains(&header.key));
        Ok(Some(record))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{Datum, Header};

    use super::super::fixtures::{record, try_build};

    #[test]
    fn all_headers_with_a_listed_name_are_removed() {
        let mut drop = try_build("DropHeaders", &[("headers", "a,c")]).unwrap();
        let mut given = record(Datum::NULL);
        given.headers =
            ["a", "b", "a"].map(|key| Header { key: key.to_owned(), datum: Datum::NULL }).to_vec();
        let left = drop.apply(given).unwrap().unwrap().headers;
        assert_eq!(left.iter().map(|header| header.key.as_str()).collect::<Vec<_>>(), ["b"]);
    }
}
