//! Shared code of the config APIs: resolves a resource, describes it and commits changes to its overrides.

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::create_topics::CreatableTopicConfig;

use crate::broker_state::BrokerState;
use crate::catalog::change::{Change, Overrides, Resource, TopicId};
use crate::catalog::image::{MIN_ISR, MetadataImage};
use crate::config::alter;
use crate::config::describe::{self, BrokerResource, DescribedConfig};
use crate::config::error::{ConfigError, ConfigScope};
use crate::config::layers::BrokerLayers;
use crate::environment::blocking;

use super::refusal::{ApiError, commit};
use super::{RequestContext, errors};

pub(super) const TOPIC: i8 = 2;
pub(super) const BROKER: i8 = 4;
pub(super) const BROKER_LOGGER: i8 = 8;
pub(super) const CLIENT_METRICS: i8 = 16;
pub(super) const GROUP: i8 = 32;

/// The resource that a config request targets.
pub(super) enum ConfigTarget<'a> {
    Topic(&'a str),
    ThisBroker,
    ClusterDefault,
}

impl<'a> ConfigTarget<'a> {
    /// Resolves a request's `resource_type` and `name`, if the client may perform `operation` on the resource.
    pub(super) fn authorized(
        broker: &BrokerState,
        context: &RequestContext,
        operation: AclOperation,
        resource_type: i8,
        name: &'a str,
    ) -> Result<Self, ApiError> {
        match resource_type {
            TOPIC => context.authorize_topic(operation, name)?,
            GROUP => context.authorize_group(operation, name)?,
            _ => context.authorize_cluster(operation)?,
        }
        match resource_type {
            TOPIC => Ok(Self::Topic(name)),
            BROKER if name.is_empty() => Ok(Self::ClusterDefault),
            BROKER if name.parse() == Ok(broker.node_id) => Ok(Self::ThisBroker),
            BROKER => Err(ApiError::invalid(format!(
                "broker {name:?} is not this broker, which is {}",
                broker.node_id
            ))),
            other => Err(unsupported_resource(other, name)),
        }
    }

    /// Describes the resource; `names` limits the keys.
    pub(super) fn describe(
        &self,
        broker: &BrokerState,
        names: Option<&[String]>,
    ) -> Result<Vec<DescribedConfig>, ApiError> {
        let image = broker.metadata.image();
        let layers = broker.layers(&image);
        match self {
            Self::Topic(name) => {
                let topic = image.topic(name).ok_or_else(|| unknown_topic(name))?;
                Ok(describe::describe_topic(&topic.overrides, layers, names))
            }
            Self::ThisBroker => Ok(describe::describe_broker(BrokerResource::ThisBroker, layers, names)),
            Self::ClusterDefault => {
                Ok(describe::describe_broker(BrokerResource::ClusterDefault, layers, names))
            }
        }
    }

    /// Replaces the resource's overrides with the result of `decide`, in one metadata change.
    pub(super) async fn change(
        &self,
        broker: &BrokerState,
        validate_only: bool,
        decide: impl Fn(&Overrides, BrokerLayers<'_>) -> Result<Overrides, ConfigError>,
    ) -> Result<(), ApiError> {
        let scope = match self {
            Self::Topic(_) => ConfigScope::Topic,
            Self::ThisBroker | Self::ClusterDefault => ConfigScope::Broker,
        };
        let changed = commit(broker, |image| {
            let (resource, current) = self.current(broker, image)?;
            let replaced = decide(current, broker.layers(image)).map_err(|error| refused(&error, scope))?;
            self.check_listeners(broker, image, &replaced)?;
            if broker.cluster.is_some() {
                self.keep_min_isr_cluster_wide(current, &replaced)?;
            }
            Ok((if validate_only { Vec::new() } else { differences(&resource, current, &replaced) }, ()))
        });
        changed.await?;
        if scope == ConfigScope::Broker {
            // Setting a store's location to the same value reloads the file, as in Kafka.
            blocking(|| broker.reload_listeners());
        }
        Ok(())
    }

    /// The controller and all leaders must agree on `min.insync.replicas` (KIP-966), so a cluster always has a default, and
    /// a broker has none of its own.
    fn keep_min_isr_cluster_wide(&self, current: &Overrides, replaced: &Overrides) -> Result<(), ApiError> {
        match (self, current.get(MIN_ISR), replaced.get(MIN_ISR)) {
            (Self::ThisBroker, before, Some(value)) if before != Some(value) => Err(ApiError::new(
                ErrorCode::InvalidConfig,
                format!("set {MIN_ISR} for a topic or as the cluster-wide default"),
            )),
            (Self::ClusterDefault, Some(value), None) => Err(ApiError::new(
                ErrorCode::InvalidConfig,
                format!("the cluster-wide {MIN_ISR} cannot be removed; keep {value} or set another value"),
            )),
            _ => Ok(()),
        }
    }

    /// Rejects overrides with which a listener's TLS or SASL settings could not be loaded.
    fn check_listeners(
        &self,
        broker: &BrokerState,
        image: &MetadataImage,
        replaced: &Overrides,
    ) -> Result<(), ApiError> {
        let layers = match self {
            Self::Topic(_) => return Ok(()),
            Self::ThisBroker => BrokerLayers { dynamic_broker: replaced, ..broker.layers(image) },
            Self::ClusterDefault => BrokerLayers { dynamic_default: replaced, ..broker.layers(image) },
        };
        broker.listeners.iter().try_for_each(|listener| listener.validate(layers)).map_err(ApiError::invalid)
    }

    fn current<'b>(
        &self,
        broker: &BrokerState,
        image: &'b MetadataImage,
    ) -> Result<(Resource, &'b Overrides), ApiError> {
        match self {
            Self::Topic(name) => {
                let topic = image.topic(name).ok_or_else(|| unknown_topic(name))?;
                Ok((Resource::Topic(TopicId(topic.id)), &topic.overrides))
            }
            Self::ThisBroker => {
                Ok((Resource::Broker(broker.node_id), image.broker_overrides(broker.node_id)))
            }
            Self::ClusterDefault => Ok((Resource::ClusterDefault, image.cluster_overrides())),
        }
    }
}

/// Rejects a resource that has no configuration in this broker, and names the alternative.
pub(super) fn unsupported_resource(resource_type: i8, name: &str) -> ApiError {
    ApiError::invalid(match resource_type {
        GROUP => format!(
            "group configurations are not supported (group {name:?}); set group.consumer.session.timeout.ms and \
             group.consumer.heartbeat.interval.ms in the broker's configuration file, for all groups"
        ),
        BROKER_LOGGER => format!(
            "broker loggers are not supported (broker {name:?}); set the log levels with the environment variable \
             RUST_LOG, and restart the broker"
        ),
        CLIENT_METRICS => format!(
            "client metrics subscriptions are not supported (subscription {name:?}); read the metrics from the \
             clients, or from the broker's /metrics endpoint"
        ),
        _ => format!(
            "unknown config resource type {resource_type} (resource {name:?}); expected a topic ({TOPIC}) or a \
             broker ({BROKER})"
        ),
    })
}

/// Checks the configs of a CreateTopics request.
pub(super) fn checked_topic_overrides(
    broker: &BrokerState,
    configs: &[CreatableTopicConfig],
) -> Result<Overrides, ApiError> {
    let image = broker.metadata.image();
    let pairs = configs.iter().map(|config| (config.name.as_str(), config.value.as_deref()));
    alter::replace_topic(pairs, broker.layers(&image)).map_err(|error| match error {
        // Kafka treats a null value as a malformed request only in the requests that alter a configuration.
        ConfigError::NullValue { .. } => ApiError::new(ErrorCode::InvalidConfig, error.to_string()),
        _ => refused(&error, ConfigScope::Topic),
    })
}

/// Describes a topic that has these overrides.
pub(super) fn describe_topic_values(broker: &BrokerState, overrides: &Overrides) -> Vec<DescribedConfig> {
    let image = broker.metadata.image();
    describe::describe_topic(overrides, broker.layers(&image), None)
}

fn differences(resource: &Resource, current: &Overrides, replaced: &Overrides) -> Vec<Change> {
    let changed = |key: &String, value: Option<&String>| Change::ConfigChanged {
        resource: resource.clone(),
        key: key.clone(),
        value: value.cloned(),
    };
    let set = replaced.iter().filter(|(key, value)| current.get(*key) != Some(*value));
    let removed = current.keys().filter(|key| !replaced.contains_key(*key));
    set.map(|(key, value)| changed(key, Some(value))).chain(removed.map(|key| changed(key, None))).collect()
}

fn refused(error: &ConfigError, scope: ConfigScope) -> ApiError {
    ApiError { error: error.error_code(scope), message: error.to_string() }
}

fn unknown_topic(name: &str) -> ApiError {
    match crate::catalog::topics::check_name(name) {
        Err(error) => ApiError { error: errors::of_topic(&error), message: error.to_string() },
        Ok(()) => ApiError {
            error: ErrorCode::UnknownTopicOrPartition,
            message: format!("topic {name:?} does not exist"),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replacing_overrides_stores_only_changed_keys() {
        let overrides = |pairs: &[(&str, &str)]| -> Overrides {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let current = overrides(&[("a", "1"), ("b", "2"), ("c", "3")]);
        let replaced = overrides(&[("a", "1"), ("b", "5"), ("d", "4")]);
        let changed = |key: &str, value: Option<&str>| Change::ConfigChanged {
            resource: Resource::ClusterDefault,
            key: key.into(),
            value: value.map(Into::into),
        };
        assert_eq!(
            differences(&Resource::ClusterDefault, &current, &replaced),
            [changed("b", Some("5")), changed("d", Some("4")), changed("c", None)]
        );
    }
}
