//! The public items of `tidemill_text`, one on each line. Compiled, never called.

use std::convert::identity;
use std::error::Error;
use std::fmt::Debug;
use tidemill_text::NumberText;

fn call_plain_json_length(text: &str) { let _: Option<usize> = tidemill_text::plain_json_length(text); }
fn call_nearest<T>(given: &str, known: impl IntoIterator<Item = T>, name: impl for<'a> Fn(&'a T) -> &'a str) { let _: Option<T> = tidemill_text::nearest::<T>(given, known, name); }
fn number_text_literal<T>(this: NumberText<T>) { let _ = NumberText { 0: identity::<T>(this.0) }; }
fn number_text_debug<T: Debug>() { fn check<T: Debug, Checked: Debug>() {} check::<T, NumberText<T>>(); }
fn number_text_clone<T: Clone>() { fn check<T: Clone, Checked: Clone>() {} check::<T, NumberText<T>>(); }
fn number_text_copy<T: Copy>() { fn check<T: Copy, Checked: Copy>() {} check::<T, NumberText<T>>(); }
fn call_root_cause(error: &dyn Error) { let _: String = tidemill_text::root_cause(error); }
