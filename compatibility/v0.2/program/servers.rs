//! An embedded SQL server with user functions and a view, an embedded console, and the HTTP client.

use std::net::TcpStream;
use std::path::Path;

use serde_json::{Value, json};
use tidemill_console::{Console, ConsoleConfig};
use tidemill_http::{Client, Method, StatusCode};
use tidemill_sql::{SqlServer, SqlServerConfig, SqlValue, UserFunction};

use super::{ANY_PORT, TIMEOUT, eventually, properties, start_broker};

const STATEMENTS: &str = "
    CREATE TABLE users (id INT PRIMARY KEY, address STRING) WITH (KAFKA_TOPIC='users', FORMAT='JSON', PARTITIONS=1);
    CREATE MATERIALIZED VIEW domains AS
      SELECT DOMAIN(address) AS name, PRODUCT(id) AS product FROM users GROUP BY DOMAIN(address);
    INSERT INTO users VALUES (2, 'ada@one.example'), (3, 'bob@one.example'), (5, 'eve@one.example');
    INSERT INTO users VALUES (5, 'eve@two.example');";

fn domain(arguments: &[SqlValue]) -> Result<SqlValue, String> {
    match arguments {
        [SqlValue::String(address)] => Ok(SqlValue::String(address.rsplit('@').take(1).collect())),
        _ => Ok(SqlValue::Null),
    }
}

fn product(rows: &[Vec<SqlValue>]) -> Result<SqlValue, String> {
    let factor = |row: &Vec<SqlValue>| if let [SqlValue::Integer(number)] = row[..] { number } else { 1 };
    Ok(SqlValue::Integer(rows.iter().map(factor).product()))
}

/// Returns the body of a successful response.
fn send(method: Method, url: &str, body: &Value) -> Result<Value, String> {
    let request = Client::with_timeout(TIMEOUT).request(method, url).header("Accept", "application/json");
    let mut response = request.body("application/json", body.to_string()).send().unwrap();
    let text = response.text().unwrap();
    if response.status == StatusCode::OK { Ok(serde_json::from_str(&text).unwrap()) } else { Err(text) }
}

pub fn user_functions_and_console(folder: &Path) {
    let broker = start_broker(folder, &[]);
    let config = SqlServerConfig::from_properties(&properties(&[
        ("bootstrap.servers", &broker.bootstrap_servers()),
        ("listeners", ANY_PORT),
        ("tidemill.postgres.listener", ANY_PORT),
        ("ksql.streams.state.dir", folder.join("state").to_str().unwrap()),
    ]));
    let sql = SqlServer::builder(config.unwrap())
        .function(UserFunction::scalar("DOMAIN", &["STRING"], "STRING", domain).unwrap())
        .function(UserFunction::aggregate("PRODUCT", &["INT"], "INT", product).unwrap())
        .start()
        .unwrap();
    TcpStream::connect(sql.postgres_address().unwrap()).unwrap();
    send(Method::POST, &format!("{}/ksql", sql.url()), &json!({ "ksql": STATEMENTS })).unwrap();
    let query = json!({ "sql": "SELECT * FROM domains ORDER BY name;" });
    let rows = || {
        Ok::<_, String>(
            send(Method::POST, &format!("{}/query-stream", sql.url()), &query)?.as_array().unwrap()[1..]
                .to_vec(),
        )
    };
    eventually(Ok(vec![json!(["one.example", 6]), json!(["two.example", 5])]), rows);

    let config = ConsoleConfig::from_properties(&properties(&[
        ("bootstrap.servers", &broker.bootstrap_servers()),
        ("listeners", ANY_PORT),
        ("read.only", "true"),
    ]));
    let console = Console::start(config.unwrap()).unwrap();
    let status = |method: Method| {
        let request =
            Client::with_timeout(TIMEOUT).request(method, &format!("{}/api/topics/users", console.url()));
        request.send().unwrap().status
    };
    assert_eq!(status(Method::GET), StatusCode::OK);
    assert_eq!(status(Method::DELETE), StatusCode::FORBIDDEN);
    sql.shutdown();
}
