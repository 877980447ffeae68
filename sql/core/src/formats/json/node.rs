//! Decodes JSON into SQL values with a tree of decoders built from the column types. Field names match
//! exactly or by their upper-case form.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use smallvec::SmallVec;

use super::problem::Problem;
use super::reader::JsonCursor;
use crate::formats::scalar::{decimal, from_bigint, from_text};
use crate::schema::{Needed, SqlType};
use crate::value::{Decimal, DecimalError, Rounding, Row, Value, nulls};

/// Number of cached spellings tried before a name is parsed. More than one, because objects may omit fields.
const EXPECTED_FIELDS: usize = 4;

pub(super) enum Node {
    Scalar(SqlType),
    Array(Box<Node>),
    /// Keys are strings.
    Map(Box<Node>),
    Struct(Fields),
}

pub(super) struct Fields {
    pub(super) fields: Vec<Field>,
    /// Whether any field name is not in upper case and therefore needs a case-sensitive match.
    has_exact: bool,
}

pub(super) struct Field {
    pub(super) name: Arc<str>,
    /// Whether the field also matches names in other cases.
    is_upper_case: bool,
    /// The first spelling seen, with quotes and colon, and the fields it matches. Most records repeat it.
    spelling: OnceLock<(Box<str>, FieldMatch)>,
    /// Whether the query uses the value.
    is_needed: bool,
    pub(super) node: Node,
}

/// Indexes of the fields that a JSON name matches.
#[derive(Clone, Copy)]
struct FieldMatch {
    /// The field with exactly this name.
    exact: Option<usize>,
    /// A different field that has the upper-case form of the name.
    other: Option<usize>,
}

impl Node {
    pub(super) fn new(kind: &SqlType) -> Self {
        match kind {
            SqlType::Array(element) => Self::Array(Box::new(Self::new(element))),
            SqlType::Map(_, value) => Self::Map(Box::new(Self::new(value))),
            SqlType::Struct(fields) => {
                Self::Struct(Fields::new(fields.iter().map(|field| (&field.name, &field.kind))))
            }
            _ => Self::Scalar(kind.clone()),
        }
    }

    pub(super) fn read(&self, reader: &mut JsonCursor<'_>) -> Result<Value, Problem> {
        match (self, reader.peek()) {
            (_, Some(b'n')) => reader.word("null").map(|()| Value::Null),
            (Self::Scalar(SqlType::String), _) => text(reader).map(|text| Value::String(text.into())),
            (Self::Scalar(kind), Some(b'"')) => {
                let text = reader.string()?;
                if *kind == SqlType::Boolean
                    && !["true", "false"].iter().any(|word| text.eq_ignore_ascii_case(word))
                {
                    return Err(mismatch("STRING", "BOOLEAN"));
                }
                from_text(kind, &text).map_err(|error| Problem::new(error.to_string()))
            }
            (Self::Scalar(SqlType::Boolean), Some(b't' | b'f')) => reader.boolean().map(Value::Boolean),
            (Self::Scalar(kind), Some(b'-' | b'0'..=b'9')) => number(kind, reader),
            (Self::Array(element), Some(b'[')) => {
                let mut values = Vec::new();
                elements(reader, |reader| {
                    values.push(element.read(reader)?);
                    Ok(())
                })?;
                Ok(Value::Array(Arc::new(values)))
            }
            (Self::Map(value), Some(b'{')) => {
                let mut entries: Vec<(Value, Value)> = Vec::new();
                values(reader, |reader, key| {
                    entries.push((Value::text(key), value.read(reader)?));
                    Ok(())
                })?;
                Ok(Value::map_by_text(entries))
            }
            (Self::Struct(fields), Some(b'{')) => {
                let mut values: Row = nulls(fields.fields.len());
                fields.read(reader, Arc::make_mut(&mut values))?;
                Ok(Value::Struct(values))
            }
            (_, found) => {
                let found = match found {
                    Some(b'{') => "OBJECT",
                    Some(b'[') => "ARRAY",
                    Some(b'"') => "STRING",
                    Some(b't' | b'f') => "BOOLEAN",
                    Some(b'-' | b'0'..=b'9') => "NUMBER",
                    _ => return Err(reader.unexpected()),
                };
                Err(mismatch(found, self.name()))
            }
        }
    }

    /// Validates a value as [`read`](Self::read) does, without building it.
    fn check(&self, reader: &mut JsonCursor<'_>) -> Result<(), Problem> {
        match (self, reader.peek()) {
            (Self::Scalar(SqlType::String), _) => reader.skip(),
            (Self::Array(element), Some(b'[')) => elements(reader, |reader| element.check(reader)),
            (Self::Map(value), Some(b'{')) => values(reader, |reader, _| value.check(reader)),
            (Self::Struct(fields), Some(b'{')) => {
                fields.each(reader, |field, _, reader| field.node.check(reader))
            }
            _ => self.read(reader).map(drop),
        }
    }

    /// Restricts decoding of a struct to the needed fields.
    fn need_only(&mut self, needed: &Needed) {
        if let Self::Struct(fields) = self {
            fields.need_only(needed);
        }
    }

    fn name(&self) -> &'static str {
        match self {
            Self::Scalar(kind) => kind.base_name(),
            Self::Array(_) => "ARRAY",
            Self::Map(_) => "MAP",
            Self::Struct(_) => "STRUCT",
        }
    }
}

/// Reads an array and adds the element index to the path of any error.
fn elements(
    reader: &mut JsonCursor<'_>,
    mut element: impl FnMut(&mut JsonCursor<'_>) -> Result<(), Problem>,
) -> Result<(), Problem> {
    let mut index = 0;
    reader.array(|reader| {
        element(reader).map_err(|problem| problem.within(&format!("[{index}]")))?;
        index += 1;
        Ok(())
    })
}

/// Reads a map and adds the key to the path of any error.
fn values(
    reader: &mut JsonCursor<'_>,
    mut value: impl FnMut(&mut JsonCursor<'_>, &str) -> Result<(), Problem>,
) -> Result<(), Problem> {
    reader.object(|reader| {
        let key = reader.name()?;
        value(reader, &key).map_err(|problem| problem.within(&format!(".{key}.value")))
    })
}

fn mismatch(found: &str, required: &str) -> Problem {
    Problem::new(format!("Can't convert type. sourceType: {found}, requiredType: {required}"))
}

fn number(kind: &SqlType, reader: &mut JsonCursor<'_>) -> Result<Value, Problem> {
    match kind {
        SqlType::Double => {
            reader.number()?.parse().map(Value::Double).map_err(|_| mismatch("NUMBER", "DOUBLE"))
        }
        SqlType::Decimal { precision, scale } => {
            decimal(reader.number()?, *precision, *scale).map_err(|error| Problem::new(error.to_string()))
        }
        SqlType::Boolean | SqlType::Bytes => {
            reader.number()?;
            Err(mismatch("NUMBER", kind.base_name()))
        }
        _ => {
            let whole = match reader.short_whole() {
                Some(whole) => whole,
                None => whole_part(reader.number()?)?,
            };
            from_bigint(kind, whole).map_err(|error| Problem::new(error.to_string()))
        }
    }
}

fn whole_part(text: &str) -> Result<i64, Problem> {
    let whole = text.parse().or_else(|_| {
        let number = text.parse::<Decimal>()?.with_scale(0, Rounding::Down)?;
        Ok(number.unscaled() as i64)
    });
    whole.map_err(|error: DecimalError| Problem::new(format!("{error}: {text}")))
}

/// Reads any value as a string. Objects remain JSON.
fn text<'a>(reader: &mut JsonCursor<'a>) -> Result<Cow<'a, str>, Problem> {
    match reader.peek() {
        Some(b'"') => reader.string(),
        Some(b'{') => {
            let mut json = String::new();
            compact(reader, &mut json)?;
            Ok(json.into())
        }
        Some(b'[') => {
            let mut texts = Vec::new();
            reader.array(|reader| {
                texts.push(text(reader)?);
                Ok(())
            })?;
            Ok(format!("[{}]", texts.join(", ")).into())
        }
        _ => {
            let start = reader.position();
            reader.skip()?;
            Ok(reader.since(start).into())
        }
    }
}

/// Copies a value without the spaces between its tokens.
fn compact(reader: &mut JsonCursor<'_>, output: &mut String) -> Result<(), Problem> {
    let begin = |output: &mut String, start| {
        if !output.ends_with(start) {
            output.push(',');
        }
    };
    match reader.peek() {
        Some(b'{') => {
            output.push('{');
            reader.object(|reader| {
                let name = reader.name()?;
                begin(output, '{');
                output.push_str(&quoted(&name));
                output.push(':');
                compact(reader, output)
            })?;
            output.push('}');
        }
        Some(b'[') => {
            output.push('[');
            reader.array(|reader| {
                begin(output, '[');
                compact(reader, output)
            })?;
            output.push(']');
        }
        Some(b'"') => output.push_str(&quoted(&reader.string()?)),
        _ => output.push_str(&text(reader)?),
    }
    Ok(())
}

pub(super) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

impl Field {
    /// Reads the field's value. An unneeded field is only validated and yields NULL.
    pub(super) fn read(&self, reader: &mut JsonCursor<'_>) -> Result<Value, Problem> {
        if self.is_needed { self.node.read(reader) } else { self.node.check(reader).map(|()| Value::Null) }
    }
}

impl Fields {
    pub(super) fn new<'a>(fields: impl Iterator<Item = (&'a Arc<str>, &'a SqlType)>) -> Self {
        let field = |(name, kind): (&Arc<str>, &SqlType)| Field {
            name: Arc::clone(name),
            is_upper_case: name.to_uppercase() == **name,
            spelling: OnceLock::new(),
            is_needed: true,
            node: Node::new(kind),
        };
        let fields: Vec<Field> = fields.map(field).collect();
        Self { has_exact: fields.iter().any(|field| !field.is_upper_case), fields }
    }

    /// Restricts decoding to the needed fields; the others become NULL.
    pub(super) fn need_only(&mut self, needed: &Needed) {
        for field in &mut self.fields {
            match needed.of(&field.name) {
                Some(needed) => field.node.need_only(needed),
                None => field.is_needed = false,
            }
        }
    }

    /// Reads an object into `places`, which holds one NULL per field. Missing fields stay NULL.
    pub(super) fn read(&self, reader: &mut JsonCursor<'_>, places: &mut [Value]) -> Result<(), Problem> {
        self.each(reader, |field, index, reader| {
            places[index] = field.read(reader)?;
            Ok(())
        })
    }

    /// Iterates over an object and calls `read` with each matching field and its index.
    ///
    /// A name matches the field with the same spelling. It also matches the field with its upper-case form,
    /// unless the object has an exact match for that field.
    fn each(
        &self,
        reader: &mut JsonCursor<'_>,
        mut read: impl FnMut(&Field, usize, &mut JsonCursor<'_>) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        // A bit for each field.
        let mut are_exact: SmallVec<u64, 1> =
            std::iter::repeat_n(0, self.fields.len().div_ceil(64)).collect();
        let mut next = 0;
        reader.object(|reader| {
            let FieldMatch { exact, other } = self.meant(reader, next)?;
            let other = other.filter(|index| are_exact[index / 64] & (1 << (index % 64)) == 0);
            let mut read = |index, reader: &mut JsonCursor<'_>| {
                let field = &self.fields[index];
                next = index + 1;
                read(field, index, reader).map_err(|problem| problem.within(&format!(".{}", field.name)))
            };
            if let Some(index) = exact {
                are_exact[index / 64] |= 1 << (index % 64);
            }
            match (exact, other) {
                (None, None) => reader.skip(),
                (Some(index), None) | (None, Some(index)) => read(index, reader),
                (Some(exact), Some(other)) => {
                    let start = reader.position();
                    read(exact, reader)?;
                    reader.return_to(start);
                    read(other, reader)
                }
            }
        })
    }

    /// Reads a name and returns the fields it matches. Objects usually follow the column order, so the search
    /// starts at `next`.
    fn meant(&self, reader: &mut JsonCursor<'_>, next: usize) -> Result<FieldMatch, Problem> {
        reader.peek();
        for field in self.fields[next..].iter().take(EXPECTED_FIELDS) {
            if let Some((spelling, meant)) = field.spelling.get()
                && reader.take_text(spelling)
            {
                return Ok(*meant);
            }
        }
        let start = reader.position();
        let name = reader.name()?;
        let upper_case = self.in_upper_case(&name, next);
        let exact = match upper_case {
            Some(index) if *self.fields[index].name == *name => upper_case,
            _ if self.has_exact => self.fields.iter().position(|field| *field.name == *name),
            _ => None,
        };
        let meant = FieldMatch { exact, other: upper_case.filter(|_| upper_case != exact) };
        let spelling = reader.since(start);
        // Cache only spellings without escapes or whitespace, whose length would be unbounded.
        if let Some(index) = exact.or(upper_case)
            && spelling.len() == name.len() + 3
        {
            self.fields[index].spelling.get_or_init(|| (spelling.into(), meant));
        }
        Ok(meant)
    }

    /// Finds the field with the upper-case form of `name`, trying `next` first.
    fn in_upper_case(&self, name: &str, next: usize) -> Option<usize> {
        let is_meant = |field: &Field| {
            field.is_upper_case
                && (field.name.eq_ignore_ascii_case(name)
                    || !name.is_ascii() && name.to_uppercase() == *field.name)
        };
        if self.fields.get(next).is_some_and(is_meant) {
            return Some(next);
        }
        self.fields.iter().position(is_meant)
    }
}
