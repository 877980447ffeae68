//! Event-time windows: `window` defines a window and a windowed key; `time_windows`, `sliding_windows` and
//! `session_windows` specify aggregations, and `join_windows` stream-stream joins.

mod join_windows;
mod session_windows;
mod sliding_windows;
mod time_windows;
mod window;

pub use join_windows::JoinWindows;
pub use session_windows::SessionWindows;
pub use sliding_windows::SlidingWindows;
pub use time_windows::TimeWindows;
pub use window::{Window, Windowed};

pub(crate) use window::saturating_ms;
