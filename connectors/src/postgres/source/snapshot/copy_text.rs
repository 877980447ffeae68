//! Parses the text format of `COPY .. TO STDOUT`: one line per row, tab-separated values, `\N` for null, and
//! backslash escapes (Postgres manual, "COPY").

use std::borrow::Cow;
use std::future::poll_fn;

use bytes::Bytes;
use sqlx::postgres::PgConnection;
use tidemill_connect_api::ConnectorError;

use crate::postgres::connection::failure;
use crate::postgres::source::replication::pgoutput::{Cell, DecodeError};

/// The rows of a query, up to a size limit.
#[derive(Debug, Default)]
pub(crate) struct CopiedRows {
    pub(crate) lines: Vec<Bytes>,
    /// The total number of rows, including discarded ones.
    pub(crate) count: usize,
}

/// Reads the rows of a query, and keeps the first up to about `max_bytes`.
pub(crate) async fn copy(
    connection: &mut PgConnection,
    query: &str,
    max_bytes: usize,
) -> Result<CopiedRows, ConnectorError> {
    let failed = |error| failure(format!("read rows with {query}"), error);
    let copy = format!("COPY ({query}) TO STDOUT");
    let mut lines = connection.copy_out_raw(&copy).await.map_err(failed)?;
    let mut copied = CopiedRows::default();
    let mut size = 0;
    while let Some(line) = poll_fn(|context| lines.as_mut().poll_next(context)).await {
        let line = line.map_err(failed)?;
        copied.count += 1;
        if size < max_bytes {
            size += line.len();
            copied.lines.push(line);
        }
    }
    Ok(copied)
}

/// Returns the cells of a row.
pub(crate) fn cells(line: &[u8]) -> impl Iterator<Item = Result<Cell<'_>, DecodeError>> {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    // A table without columns can still have rows.
    let cells = (!line.is_empty()).then(|| line.split(|byte| *byte == b'\t')).into_iter().flatten();
    // Validating the whole line is faster than validating each cell. An invalid line may still have valid
    // cells.
    let whole = std::str::from_utf8(line).ok();
    let has_escapes = line.contains(&b'\\');
    let mut begin = 0;
    cells.map(move |cell| {
        let place = begin..begin + cell.len();
        begin = place.end + 1;
        let text = match whole.and_then(|line| line.get(place)) {
            Some(text) => text,
            None => std::str::from_utf8(cell).map_err(|_| DecodeError::InvalidUtf8)?,
        };
        Ok(match text {
            "\\N" => Cell::Null,
            _ if has_escapes && text.contains('\\') => Cell::Text(Cow::Owned(plain(text))),
            _ => Cell::Text(Cow::Borrowed(text)),
        })
    })
}

fn plain(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        plain.push(match letter {
            '\\' => match letters.next() {
                Some('b') => '\u{8}',
                Some('f') => '\u{c}',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('t') => '\t',
                Some('v') => '\u{b}',
                Some(other) => other,
                None => '\\',
            },
            other => other,
        });
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_lines_decode_nulls_and_escapes() {
        let texts: Vec<String> = cells(b"1\t\\N\ta\\tb\\\\N\\n\t\tz\n")
            .map(|cell| match cell.unwrap() {
                Cell::Text(text) => text.into_owned(),
                other => format!("{other:?}"),
            })
            .collect();
        assert_eq!(texts, ["1", "Null", "a\tb\\N\n", "", "z"]);
        assert_eq!(cells(b"\n").count(), 0);
        let mut cells = cells(b"\xff\t\xc3\xa9\n");
        assert!(matches!(cells.next(), Some(Err(DecodeError::InvalidUtf8))));
        assert!(matches!(cells.next(), Some(Ok(Cell::Text(text))) if text == "é"));
    }
}
