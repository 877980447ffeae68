//! `CONVERT_TZ`: shifts a timestamp by the offset between two time zones.

use jiff::Timestamp;
use tidemill_sql_core::value::Value;

use super::TIMESTAMP;
use super::pattern::find_zone;
use crate::functions::argument_cache::ArgumentCache;
use crate::functions::overload::{failure, string};
use crate::functions::signature::{Function, Overload, ParameterKind};

pub(super) const CONVERT_TZ: Function = Function {
    name: "CONVERT_TZ",
    description: "Converts a timestamp from local time in fromTimeZone to local time in toTimeZone.",
    overloads: &[Overload::made(
        &[TIMESTAMP, string("fromTimeZone"), string("toTimeZone")],
        ParameterKind::Timestamp,
        |_| {
            let from_zones = ArgumentCache::new(find_zone);
            let to_zones = ArgumentCache::new(find_zone);
            Box::new(move |arguments| {
                let [Value::Timestamp(milliseconds), Value::String(from), Value::String(to)] = arguments
                else {
                    return Ok(Value::Null);
                };
                let Ok(time) = Timestamp::from_millisecond(*milliseconds) else {
                    return failure(format!("timestamp {milliseconds} is out of range"));
                };
                let from = from_zones.with(from, |zone| Ok(zone.to_offset(time).seconds()))?;
                let to = to_zones.with(to, |zone| Ok(zone.to_offset(time).seconds()))?;
                Ok(Value::Timestamp(milliseconds + i64::from(to - from) * 1_000))
            })
        },
    )],
};
