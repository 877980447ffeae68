//! The public items of `tidemill_config`, one on each line. Compiled, never called.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;
use tidemill_config::{
    Accepts, Catalog, FileError, InvalidEscape, InvalidSetting, Key, Kind, Properties, ProviderError,
    Providers, Settings, Status, Warning,
};

fn catalog_new(table: &'static str) { let _: Catalog = <Catalog>::new(table); }
fn catalog_including(this: Catalog, prefix: &'static str, other: &'static Catalog) { let _: Catalog = <Catalog>::including(this, prefix, other); }
fn catalog_empty_is_unset(this: Catalog) { let _: Catalog = <Catalog>::empty_is_unset(this); }
fn catalog_keys(this: &Catalog) { let _: &Key = <Catalog>::keys(this).into_iter().next().unwrap(); }
fn catalog_find(this: &Catalog, name: &str) { let _: Option<&Key> = <Catalog>::find(this, name); }
fn catalog_names(this: &Catalog) { let _: Vec<String> = <Catalog>::names(this); }
fn catalog_read(this: &Catalog, properties: &Properties) { let _: Result<Settings<'_>, InvalidSetting> = <Catalog>::read(this, properties); }
fn catalog_select(this: &Catalog, properties: &Properties, prefixes: &[&str]) { let _: Properties = <Catalog>::select(this, properties, prefixes); }
fn catalog_reference(this: &Catalog) { let _: String = <Catalog>::reference(this); }
fn catalog_traits() where Catalog: Send + Sync + Debug {}
fn invalid_setting_fields(this: InvalidSetting) { let _: String = this.key; let _: String = this.value; let _: String = this.expected; }
fn invalid_setting_new(key: &str, value: &str, expected: impl Into<String>) { let _: InvalidSetting = <InvalidSetting>::new(key, value, expected); }
fn invalid_setting_traits() where InvalidSetting: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn warning_fields(this: Warning) { let _: String = this.key; let _: String = this.message; }
fn warning_no_effect(key: &str, reason: &str) { let _: Warning = <Warning>::no_effect(key, reason); }
fn warning_unknown(key: &str, known: impl IntoIterator<Item = impl AsRef<str>>) { let _: Warning = <Warning>::unknown(key, known); }
fn warning_traits() where Warning: Send + Sync + Debug + Clone + PartialEq + Eq + Display {}
fn call_has_url_password(value: &str) { let _: bool = tidemill_config::has_url_password(value); }
fn call_is_secret_name(key: &str) { let _: bool = tidemill_config::is_secret_name(key); }
fn file_error_variants(this: FileError) { match this { FileError::Read { path, source } => { let _: PathBuf = path; let _: std::io::Error = source; } FileError::Syntax { path, source } => { let _: PathBuf = path; let _: InvalidEscape = source; } _ => {} } }
fn file_error_traits() where FileError: Send + Sync + Debug + Error + Display {}
fn invalid_escape_fields(this: InvalidEscape) { let _: usize = this.line; let _: String = this.sequence; }
fn invalid_escape_traits() where InvalidEscape: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn call_decode(bytes: &[u8]) { let _: String = tidemill_config::decode(bytes); }
fn call_parse_properties(text: &str) { let _: Result<Properties, InvalidEscape> = tidemill_config::parse_properties(text); }
fn call_read_properties(path: impl AsRef<Path>) { let _: Result<Properties, FileError> = tidemill_config::read_properties(path); }
fn call_read_text(path: &Path) { let _: Result<String, FileError> = tidemill_config::read_text(path); }
fn key_fields(this: Key) { let _: &'static str = this.name; let _: Kind = this.kind; let _: Option<&'static str> = this.default; let _: Accepts = this.accepts; let _: Status = this.status; let _: &'static str = this.meaning; }
fn key_has_flag(this: &Key, flag: &str) { let _: bool = <Key>::has_flag(this, flag); }
fn key_flag_arguments(this: &Key, name: &str) { let _: &'static str = <Key>::flag_arguments(this, name).into_iter().next().unwrap(); }
fn key_alias_of(this: &Key) { let _: Option<&'static str> = <Key>::alias_of(this); }
fn key_check(this: &Key, value: &str) { let _: Result<String, String> = <Key>::check(this, value); }
fn key_traits() where Key: Send + Sync + Debug + Clone + PartialEq {}
fn status_variants(this: Status) { match this { Status::Honoured => {} Status::Ignored => {} Status::Unsupported => {} _ => {} } }
fn status_traits() where Status: Send + Sync + Debug + Clone + Copy + PartialEq + Eq {}
fn accepts_variants(this: Accepts) { match this { Accepts::Anything => {} Accepts::AtLeast(field0) => { let _: i64 = field0; } Accepts::Between { min, max, or } => { let _: i64 = min; let _: i64 = max; let _: Option<i64> = or; } Accepts::Fraction { min, max } => { let _: f64 = min; let _: f64 = max; } Accepts::OneOf(field0) => { let _: Vec<&'static str> = field0; } Accepts::OneOfInAnyCase(field0) => { let _: Vec<&'static str> = field0; } Accepts::NonEmpty => {} Accepts::ThrottledReplicas => {} } }
fn accepts_check(this: &Accepts, kind: Kind, value: &str) { let _: Result<String, String> = <Accepts>::check(this, kind, value); }
fn accepts_traits() where Accepts: Send + Sync + Debug + Clone + PartialEq {}
fn kind_variants(this: Kind) { match this { Kind::Boolean => {} Kind::String => {} Kind::Int => {} Kind::Short => {} Kind::Long => {} Kind::Double => {} Kind::List => {} Kind::Class => {} Kind::Password => {} } }
fn kind_wire_id(this: Kind) { let _: i8 = <Kind>::wire_id(this); }
fn kind_traits() where Kind: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + Hash {}
fn call_list_elements(value: &str) { let _: Vec<&str> = tidemill_config::list_elements(value); }
fn provider_error_traits() where ProviderError: Send + Sync + Debug + Error + Display {}
fn providers_restricted(properties: &Properties) { let _: Result<Providers, InvalidSetting> = <Providers>::restricted(properties); }
fn providers_is_reference(this: &Providers, value: &str) { let _: bool = <Providers>::is_reference(this, value); }
fn providers_resolve(this: &Providers, key: &str, value: &str, secrets: &mut Vec<String>) { let _: Result<String, ProviderError> = <Providers>::resolve(this, key, value, secrets); }
fn providers_traits() where Providers: Send + Sync + Debug + Clone {}
fn call_resolve_references(properties: &Properties) { let _: Result<Properties, InvalidSetting> = tidemill_config::resolve_references(properties); }
fn settings_values<'a>(this: &Settings<'a>) { let _: &Properties = <Settings<'a>>::values(this); }
fn settings_warnings<'a>(this: &Settings<'a>) { let _: &[Warning] = <Settings<'a>>::warnings(this); }
fn settings_is_set<'a>(this: &Settings<'a>, name: &str) { let _: bool = <Settings<'a>>::is_set(this, name); }
fn settings_optional<'a>(this: &Settings<'a>, name: &str) { let _: Option<&str> = <Settings<'a>>::optional(this, name); }
fn settings_text<'a>(this: &Settings<'a>, name: &str) { let _: &str = <Settings<'a>>::text(this, name); }
fn settings_list<'a>(this: &Settings<'a>, name: &str) { let _: Vec<&str> = <Settings<'a>>::list(this, name); }
fn settings_boolean<'a>(this: &Settings<'a>, name: &str) { let _: bool = <Settings<'a>>::boolean(this, name); }
fn settings_optional_integer<'a, T: FromStr>(this: &Settings<'a>, name: &str) { let _: Option<T> = <Settings<'a>>::optional_integer::<T>(this, name); }
fn settings_integer<'a, T: FromStr>(this: &Settings<'a>, name: &str) { let _: T = <Settings<'a>>::integer::<T>(this, name); }
fn settings_millis<'a>(this: &Settings<'a>, name: &str) { let _: Duration = <Settings<'a>>::millis(this, name); }
fn settings_traits() where Settings<'static>: Send + Sync + Debug {}
fn call_warn(message: &dyn Display) { let _: () = tidemill_config::warn(message); }
fn properties_alias(this: Properties) { let _: BTreeMap<String, String> = this; }
