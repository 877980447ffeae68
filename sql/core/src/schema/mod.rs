//! SQL types (`sql_type`, `exact_type`) and schemas (`columns`), displayed as in ksqlDB, the pseudo columns and window bounds
//! (`system_columns`), and the parts of a row that a query reads (`needed`).

mod columns;
mod exact_type;
mod needed;
mod sql_type;
mod system_columns;

pub use columns::{Column, Namespace, ROW_KEY, Schema, VIEW_KEY};
pub use exact_type::{EnumType, ExactType, UNBOUNDED_DECIMAL};
pub use needed::Needed;
pub use sql_type::{SqlType, StructField, quoted};
pub use system_columns::{
    PSEUDO_COLUMNS, ROWOFFSET, ROWPARTITION, ROWTIME, WINDOW_BOUNDS, WINDOW_END, WINDOW_START, extended,
    is_pseudo, is_system, is_window_bound, starred,
};
