//! Admin calls that describe and alter the configuration of topics, brokers and groups.

use tidemill_protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
};
use tidemill_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

use super::handle::call_error;
use super::{Admin, AdminError, ItemResults};
use crate::network::within;

/// The type of a configurable resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ResourceType {
    /// A topic, by name.
    Topic,
    /// A broker, by id. An empty name selects the cluster-wide default.
    Broker,
    /// A group, by name.
    Group,
    /// Any other type, by its protocol code.
    Other(i8),
}

impl ResourceType {
    fn code(self) -> i8 {
        match self {
            Self::Topic => 2,
            Self::Broker => 4,
            Self::Group => 32,
            Self::Other(code) => code,
        }
    }

    fn from_code(code: i8) -> Self {
        match code {
            2 => Self::Topic,
            4 => Self::Broker,
            32 => Self::Group,
            other => Self::Other(other),
        }
    }
}

/// A resource that has a configuration.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConfigResource {
    /// The resource type.
    pub resource_type: ResourceType,
    /// The topic name, broker id or group id.
    pub name: String,
}

impl ConfigResource {
    /// Creates the resource for a topic.
    pub fn topic(name: impl Into<String>) -> Self {
        Self { resource_type: ResourceType::Topic, name: name.into() }
    }

    /// Creates the resource for a broker.
    #[must_use]
    pub fn broker(node_id: i32) -> Self {
        Self { resource_type: ResourceType::Broker, name: node_id.to_string() }
    }

    fn subject(&self) -> String {
        match self.resource_type {
            ResourceType::Topic => format!("configuration of topic {}", self.name),
            ResourceType::Broker if self.name.is_empty() => "configuration of the cluster".to_owned(),
            ResourceType::Broker => format!("configuration of broker {}", self.name),
            ResourceType::Group => format!("configuration of group {}", self.name),
            ResourceType::Other(code) => format!("configuration of {} (resource type {code})", self.name),
        }
    }
}

/// The source of a configuration value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigSource {
    /// Set on the topic.
    Topic,
    /// Set dynamically on this broker.
    DynamicBroker,
    /// Set dynamically as the default for all brokers.
    DynamicDefaultBroker,
    /// Set in the broker's startup configuration.
    StaticBroker,
    /// The built-in default.
    Default,
    /// Any other source, by its protocol code.
    Other(i8),
}

impl ConfigSource {
    fn from_code(code: i8) -> Self {
        match code {
            1 => Self::Topic,
            2 => Self::DynamicBroker,
            3 => Self::DynamicDefaultBroker,
            4 => Self::StaticBroker,
            5 => Self::Default,
            other => Self::Other(other),
        }
    }
}

/// One key of a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigEntry {
    /// The key.
    pub name: String,
    /// The value; `None` if it is unset or sensitive.
    pub value: Option<String>,
    /// The source of the value.
    pub source: ConfigSource,
    /// Whether the value is sensitive, such as a password.
    pub is_sensitive: bool,
    /// Whether the value cannot be changed.
    pub is_read_only: bool,
    /// The description of the key, if the broker provides one.
    pub documentation: Option<String>,
}

/// The configuration of a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigDescription {
    /// The entries, in the order that the broker returned them.
    pub entries: Vec<ConfigEntry>,
}

impl ConfigDescription {
    /// Returns the value of `name`.
    #[must_use]
    pub fn value(&self, name: &str) -> Option<&str> {
        self.entries.iter().find(|entry| entry.name == name)?.value.as_deref()
    }
}

/// The operation of an incremental configuration change (KIP-339).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlterOperation {
    /// Set the value.
    Set,
    /// Revert the key to its default.
    Delete,
    /// Append the values to a list-typed key.
    Append,
    /// Remove the values from a list-typed key.
    Subtract,
}

/// A change of one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigAlteration {
    /// The key.
    pub name: String,
    /// The operation.
    pub operation: AlterOperation,
    /// The value; `None` for a deletion.
    pub value: Option<String>,
}

impl Admin {
    /// Describes configurations with all their keys.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed. Each resource has its own result.
    pub async fn describe_configs(
        &self,
        resources: &[ConfigResource],
    ) -> Result<ItemResults<ConfigResource, ConfigDescription>, AdminError> {
        within(self.describe_each(resources, None)).await
    }

    /// Describes only the given keys, without their documentation.
    pub(crate) async fn describe_config_keys(
        &self,
        resources: &[ConfigResource],
        keys: &[&str],
    ) -> Result<ItemResults<ConfigResource, ConfigDescription>, AdminError> {
        within(self.describe_each(resources, Some(keys))).await
    }

    async fn describe_each(
        &self,
        resources: &[ConfigResource],
        keys: Option<&[&str]>,
    ) -> Result<ItemResults<ConfigResource, ConfigDescription>, AdminError> {
        let mut results = Vec::with_capacity(resources.len());
        for (node, resources) in by_node(resources) {
            let row = |resource: &ConfigResource| DescribeConfigsResource {
                resource_type: resource.resource_type.code(),
                resource_name: resource.name.clone(),
                configuration_keys: keys.map(|keys| keys.iter().map(|key| (*key).to_owned()).collect()),
            };
            let request = DescribeConfigsRequest {
                resources: resources.into_iter().map(row).collect(),
                include_synonyms: false,
                include_documentation: keys.is_none(),
            };
            let answer = match node {
                None => self.request_any("describe configurations", |_| request.clone()).await?,
                Some(node) => {
                    self.ensure_node_known(node).await;
                    let answer = self.cluster.call_node(node, |_| request).await;
                    answer.map_err(|error| call_error("describe configurations", error))?
                }
            };
            for described in answer.results {
                let resource_type = ResourceType::from_code(described.resource_type);
                let resource = ConfigResource { resource_type, name: described.resource_name };
                let checked =
                    AdminError::check(&resource.subject(), described.error_code, described.error_message);
                let entries = described.configs.into_iter().map(entry).collect();
                results.push((resource, checked.map(|()| ConfigDescription { entries })));
            }
        }
        Ok(results)
    }

    /// Changes individual configuration keys and leaves the others unchanged.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed. Each resource has its own result.
    pub async fn incremental_alter_configs(
        &self,
        alterations: &[(ConfigResource, Vec<ConfigAlteration>)],
    ) -> Result<ItemResults<ConfigResource, ()>, AdminError> {
        let row = |(resource, alterations): &(ConfigResource, Vec<ConfigAlteration>)| AlterConfigsResource {
            resource_type: resource.resource_type.code(),
            resource_name: resource.name.clone(),
            configs: alterations.iter().map(alterable).collect(),
        };
        let request = IncrementalAlterConfigsRequest {
            resources: alterations.iter().map(row).collect(),
            validate_only: false,
        };
        // A ZooKeeper cluster accepts a change to one broker only at that broker.
        let mut brokers =
            alterations.iter().filter(|(resource, _)| resource.resource_type == ResourceType::Broker);
        let node = brokers.find_map(|(resource, _)| resource.name.parse().ok());
        let node = node.filter(|_| alterations.len() == 1);
        let answer =
            within(self.send_change("alter configurations", node, |_| request.clone(), |_| None)).await?;
        let results = answer.responses.into_iter().map(|altered| {
            let resource_type = ResourceType::from_code(altered.resource_type);
            let resource = ConfigResource { resource_type, name: altered.resource_name };
            let result = AdminError::check(&resource.subject(), altered.error_code, altered.error_message);
            (resource, result)
        });
        Ok(results.collect())
    }
}

/// Groups resources by the broker to query. A broker's configuration must be read from that broker; any
/// broker can describe the other resources.
fn by_node(resources: &[ConfigResource]) -> Vec<(Option<i32>, Vec<&ConfigResource>)> {
    let mut groups: Vec<(Option<i32>, Vec<&ConfigResource>)> = Vec::new();
    for resource in resources {
        let node = match resource.resource_type {
            ResourceType::Broker => resource.name.parse().ok(),
            _ => None,
        };
        match groups.iter_mut().find(|(known, _)| *known == node) {
            Some((_, group)) => group.push(resource),
            None => groups.push((node, vec![resource])),
        }
    }
    groups
}

fn entry(row: DescribeConfigsResourceResult) -> ConfigEntry {
    ConfigEntry {
        name: row.name,
        value: row.value,
        source: ConfigSource::from_code(row.config_source),
        is_sensitive: row.is_sensitive,
        is_read_only: row.read_only,
        documentation: row.documentation,
    }
}

fn alterable(alteration: &ConfigAlteration) -> AlterableConfig {
    AlterableConfig {
        name: alteration.name.clone(),
        config_operation: match alteration.operation {
            AlterOperation::Set => 0,
            AlterOperation::Delete => 1,
            AlterOperation::Append => 2,
            AlterOperation::Subtract => 3,
        },
        value: alteration.value.clone(),
    }
}
