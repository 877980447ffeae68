//! Tells the caller of an expression about the functions that fail without failing the expression.
//!
//! A function of ksqlDB or of the user yields NULL if it fails. DataFusion calls it, and has no way to pass a warning back.
//! So the function reports to the scope of its thread, or without one to the tally of its query.

use std::cell::RefCell;

use tidemill_sql_ksql::engine::{Tally, TallyKind};

thread_local! {
    static SCOPE: RefCell<Option<FailureScope>> = const { RefCell::new(None) };
}

#[derive(Default)]
struct FailureScope {
    first_message: Option<String>,
}

/// Restores the enclosing scope, also after a panic.
struct EnclosingScope(Option<FailureScope>);

impl Drop for EnclosingScope {
    fn drop(&mut self) {
        SCOPE.set(self.0.take());
    }
}

/// Returns the result of `evaluate`, and the message of the first function that has failed in it.
pub fn with_first_failure<T>(evaluate: impl FnOnce() -> T) -> (T, Option<String>) {
    let _enclosing = EnclosingScope(SCOPE.replace(Some(FailureScope::default())));
    let result = evaluate();
    (result, SCOPE.take().and_then(|scope| scope.first_message))
}

pub(crate) fn report_failure(tally: &Tally, message: impl FnOnce() -> String) {
    SCOPE.with_borrow_mut(|scope| match scope {
        Some(scope) => drop(scope.first_message.get_or_insert_with(message)),
        None => tally.add(TallyKind::Failed, message),
    });
}
