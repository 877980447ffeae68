//! `TimestampRouter`: builds the topic name from the original topic and the record timestamp.

use tidemill_connect_api::{ConfigKey, ConfigProblem, ConfigType, DataError, Record, Transform};
use tidemill_date_format::{DateFormat, Dialect, TimeZone};

use super::kind::TransformKind;

const KEYS: &[ConfigKey] = &[
    ConfigKey::new(
        "topic.format",
        ConfigType::String,
        "The new topic name; ${topic} is the original topic and ${timestamp} the formatted timestamp.",
    )
    .or("${topic}-${timestamp}"),
    ConfigKey::new(
        "timestamp.format",
        ConfigType::String,
        "The SimpleDateFormat pattern for the timestamp, in UTC.",
    )
    .or("yyyyMMdd"),
];

pub(super) const KIND: TransformKind = TransformKind::of_records("TimestampRouter", KEYS, |_, settings| {
    let format = DateFormat::new(settings.text("timestamp.format"), Dialect::SimpleDateFormat);
    let format = format.map_err(|error| ConfigProblem::new("timestamp.format", error.to_string()))?;
    Ok(Box::new(TimestampRouter { topic: settings.text("topic.format").to_owned(), format }))
});

struct TimestampRouter {
    topic: String,
    format: DateFormat,
}

impl Transform for TimestampRouter {
    fn apply(&mut self, record: Record) -> Result<Option<Record>, DataError> {
        let text = record.timestamp.and_then(|timestamp| self.format.format(timestamp, &TimeZone::UTC));
        let unfit = || DataError::Unfit {
            what: "TimestampRouter",
            expected: "a record with a timestamp",
            found: "a record without one".to_owned(),
        };
        let topic =
            self.topic.replace("${topic}", &record.topic).replace("${timestamp}", &text.ok_or_else(unfit)?);
        Ok(Some(Record { topic: topic.into(), ..record }))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::Datum;

    use super::super::fixtures::{record, try_build};
    use super::*;

    #[test]
    fn the_record_date_is_appended_to_the_topic() {
        let mut route = try_build("TimestampRouter", &[]).unwrap();
        let given = Record { timestamp: Some(1_483_425_001_864), ..record(Datum::NULL) };
        assert_eq!(&*route.apply(given).unwrap().unwrap().topic, "t-20170103");
        assert!(route.apply(record(Datum::NULL)).is_err());
    }
}
