//! The identity, storage and columns of a table, and what a change of them means for its rows.

use serde::{Deserialize, Serialize};

use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::definitions::StreamedTable;

/// `text` and `varchar`, between which a change keeps every value.
const TEXT_TYPES: [i64; 2] = [25, 1043];

/// What the catalog says about a captured table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fingerprint {
    pub(super) id: i64,
    /// Changes when the table leaves and joins the publication, gets another row filter, or when the publication
    /// sends other operations.
    pub(super) membership: String,
    /// Changes with any alteration of the publication's options, also one that was undone.
    pub(super) publication_version: Option<String>,
    /// A new owner also changes that version.
    pub(super) publication_owner: Option<i64>,
    pub(super) key: Vec<String>,
    pub(super) key_constraint: Option<KeyConstraint>,
    pub(super) columns: Vec<ColumnFingerprint>,
    /// Changes with any alteration of a column.
    pub(super) columns_version: String,
    /// The table itself, or its partitions.
    pub(super) files: Vec<RelationFile>,
}

/// The constraint that makes a table's key unique.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct KeyConstraint {
    id: i64,
    /// The file of its index; 0 in a partitioned table.
    node: i64,
}

impl KeyConstraint {
    /// Returns whether the table may have had duplicate keys since `old`. A longer `varchar` replaces only the
    /// constraint, and `REINDEX` only the file.
    fn has_replaced(self, old: Self, has_altered_columns: bool) -> bool {
        let has_new_file = if self.node == 0 { !has_altered_columns } else { self.node != old.node };
        self.id != old.id && has_new_file
    }
}

/// The table definition in a `Relation` message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RelationDescription {
    pub(super) id: u32,
    /// Whether its records have a key. They have none if a column of the table's key cannot be sent.
    pub(super) has_key: bool,
    has_key_columns: bool,
    /// The names of the captured columns.
    columns: Vec<String>,
}

impl RelationDescription {
    pub(in crate::postgres::source) fn of(
        id: u32,
        streamed: &StreamedTable,
        options: &SourceOptions,
    ) -> Self {
        let StreamedTable { table, columns, key, .. } = streamed;
        let names = columns.iter().map(|column| &column.name);
        let captured = names.filter(|name| options.reads_column(&table.name, name, &key.columns));
        let has_key_columns = !options.custom_key(&table.name).unwrap_or(&key.columns).is_empty();
        Self { id, has_key: table.has_key(), has_key_columns, columns: captured.cloned().collect() }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ColumnFingerprint {
    pub(super) number: i32,
    pub(super) name: String,
    pub(super) type_id: i64,
    /// The hashes of the labels of the enum types in its values, in the order in which they were added.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) labels: Vec<i32>,
    /// Whether the rows that existed when it was added have a value in it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_old_values: bool,
    /// The indexes of its [`UNIQUE_PARAMETER`](tidemill_connect_api::UNIQUE_PARAMETER), with other hashes; `None` if they
    /// are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) unique_indexes: Option<String>,
    /// A hash of the attributes of the composite types in its values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) attributes: Option<String>,
}

impl ColumnFingerprint {
    fn unique_indexes(&self) -> impl Iterator<Item = &str> {
        self.unique_indexes.iter().flat_map(|indexes| indexes.split_terminator(','))
    }

    fn has_new_unique_index(&self, earlier: &Self) -> bool {
        earlier.unique_indexes.is_some()
            && self.unique_indexes().any(|index| earlier.unique_indexes().all(|old| old != index))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RelationFile {
    /// The OID of the table or partition.
    pub(super) id: i64,
    pub(super) node: i64,
    /// The OID of its TOAST table. `ALTER TABLE` replaces that, and `TRUNCATE` and `VACUUM FULL` do not.
    pub(super) toast: i64,
    /// The transaction that has attached a partition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) attached: Option<String>,
}

/// A difference between two fingerprints, from least to most certain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FingerprintDifference {
    /// A file was replaced. `VACUUM FULL` and `CLUSTER` keep its rows, and `TRUNCATE` and `SET LOGGED` do not.
    NewNode(i64),
    /// A partition was added, which may have had rows.
    NewPartition(i64),
    /// Only the records' schemas are outdated: a missing field stands for NULL, and an extra one can be ignored.
    Columns(String),
    /// Rows differ from their last records.
    Rows(String),
}

impl Fingerprint {
    /// Returns how a table has changed since `old`. The columns differ also if the filters have changed.
    pub(super) fn differences(&self, old: &Self, has_new_filters: bool) -> Vec<FingerprintDifference> {
        let rows = |cause: &str| vec![FingerprintDifference::Rows(cause.to_owned())];
        if self.id != old.id {
            return rows("it was replaced by another table");
        }
        let has_altered_publication = self.publication_owner == old.publication_owner
            && has_changed(&old.publication_version, &self.publication_version);
        if self.membership != old.membership || has_altered_publication {
            return rows("its publication has changed");
        }
        let mut differences = self.column_differences(old, has_new_filters);
        if self.key != old.key {
            differences.extend(rows("its key has changed"));
        }
        if old.files.iter().any(|old| self.files.iter().all(|file| file.id != old.id)) {
            differences.extend(rows("a partition was dropped or detached"));
        }
        for file in &self.files {
            match old.files.iter().find(|old| old.id == file.id) {
                None => differences.push(FingerprintDifference::NewPartition(file.id)),
                Some(earlier) if earlier.attached != file.attached => {
                    differences.extend(rows("a partition was detached and attached again"))
                }
                Some(earlier) if earlier.node == file.node => {}
                Some(earlier)
                    if self.columns_version != old.columns_version
                        || (earlier.toast != file.toast && file.toast != 0) =>
                {
                    differences.extend(rows("ALTER TABLE has rewritten it"));
                }
                Some(_) => differences.push(FingerprintDifference::NewNode(file.id)),
            }
        }
        let has_altered_columns = self.columns_version != old.columns_version;
        let constraints = self.key_constraint.zip(old.key_constraint);
        if constraints.is_some_and(|(new, old)| new.has_replaced(old, has_altered_columns)) {
            differences.extend(rows("its key was dropped and added again"));
        }
        differences
    }

    /// Returns whether changes with this description belong to another table, or have another key or a renamed column.
    pub(super) fn contradicts(&self, description: &RelationDescription) -> bool {
        let is_sent = |column: &ColumnFingerprint| description.columns.contains(&column.name);
        let has_renamed_column = self.lacks_column_of(description) && !self.columns.iter().all(is_sent);
        self.id != i64::from(description.id)
            || self.key.is_empty() == description.has_key_columns
            || has_renamed_column
    }

    pub(super) fn lacks_column_of(&self, description: &RelationDescription) -> bool {
        let is_known = |name: &String| self.columns.iter().any(|column| column.name == *name);
        !description.columns.iter().all(is_known)
    }

    fn column_differences(&self, old: &Self, has_new_filters: bool) -> Vec<FingerprintDifference> {
        let dropped =
            old.columns.iter().filter(|old| self.columns.iter().all(|column| column.number != old.number));
        let dropped =
            dropped.map(|column| match self.columns.iter().any(|other| other.name == column.name) {
                true => FingerprintDifference::Rows(format!("column {} was replaced", column.name)),
                false => FingerprintDifference::Columns(format!("column {} was removed", column.name)),
            });
        let difference = |column: &ColumnFingerprint| {
            let name = &column.name;
            let Some(earlier) = old.columns.iter().find(|old| old.number == column.number) else {
                let cause = format!("column {name} was added");
                return Some(if column.has_old_values || has_new_filters {
                    FingerprintDifference::Rows(cause)
                } else {
                    FingerprintDifference::Columns(cause)
                });
            };
            let are_texts = [earlier, column].iter().all(|column| TEXT_TYPES.contains(&column.type_id));
            let cause = if earlier.name != *name {
                format!("column {} was renamed to {name}", earlier.name)
            } else if (earlier.type_id != column.type_id && !are_texts)
                || has_changed(&earlier.attributes, &column.attributes)
            {
                format!("the type of column {name} has changed")
            } else if !column.labels.starts_with(&earlier.labels) {
                format!("a label in the type of column {name} was renamed")
            } else if column.has_new_unique_index(earlier) {
                return Some(FingerprintDifference::Columns(format!("column {name} has a new unique index")));
            } else {
                return None;
            };
            Some(FingerprintDifference::Rows(cause))
        };
        self.columns.iter().filter_map(difference).chain(dropped).collect()
    }
}

/// Returns whether a version differs from an earlier one that is known.
fn has_changed(earlier: &Option<String>, current: &Option<String>) -> bool {
    earlier.is_some() && earlier != current
}
