//! The routes under `/subjects` and `/compatibility`.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use tidemill_access::Operation::{Alter, Describe};

use super::call::RestCall;
use super::schemas::entry_json;
use crate::deletion;
use crate::error::ApiError;
use crate::registration::{self, CandidateSchema, Submission};
use crate::state::LATEST;

/// Reads the schema in the body. The caller must be allowed to describe the subjects that it references.
fn submission(call: &RestCall) -> Result<Submission, ApiError> {
    let submission: Submission = call.body()?;
    let mut references = submission.references.iter().flatten();
    references.try_for_each(|reference| call.authorize(Some(&reference.subject), Describe))?;
    Ok(submission)
}

pub(super) fn list(call: &RestCall) -> Result<Json, ApiError> {
    let state = call.service.store.current()?;
    let subjects: BTreeSet<&str> = state.in_scope(None).map(|entry| entry.subject.as_str()).collect();
    let is_listed =
        |subject: &&str| call.selects(state.live(subject).next().is_none()) && call.lists(subject);
    Ok(call.paged(subjects.into_iter().filter(is_listed)).collect())
}

pub(super) fn versions(call: &RestCall) -> Result<Json, ApiError> {
    let state = call.service.store.current()?;
    let subject = call.subject(&state, Describe)?;
    let versions: Vec<i32> = state
        .versions(subject)
        .filter(|entry| call.selects(entry.deleted))
        .map(|entry| entry.version)
        .collect();
    if versions.is_empty() {
        Err(ApiError::NoSubject(subject.to_owned()))
    } else {
        Ok(call.paged(versions).collect())
    }
}

pub(super) fn version(call: &RestCall) -> Result<Json, ApiError> {
    let state = call.service.store.current()?;
    let entry = state.version(
        call.subject(&state, Describe)?,
        call.version()?.unwrap_or(LATEST),
        call.flag("deleted"),
    )?;
    entry_json(call, &state, entry)
}

pub(super) fn referenced_by(call: &RestCall) -> Result<Json, ApiError> {
    let state = call.service.store.current()?;
    let entry = state.version(call.subject(&state, Describe)?, call.version()?.unwrap_or(LATEST), true)?;
    let referrers = state.referrers(entry).filter(|referrer| call.selects(referrer.deleted));
    Ok(call.paged(BTreeSet::from_iter(referrers.map(|referrer| referrer.id))).collect())
}

pub(super) fn look_up(call: &RestCall) -> Result<Json, ApiError> {
    let state = call.service.store.current()?;
    let subject = call.subject(&state, Describe)?;
    let entries = || state.versions(subject).filter(|entry| call.selects(entry.deleted));
    entries().next().ok_or_else(|| ApiError::NoSubject(subject.to_owned()))?;
    let candidate = CandidateSchema::new(&state, subject, &submission(call)?, call.flag("normalize"))?;
    let Some(entry) = candidate.find(entries()) else {
        candidate.check_names()?;
        return Err(ApiError::NoSchema);
    };
    entry_json(call, &state, entry)
}

pub(super) fn register(call: &RestCall) -> Result<Json, ApiError> {
    call.scope(Alter)?;
    let service = &call.service;
    let submission = submission(call)?;
    let entry = service.store.update(|state| {
        registration::register(
            state,
            service.rules,
            call.subject(state, Alter)?,
            &submission,
            call.flag("normalize"),
        )
    })?;
    entry_json(call, &service.store.cached(), &entry)
}

pub(super) fn check(call: &RestCall) -> Result<Json, ApiError> {
    let state = call.service.store.current()?;
    let subject = call.subject(&state, Describe)?;
    let rules = call.service.rules;
    let candidate = CandidateSchema::new(&state, subject, &submission(call)?, call.flag("normalize"))?;
    let messages = match call.version()? {
        None => candidate.violations(rules, state.live(subject))?,
        Some(LATEST) => candidate.violations(rules, state.live(subject).next_back().into_iter())?,
        Some(version) => {
            let entry = state.version(subject, version, false).map_err(|_| ApiError::NoVersion(version))?;
            candidate.violations(rules, [entry].into_iter())?
        }
    };
    let mut response = json!({ "is_compatible": messages.is_empty() });
    if call.flag("verbose") {
        response["messages"] = messages.into();
    }
    Ok(response)
}

pub(super) fn delete(call: &RestCall) -> Result<Json, ApiError> {
    let delete =
        |state: &_| deletion::delete_subject(state, call.subject(state, Alter)?, call.flag("permanent"));
    call.service.store.update(delete).map(Json::from)
}

pub(super) fn delete_version(call: &RestCall) -> Result<Json, ApiError> {
    // A retry after an unknown outcome must not delete the version before the latest as well.
    let resolved = std::cell::Cell::new(call.version()?.unwrap_or(LATEST));
    let deleted = call.service.store.update(|state| {
        let decision = deletion::delete_version(
            state,
            call.subject(state, Alter)?,
            resolved.get(),
            call.flag("permanent"),
        )?;
        resolved.set(decision.response);
        Ok(decision)
    });
    deleted.map(Json::from)
}
