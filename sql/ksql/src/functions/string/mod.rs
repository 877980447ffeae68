//! String functions, in `encode`, `join`, `letters`, `mask`, `pad`, `position` and `split`. Several also
//! accept bytes. As in Java, lengths and positions count UTF-16 code units (`utf16`).

mod encode;
mod join;
mod letters;
mod mask;
mod pad;
mod position;
mod split;
#[cfg(test)]
mod tests;
mod utf16;

pub(super) use encode::check_encoding;

use super::overload::{bytes, integer, string};
use super::signature::{Body, Function, Overload, ParameterKind, Returned};

const STRINGS: ParameterKind = ParameterKind::Array(&ParameterKind::String);
const TEXT_MAP: ParameterKind = ParameterKind::Map(&ParameterKind::String, &ParameterKind::String);

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "CHR",
        description: "Returns the character for a Unicode code point, or for an escape like '\\u004b'.",
        overloads: &[
            Overload::strict(&[integer("decimalCode")], ParameterKind::String, letters::chr),
            Overload::strict(&[string("utf16Code")], ParameterKind::String, letters::chr),
        ],
    },
    Function {
        name: "CONCAT",
        description: "Concatenates strings or bytes, skipping NULLs.",
        overloads: &[
            Overload::plain(&[string("inputs")], ParameterKind::String, join::concat).variadic(),
            Overload::plain(&[bytes("inputs")], ParameterKind::Bytes, join::concat).variadic(),
        ],
    },
    Function {
        name: "CONCAT_WS",
        description: "Concatenates strings or bytes with the first argument as the separator, skipping \
                      NULLs.",
        overloads: &[
            Overload::plain(&[string("inputs")], ParameterKind::String, join::concat_ws).variadic(),
            Overload::plain(&[bytes("inputs")], ParameterKind::Bytes, join::concat_ws).variadic(),
        ],
    },
    Function {
        name: "ELT",
        description: "Returns the n-th of the remaining arguments (1-based), or NULL if n is out of range. \
                      FIELD is its inverse.",
        overloads: &[
            Overload::plain(&[integer("n"), string("args")], ParameterKind::String, position::elt).variadic()
        ],
    },
    Function {
        name: "ENCODE",
        description: "Converts a string between two of the encodings 'hex', 'utf8', 'ascii' and 'base64'.",
        overloads: &[Overload::strict(
            &[string("str"), string("inputEncoding"), string("outputEncoding")],
            ParameterKind::String,
            encode::encode,
        )],
    },
    Function {
        name: "FIELD",
        description: "Returns the 1-based position of the first argument among the remaining ones, or 0 if \
                      it is not found. ELT is its inverse.",
        overloads: &[Overload::plain(
            &[string("str"), string("args")],
            ParameterKind::Integer,
            position::field,
        )
        .variadic()],
    },
    Function {
        name: "FROM_BYTES",
        description: "Converts bytes to a string with the encoding 'hex', 'utf8', 'ascii' or 'base64'.",
        overloads: &[Overload::strict(
            &[bytes("value"), string("encoding")],
            ParameterKind::String,
            encode::from_bytes,
        )],
    },
    Function {
        name: "INITCAP",
        description: "Converts the first letter of each word to upper case and all other letters to lower \
                      case.",
        overloads: &[Overload::strict(&[string("str")], ParameterKind::String, letters::initcap)],
    },
    Function {
        name: "INSTR",
        description: "Returns the 1-based position of a substring, or 0 if it is not found. The search \
                      starts at position, or runs backwards from the end if position is negative; occurrence \
                      selects the n-th match.",
        overloads: &[
            Overload::plain(&[string("str"), string("substring")], ParameterKind::Integer, position::instr),
            Overload::plain(
                &[string("str"), string("substring"), integer("position")],
                ParameterKind::Integer,
                position::instr,
            ),
            Overload::plain(
                &[string("str"), string("substring"), integer("position"), integer("occurrence")],
                ParameterKind::Integer,
                position::instr,
            ),
        ],
    },
    Function {
        name: "LCASE",
        description: "Converts a string to lower case.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, letters::lcase)],
    },
    Function {
        name: "LEN",
        description: "Returns the length of a string in UTF-16 code units, or the number of bytes.",
        overloads: &[
            Overload::strict(&[string("input")], ParameterKind::Integer, position::len),
            Overload::strict(&[bytes("input")], ParameterKind::Integer, position::len),
        ],
    },
    Function {
        name: "LPAD",
        description: "Pads a string or bytes on the left to targetLen. Longer input is truncated.",
        overloads: &pad::overloads(|values| pad::pad(values, true)),
    },
    Function {
        name: "MASK",
        description: "Masks a string. By default, upper-case letters become 'X', lower-case letters 'x', \
                      digits 'n' and other characters '-'. A NULL mask leaves its character class unchanged.",
        overloads: &mask::of_all(mask::mask_all),
    },
    Function {
        name: "MASK_KEEP_LEFT",
        description: "Masks a string as MASK does, except for the first numChars characters.",
        overloads: &mask::of_some(|values| mask::mask_some(values, |_, count| (count, usize::MAX))),
    },
    Function {
        name: "MASK_KEEP_RIGHT",
        description: "Masks a string as MASK does, except for the last numChars characters.",
        overloads: &mask::of_some(|values| {
            mask::mask_some(values, |length, count| (0, length.saturating_sub(count)))
        }),
    },
    Function {
        name: "MASK_LEFT",
        description: "Masks the first numChars characters of a string as MASK does.",
        overloads: &mask::of_some(|values| mask::mask_some(values, |_, count| (0, count))),
    },
    Function {
        name: "MASK_RIGHT",
        description: "Masks the last numChars characters of a string as MASK does.",
        overloads: &mask::of_some(|values| {
            mask::mask_some(values, |length, count| (length.saturating_sub(count), length))
        }),
    },
    Function {
        name: "MD5",
        description: "Returns the MD5 hash of a string in hexadecimal.",
        overloads: &[Overload::strict(&[string("s")], ParameterKind::String, encode::md5)],
    },
    Function {
        name: "REPLACE",
        description: "Replaces all occurrences of oldStr in a string with newStr.",
        overloads: &[Overload::strict(
            &[string("str"), string("oldStr"), string("newStr")],
            ParameterKind::String,
            letters::replace,
        )],
    },
    Function {
        name: "RPAD",
        description: "Pads a string or bytes on the right to targetLen. Longer input is truncated.",
        overloads: &pad::overloads(|values| pad::pad(values, false)),
    },
    Function {
        name: "SPLIT",
        description: "Splits a string or bytes at each delimiter. An empty delimiter splits it into single \
                      characters or bytes.",
        overloads: &[
            Overload::new(
                &[string("string"), string("delimiter")],
                Returned::Kind(STRINGS),
                Body::Elements(split::split, split::part),
            ),
            Overload::strict(
                &[bytes("bytes"), bytes("delimiter")],
                ParameterKind::Array(&ParameterKind::Bytes),
                split::split,
            ),
        ],
    },
    Function {
        name: "SPLIT_TO_MAP",
        description: "Splits a string into entries at entryDelimiter, and each entry into a key and value at \
                      kvDelimiter. For duplicate keys, the last entry wins.",
        overloads: &[Overload::strict(
            &[string("input"), string("entryDelimiter"), string("kvDelimiter")],
            TEXT_MAP,
            split::split_to_map,
        )],
    },
    Function {
        name: "SUBSTRING",
        description: "Returns the part of a string or bytes that starts at the 1-based position pos, limited \
                      to length if given. A negative pos counts from the end.",
        overloads: &[
            Overload::strict(&[string("str"), integer("pos")], ParameterKind::String, position::substring),
            Overload::strict(
                &[string("str"), integer("pos"), integer("length")],
                ParameterKind::String,
                position::substring,
            ),
            Overload::strict(&[bytes("bytes"), integer("pos")], ParameterKind::Bytes, position::substring),
            Overload::strict(
                &[bytes("bytes"), integer("pos"), integer("length")],
                ParameterKind::Bytes,
                position::substring,
            ),
        ],
    },
    Function {
        name: "TO_BYTES",
        description: "Converts a string with the encoding 'hex', 'utf8', 'ascii' or 'base64' to bytes.",
        overloads: &[Overload::strict(
            &[string("value"), string("encoding")],
            ParameterKind::Bytes,
            encode::to_bytes,
        )],
    },
    Function {
        name: "TRIM",
        description: "Removes leading and trailing whitespace from a string.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            letters::change(values, |text| text.trim_matches(|character| character <= ' ').into())
        })],
    },
    Function {
        name: "UCASE",
        description: "Converts a string to upper case.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            letters::change(values, |text| text.to_uppercase().into())
        })],
    },
    Function {
        name: "UUID",
        description: "Returns a random UUID, or formats 16 bytes as a UUID string.",
        overloads: &[
            Overload::strict(&[], ParameterKind::String, encode::uuid),
            Overload::strict(&[bytes("bytes")], ParameterKind::String, encode::uuid),
        ],
    },
];
