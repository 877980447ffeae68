//! Decodes the messages that a client sends after its login (section 55.7 of the Postgres manual).
//!
//! `pgwire` decodes only those of the login. It replaces invalid UTF-8 and ignores missing terminators and surplus bytes,
//! where Postgres reports an error. A malformed body is the error of one message; a malformed frame ends the connection.

use bytes::{Buf, Bytes, BytesMut};
use tidemill_sql_core::exact::binary::client_text;

use super::error::{Error, Result};
use super::sqlstate::{INVALID_BYTES, INVALID_VALUE, PROTOCOL_VIOLATION, UNSUPPORTED};

const KNOWN_TAGS: &[u8] = b"QPBDECHSXFdcf";
const HEADER_BYTES: usize = 5;
/// The limit on the messages that have neither text nor data.
const MAX_SMALL_BYTES: usize = 10_000;

/// The format codes of a Bind message: none for text, one for all values, or one for each.
#[derive(Debug, Clone, Default)]
pub(super) struct Formats(Vec<bool>);

impl Formats {
    pub(super) fn all(is_binary: bool) -> Self {
        Self(vec![is_binary])
    }

    pub(super) fn is_binary(&self, index: usize) -> bool {
        self.0.get(if self.0.len() == 1 { 0 } else { index }) == Some(&true)
    }

    pub(super) fn fit(&self, count: usize) -> bool {
        self.0.len() <= 1 || self.0.len() == count
    }
}

#[derive(Debug)]
pub(super) struct Bind {
    pub(super) portal: String,
    pub(super) statement: String,
    pub(super) parameter_formats: Formats,
    pub(super) parameters: Vec<Option<Bytes>>,
    pub(super) result_formats: Formats,
}

/// The object of a Describe or Close message. The unnamed one has an empty name.
#[derive(Debug)]
pub(super) enum Target {
    Statement(String),
    Portal(String),
}

#[derive(Debug)]
pub(super) enum Message {
    Query(String),
    Parse {
        name: String,
        text: String,
        types: Vec<u32>,
    },
    Bind(Bind),
    Describe(Target),
    /// Without a limit, it asks for all rows.
    Execute {
        portal: String,
        limit: Option<usize>,
    },
    Close(Target),
    Flush,
    Sync,
    Terminate,
    CopyData(Bytes),
    CopyDone,
    CopyFail(String),
}

/// A whole message whose body has not been decoded.
pub(super) struct Frame {
    pub(super) tag: u8,
    pub(super) body: Bytes,
}

impl Frame {
    /// Takes the first message of `input`, if it is complete.
    pub(super) fn take(input: &mut BytesMut, max_bytes: usize) -> Result<Option<Self>> {
        let Some(&tag) = input.first() else { return Ok(None) };
        if !KNOWN_TAGS.contains(&tag) {
            return Err(Error::fatal(PROTOCOL_VIOLATION, format!("invalid frontend message type {tag}")));
        }
        let Some(mut length) = input.get(1..HEADER_BYTES) else { return Ok(None) };
        let length = length.get_u32() as usize;
        let limit = if b"QPBFd".contains(&tag) { max_bytes } else { MAX_SMALL_BYTES };
        if !(4..=limit).contains(&length) {
            let message = format!("invalid message length {length}; the limit is {limit} bytes");
            return Err(Error::fatal(PROTOCOL_VIOLATION, message));
        }
        Ok((input.len() > length)
            .then(|| Self { tag, body: input.split_to(length + 1).freeze().slice(HEADER_BYTES..) }))
    }

    /// Returns whether the message belongs to the extended protocol, in which an error lasts until the next Sync.
    pub(super) fn is_extended(&self) -> bool {
        b"PBDECH".contains(&self.tag)
    }

    pub(super) fn decode(mut self) -> Result<Message> {
        let message = match self.tag {
            b'Q' => Message::Query(self.text()?),
            b'P' => Message::Parse { name: self.text()?, text: self.text()?, types: self.list(Self::word)? },
            b'B' => Message::Bind(Bind {
                portal: self.text()?,
                statement: self.text()?,
                parameter_formats: Formats(self.list(Self::is_binary)?),
                parameters: self.list(Self::cell)?,
                result_formats: Formats(self.list(Self::is_binary)?),
            }),
            b'D' => Message::Describe(self.target()?),
            b'E' => {
                let portal = self.text()?;
                let limit = usize::try_from(self.word()?.cast_signed()).ok().filter(|limit| *limit > 0);
                Message::Execute { portal, limit }
            }
            b'C' => Message::Close(self.target()?),
            b'H' => Message::Flush,
            b'S' => Message::Sync,
            b'X' => return Ok(Message::Terminate),
            b'd' => return Ok(Message::CopyData(self.body)),
            b'c' => return Ok(Message::CopyDone),
            b'f' => return Ok(Message::CopyFail(self.text().unwrap_or_default())),
            _ => return Err(Error::new(UNSUPPORTED, "calls of functions by their id are not supported")),
        };
        if self.body.is_empty() { Ok(message) } else { Err(malformed("it has surplus bytes")) }
    }

    fn text(&mut self) -> Result<String> {
        let end =
            self.body.iter().position(|byte| *byte == 0).ok_or_else(|| malformed("a string has no end"))?;
        let bytes = self.body.split_to(end + 1);
        client_text(&bytes[..end])
            .map(str::to_owned)
            .map_err(|error| Error::new(INVALID_BYTES, error.to_string()))
    }

    fn word(&mut self) -> Result<u32> {
        self.body.try_get_u32().map_err(truncated)
    }

    fn list<T>(&mut self, item: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let count = self.body.try_get_u16().map_err(truncated)?;
        (0..count).map(|_| item(self)).collect()
    }

    fn is_binary(&mut self) -> Result<bool> {
        match self.body.try_get_i16().map_err(truncated)? {
            code @ (0 | 1) => Ok(code == 1),
            code => Err(Error::new(INVALID_VALUE, format!("unsupported format code: {code}"))),
        }
    }

    fn cell(&mut self) -> Result<Option<Bytes>> {
        match self.word()? {
            u32::MAX => Ok(None),
            length if length as usize <= self.body.len() => Ok(Some(self.body.split_to(length as usize))),
            _ => Err(truncated(())),
        }
    }

    fn target(&mut self) -> Result<Target> {
        match self.body.try_get_u8().map_err(truncated)? {
            b'S' => self.text().map(Target::Statement),
            b'P' => self.text().map(Target::Portal),
            _ => Err(malformed("it names neither a statement nor a portal")),
        }
    }
}

fn malformed(reason: &str) -> Error {
    Error::new(PROTOCOL_VIOLATION, format!("invalid message format: {reason}"))
}

fn truncated<Cause>(_: Cause) -> Error {
    malformed("it is too short")
}
