//! Distributed mode: task assignment, failover and request forwarding among workers with one `group.id`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value as Json, json};
use tidemill_connect::Worker;
use tidemill_connect_api::{
    BoxFuture, Config, ConfigKey, Connector, ConnectorError, SourceBatch, SourceTask, StoredOffsets, Task,
    TaskContext,
};
use tidemill_testkit::{HttpClient, TestBroker, eventually, rounds};

use crate::worker::config_in_group;

/// Maps each task to the worker that runs it. The test fails if two workers run the same task.
#[derive(Clone, Default)]
struct Runs(Arc<Mutex<BTreeMap<String, usize>>>);

/// A connector that only records which worker runs each of its tasks.
struct Present {
    worker: usize,
    runs: Runs,
}

struct PresentTask {
    worker: usize,
    runs: Runs,
    id: Option<String>,
}

impl Connector for Present {
    fn class(&self) -> &'static str {
        "Present"
    }

    fn version(&self) -> &'static str {
        "1"
    }

    fn keys(&self) -> &'static [ConfigKey] {
        &[]
    }

    fn task_configs(&self, config: &Config, max_tasks: usize) -> Vec<Config> {
        vec![config.clone(); max_tasks]
    }

    fn new_task(&self) -> Task {
        Task::Source(Box::new(PresentTask { worker: self.worker, runs: self.runs.clone(), id: None }))
    }
}

impl SourceTask for PresentTask {
    fn start(
        &mut self,
        context: TaskContext,
        _offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        context.gauges.set("Presence", 1.0);
        let other = self.runs.0.lock().unwrap().insert(context.id.clone(), self.worker);
        assert_eq!(other, None, "two workers run {}", context.id);
        self.id = Some(context.id);
        Box::pin(std::future::ready(Ok(())))
    }

    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> {
        Box::pin(async {
            tokio::time::sleep(Duration::from_millis(50)).await;
            Ok(SourceBatch::default())
        })
    }
}

impl Drop for PresentTask {
    fn drop(&mut self) {
        if let Some(id) = &self.id {
            self.runs.0.lock().unwrap().remove(id);
        }
    }
}

struct Workers {
    runs: Runs,
    workers: BTreeMap<usize, Worker>,
    broker: TestBroker,
}

impl Workers {
    fn start(count: usize) -> Self {
        let mut workers =
            Self { runs: Runs::default(), workers: BTreeMap::new(), broker: TestBroker::start() };
        (0..count).for_each(|number| workers.add(number));
        workers
    }

    fn add(&mut self, number: usize) {
        let present = Present { worker: number, runs: self.runs.clone() };
        let worker = Worker::builder(config_in_group(&self.broker)).plugin(present).log_filter(|_| {});
        self.workers.insert(number, worker.start().unwrap());
    }

    fn ask(&self, worker: usize, method: &str, path: &str, body: Option<&Json>) -> (u16, Json) {
        let response = HttpClient::new(self.workers[&worker].address()).send_json(method, path, body);
        (response.status, response.json())
    }

    /// Retries a request until the group has a leader to handle it.
    fn change(&self, worker: usize, method: &str, path: &str, body: Option<&Json>) -> (u16, Json) {
        eventually(|| {
            let answer = self.ask(worker, method, path, body);
            if answer.0 == 409 { Err(answer.1.to_string()) } else { Ok(answer) }
        })
    }

    /// Waits until `count` tasks run, spread evenly over the workers.
    fn wait_for_tasks(&self, count: usize) -> BTreeMap<String, usize> {
        eventually(|| {
            let runs = self.runs.0.lock().unwrap().clone();
            let of_worker = |worker: &usize| runs.values().filter(|other| *other == worker).count();
            let counts: Vec<usize> = self.workers.keys().map(of_worker).collect();
            let least = counts.iter().min().unwrap();
            let most = counts.iter().max().unwrap();
            let is_shared = counts.iter().sum::<usize>() == count && runs.len() == count && most - least <= 1;
            if is_shared { Ok(runs) } else { Err(format!("{runs:?}")) }
        })
    }
}

fn config(tasks: usize) -> Json {
    json!({ "connector.class": "Present", "tasks.max": tasks.to_string() })
}

#[test]
fn the_tasks_of_a_killed_worker_move_and_none_ever_runs_twice() {
    let mut workers = Workers::start(3);
    assert_eq!(workers.change(0, "PUT", "/connectors/a/config", Some(&config(7))).0, 201);
    let kills: usize = rounds(1, 10);
    let mut moved = 0;
    for kill in 0..kills {
        let before = workers.wait_for_tasks(7);
        // Rotate through the workers, so that the leader is killed too.
        let killed = *workers.workers.keys().nth((kill + 1) % 3).unwrap();
        workers.workers.remove(&killed).unwrap().kill();
        let after = workers.wait_for_tasks(7);
        let stayed = |(task, worker): (&String, &usize)| *worker == killed || after[task] == *worker;
        assert!(before.iter().all(stayed), "{before:?} became {after:?}");
        moved += before.values().filter(|worker| **worker == killed).count();
        workers.add(3 + kill);
    }
    workers.wait_for_tasks(7);
    eventually(|| {
        let (_, status) = workers.ask(2 + kills, "GET", "/connectors/a/status", None);
        let tasks = status["tasks"].as_array().unwrap().iter();
        let names: BTreeSet<&str> = tasks.map(|task| task["worker_id"].as_str().unwrap()).collect();
        if names.len() == 3 { Ok(()) } else { Err(status.to_string()) }
    });
    println!(
        "connect: {kills} times one worker of three killed; {moved} tasks moved, none ran twice, the others stayed"
    );
}

#[test]
fn log_levels_apply_cluster_wide_and_each_worker_reports_connector_metrics() {
    let workers = Workers::start(2);
    let level = json!({ "level": "warn" });
    let path = "/admin/loggers/tidemill_connect.worker";
    assert_eq!(workers.ask(0, "PUT", &format!("{path}?scope=cluster"), Some(&level)).0, 204);
    assert_eq!(workers.ask(0, "PUT", "/admin/loggers/root", Some(&level)).1, json!(["root"]));
    assert_eq!(workers.change(1, "PUT", "/connectors/a/config", Some(&config(2))).0, 201);
    workers.wait_for_tasks(2);
    for worker in 0..2 {
        eventually(|| {
            let (_, shown) = workers.ask(worker, "GET", path, None);
            if shown["level"] == "WARN" { Ok(()) } else { Err(shown.to_string()) }
        });
        let text = HttpClient::new(workers.workers[&worker].address()).get("/metrics").body;
        assert!(text.contains("tidemill_connector_Presence{connector=\"a\",task=\""), "{text}");
        assert!(text.contains("\nkafka_connect_worker_rebalance_completed_rebalances_total "), "{text}");
    }
    assert_eq!(workers.ask(1, "GET", "/admin/loggers/root", None).1["level"], "INFO");
}

#[test]
fn any_worker_handles_any_request() {
    let workers = Workers::start(3);
    for worker in 0..3 {
        let path = format!("/connectors/c{worker}/config");
        let (status, body) = workers.change(worker, "PUT", &path, Some(&config(2)));
        assert_eq!((status, &body["type"]), (201, &json!("source")), "{body}");
    }
    workers.wait_for_tasks(6);
    for worker in 0..3 {
        eventually(|| {
            let (_, names) = workers.ask(worker, "GET", "/connectors", None);
            if names == json!(["c0", "c1", "c2"]) { Ok(()) } else { Err(names.to_string()) }
        });
    }
    for worker in 0..3 {
        let path = format!("/connectors/c{worker}");
        assert_eq!(workers.change(worker, "PUT", &format!("{path}/pause"), None).0, 202);
        assert_eq!(workers.change(worker, "POST", &format!("{path}/tasks/1/restart"), None).0, 204);
        assert_eq!(workers.change(worker, "GET", "/connectors/none/status", None).0, 404);
        assert_eq!(workers.change(worker, "DELETE", &path, None).0, 204);
    }
    workers.wait_for_tasks(0);
}
