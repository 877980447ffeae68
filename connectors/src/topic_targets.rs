//! Tracks the table or index to which a sink task writes each consumed topic.

use std::collections::HashMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_connect_api::{TargetName, TopicBinding};

/// The bindings and targets of a task's topics.
#[derive(Debug, Default)]
pub(crate) struct TopicTargets {
    bindings: HashMap<Arc<str>, TopicBinding>,
    written: HashMap<Arc<str>, TargetName>,
}

impl TopicTargets {
    /// Sets the binding of a topic, and returns whether its log has changed.
    pub(crate) fn bind(&mut self, topic: &Arc<str>, binding: TopicBinding) -> bool {
        let has_changed =
            self.bindings.insert(Arc::clone(topic), binding.clone()).is_none_or(|mut earlier| {
                earlier.earlier_target.clone_from(&binding.earlier_target);
                earlier.is_past_start = binding.is_past_start;
                earlier.has_consumed = binding.has_consumed;
                earlier != binding
            });
        if has_changed {
            self.written.remove(topic);
        }
        has_changed
    }

    pub(crate) fn has_written(&self, topic: &str) -> bool {
        self.written.contains_key(topic)
    }

    pub(crate) fn binding(&self, topic: &str) -> Option<&TopicBinding> {
        self.bindings.get(topic)
    }

    pub(crate) fn has_several_partitions(&self, topic: &str) -> bool {
        self.binding(topic).is_some_and(|binding| binding.partitions > 1)
    }

    /// Returns when the worker last rewound a topic, in epoch milliseconds; 0 if it never has.
    pub(crate) fn rewound_ms(&self, topic: &str) -> i64 {
        self.binding(topic).and_then(|binding| binding.epoch.parse().ok()).unwrap_or(0)
    }

    /// Notes that a record of a consumed topic goes to `target`.
    pub(crate) fn note(&mut self, topic: &Arc<str>, target: &str) {
        match self.written.get_mut(topic) {
            None => drop(self.written.insert(Arc::clone(topic), TargetName::One(target.to_owned()))),
            Some(TargetName::One(known)) if known == target => {}
            Some(known) => *known = TargetName::Several,
        }
    }

    /// Returns a warning for each target that several topics share only because their names are alike.
    pub(crate) fn collisions(&self) -> Vec<String> {
        let mut by_target: BTreeMap<(&str, String), BTreeSet<&str>> = BTreeMap::new();
        for (topic, name) in &self.written {
            if let TargetName::One(name) = name {
                let folded = topic.to_lowercase().replace(|letter: char| !letter.is_alphanumeric(), "_");
                by_target.entry((name, folded)).or_default().insert(topic);
            }
        }
        let shared = by_target.into_iter().filter(|(_, topics)| topics.len() > 1);
        let warning = |((target, _), topics): ((&str, String), BTreeSet<&str>)| {
            format!(
                "topics {} share {target} and overwrite each other's rows. Rename one with the transform RegexRouter, \
                 or use a tidemill.* sink class",
                Vec::from_iter(topics).join(" and ")
            )
        };
        shared.map(warning).collect()
    }

    /// Returns the target of a topic. Before its first record, that is the `configured` one, unless a transform
    /// may rename the topic.
    pub(crate) fn name(&self, topic: &str, configured: impl FnOnce() -> Option<String>) -> TargetName {
        let is_routed = self.binding(topic).is_none_or(|binding| binding.is_routed);
        match self.written.get(topic) {
            Some(name) => name.clone(),
            None if is_routed => TargetName::Unknown,
            None => configured().map_or(TargetName::Unknown, TargetName::One),
        }
    }
}
