//! The types of the pgvector extension pass through the Postgres source and sink.

use serde_json::json;

use crate::postgres_copy::Pipeline;
use crate::postgres_server::PostgresServer;

#[test]
fn vectors_reach_the_copy_where_the_server_has_pgvector() {
    let schema =
        "CREATE EXTENSION vector; CREATE TABLE t (id int PRIMARY KEY, n int, a vector(1536), b sparsevec)";
    let rows = "INSERT INTO t VALUES (1, 0, ARRAY(SELECT random()::real FROM generate_series(1, 1536)), '{1:1.5,3:2}/5')";
    let pipeline = Pipeline::start_on(PostgresServer::start_with_pgvector(), schema, rows, &json!({}));
    pipeline.check("UPDATE t SET n = 1");
}
