//! HTTP support shared by all Tidemill roles: the `guard` in front of every endpoint, and the `client`.

mod client;
mod guard;

pub use client::{Client, HttpError, Request, Response, Timeouts, path_segment};
pub use guard::{KEYS, RequestGuard, listen_address};
pub use reqwest::{Method, StatusCode};
