//! A connector's transform chain, built from `transforms` and each alias's `transforms.NAME.*` keys,
//! including `type`, `predicate` and `negate`.

use tidemill_connect_api::{
    Config, ConfigKey, ConfigProblem, ConfigType, DataError, Predicate, Record, Settings, Transform,
};

use super::ALL;
use crate::predicates;

const LINK_KEYS: &[ConfigKey] = &[
    ConfigKey::new("type", ConfigType::Class, "The transform class."),
    ConfigKey::new("predicate", ConfigType::String, "The alias of the predicate that selects records.")
        .optional(),
    ConfigKey::new("negate", ConfigType::Boolean, "Whether the predicate is negated.").or("false"),
];

/// The transforms of a connector, in order.
pub(crate) struct TransformChain {
    links: Vec<ChainedTransform>,
}

struct ChainedTransform {
    transform: Box<dyn Transform>,
    condition: Option<(Box<dyn Predicate>, bool)>,
}

impl ChainedTransform {
    fn sees(&self, record: &Record) -> bool {
        self.condition.as_ref().is_none_or(|(predicate, is_negated)| predicate.test(record) != *is_negated)
    }
}

impl TransformChain {
    /// Creates the transforms that a connector configuration lists.
    ///
    /// # Errors
    /// All problems found in their keys.
    pub(crate) fn new(config: &Config) -> Result<Self, Vec<ConfigProblem>> {
        let mut links = Vec::new();
        let mut problems = Vec::new();
        let names = names(config, "transforms");
        for (index, name) in names.iter().enumerate() {
            if names[..index].contains(name) {
                problems
                    .push(ConfigProblem::new("transforms", format!("Duplicate alias {name} in transforms")));
                continue;
            }
            let prefix = format!("transforms.{name}.");
            match link(config, &prefix) {
                Ok(link) => links.push(link),
                Err(found) => problems.extend(
                    found
                        .into_iter()
                        .map(|problem| ConfigProblem { key: format!("{prefix}{}", problem.key), ..problem }),
                ),
            }
        }
        if problems.is_empty() { Ok(Self { links }) } else { Err(problems) }
    }

    /// Applies the transforms to a record; returns `None` if one of them drops it.
    pub(crate) fn apply(&mut self, record: Record) -> Result<Option<Record>, DataError> {
        let mut record = record;
        for link in &mut self.links {
            if link.sees(&record) {
                match link.transform.apply(record)? {
                    Some(changed) => record = changed,
                    None => return Ok(None),
                }
            }
        }
        Ok(Some(record))
    }
}

/// Returns the comma-separated names in the value of `key`.
pub(crate) fn names(config: &Config, key: &str) -> Vec<String> {
    let names = config.get(key).map_or("", String::as_str).split(',').map(str::trim);
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// Returns the keys that start with `prefix`, with the prefix removed.
pub(crate) fn keys_with_prefix(config: &Config, prefix: &str) -> Config {
    let stripped = config.iter().filter_map(|(key, value)| Some((key.strip_prefix(prefix)?, value)));
    stripped.map(|(key, value)| (key.to_owned(), value.clone())).collect()
}

fn link(config: &Config, prefix: &str) -> Result<ChainedTransform, Vec<ConfigProblem>> {
    let keys = keys_with_prefix(config, prefix);
    let settings = Settings::read(LINK_KEYS, &keys)?;
    let class = settings.text("type").trim();
    let Some((kind, part)) = ALL.iter().find_map(|kind| Some((kind, kind.part(class)?))) else {
        let lacks_part = ALL.iter().any(|kind| kind.part(&format!("{class}$Value")).is_some());
        let hint = if lacks_part {
            "add $Key or $Value to its name"
        } else {
            "GET /connector-plugins?connectorsOnly=false lists the available transforms"
        };
        let message = format!("Unknown transform {class}: {hint}");
        return Err(vec![ConfigProblem::new("type", message)]);
    };
    let transform = kind.build(part, &Settings::read(kind.keys, &keys)?).map_err(|problem| vec![problem])?;
    let predicate = settings.text("predicate").trim();
    let condition = if predicate.is_empty() {
        None
    } else {
        let predicate = predicates::build(config, predicate).map_err(|problem| vec![problem])?;
        Some((predicate, settings.is_set("negate")))
    };
    Ok(ChainedTransform { transform, condition })
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{Datum, Value};

    use super::super::fixtures::record;
    use super::*;

    fn config(text: &str) -> Config {
        let pairs = text.lines().filter_map(|line| line.trim().split_once('='));
        pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn transforms_run_in_order_on_the_records_that_their_predicates_select() {
        let mut chain = TransformChain::new(&config(
            "transforms=drop, hoist
             transforms.drop.type=org.apache.kafka.connect.transforms.Filter
             transforms.drop.predicate=gone
             transforms.hoist.type=HoistField$Value
             transforms.hoist.field=id
             transforms.hoist.predicate=gone
             transforms.hoist.negate=true
             predicates=gone
             predicates.gone.type=org.apache.kafka.connect.transforms.predicates.RecordIsTombstone",
        ))
        .unwrap();
        assert_eq!(chain.apply(record(Datum::NULL)).unwrap(), None);
        let hoisted = chain.apply(record(Datum::schemaless(Value::Int8(1)))).unwrap().unwrap();
        assert_eq!(hoisted.value.to_string(), "{id=1}");
    }

    #[test]
    fn every_problem_is_reported_with_its_key() {
        let wrong = TransformChain::new(&config(
            "transforms=a,b,c,a
             transforms.a.type=Cast
             transforms.b.type=Cast$Value
             transforms.c.type=Filter
             transforms.c.predicate=none",
        ));
        let keys: Vec<String> = wrong.err().unwrap().into_iter().map(|problem| problem.key).collect();
        assert_eq!(keys, ["transforms.a.type", "transforms.b.spec", "transforms.c.predicate", "transforms"]);
    }
}
