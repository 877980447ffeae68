//! Warnings that a library's user must see even without a `tracing` subscriber.

use std::fmt::Display;

use tracing::subscriber::NoSubscriber;

/// Logs `message` as a warning, or prints it to stderr if the program has installed no `tracing` subscriber.
pub fn warn(message: &dyn Display) {
    if tracing::dispatcher::get_default(tracing::Dispatch::is::<NoSubscriber>) {
        eprintln!("tidemill: warning: {message}");
    } else {
        tracing::warn!(target: "tidemill", "{message}");
    }
}
