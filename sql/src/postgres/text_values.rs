//! The values of a REST response in the text form of the Postgres port, which the shell's CSV output has too.

use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::{TimeZone, ValueError};
use tidemill_sql_core::value::Value;
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_standard::QuerySettings;

use super::encoding::ResultColumn;
use super::statement::Sql;

pub(crate) struct TextValues {
    columns: Vec<ResultColumn>,
    zone: TimeZone,
}

impl TextValues {
    /// Only the zone of `settings` counts, so that no dialect rounds a value.
    pub(crate) fn new(columns: &[SelectedColumn], settings: &QuerySettings) -> Self {
        Self {
            columns: ResultColumn::all(columns, &Sql::generated(String::new(), Dialect::Postgres), false),
            zone: settings.time_zone.as_deref().and_then(TimeZone::of_setting).unwrap_or(TimeZone::UTC),
        }
    }

    pub(crate) fn of(&self, row: &[Value]) -> Result<Vec<Option<String>>, ValueError> {
        let text = |(column, value): (&ResultColumn, &Value)| {
            Ok(column
                .encode(value, false, &self.zone)?
                .map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
        };
        self.columns.iter().zip(row).map(text).collect()
    }
}
