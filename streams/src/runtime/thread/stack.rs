//! The stack size of threads that run user-supplied expressions.

/// Stack size of the threads that parse or evaluate SQL expressions, which includes stream threads.
///
/// The deepest expressions that the parser accepts need about 11 MiB in an unoptimised build; the default is 2 MiB.
/// Only the pages that a thread touches use memory.
pub const THREAD_STACK_BYTES: usize = 16 << 20;
