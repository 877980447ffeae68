//! HTTP support shared by all Tidemill roles: the `guard` in front of every endpoint, the `client`, `metrics`, and
//! `jwt`, which validates tokens with keys that it downloads.

mod client;
mod exposure;
mod guard;
mod jwt;
pub mod metrics;

pub use client::{Client, HttpError, Request, Response, Timeouts, basic_authorization, path_segment};
pub use exposure::warn_if_exposed;
pub use guard::{KEYS, RequestGuard};
pub use jwt::{TokenError, TokenValidator, ValidToken};
pub use reqwest::{Method, StatusCode};
