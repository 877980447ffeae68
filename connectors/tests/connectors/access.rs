//! Authorization of REST requests by the authorizer that the embedding application installs.

use serde_json::{Value as Json, json};
use tempfile::TempDir;
use tidemill_broker::{Broker, BrokerConfig};
use tidemill_connect::{Access, Resource, Worker};
use ureq::http::{HeaderValue, Request, Response, header};
use ureq::middleware::MiddlewareNext;
use ureq::{Agent, Body, SendBody};

use crate::worker::{ask, config_in_group, eventually};

const OWNER: &str = "Bearer owner";

fn as_owner(
    mut request: Request<SendBody<'_>>,
    next: MiddlewareNext<'_>,
) -> Result<Response<Body>, ureq::Error> {
    request.headers_mut().insert(header::AUTHORIZATION, HeaderValue::from_static(OWNER));
    next.handle(request)
}

/// The workers of one group, with an anonymous HTTP client and one authenticated as the owner.
struct Workers {
    workers: Vec<Worker>,
    anybody: Agent,
    owner: Agent,
    _broker: Broker,
    _dir: TempDir,
}

impl Workers {
    fn start(count: usize, allows: fn(&Access<'_>) -> bool) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let broker = Broker::start(BrokerConfig::for_tests(&dir.path().join("broker"))).unwrap();
        let config = config_in_group(&broker);
        let worker = || {
            let worker = Worker::builder(config.clone()).plugins(tidemill_connectors::all(Some(dir.path())));
            worker.authorizer(allows).start().unwrap()
        };
        let workers = std::iter::repeat_with(worker).take(count).collect();
        let agent = || Agent::config_builder().http_status_as_error(false);
        let (anybody, owner) = (agent().build().into(), agent().middleware(as_owner).build().into());
        Self { workers, anybody, owner, _broker: broker, _dir: dir }
    }

    fn ask(&self, worker: usize, agent: &Agent, request: (&str, &str), body: Option<&Json>) -> (u16, Json) {
        let (status, text) = ask(agent, self.workers[worker].address(), request.0, request.1, body);
        (status, serde_json::from_str(&text).unwrap_or(Json::Null))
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
fn every_route_of_a_worker_asks_before_it_answers() {
    let workers = Workers::start(1, |_| false);
    let routes = routes();
    assert!(routes.contains(&("PATCH", "/connectors/name/config".to_owned())), "{routes:?}");
    for (method, path) in routes {
        let (status, body) = workers.ask(0, &workers.anybody, (method, &path), None);
        assert_eq!((status, &body["error_code"]), (403, &json!(403)), "{method} {path}: {body}");
    }
}

#[test]
fn a_connector_is_its_owners_alone_whichever_worker_is_asked() {
    let workers = Workers::start(2, |access| match access.resource {
        Resource::Connector(name) if name.starts_with("payroll") => access.authorization == Some(OWNER),
        _ => true,
    });
    let Workers { anybody, owner, .. } = &workers;
    // One worker is the leader. The other forwards write requests to it with the caller's credentials.
    for worker in 0..2 {
        let create = |agent: &Agent, name: &str| {
            let config = json!({ "connector.class": "FileStreamSource", "file": "in.txt", "topic": "lines" });
            let connector = json!({ "name": name, "config": config });
            eventually(|| match workers.ask(worker, agent, ("POST", "/connectors"), Some(&connector)) {
                (409, unsettled) => Err(unsettled.to_string()),
                (status, body) => Ok((status, body["message"].clone())),
            })
        };
        let payroll = format!("payroll{worker}");
        let refused = format!("Authorization denied to Alter on connector {payroll}");
        assert_eq!(create(anybody, &payroll), (403, json!(refused)));
        assert_eq!(create(owner, &payroll), (201, Json::Null));
        assert_eq!(create(anybody, &format!("orders{worker}")), (201, Json::Null));
        for (method, part) in [("GET", ""), ("GET", "/status"), ("PUT", "/pause"), ("DELETE", "")] {
            let path = format!("/connectors/{payroll}{part}");
            assert_eq!(workers.ask(worker, anybody, (method, &path), None).0, 403, "{method} {path}");
        }
        let path = "/connector-plugins/FileStreamSource/config/validate";
        let config = json!({ "name": payroll });
        assert_eq!(workers.ask(worker, anybody, ("PUT", path), Some(&config)).0, 403);
    }
    let all = json!(["orders0", "orders1", "payroll0", "payroll1"]);
    for (agent, expected) in [(anybody, json!(["orders0", "orders1"])), (owner, all)] {
        for worker in 0..2 {
            eventually(|| {
                let (_, names) = workers.ask(worker, agent, ("GET", "/connectors"), None);
                if names == expected { Ok(()) } else { Err(names.to_string()) }
            });
        }
    }
}
