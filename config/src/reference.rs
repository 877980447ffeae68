//! Renders the keys of a catalog as Markdown.

use std::collections::BTreeMap;

use crate::{Accepts, Catalog, Key, Status};

impl Catalog {
    /// Returns Markdown tables of this catalog's own keys: honoured, unsupported, and ignored.
    #[must_use]
    pub fn reference(&self) -> String {
        let with = |status| self.keys().filter(move |key| key.status == status && !key.has_flag("internal"));
        let mut page = String::new();
        let honoured = with(Status::Honoured).map(|key| {
            let default = key.default.filter(|default| !default.is_empty()).map(code).unwrap_or_default();
            let kind = if key.alias_of().is_some() {
                String::new()
            } else {
                format!("{:?}", key.kind).to_lowercase()
            };
            vec![code(key.name), kind, default, description(key)]
        });
        table(&mut page, &["Key", "Type", "Default", "Meaning"], honoured.collect());
        let unsupported = with(Status::Unsupported).map(|key| {
            let allowed: Vec<String> = key.harmless_values().map(code).collect();
            vec![code(key.name), allowed.join(", "), key.meaning.to_owned()]
        });
        table(&mut page, &["Unsupported key", "Accepted values", "Reason"], unsupported.collect());
        let mut by_reason: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        with(Status::Ignored).for_each(|key| by_reason.entry(key.meaning).or_default().push(code(key.name)));
        let ignored = by_reason.into_iter().map(|(reason, names)| vec![names.join(", "), reason.to_owned()]);
        table(&mut page, &["Ignored keys", "Reason"], ignored.collect());
        page
    }
}

fn description(key: &Key) -> String {
    if let Some(current) = key.alias_of() {
        return format!("Older name of `{current}`.");
    }
    let mut sentences = vec![key.meaning.to_owned()];
    if matches!(key.accepts, Accepts::OneOf(_) | Accepts::OneOfInAnyCase(_) | Accepts::Between { .. }) {
        sentences.push(format!("Takes {}.", key.accepts.expectation()));
    }
    let broker_key = key.flag_arguments("from").next();
    sentences.extend(broker_key.map(|name| format!("Broker default: `{name}`.")));
    if key.has_flag("dynamic") {
        sentences.push("*Dynamic.*".to_owned());
    }
    if key.has_flag("query") {
        sentences.push("*Per query.*".to_owned());
    }
    sentences.join(" ")
}

fn code(text: &str) -> String {
    format!("`{text}`")
}

fn table(page: &mut String, titles: &[&str], rows: Vec<Vec<String>>) {
    if rows.is_empty() {
        return;
    }
    page.push_str(&format!("\n| {} |\n|{}\n", titles.join(" | "), "---|".repeat(titles.len())));
    for row in rows {
        let cells: Vec<String> = row.iter().map(|cell| cell.replace('|', "\\|")).collect();
        page.push_str(&format!("| {} |\n", cells.join(" | ")));
    }
}
