//! `FileStreamSink`: appends the value of each record to a file, as a line.

use std::path::PathBuf;
use std::sync::Arc;

use tidemill_connect_api::{
    BoxFuture, ConfigKey, ConfigProblem, ConfigType, Connector, ConnectorError, ErrantRecords, Record,
    SafeOffsets, Settings, SinkTask, Task, TaskContext,
};
use tokio::fs::{File, OpenOptions};
use tokio::io::AsyncWriteExt;

use super::folder::{Folder, failed};

const KEYS: &[ConfigKey] = &[ConfigKey::new("file", ConfigType::String, "The file to append to.")];

/// A sink that appends each record's value to a file as a line, like Kafka's `FileStreamSinkConnector`.
#[derive(Debug, Clone)]
pub struct FileSink {
    folder: Folder,
}

impl FileSink {
    /// Creates a connector that can only write files inside `folder`.
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        Self { folder: Folder(folder.into()) }
    }
}

impl Connector for FileSink {
    fn class(&self) -> &'static str {
        "org.apache.kafka.connect.file.FileStreamSinkConnector"
    }

    fn version(&self) -> &'static str {
        env!("CARGO_PKG_VERSION")
    }

    fn keys(&self) -> &'static [ConfigKey] {
        KEYS
    }

    fn validate<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        Box::pin(std::future::ready(self.folder.problems(settings)))
    }

    fn new_task(&self) -> Task {
        Task::Sink(Box::new(LineWriter { folder: self.folder.clone(), path: PathBuf::new(), file: None }))
    }
}

struct LineWriter {
    folder: Folder,
    path: PathBuf,
    /// Set by `start`.
    file: Option<File>,
}

impl SinkTask for LineWriter {
    fn start(
        &mut self,
        context: TaskContext,
        _errant: Arc<dyn ErrantRecords>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            self.path = self.folder.file_of(&context.settings)?;
            let file = OpenOptions::new().create(true).append(true).open(&self.path).await;
            self.file = Some(file.map_err(|error| failed("open", &self.path, error))?);
            Ok(())
        })
    }

    fn put(&mut self, records: Vec<Record>) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            let lines: String = records.iter().map(|record| format!("{}\n", record.value)).collect();
            let Some(file) = &mut self.file else { return Ok(()) };
            file.write_all(lines.as_bytes()).await.map_err(|error| failed("write to", &self.path, error))
        })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<SafeOffsets, ConnectorError>> {
        Box::pin(async {
            if let Some(file) = &mut self.file {
                file.flush().await.map_err(|error| failed("write to", &self.path, error))?;
                file.sync_data().await.map_err(|error| failed("sync", &self.path, error))?;
            }
            Ok(SafeOffsets::All)
        })
    }
}
