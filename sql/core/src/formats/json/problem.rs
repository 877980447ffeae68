//! A JSON decoding error with the path to the offending value.

use crate::formats::FormatError;

/// The path is built from the inside out. Boxed, so that the `Result` of every read stays small.
#[derive(Debug)]
pub(in crate::formats) struct Problem(Box<ProblemDetails>);

#[derive(Debug)]
struct ProblemDetails {
    message: String,
    path: String,
}

impl Problem {
    pub(super) fn new(message: impl Into<String>) -> Self {
        Self(Box::new(ProblemDetails { message: message.into(), path: String::new() }))
    }

    /// Prepends a path segment.
    pub(super) fn within(mut self, part: &str) -> Self {
        self.0.path.insert_str(0, part);
        self
    }
}

impl From<Problem> for FormatError {
    fn from(Problem(texts): Problem) -> Self {
        Self::Data(format!("{}, path: ${}", texts.message, texts.path))
    }
}
