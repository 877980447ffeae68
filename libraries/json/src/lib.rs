//! Writes a value as JSON only if it can be read back.
//!
//! `serde_json` writes NaN, the infinities and `Some(None)` as `null`, and writes values that it then rejects. A value
//! need not implement `PartialEq`, so it is compared with the one that is read back by their `survey`.

mod survey;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde::ser::Error as _;
use serde_json::Error;

use survey::Survey;

/// Appends the JSON of `value`.
///
/// # Errors
/// If JSON has no form for the value, or `T` would not read that form as the same value.
pub fn write<T: Serialize + DeserializeOwned>(value: &T, output: &mut Vec<u8>) -> Result<(), Error> {
    let written = Survey::of(value)?;
    let start = output.len();
    serde_json::to_writer(&mut *output, value)?;
    let read: T = serde_json::from_slice(&output[start..])
        .map_err(|error| Error::custom(format_args!("its JSON cannot be read back: {error}")))?;
    let read = Survey::of(&read)?;
    if read.nulls_in_some != written.nulls_in_some {
        return Err(Error::custom(
            "it has a null inside Some, which would be read back as None; use an enum instead",
        ));
    }
    if read.names_hash != written.names_hash {
        return Err(Error::custom(
            "it would be read back with other fields; give an untagged enum a tag, or read every field that is written",
        ));
    }
    Ok(())
}

/// Appends the JSON of a value that another type will read, so that `T` need not accept it.
///
/// # Errors
/// If JSON has no form for the value.
pub fn write_for_others<T: Serialize>(value: &T, output: &mut Vec<u8>) -> Result<(), Error> {
    Survey::of(value)?;
    serde_json::to_writer(output, value)
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use serde_json::{Value, json};

    use super::*;

    #[derive(Serialize, Deserialize)]
    struct Stats {
        ratio: Option<f64>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        samples: Vec<f32>,
        #[serde(skip_serializing_if = "Option::is_none")]
        extra: Option<Value>,
    }

    fn written(edit: impl FnOnce(&mut Stats)) -> String {
        let mut stats = Stats { ratio: None, samples: vec![1.5], extra: None };
        edit(&mut stats);
        let mut output = Vec::new();
        write(&stats, &mut output)
            .map_or_else(|error| error.to_string(), |()| String::from_utf8(output).unwrap())
    }

    #[test]
    fn numeric_keys_in_a_tagged_enum_are_rejected() {
        #[derive(Serialize, Deserialize)]
        #[serde(tag = "type")]
        enum Tagged {
            Counts { by_id: std::collections::BTreeMap<u32, u32> },
        }
        let value = Tagged::Counts { by_id: [(1, 2)].into() };
        assert!(write(&value, &mut Vec::new()).is_err());
        assert!(write_for_others(&value, &mut Vec::new()).is_ok());
    }

    #[test]
    fn ordinary_values_are_written() {
        assert_eq!(written(|_| {}), r#"{"ratio":null,"samples":[1.5]}"#);
        assert!(written(|stats| stats.extra = Some(json!([null]))).ends_with(r#""extra":[null]}"#));
    }

    #[test]
    fn values_that_would_not_be_read_back_are_rejected() {
        let nested = (0..200).fold(json!(1), |inner, _| json!([inner]));
        for (error, expected) in [
            (written(|stats| stats.ratio = Some(f64::NAN)), "field ratio: JSON has no number NaN"),
            (
                written(|stats| stats.samples.push(f32::NEG_INFINITY)),
                "field samples: JSON has no number -inf",
            ),
            (written(|stats| stats.samples.clear()), "missing field `samples`"),
            (written(|stats| stats.extra = Some(Value::Null)), "read back as None"),
            (written(|stats| stats.extra = Some(nested)), "recursion limit"),
        ] {
            assert!(error.contains(expected), "{error}");
        }
    }
}
