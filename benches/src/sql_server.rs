//! Runs a SQL server as a separate process, from the `tidemill` binary of its broker, and queries it.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use h2::client::SendRequest;
use serde_json::json;
use tidemill_client::{BlockingAdmin, OffsetSpec, TopicPartition};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use ureq::http::Request;

use crate::clients::Ran;
use crate::clock;
use crate::peers::{Peer, free_port};
use crate::process::{self, Mark, folder_bytes, spent};
use crate::rest::ask;
use crate::topics::admin;
use crate::tuning::pairs;

const START: Duration = Duration::from_secs(60);
/// Timeout for queries to process their input.
const WORK: Duration = Duration::from_secs(900);
const LOOK: Duration = Duration::from_millis(50);
/// The most transaction markers at the end of a partition, past which a query does not commit.
const MARKERS: i64 = 4;

/// A running server. Dropping it kills it.
pub(crate) struct SqlServer {
    child: Child,
    pub(crate) address: String,
    service: String,
    state: PathBuf,
    admin: BlockingAdmin,
}

/// A client with one HTTP/2 connection.
pub(crate) struct SqlClient {
    /// Drives the connection only while a caller waits for a response.
    runtime: Runtime,
    requests: SendRequest<Bytes>,
    url: String,
}

impl SqlServer {
    /// Starts a server whose `service` ID must be unique on this broker. Queries start from the earliest
    /// offset.
    pub(crate) fn start(broker: &Peer, dir: &Path, service: &str) -> anyhow::Result<Self> {
        Self::start_with(broker, dir, service, &[])
    }

    /// Starts a server with additional `KEY=VALUE` properties.
    pub(crate) fn start_with(
        broker: &Peer,
        dir: &Path,
        service: &str,
        more: &[&str],
    ) -> anyhow::Result<Self> {
        let state = dir.join(service);
        std::fs::create_dir_all(&state)?;
        let log = OpenOptions::new().create(true).append(true).open(dir.join("sql-server.log"))?;
        let address = format!("127.0.0.1:{}", free_port()?);
        let mut command = broker.tidemill();
        command.args(["sql", "--listen", &address, "--bootstrap-server", &broker.address()]);
        let prefix = format!("{service}-");
        let properties = [
            ("ksql.service.id", service),
            ("ksql.output.topic.name.prefix", prefix.as_str()),
            ("ksql.streams.state.dir", state.to_str().context("the folder's name is not UTF-8")?),
            ("ksql.streams.auto.offset.reset", "earliest"),
        ];
        for (key, value) in properties.into_iter().chain(pairs(more)) {
            command.arg("-X").arg(format!("{key}={value}"));
        }
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let admin = admin(broker)?;
        let child = command.spawn()?;
        let mut server = Self { child, address, service: service.to_owned(), state, admin };
        clock::until(START, Duration::from_millis(5), || {
            server.check()?;
            Ok(ask(&server.address, "GET", "/info", None).ok().map(|_| ()))
        })
        .context("the SQL server does not answer")?;
        Ok(server)
    }

    /// Fails if the server has exited.
    pub(crate) fn check(&mut self) -> anyhow::Result<()> {
        match self.child.try_wait()? {
            Some(status) => bail!("the SQL server ended with {status}"),
            None => Ok(()),
        }
    }

    /// Executes statements.
    pub(crate) fn execute(&self, statements: &str) -> anyhow::Result<()> {
        self.ask(statements).map(drop)
    }

    /// Executes statements, and returns their entities.
    pub(crate) fn ask(&self, statements: &str) -> anyhow::Result<serde_json::Value> {
        ask(&self.address, "POST", "/ksql", Some(&json!({ "ksql": statements })))
    }

    /// Returns the output topic of a stream or table created by a query.
    pub(crate) fn topic(&self, name: &str) -> String {
        format!("{}-{name}", self.service)
    }

    /// Waits until `queries` queries have committed all their input, and returns the mark taken at that time.
    pub(crate) fn wait_until_done(&mut self, queries: usize) -> anyhow::Result<Mark> {
        let mut done = None;
        clock::until(WORK, LOOK, || {
            self.check()?;
            if self.is_behind(queries, 0)? {
                done = None;
                return Ok(None);
            }
            // One query's last output may be another's input, so require two consecutive checks without lag.
            let before = done;
            done = Some(done.map_or_else(|| self.mark(), Ok)?);
            Ok(before)
        })
        .context("the queries do not come to an end")
    }

    /// Waits until the only view has committed all its input, and returns the mark taken at that time.
    pub(crate) fn wait_for_view(&mut self) -> anyhow::Result<Mark> {
        self.wait_for_view_among(1)
    }

    /// As [`Self::wait_for_view`], on a server with this many queries.
    pub(crate) fn wait_for_view_among(&mut self, queries: usize) -> anyhow::Result<Mark> {
        let mut done = None;
        clock::until(WORK, LOOK, || {
            self.check()?;
            if self.is_behind(queries, MARKERS)? {
                done = None;
                return Ok(None);
            }
            // The server's exact lag costs it CPU, so it is requested only near the end.
            let before = done;
            let mark = self.mark()?;
            let view = &self.ask("SHOW MATERIALIZED VIEWS;")?[0]["views"][0];
            ensure!(view["state"] != "ERROR", "the view has failed");
            done = (view["sourceLag"] == 0 && view["internalLag"] == 0).then(|| before.unwrap_or(mark));
            Ok(before.filter(|_| done.is_some()))
        })
        .context("the view does not come to an end")
    }

    /// Waits until the server has ended its compactions, whose CPU time would count for the next measurement.
    pub(crate) fn wait_until_quiet(&self) -> anyhow::Result<()> {
        let mut earlier = None;
        clock::until(Duration::from_secs(300), Duration::from_secs(1), || {
            let now = self.mark()?;
            let Some(earlier) = earlier.replace(now) else { return Ok(None) };
            Ok((self.spent(1, earlier, now)?.cpu_seconds() < 0.1).then_some(()))
        })
        .context("the SQL server stays busy")
    }

    fn is_behind(&self, queries: usize, allowed_lag: i64) -> anyhow::Result<bool> {
        let prefix = format!("_tidemill-sql-{}-query-", self.service);
        let groups: Vec<String> = self.admin.list_groups()?.into_iter().map(|group| group.group_id).collect();
        let groups: Vec<&String> = groups.iter().filter(|group| group.starts_with(&prefix)).collect();
        let topics = self.admin.list_topics()?;
        for group in &groups {
            let committed = self.admin.list_group_offsets(group, None)?;
            let is_internal = |name: &str| {
                name.strip_prefix(&**group)
                    .is_some_and(|rest| rest.starts_with('-') && rest.ends_with("-repartition"))
            };
            let internal = topics.iter().filter(|topic| is_internal(&topic.name));
            let sources =
                topics.iter().filter(|topic| committed.keys().any(|read| *read.topic == *topic.name));
            let partitions = internal.chain(sources).flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .map(|partition| TopicPartition::new(&*topic.name, partition.partition))
            });
            let wanted: BTreeMap<_, _> =
                partitions.map(|partition| (partition, OffsetSpec::Latest)).collect();
            for (partition, end) in self.admin.list_offsets(&wanted)? {
                let end = end?.map_or(0, |end| end.offset);
                if committed.get(&partition).map_or(0, |committed| committed.offset) + allowed_lag < end {
                    return Ok(true);
                }
            }
            if committed.is_empty() {
                return Ok(true);
            }
        }
        Ok(groups.len() < queries)
    }

    /// Samples the current time and the server's CPU time.
    pub(crate) fn mark(&self) -> anyhow::Result<Mark> {
        Mark::of(&self.id())
    }

    /// Returns the server's time for `records` between two marks, and the size of its state.
    pub(crate) fn spent(&self, records: u64, first: Mark, last: Mark) -> anyhow::Result<Ran> {
        let ran = spent(&self.id(), records, &[(first, last)])?;
        Ok(Ran { state_bytes: folder_bytes(&self.state)?, ..ran })
    }

    pub(crate) fn resident_bytes(&self) -> anyhow::Result<u64> {
        process::resident_bytes(&self.id())
    }

    fn id(&self) -> String {
        self.child.id().to_string()
    }

    /// Creates a client with its own connection.
    pub(crate) fn client(&self) -> anyhow::Result<SqlClient> {
        let runtime = Builder::new_current_thread().enable_io().build()?;
        let requests = runtime.block_on(async {
            let stream = TcpStream::connect(&self.address).await?;
            stream.set_nodelay(true)?;
            let (requests, connection) = h2::client::handshake(stream).await?;
            // Connection errors also surface in the requests.
            tokio::spawn(async move { drop(connection.await) });
            anyhow::Ok(requests)
        })?;
        Ok(SqlClient { runtime, requests, url: format!("http://{}/query-stream", self.address) })
    }
}

impl SqlClient {
    /// Returns the lines of a query's response: the header, then the rows.
    pub(crate) fn lines(&mut self, query: &str) -> anyhow::Result<Vec<String>> {
        let Self { runtime, requests, url } = self;
        runtime.block_on(answer(requests.clone(), url, query))
    }

    /// Runs queries with the given concurrency. Returns the latency and response lines of each.
    pub(crate) fn lines_of_all(
        &mut self,
        mut queries: impl Iterator<Item = String>,
        at_once: usize,
    ) -> anyhow::Result<Vec<(Duration, Vec<String>)>> {
        let Self { runtime, requests, url } = self;
        runtime.block_on(async {
            let mut asked = JoinSet::new();
            let mut answers = Vec::new();
            loop {
                while asked.len() < at_once
                    && let Some(query) = queries.next()
                {
                    let requests = requests.clone();
                    let url = url.clone();
                    asked.spawn(async move {
                        let begun = clock::now();
                        let lines = answer(requests, &url, &query).await?;
                        anyhow::Ok((begun.elapsed(), lines))
                    });
                }
                let Some(answer) = asked.join_next().await else { return Ok(answers) };
                answers.push(answer??);
            }
        })
    }
}

async fn answer(requests: SendRequest<Bytes>, url: &str, query: &str) -> anyhow::Result<Vec<String>> {
    let mut requests = requests.ready().await?;
    let (answer, mut body) = requests.send_request(Request::post(url).body(())?, false)?;
    body.send_data(json!({ "sql": query }).to_string().into(), true)?;
    let mut parts = answer.await?.into_body();
    let mut text = Vec::new();
    while let Some(part) = parts.data().await.transpose()? {
        parts.flow_control().release_capacity(part.len())?;
        text.extend_from_slice(&part);
    }
    ensure!(!text.is_empty(), "{query} has no answer");
    Ok(String::from_utf8(text)?.lines().map(str::to_owned).collect())
}

impl Drop for SqlServer {
    fn drop(&mut self) {
        // Its data is discarded, so no graceful shutdown is needed.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
