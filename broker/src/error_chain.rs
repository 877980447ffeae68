//! Inspects and formats an error and its causes.

use std::error::Error;

/// Joins the messages of `error` and its causes, skipping consecutive duplicates.
pub(crate) fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut last = text.clone();
    let mut cause = error.source();
    while let Some(error) = cause {
        let told = error.to_string();
        if told != last {
            text = format!("{text}: {told}");
        }
        last = told;
        cause = error.source();
    }
    text
}

/// Returns the error of the operating system among `error` and its causes.
pub(crate) fn io_cause<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a std::io::Error> {
    std::iter::successors(Some(error), |error| (*error).source()).find_map(|error| error.downcast_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("{told}")]
    struct Told {
        told: &'static str,
        #[source]
        cause: Option<Box<Told>>,
    }

    #[test]
    fn error_chain_lists_causes_in_order_without_repetition() {
        let root = Told { told: "no space", cause: None };
        let same = Told { told: "cannot write", cause: Some(Box::new(root)) };
        let top = Told { told: "cannot write", cause: Some(Box::new(same)) };
        assert_eq!(chain(&top), "cannot write: no space");
    }
}
