//! Reads and writes a Java-serialized `HashMap<byte[], byte[]>`, the offset file format of Kafka Connect's
//! standalone mode.
//!
//! ```text
//! stream header, class HashMap   load factor, threshold   buckets, size   key, value, ..   end
//! ```

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;

/// The stream magic, version and class descriptor, up to the map's fields.
const MAP: &[u8] = b"\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1\xc3\x16`\xd1\x03\x00\x02\
    F\x00\x0aloadFactorI\x00\x09thresholdxp";
/// A load factor of 0.75 and the threshold of an empty map; Java recomputes the threshold on reading.
const FIELDS: &[u8] = &[0x3f, 0x40, 0, 0, 0, 0, 0, 0x0c];
/// The marker of an 8-byte data block, which holds the bucket count and the entry count.
const SIZES: &[u8] = &[0x77, 8];
const FIRST_ARRAY: &[u8] = b"ur\x00\x02[B\xac\xf3\x17\xf8\x06\x08T\xe0\x02\x00\x00xp";
/// Refers back to the class descriptor in `FIRST_ARRAY`.
const NEXT_ARRAY: &[u8] = b"uq\x00\x7e\x00\x02";
const NULL: &[u8] = b"p";
const END: &[u8] = b"x";

/// Writes a map.
pub(super) fn write(entries: &BTreeMap<Bytes, Bytes>) -> Vec<u8> {
    let size = u32::try_from(entries.len()).unwrap_or(u32::MAX);
    let buckets = (size.saturating_mul(2)).clamp(16, 1 << 30).next_power_of_two();
    let mut bytes = [MAP, FIELDS, SIZES, &buckets.to_be_bytes(), &size.to_be_bytes()].concat();
    let arrays = entries.iter().flat_map(|(key, value)| [key, value]);
    for (class, array) in std::iter::once(FIRST_ARRAY).chain(std::iter::repeat(NEXT_ARRAY)).zip(arrays) {
        let length = u32::try_from(array.len()).unwrap_or(u32::MAX);
        bytes.extend([class, &length.to_be_bytes(), array].concat());
    }
    bytes.extend(END);
    bytes
}

/// Reads a map, skipping entries with a null value.
pub(super) fn read(bytes: &[u8]) -> io::Result<BTreeMap<Bytes, Bytes>> {
    entries(bytes).ok_or_else(|| {
        let message = "not a valid standalone offset file; check offset.storage.file.filename";
        io::Error::new(io::ErrorKind::InvalidData, message)
    })
}

fn entries(bytes: &[u8]) -> Option<BTreeMap<Bytes, Bytes>> {
    let rest = bytes.strip_prefix(MAP)?.get(FIELDS.len()..)?.strip_prefix(SIZES)?;
    let (size, mut rest) = rest.get(4..)?.split_first_chunk()?;
    let mut entries = BTreeMap::new();
    for _ in 0..u32::from_be_bytes(*size) {
        let (key, value);
        (key, rest) = array(rest)?;
        (value, rest) = array(rest)?;
        entries.extend(key.zip(value));
    }
    (rest == END).then_some(entries)
}

/// Reads a byte array or a null, and returns it with the remaining input.
fn array(bytes: &[u8]) -> Option<(Option<Bytes>, &[u8])> {
    if let Some(rest) = bytes.strip_prefix(NULL) {
        return Some((None, rest));
    }
    let array = bytes.strip_prefix(FIRST_ARRAY).or_else(|| bytes.strip_prefix(NEXT_ARRAY))?;
    let (length, rest) = array.split_first_chunk()?;
    let (array, rest) = rest.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
    Some((Some(Bytes::copy_from_slice(array)), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The output of Java 17 for `{k1=v1, k2=null}`.
    const OF_JAVA: &[u8] = b"\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1\xc3\x16`\xd1\x03\x00\x02F\x00\x0a\
        loadFactorI\x00\x09thresholdxp?@\x00\x00\x00\x00\x00\x0cw\x08\x00\x00\x00\x10\x00\x00\x00\x02ur\x00\x02[B\xac\xf3\x17\
        \xf8\x06\x08T\xe0\x02\x00\x00xp\x00\x00\x00\x02k1uq\x00~\x00\x02\x00\x00\x00\x02v1uq\x00~\x00\x02\x00\x00\x00\x02k2px";

    #[test]
    fn java_serialized_maps_round_trip() {
        let entries = BTreeMap::from([("k1".into(), "v1".into())]);
        assert_eq!(read(OF_JAVA).unwrap(), entries);
        let written = write(&entries);
        // The bytes are equal up to the entry count, which differs because the null entry is dropped.
        assert_eq!(written[..MAP.len() + 17], OF_JAVA[..MAP.len() + 17]);
        assert_eq!(read(&written).unwrap(), entries);
        assert!(read(&write(&BTreeMap::new())).unwrap().is_empty());
    }

    #[test]
    fn other_formats_are_rejected() {
        let message = read(&OF_JAVA[..OF_JAVA.len() - 1]).unwrap_err().to_string();
        assert!(message.contains("offset.storage.file.filename"), "{message}");
        assert!(read(b"{}").is_err());
    }
}
