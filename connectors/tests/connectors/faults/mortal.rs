//! Wraps a connector so that its source tasks kill the worker process at a chosen step. A randomly timed
//! `kill -9` rarely hits the short window between two calls.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::Arc;

use serde_json::{Value as Json, json};
use tidemill_client::{Admin, OffsetSpec, TopicPartition};
use tidemill_connect_api::{
    BoxFuture, Config, ConfigKey, ConfigProblem, Connector, ConnectorError, Settings, SourceBatch,
    SourceOffset, SourceTask, StoredOffsets, Task, TaskContext,
};

/// How far the records have progressed when the worker is killed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Polled, but not produced.
    Read,
    /// Produced, but their source offset is not committed. With exactly-once, the transaction is open.
    Sent,
    /// Their source offset is committed, but the task has not been notified.
    Stored,
}

impl Step {
    pub(super) const ALL: [Self; 3] = [Self::Read, Self::Sent, Self::Stored];
}

/// When a worker is killed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Death {
    pub(super) step: Step,
    /// The topic of the records.
    pub(super) topic: String,
    /// Number of records that the task must read first.
    pub(super) min_records: usize,
}

impl Death {
    /// Serializes the plan for the child process.
    pub(super) fn to_json(&self) -> Json {
        let step = Step::ALL.iter().position(|step| *step == self.step);
        json!({ "step": step, "topic": self.topic, "min_records": self.min_records })
    }

    /// Parses the output of `to_json`. Returns `None` for null.
    pub(super) fn from_json(told: &Json) -> Option<Self> {
        let number = |key: &str| usize::try_from(told[key].as_u64()?).ok();
        let topic = told["topic"].as_str()?.to_owned();
        Some(Self { step: Step::ALL[number("step")?], topic, min_records: number("min_records")? })
    }
}

/// A connector whose source tasks kill the process as `death` specifies.
pub(super) struct Mortal {
    pub(super) connector: Arc<dyn Connector>,
    pub(super) death: Death,
    /// Used to query log end offsets.
    pub(super) admin: Admin,
}

impl Connector for Mortal {
    fn class(&self) -> &'static str {
        self.connector.class()
    }

    fn aliases(&self) -> &'static [&'static str] {
        self.connector.aliases()
    }

    fn version(&self) -> &'static str {
        self.connector.version()
    }

    fn keys(&self) -> &'static [ConfigKey] {
        self.connector.keys()
    }

    fn validate<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        self.connector.validate(settings)
    }

    fn task_configs(&self, config: &Config, max_tasks: usize) -> Vec<Config> {
        self.connector.task_configs(config, max_tasks)
    }

    fn new_task(&self) -> Task {
        match self.connector.new_task() {
            Task::Source(task) => Task::Source(Box::new(MortalTask {
                task,
                death: self.death.clone(),
                admin: self.admin.clone(),
                records: 0,
                has_stored: false,
                due: None,
            })),
            sink @ Task::Sink(_) => sink,
        }
    }
}

struct MortalTask {
    task: Box<dyn SourceTask>,
    death: Death,
    admin: Admin,
    /// Number of records polled.
    records: usize,
    /// Whether an offset has been committed, so that the next worker starts further on than this one.
    has_stored: bool,
    /// The log end offset at which to kill the worker.
    due: Option<i64>,
}

impl SourceTask for MortalTask {
    fn start(
        &mut self,
        context: TaskContext,
        offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        self.task.start(context, offsets)
    }

    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> {
        Box::pin(async {
            if let Some(due) = self.due {
                while end(&self.admin, &self.death.topic).await < due {}
                die();
            }
            let mut batch = self.task.poll().await?;
            self.records += batch.records.len();
            let is_time = self.has_stored && self.records >= self.death.min_records;
            match self.death.step {
                Step::Read if is_time && !batch.records.is_empty() => die(),
                Step::Sent if is_time && !batch.records.is_empty() => {
                    // Otherwise the worker could commit the offsets before its next poll, if records are slow
                    // to come.
                    batch.offsets.clear();
                    let count = i64::try_from(batch.records.len()).unwrap();
                    self.due = Some(end(&self.admin, &self.death.topic).await + count);
                }
                _ => {}
            }
            Ok(batch)
        })
    }

    fn committed<'a>(&'a mut self, offsets: &'a [SourceOffset]) -> BoxFuture<'a, Result<(), ConnectorError>> {
        if self.records > 0 {
            self.has_stored = true;
            if self.death.step == Step::Stored && self.records >= self.death.min_records {
                die();
            }
        }
        self.task.committed(offsets)
    }

    fn stop(&mut self) -> BoxFuture<'_, ()> {
        self.task.stop()
    }
}

/// Returns the log end offset of a single-partition topic, including open transactions.
async fn end(admin: &Admin, topic: &str) -> i64 {
    let wanted = BTreeMap::from([(TopicPartition::new(topic, 0), OffsetSpec::Latest)]);
    let (_, found) = admin.list_offsets(&wanted).await.unwrap().pop().unwrap();
    found.unwrap().unwrap().offset
}

fn die() -> ! {
    let process = std::process::id().to_string();
    Command::new("kill").args(["-KILL", &process]).status().unwrap();
    unreachable!("the process survived SIGKILL")
}
