//! Describes the streams, tables and views as Postgres's relations. A stream is a table without a primary key.
//!
//! An OID is a hash of the name, so that all servers agree on it without storing it.

use std::sync::Arc;

use tidemill_sql_core::Dialect;
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::{Column, Namespace, SqlType};
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::catalog::{Catalog, PlainView, Source};

use super::super::encoding::ResultColumn;
use super::definitions::SystemTable;
use super::object_names::quoted;

/// The OIDs of Postgres's own objects are lower.
const FIRST_USER_OID: u32 = 16_384;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Schema {
    PgCatalog,
    Public,
    Information,
}

impl Schema {
    pub(super) const ALL: [Self; 3] = [Self::PgCatalog, Self::Public, Self::Information];

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|schema| schema.name() == name)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::PgCatalog => "pg_catalog",
            Self::Public => "public",
            Self::Information => "information_schema",
        }
    }

    pub(super) fn oid(self) -> u32 {
        match self {
            Self::PgCatalog => 11,
            Self::Public => 2_200,
            Self::Information => 13_000,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RelationKind {
    Table,
    View,
    MaterializedView,
    /// The index of a primary key.
    Index,
}

impl RelationKind {
    /// Returns `relkind`.
    pub(super) fn code(self) -> &'static str {
        match self {
            Self::Table => "r",
            Self::View => "v",
            Self::MaterializedView => "m",
            Self::Index => "i",
        }
    }
}

#[derive(Clone)]
pub(in crate::postgres) struct Attribute {
    pub(in crate::postgres) column: ResultColumn,
    /// `attnum`, from 1.
    pub(super) number: usize,
    pub(super) is_required: bool,
    pub(super) default: Option<String>,
}

pub(in crate::postgres) struct Relation {
    pub(super) oid: u32,
    pub(super) schema: Schema,
    pub(super) name: String,
    pub(super) kind: RelationKind,
    /// The columns of `SELECT *`. Those of an index have the numbers that they have in its table.
    pub(in crate::postgres) attributes: Vec<Attribute>,
    /// The index of the primary key.
    pub(super) key: Option<Box<Relation>>,
    /// Absent for a plain view, an index and a system table.
    pub(super) source: Option<Arc<Source>>,
    /// The name in the SQL server's catalog.
    pub(super) catalog_name: Arc<str>,
}

/// Returns an OID that fits an `integer`, which some clients expect.
pub(super) fn hashed_oid(name: &str) -> u32 {
    let hash = murmur3::murmur3_32(&mut name.as_bytes(), 0).unwrap_or_default();
    FIRST_USER_OID + hash % (i32::MAX.cast_unsigned() - FIRST_USER_OID)
}

fn attribute(position: usize, name: &str, kind: &SqlType, dialect: Dialect) -> Attribute {
    let column = ResultColumn::new(&field_name(name), kind.clone(), dialect);
    Attribute { column, number: position + 1, is_required: false, default: None }
}

impl Relation {
    fn new(catalog_name: &Arc<str>, kind: RelationKind, attributes: Vec<Attribute>) -> Self {
        Self {
            oid: hashed_oid(catalog_name),
            schema: Schema::Public,
            name: field_name(catalog_name),
            kind,
            attributes,
            key: None,
            source: None,
            catalog_name: Arc::clone(catalog_name),
        }
    }

    /// Finds a relation by its name in the SQL server's catalog.
    pub(in crate::postgres) fn named(name: &str, catalog: &Catalog, dialect: Dialect) -> Option<Self> {
        let view = || catalog.plain_view(name).map(|view| Self::of_view(view, dialect));
        catalog.source(name).map(|source| Self::of_source(source, dialect)).or_else(view)
    }

    pub(super) fn of_source(source: &Arc<Source>, dialect: Dialect) -> Self {
        let mut columns = source.declared_columns();
        if dialect.is_ksqldb() {
            columns.sort_by_key(|column| source.schema.columns.iter().position(|own| own == *column));
        }
        let describe = |(position, column): (usize, &&Column)| Attribute {
            is_required: !source.is_view() && source.requires(column),
            default: source.default_of(&column.name).map(str::to_owned),
            ..attribute(position, &column.name, &column.kind, dialect)
        };
        let kind = if source.is_view() { RelationKind::MaterializedView } else { RelationKind::Table };
        let mut relation = Self::new(&source.name, kind, columns.iter().enumerate().map(describe).collect());
        let is_key = |attribute: &&Attribute| columns[attribute.number - 1].namespace == Namespace::Key;
        let key: Vec<Attribute> = relation.attributes.iter().filter(is_key).cloned().collect();
        // The key of a windowed table repeats in each window.
        let is_unique = source.kind == SourceKind::Table && source.topic.key.window.is_none();
        if kind == RelationKind::Table && is_unique && !key.is_empty() {
            let name = format!("{}_pkey", relation.name);
            let index = Self::new(&format!("{name} of {}", relation.oid).into(), RelationKind::Index, key);
            relation.key = Some(Box::new(Self { name, ..index }));
        }
        Self { source: Some(Arc::clone(source)), ..relation }
    }

    pub(super) fn of_view(view: &PlainView, dialect: Dialect) -> Self {
        let columns = view.columns.iter().enumerate();
        let attributes =
            columns.map(|(position, column)| attribute(position, &column.name, &column.kind, dialect));
        Self::new(&view.name, RelationKind::View, attributes.collect())
    }

    pub(super) fn of_system_table(table: &SystemTable) -> Self {
        let columns = table.columns.iter().enumerate();
        let attributes = columns
            .map(|(position, column)| attribute(position, &column.name, &column.kind, Dialect::Postgres));
        Self {
            oid: table.oid,
            schema: table.schema,
            ..Self::new(&table.name.as_str().into(), table.kind, attributes.collect())
        }
    }

    /// Returns the OID of the constraint that an index stands for.
    pub(super) fn constraint_oid(&self) -> u32 {
        hashed_oid(&format!("constraint {}", self.oid))
    }

    /// Returns the names of the columns as a list in a statement.
    pub(super) fn column_list(&self) -> String {
        self.attributes.iter().map(|attribute| quoted(&attribute.column.name)).collect::<Vec<_>>().join(", ")
    }

    /// Returns the statement that Postgres would show for the index of the primary key.
    pub(super) fn index_definition(&self) -> Option<String> {
        let index = self.key.as_ref()?;
        let columns = index.column_list();
        Some(format!(
            "CREATE UNIQUE INDEX {} ON public.{} USING btree ({columns})",
            quoted(&index.name),
            quoted(&self.name)
        ))
    }
}
