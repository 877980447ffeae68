//! The topology optimizations, which remove internal topics and stores (`topology.optimization`, KIP-295).

use std::str::FromStr;

use tidemill_client::ConfigError;

const KEY: &str = "topology.optimization";
const REUSE_SOURCE_TOPICS: &str = "reuse.ktable.source.topics";
const MERGE_REPARTITION_TOPICS: &str = "merge.repartition.topics";
const SINGLE_STORE_SELF_JOIN: &str = "single.store.self.join";

/// The enabled topology optimizations; none by default. Parses from the values of Kafka Streams'
/// `topology.optimization`.
///
/// ```
/// use tidemill_streams::Optimization;
///
/// assert_eq!("all".parse::<Optimization>()?, Optimization::ALL);
/// let tables: Optimization = "reuse.ktable.source.topics".parse()?;
/// assert!(tables.reuse_source_topics && !tables.merge_repartition_topics);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Optimization {
    /// `reuse.ktable.source.topics`: a source table has no changelog and is restored from its source topic,
    /// which should be compacted. Restoring is slower, because the records are deserialized as during
    /// processing.
    pub reuse_source_topics: bool,
    /// `merge.repartition.topics`: groupings and joins of the same re-keyed stream share one repartition
    /// topic.
    pub merge_repartition_topics: bool,
    /// `single.store.self.join`: a stream that is joined with itself has one store.
    pub single_store_self_join: bool,
}

impl Optimization {
    /// All optimizations.
    pub const ALL: Self =
        Self { reuse_source_topics: true, merge_repartition_topics: true, single_store_self_join: true };
}

impl FromStr for Optimization {
    type Err = ConfigError;

    fn from_str(text: &str) -> Result<Self, ConfigError> {
        let mut chosen = Self::default();
        match text {
            "none" => return Ok(chosen),
            "all" => return Ok(Self::ALL),
            _ => {}
        }
        for name in text.split(',').map(str::trim) {
            match name {
                REUSE_SOURCE_TOPICS => chosen.reuse_source_topics = true,
                MERGE_REPARTITION_TOPICS => chosen.merge_repartition_topics = true,
                SINGLE_STORE_SELF_JOIN => chosen.single_store_self_join = true,
                _ => {
                    let names = [REUSE_SOURCE_TOPICS, MERGE_REPARTITION_TOPICS, SINGLE_STORE_SELF_JOIN];
                    let expected = format!("none, all, or a list of {}", names.join(", "));
                    return Err(ConfigError::Invalid {
                        key: KEY.to_owned(),
                        value: text.to_owned(),
                        expected,
                    });
                }
            }
        }
        Ok(chosen)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optimization_setting_is_parsed_and_errors_name_its_key() {
        let two = Optimization { reuse_source_topics: false, ..Optimization::ALL };
        assert_eq!("single.store.self.join, merge.repartition.topics".parse::<Optimization>().unwrap(), two);
        assert_eq!("none".parse::<Optimization>().unwrap(), Optimization::default());
        for wrong in ["", "everything", "all,none"] {
            let message = wrong.parse::<Optimization>().unwrap_err().to_string();
            assert!(message.contains("topology.optimization"), "{message}");
        }
    }
}
