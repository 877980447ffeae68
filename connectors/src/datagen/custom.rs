//! Generates the values of an Avro schema, guided by the `arg.properties` of Confluent's Avro Random Generator.
//!
//! ```text
//! options                          one of these values
//! range {min, max}                 a number from min up to, but excluding, max
//! iteration {start, step, restart} a number or string that counts the records
//! regex, prefix, suffix            a string
//! length: n or {min, max}          the length of a string, bytes, an array or a map
//! odds                             the probability of true
//! keys                             the properties of a map's keys
//! ```

use std::collections::HashMap;
use std::sync::Arc;

use regex_syntax::hir::Hir;
use tidemill_connect_api::{Schema, Value};
use tidemill_converters::{Decoder, Options};
use tidemill_schemas::avro::{AvroSchema, Kind, Node, NodeId};
use tidemill_schemas::limits::Budget;
use tidemill_schemas::{InvalidData, InvalidSchema, Json, ParsedSchema};

use super::pattern;
use super::random::Random;

const ARGUMENTS: &str = "arg.properties";
const KNOWN: [&str; 9] =
    ["options", "range", "iteration", "regex", "prefix", "suffix", "length", "odds", "keys"];
/// The range of lengths without the property `length`, excluding its end.
const DEFAULT_LENGTH: [i64; 2] = [8, 16];

/// A parsed `schema.string` or `schema.filename`.
#[derive(Debug)]
pub(super) struct CustomSchema {
    avro: Arc<AvroSchema>,
    decoder: Decoder,
    patterns: HashMap<String, Hir>,
}

/// The state of generating one record.
struct RecordGeneration<'a> {
    custom: &'a CustomSchema,
    random: &'a mut Random,
    /// The record's sequence number.
    count: i64,
    budget: Budget,
}

/// Validates the `arg.properties` within `json`, and compiles their patterns.
fn collect_patterns(
    json: &Json,
    is_arguments: bool,
    patterns: &mut HashMap<String, Hir>,
) -> Result<(), InvalidSchema> {
    for (name, value) in json.members() {
        match (name.as_str(), value) {
            (ARGUMENTS, _) => collect_patterns(value, true, patterns)?,
            _ if !is_arguments => collect_patterns(value, false, patterns)?,
            ("keys", _) => collect_patterns(value, true, patterns)?,
            ("regex", Json::String(text)) => {
                patterns.insert(text.clone(), regex_syntax::parse(text).map_err(InvalidSchema::new)?);
            }
            ("options", _) if value.elements().is_empty() => {
                return Err(InvalidSchema::new("options must be a list of values"));
            }
            (name, _) if KNOWN.contains(&name) => {}
            _ => {
                return Err(InvalidSchema::new(format!(
                    "{ARGUMENTS} has the unsupported property {name}; use {}",
                    KNOWN.join(", ")
                )));
            }
        }
    }
    json.elements().iter().try_for_each(|element| collect_patterns(element, false, patterns))
}

impl CustomSchema {
    pub(super) fn parse(text: &str) -> Result<Self, InvalidSchema> {
        let avro = Arc::new(AvroSchema::parse(text, &[])?);
        let mut patterns = HashMap::new();
        collect_patterns(&avro.standalone(), false, &mut patterns)?;
        let custom = Self {
            decoder: Decoder::new(&ParsedSchema::Avro(Arc::clone(&avro)), None, Options::default())?,
            avro,
            patterns,
        };
        custom.value(&mut Random::at(0, 0), 0).map_err(InvalidSchema::new)?;
        Ok(custom)
    }

    pub(super) fn schema(&self) -> &Arc<Schema> {
        self.decoder.schema()
    }

    pub(super) fn value(&self, random: &mut Random, count: i64) -> Result<Value, InvalidData> {
        let root = self.avro.root();
        let mut payload = Vec::new();
        let json = RecordGeneration { custom: self, random, count, budget: Budget::new(0) }.value(root)?;
        self.avro.write_json(root, &json, &mut payload)?;
        self.decoder.decode(&payload)
    }
}

fn number<T: std::str::FromStr>(arguments: &Json, group: &str, name: &str) -> Option<T> {
    arguments.get(group)?.get(name)?.as_number()
}

impl RecordGeneration<'_> {
    fn value(&mut self, id: NodeId) -> Result<Json, InvalidData> {
        let node = self.custom.avro.node(id);
        let arguments = node.attributes.get(ARGUMENTS).unwrap_or(&Json::Null);
        self.budget.spend(1)?;
        self.budget.enter()?;
        let value = match arguments.get("options").and_then(|options| self.random.choose(options.elements()))
        {
            Some(option) => option.clone(),
            None => self.of_type(node, arguments)?,
        };
        self.budget.leave();
        Ok(value)
    }

    fn of_type(&mut self, node: &Node, arguments: &Json) -> Result<Json, InvalidData> {
        let is_empty = || InvalidData::new("an enum or a union is empty");
        Ok(match &node.kind {
            Kind::Null => Json::Null,
            Kind::Boolean => Json::Boolean(
                match (arguments.get("iteration"), arguments.get("odds").and_then(Json::as_number)) {
                    (Some(iteration), _) => {
                        (iteration.get("start") == Some(&Json::Boolean(true))) == (self.count % 2 == 0)
                    }
                    (None, odds) => self.random.fraction() < odds.unwrap_or(0.5),
                },
            ),
            Kind::Int => Json::number(self.integer(arguments, i32::MIN.into(), i32::MAX.into())?),
            Kind::Long => Json::number(self.integer(arguments, i64::MIN, i64::MAX)?),
            Kind::Float | Kind::Double => Json::float(self.fraction(arguments, 1.0)),
            Kind::Bytes | Kind::Fixed(_) if node.decimal_scale().is_some() => {
                let scale = node.decimal_scale().unwrap_or_default().unsigned_abs();
                let digits = node.attributes.get("precision").and_then(Json::as_number::<i32>).unwrap_or(1)
                    - i32::from(scale);
                let limit = 10_f64.powi(digits.min(9)) - 10_f64.powi(-i32::from(scale));
                Json::Number(format!("{:.*}", scale.into(), self.fraction(arguments, limit)))
            }
            Kind::Fixed(size) => Json::String(self.letters(*size)?),
            Kind::String | Kind::Bytes => Json::String(self.string(arguments)?),
            Kind::Enum(symbols) => self.random.choose(symbols).ok_or_else(is_empty)?.as_str().into(),
            Kind::Union(branches) => {
                let branch = *self.random.choose(branches).ok_or_else(is_empty)?;
                Json::object([(self.custom.avro.node(branch).full_name(), self.value(branch)?)])
            }
            Kind::Array(items) => Json::Array(
                (0..self.length(arguments)?).map(|_| self.value(*items)).collect::<Result<_, _>>()?,
            ),
            Kind::Map(values) => {
                let of_keys = arguments.get("keys").unwrap_or(&Json::Null);
                let entries =
                    (0..self.length(arguments)?).map(|_| Ok((self.string(of_keys)?, self.value(*values)?)));
                Json::Object(
                    entries
                        .collect::<Result<std::collections::BTreeMap<_, _>, InvalidData>>()?
                        .into_iter()
                        .collect(),
                )
            }
            Kind::Record(fields) => {
                let members = fields.iter().map(|field| {
                    Ok((
                        field.name.clone(),
                        self.value(field.node).map_err(|error| error.in_field(&field.name))?,
                    ))
                });
                Json::Object(members.collect::<Result<_, InvalidData>>()?)
            }
        })
    }

    /// Returns an integer from `min` up to, but excluding, `end`.
    fn below(&mut self, min: i64, end: i64) -> Result<i64, InvalidData> {
        if min < end {
            Ok(self.random.between(min, end - 1))
        } else {
            Err(InvalidData::new(format!("min {min} is not less than max {end}")))
        }
    }

    fn integer(&mut self, arguments: &Json, min: i64, max: i64) -> Result<i64, InvalidData> {
        let of = |name| number::<i64>(arguments, "iteration", name).map(i128::from);
        let Some(start) = of("start") else {
            return self.below(
                number(arguments, "range", "min").unwrap_or(min),
                number(arguments, "range", "max").unwrap_or(max),
            );
        };
        let step =
            of("step").unwrap_or(if of("restart").is_some_and(|restart| restart < start) { -1 } else { 1 });
        let span = of("restart").unwrap_or(if step < 0 { min } else { max }.into()) - start;
        let offset = (of("initial").unwrap_or(start) - start + step * i128::from(self.count))
            .checked_rem(span)
            .unwrap_or(0);
        i64::try_from(start + offset).map_err(InvalidData::new)
    }

    fn fraction(&mut self, arguments: &Json, max: f64) -> f64 {
        let of = |name| number::<f64>(arguments, "iteration", name);
        let Some(start) = of("start") else {
            let min = number(arguments, "range", "min").unwrap_or(0.0);
            let max = number(arguments, "range", "max").unwrap_or(max);
            return min + (max - min) * self.random.fraction();
        };
        start + (of("step").unwrap_or(1.0) * self.count as f64) % (of("restart").unwrap_or(f64::MAX) - start)
    }

    fn length(&mut self, arguments: &Json) -> Result<usize, InvalidData> {
        let [min, end] = match arguments.get("length") {
            Some(Json::Object(_)) => [
                number(arguments, "length", "min").unwrap_or(0),
                number(arguments, "length", "max").unwrap_or(DEFAULT_LENGTH[1]),
            ],
            length => length
                .and_then(Json::as_number::<u32>)
                .map_or(DEFAULT_LENGTH, |length| [length.into(), i64::from(length) + 1]),
        };
        usize::try_from(self.below(min, end)?).map_err(InvalidData::new)
    }

    fn letters(&mut self, length: usize) -> Result<String, InvalidData> {
        self.budget.spend(length)?;
        Ok((0..length).map(|_| char::from(b'a' + self.random.between(0, 25) as u8)).collect())
    }

    fn string(&mut self, arguments: &Json) -> Result<String, InvalidData> {
        let option =
            arguments.get("options").and_then(|options| self.random.choose(options.elements())?.as_str());
        let text = match (option, arguments.text("regex").and_then(|text| self.custom.patterns.get(text))) {
            (Some(option), _) => option.to_owned(),
            (None, Some(pattern)) => pattern::generate(pattern, self.random)
                .ok_or_else(|| InvalidData::new("the regex gives too long a string"))?,
            (None, None) if arguments.get("iteration").is_some() => {
                self.integer(arguments, i32::MIN.into(), i32::MAX.into())?.to_string()
            }
            (None, None) => self.length(arguments).and_then(|length| self.letters(length))?,
        };
        self.budget.spend(text.len())?;
        Ok([
            arguments.text("prefix").unwrap_or_default(),
            &text,
            arguments.text("suffix").unwrap_or_default(),
        ]
        .concat())
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::Datum;

    use super::*;

    fn with_field(kind: &str, arguments: &str) -> Result<CustomSchema, String> {
        let text = format!(
            r#"{{"type":"record","name":"R","fields":[{{"name":"f","type":{{{kind},"arg.properties":{arguments}}}}}]}}"#
        );
        CustomSchema::parse(&text).map_err(|error| error.to_string())
    }

    #[test]
    fn properties_determine_the_set_of_values() {
        for (kind, arguments, expected) in [
            (r#""type":"int""#, r#"{"range":{"min":1,"max":3}}"#, "1 2"),
            (r#""type":"long""#, r#"{"iteration":{"start":10,"step":5,"restart":25}}"#, "10 15 20"),
            (r#""type":"string""#, r#"{"regex":"a[1-2]|b{2}","prefix":"_"}"#, "_a1 _a2 _bb"),
            (r#""type":"string""#, r#"{"options":["x","y"]}"#, "x y"),
            (r#""type":"boolean""#, r#"{"odds":1.0}"#, "true"),
            (r#""type":"array","items":"null""#, r#"{"length":{"min":0,"max":2}}"#, "[] [null]"),
        ] {
            let custom = with_field(kind, arguments).unwrap();
            let text = |count| {
                Datum::new(
                    Arc::clone(custom.schema()),
                    custom.value(&mut Random::at(1, count), count as i64).unwrap(),
                )
                .to_string()
            };
            let values = std::collections::BTreeSet::from_iter(
                (0..100).map(|count| text(count).replace("Struct{f=", "").replace('}', "")),
            );
            assert_eq!(Vec::from_iter(values).join(" "), expected);
        }
    }

    #[test]
    fn invalid_properties_are_named() {
        assert!(
            with_field(r#""type":"int""#, r#"{"rang":{}}"#)
                .unwrap_err()
                .contains("unsupported property rang")
        );
        assert_eq!(
            with_field(r#""type":"int""#, r#"{"options":["x"]}"#).unwrap_err(),
            "field f: \"x\" is not a valid int"
        );
        assert!(
            with_field(r#""type":"string""#, r#"{"length":4000000000}"#)
                .unwrap_err()
                .contains("1000000 values")
        );
    }
}
