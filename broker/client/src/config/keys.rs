//! The declarations of the clients' configuration keys.

use std::sync::LazyLock;

use tidemill_config::Catalog;

/// The keys of every client.
pub static CONNECTION: LazyLock<Catalog> =
    LazyLock::new(|| Catalog::new(include_str!("connection_keys.txt")).empty_is_unset());
/// The keys of a producer.
pub static PRODUCER: LazyLock<Catalog> = LazyLock::new(|| client(include_str!("producer_keys.txt")));
/// The keys of a consumer.
pub static CONSUMER: LazyLock<Catalog> = LazyLock::new(|| client(include_str!("consumer_keys.txt")));
/// The keys of an admin client.
pub static ADMIN: LazyLock<Catalog> = LazyLock::new(|| client(include_str!("admin_keys.txt")));
/// The union of the keys of all clients.
pub static ANY_CLIENT: LazyLock<Catalog> = LazyLock::new(|| {
    Catalog::new("").including("", &PRODUCER).including("", &CONSUMER).including("", &ADMIN)
});

fn client(table: &'static str) -> Catalog {
    Catalog::new(table).empty_is_unset().including("", &CONNECTION)
}
