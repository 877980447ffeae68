//! Compares columns in generated SQL by the default operator class of their types, as `ORDER BY` does.
//!
//! A plain `=` or `>` is wrong for two kinds of column. The operators of an extension's type may be outside the
//! `search_path`, and the server then finds none, or silently takes those of `text`. A domain over an enum has none.

use std::collections::HashMap;

use sqlx::Row;
use sqlx::postgres::{PgConnection, PgRow};

use super::connection::{literal, quoted};

/// Selects the columns of a table that need a cast or qualified operators, and whether the user may name those.
const SPECIAL_COLUMNS: &str = "
    WITH RECURSIVE base(name, id, is_domain) AS (
        SELECT attname::text, atttypid, false FROM pg_attribute WHERE attrelid = $1::oid AND attnum > 0 AND NOT attisdropped
        UNION ALL SELECT name, typbasetype, true FROM base JOIN pg_type d ON d.oid = id AND d.typtype = 'd')
    SELECT name, format_type(id, -1) AS base_type, NULL::text[] AS operators,
        has_schema_privilege(t.typnamespace, 'USAGE') AS may_use_schema
    FROM base JOIN pg_type t ON t.oid = id WHERE is_domain AND t.typtype = 'e'
    UNION ALL
    SELECT name, NULL, array_agg(format('OPERATOR(%I.%s)', n.nspname, o.oprname) ORDER BY m.amopstrategy),
        bool_and(has_schema_privilege(n.oid, 'USAGE'))
    FROM base JOIN pg_opclass c ON c.opcintype = id AND c.opcdefault
    JOIN pg_am a ON a.oid = c.opcmethod AND a.amname = 'btree'
    JOIN pg_amop m ON m.amopfamily = c.opcfamily AND m.amoplefttype = id AND m.amoprighttype = id
    JOIN pg_operator o ON o.oid = m.amopopr JOIN pg_namespace n ON n.oid = o.oprnamespace
    GROUP BY name HAVING count(*) = 5 AND NOT bool_and(pg_operator_is_visible(o.oid) AND o.oprname IN ('<', '<=', '=', '>=', '>'))";

/// The operators of a B-tree, in the order of their strategy numbers.
#[derive(Debug, Clone, Copy)]
enum BtreeOperator {
    Less,
    LessOrEqual,
    Equal,
    GreaterOrEqual,
    Greater,
}

impl BtreeOperator {
    fn symbol(self) -> &'static str {
        ["<", "<=", "=", ">=", ">"][self as usize]
    }
}

/// How one column is compared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ColumnComparison {
    Plain,
    /// After a cast to this type.
    Cast(String),
    /// With the qualified name of each [`BtreeOperator`].
    Qualified(Vec<String>),
    /// As the element of an array, which has the right order without naming a schema. No index applies.
    InArray,
}

impl ColumnComparison {
    /// Reads a row of [`SPECIAL_COLUMNS`].
    fn of_row(row: &PgRow) -> Self {
        let may_use_schema: bool = row.get("may_use_schema");
        match row.get("base_type") {
            _ if !may_use_schema => Self::InArray,
            Some(base_type) => Self::Cast(base_type),
            None => Self::Qualified(row.get("operators")),
        }
    }

    /// Returns a condition that a column, given as SQL, equals a value of its base type.
    pub(super) fn equal(&self, column: &str, value: &str) -> String {
        self.apply(column, BtreeOperator::Equal, value)
    }

    fn apply(&self, column: &str, operator: BtreeOperator, value: &str) -> String {
        let symbol = operator.symbol();
        match self {
            Self::Plain | Self::Cast(_) => format!("{} {symbol} {value}", self.operand(column)),
            Self::Qualified(names) => format!("{column} {} {value}", names[operator as usize]),
            // `COALESCE` turns a domain into its base type.
            Self::InArray => format!("ARRAY[COALESCE({column}, NULL)] {symbol} ARRAY[{value}]"),
        }
    }

    fn operand(&self, column: &str) -> String {
        match self {
            Self::Cast(base_type) => format!("{column}::{base_type}"),
            _ => column.to_owned(),
        }
    }
}

/// How the columns of a table are compared. The conditions take column names and the text of their values.
#[derive(Debug, Default)]
pub(super) struct TableComparisons {
    table_id: i64,
    special_columns: HashMap<String, ColumnComparison>,
}

impl TableComparisons {
    pub(super) async fn read(connection: &mut PgConnection, table_id: i64) -> Result<Self, sqlx::Error> {
        let rows = sqlx::query(SPECIAL_COLUMNS).bind(table_id).fetch_all(connection).await?;
        let entry = |row: &PgRow| (row.get("name"), ColumnComparison::of_row(row));
        Ok(Self { table_id, special_columns: rows.iter().map(entry).collect() })
    }

    /// Returns the current comparisons of the same table.
    pub(super) async fn read_again(&self, connection: &mut PgConnection) -> Result<Self, sqlx::Error> {
        Self::read(connection, self.table_id).await
    }

    pub(super) fn of(&self, column: &str) -> &ColumnComparison {
        self.special_columns.get(column).unwrap_or(&ColumnComparison::Plain)
    }

    /// Returns a condition for the row with a key.
    pub(super) fn equal(&self, columns: &[String], values: &[String]) -> String {
        let conditions = columns
            .iter()
            .zip(values)
            .map(|(column, value)| self.condition(column, BtreeOperator::Equal, value));
        conditions.collect::<Vec<String>>().join(" AND ")
    }

    /// Returns a condition for the rows after a key.
    pub(super) fn after(&self, columns: &[String], values: &[String]) -> String {
        self.bound(columns, BtreeOperator::Greater, values)
    }

    /// Returns a condition for the rows up to and including a key.
    pub(super) fn up_to(&self, columns: &[String], values: &[String]) -> String {
        self.bound(columns, BtreeOperator::LessOrEqual, values)
    }

    /// A row comparison uses the whole index, but has one operator name for all columns. If a column needs another,
    /// `(a, b) > (x, y)` is written as `a >= x AND (a > x OR b > y)`.
    fn bound(&self, columns: &[String], operator: BtreeOperator, values: &[String]) -> String {
        let is_plain = columns
            .iter()
            .all(|column| matches!(self.of(column), ColumnComparison::Plain | ColumnComparison::Cast(_)));
        // The values may be a key of an earlier definition. The server rejects rows of different lengths.
        if is_plain || columns.len() != values.len() {
            return self.row_comparison(columns, operator, values);
        }
        let column = &columns[0];
        let value = &values[0];
        if columns.len() == 1 {
            return self.condition(column, operator, value);
        }
        let is_lower = matches!(operator, BtreeOperator::Greater);
        let inclusive = if is_lower { BtreeOperator::GreaterOrEqual } else { BtreeOperator::LessOrEqual };
        let strict = if is_lower { BtreeOperator::Greater } else { BtreeOperator::Less };
        format!(
            "{} AND ({} OR {})",
            self.condition(column, inclusive, value),
            self.condition(column, strict, value),
            self.bound(&columns[1..], operator, &values[1..])
        )
    }

    fn row_comparison(&self, columns: &[String], operator: BtreeOperator, values: &[String]) -> String {
        let operands: Vec<String> =
            columns.iter().map(|column| self.of(column).operand(&quoted(column))).collect();
        let value = |(place, text): (usize, &String)| {
            columns.get(place).map_or_else(|| literal(text), |column| typed_literal(text, column))
        };
        let values: Vec<String> = values.iter().enumerate().map(value).collect();
        format!("({}) {} ({})", operands.join(", "), operator.symbol(), values.join(", "))
    }

    fn condition(&self, column: &str, operator: BtreeOperator, value: &str) -> String {
        self.of(column).apply(&quoted(column), operator, &typed_literal(value, column))
    }
}

/// `COALESCE` gives a literal the type of its column, which the server does not infer for a composite type. The planner
/// reduces it to the constant, so indexes apply.
fn typed_literal(text: &str, column: &str) -> String {
    format!("COALESCE({}, {})", literal(text), quoted(column))
}
