//! The errors of the REST API, with Confluent's error codes.

use tidemill_schemas::InvalidSchema;

/// Why a request failed. Capitalised messages are those that clients of Confluent's registry know.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ApiError {
    #[error("invalid request: {0}")]
    BadRequest(String),
    #[error("{0}")]
    Denied(String),
    #[error("HTTP 404 Not Found")]
    NoRoute,
    #[error("HTTP 405 Method Not Allowed")]
    WrongMethod,
    #[error("Subject '{0}' not found.")]
    NoSubject(String),
    #[error("Version {0} not found.")]
    NoVersion(i32),
    #[error("Schema {0} not found")]
    NoId(i32),
    #[error("Schema not found")]
    NoSchema,
    #[error("Subject '{0}' was soft deleted. Set permanent=true to delete permanently")]
    SubjectSoftDeleted(String),
    #[error("Subject '{0}' was not deleted first before being permanently deleted")]
    SubjectNotSoftDeleted(String),
    #[error(
        "Subject '{subject}' Version {version} was soft deleted. Set permanent=true to delete permanently"
    )]
    VersionSoftDeleted { subject: String, version: i32 },
    #[error("Subject '{subject}' Version {version} was not deleted first before being permanently deleted")]
    VersionNotSoftDeleted { subject: String, version: i32 },
    #[error("Subject '{0}' does not have subject-level compatibility configured")]
    NoSubjectConfig(String),
    #[error("Subject '{0}' does not have subject-level mode configured")]
    NoSubjectMode(String),
    #[error(
        "Schema being registered is incompatible with an earlier schema for subject \"{subject}\", details: [{}]",
        .reasons.join(", ")
    )]
    Incompatible { subject: String, reasons: Vec<String> },
    #[error("Invalid schema: {0}")]
    InvalidSchema(#[from] InvalidSchema),
    #[error(
        "The specified version '{0}' is not a valid version id. Use a number from 1 to 2147483647, or \"latest\""
    )]
    InvalidVersion(String),
    #[error("{0}")]
    InvalidConfig(String),
    #[error("Invalid mode {0}. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.")]
    InvalidMode(String),
    #[error("{0}")]
    NotPermitted(String),
    #[error(
        "One or more references exist to version {version} of subject '{subject}'; first delete the schemas with ids {ids:?}"
    )]
    Referenced { subject: String, version: i32, ids: Vec<i32> },
    #[error(
        "The specified subject {0:?} is not valid: it must have 1 to 1,000 bytes, no control characters and no context prefix"
    )]
    InvalidSubject(String),
    #[error("The schema is too large: {0}")]
    TooLarge(String),
    #[error("Error in the backend data store: {0}")]
    Store(String),
}

impl ApiError {
    /// Returns `error_code`, whose first three digits are the HTTP status.
    pub(crate) fn code(&self) -> u16 {
        match self {
            Self::BadRequest(_) => 400,
            Self::Denied(_) => 40_301,
            Self::NoRoute => 404,
            Self::WrongMethod => 405,
            Self::NoSubject(_) => 40_401,
            Self::NoVersion(_) => 40_402,
            Self::NoId(_) | Self::NoSchema => 40_403,
            Self::SubjectSoftDeleted(_) => 40_404,
            Self::SubjectNotSoftDeleted(_) => 40_405,
            Self::VersionSoftDeleted { .. } => 40_406,
            Self::VersionNotSoftDeleted { .. } => 40_407,
            Self::NoSubjectConfig(_) => 40_408,
            Self::NoSubjectMode(_) => 40_409,
            Self::Incompatible { .. } => 409,
            Self::InvalidSchema(_) => 42_201,
            Self::InvalidVersion(_) => 42_202,
            Self::InvalidConfig(_) => 42_203,
            Self::InvalidMode(_) => 42_204,
            Self::NotPermitted(_) => 42_205,
            Self::Referenced { .. } => 42_206,
            Self::InvalidSubject(_) => 42_208,
            Self::TooLarge(_) => 42_209,
            Self::Store(_) => 50_001,
        }
    }
}
