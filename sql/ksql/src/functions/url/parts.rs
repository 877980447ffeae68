//! Splits a URL into components as `java.net.URI` does (RFC 2396), without normalisation.
//!
//! ```text
//! scheme://user@host:port/path?query#fragment
//! ```

/// The components of a URL, still percent-encoded.
#[derive(Default)]
pub(super) struct Parts<'a> {
    pub(super) scheme: Option<&'a str>,
    pub(super) host: Option<&'a str>,
    pub(super) port: Option<i32>,
    pub(super) path: Option<&'a str>,
    pub(super) query: Option<&'a str>,
    pub(super) fragment: Option<&'a str>,
}

impl<'a> Parts<'a> {
    /// Parses a URL; `None` if it is invalid.
    pub(super) fn read(text: &'a str) -> Option<Self> {
        let (rest, fragment) = split_off(text, '#');
        if !text.chars().all(is_allowed) || fragment.is_some_and(|fragment| fragment.contains('#')) {
            return None;
        }
        let (scheme, rest) = match rest.find([':', '/', '?']) {
            Some(end) if rest[end..].starts_with(':') => (Some(&rest[..end]), &rest[end + 1..]),
            _ => (None, rest),
        };
        if scheme.is_some_and(|scheme| !is_scheme(scheme) || rest.is_empty()) {
            return None;
        }
        if scheme.is_some() && !rest.starts_with('/') {
            // An opaque URI, such as mailto:name@host, has no further components.
            return Some(Self { scheme, fragment, ..Self::default() });
        }
        let (rest, query) = split_off(rest, '?');
        let (authority, path) = match rest.strip_prefix("//") {
            Some("") => return None,
            Some(rest) => rest.split_at(rest.find('/').unwrap_or(rest.len())),
            None => ("", rest),
        };
        let (host, port) = host_and_port(authority).unzip();
        let is_path = !path.contains(['[', ']']);
        is_path.then_some(Self { scheme, host, port: port.flatten(), path: Some(path), query, fragment })
    }
}

fn split_off(text: &str, sign: char) -> (&str, Option<&str>) {
    text.split_once(sign).map_or((text, None), |(before, after)| (before, Some(after)))
}

fn is_allowed(character: char) -> bool {
    !character.is_whitespace() && !character.is_control() && !"\"<>\\^`{|}".contains(character)
}

fn is_scheme(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.chars().all(|character| character.is_ascii_alphanumeric() || "+-.".contains(character))
}

/// Parses an authority; `None` if its host name or port is invalid.
fn host_and_port(authority: &str) -> Option<(&str, Option<i32>)> {
    let address = authority.rsplit_once('@').map_or(authority, |(_, address)| address);
    let port_start = address.rfind(':').filter(|colon| !address[*colon..].contains(']'));
    let (host, port) = address.split_at(port_start.unwrap_or(address.len()));
    let port = match port.strip_prefix(':') {
        None | Some("") => None,
        Some(port) => Some(port.parse().ok()?),
    };
    let is_label = |label: &str| {
        label.chars().all(|character| character.is_ascii_alphanumeric() || character == '-')
            && !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let is_host = host.starts_with('[') || host.strip_suffix('.').unwrap_or(host).split('.').all(is_label);
    is_host.then_some((host, port))
}
