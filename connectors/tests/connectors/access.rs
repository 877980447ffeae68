//! Authorization of REST requests by the authorizer that the embedding application installs.

use serde_json::{Value as Json, json};
use tidemill_connect::{Access, Resource, Worker};
use tidemill_testkit::{HttpClient, TestBroker, wait_for};

use crate::worker::config_in_group;

const OWNER: &str = "Bearer owner";

/// The workers of one group.
struct Workers {
    workers: Vec<Worker>,
    _broker: TestBroker,
}

impl Workers {
    fn start(count: usize, allows: fn(&Access<'_>) -> bool) -> Self {
        let broker = TestBroker::start();
        let worker = || {
            let plugins = tidemill_connectors::all(Some(broker.dir()));
            Worker::builder(config_in_group(&broker)).plugins(plugins).authorizer(allows).start().unwrap()
        };
        Self { workers: std::iter::repeat_with(worker).take(count).collect(), _broker: broker }
    }

    fn anonymous_client(&self, worker: usize) -> HttpClient {
        HttpClient::new(self.workers[worker].address())
    }

    fn owner_client(&self, worker: usize) -> HttpClient {
        self.anonymous_client(worker).with_header("Authorization", OWNER)
    }
}

/// Returns the method and path of every REST route, parsed from the router's source.
fn routes() -> Vec<(&'static str, String)> {
    const METHODS: [(&str, &str); 5] =
        [("GET", "get("), ("POST", "post("), ("PUT", "put("), ("PATCH", "patch("), ("DELETE", "delete(")];
    let source = include_str!("../../../connect/src/rest/mod.rs");
    let routes = source.split(".fallback(").next().unwrap().split(".route(").skip(1);
    let of_path = |route: &'static str| {
        let path = route.split('"').nth(1).unwrap().replace(['{', '}'], "");
        let methods = METHODS.into_iter().filter(move |(_, handler)| route.contains(*handler));
        methods.map(move |(method, _)| (method, path.clone()))
    };
    routes.flat_map(of_path).collect()
}

#[test]
fn every_worker_route_requires_authorization() {
    let workers = Workers::start(1, |_| false);
    let routes = routes();
    assert!(routes.contains(&("PATCH", "/connectors/name/config".to_owned())), "{routes:?}");
    for (method, path) in routes {
        let response = workers.anonymous_client(0).send(method, &path, "");
        assert_eq!(response.status, 403, "{method} {path}: {response:?}");
        assert_eq!(response.json()["error_code"], 403, "{method} {path}: {response:?}");
    }
}

#[test]
fn connector_authorization_applies_on_every_worker() {
    let workers = Workers::start(2, |access| match access.resource {
        Resource::Connector(name) if name.starts_with("payroll") => access.authorization == Some(OWNER),
        _ => true,
    });
    // One worker is the leader. The other forwards write requests to it with the caller's credentials.
    for worker in 0..2 {
        let anybody = &workers.anonymous_client(worker);
        let owner = &workers.owner_client(worker);
        let create = |client: &HttpClient, name: &str| {
            let config = json!({ "connector.class": "FileStreamSource", "file": "in.txt", "topic": "lines" });
            let connector = json!({ "name": name, "config": config });
            let send = || client.send_json("POST", "/connectors", Some(&connector));
            let response = wait_for("a leader", send, |response| response.status != 409);
            (response.status, response.json()["message"].clone())
        };
        let payroll = format!("payroll{worker}");
        let refused = format!("Authorization denied to Alter on connector {payroll}");
        assert_eq!(create(anybody, &payroll), (403, json!(refused)));
        assert_eq!(create(owner, &payroll), (201, Json::Null));
        assert_eq!(create(anybody, &format!("orders{worker}")), (201, Json::Null));
        for (method, part) in [("GET", ""), ("GET", "/status"), ("PUT", "/pause"), ("DELETE", "")] {
            let path = format!("/connectors/{payroll}{part}");
            assert_eq!(anybody.send(method, &path, "").status, 403, "{method} {path}");
        }
        let path = "/connector-plugins/FileStreamSource/config/validate";
        let config = json!({ "name": payroll });
        assert_eq!(anybody.send_json("PUT", path, Some(&config)).status, 403);
    }
    for worker in 0..2 {
        for (client, expected) in [
            (workers.anonymous_client(worker), json!(["orders0", "orders1"])),
            (workers.owner_client(worker), json!(["orders0", "orders1", "payroll0", "payroll1"])),
        ] {
            wait_for(
                "the list of connectors",
                || client.get("/connectors").json(),
                |names| *names == expected,
            );
        }
    }
}
