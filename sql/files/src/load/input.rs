//! Turns the bytes of a file into UTF-8: gzip, the byte order mark and the encoding.

use std::io::{self, BufRead, BufReader, Read};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::bufread::MultiGzDecoder;

use super::LoadError;

/// Opens the file at its start, once for each pass.
pub type Opener<'a> = &'a dyn Fn() -> io::Result<Box<dyn Read + 'a>>;
pub(super) type Text<'a> = Box<dyn BufRead + 'a>;

const BUFFER_BYTES: usize = 128 << 10;
/// The detector gets this much of the text that is not ASCII.
const MAX_DETECTED_BYTES: usize = 1 << 20;
const SIGNATURES: [(&[u8], &str); 8] = [
    (b"PK\x03\x04", "a ZIP archive or a spreadsheet"),
    (b"\xd0\xcf\x11\xe0", "a spreadsheet"),
    (b"PAR1\x15", "a Parquet file"),
    (b"Obj\x01", "an Avro file"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd"),
    (b"BZh91AY", "compressed with bzip2"),
    (b"\xfd7zXZ\0", "compressed with xz"),
    (b"\xff\xfe\0\0", "in UTF-32"),
];

fn decompressed(open: Opener<'_>) -> io::Result<Text<'_>> {
    let mut file = BufReader::with_capacity(BUFFER_BYTES, open()?);
    if file.fill_buf()?.starts_with(b"\x1f\x8b") {
        return Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, MultiGzDecoder::new(file))));
    }
    Ok(Box::new(file))
}

/// Returns the text without its byte order mark. Invalid UTF-8 stays as it is, so that only its row is rejected.
pub(super) fn decoded<'a>(open: Opener<'a>, encoding: &'static Encoding) -> Result<Text<'a>, LoadError> {
    let mut bytes = decompressed(open).map_err(LoadError::Input)?;
    if encoding != UTF_8 {
        let text = DecodeReaderBytesBuilder::new().encoding(Some(encoding)).strip_bom(true).build(bytes);
        return Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, text)));
    }
    let mark = Encoding::for_bom(bytes.fill_buf().map_err(LoadError::Input)?);
    bytes.consume(mark.map_or(0, |(_, length)| length));
    Ok(bytes)
}

/// Returns the encoding that `label` names, or else that of the file.
pub(super) fn encoding_of(open: Opener<'_>, label: Option<&str>) -> Result<&'static Encoding, LoadError> {
    let mut bytes = decompressed(open).map_err(LoadError::Input)?;
    let start = bytes.fill_buf().map_err(LoadError::Input)?;
    if let Some((_, format)) = SIGNATURES.iter().find(|(signature, _)| start.starts_with(signature)) {
        return Err(LoadError::OtherFormat(format));
    }
    if let Some(label) = label {
        let known = Encoding::for_label_no_replacement(label.replace("latin-", "latin").as_bytes());
        return known.ok_or_else(|| LoadError::UnknownEncoding(label.to_owned()));
    }
    match (Encoding::for_bom(start), start) {
        (Some((encoding, _)), _) => Ok(encoding),
        (_, [1..=u8::MAX, 0, _, 0, ..]) => Ok(UTF_16LE),
        (_, [0, 1..=u8::MAX, 0, ..]) => Ok(UTF_16BE),
        _ => detected(bytes).map_err(LoadError::Input),
    }
}

/// A file is in UTF-8 if it has no more invalid sequences than valid characters outside ASCII.
fn detected(mut bytes: Text<'_>) -> io::Result<&'static Encoding> {
    let mut sample = Vec::new();
    while sample.len() < MAX_DETECTED_BYTES {
        let chunk = bytes.fill_buf()?;
        if chunk.is_empty() {
            break;
        }
        let length = chunk.len();
        if !chunk.is_ascii() {
            sample.extend_from_slice(chunk);
        }
        bytes.consume(length);
    }
    let valid: usize = sample
        .utf8_chunks()
        .map(|chunk| chunk.valid().chars().filter(|symbol| !symbol.is_ascii()).count())
        .sum();
    if sample.utf8_chunks().filter(|chunk| !chunk.invalid().is_empty()).count() <= valid {
        return Ok(UTF_8);
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&sample, false);
    Ok(detector.guess(None, Utf8Detection::Deny))
}
