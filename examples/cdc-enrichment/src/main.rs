//! Adds its customer to each order of a captured database. `README.md` shows how to run it.

use anyhow::bail;
use serde::{Deserialize, Serialize};
use tidemill_registry_client::SerdeConfig;
use tidemill_streams::prelude::*;
use tokio::signal::unix::{SignalKind, signal};

#[derive(Clone, Serialize, Deserialize)]
struct Order {
    customer_id: i32,
    /// A `numeric`, with all its digits.
    amount: String,
    due: Option<String>,
    placed_at: String,
}

#[derive(Clone, Serialize, Deserialize)]
struct Customer {
    name: String,
    country: String,
}

#[derive(Clone, Serialize, Deserialize)]
struct EnrichedOrder {
    order: Order,
    customer: Customer,
}

impl EnrichedOrder {
    fn new(order: &Order, customer: &Customer) -> Self {
        Self { order: order.clone(), customer: customer.clone() }
    }
}

fn topology(format: &CdcFormat) -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    let orders: KTable<i32, Order> = builder.cdc_table("shop.public.orders", format, "orders");
    let customers: KTable<i32, Customer> = builder.cdc_table("shop.public.customers", format, "customers");
    let customer_of = |_id: &i32, order: &Order| Some(order.customer_id);
    orders
        .named("with-customer")
        .join_by_foreign_key(&customers, customer_of, EnrichedOrder::new, Materialized::with(json()))
        .to_stream()
        .to("enriched-orders", Produced::with(json(), nullable(json())));
    builder.build()
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (file, format) = match &arguments[..] {
        [file] => (file, CdcFormat::json()),
        [file, registry_url] => (file, CdcFormat::registered(SerdeConfig::for_url(registry_url)?.client)),
        _ => bail!("usage: cdc-enrichment FILE.properties [REGISTRY_URL]"),
    };
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let application = Application::start_async(&topology(&format)?, &StreamsConfig::from_file(file)?).await?;
    println!("READY application=cdc-enrichment");

    let shutdown = async {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    };
    Ok(application.run(shutdown).await?)
}
