//! Bounded gzip decompression (RFC 1952) with thread-local inflaters.
//!
//! Batches are small, so creating an inflater and growing the output would cost more than half as much as
//! inflating. Nearly all batches are a single gzip member with a stated size, which `libdeflate` inflates in
//! one call. `flate2` handles the rest.

use std::cell::RefCell;
use std::io::{self, ErrorKind};

use flate2::{Crc, Decompress, FlushDecompress, Status};
use libdeflater::Decompressor;

const MAGIC: [u8; 3] = [0x1f, 0x8b, 8];
/// Magic, flags, time, extra flags, operating system.
const FIXED_HEADER_BYTES: usize = 10;
/// Checksum and size of the content.
const TRAILER_BYTES: usize = 8;

// Flags of the header.
const HEADER_CHECKSUM: u8 = 1 << 1;
const EXTRA: u8 = 1 << 2;
const NAME: u8 = 1 << 3;
const COMMENT: u8 = 1 << 4;
const RESERVED: u8 = 0b1110_0000;

/// Caps the initial buffer at this multiple of the input size, regardless of the size that the input states.
const TRUSTED_RATIO: usize = 16;

thread_local! {
    static INFLATER: RefCell<Decompress> = RefCell::new(Decompress::new(false));
    static WHOLE_INFLATER: RefCell<Decompressor> = RefCell::new(Decompressor::new());
}

/// Decompresses all members of `input`; `None` if they hold more than `limit` bytes.
pub(super) fn decompress(mut input: &[u8], limit: usize) -> io::Result<Option<Vec<u8>>> {
    let stated = input.last_chunk().map_or(0, |size| u32::from_le_bytes(*size) as usize);
    let trusted = stated.min(limit).min(input.len().saturating_mul(TRUSTED_RATIO));
    if stated == trusted
        && let Some(output) = decompress_whole(input, stated)
    {
        return Ok(Some(output));
    }
    // One extra byte, because the inflater needs spare output space to detect the end of the stream.
    let first = trusted.saturating_add(1);
    let mut output = Vec::with_capacity(first);
    INFLATER.with_borrow_mut(|inflater| {
        loop {
            inflater.reset(false);
            let begin = output.len();
            input = skip_header(input)?;
            match inflate(inflater, input, &mut output, limit)? {
                Some(rest) => input = rest,
                None => return Ok(None),
            }
            let trailer = take(&mut input, TRAILER_BYTES)?;
            let mut checksum = Crc::new();
            checksum.update(&output[begin..]);
            if trailer != [checksum.sum().to_le_bytes(), checksum.amount().to_le_bytes()].concat() {
                return Err(damaged("checksum or size do not match the content"));
            }
            if input.is_empty() {
                return Ok(Some(output));
            }
        }
    })
}

/// Decompresses `input` if it is one member of `size` bytes.
///
/// A multi-member input is mistaken for its first member only if that has the same checksum and size as the
/// last. That would mean the same records twice, which no valid batch contains.
fn decompress_whole(input: &[u8], size: usize) -> Option<Vec<u8>> {
    let (content, trailer) = skip_header(input).ok()?.split_last_chunk::<TRAILER_BYTES>()?;
    let mut output = vec![0; size];
    let inflated = WHOLE_INFLATER
        .with_borrow_mut(|inflater| inflater.deflate_decompress(content, &mut output))
        .is_ok_and(|inflated| inflated == size);
    let checksum = libdeflater::crc32(&output).to_le_bytes();
    (inflated && trailer.starts_with(&checksum)).then_some(output)
}

/// Inflates one member; returns what follows it, or `None` once `output` is longer than `limit`.
fn inflate<'a>(
    inflater: &mut Decompress,
    mut input: &'a [u8],
    output: &mut Vec<u8>,
    limit: usize,
) -> io::Result<Option<&'a [u8]>> {
    loop {
        let read = inflater.total_in();
        let written = inflater.total_out();
        let status = inflater.decompress_vec(input, output, FlushDecompress::None)?;
        let consumed = usize::try_from(inflater.total_in() - read).map_err(io::Error::other)?;
        input = input.get(consumed..).unwrap_or_default();
        if output.len() > limit {
            return Ok(None);
        }
        match status {
            Status::StreamEnd => return Ok(Some(input)),
            _ if output.len() == output.capacity() => {
                let room = limit.saturating_add(1) - output.len();
                output.reserve_exact(output.len().max(1_024).min(room));
            }
            _ if consumed == 0 && inflater.total_out() == written => {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            _ => {}
        }
    }
}

fn skip_header(mut input: &[u8]) -> io::Result<&[u8]> {
    let header = take(&mut input, FIXED_HEADER_BYTES)?;
    if !header.starts_with(&MAGIC) {
        return Err(damaged("no gzip header"));
    }
    let flags = header[MAGIC.len()];
    if flags & RESERVED != 0 {
        return Err(damaged("unknown flags in the header"));
    }
    if flags & EXTRA != 0 {
        let size = take(&mut input, 2)?;
        take(&mut input, usize::from(u16::from_le_bytes([size[0], size[1]])))?;
    }
    for text in [NAME, COMMENT] {
        if flags & text != 0 {
            let size = input.iter().position(|byte| *byte == 0).ok_or(ErrorKind::UnexpectedEof)?;
            input = &input[size + 1..];
        }
    }
    if flags & HEADER_CHECKSUM != 0 {
        take(&mut input, 2)?;
    }
    Ok(input)
}

fn take<'a>(input: &mut &'a [u8], count: usize) -> io::Result<&'a [u8]> {
    let (taken, rest) = input.split_at_checked(count).ok_or(ErrorKind::UnexpectedEof)?;
    *input = rest;
    Ok(taken)
}

fn damaged(what: &'static str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::{Compression, GzBuilder};

    use super::*;

    fn member(content: &[u8], header: GzBuilder) -> Vec<u8> {
        let mut encoder = header.write(Vec::new(), Compression::new(6));
        encoder.write_all(content).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn optional_header_fields_are_skipped_and_members_are_concatenated() {
        let fields = GzBuilder::new().extra(vec![1, 0, 2]).filename("name").comment("comment");
        let mut input = member(b"first, ", fields);
        input.extend(member(b"second", GzBuilder::new()));
        assert_eq!(decompress(&input, 13).unwrap().unwrap(), b"first, second");
        assert_eq!(decompress(&input, 12).unwrap(), None);
    }

    #[test]
    fn a_changed_byte_in_checksum_size_or_header_is_an_error() {
        let good = member(b"content", GzBuilder::new());
        for position in [0, 1, 2, good.len() - 8, good.len() - 1] {
            let mut bad = good.clone();
            bad[position] ^= 0x40;
            assert!(decompress(&bad, 100).is_err(), "{position}");
        }
        assert!(decompress(&[&good[..], b"tail"].concat(), 100).is_err());
    }

    #[test]
    fn a_stated_size_does_not_decide_how_much_memory_is_taken() {
        let mut input = member(b"content", GzBuilder::new());
        let size = input.len() - 4;
        input[size..].fill(0xff);
        assert!(decompress(&input, usize::MAX).is_err());
    }
}
