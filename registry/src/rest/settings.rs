//! The routes under `/config` and `/mode`.

use serde_json::{Map, Value as Json};
use tidemill_access::Operation::{Alter, Describe};

use super::call::RestCall;
use crate::error::ApiError;
use crate::records::SettingKind;
use crate::settings;

fn kind(call: &RestCall) -> SettingKind {
    if call.route.starts_with("/mode") { SettingKind::Mode } else { SettingKind::Config }
}

pub(super) fn get(call: &RestCall) -> Result<Json, ApiError> {
    let subject = call.scope(Describe)?;
    let service = &call.service;
    settings::get(
        &*service.store.current()?,
        service.rules,
        kind(call),
        subject,
        call.flag("defaultToGlobal"),
    )
}

pub(super) fn set_config(call: &RestCall) -> Result<Json, ApiError> {
    let subject = call.scope(Alter)?;
    let request: Map<String, Json> = call.body()?;
    call.service.store.update(|state| settings::set_config(state, call.service.rules, subject, &request))
}

pub(super) fn set_mode(call: &RestCall) -> Result<Json, ApiError> {
    let subject = call.scope(Alter)?;
    let request: Map<String, Json> = call.body()?;
    let mode = request.get("mode").and_then(Json::as_str).unwrap_or_default();
    call.service
        .store
        .update(|state| settings::set_mode(state, call.service.rules, subject, mode, call.flag("force")))
}

pub(super) fn delete(call: &RestCall) -> Result<Json, ApiError> {
    let subject = call.scope(Alter)?;
    call.service.store.update(|state| settings::delete(state, call.service.rules, kind(call), subject))
}
