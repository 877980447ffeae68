//! Parses the text formats of arrays (`{1,NULL,"a \"b\""}`) and `hstore` (`"a"=>"1", "b"=>NULL`).

/// Parses a one-dimensional array. Returns `None` for more dimensions, which the schema cannot represent.
pub(crate) fn array(text: &str, delimiter: char) -> Option<Vec<Option<String>>> {
    // A lower bound other than 1 appears as a prefix: [0:2]={1,2,3}.
    let list = if text.starts_with('[') { text.split_once('=')?.1 } else { text };
    let mut rest = list.strip_prefix('{')?.strip_suffix('}')?;
    let mut elements = Vec::new();
    while !rest.is_empty() {
        let element;
        (element, rest) = if rest.starts_with('"') {
            let (text, rest) = quoted(rest)?;
            (Some(text), rest)
        } else {
            let (text, rest) = rest.split_at(rest.find(delimiter).unwrap_or(rest.len()));
            if text.starts_with('{') {
                return None;
            }
            let text = if text.contains('\\') { text.replace('\\', "") } else { text.to_owned() };
            ((!text.eq_ignore_ascii_case("NULL")).then_some(text), rest)
        };
        elements.push(element);
        match rest.strip_prefix(delimiter) {
            Some(next) if !next.is_empty() => rest = next,
            None if rest.is_empty() => {}
            _ => return None,
        }
    }
    Some(elements)
}

/// Parses the pairs of an `hstore`, in the server's order.
pub(crate) fn pairs(text: &str) -> Option<Vec<(String, Option<String>)>> {
    let mut rest = text.trim();
    let mut pairs = Vec::new();
    while !rest.is_empty() {
        let (key, behind) = quoted(rest)?;
        let behind = behind.strip_prefix("=>")?;
        let value;
        (value, rest) = match behind.strip_prefix("NULL") {
            Some(behind) => (None, behind),
            None => quoted(behind).map(|(value, behind)| (Some(value), behind))?,
        };
        pairs.push((key, value));
        rest = rest.trim_start_matches([',', ' ']);
    }
    Some(pairs)
}

/// Parses a double-quoted string with backslash escapes. Returns it and the remaining input.
fn quoted(text: &str) -> Option<(String, &str)> {
    let mut letters = text.char_indices();
    letters.next().filter(|(_, quote)| *quote == '"')?;
    let mut value = String::new();
    while let Some((place, letter)) = letters.next() {
        match letter {
            '"' => return Some((value, &text[place + 1..])),
            '\\' => value.push(letters.next()?.1),
            _ => value.push(letter),
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrays_have_nulls_quotes_and_bounds() {
        let texts = |text| {
            let elements = array(text, ',')?;
            Some(
                elements.into_iter().map(|text| text.unwrap_or("-".to_owned())).collect::<Vec<_>>().join("|"),
            )
        };
        assert_eq!(texts("{1,NULL,3}").as_deref(), Some("1|-|3"));
        assert_eq!(texts(r#"{"a \"b\", c","NULL",d e}"#).as_deref(), Some("a \"b\", c|NULL|d e"));
        assert_eq!(texts("[0:1]={7,8}").as_deref(), Some("7|8"));
        assert_eq!(texts("{}").as_deref(), Some(""));
        for text in ["{{1,2},{3,4}}", "{1", "", "{1,}", "{\"a}", "{\"a\"b}"] {
            assert_eq!(array(text, ','), None, "{text}");
        }
    }

    #[test]
    fn hstore_has_nulls_and_quotes() {
        let pair = |key: &str, value: Option<&str>| (key.to_owned(), value.map(str::to_owned));
        let expected = vec![pair("key \"1\"", Some("=>")), pair("b", None)];
        assert_eq!(pairs(r#""key \"1\""=>"=>", "b"=>NULL"#), Some(expected));
        assert_eq!(pairs(""), Some(Vec::new()));
        assert_eq!(pairs("a=>b"), None);
    }
}
