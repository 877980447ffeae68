//! Parses connector configuration files and compares them with the configurations on a worker.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use serde_json::{Value as Json, json};
use tidemill_config::{parse_properties, read_text};
use tidemill_http::path_segment;

use super::text;
use super::worker::WorkerClient;
use crate::output::printable;

pub(super) type Config = BTreeMap<String, String>;

/// A connector as defined in a file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Definition {
    pub(super) name: String,
    pub(super) config: Config,
    /// `PAUSED` or `STOPPED`, if the connector is not to start running.
    initial_state: Option<String>,
}

/// A key whose current and desired values differ.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ConfigChange {
    key: String,
    old: Option<String>,
    new: Option<String>,
}

impl fmt::Display for ConfigChange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut line = |sign: char, value: &Option<String>| match value {
            Some(value) => writeln!(formatter, "  {sign} {} = {}", self.key, printable(value)),
            None => Ok(()),
        };
        line('-', &self.old)?;
        line('+', &self.new)
    }
}

impl Definition {
    /// Parses `{"name": .., "config": {..}, "initial_state": ..}`, a flat JSON configuration, or properties.
    fn parse(content: &str) -> anyhow::Result<Self> {
        let mut initial_state = None;
        let uncommented = without_leading_comments(content);
        if uncommented.trim_start().starts_with("```") {
            return Err(anyhow!("the file starts with a Markdown code fence; remove the lines with ```"));
        }
        let config = if uncommented.trim_start().starts_with(['{', '[', '/']) {
            let json: Json = serde_json::from_str(&uncommented).context("invalid JSON")?;
            let mut config = of_object(json.get("config").unwrap_or(&json))?;
            if json.get("config").is_some() {
                initial_state = json["initial_state"].as_str().map(str::to_owned);
            }
            if let Some(name) = json["name"].as_str() {
                config.insert("name".to_owned(), name.to_owned());
            }
            config
        } else {
            parse_properties(content)?
        };
        let name = config.get("name").filter(|name| !name.is_empty());
        let name = name.cloned().ok_or_else(|| anyhow!("missing connector name: set the key \"name\""))?;
        Ok(Self { name, config, initial_state })
    }

    /// Creates the connector.
    ///
    /// # Errors
    /// Fails if the connector already exists or the worker rejects the configuration.
    pub(super) fn create(&self, worker: &WorkerClient) -> anyhow::Result<()> {
        let mut request = json!({ "name": self.name, "config": self.config });
        if let Some(state) = &self.initial_state {
            request["initial_state"] = state.as_str().into();
        }
        worker.request("POST", "/connectors", Some(&request)).map(drop)
    }

    /// Returns the differences from the worker's connector of the same name, or `None` if it does not exist.
    pub(super) fn changes(&self, worker: &WorkerClient) -> anyhow::Result<Option<Vec<ConfigChange>>> {
        let path = format!("/connectors/{}/config", path_segment(&self.name));
        let current = worker.find(&path)?;
        current.map(|current| Ok(changes(&of_object(&current)?, &self.config))).transpose()
    }
}

fn of_object(json: &Json) -> anyhow::Result<Config> {
    let object = json.as_object().ok_or_else(|| anyhow!("the configuration must be a JSON object"))?;
    let value = |value: &Json| match value.as_array() {
        Some(items) if items.iter().all(Json::is_string) => {
            items.iter().map(text).collect::<Vec<_>>().join(",")
        }
        _ => text(value),
    };
    Ok(object.iter().map(|(key, json)| (key.clone(), value(json))).collect())
}

/// Blanks the comment lines at the start of a file, so that parse errors keep their line numbers.
fn without_leading_comments(content: &str) -> String {
    let is_comment = |line: &&str| line.is_empty() || line.starts_with('#') || line.starts_with("//");
    let comments = content.lines().map(str::trim).take_while(is_comment).count();
    "\n".repeat(comments) + &content.lines().skip(comments).collect::<Vec<_>>().join("\n")
}

fn changes(current: &Config, wanted: &Config) -> Vec<ConfigChange> {
    let mut keys: Vec<&String> = current.keys().chain(wanted.keys()).collect();
    keys.sort_unstable();
    keys.dedup();
    let change = |key: &String| ConfigChange {
        key: key.clone(),
        old: current.get(key).cloned(),
        new: wanted.get(key).cloned(),
    };
    keys.into_iter().map(change).filter(|change| change.old != change.new).collect()
}

/// Reads all files first, so that an invalid file fails the command before anything changes.
pub(super) fn read_all(files: &[PathBuf]) -> anyhow::Result<Vec<Definition>> {
    let read = |path: &PathBuf| {
        let content = read_text(path)?;
        Definition::parse(&content).with_context(|| format!("invalid connector file {}", path.display()))
    };
    let definitions = files.iter().map(read).collect::<anyhow::Result<Vec<_>>>()?;
    for (position, definition) in definitions.iter().enumerate() {
        let is_twice = definitions[..position].iter().any(|other| other.name == definition.name);
        let file = Path::display(&files[position]);
        ensure!(!is_twice, "duplicate connector {} in {file}", definition.name);
    }
    Ok(definitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_three_file_formats_are_equivalent() {
        let posted = r#"{ "name": "a", "config": { "tasks.max": 2 } }"#;
        let stopped = r#"{ "name": "a", "config": {}, "initial_state": "STOPPED" }"#;
        assert_eq!(Definition::parse(stopped).unwrap().initial_state.as_deref(), Some("STOPPED"));
        let flat = r#"{ "name": "a", "tasks.max": "2" }"#;
        let expected = Definition::parse(posted).unwrap();
        assert_eq!(expected.config["tasks.max"], "2");
        assert_eq!(Definition::parse(flat).unwrap(), expected);
        assert_eq!(Definition::parse("name=a\ntasks.max=2\n").unwrap(), expected);
        let error = Definition::parse(r#"{ "config": {} }"#).unwrap_err();
        assert!(error.to_string().contains("missing connector name"), "{error}");
        let error = Definition::parse(&format!("```json\n{posted}\n```")).unwrap_err();
        assert!(error.to_string().contains("code fence"), "{error}");
    }

    #[test]
    fn json_may_follow_comments_and_have_arrays_for_lists() {
        let commented = "# orders\n\n// sink\n{ \"name\": \"a\", \"topics\": [\"b\", \"c\"] }";
        assert_eq!(
            Definition::parse(commented).unwrap(),
            Definition::parse("# orders\nname=a\ntopics=b,c").unwrap()
        );
    }

    #[test]
    fn changes_list_removed_and_added_values() {
        let config = |pairs: &[(&str, &str)]| -> Config {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let changes = changes(
            &config(&[("a", "1"), ("b", "2"), ("c", "3")]),
            &config(&[("a", "1"), ("b", "4"), ("d", "5")]),
        );
        let text: String = changes.iter().map(ConfigChange::to_string).collect();
        assert_eq!(text, "  - b = 2\n  + b = 4\n  - c = 3\n  + d = 5\n");
    }
}
