//! A serde rejects a value for the state if it would not read it back. Topics of other programs accept it.

use serde::{Deserialize, Serialize};
use tidemill_streams::prelude::*;
use tidemill_streams::serde::{Serde, parsed, serialize_for};

fn assert_rejected<T: 'static>(serde: &impl Serde<T>, value: &T, expected: &str) {
    let error = serde.serialize(value, &mut Vec::new()).unwrap_err().to_string();
    assert!(error.contains(expected), "{error}");
    serialize_for("output", serde, value, &mut Vec::new()).unwrap();
}

#[test]
fn an_untagged_variant_that_an_earlier_one_matches_is_rejected() {
    #[derive(Serialize, Deserialize)]
    #[serde(untagged)]
    enum Event {
        Opened { id: i32 },
        Closed { id: i32, why: String },
    }
    json().serialize(&vec![Event::Opened { id: 1 }], &mut Vec::new()).unwrap();
    assert_rejected(&json(), &vec![Event::Closed { id: 1, why: "fraud".to_owned() }], "other fields");
}

#[test]
fn a_field_that_is_never_written_needs_a_default() {
    #[derive(Serialize, Deserialize)]
    struct Login {
        #[serde(skip_serializing)]
        _secret: i32,
    }
    assert_rejected(&json(), &Login { _secret: 1 }, "missing field");
}

#[test]
fn a_display_form_must_parse() {
    struct Price(u32);
    impl std::fmt::Display for Price {
        fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            write!(formatter, "{} cents", self.0)
        }
    }
    impl std::str::FromStr for Price {
        type Err = std::num::ParseIntError;
        fn from_str(text: &str) -> Result<Self, Self::Err> {
            text.parse().map(Self)
        }
    }
    assert_rejected(&parsed(), &Price(5), "cannot be read back");
}

#[test]
fn the_test_driver_writes_input_as_a_producer_does() {
    let builder = StreamsBuilder::new();
    builder.stream("in", Consumed::with(string(), string())).to("out", Produced::inherited());
    let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
    driver.input_topic("in", string(), json()).pipe("a".to_owned(), Some(None::<i32>), 1).unwrap();
    assert_eq!(driver.output_topic("out", string(), string()).read_values().unwrap(), ["null"]);
}
