//! `FileStreamSource`: tails a file and emits a record for each line.
//!
//! ```text
//! partition {"filename":"/var/log/a.txt"}    offset {"position":1234}   bytes up to the end of the last line
//! ```

use std::io::SeekFrom;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tidemill_connect_api::{
    BoxFuture, ConfigKey, ConfigProblem, ConfigType, Connector, ConnectorError, Datum, OffsetMap, Record,
    Schema, SchemaKind, Settings, SourceBatch, SourceOffset, SourceTask, StoredOffsets, Task, TaskContext,
    Value,
};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt};

use super::folder::{Folder, failed};

/// Delay before the next read at the end of the file.
const PAUSE: Duration = Duration::from_millis(200);
/// Size of each read.
const CHUNK_BYTES: usize = 64 * 1024;
/// A longer line fails the task.
const MAX_LINE_BYTES: usize = 16 * 1024 * 1024;

const KEYS: &[ConfigKey] = &[
    ConfigKey::new("file", ConfigType::String, "The file to read."),
    ConfigKey::new("topic", ConfigType::String, "The topic to write lines to."),
    ConfigKey::new("batch.size", ConfigType::Int, "Maximum number of lines per poll.").or("2000").at_least(1),
];

/// A source that tails a file and emits a record for each line, like Kafka's `FileStreamSourceConnector`.
#[derive(Debug, Clone)]
pub struct FileSource {
    folder: Folder,
}

impl FileSource {
    /// Creates a connector that can only read files inside `folder`.
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        Self { folder: Folder(folder.into()) }
    }
}

impl Connector for FileSource {
    fn class(&self) -> &'static str {
        "org.apache.kafka.connect.file.FileStreamSourceConnector"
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
        Task::Source(Box::new(LineReader::new(self.folder.clone())))
    }
}

/// The source task.
struct LineReader {
    folder: Folder,
    path: PathBuf,
    topic: Arc<str>,
    schema: Arc<Schema>,
    partition: Arc<OffsetMap>,
    max_lines: usize,
    file: Option<File>,
    /// The file offset at which `buffer` begins.
    position: u64,
    buffer: Vec<u8>,
}

impl LineReader {
    fn new(folder: Folder) -> Self {
        Self {
            folder,
            path: PathBuf::new(),
            topic: Arc::default(),
            schema: Arc::new(Schema::new(SchemaKind::String)),
            partition: Arc::default(),
            max_lines: 1,
            file: None,
            position: 0,
            buffer: Vec::new(),
        }
    }

    /// Opens the file and seeks to the read position. Returns false if the file does not exist yet.
    async fn open(&mut self) -> Result<bool, ConnectorError> {
        if self.file.is_some() {
            return Ok(true);
        }
        let mut file = match File::open(&self.path).await {
            Ok(file) => file,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(false),
            Err(error) => return Err(failed("open", &self.path, error)),
        };
        let place = SeekFrom::Start(self.position + self.buffer.len() as u64);
        file.seek(place).await.map_err(|error| failed("seek in", &self.path, error))?;
        self.file = Some(file);
        Ok(true)
    }

    /// Reads a chunk into the buffer. Returns false at the end of the file.
    async fn fill(&mut self) -> Result<bool, ConnectorError> {
        let Some(file) = &mut self.file else { return Ok(false) };
        let mut chunk = vec![0; CHUNK_BYTES];
        let read = file.read(&mut chunk).await.map_err(|error| failed("read", &self.path, error))?;
        self.buffer.extend_from_slice(&chunk[..read]);
        if self.buffer.len() > MAX_LINE_BYTES && !self.buffer.contains(&b'\n') {
            let error = std::io::Error::other(format!("a line exceeds the limit of {MAX_LINE_BYTES} bytes"));
            return Err(failed("read", &self.path, error));
        }
        Ok(read > 0)
    }

    /// Removes complete lines from the buffer and returns them as records.
    fn take_lines(&mut self) -> SourceBatch {
        let mut records = Vec::new();
        let mut start = 0;
        while records.len() < self.max_lines
            && let Some(length) = self.buffer[start..].iter().position(|byte| *byte == b'\n')
        {
            let line = &self.buffer[start..start + length];
            let text = String::from_utf8_lossy(line.strip_suffix(b"\r").unwrap_or(line));
            let value = Datum::new(Arc::clone(&self.schema), Value::from(&*text));
            records.push(Record::new(Arc::clone(&self.topic), value));
            start += length + 1;
        }
        if records.is_empty() {
            return SourceBatch::default();
        }
        self.buffer.drain(..start);
        self.position += start as u64;
        let offset = OffsetMap::from_iter([("position".to_owned(), self.position.into())]);
        SourceBatch {
            records,
            offsets: vec![SourceOffset { partition: Arc::clone(&self.partition), offset }],
        }
    }
}

impl SourceTask for LineReader {
    fn warnings(&self) -> Vec<String> {
        let unfinished = self.buffer.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
        // A last CR may be the start of CRLF.
        let has_cr = unfinished.split_last().is_some_and(|(_, before)| before.contains(&b'\r'));
        let message = || {
            format!(
                "{} has lines that end with CR alone, which are not read; convert them to LF",
                self.path.display()
            )
        };
        has_cr.then(message).into_iter().collect()
    }

    fn start(
        &mut self,
        context: TaskContext,
        offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            let settings = context.settings;
            self.path = self.folder.file_of(&settings)?;
            let partition = OffsetMap::from_iter([("filename".to_owned(), settings.text("file").into())]);
            let offset = offsets.get(&partition);
            self.position = offset.and_then(|offset| offset.get("position")?.as_u64()).unwrap_or_default();
            self.partition = Arc::new(partition);
            self.topic = settings.text("topic").into();
            self.max_lines = settings.count("batch.size");
            self.open().await.map(drop)
        })
    }

    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> {
        Box::pin(async {
            let mut lines = self.take_lines();
            while lines.records.is_empty() {
                if !self.open().await? || !self.fill().await? {
                    tokio::time::sleep(PAUSE).await;
                    return Ok(lines);
                }
                lines = self.take_lines();
            }
            Ok(lines)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_end_with_cr_alone_cause_a_warning() {
        let mut reader = LineReader::new(Folder(PathBuf::new()));
        for (text, warnings) in [("one\r\ntwo\r", 0), ("one\rtwo\r", 1)] {
            reader.buffer = text.into();
            assert_eq!(reader.warnings().len(), warnings, "{text:?}");
        }
    }

    #[test]
    fn only_complete_lines_are_emitted_and_the_offset_follows_them() {
        let mut reader = LineReader::new(Folder(PathBuf::new()));
        reader.max_lines = 2;
        reader.position = 10;
        reader.buffer = b"one\r\ntwo\nthree\nfo".to_vec();
        let mut take = || {
            let SourceBatch { records, offsets } = reader.take_lines();
            let lines: Vec<String> = records.iter().map(|record| record.value.to_string()).collect();
            (lines.join(" "), offsets.first().and_then(|offset| offset.offset["position"].as_u64()))
        };
        assert_eq!(take(), ("one two".to_owned(), Some(19)));
        assert_eq!(take(), ("three".to_owned(), Some(25)));
        assert_eq!(take(), (String::new(), None));
        assert_eq!((reader.position, reader.buffer.as_slice()), (25, &b"fo"[..]));
    }
}
