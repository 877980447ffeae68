//! Zigzag varints, the form of Avro's numbers and of Protobuf's message indexes.

/// The length of the longest varint.
pub(crate) const MAX_BYTES: usize = 10;

/// Appends an `int` or a `long`.
#[inline]
pub fn write_long(value: i64, output: &mut Vec<u8>) {
    let mut bits = ((value << 1) ^ (value >> 63)).cast_unsigned();
    while bits >= 0x80 {
        output.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    output.push(bits as u8);
}

/// Removes a number from the start of `bytes`. Returns `None` if it is truncated or too long.
#[inline]
pub(crate) fn take_long(bytes: &mut &[u8]) -> Option<i64> {
    let mut bits = 0_u64;
    for (index, byte) in bytes.iter().take(MAX_BYTES).enumerate() {
        bits |= u64::from(byte & 0x7F) << (7 * index);
        if *byte < 0x80 {
            *bytes = &bytes[index + 1..];
            return Some((bits >> 1).cast_signed() ^ -(bits & 1).cast_signed());
        }
    }
    None
}
