//! The public items of `tidemill_recovery`, one on each line. Compiled, never called.

use std::fmt::Debug;
use std::hash::Hash;
use tidemill_recovery::{Recoverable, Recovery};

fn recovery_variants(this: Recovery) { match this { Recovery::Retry => {} Recovery::Refresh => {} Recovery::Abort => {} Recovery::Fenced => {} Recovery::Corrupt => {} Recovery::Fatal => {} } }
fn recovery_traits() where Recovery: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + Hash {}
fn recoverable_recovery<This: Recoverable>(this: &This) { let _: Recovery = <This as Recoverable>::recovery(this); }
#[derive(Debug)] struct Failure; impl std::fmt::Display for Failure { fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result { unreachable!() } } impl std::error::Error for Failure {} impl Recoverable for Failure { fn recovery(&self) -> Recovery { unreachable!() } }
