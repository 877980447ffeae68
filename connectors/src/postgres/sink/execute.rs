//! Executes one planned statement, passing its rows through `COPY` or as array parameters.

use std::borrow::Cow;
use std::ops::Range;

use sqlx::AssertSqlSafe;
use sqlx::Postgres;
use sqlx::postgres::PgArguments;
use sqlx::postgres::{PgBindIterExt, PgConnection};
use sqlx::query::Query;

use super::plan::PlanStep;
use super::row_text::take_length_prefixed;
use super::statement::StatementAction;

/// Runs a statement, whose rows are in `text`.
pub(super) async fn run(
    connection: &mut PgConnection,
    PlanStep { statement, rows }: &PlanStep<'_>,
    text: &[u8],
) -> Result<(), sqlx::Error> {
    if statement.action == StatementAction::Copy {
        let mut copy = connection.copy_in_raw(&statement.sql[0]).await?;
        copy.send(lines(text, rows)).await?;
        return copy.finish().await.map(drop);
    }
    let mut missing = 0;
    for sql in &statement.sql {
        let query = with_rows(sql, rows.iter().map(|row| &text[row.clone()]).collect(), statement.columns);
        missing = (rows.len() as u64).saturating_sub(query.execute(&mut *connection).await?.rows_affected());
    }
    if statement.action == StatementAction::PartialUpsert && missing > 0 {
        tracing::warn!(
            table = statement.table,
            missing,
            "skipping updates of missing rows, which cannot be inserted without the unchanged TOAST value \
             of a NOT NULL column; unless the source is replaying changes, set REPLICA IDENTITY FULL there"
        );
    }
    Ok(())
}

/// Binds length-prefixed rows to a query, as one array for each of their columns.
pub(super) fn with_rows(
    sql: &str,
    mut rows: Vec<&[u8]>,
    columns: usize,
) -> Query<'static, Postgres, PgArguments> {
    let mut query = sqlx::query(AssertSqlSafe(sql));
    for _ in 0..columns {
        query = query.bind(rows.iter_mut().map(take_length_prefixed).bind_iter());
    }
    query
}

/// Returns the `COPY` data of `rows`, without copying if they are contiguous.
fn lines<'a>(text: &'a [u8], rows: &[Range<usize>]) -> Cow<'a, [u8]> {
    let is_whole = rows.windows(2).all(|pair| pair[0].end == pair[1].start);
    match (rows.first(), rows.last()) {
        (Some(first), Some(last)) if is_whole => text[first.start..last.end].into(),
        _ => rows.iter().map(|row| &text[row.clone()]).collect::<Vec<_>>().concat().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contiguous_lines_are_not_copied() {
        let neighbours = lines(b"1\n2\n3\n", &[0..2, 2..4]);
        assert!(matches!(neighbours, Cow::Borrowed(b"1\n2\n")), "{neighbours:?}");
        assert_eq!(*lines(b"1\n2\n3\n", &[0..2, 4..6]), *b"1\n3\n");
    }
}
