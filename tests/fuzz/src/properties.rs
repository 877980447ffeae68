//! Properties files in every supported encoding. Parsed properties must survive escaping and re-encoding.

use tidemill_config::{decode, parse_properties};

/// Decodes and parses a file.
pub fn check(input: &[u8]) {
    let text = decode(input);
    assert!(!text.contains('\r') && !text.starts_with('\u{feff}'));
    for encoded in encodings(&text) {
        assert_eq!(decode(&encoded), text);
    }
    match parse_properties(&text) {
        Ok(properties) => {
            let lines = properties.iter().map(|(key, value)| format!("{}={}\n", escape(key), escape(value)));
            assert_eq!(parse_properties(&lines.collect::<String>()), Ok(properties));
        }
        Err(error) => assert!((1..=text.lines().count()).contains(&error.line)),
    }
}

/// Encodes text as UTF-8 and in both byte orders of UTF-16, each with a byte order mark.
fn encodings(text: &str) -> [Vec<u8>; 3] {
    let marked = format!("\u{feff}{text}");
    let utf16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
    [utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), marked.into_bytes()]
}

fn escape(text: &str) -> String {
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii_alphanumeric() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    text.encode_utf16().map(escape).collect()
}

/// Generates files with every separator, line end and encoding.
pub fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for (separator, line_end) in [("=", "\n"), (" : ", "\r\n"), ("\t", "\r")] {
        for value in ["1", "a,\\\n  b", r"\t\n\r\f\\\=", r"\u0041\ud83d\ude00 é", "\\ "] {
            let text = format!("# a\n! b\nlog\\ dirs{separator}{value}\nflag\n").replace('\n', line_end);
            seeds.extend(encodings(&text));
            seeds.push(text.into_bytes());
        }
    }
    seeds
}
