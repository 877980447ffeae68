//! The configuration mechanism of every Tidemill role.
//!
//! Each role declares its keys once, in a text table (see [`Catalog`]). Validation, warnings, defaults and the
//! reference page all come from that table.
//!
//! In reading order: `key` and `kind` describe one key, `catalog` the keys of a role, `settings` their validated
//! values, `file` reads files, `providers` resolves `${provider:...}` references, `reference` renders documentation.

mod catalog;
mod file;
mod key;
mod kind;
mod providers;
mod reference;
mod settings;
mod warn;

pub use catalog::{Catalog, InvalidSetting, Warning, has_url_password, is_secret_name};
pub use file::{FileError, InvalidEscape, decode, parse_properties, read_properties, read_text};
pub use key::{Key, Status};
pub use kind::{Accepts, Kind, list_elements};
pub use providers::{ProviderError, Providers, resolve_references};
pub use settings::Settings;
pub use warn::warn;

/// Configuration keys and their values as text.
pub type Properties = std::collections::BTreeMap<String, String>;
