//! Compiles array, map and struct constructors, subscripts and field access.

use std::sync::Arc;

use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::Value;

use super::coercion::{Item, coerce};
use super::comparison::equal;
use super::scope::{AnalysisError, Compiled, Frame};
use crate::ast::{Expression, name_suggestion};

/// Compiles `ARRAY[..]`, coercing the elements to their common type.
pub(super) fn array(items: Vec<Item<'_>>) -> Result<Compiled, AnalysisError> {
    if items.is_empty() {
        let message = "Array constructor cannot be empty. Please supply at least one element.";
        return Err(AnalysisError::new(message));
    }
    let (element, items) = coerce(items)?;
    let element =
        element.ok_or_else(|| AnalysisError::new(all_null("an array", "elements", "NULL value")))?;
    let are_constant = items.iter().all(|item| item.constant.is_some());
    let array = Compiled::new(SqlType::Array(Box::new(element)), move |frame: &Frame<'_>| {
        let values: Result<Vec<Value>, _> = items.iter().map(|item| (item.evaluate)(frame)).collect();
        Ok(Value::Array(Arc::new(values?)))
    });
    Ok(array.folded(are_constant))
}

fn all_null(container: &str, parts: &str, part: &str) -> String {
    format!(
        "Cannot construct {container} with all NULL {parts}. As a workaround, you may cast a {part} to the \
         desired type."
    )
}

/// Compiles `MAP(key := value, ..)`.
pub(super) fn map(keys: Vec<Item<'_>>, values: Vec<Item<'_>>) -> Result<Compiled, AnalysisError> {
    if keys.is_empty() {
        let message = "Map constructor cannot be empty. Please supply at least one key value pair.";
        return Err(AnalysisError::new(message));
    }
    let (key, keys) = coerce(keys)?;
    let key = key.ok_or_else(|| AnalysisError::new(all_null("a map", "keys", "NULL key")))?;
    let (value, values) = coerce(values)?;
    let value = value.ok_or_else(|| AnalysisError::new(all_null("a map", "values", "NULL value")))?;
    let are_constant = keys.iter().chain(&values).all(|item| item.constant.is_some());
    let map = Compiled::new(SqlType::Map(Box::new(key), Box::new(value)), move |frame: &Frame<'_>| {
        let mut entries: Vec<(Value, Value)> = Vec::with_capacity(keys.len());
        for (key, value) in keys.iter().zip(&values) {
            let key = (key.evaluate)(frame)?;
            let value = (value.evaluate)(frame)?;
            match entries.iter_mut().find(|(known, _)| equal(known, &key)) {
                Some(known) => known.1 = value,
                None => entries.push((key, value)),
            }
        }
        Ok(Value::Map(Arc::new(entries)))
    });
    Ok(map.folded(are_constant))
}

/// Compiles `STRUCT(name := value, ..)`.
pub(super) fn structure(fields: Vec<(Arc<str>, Compiled)>) -> Result<Compiled, AnalysisError> {
    let mut kinds = Vec::with_capacity(fields.len());
    for (name, value) in &fields {
        let kind = value.kind.clone().ok_or_else(|| {
            AnalysisError::new(format!("cannot infer the type of field {name}; use CAST(NULL AS type)"))
        })?;
        if kinds.iter().any(|field: &StructField| field.name == *name) {
            return Err(AnalysisError::new(format!("Duplicate field names found in STRUCT: '{name}'")));
        }
        kinds.push(StructField { name: Arc::clone(name), kind });
    }
    let values: Vec<Compiled> = fields.into_iter().map(|(_, value)| value).collect();
    let are_constant = values.iter().all(|value| value.constant.is_some());
    let structure = Compiled::new(SqlType::Struct(kinds), move |frame: &Frame<'_>| {
        values.iter().map(|value| (value.evaluate)(frame)).collect::<Result<_, _>>().map(Value::Struct)
    });
    Ok(structure.folded(are_constant))
}

/// Compiles `base->field`.
pub(super) fn dereference(base: Item<'_>, field: &str) -> Result<Compiled, AnalysisError> {
    let Item { compiled: base, source } = base;
    let Some(SqlType::Struct(fields)) = &base.kind else {
        return Err(AnalysisError::new(format!("Expected STRUCT type, got: {}", base.kind_text())));
    };
    let position = fields.iter().position(|known| &*known.name == field);
    let position = position.ok_or_else(|| {
        let meant = name_suggestion(field, fields.iter().map(|known| &*known.name));
        AnalysisError::new(format!("Could not find field '{field}' in '{source}'.{meant}"))
    })?;
    let kind = fields[position].kind.clone();
    if let Some(path) = &base.path {
        return Ok(Compiled::part(kind, [&path[..], &[position]].concat()));
    }
    Ok(Compiled::new(kind, move |frame: &Frame<'_>| match (base.evaluate)(frame)? {
        Value::Struct(values) => Ok(values.get(position).cloned().unwrap_or(Value::Null)),
        _ => Ok(Value::Null),
    }))
}

/// Compiles `base[index]`. Array indexes are 1-based; negative ones count from the end.
pub(super) fn subscript(
    expression: &Expression,
    base: Item<'_>,
    index: Item<'_>,
) -> Result<Compiled, AnalysisError> {
    let Item { compiled: base, source: base_source } = base;
    let Item { compiled: index, source: index_source } = index;
    let kind = match &base.kind {
        Some(SqlType::Array(element)) => (**element).clone(),
        Some(SqlType::Map(_, value)) => (**value).clone(),
        other => {
            let hint = if let Some(SqlType::Struct(_)) = other {
                format!(" Use the dereference operator for STRUCTS: {base_source}->{index_source}")
            } else {
                String::new()
            };
            let message =
                format!("Subscript expression ({expression}) do not apply to {}.{hint}", base.kind_text());
            return Err(AnalysisError::new(message));
        }
    };
    let position = index.constant.as_ref().and_then(Value::as_bigint);
    let position = position.and_then(|index| usize::try_from(index).ok()?.checked_sub(1));
    if let Some(position) = position
        && let Some(element) = base.element
    {
        return Ok(Compiled::new(kind, move |frame: &Frame<'_>| element(frame, position)));
    }
    Ok(Compiled::new(kind, move |frame: &Frame<'_>| {
        let index = index.look(frame)?;
        Ok(match &*base.look(frame)? {
            Value::Array(elements) => element(elements, &index).cloned().unwrap_or(Value::Null),
            Value::Map(entries) => {
                let found = entries.iter().find(|(key, _)| equal(key, &index));
                found.map_or(Value::Null, |(_, value)| value.clone())
            }
            _ => Value::Null,
        })
    }))
}

fn element<'a>(elements: &'a [Value], index: &Value) -> Option<&'a Value> {
    let index = isize::try_from(index.as_bigint()?).ok()?;
    let position = if index < 0 {
        elements.len().checked_add_signed(index)?
    } else {
        usize::try_from(index).ok()?.checked_sub(1)?
    };
    elements.get(position)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ast::{SelectItem, Statement};
    use crate::expressions::{Scope, compile};
    use crate::parser::parse;

    fn value(expression: &str) -> Value {
        let text = format!("SELECT {expression} FROM S;");
        let statement = parse(&text, &|_| None).unwrap().remove(0).statement;
        let Statement::Query(query) = statement else { panic!("it is a query") };
        let SelectItem::Expression { expression, .. } = &query.select[0] else { panic!("it has a value") };
        compile(expression, &Scope::new(&[])).unwrap().evaluate(&[]).unwrap()
    }

    #[test]
    fn subscript_fast_path_matches_the_full_array() {
        for index in ["-3", "-1", "0", "1", "2", "3"] {
            let found = value(&format!("SPLIT('a/b', '/')[{index}]"));
            assert_eq!(found, value(&format!("ARRAY['a', 'b'][{index}]")), "{index}");
        }
        assert_eq!(value("SPLIT('a/b', '/')[2]"), Value::text("b"));
        assert_eq!(value("SPLIT(CAST(NULL AS STRING), '/')[1]"), Value::Null);
    }
}
