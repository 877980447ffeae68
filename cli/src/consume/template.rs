//! The templates of `consume --format`, with the placeholders of kcat.

use tidemill_client::{ConsumedBatch, RecordRef};

/// A parsed template.
#[derive(Debug, Clone)]
pub(super) struct Template(Vec<TemplatePart>);

#[derive(Debug, Clone, Copy)]
enum TemplatePart {
    Literal(char),
    Topic,
    Partition,
    Offset,
    Timestamp,
    Key,
    KeySize,
    Value,
    ValueSize,
    Headers,
}

impl Template {
    /// Returns the template of `--raw`.
    pub(super) fn values() -> Self {
        Self(vec![TemplatePart::Value, TemplatePart::Literal('\n')])
    }

    /// Parses a template, or names the first unknown placeholder or escape.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut characters = text.chars();
        while let Some(first) = characters.next() {
            if !matches!(first, '%' | '\\') {
                parts.push(TemplatePart::Literal(first));
                continue;
            }
            let sequence: String = std::iter::once(first).chain(characters.next()).collect();
            parts.push(match sequence.as_str() {
                "%t" => TemplatePart::Topic,
                "%p" => TemplatePart::Partition,
                "%o" => TemplatePart::Offset,
                "%T" => TemplatePart::Timestamp,
                "%k" => TemplatePart::Key,
                "%K" => TemplatePart::KeySize,
                "%s" | "%v" => TemplatePart::Value,
                "%S" => TemplatePart::ValueSize,
                "%h" => TemplatePart::Headers,
                "%%" | r"\\" => TemplatePart::Literal(first),
                r"\n" => TemplatePart::Literal('\n'),
                r"\r" => TemplatePart::Literal('\r'),
                r"\t" => TemplatePart::Literal('\t'),
                _ => {
                    return Err(format!(
                        r"{sequence} is not one of %t %p %o %T %k %K %s %S %h %% \n \r \t \\"
                    ));
                }
            });
        }
        Ok(Self(parts))
    }

    /// Appends a record. Keys and values are copied unchanged; null is empty.
    pub(super) fn write(&self, batch: &ConsumedBatch, record: &RecordRef<'_>, output: &mut Vec<u8>) {
        let size =
            |bytes: Option<&[u8]>| bytes.map_or_else(|| "-1".to_owned(), |bytes| bytes.len().to_string());
        for part in &self.0 {
            match part {
                TemplatePart::Literal(character) => output.extend(character.encode_utf8(&mut [0; 4]).bytes()),
                TemplatePart::Topic => output.extend(batch.topic().bytes()),
                TemplatePart::Partition => output.extend(batch.partition().to_string().bytes()),
                TemplatePart::Offset => output.extend(record.offset.to_string().bytes()),
                TemplatePart::Timestamp => output.extend(record.timestamp.to_string().bytes()),
                TemplatePart::Key => output.extend(record.key.unwrap_or_default()),
                TemplatePart::KeySize => output.extend(size(record.key).bytes()),
                TemplatePart::Value => output.extend(record.value.unwrap_or_default()),
                TemplatePart::ValueSize => output.extend(size(record.value).bytes()),
                TemplatePart::Headers => {
                    let headers = record.headers.clone();
                    let pairs =
                        headers.map(|header| [header.key, header.value.unwrap_or_default()].join(&b'='));
                    output.extend(pairs.collect::<Vec<_>>().join(&b','));
                }
            }
        }
    }
}
