//! The interface through which a pull query reads a store whose layout belongs to a materialized view.

use bytes::Bytes;
use tidemill_sql_core::value::Row;
use tidemill_streams::{ReadOnlyKeyValueStore, StateError, StoreEntry};

use super::key::Key;

pub type StoredRows = Box<dyn Iterator<Item = Result<StoreEntry<Key, Row>, StateError>> + Send>;

/// The rows that a query needs. It tests its condition on each row that it gets.
#[derive(Clone, Copy)]
pub enum WantedRows<'a> {
    All,
    Keys(&'a [Key]),
    /// The description that the batch engine has made for the view. The store is a snapshot.
    Seek(&'a str),
}

pub trait OrderedRows: Send + Sync {
    /// Starts reading rows.
    ///
    /// # Errors
    /// [`StateError`] if the store cannot be read.
    fn read(
        &self,
        store: ReadOnlyKeyValueStore<Bytes, Row>,
        wanted: WantedRows<'_>,
    ) -> Result<StoredRows, StateError>;
}
