//! Decodes the messages of the `pgoutput` plugin, protocol version 1 (Postgres manual, "Logical Replication
//! Message Formats").
//!
//! ```text
//! R id schema\0 table\0 identity count { flags name\0 type modifier }     a table, before its first row
//! I id 'N' row     U id [('K' | 'O') row] 'N' row     D id ('K' | 'O') row     T count options { id }
//! Y id schema\0 name\0                                                     a type, before the table that uses it
//! row = count { 'n' | 'u' | 't' length text }
//! ```
//!
//! The replication client decodes begin, commit and logical messages itself.

use std::borrow::Cow;

/// A malformed message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("a replication message is truncated")]
    Truncated,
    #[error("a replication message has the unknown tag {tag:#04x}")]
    UnknownTag { tag: u8 },
    #[error("a replication message contains invalid UTF-8")]
    InvalidUtf8,
}

/// A decoded pgoutput message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PgoutputMessage<'a> {
    Relation(Relation),
    Insert {
        relation: u32,
        new: Tuple<'a>,
    },
    /// `old` is present if the key changed, or if the table has `REPLICA IDENTITY FULL`.
    Update {
        relation: u32,
        old: Option<OldRow<'a>>,
        new: Tuple<'a>,
    },
    Delete {
        relation: u32,
        old: OldRow<'a>,
    },
    Truncate {
        relations: Vec<u32>,
    },
    /// The transaction was replicated from another server.
    Origin {
        lsn: u64,
        name: String,
    },
    Type(TypeName),
}

/// A type that is not built in, as it was named at the time of the changes that follow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TypeName {
    pub(crate) id: u32,
    /// Empty for `pg_catalog`.
    pub(crate) schema: String,
    pub(crate) name: String,
}

/// A table's definition at the time of the changes that follow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Relation {
    pub(crate) id: u32,
    pub(crate) schema: String,
    pub(crate) table: String,
    pub(crate) columns: Vec<RelationColumn>,
    /// `REPLICA IDENTITY DEFAULT`: the identity columns were the primary key when the change was made.
    pub(crate) is_identified_by_key: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RelationColumn {
    pub(crate) name: String,
    pub(crate) type_id: u32,
    pub(crate) type_modifier: i32,
    /// Whether the column is part of the replica identity, so that old rows carry its value.
    pub(crate) is_identity: bool,
}

/// A row as it was before a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OldRow<'a> {
    /// Whether it has all columns (`REPLICA IDENTITY FULL`) or only those of the replica identity.
    pub(super) is_whole: bool,
    pub(crate) row: Tuple<'a>,
}

/// An undecoded row, validated to hold `columns` cells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Tuple<'a> {
    columns: u16,
    bytes: &'a [u8],
}

/// A column value in Postgres's text format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Cell<'a> {
    Null,
    /// An unchanged TOAST value, which is not sent.
    Unchanged,
    Text(Cow<'a, str>),
}

/// Decodes a message.
pub(crate) fn decode(message: &[u8]) -> Result<PgoutputMessage<'_>, DecodeError> {
    let mut reader = MessageReader(message);
    let message = match reader.u8()? {
        b'R' => PgoutputMessage::Relation(reader.relation()?),
        b'I' => {
            let relation = reader.u32()?;
            reader.expect(b'N')?;
            PgoutputMessage::Insert { relation, new: reader.tuple()? }
        }
        b'U' => {
            let relation = reader.u32()?;
            let old = match reader.u8()? {
                b'N' => None,
                tag => {
                    let old = reader.old_row(tag)?;
                    reader.expect(b'N')?;
                    Some(old)
                }
            };
            PgoutputMessage::Update { relation, old, new: reader.tuple()? }
        }
        b'D' => {
            let relation = reader.u32()?;
            let tag = reader.u8()?;
            PgoutputMessage::Delete { relation, old: reader.old_row(tag)? }
        }
        b'T' => {
            let count = reader.u32()?;
            reader.u8()?;
            PgoutputMessage::Truncate {
                relations: (0..count).map(|_| reader.u32()).collect::<Result<_, _>>()?,
            }
        }
        b'O' => PgoutputMessage::Origin { lsn: reader.u64()?, name: reader.text()? },
        b'Y' => PgoutputMessage::Type(TypeName {
            id: reader.u32()?,
            schema: reader.text()?,
            name: reader.text()?,
        }),
        tag => return Err(DecodeError::UnknownTag { tag }),
    };
    Ok(message)
}

/// Returns whether a message may update, delete or truncate rows of a table, without decoding it fully.
pub(crate) fn changes_rows(message: &[u8], relation: u32) -> bool {
    match message {
        [b'U' | b'D', rest @ ..] => rest.starts_with(&relation.to_be_bytes()),
        message => message.starts_with(b"T"),
    }
}

impl<'a> Tuple<'a> {
    /// Returns the cells, one for each column of the relation.
    pub(crate) fn cells(self) -> impl Iterator<Item = Result<Cell<'a>, DecodeError>> {
        let mut reader = MessageReader(self.bytes);
        (0..self.columns).map(move |_| reader.cell())
    }
}

/// The unread rest of a message.
struct MessageReader<'a>(&'a [u8]);

impl<'a> MessageReader<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        let (taken, rest) = self.0.split_at_checked(count).ok_or(DecodeError::Truncated)?;
        self.0 = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (taken, rest) = self.0.split_first_chunk().ok_or(DecodeError::Truncated)?;
        self.0 = rest;
        Ok(*taken)
    }

    fn u8(&mut self) -> Result<u8, DecodeError> {
        self.array().map(|[byte]| byte)
    }

    fn u16(&mut self) -> Result<u16, DecodeError> {
        self.array().map(u16::from_be_bytes)
    }

    fn u32(&mut self) -> Result<u32, DecodeError> {
        self.array().map(u32::from_be_bytes)
    }

    fn u64(&mut self) -> Result<u64, DecodeError> {
        self.array().map(u64::from_be_bytes)
    }

    fn expect(&mut self, expected: u8) -> Result<(), DecodeError> {
        let tag = self.u8()?;
        if tag == expected { Ok(()) } else { Err(DecodeError::UnknownTag { tag }) }
    }

    /// Reads a NUL-terminated string.
    fn text(&mut self) -> Result<String, DecodeError> {
        let length = self.0.iter().position(|byte| *byte == 0).ok_or(DecodeError::Truncated)?;
        let text = std::str::from_utf8(self.take(length)?).map_err(|_| DecodeError::InvalidUtf8)?;
        self.u8()?;
        Ok(text.to_owned())
    }

    fn relation(&mut self) -> Result<Relation, DecodeError> {
        let id = self.u32()?;
        let schema = self.text()?;
        let table = self.text()?;
        let is_identified_by_key = self.u8()? == b'd';
        let count = self.u16()?;
        let column = |_| {
            let is_identity = self.u8()? & 1 == 1;
            let name = self.text()?;
            let type_id = self.u32()?;
            let type_modifier = self.array().map(i32::from_be_bytes)?;
            Ok(RelationColumn { name, type_id, type_modifier, is_identity })
        };
        Ok(Relation {
            id,
            schema,
            table,
            is_identified_by_key,
            columns: (0..count).map(column).collect::<Result<_, DecodeError>>()?,
        })
    }

    fn old_row(&mut self, tag: u8) -> Result<OldRow<'a>, DecodeError> {
        match tag {
            b'K' | b'O' => Ok(OldRow { is_whole: tag == b'O', row: self.tuple()? }),
            tag => Err(DecodeError::UnknownTag { tag }),
        }
    }

    /// Finds the end of a row.
    fn tuple(&mut self) -> Result<Tuple<'a>, DecodeError> {
        let columns = self.u16()?;
        let bytes = self.0;
        for _ in 0..columns {
            match self.u8()? {
                b'n' | b'u' => {}
                b't' => {
                    let length = self.u32()?;
                    self.take(length as usize)?;
                }
                tag => return Err(DecodeError::UnknownTag { tag }),
            }
        }
        Ok(Tuple { columns, bytes: &bytes[..bytes.len() - self.0.len()] })
    }

    fn cell(&mut self) -> Result<Cell<'a>, DecodeError> {
        Ok(match self.u8()? {
            b'n' => Cell::Null,
            b'u' => Cell::Unchanged,
            _ => {
                let length = self.u32()?;
                let text = std::str::from_utf8(self.take(length as usize)?);
                Cell::Text(Cow::Borrowed(text.map_err(|_| DecodeError::InvalidUtf8)?))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(cells: &[Option<&str>]) -> Vec<u8> {
        let mut bytes = u16::try_from(cells.len()).unwrap().to_be_bytes().to_vec();
        for cell in cells {
            match cell {
                None => bytes.push(b'n'),
                Some(text) => {
                    bytes.push(b't');
                    bytes.extend(u32::try_from(text.len()).unwrap().to_be_bytes());
                    bytes.extend(text.as_bytes());
                }
            }
        }
        bytes
    }

    fn update() -> Vec<u8> {
        let mut message = b"U\0\0\x40\x01K".to_vec();
        message.extend(row(&[Some("7"), None]));
        message.push(b'N');
        message.extend(row(&[Some("8"), Some("žluť")]));
        message
    }

    #[test]
    fn an_update_has_the_old_row_if_its_key_changed() {
        let message = update();
        let Ok(PgoutputMessage::Update { relation: 0x4001, old: Some(old), new }) = decode(&message) else {
            panic!("{:?}", decode(&message));
        };
        let cells = |tuple: Tuple<'_>| {
            let cells = tuple.cells().map(|cell| match cell.unwrap() {
                Cell::Text(text) => text.into_owned(),
                other => format!("{other:?}"),
            });
            cells.collect::<Vec<String>>().join(" ")
        };
        assert!(!old.is_whole);
        assert_eq!((cells(old.row), cells(new)), ("7 Null".to_owned(), "8 žluť".to_owned()));
    }

    #[test]
    fn a_relation_names_its_columns_and_their_types() {
        let message = b"R\0\0\x40\x01public\0t\0d\0\x01\x01id\0\0\0\0\x17\xff\xff\xff\xff";
        let column =
            RelationColumn { name: "id".to_owned(), type_id: 23, type_modifier: -1, is_identity: true };
        let relation = Relation {
            id: 0x4001,
            is_identified_by_key: true,
            schema: "public".to_owned(),
            table: "t".to_owned(),
            columns: vec![column],
        };
        assert_eq!(decode(message), Ok(PgoutputMessage::Relation(relation)));
    }

    #[test]
    fn row_changes_are_detected_without_decoding() {
        assert!(changes_rows(&update(), 0x4001) && !changes_rows(&update(), 0x4002));
        assert!(changes_rows(b"T\0", 1) && !changes_rows(b"I\0\0\x40\x01N", 0x4001));
    }

    #[test]
    fn truncated_messages_are_errors() {
        let message = update();
        for end in 0..message.len() {
            assert_eq!(decode(&message[..end]), Err(DecodeError::Truncated), "cut at {end}");
        }
        assert_eq!(decode(b"T\xff\xff\xff\xff\0"), Err(DecodeError::Truncated));
        assert_eq!(decode(b"Z"), Err(DecodeError::UnknownTag { tag: b'Z' }));
    }
}
