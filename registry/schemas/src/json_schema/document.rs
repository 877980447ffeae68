//! A JSON schema with the documents that it references.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use jsonschema::error::ValidationErrorKind;
use jsonschema::{Draft, Retrieve, Uri, ValidationError, Validator};
use percent_encoding::percent_decode_str;

use crate::limits::MAX_DEPTH;
use crate::{Dependency, Incompatibility, InvalidData, InvalidSchema, Json};

/// A validated JSON schema.
#[derive(Debug)]
pub struct JsonSchema {
    /// The schema itself, and then its dependencies by name.
    documents: Vec<(String, Json)>,
    validator: Validator,
    has_defaults: bool,
    /// The keys of `patternProperties` that were used, each compiled to a validator of strings.
    patterns: Mutex<HashMap<String, Option<Validator>>>,
}

/// A part of a JSON schema, or of a document that it references.
#[derive(Debug, Clone, Copy)]
pub struct Subschema<'a> {
    schema: &'a JsonSchema,
    document: &'a Json,
    /// The keywords.
    pub json: &'a Json,
}

/// Serves the registered references. Nothing is fetched from the network or from files.
struct References(HashMap<String, serde_json::Value>);

/// Returns whether a URL, which may be absolute or relative, denotes the reference `name`.
fn denotes(url: &str, name: &str) -> bool {
    let url = url.trim_start_matches(['.', '/']);
    let name = name.trim_start_matches(['.', '/']);
    let ends_with =
        |long: &str, short: &str| long.strip_suffix(short).is_some_and(|rest| rest.ends_with('/'));
    !name.is_empty() && (url == name || ends_with(url, name) || ends_with(name, url))
}

impl Retrieve for References {
    fn retrieve(
        &self,
        uri: &Uri<String>,
    ) -> Result<serde_json::Value, Box<dyn std::error::Error + Send + Sync>> {
        let url = percent_decode_str(uri.as_str()).decode_utf8_lossy();
        let found = self.0.iter().filter(|(name, _)| denotes(&url, name)).max_by_key(|(name, _)| name.len());
        found
            .map(|(_, document)| document.clone())
            .ok_or_else(|| "it is not among the schema's references".into())
    }
}

impl JsonSchema {
    /// Parses a schema. The default dialect is draft 7.
    ///
    /// # Errors
    /// [`InvalidSchema`] if the schema violates its meta-schema or has an unresolved `$ref`.
    pub fn parse(text: &str, dependencies: &[Dependency]) -> Result<Self, InvalidSchema> {
        let named =
            [("", text)].into_iter().chain(dependencies.iter().map(|found| (&*found.name, &*found.schema)));
        let parse = |(name, text): (&str, &str)| Ok((name.to_owned(), Json::parse(text.as_bytes())?));
        let documents: Result<Vec<_>, serde_json::Error> = named.map(parse).collect();
        let documents = documents.map_err(|error| InvalidSchema::new(format!("invalid JSON: {error}")))?;
        let references = documents[1..].iter().map(|(name, json)| (name.clone(), json.to_serde())).collect();
        let mut root = documents[0].1.to_serde();
        let dialect =
            root.as_object_mut().and_then(|keywords| keywords.remove("$schema")).unwrap_or_default();
        let drafts = [
            ("draft-04", Draft::Draft4),
            ("draft-06", Draft::Draft6),
            ("2019-09", Draft::Draft201909),
            ("2020-12", Draft::Draft202012),
        ];
        let draft =
            drafts.into_iter().find(|(name, _)| dialect.as_str().is_some_and(|url| url.contains(name)));
        let options = jsonschema::options().with_draft(draft.map_or(Draft::Draft7, |(_, draft)| draft));
        // A relative `$ref` reaches the retriever only if there is a base URI.
        let options = options.with_base_uri("registry://schema/").with_retriever(References(references));
        let validator = options.build(&root);
        let validator = validator.map_err(|error| InvalidSchema::new(describe(&error)))?;
        let has_default = |json: &Json| json.get("default").is_some_and(|default| *default != Json::Null);
        let has_defaults = documents.iter().any(|(_, document)| search(document, &has_default).is_some());
        Ok(Self { documents, validator, has_defaults, patterns: Mutex::default() })
    }

    /// Returns false if neither the schema nor its references have a default other than null.
    #[must_use]
    pub fn has_defaults(&self) -> bool {
        self.has_defaults
    }

    /// Matches the name of a property as the validator does.
    pub(super) fn matches_pattern(&self, pattern: &str, name: &str) -> bool {
        let mut patterns = self.patterns.lock().unwrap_or_else(PoisonError::into_inner);
        let compile = || jsonschema::draft7::new(&serde_json::json!({ "pattern": pattern })).ok();
        let validator = patterns.entry(pattern.to_owned()).or_insert_with(compile);
        validator.as_ref().is_some_and(|validator| validator.is_valid(&name.into()))
    }

    /// Returns the schema's own document.
    #[must_use]
    pub fn document(&self) -> &Json {
        &self.documents[0].1
    }

    /// Returns the schema of a whole payload.
    #[must_use]
    pub fn root(&self) -> Subschema<'_> {
        Subschema { schema: self, document: self.document(), json: self.document() }
    }

    /// Validates a value.
    ///
    /// # Errors
    /// [`InvalidData`] for the first violation.
    pub fn validate(&self, value: &serde_json::Value) -> Result<(), InvalidData> {
        self.validator.validate(value).map_err(|error| InvalidData::new(describe(&error)))
    }

    /// Returns the JSON pointers of the properties that cause the violations of a value; none if it is valid. Returns `None`
    /// if a violation has another cause than a property for which `may_omit` is true.
    #[must_use]
    pub fn properties_to_omit(
        &self,
        value: &serde_json::Value,
        may_omit: &dyn Fn(&str) -> bool,
    ) -> Option<Vec<String>> {
        let errors: Vec<ValidationError<'_>> = self.validator.iter_errors(value).collect();
        rejected_properties(&errors, may_omit)
    }

    pub(crate) fn incompatibilities(&self, writer: &Self) -> Vec<Incompatibility> {
        super::comparison::incompatibilities(self.root(), writer.root())
    }
}

/// Returns the pointers of the properties behind all the errors. Of several alternatives, the one with the fewest counts.
fn rejected_properties(
    errors: &[ValidationError<'_>],
    may_omit: &dyn Fn(&str) -> bool,
) -> Option<Vec<String>> {
    let mut pointers = Vec::new();
    for error in errors {
        let path = error.instance_path();
        match error.kind() {
            _ if may_omit(path.as_str()) => pointers.push(path.to_string()),
            ValidationErrorKind::AnyOf { context } | ValidationErrorKind::OneOfNotValid { context } => {
                let of_alternatives =
                    context.iter().filter_map(|errors| rejected_properties(errors, may_omit));
                pointers.extend(of_alternatives.min_by_key(Vec::len)?);
            }
            ValidationErrorKind::AdditionalProperties { unexpected }
            | ValidationErrorKind::UnevaluatedProperties { unexpected } => {
                pointers.extend(unexpected.iter().map(|name| path.join(name.as_str()).to_string()));
            }
            _ => return None,
        }
    }
    pointers.iter().all(|pointer| may_omit(pointer)).then_some(pointers)
}

fn describe(error: &ValidationError<'_>) -> String {
    let reason: String = error.to_string().chars().take(300).collect();
    match error.instance_path().to_string().as_str() {
        "" => reason,
        path => format!("at {path}: {reason}"),
    }
}

/// Finds the first object in a document for which `matches` holds.
fn search<'a>(json: &'a Json, matches: &dyn Fn(&Json) -> bool) -> Option<&'a Json> {
    let mut children = json.members().iter().map(|(_, value)| value).chain(json.elements());
    if matches(json) { Some(json) } else { children.find_map(|child| search(child, matches)) }
}

fn id(json: &Json) -> Option<&str> {
    json.text("$id").or_else(|| json.text("id"))
}

impl<'a> Subschema<'a> {
    /// Returns a subschema of the same document.
    #[must_use]
    pub fn child(self, json: &'a Json) -> Self {
        Self { json, ..self }
    }

    /// Returns the subschema under a keyword.
    #[must_use]
    pub fn get(self, keyword: &str) -> Option<Self> {
        self.json.get(keyword).map(|json| self.child(json))
    }

    /// Follows `$ref`. Returns `None` if it has no target or forms a cycle.
    #[must_use]
    pub fn resolved(mut self) -> Option<Self> {
        for _ in 0..MAX_DEPTH {
            let Some(reference) = self.json.text("$ref") else { return Some(self) };
            self = self.target(reference)?;
        }
        None
    }

    /// Returns the target of this schema's `$ref`, which may have a `$ref` itself.
    #[must_use]
    pub fn referenced(self) -> Option<Self> {
        self.target(self.json.text("$ref")?)
    }

    fn target(self, reference: &str) -> Option<Self> {
        let (url, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let documents = &self.schema.documents;
        let has_url = |json: &Json| id(json).is_some_and(|id| denotes(url, id.trim_end_matches('#')));
        let named =
            documents.iter().filter(|(name, _)| denotes(url, name)).max_by_key(|(name, _)| name.len());
        let document = match named {
            _ if url.is_empty() => self.document,
            Some((_, document)) => document,
            None => documents.iter().find_map(|(_, document)| search(document, &has_url))?,
        };
        let fragment = percent_decode_str(fragment).decode_utf8_lossy();
        let json = if fragment.is_empty() || fragment.starts_with('/') {
            fragment.split('/').skip(1).try_fold(document, |json, token| {
                let element = || json.elements().get(token.parse::<usize>().ok()?);
                json.get(&token.replace("~1", "/").replace("~0", "~")).or_else(element)
            })
        } else {
            search(document, &|json| {
                json.text("$anchor").or_else(|| id(json)?.strip_prefix('#')) == Some(&fragment)
            })
        };
        Some(Self { document, json: json?, ..self })
    }
}
