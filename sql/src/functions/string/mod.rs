//! Functions of texts, most of them of bytes too. Lengths and positions of texts are in UTF-16 units, as in Java.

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
        description: "Returns the character of a code point, or of a text like '\\u004b'.",
        overloads: &[
            Overload::strict(&[integer("decimalCode")], ParameterKind::String, letters::chr),
            Overload::strict(&[string("utf16Code")], ParameterKind::String, letters::chr),
        ],
    },
    Function {
        name: "CONCAT",
        description: "Joins texts or bytes. Nulls are left out.",
        overloads: &[
            Overload::plain(&[string("inputs")], ParameterKind::String, join::concat).variadic(),
            Overload::plain(&[bytes("inputs")], ParameterKind::Bytes, join::concat).variadic(),
        ],
    },
    Function {
        name: "CONCAT_WS",
        description: "Joins texts or bytes, with the first argument between each two. Nulls are left out.",
        overloads: &[
            Overload::plain(&[string("inputs")], ParameterKind::String, join::concat_ws).variadic(),
            Overload::plain(&[bytes("inputs")], ParameterKind::Bytes, join::concat_ws).variadic(),
        ],
    },
    Function {
        name: "ELT",
        description: "Returns the text at a position, counted from 1, or null if there is none. FIELD is its opposite.",
        overloads: &[
            Overload::plain(&[integer("n"), string("args")], ParameterKind::String, position::elt).variadic()
        ],
    },
    Function {
        name: "ENCODE",
        description: "Changes the encoding of a text from one to another of 'hex', 'utf8', 'ascii' and 'base64'.",
        overloads: &[Overload::strict(
            &[string("str"), string("inputEncoding"), string("outputEncoding")],
            ParameterKind::String,
            encode::encode,
        )],
    },
    Function {
        name: "FIELD",
        description: "Returns the position, counted from 1, of the first argument among the others, or 0. ELT is its opposite.",
        overloads: &[Overload::plain(
            &[string("str"), string("args")],
            ParameterKind::Integer,
            position::field,
        )
        .variadic()],
    },
    Function {
        name: "FROM_BYTES",
        description: "Converts bytes to a text that is encoded as 'hex', 'utf8', 'ascii' or 'base64'.",
        overloads: &[Overload::strict(
            &[bytes("value"), string("encoding")],
            ParameterKind::String,
            encode::from_bytes,
        )],
    },
    Function {
        name: "INITCAP",
        description: "Returns a text with a capital at the beginning of each word, and small letters elsewhere.",
        overloads: &[Overload::strict(&[string("str")], ParameterKind::String, letters::initcap)],
    },
    Function {
        name: "INSTR",
        description: "Returns where a text contains another, counted from 1, or 0. The search begins at a position, or goes backwards if that is negative, and ends with an occurrence.",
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
        description: "Returns a text in small letters.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, letters::lcase)],
    },
    Function {
        name: "LEN",
        description: "Returns the length of a text or of bytes.",
        overloads: &[
            Overload::strict(&[string("input")], ParameterKind::Integer, position::len),
            Overload::strict(&[bytes("input")], ParameterKind::Integer, position::len),
        ],
    },
    Function {
        name: "LPAD",
        description: "Fills a text or bytes up to a length, from the left, or cuts them off.",
        overloads: &pad::overloads(|values| pad::pad(values, true)),
    },
    Function {
        name: "MASK",
        description: "Replaces the characters of a text: capitals by 'X', small letters by 'x', digits by 'n', others by '-', unless other masks are given; a null keeps them.",
        overloads: &mask::of_all(mask::mask_all),
    },
    Function {
        name: "MASK_KEEP_LEFT",
        description: "Replaces the characters of a text, as MASK does, except for the first few.",
        overloads: &mask::of_some(|values| mask::mask_some(values, |_, count| (count, usize::MAX))),
    },
    Function {
        name: "MASK_KEEP_RIGHT",
        description: "Replaces the characters of a text, as MASK does, except for the last few.",
        overloads: &mask::of_some(|values| {
            mask::mask_some(values, |length, count| (0, length.saturating_sub(count)))
        }),
    },
    Function {
        name: "MASK_LEFT",
        description: "Replaces the first few characters of a text, as MASK does.",
        overloads: &mask::of_some(|values| mask::mask_some(values, |_, count| (0, count))),
    },
    Function {
        name: "MASK_RIGHT",
        description: "Replaces the last few characters of a text, as MASK does.",
        overloads: &mask::of_some(|values| {
            mask::mask_some(values, |length, count| (length.saturating_sub(count), length))
        }),
    },
    Function {
        name: "MD5",
        description: "Returns the MD5 hash of a text in hexadecimal digits.",
        overloads: &[Overload::strict(&[string("s")], ParameterKind::String, encode::md5)],
    },
    Function {
        name: "REPLACE",
        description: "Replaces all occurrences of a text within another.",
        overloads: &[Overload::strict(
            &[string("str"), string("oldStr"), string("newStr")],
            ParameterKind::String,
            letters::replace,
        )],
    },
    Function {
        name: "RPAD",
        description: "Fills a text or bytes up to a length, from the right, or cuts them off.",
        overloads: &pad::overloads(|values| pad::pad(values, false)),
    },
    Function {
        name: "SPLIT",
        description: "Splits a text or bytes at each delimiter, or into single characters if that is empty.",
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
        description: "Splits a text into entries at the first delimiter, and these into keys and values at the second. The last entry of a key counts.",
        overloads: &[Overload::strict(
            &[string("input"), string("entryDelimiter"), string("kvDelimiter")],
            TEXT_MAP,
            split::split_to_map,
        )],
    },
    Function {
        name: "SUBSTRING",
        description: "Returns the part of a text or of bytes that begins at a position, counted from 1, or from the end if it is negative, and has at most a length.",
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
        description: "Converts a text that is encoded as 'hex', 'utf8', 'ascii' or 'base64' to bytes.",
        overloads: &[Overload::strict(
            &[string("value"), string("encoding")],
            ParameterKind::Bytes,
            encode::to_bytes,
        )],
    },
    Function {
        name: "TRIM",
        description: "Removes white space from both ends of a text.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            letters::change(values, |text| text.trim_matches(|character| character <= ' ').into())
        })],
    },
    Function {
        name: "UCASE",
        description: "Returns a text in capitals.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            letters::change(values, |text| text.to_uppercase().into())
        })],
    },
    Function {
        name: "UUID",
        description: "Returns a random UUID, or the text of one that is given as 16 bytes.",
        overloads: &[
            Overload::strict(&[], ParameterKind::String, encode::uuid),
            Overload::strict(&[bytes("bytes")], ParameterKind::String, encode::uuid),
        ],
    },
];
