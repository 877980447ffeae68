//! `tidemill consume`: prints the records of a topic.

mod decoding;
mod reading;
mod record_row;
mod template;

use std::process::ExitCode;

use clap::Args;

use self::decoding::{DecodeOptions, Decoder};
use self::template::Template;
use crate::arguments::{Output, point_in_time};
use crate::connection::Connection;
use crate::interrupt::Interrupt;
use crate::output;

/// Arguments of `tidemill consume`.
#[derive(Debug, Args)]
#[command(
    after_help = "By default, reads from the earliest offset and stops at the end offsets that the topic had at \
                  the start. With --follow, starts at the end. With --group, starts at the committed offsets."
)]
pub(crate) struct ConsumeArguments {
    /// Topic to read
    topic: String,
    #[command(flatten)]
    start: Start,
    /// Partition to read; repeatable [default: all partitions]
    #[arg(short, long = "partition", value_name = "PARTITION", conflicts_with = "group")]
    partitions: Vec<i32>,
    /// Join this consumer group and commit the offsets of the printed records
    #[arg(short, long)]
    group: Option<String>,
    /// Stop after this many records
    #[arg(short = 'n', long, value_name = "RECORDS")]
    count: Option<u64>,
    /// Keep waiting for new records at the end of the topic
    #[arg(short, long)]
    follow: bool,
    /// Print only the values, unchanged, one per line
    #[arg(long, conflicts_with_all = ["format", "template"])]
    raw: bool,
    /// Print each record with a template, such as '%k\t%s\n': %t topic, %p partition, %o offset, %T
    /// timestamp, %k key, %s value, %K key size, %S value size (-1 for null), %h headers
    #[arg(long = "format", value_name = "TEMPLATE", value_parser = Template::parse, conflicts_with = "format")]
    template: Option<Template>,
    #[command(flatten)]
    decoding: DecodeOptions,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

/// The start position.
#[derive(Debug, Args)]
#[group(multiple = false)]
struct Start {
    /// Start at the earliest offset
    #[arg(long)]
    from_beginning: bool,
    /// Start at this offset in each partition; a negative value counts back from the end
    #[arg(long, value_name = "OFFSET", allow_negative_numbers = true, conflicts_with = "group")]
    offset: Option<i64>,
    /// Start at the first record at or after this time: a date (UTC), RFC 3339 or epoch milliseconds
    #[arg(long, value_name = "TIME", value_parser = point_in_time, conflicts_with = "group")]
    from_time: Option<i64>,
}

pub(crate) fn run(arguments: &ConsumeArguments) -> anyhow::Result<ExitCode> {
    let interrupt = Interrupt::watch()?;
    let mut reading = reading::TopicReader::start(arguments)?;
    let template = if arguments.raw { Some(Template::values()) } else { arguments.template.clone() };
    let mut printer = record_row::Printer::new(arguments.output.format).with_template(template);
    printer.decoder = Decoder::new(&arguments.decoding, &arguments.connection.files)?;
    let mut left = arguments.count.unwrap_or(u64::MAX);
    while left > 0 && !interrupt.is_set() && (arguments.follow || !reading.at_end()) {
        let printed = reading.poll(left, &mut printer)?;
        output::write(&printer.take())?;
        reading.commit()?;
        left -= printed;
    }
    let failures = printer.decoder.failures;
    let has_schema_ids = printer.has_schema_ids;
    output::write(&printer.finish())?;
    reading.close();
    eprintln!("read {}", output::counted(arguments.count.unwrap_or(u64::MAX) - left, "record"));
    anyhow::ensure!(
        failures == 0,
        "{failures} of the keys and values could not be decoded, and were printed as they are"
    );
    if has_schema_ids {
        eprintln!("hint: the values appear to start with a schema id; --decode prints them as JSON");
    }
    Ok(ExitCode::SUCCESS)
}
