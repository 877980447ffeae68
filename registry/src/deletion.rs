//! Deletes subjects and versions. A soft-deleted schema keeps its id and can still be read; a permanently deleted one cannot.

use crate::error::ApiError;
use crate::records::{RegistryChange, SettingKind, SubjectVersion};
use crate::settings;
use crate::state::{Decision, RegistryState};

/// Decides the deletion of all versions of a subject. The response is their numbers.
pub(crate) fn delete_subject(
    state: &RegistryState,
    subject: &str,
    is_permanent: bool,
) -> Result<Decision<Vec<i32>>, ApiError> {
    let name = subject.to_owned();
    let last = state.versions(subject).next_back().ok_or_else(|| ApiError::NoSubject(name.clone()))?;
    match (state.live(subject).next(), is_permanent) {
        (Some(_), true) => return Err(ApiError::SubjectNotSoftDeleted(name)),
        (None, false) => return Err(ApiError::SubjectSoftDeleted(name)),
        _ => settings::check_writable(state, Some(subject))?,
    }
    let entries: Vec<&SubjectVersion> =
        state.versions(subject).filter(|entry| entry.deleted == is_permanent).collect();
    entries
        .iter()
        .try_for_each(|entry| check_unreferenced(state, entry, |referrer| referrer.subject != subject))?;
    let changes = match is_permanent {
        true => removals(state, subject, &entries),
        false => vec![RegistryChange::SoftDelete { subject: name, last_version: last.version }],
    };
    Ok(Decision { changes, response: entries.iter().map(|entry| entry.version).collect() })
}

/// Decides the deletion of one version. The response is its number.
pub(crate) fn delete_version(
    state: &RegistryState,
    subject: &str,
    version: i32,
    is_permanent: bool,
) -> Result<Decision<i32>, ApiError> {
    let entry = state.version(subject, version, true)?;
    let name = subject.to_owned();
    let version = entry.version;
    match (entry.deleted, is_permanent) {
        (false, true) => return Err(ApiError::VersionNotSoftDeleted { subject: name, version }),
        (true, false) => return Err(ApiError::VersionSoftDeleted { subject: name, version }),
        _ => settings::check_writable(state, Some(subject))?,
    }
    check_unreferenced(state, entry, |_| true)?;
    let changes = match is_permanent {
        true => removals(state, subject, &[entry]),
        false => vec![RegistryChange::Put(SubjectVersion { deleted: true, ..entry.clone() })],
    };
    Ok(Decision { changes, response: version })
}

/// A soft-deleted referrer prevents only a permanent deletion, because its records must stay readable.
fn check_unreferenced(
    state: &RegistryState,
    entry: &SubjectVersion,
    counts: impl Fn(&SubjectVersion) -> bool,
) -> Result<(), ApiError> {
    let referrers =
        state.referrers(entry).filter(|referrer| (entry.deleted || !referrer.deleted) && counts(referrer));
    let ids: Vec<i32> = referrers.map(|referrer| referrer.id).collect();
    if ids.is_empty() {
        Ok(())
    } else {
        Err(ApiError::Referenced { subject: entry.subject.clone(), version: entry.version, ids })
    }
}

/// Removes versions, and with the last one also the subject's settings.
fn removals(state: &RegistryState, subject: &str, entries: &[&SubjectVersion]) -> Vec<RegistryChange> {
    let mut changes = vec![RegistryChange::MaxId(state.max_id())];
    changes.extend(
        entries
            .iter()
            .rev()
            .map(|entry| RegistryChange::Remove { subject: subject.to_owned(), version: entry.version }),
    );
    if state.versions(subject).count() == entries.len() {
        let kinds = [SettingKind::Mode, SettingKind::Config]
            .into_iter()
            .filter(|kind| state.setting(*kind, Some(subject)).is_some());
        changes.extend(kinds.map(|kind| RegistryChange::Set {
            kind,
            subject: Some(subject.to_owned()),
            value: None,
        }));
    }
    changes
}
