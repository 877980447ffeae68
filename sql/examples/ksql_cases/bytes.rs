//! Converts keys and values between the JSON of a case and their serialized form in topics.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_sql::SourceDescription;

use crate::case::CaseWindow;
use crate::json::Json;
use crate::schemas::FORMATS;

/// Values of this format and of the registry's formats are handled as JSON here; `setup` converts them. For this
/// format it uses the engine's own codec, which the engine's tests check against the specification.
pub(crate) const PROTOBUF: &str = "PROTOBUF_NOSR";

/// The types of a key's or a value's columns, by name.
pub(crate) type Kinds<'a> = Vec<(&'a str, &'a str)>;

/// Returns the columns of a source's key or value.
pub(crate) fn kinds(source: &SourceDescription, is_key: bool) -> Kinds<'_> {
    let columns = source.columns.iter().filter(|column| column.is_key == is_key);
    columns.map(|column| (&*column.name, &*column.kind)).collect()
}

fn is_json(format: &str) -> bool {
    ["JSON", PROTOBUF].contains(&format) || FORMATS.contains(&format)
}

/// Writes a key or value in a format.
pub(crate) fn encode(
    value: Option<&Json>,
    format: &str,
    kinds: &Kinds<'_>,
) -> Result<Option<Vec<u8>>, String> {
    let value = match value {
        None | Some(Json::Null) => return Ok(None),
        Some(value) => value,
    };
    Ok(match format {
        _ if is_json(format) => Some(value.to_string().into_bytes()),
        "NONE" => None,
        "KAFKA" => Some(kafka(value, kinds.first().map_or("STRING", |(_, kind)| kind))?),
        _ => Some(value.plain().into_bytes()),
    })
}

fn kafka(value: &Json, kind: &str) -> Result<Vec<u8>, String> {
    let text = value.plain();
    let failed = || format!("{value} is not a valid {kind}");
    Ok(match kind {
        "INTEGER" => text.parse::<i32>().map_err(|_| failed())?.to_be_bytes().to_vec(),
        "BIGINT" => text.parse::<i64>().map_err(|_| failed())?.to_be_bytes().to_vec(),
        "DOUBLE" => text.parse::<f64>().map_err(|_| failed())?.to_be_bytes().to_vec(),
        _ => text.into_bytes(),
    })
}

/// Reads a key or value.
pub(crate) fn decode(bytes: Option<&[u8]>, format: &str, kinds: &Kinds<'_>) -> Result<Json, String> {
    let Some(bytes) = bytes else { return Ok(Json::Null) };
    let text = || String::from_utf8_lossy(bytes).into_owned();
    let number =
        |number: Option<String>| number.map(Json::Number).ok_or_else(|| format!("{bytes:?} is not a number"));
    match (format, kinds.first().map_or("STRING", |(_, kind)| kind)) {
        _ if is_json(format) => Json::read(&text()).map_err(|error| format!("{error}: {}", text())),
        ("KAFKA", "INTEGER") => {
            number(bytes.try_into().ok().map(|bytes| i32::from_be_bytes(bytes).to_string()))
        }
        ("KAFKA", "BIGINT") => {
            number(bytes.try_into().ok().map(|bytes| i64::from_be_bytes(bytes).to_string()))
        }
        ("KAFKA", "DOUBLE") => {
            number(bytes.try_into().ok().map(|bytes| f64::from_be_bytes(bytes).to_string()))
        }
        _ => Ok(Json::Text(text())),
    }
}

/// Appends the window to a serialized key.
pub(crate) fn with_window(key: Option<Vec<u8>>, window: Option<&CaseWindow>) -> Option<Vec<u8>> {
    let (mut key, Some(window)) = (key?, window) else { return None };
    if window.kind == "session" {
        key.extend(window.end.to_be_bytes());
    }
    key.extend(window.start.to_be_bytes());
    Some(key)
}

/// Splits a serialized key into the key and its window. `kind` and `size_ms` describe the windows of the
/// source.
pub(crate) fn split_window<'a>(
    key: &'a [u8],
    kind: &str,
    size_ms: Option<u64>,
) -> Option<(&'a [u8], CaseWindow)> {
    let (rest, start) = key.split_last_chunk::<8>()?;
    let start = i64::from_be_bytes(*start);
    if kind == "SESSION" {
        let (rest, end) = rest.split_last_chunk::<8>()?;
        return Some((rest, CaseWindow { start, end: i64::from_be_bytes(*end), kind: "session".to_owned() }));
    }
    let end = start + i64::try_from(size_ms.unwrap_or_default()).unwrap_or(i64::MAX);
    Some((rest, CaseWindow { start, end, kind: "time".to_owned() }))
}

/// Encodes bytes in base64, as cases do for header values.
pub(crate) fn base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

/// Reads what [`base64`] writes.
pub(crate) fn from_base64(text: &str) -> Result<Vec<u8>, String> {
    STANDARD.decode(text).map_err(|error| format!("{error}: {text}"))
}
