//! `SHOW VIEWS`, and `DESCRIBE` of a plain view.

use std::sync::Arc;

use tidemill_sql_core::schema::Column;
use tidemill_sql_ksql::catalog::{Catalog, PlainView};

use crate::responses::{Entity, FieldInfo, PlainViewInfo, SourceDescription};

pub(super) fn list(catalog: &Catalog) -> Entity {
    let views = catalog.plain_views().map(|view| PlainViewInfo {
        name: view.name.to_string(),
        dialect: view.dialect.name().to_owned(),
        reads: view.reads.iter().map(ToString::to_string).collect(),
    });
    Entity::Views { views: views.collect() }
}

pub(super) fn describe(view: &PlainView, is_extended: bool) -> Entity {
    let columns = view.columns.iter().map(|field| Column::value(Arc::clone(&field.name), field.kind.clone()));
    let description = SourceDescription {
        kind: "VIEW".to_owned(),
        name: view.name.to_string(),
        statement: view.statement.to_string(),
        fields: columns.map(|column| FieldInfo::of(&column)).collect(),
        extended: is_extended,
        ..SourceDescription::default()
    };
    Entity::SourceDescription { source_description: Box::new(description) }
}
