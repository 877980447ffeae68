//! Resolves Protobuf oneofs against columns.
//!
//! The oneof `pay` is the column `PAY_0`, a `STRUCT` of its members, if it is the first in its message. Neither its name
//! nor its position nor a field's membership is part of a record, so all three can change between versions. A member
//! is therefore matched by its own name: to a column, or to a field of a column whose name ends in a position.

use std::sync::Arc;

use tidemill_connect_api::{Field, Schema, SchemaKind, Value};
use tidemill_converters::is_union;

use super::names::denotes;
use crate::schema::{SqlType, StructField};

/// Rearranges a message into all its fields, without their oneofs, followed by one struct for each oneof of the columns.
#[derive(Debug)]
pub(in crate::formats) struct Regrouping {
    /// For each field of the message's struct, the number of its members if it is a oneof.
    member_counts: Vec<Option<usize>>,
    /// For each oneof of the columns, the positions of its members among all fields.
    groups: Vec<Vec<usize>>,
    /// A member of a oneof for which the oneof's column has no field.
    pub(in crate::formats) undeclared_member: Option<Arc<str>>,
    /// The fields of the result.
    pub(in crate::formats) fields: Vec<Field>,
}

/// A field that a message declares.
struct DeclaredField<'a> {
    field: &'a Field,
    /// The name of its oneof's struct.
    oneof: Option<&'a str>,
}

/// Splits the name of a oneof's struct or column into the oneof's name and its position.
pub(super) fn split_position(name: &str) -> Option<(&str, usize)> {
    let (oneof, position) = name.rsplit_once('_')?;
    Some((oneof, position.parse().ok()?))
}

/// A column that stands for a oneof.
struct OneofColumn<'a> {
    name: &'a str,
    members: &'a [StructField],
}

impl OneofColumn<'_> {
    fn declares(&self, field: &Field) -> bool {
        self.members.iter().any(|member| denotes(&member.name, &field.name))
    }

    /// Returns whether a oneof of the message has the column's name or one of its members.
    fn stands_for(&self, oneof: &str, declared: &[DeclaredField<'_>]) -> bool {
        let names = split_position(self.name).zip(split_position(oneof));
        names.is_some_and(|(column, oneof)| denotes(column.0, oneof.0))
            || declared.iter().any(|member| member.oneof == Some(oneof) && self.declares(member.field))
    }
}

impl Regrouping {
    /// Returns `None` if neither the message nor the columns have a oneof.
    pub(in crate::formats) fn new(message: &[Field], columns: &[(&Arc<str>, &SqlType)]) -> Option<Self> {
        let mut declared = Vec::new();
        let mut member_counts = Vec::new();
        for field in message {
            let oneof = is_union(&field.schema).then_some(&*field.name);
            let fields = if oneof.is_some() { field.schema.fields() } else { std::slice::from_ref(field) };
            declared.extend(fields.iter().map(|field| DeclaredField { field, oneof }));
            member_counts.push(oneof.map(|_| fields.len()));
        }
        let mut oneof_columns = Vec::new();
        for (name, kind) in columns {
            let is_field = declared.iter().any(|known| denotes(name, &known.field.name));
            if let SqlType::Struct(members) = kind
                && split_position(name).is_some()
                && !is_field
            {
                oneof_columns.push(OneofColumn { name, members });
            }
        }
        let mut fields: Vec<Field> = declared.iter().map(|declared| declared.field.clone()).collect();
        let mut groups = Vec::new();
        let mut undeclared_member = None;
        for column in &oneof_columns {
            // A column such as `ADDRESS_2` may also be a message that was removed. It takes a plain field only if its
            // number can be the position of a oneof, and the field has no column of its own.
            let takes_plain_fields =
                split_position(column.name).is_some_and(|(_, position)| position < oneof_columns.len());
            let has_own_column = |field: &Field| columns.iter().any(|(name, _)| denotes(name, &field.name));
            let belongs = |candidate: &DeclaredField<'_>| match candidate.oneof {
                Some(oneof) => column.stands_for(oneof, &declared),
                None => {
                    takes_plain_fields && column.declares(candidate.field) && !has_own_column(candidate.field)
                }
            };
            let group: Vec<usize> = (0..declared.len()).filter(|index| belongs(&declared[*index])).collect();
            let is_lost = |field: &&Field| {
                !has_own_column(field) && !oneof_columns.iter().any(|column| column.declares(field))
            };
            let lost = group.iter().map(|index| declared[*index].field).find(is_lost);
            undeclared_member = undeclared_member.or(lost.map(|field| Arc::clone(&field.name)));
            let group_fields = group.iter().map(|index| declared[*index].field.clone()).collect();
            fields.push(Field::new(column.name, Schema::new(SchemaKind::Struct(group_fields))));
            groups.push(group);
        }
        let has_oneof = !groups.is_empty() || member_counts.iter().any(Option::is_some);
        has_oneof.then_some(Self { member_counts, groups, undeclared_member, fields })
    }

    /// Converts the values of a message to those of [`fields`](Self::fields).
    pub(in crate::formats) fn apply(&self, message: Vec<Value>) -> Vec<Value> {
        let mut values = Vec::with_capacity(self.fields.len());
        for (value, member_count) in message.into_iter().zip(&self.member_counts) {
            match (value, member_count) {
                (value, None) => values.push(value),
                (Value::Struct(members), Some(_)) => values.extend(members),
                (_, Some(count)) => values.resize(values.len() + count, Value::Null),
            }
        }
        for group in &self.groups {
            let members: Vec<Value> = group.iter().map(|index| values[*index].clone()).collect();
            values.push(if members.iter().all(Value::is_null) {
                Value::Null
            } else {
                Value::Struct(members)
            });
        }
        values
    }
}
