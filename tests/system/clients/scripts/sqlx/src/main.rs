//! sqlx, which declares the type of each parameter, and checks that of each column.

use std::fmt::Debug;

use futures_util::TryStreamExt;
use sqlx::postgres::types::PgInterval;
use sqlx::postgres::{PgConnection, PgRow};
use sqlx::types::chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime, Utc};
use sqlx::types::{BigDecimal, Uuid};
use sqlx::{AssertSqlSafe, Connection, Decode, Encode, Postgres, Row, Type};

const COLUMNS: &str = "SELECT table_name, column_name, data_type FROM information_schema.columns \
                       WHERE table_schema = $1 ORDER BY 1, ordinal_position";

async fn round_trip<T>(connection: &mut PgConnection, item: &PgRow, name: &str) -> sqlx::Result<()>
where
    T: Debug + Type<Postgres> + for<'a> Decode<'a, Postgres> + for<'a> Encode<'a, Postgres>,
{
    for _ in 0..10 {
        let text = format!("SELECT {name}, {name}::text FROM items WHERE {name} = $1");
        let row = sqlx::query(AssertSqlSafe(text)).bind(item.try_get::<T, _>(name)?).fetch_one(&mut *connection).await?;
        println!("{:?} {}", row.try_get::<T, _>(0)?, row.try_get::<String, _>(1)?);
    }
    Ok(())
}

macro_rules! round_trips {
    ($connection:expr, $item:expr, $($name:ident: $kind:ty),*) => {
        $(round_trip::<$kind>($connection, $item, stringify!($name)).await?;)*
    };
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> sqlx::Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let connection = &mut PgConnection::connect(&arguments[1]).await?;
    if arguments.len() > 2 {
        sqlx::raw_sql("SET 'auto.offset.reset' = 'earliest'").execute(&mut *connection).await?;
        let mut changes = sqlx::query_scalar::<_, i32>("SELECT id FROM items EMIT CHANGES").fetch(connection);
        for _ in 0..3 {
            println!("{}", changes.try_next().await?.unwrap_or_default());
        }
        return Ok(());
    }
    sqlx::raw_sql("SET TIME ZONE 'Europe/Berlin'").execute(&mut *connection).await?;
    let columns: Vec<(String, String, String)> = sqlx::query_as(COLUMNS).bind("public").fetch_all(&mut *connection).await?;
    println!("{columns:?}");
    let item = sqlx::query("SELECT * FROM items WHERE id = $1").bind(1).fetch_one(&mut *connection).await?;
    round_trips!(
        connection, &item, id: i32, flag: bool, small: i16, big: i64, ratio: f32, weight: f64, price: BigDecimal,
        exact: BigDecimal, name: String, note: String, data: Vec<u8>, day: NaiveDate, clock: NaiveTime, moment: NaiveDateTime,
        instant: DateTime<Utc>, span: PgInterval, uid: Uuid, doc: serde_json::Value, tags: Vec<String>, counts: Vec<i32>
    );
    Ok(())
}
