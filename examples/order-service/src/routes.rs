//! The HTTP API. Writes go to the topic, and reads to the instance that has the key.

use std::collections::BTreeMap;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use tidemill_client::{Producer, ProducerRecord};
use tidemill_streams::prelude::*;

use crate::topology::{ORDERS, Order, TOTALS, Total};

/// The most customers in one response.
const MAX_CUSTOMERS: usize = 1000;

type Response<T> = Result<T, (StatusCode, String)>;

#[derive(Clone)]
struct Service {
    producer: Producer,
    orders: SharedKeyValueStore<String, Order>,
    totals: SharedKeyValueStore<String, Total>,
}

pub fn routes(application: &Application, producer: Producer) -> anyhow::Result<Router> {
    let service = Service {
        producer,
        orders: application.shared_key_value_store(ORDERS)?,
        totals: application.shared_key_value_store(TOTALS)?,
    };
    Ok(Router::new()
        .route("/orders/{id}", get(order).put(save_order).delete(cancel_order))
        .route("/customers/{name}", get(total))
        .route("/customers/{first}/{last}", get(totals))
        .with_state(service))
}

async fn save_order(
    State(service): State<Service>,
    Path(id): Path<String>,
    Json(order): Json<Order>,
) -> Response<StatusCode> {
    let value = serde_json::to_vec(&order).map_err(unavailable)?;
    write(&service.producer, ProducerRecord::new(ORDERS).key(id).value(value)).await
}

async fn cancel_order(State(service): State<Service>, Path(id): Path<String>) -> Response<StatusCode> {
    write(&service.producer, ProducerRecord::new(ORDERS).key(id)).await
}

/// Responds once the cluster has the record. Queries see it after the application's next commit.
async fn write(producer: &Producer, record: ProducerRecord) -> Response<StatusCode> {
    let delivery = producer.send(record).await.map_err(unavailable)?;
    delivery.await.map_err(unavailable)?;
    Ok(StatusCode::ACCEPTED)
}

async fn order(State(service): State<Service>, Path(id): Path<String>) -> Response<Json<Order>> {
    let entry = service.orders.get_async(&id).await.map_err(unavailable)?;
    entry.map(|entry| Json(entry.value)).ok_or((StatusCode::NOT_FOUND, format!("no order {id}")))
}

async fn total(State(service): State<Service>, Path(name): Path<String>) -> Response<Json<Total>> {
    let entry = service.totals.get_async(&name).await.map_err(unavailable)?;
    Ok(Json(entry.map(|entry| entry.value).unwrap_or_default()))
}

async fn totals(
    State(service): State<Service>,
    Path([first, last]): Path<[String; 2]>,
) -> Response<Json<BTreeMap<String, Total>>> {
    let entries = service.totals.range_async(&first, &last, MAX_CUSTOMERS + 1).await.map_err(unavailable)?;
    if entries.len() > MAX_CUSTOMERS {
        let message = format!("the range has more than {MAX_CUSTOMERS} customers; request a smaller one");
        return Err((StatusCode::BAD_REQUEST, message));
    }
    Ok(Json(entries.into_iter().map(|entry| (entry.key, entry.value)).collect()))
}

/// Every request is safe to retry, for example while a partition moves.
fn unavailable(error: impl ToString) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, error.to_string())
}
