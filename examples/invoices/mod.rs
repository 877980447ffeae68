//! An exactly-once consume-transform-produce loop: each invoice and the offset of its order are committed in
//! one transaction.
//!
//! If a worker fails, its open transaction is aborted, either by itself or by the next worker with the same
//! name, which reads those orders again. `read_committed` consumers see exactly one invoice per order. The
//! example works on any Kafka cluster. Its records are text, so `tidemill consume` can show them.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, anyhow};
use tidemill_client::{
    AutoOffsetReset, BlockingConsumer, BlockingProducer, Consumer, ConsumerConfig, IsolationLevel,
    OffsetAndMetadata, Polled, Producer, ProducerConfig, ProducerRecord,
};

/// The input topic. The key is the order number, and the value describes the order.
pub const ORDERS: &str = "orders";
/// The output topic. The key is the order number, and the value is the price in cents.
pub const INVOICES: &str = "invoices";
const GROUP: &str = "invoicing";
/// Maximum number of orders per transaction.
const MAX_ORDERS: u32 = 100;

/// Reads orders and writes invoices.
pub struct Worker<P> {
    orders: BlockingConsumer,
    invoices: BlockingProducer,
    price_in_cents: P,
}

impl<P: Fn(&str) -> anyhow::Result<u64>> Worker<P> {
    /// Starts the worker `name`. This fences a running worker with the same name and aborts its open
    /// transaction.
    ///
    /// # Errors
    /// Fails if no broker is reachable.
    pub fn start(bootstrap_servers: &str, name: &str, price_in_cents: P) -> anyhow::Result<Self> {
        let mut config = ProducerConfig::new(bootstrap_servers);
        config.transactional_id = Some(format!("{GROUP}-{name}"));
        let invoices = Producer::connect(config)?.blocking();
        invoices.init_transactions()?;
        let mut config = ConsumerConfig::new(bootstrap_servers);
        config.group_id = Some(GROUP.to_owned());
        // Static membership (KIP-345): the next worker with this name gets the same partitions immediately.
        config.group_instance_id = Some(name.to_owned());
        config.enable_auto_commit = false;
        config.auto_offset_reset = AutoOffsetReset::Earliest;
        config.isolation_level = IsolationLevel::ReadCommitted;
        config.max_poll_records = MAX_ORDERS;
        let orders = Consumer::connect(config)?.blocking();
        orders.subscribe(&[ORDERS])?;
        Ok(Self { orders, invoices, price_in_cents })
    }

    /// Waits for orders, writes their invoices in one transaction, and returns how many there were.
    ///
    /// # Errors
    /// Fails if an order has no price or the transaction fails. The transaction is then aborted; start a new
    /// worker.
    pub fn work(&self, timeout: Duration) -> anyhow::Result<usize> {
        let polled = self.orders.poll(timeout)?;
        if polled.is_empty() {
            return Ok(0);
        }
        self.invoices.begin_transaction()?;
        let written = self.write(&polled).and_then(|count| {
            self.invoices.commit_transaction()?;
            Ok(count)
        });
        if written.is_err() {
            // If the abort fails too, the next worker's `init_transactions` aborts the transaction.
            let _ = self.invoices.abort_transaction();
        }
        written
    }

    fn write(&self, polled: &Polled) -> anyhow::Result<usize> {
        let mut count = 0;
        let mut positions = BTreeMap::new();
        for batch in polled.batches() {
            for record in batch.records() {
                let record = record?;
                let number = record.key.unwrap_or_default();
                let order = record.value.unwrap_or_default();
                let price = (self.price_in_cents)(std::str::from_utf8(order)?).with_context(|| {
                    format!("order at offset {} of {}", record.offset, batch.topic_partition())
                })?;
                let invoice = ProducerRecord::new(INVOICES).key(number.to_vec()).value(price.to_string());
                drop(self.invoices.send(invoice)?);
                count += 1;
            }
            positions.insert(batch.topic_partition().clone(), OffsetAndMetadata::new(batch.next_offset()));
        }
        let group = self.orders.group_metadata().ok_or_else(|| anyhow!("not a member of {GROUP}"))?;
        self.invoices.send_offsets_to_transaction(positions, &group)?;
        Ok(count)
    }
}
