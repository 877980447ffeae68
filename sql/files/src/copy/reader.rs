//! Splits the input of a `COPY` format into rows of fields. A line ends with LF, CR or both.

use std::io::{self, BufRead, Read};
use std::ops::Range;

use super::{BINARY_SIGNATURE, CopyFormat, CopyOptions, Header};

/// The limit on the input of one row. It ends the search for a missing quote.
const MAX_ROW_BYTES: usize = 16 << 20;
const MAX_FIELDS: usize = 10_000;

#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error("{0}")]
    Input(#[from] io::Error),
    #[error("{0}")]
    Malformed(&'static str),
    #[error("a row has more than {} MiB or {MAX_FIELDS} fields; a quote may be missing", MAX_ROW_BYTES >> 20)]
    TooLarge,
    #[error("the header has the columns ({found}), not ({expected})")]
    Header { found: String, expected: String },
}

#[derive(Debug, Clone)]
struct Field {
    /// Absent for NULL.
    bytes: Option<Range<usize>>,
    is_quoted: bool,
}

/// The fields of one row. Its buffers are reused for the next.
#[derive(Debug, Clone, Default)]
pub struct Fields {
    bytes: Vec<u8>,
    fields: Vec<Field>,
    /// Whether a field continues after its closing quote, as `"Al" Smith` does.
    pub(crate) has_text_after_quote: bool,
}

impl Fields {
    #[must_use]
    pub fn len(&self) -> usize {
        self.fields.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    /// Returns `None` for NULL, and after the last field.
    #[must_use]
    pub fn get(&self, index: usize) -> Option<&[u8]> {
        Some(&self.bytes[self.fields.get(index)?.bytes.clone()?])
    }

    #[must_use]
    pub fn is_quoted(&self, index: usize) -> bool {
        self.fields.get(index).is_some_and(|field| field.is_quoted)
    }

    pub fn clear(&mut self) {
        self.bytes.clear();
        self.fields.clear();
        self.has_text_after_quote = false;
    }

    pub fn push(&mut self, field: Option<&[u8]>, is_quoted: bool) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(field.unwrap_or_default());
        self.fields.push(Field { bytes: field.map(|_| start..self.bytes.len()), is_quoted });
    }
}

pub struct RowReader<R> {
    input: R,
    options: CopyOptions,
    /// The current line with its end.
    text: Vec<u8>,
    /// The number of lines that were read, and that at which the last row started.
    line_count: u64,
    row_line: u64,
    has_ended: bool,
}

impl<R: BufRead> RowReader<R> {
    pub fn new(input: R, options: CopyOptions) -> Self {
        Self { input, options, text: Vec::new(), line_count: 0, row_line: 0, has_ended: false }
    }

    /// Returns the line at which the last row starts, or the number of a binary row.
    pub fn line(&self) -> u64 {
        self.row_line
    }

    /// Reads what precedes the rows. `names` are those of the columns.
    ///
    /// # Errors
    /// [`CopyError`] if it is malformed or does not match.
    pub fn skip_header(&mut self, names: &[String]) -> Result<(), CopyError> {
        if self.options.format == CopyFormat::Binary {
            let is_known = self.bytes::<11>().is_ok_and(|signature| signature == BINARY_SIGNATURE);
            // The upper flags announce features that a reader must know.
            if !is_known || self.bytes::<4>()?[..2] != [0, 0] {
                return Err(CopyError::Malformed(
                    "the signature or the flags of the binary format are unknown",
                ));
            }
            let extension = u32::from_be_bytes(self.bytes()?);
            io::copy(&mut (&mut self.input).take(extension.into()), &mut io::sink())?;
        }
        let mut header = Fields::default();
        if self.options.header != Header::Absent
            && self.read(&mut header)?
            && self.options.header == Header::Match
        {
            let found: Vec<_> = (0..header.len())
                .map(|index| String::from_utf8_lossy(header.get(index).unwrap_or_default()))
                .collect();
            if found != names {
                return Err(CopyError::Header { found: found.join(", "), expected: names.join(", ") });
            }
        }
        Ok(())
    }

    /// Reads the next row, and returns whether there was one. The input after an end marker is read and ignored.
    ///
    /// # Errors
    /// [`CopyError`] if the input fails, or its rows cannot be told apart.
    pub fn read(&mut self, fields: &mut Fields) -> Result<bool, CopyError> {
        fields.clear();
        self.row_line = self.line_count + 1;
        let has_row = match self.options.format {
            _ if self.has_ended => false,
            CopyFormat::Binary => self.binary_row(fields)?,
            CopyFormat::Text | CopyFormat::Csv => {
                self.next_data_line()? && self.delimited_row(fields).map(|()| true)?
            }
        };
        if !has_row {
            self.has_ended = true;
            io::copy(&mut self.input, &mut io::sink())?;
        }
        Ok(has_row)
    }

    /// Returns the next line as it is.
    pub(crate) fn read_line(&mut self) -> Result<Option<&[u8]>, CopyError> {
        self.row_line = self.line_count + 1;
        Ok(self.next_line()?.then(|| without_end(&self.text)))
    }

    pub(crate) fn skip_lines(&mut self, count: u64) -> Result<(), CopyError> {
        while self.line_count < count && self.next_line()? {}
        Ok(())
    }

    /// Returns whether there is a next line, and it is no end marker.
    fn next_data_line(&mut self) -> Result<bool, CopyError> {
        Ok(self.next_line()? && (self.options.is_foreign || without_end(&self.text) != b"\\."))
    }

    /// Replaces `text` by the next line, and returns whether there was one.
    fn next_line(&mut self) -> Result<bool, CopyError> {
        self.text.clear();
        self.line_count += 1;
        loop {
            let available = self.input.fill_buf()?;
            let end = memchr::memchr2(b'\n', b'\r', available);
            let length = end.map_or(available.len(), |end| end + 1);
            self.text.extend_from_slice(&available[..length]);
            self.input.consume(length);
            if self.text.len() > MAX_ROW_BYTES {
                return Err(CopyError::TooLarge);
            }
            if end.is_some() || length == 0 {
                break;
            }
        }
        if self.text.ends_with(b"\r") && self.input.fill_buf()?.starts_with(b"\n") {
            self.text.push(b'\n');
            self.input.consume(1);
        }
        Ok(!self.text.is_empty())
    }

    fn end_field(
        &self,
        fields: &mut Fields,
        start: usize,
        is_null: bool,
        is_quoted: bool,
    ) -> Result<(), CopyError> {
        fields.fields.push(Field { bytes: (!is_null).then_some(start..fields.bytes.len()), is_quoted });
        if fields.len() > MAX_FIELDS || fields.bytes.len() > MAX_ROW_BYTES {
            Err(CopyError::TooLarge)
        } else {
            Ok(())
        }
    }

    /// A line is plain if the delimiters are its only special characters.
    fn delimited_row(&mut self, fields: &mut Fields) -> Result<(), CopyError> {
        let is_csv = self.options.format == CopyFormat::Csv;
        let special = if is_csv { self.options.quote } else { b'\\' };
        if !self.options.skips_spaces && memchr::memchr(special, &self.text).is_none() {
            self.plain_row(fields)
        } else if is_csv {
            self.csv_row(fields)
        } else {
            self.text_row(fields)
        }
    }

    /// Copies a plain line whole, which is faster than copying each field.
    fn plain_row(&self, fields: &mut Fields) -> Result<(), CopyError> {
        let line = without_end(&self.text);
        fields.bytes.extend_from_slice(line);
        let mut start = 0;
        for end in memchr::memchr_iter(self.options.delimiter, line).chain([line.len()]) {
            if fields.len() == MAX_FIELDS {
                return Err(CopyError::TooLarge);
            }
            let is_null = line[start..end] == *self.options.null.as_bytes();
            fields.fields.push(Field { bytes: (!is_null).then_some(start..end), is_quoted: false });
            start = end + 1;
        }
        Ok(())
    }

    /// A field is NULL if it has the marker before its escapes are replaced.
    fn text_row(&mut self, fields: &mut Fields) -> Result<(), CopyError> {
        let delimiter = self.options.delimiter;
        let mut rest = without_end(&self.text);
        loop {
            let start = fields.bytes.len();
            let written = rest;
            loop {
                let length =
                    rest.iter().position(|byte| *byte == delimiter || *byte == b'\\').unwrap_or(rest.len());
                fields.bytes.extend_from_slice(&rest[..length]);
                rest = &rest[length..];
                let Some(escaped) = rest.strip_prefix(b"\\") else { break };
                rest = escaped;
                fields.bytes.push(unescaped(&mut rest)?);
            }
            self.end_field(
                fields,
                start,
                written[..written.len() - rest.len()] == *self.options.null.as_bytes(),
                false,
            )?;
            if rest.split_off_first().is_none() {
                return Ok(());
            }
        }
    }

    fn csv_row(&mut self, fields: &mut Fields) -> Result<(), CopyError> {
        let CopyOptions { delimiter, quote, is_foreign, skips_spaces, ignores_quotes, .. } = self.options;
        let mut position = 0;
        let mut start = 0;
        let mut is_quoted = false;
        loop {
            let byte = self.text.get(position).copied().unwrap_or(b'\n');
            position += 1;
            if byte == quote && !ignores_quotes && !(is_foreign && (is_quoted || fields.bytes.len() > start))
            {
                is_quoted = true;
                position = self.quoted_part(position, &mut fields.bytes)?;
            } else if byte == delimiter || byte == b'\n' || byte == b'\r' {
                let is_null = !is_quoted && fields.bytes[start..] == *self.options.null.as_bytes();
                self.end_field(fields, start, is_null, is_quoted)?;
                if byte != delimiter {
                    return Ok(());
                }
                start = fields.bytes.len();
                is_quoted = false;
            } else if !(skips_spaces && byte == b' ' && !is_quoted && fields.bytes.len() == start) {
                let content_length = without_end(&self.text).len();
                let rest = &self.text[position.min(content_length)..content_length];
                let length =
                    rest.iter().position(|byte| *byte == delimiter || *byte == quote).unwrap_or(rest.len());
                let plain = &self.text[position - 1..position + length];
                fields.has_text_after_quote |= is_quoted && !plain.trim_ascii().is_empty();
                fields.bytes.extend_from_slice(plain);
                position += length;
            }
        }
    }

    /// Appends the text up to the closing quote, which can be on a later line. Returns the position after that quote.
    fn quoted_part(&mut self, mut position: usize, output: &mut Vec<u8>) -> Result<usize, CopyError> {
        let CopyOptions { quote, escape, .. } = self.options;
        loop {
            match self.text[position..] {
                [first, second, ..] if first == escape && (second == quote || second == escape) => {
                    output.push(second);
                    position += 2;
                }
                [byte, ..] if byte == quote => return Ok(position + 1),
                [byte, ..] => {
                    output.push(byte);
                    position += 1;
                }
                [] if output.len() > MAX_ROW_BYTES => return Err(CopyError::TooLarge),
                [] => {
                    if !self.next_line()? {
                        return Err(CopyError::Malformed("a quoted field has no closing quote"));
                    }
                    position = 0;
                }
            }
        }
    }

    fn bytes<const LENGTH: usize>(&mut self) -> Result<[u8; LENGTH], CopyError> {
        let mut bytes = [0; LENGTH];
        match self.input.read_exact(&mut bytes) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Err(CopyError::Malformed("it ends within a row"))
            }
            other => Ok(other.map(|()| bytes)?),
        }
    }

    fn binary_row(&mut self, fields: &mut Fields) -> Result<bool, CopyError> {
        self.line_count += 1;
        if self.input.fill_buf()?.is_empty() {
            return Ok(false);
        }
        let count = match i16::from_be_bytes(self.bytes()?) {
            -1 if self.input.fill_buf()?.is_empty() => return Ok(false),
            ..0 => {
                return Err(CopyError::Malformed(
                    "a row has a negative count of fields, or follows the trailer",
                ));
            }
            count => count,
        };
        for _ in 0..count {
            let start = fields.bytes.len();
            let length = i32::from_be_bytes(self.bytes()?);
            let wanted = usize::try_from(length).unwrap_or(0);
            if wanted > MAX_ROW_BYTES {
                return Err(CopyError::TooLarge);
            }
            if length < -1 || (&mut self.input).take(wanted as u64).read_to_end(&mut fields.bytes)? < wanted {
                return Err(CopyError::Malformed("a field has an invalid length"));
            }
            self.end_field(fields, start, length == -1, false)?;
        }
        Ok(true)
    }
}

fn without_end(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

/// Takes what follows a backslash: a letter, up to three octal digits, or `x` and up to two hexadecimal ones.
fn unescaped(rest: &mut &[u8]) -> Result<u8, CopyError> {
    let number = |digits: &[u8], radix: u32, most: usize| {
        let digits: Vec<u32> =
            digits.iter().take(most).map_while(|digit| char::from(*digit).to_digit(radix)).collect();
        (digits.iter().fold(0, |sum, digit| sum * radix + digit) as u8, digits.len())
    };
    let (byte, length) = match **rest {
        [] => return Err(CopyError::Malformed("a line ends with a backslash; write a line break as \\n")),
        [b'0'..=b'7', ..] => number(rest, 8, 3),
        [b'x', digit, ..] if digit.is_ascii_hexdigit() => {
            let (byte, length) = number(&rest[1..], 16, 2);
            (byte, length + 1)
        }
        [letter, ..] => {
            (b"btnvfr".iter().position(|known| *known == letter).map_or(letter, |index| 8 + index as u8), 1)
        }
    };
    *rest = &rest[length..];
    Ok(byte)
}

#[cfg(test)]
mod tests {
    use super::*;

    type Reader<'a> = RowReader<&'a [u8]>;

    fn split<'a>(
        line: &'a str,
        format: CopyFormat,
        read: fn(&mut Reader<'a>, &mut Fields) -> Result<(), CopyError>,
    ) -> Option<Vec<Option<Vec<u8>>>> {
        let options = CopyOptions { delimiter: b',', null: "NA".to_owned(), ..CopyOptions::of(format) };
        let mut reader = RowReader::new(line.as_bytes(), options);
        let mut fields = Fields::default();
        assert!(reader.next_line().unwrap());
        read(&mut reader, &mut fields).ok()?;
        Some((0..fields.len()).map(|index| fields.get(index).map(<[u8]>::to_vec)).collect())
    }

    #[test]
    fn a_plain_line_has_the_same_fields_in_each_parser() {
        let widest = ",".repeat(MAX_FIELDS - 1);
        let too_wide = ",".repeat(MAX_FIELDS);
        for line in ["\n", "a", "NA\r", ",a b, NA,NA,\r\n", &widest, &too_wide] {
            let plain = split(line, CopyFormat::Csv, |reader, fields| reader.plain_row(fields));
            assert_eq!(plain.is_none(), line == too_wide);
            assert_eq!(plain, split(line, CopyFormat::Csv, Reader::csv_row));
            assert_eq!(plain, split(line, CopyFormat::Text, Reader::text_row));
        }
    }
}
