//! The new public items of `tidemill_connect_api`, one on each line. Compiled, never called.

use bytes::Bytes;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::future::Future;
use std::hash::Hash;
use std::pin::Pin;
use tidemill_connect_api::{
    BoxFuture, CalendarTime, Config, ConfigKey, ConfigProblem, ConfigType, Connector, ConnectorError,
    DataError, Datum, LogicalType, Moment, Origin, Placeholder, Schema, SchemaMismatch, TimeUnit,
    TopicPartition, Value,
};
use tidemill_recovery::Recoverable;

fn call_write_text(json: &mut Vec<u8>, text: &str) { let _: () = tidemill_connect_api::json::write_text(json, text); }
fn call_write_bytes(json: &mut Vec<u8>, bytes: &[u8]) { let _: () = tidemill_connect_api::json::write_bytes(json, bytes); }
fn call_write_list<T>(json: &mut Vec<u8>, argument1: &[u8; 2], items: impl IntoIterator<Item = T>, write: impl FnMut(&mut Vec<u8>, T)) { let _: () = tidemill_connect_api::json::write_list::<T>(json, argument1, items, write); }
fn calendar_time_fields(this: CalendarTime) { let _: i64 = this.year; let _: i8 = this.month; let _: i8 = this.day; let _: i128 = this.nanos_of_day; }
fn calendar_time_time_text(this: &CalendarTime) { let _: String = <CalendarTime>::time_text(this); }
fn calendar_time_traits() where CalendarTime: Send + Sync + Debug + Clone + Copy + PartialEq + Eq {}
fn moment_variants(this: Moment) { match this { Moment::NegativeInfinity => {} Moment::Finite(field0) => { let _: i128 = field0; } Moment::Infinity => {} _ => {} } }
fn moment_of_days(days: i64) { let _: Moment = <Moment>::of_days(days); }
fn moment_of_timestamp(number: i64, unit: TimeUnit) { let _: Moment = <Moment>::of_timestamp(number, unit); }
fn moment_parse(text: &str) { let _: Option<Moment> = <Moment>::parse(text); }
fn moment_millis(this: Moment) { let _: i64 = <Moment>::millis(this); }
fn moment_days(this: Moment) { let _: i32 = <Moment>::days(this); }
fn moment_calendar(this: Moment) { let _: Result<CalendarTime, &'static str> = <Moment>::calendar(this); }
fn moment_iso_text(this: Moment, has_time: bool) { let _: String = <Moment>::iso_text(this, has_time); }
fn moment_traits() where Moment: Send + Sync + Debug + Clone + Copy + PartialEq + Eq {}
fn call_date_of_days(days: i64) { let _: (i64, i8, i8) = tidemill_connect_api::date_of_days(days); }
fn call_days_of_date(year: i64, month: i64, day: i64) { let _: Option<i64> = tidemill_connect_api::days_of_date(year, month, day); }
fn config_key_new(name: &'static str, kind: ConfigType, documentation: &'static str) { let _: ConfigKey = <ConfigKey>::new(name, kind, documentation); }
fn config_key_or(this: ConfigKey, default: &'static str) { let _: ConfigKey = <ConfigKey>::or(this, default); }
fn config_key_optional(this: ConfigKey) { let _: ConfigKey = <ConfigKey>::optional(this); }
fn config_key_group(this: ConfigKey, group: &'static str) { let _: ConfigKey = <ConfigKey>::group(this, group); }
fn config_key_one_of(this: ConfigKey, allowed: &'static [&'static str]) { let _: ConfigKey = <ConfigKey>::one_of(this, allowed); }
fn config_key_at_least(this: ConfigKey, min: i64) { let _: ConfigKey = <ConfigKey>::at_least(this, min); }
fn config_problem_traits() where ConfigProblem: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn box_future_alias<'a, T>(this: BoxFuture<'a, T>) { let _: Pin<Box<dyn Future<Output = T> + Send + 'a>> = this; }
fn connector_ignored_keys<This: Connector>(this: &This) { let _: Vec<&'static str> = <This as Connector>::ignored_keys(this); }
fn connector_advise<'a, This: Connector>(this: &'a This, argument1: &'a Config) { let _: BoxFuture<'a, Vec<String>> = <This as Connector>::advise(this, argument1); }
fn connector_error_traits() where ConnectorError: Send + Sync + Debug + Error + Display + Recoverable {}
fn data_error_traits() where DataError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display + From<SchemaMismatch> {}
fn call_decimal_bytes(unscaled: i128) { let _: Vec<u8> = tidemill_connect_api::decimal_bytes(unscaled); }
fn call_decimal_from_text(text: &str, scale: i32) { let _: Option<Bytes> = tidemill_connect_api::decimal_from_text(text, scale); }
fn call_decimal_from_unscaled(unscaled: i128) { let _: Bytes = tidemill_connect_api::decimal_from_unscaled(unscaled); }
fn logical_type_variants(this: LogicalType) { match this { LogicalType::Decimal => {} LogicalType::VariableDecimal => {} LogicalType::Date => {} LogicalType::Time(field0) => { let _: TimeUnit = field0; } LogicalType::Timestamp(field0) => { let _: TimeUnit = field0; } LogicalType::Duration(field0) => { let _: TimeUnit = field0; } LogicalType::IsoDate => {} LogicalType::IsoTime => {} LogicalType::IsoTimestamp => {} LogicalType::ZonedTime => {} LogicalType::ZonedTimestamp => {} LogicalType::Interval => {} LogicalType::Json => {} LogicalType::Uuid => {} LogicalType::Xml => {} LogicalType::Enum => {} LogicalType::Ltree => {} LogicalType::Tsvector => {} LogicalType::Bits => {} LogicalType::Point => {} LogicalType::SparseVector => {} _ => {} } }
fn logical_type_named(name: &str) { let _: Option<LogicalType> = <LogicalType>::named(name); }
fn logical_type_of(schema: &Schema) { let _: Option<LogicalType> = <LogicalType>::of(schema); }
fn logical_type_name(this: LogicalType) { let _: &'static str = <LogicalType>::name(this); }
fn logical_type_moment(this: LogicalType, number: i64) { let _: Option<Moment> = <LogicalType>::moment(this, number); }
fn logical_type_iso_text(this: LogicalType, number: i64) { let _: Option<String> = <LogicalType>::iso_text(this, number); }
fn logical_type_traits() where LogicalType: Send + Sync + Debug + Clone + Copy + PartialEq + Eq {}
fn time_unit_variants(this: TimeUnit) { match this { TimeUnit::Millis => {} TimeUnit::Micros => {} TimeUnit::Nanos => {} _ => {} } }
fn time_unit_nanos(this: TimeUnit, count: i64) { let _: i128 = <TimeUnit>::nanos(this, count); }
fn time_unit_traits() where TimeUnit: Send + Sync + Debug + Clone + Copy + PartialEq + Eq {}
fn placeholder_default() { let _: &str = <Placeholder>::DEFAULT; }
fn placeholder_new(text: &str) { let _: Placeholder = <Placeholder>::new(text); }
fn placeholder_of_pairs(this: &Placeholder) { let _: Value = <Placeholder>::of_pairs(this); }
fn placeholder_of(this: &Placeholder, schema: &Schema) { let _: Value = <Placeholder>::of(this, schema); }
fn placeholder_matches(this: &Placeholder, value: &Value) { let _: bool = <Placeholder>::matches(this, value); }
fn placeholder_traits() where Placeholder: Send + Sync + Debug + Clone + PartialEq + Eq + Default {}
fn origin_traits() where Origin: Send + Sync + Debug + Clone + PartialEq + Eq + Display {}
fn topic_partition_traits() where TopicPartition: Send + Sync + Debug + Clone + PartialEq + Eq + PartialOrd + Ord + Hash + Display {}
fn date_constant() { let _: &&str = &tidemill_connect_api::DATE; }
fn decimal_constant() { let _: &&str = &tidemill_connect_api::DECIMAL; }
fn time_constant() { let _: &&str = &tidemill_connect_api::TIME; }
fn timestamp_constant() { let _: &&str = &tidemill_connect_api::TIMESTAMP; }
fn reexport_nearest() { use tidemill_connect_api::nearest; }
fn datum_null() { let _: Datum = <Datum>::NULL; }
fn datum_traits() where Datum: Send + Sync + Debug + Clone + PartialEq + Display {}
fn schema_mismatch_traits() where SchemaMismatch: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
