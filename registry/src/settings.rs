//! The compatibility configuration and the mode, globally and for each subject.

use serde_json::{Map, Value as Json, json};
use tidemill_schemas::CompatibilityLevel;

use crate::config::RegistryRules;
use crate::error::ApiError;
use crate::records::{RegistryChange, SettingKind};
use crate::state::{Decision, RegistryState, check_subject};

const LEVEL: &str = "compatibilityLevel";

/// The operations that a subject permits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    ReadWrite,
    ReadOnly,
    /// As the global mode, it also overrides the modes of subjects.
    ReadOnlyOverride,
    /// Schemas are registered with their ids, and without a compatibility check.
    Import,
}

const MODES: [(Mode, &str); 4] = [
    (Mode::ReadWrite, "READWRITE"),
    (Mode::ReadOnly, "READONLY"),
    (Mode::ReadOnlyOverride, "READONLY_OVERRIDE"),
    (Mode::Import, "IMPORT"),
];

impl Mode {
    fn named(name: &str) -> Option<Self> {
        MODES.iter().find(|(_, known)| known.eq_ignore_ascii_case(name)).map(|(mode, _)| *mode)
    }

    fn response(self) -> Json {
        json!({ "mode": MODES.iter().find(|(mode, _)| *mode == self).map(|(_, name)| name) })
    }
}

/// Returns a field of the subject's configuration, or else of the global one.
fn configured<'a>(state: &'a RegistryState, subject: Option<&str>, field: &str) -> Option<&'a Json> {
    [subject, None].into_iter().find_map(|scope| {
        state.setting(SettingKind::Config, scope)?.get(field).filter(|value| !value.is_null())
    })
}

pub(crate) fn level(state: &RegistryState, rules: RegistryRules, subject: &str) -> CompatibilityLevel {
    configured(state, Some(subject), LEVEL)
        .and_then(|name| name.as_str()?.parse().ok())
        .unwrap_or(rules.default_level)
}

pub(crate) fn normalizes(state: &RegistryState, subject: &str) -> bool {
    configured(state, Some(subject), "normalize") == Some(&Json::Bool(true))
}

/// Returns the subject for which `subject` is an alias, or else `subject`.
pub(crate) fn aliased<'a>(state: &'a RegistryState, subject: &'a str) -> &'a str {
    let alias =
        state.setting(SettingKind::Config, Some(subject)).and_then(|config| config.get("alias")?.as_str());
    alias.filter(|alias| !alias.is_empty()).unwrap_or(subject)
}

/// Returns the mode that applies to a subject, or the global one.
pub(crate) fn mode(state: &RegistryState, subject: Option<&str>) -> Mode {
    let stored = |scope| Mode::named(state.setting(SettingKind::Mode, scope)?.get("mode")?.as_str()?);
    let global = stored(None).unwrap_or(Mode::ReadWrite);
    stored(subject).filter(|_| global != Mode::ReadOnlyOverride).unwrap_or(global)
}

pub(crate) fn check_writable(state: &RegistryState, subject: Option<&str>) -> Result<(), ApiError> {
    if matches!(mode(state, subject), Mode::ReadWrite | Mode::Import) {
        return Ok(());
    }
    let name = subject.map_or_else(|| "The registry".to_owned(), |subject| format!("Subject {subject}"));
    Err(ApiError::NotPermitted(format!("{name} is in read-only mode")))
}

/// Returns the response to `GET /config` or `GET /mode`. With `inherits`, a subject needs no setting of its own.
pub(crate) fn get(
    state: &RegistryState,
    rules: RegistryRules,
    kind: SettingKind,
    subject: Option<&str>,
    inherits: bool,
) -> Result<Json, ApiError> {
    let own = state.setting(kind, subject);
    match (kind, subject.filter(|_| own.is_none() && !inherits)) {
        (SettingKind::Config, Some(subject)) => Err(ApiError::NoSubjectConfig(subject.to_owned())),
        (SettingKind::Mode, Some(subject)) => Err(ApiError::NoSubjectMode(subject.to_owned())),
        (SettingKind::Mode, None) => Ok(mode(state, subject).response()),
        (SettingKind::Config, None) => {
            let mut config = own.or_else(|| state.setting(kind, None)).cloned().unwrap_or_default();
            config.retain(|name, value| {
                !value.is_null() && !["subject", "offset", "ts"].contains(&name.as_str())
            });
            let level = configured(state, subject, LEVEL).cloned();
            config.insert(LEVEL.to_owned(), level.unwrap_or_else(|| rules.default_level.name().into()));
            Ok(config.into())
        }
    }
}

fn stored(kind: SettingKind, subject: Option<&str>, value: Option<Map<String, Json>>) -> RegistryChange {
    RegistryChange::Set { kind, subject: subject.map(str::to_owned), value }
}

fn check_room(state: &RegistryState, rules: RegistryRules) -> Result<(), ApiError> {
    let reason = || format!("The registry is full: tidemill.registry.max.bytes={}", rules.max_bytes);
    if state.size_bytes() > rules.max_bytes { Err(ApiError::NotPermitted(reason())) } else { Ok(()) }
}

/// Decides `PUT /config`, which changes only the fields that it names.
pub(crate) fn set_config(
    state: &RegistryState,
    rules: RegistryRules,
    subject: Option<&str>,
    request: &Map<String, Json>,
) -> Result<Decision<Json>, ApiError> {
    check_writable(state, subject).and_then(|()| check_room(state, rules))?;
    let mut config = state.setting(SettingKind::Config, subject).cloned().unwrap_or_default();
    let mut response = Map::new();
    for (name, value) in request {
        let (field, value) = match (name.as_str(), value) {
            (_, Json::Null) => continue,
            ("compatibility" | LEVEL, _) => {
                let level = value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned)
                    .parse::<CompatibilityLevel>();
                (LEVEL, level.map_err(|error| ApiError::InvalidConfig(error.to_string()))?.name().into())
            }
            ("normalize", Json::Bool(_)) | ("validateFields" | "validateRules", Json::Bool(false)) => {
                (name.as_str(), value.clone())
            }
            ("alias", Json::String(alias)) if subject.is_some() => {
                // An empty alias removes the alias.
                [alias]
                    .into_iter()
                    .filter(|alias| !alias.is_empty())
                    .try_for_each(|alias| check_subject(alias))?;
                ("alias", value.clone())
            }
            _ => {
                let supported = "compatibility, normalize (a boolean) and a subject's alias";
                return Err(ApiError::InvalidConfig(format!(
                    "Unsupported setting {name}. The registry supports {supported}"
                )));
            }
        };
        response.insert(if field == LEVEL { "compatibility" } else { field }.to_owned(), value.clone());
        config.insert(field.to_owned(), value);
    }
    if response.is_empty() {
        return Err(ApiError::InvalidConfig(
            "The request sets nothing. Send {\"compatibility\": \"BACKWARD\"}".to_owned(),
        ));
    }
    Ok(Decision {
        changes: vec![stored(SettingKind::Config, subject, Some(config))],
        response: response.into(),
    })
}

fn check_mode_mutable(rules: RegistryRules) -> Result<(), ApiError> {
    let reason = "Mode changes are not allowed (mode.mutability=false)";
    if rules.may_change_mode { Ok(()) } else { Err(ApiError::NotPermitted(reason.to_owned())) }
}

/// Decides `PUT /mode`. Without `force`, an import must start with no live schema, and drops the soft-deleted ones.
pub(crate) fn set_mode(
    state: &RegistryState,
    rules: RegistryRules,
    subject: Option<&str>,
    name: &str,
    force: bool,
) -> Result<Decision<Json>, ApiError> {
    let new = Mode::named(name).ok_or_else(|| ApiError::InvalidMode(format!("{name:?}")))?;
    check_mode_mutable(rules).and_then(|()| check_room(state, rules))?;
    let mut changes = Vec::new();
    if new == Mode::Import && !force && mode(state, subject) != Mode::Import {
        for entry in state.in_scope(subject) {
            if !entry.deleted
                || state.referrers(entry).any(|referrer| subject.is_some_and(|own| referrer.subject != own))
            {
                return Err(ApiError::NotPermitted(
                    "Cannot import since found existing subjects; add force=true to import beside them"
                        .to_owned(),
                ));
            }
            changes.push(RegistryChange::Remove { subject: entry.subject.clone(), version: entry.version });
        }
        changes.push(RegistryChange::MaxId(state.max_id()));
    }
    changes.push(stored(SettingKind::Mode, subject, new.response().as_object().cloned()));
    Ok(Decision { changes, response: new.response() })
}

/// Decides `DELETE /config` or `DELETE /mode`. The response is the previous setting.
pub(crate) fn delete(
    state: &RegistryState,
    rules: RegistryRules,
    kind: SettingKind,
    subject: Option<&str>,
) -> Result<Decision<Json>, ApiError> {
    let response = get(state, rules, kind, subject, false)
        .map_err(|_| ApiError::NoSubject(subject.unwrap_or_default().to_owned()))?;
    match kind {
        SettingKind::Config => check_writable(state, subject)?,
        SettingKind::Mode => check_mode_mutable(rules)?,
    }
    Ok(Decision { changes: vec![stored(kind, subject, None)], response })
}
