//! `tidemill produce`: one record for each line of stdin, or one for `--value`.

mod encoding;
mod key_field;

use std::collections::BTreeMap;
use std::io::{self, BufRead, IsTerminal, Read};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use clap::{Args, ValueEnum};
use indicatif::{ProgressBar, ProgressStyle};
use parking_lot::{Condvar, Mutex};
use serde::Serialize;
use tidemill_client::{
    BlockingProducer, DeliveryError, Header, Producer, ProducerConfig, ProducerRecord, RecordMetadata, keys,
};
use tidemill_registry_client::Side;

use self::encoding::{EncodeOptions, Encoder};
use crate::arguments::{Output, Pair, pair, point_in_time};
use crate::connection::Connection;
use crate::output::{self, Row};

/// Maximum length of an input line. Brokers accept 1 MiB by default.
const MAX_LINE_BYTES: u64 = 100 * 1024 * 1024;
/// Number of records between progress updates.
const PROGRESS_EVERY: u64 = 256;
/// Time to wait for outstanding acknowledgements at the end. By default `delivery.timeout.ms` expires
/// earlier.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(600);

/// Time to wait for the remaining delivery callbacks after the producer has closed.
const CALLBACK_TIMEOUT: Duration = Duration::from_secs(5);

/// Arguments of `tidemill produce`.
#[derive(Debug, Args)]
pub(crate) struct ProduceArguments {
    /// Topic to write to
    topic: String,
    /// Send a single record with this value instead of reading stdin
    #[arg(long)]
    value: Option<String>,
    /// Send one null value, which deletes the key from a compacted topic
    #[arg(long, conflicts_with = "value", requires = "key")]
    tombstone: bool,
    /// Key for all records
    #[arg(short, long)]
    key: Option<String>,
    /// Split each line into key and value at the first occurrence of this separator; blank lines are skipped
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["key", "value"])]
    key_separator: Option<String>,
    /// Take the key from this member of each JSON value; `a.b` is a member of a member. Blank lines are skipped
    #[arg(long, value_name = "NAME", conflicts_with_all = ["key", "key_separator"])]
    key_field: Option<String>,
    /// Header for all records; repeatable
    #[arg(short = 'H', long = "header", value_name = "NAME=VALUE", value_parser = pair)]
    headers: Vec<Pair>,
    /// Timestamp for all records: a date (UTC), RFC 3339 or epoch milliseconds [default: the current time]
    #[arg(long, value_name = "TIME", value_parser = point_in_time)]
    timestamp: Option<i64>,
    /// Partition for all records [default: by key hash, or random without a key]
    #[arg(short, long)]
    partition: Option<i32>,
    /// Compression codec (compression.type)
    #[arg(short = 'z', long, value_enum)]
    compression: Option<Codec>,
    /// Replicas that must acknowledge each record (acks)
    #[arg(long, value_enum)]
    acks: Option<AcksArgument>,
    #[command(flatten)]
    encoding: EncodeOptions,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Codec {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum AcksArgument {
    /// Do not wait for acknowledgement; records may be lost
    #[value(name = "0")]
    None,
    /// Wait for the partition leader
    #[value(name = "1")]
    Leader,
    /// Wait for all in-sync replicas
    #[value(name = "all")]
    All,
}

/// Returns the command-line name of a value, which is also its name in Kafka's configuration.
fn name_of(value: impl ValueEnum) -> Option<String> {
    value.to_possible_value().map(|value| value.get_name().to_owned())
}

/// Summary of the records written to one partition.
#[derive(Debug, Clone, Serialize)]
struct WrittenRow {
    topic: String,
    partition: i32,
    records: u64,
    first_offset: i64,
    last_offset: i64,
}

impl Row for WrittenRow {
    const TITLES: &'static [&'static str] = &["TOPIC", "PARTITION", "RECORDS", "FIRST", "LAST"];

    fn cells(&self) -> Vec<String> {
        let offset = |offset: i64| output::or_dash(Some(offset).filter(|offset| *offset >= 0));
        vec![
            self.topic.clone(),
            self.partition.to_string(),
            self.records.to_string(),
            offset(self.first_offset),
            offset(self.last_offset),
        ]
    }
}

/// The delivery results so far. Its size is bounded by the number of partitions.
#[derive(Debug, Default)]
struct DeliveryTally {
    answered: u64,
    written: BTreeMap<i32, WrittenRow>,
    failed: u64,
    first_error: Option<DeliveryError>,
}

impl DeliveryTally {
    fn add(&mut self, result: Result<RecordMetadata, DeliveryError>) {
        self.answered += 1;
        match result {
            Ok(metadata) => {
                let row = self.written.entry(metadata.partition).or_insert_with(|| WrittenRow {
                    topic: metadata.topic.to_string(),
                    partition: metadata.partition,
                    records: 0,
                    first_offset: metadata.offset,
                    last_offset: metadata.offset,
                });
                row.records += 1;
                row.first_offset = row.first_offset.min(metadata.offset);
                row.last_offset = row.last_offset.max(metadata.offset);
            }
            Err(error) => {
                self.failed += 1;
                self.first_error.get_or_insert(error);
            }
        }
    }
}

pub(crate) fn run(arguments: &ProduceArguments) -> anyhow::Result<ExitCode> {
    let mut properties = arguments.connection.properties(&keys::PRODUCER, &[("max.block.ms", "15000")])?;
    let named = [
        ("compression.type", arguments.compression.and_then(name_of)),
        ("acks", arguments.acks.and_then(name_of)),
    ];
    for (key, value) in named {
        properties.extend(value.map(|value| (key.to_owned(), value)));
    }
    let producer = Producer::connect(ProducerConfig::from_properties(&properties)?)?.blocking();
    let sending = RecordSender::new(arguments, producer)?;
    let sent = if arguments.value.is_some() || arguments.tombstone {
        sending.send(arguments.value.as_deref().map(|value| Bytes::from(value.to_owned())), None)
    } else {
        sending.send_lines(io::stdin().lock())
    };
    // Wait for the accepted records even if reading the input failed.
    let finished = sending.finish(arguments.output);
    sent.and(finished)?;
    Ok(ExitCode::SUCCESS)
}

/// A producer, the fields that all records share, and the delivery counters.
struct RecordSender<'a> {
    arguments: &'a ProduceArguments,
    topic: Arc<str>,
    headers: Vec<Header>,
    keys: Encoder,
    values: Encoder,
    producer: BlockingProducer,
    tally: Arc<(Mutex<DeliveryTally>, Condvar)>,
    accepted: AtomicU64,
    bytes: AtomicU64,
    progress: ProgressBar,
}

impl<'a> RecordSender<'a> {
    fn new(arguments: &'a ProduceArguments, producer: BlockingProducer) -> anyhow::Result<Self> {
        let encoder = |side| arguments.encoding.encoder(&arguments.topic, side, &arguments.connection.files);
        let header =
            |(key, value): &Pair| Header { key: key.clone(), value: Some(Bytes::from(value.clone())) };
        // Hidden if stderr is not a terminal.
        let progress = ProgressBar::new_spinner().with_style(
            ProgressStyle::with_template("{spinner} {human_pos} records, {per_sec}")
                .expect("the template is well-formed"),
        );
        Ok(Self {
            keys: encoder(Side::Key)?,
            values: encoder(Side::Value)?,
            topic: Arc::from(arguments.topic.as_str()),
            headers: arguments.headers.iter().map(header).collect(),
            arguments,
            producer,
            tally: Arc::default(),
            accepted: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            progress,
        })
    }

    fn send_lines(&self, mut input: impl BufRead) -> anyhow::Result<()> {
        if io::stdin().is_terminal() {
            eprintln!("each line is a record; Ctrl-D ends the input");
        }
        let mut line = Vec::new();
        for number in 1_u64.. {
            line.clear();
            let read = (&mut input)
                .take(MAX_LINE_BYTES + 1)
                .read_until(b'\n', &mut line)
                .context("cannot read stdin")?;
            if read == 0 {
                break;
            }
            if line.ends_with(b"\n") {
                line.pop();
                line.pop_if(|last| *last == b'\r');
            }
            ensure!(
                line.len() as u64 <= MAX_LINE_BYTES,
                "line {number} is longer than {MAX_LINE_BYTES} bytes"
            );
            let (key, value) = match &self.arguments.key_separator {
                // A blank line has neither a key nor a value.
                Some(_) if line.is_empty() => continue,
                None if self.reads_json() && line.trim_ascii().is_empty() => continue,
                Some(separator) => split(&line, separator.as_bytes()).with_context(|| {
                    format!("line {number} does not contain the key separator {separator:?}")
                })?,
                None => (None, line.as_slice()),
            };
            let sent = self.send(Some(Bytes::copy_from_slice(value)), key.map(Bytes::copy_from_slice));
            match self.keys.has_schema() || self.reads_json() {
                true => sent.with_context(|| format!("line {number}"))?,
                false => sent?,
            }
            if number % PROGRESS_EVERY == 0 {
                self.progress.set_position(number);
            }
        }
        Ok(())
    }

    fn reads_json(&self) -> bool {
        self.values.has_schema() || self.arguments.key_field.is_some()
    }

    fn send(&self, value: Option<Bytes>, key: Option<Bytes>) -> anyhow::Result<()> {
        let key = match (&self.arguments.key_field, &value) {
            (Some(name), Some(value)) => Some(key_field::key_of(value, name, self.keys.has_schema())?),
            _ => key,
        };
        let key = self.keys.encode(key.or_else(|| self.arguments.key.clone().map(Bytes::from)))?;
        let value = self.values.encode(value)?;
        let size = key.as_ref().map_or(0, Bytes::len) + value.as_ref().map_or(0, Bytes::len);
        self.bytes.fetch_add(size as u64, Ordering::Relaxed);
        let record = ProducerRecord {
            topic: Arc::clone(&self.topic),
            partition: self.arguments.partition,
            key,
            value,
            headers: self.headers.clone(),
            timestamp: self.arguments.timestamp,
        };
        let tally = Arc::clone(&self.tally);
        self.producer.send_with(record, move |result| {
            tally.0.lock().add(result);
            tally.1.notify_one();
        })?;
        self.accepted.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Waits for all accepted records and prints the results.
    fn finish(self, output: Output) -> anyhow::Result<()> {
        // The tally records failed deliveries and their cause.
        drop(self.producer.close(CLOSE_TIMEOUT));
        let elapsed = self.progress.elapsed();
        self.progress.finish_and_clear();
        let tally = self.tally_of_all();
        let rows: Vec<WrittenRow> = tally.written.into_values().collect();
        output::print(&rows, output.format)?;
        let records: u64 = rows.iter().map(|row| row.records).sum();
        eprintln!("{}", summary(records, self.bytes.into_inner(), elapsed));
        match tally.first_error {
            None => Ok(()),
            Some(error) => Err(anyhow::Error::new(error)
                .context(format!("{} not written", output::counted(tally.failed, "record")))),
        }
    }
}

impl RecordSender<'_> {
    /// Waits for the callbacks, which may still run when the producer is closed.
    fn tally_of_all(&self) -> DeliveryTally {
        let (tally, changed) = &*self.tally;
        let accepted = self.accepted.load(Ordering::Relaxed);
        let mut tally = tally.lock();
        changed.wait_while_for(&mut tally, |tally| tally.answered < accepted, CALLBACK_TIMEOUT);
        std::mem::take(&mut *tally)
    }
}

/// Splits a line into key and value at the first separator.
fn split<'a>(line: &'a [u8], separator: &[u8]) -> Option<(Option<&'a [u8]>, &'a [u8])> {
    if separator.is_empty() {
        return None;
    }
    let at = line.windows(separator.len()).position(|window| window == separator)?;
    Some((Some(&line[..at]), &line[at + separator.len()..]))
}

fn summary(records: u64, bytes: u64, elapsed: Duration) -> String {
    let seconds = elapsed.as_secs_f64().max(0.001);
    let rate = records as f64 / seconds;
    format!(
        "wrote {}, {} in {seconds:.1} s ({} per second)",
        output::counted(records, "record"),
        indicatif::HumanBytes(bytes),
        output::thousands(rate as u64)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_split_at_its_first_separator() {
        assert_eq!(split(b"k::v::w", b"::"), Some((Some(&b"k"[..]), &b"v::w"[..])));
        assert_eq!(split(b":v", b":"), Some((Some(&b""[..]), &b"v"[..])));
        assert_eq!(split(b"no separator", b":"), None);
        assert_eq!(split(b"anything", b""), None);
    }

    #[test]
    fn the_tally_tracks_the_offset_range_of_each_partition() {
        let written =
            |partition, offset| RecordMetadata { topic: Arc::from("t"), partition, offset, timestamp: 0 };
        let mut tally = DeliveryTally::default();
        [written(1, 7), written(0, 3), written(1, 6)]
            .into_iter()
            .for_each(|metadata| tally.add(Ok(metadata)));
        let rows: Vec<Vec<String>> = tally.written.values().map(Row::cells).collect();
        assert_eq!(rows, [["t", "0", "1", "3", "3"], ["t", "1", "2", "6", "7"]]);
    }

    #[test]
    fn the_summary_states_the_rate() {
        assert_eq!(
            summary(2_000, 4_096, Duration::from_secs(2)),
            "wrote 2,000 records, 4.00 KiB in 2.0 s (1,000 per second)"
        );
    }
}
