//! Derives index and data stream names from topic names.

use super::config::DocumentTarget;

/// The server's limit on index names.
const MAX_INDEX_CHARS: usize = 255;
/// The server's limit on the namespace of a data stream.
const MAX_NAMESPACE_CHARS: usize = 100;

impl DocumentTarget {
    /// Returns the target name for a topic, or `None` if the topic is not mapped to an existing resource.
    pub(super) fn name(&self, topic: &str) -> Option<String> {
        match self {
            Self::Index => Some(index_name(topic)),
            Self::DataStream { prefix, namespace } => {
                let namespace = namespace.replace("${topic}", &topic.to_lowercase());
                let namespace: String = namespace.chars().take(MAX_NAMESPACE_CHARS).collect();
                Some(if prefix.is_empty() { index_name(topic) } else { format!("{prefix}-{namespace}") })
            }
            Self::Existing(names) => names.get(topic).cloned(),
        }
    }
}

fn index_name(topic: &str) -> String {
    let name: String = topic.to_lowercase().chars().take(MAX_INDEX_CHARS).collect();
    match name.trim_start_matches(['-', '_']) {
        "." => "dot".to_owned(),
        ".." => "dotdot".to_owned(),
        name => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_map_to_valid_index_names() {
        let names =
            [("Users", "users"), ("_Private", "private"), ("-a", "a"), (".", "dot"), ("..", "dotdot")];
        for (topic, name) in names {
            assert_eq!(DocumentTarget::Index.name(topic).unwrap(), name);
        }
        assert_eq!(DocumentTarget::Index.name(&"x".repeat(300)).unwrap().len(), 255);
        let stream =
            DocumentTarget::DataStream { prefix: "logs-app".to_owned(), namespace: "${topic}".to_owned() };
        assert_eq!(stream.name("Web").unwrap(), "logs-app-web");
        assert_eq!(DocumentTarget::Existing([("a".to_owned(), "b".to_owned())].into()).name("c"), None);
    }
}
