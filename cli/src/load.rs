//! `tidemill load`: creates a stream or table from a file, and writes its rows through a SQL server.
//!
//! * `source` opens the file or standard input once for each pass, and shows the progress.
//! * `transfer` sends the rows, and reports those that are rejected.

mod source;
mod transfer;

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use clap::{Args, ValueEnum};
use tidemill_client::Properties;
use tidemill_sql::responses::{Entity, LoadRequest};
use tidemill_sql_files::load::{
    DateOrder, DecimalMark, LoadOptions, LoadPlan, PlannedColumn, Survey, catalog_name, identifier,
    normalized,
};

use self::source::Source;
use crate::arguments::{Pair, pair};
use crate::output::{self, Row, counted, printable};
use crate::rest_access::RestAccess;
use crate::sql::embedded::FOLDER;
use crate::sql::{Settings, SqlClient, with_embedded_server};

const DEV_ADDRESS: &str = "127.0.0.1:8088";
const EXTENSIONS: [&str; 8] = [".gz", ".csv", ".tsv", ".tab", ".txt", ".jsonl", ".ndjson", ".json"];

/// Arguments of `tidemill load`.
#[derive(Debug, Args)]
#[command(
    after_help = "The file is read twice: first to infer the columns from all rows, and then to write the rows. \
                        A rejected row is reported, the others are written, and the exit code is 1."
)]
pub(crate) struct LoadArguments {
    /// A CSV, TSV or JSON Lines file, which may be gzipped; `-` is standard input
    file: PathBuf,
    /// Name of the stream or table [default: the name of the file]
    #[arg(long)]
    name: Option<String>,
    /// Create a table with this primary key instead of a stream
    #[arg(short, long, value_name = "COLUMN", value_delimiter = ',', conflicts_with = "append")]
    key: Vec<String>,
    /// Add the rows to an existing stream or table, whose types apply
    #[arg(long)]
    append: bool,
    /// Print the columns and the warnings, and write nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    format: FormatArguments,
    /// Time zone of the timestamptz values that have no offset [default: that of the server]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// URL of the SQL server [default: that of `tidemill dev` if it runs, or else an embedded one with its data in ./.tidemill]
    #[arg(long, env = "TIDEMILL_SQL_URL", value_name = "URL")]
    server: Option<String>,
    #[command(flatten)]
    access: RestAccess,
}

/// The options that replace an inference.
#[derive(Debug, Args)]
struct FormatArguments {
    /// SQL type of a column, such as zip=text; repeatable
    #[arg(long = "type", value_name = "COLUMN=TYPE", value_parser = pair, conflicts_with = "append")]
    types: Vec<Pair>,
    /// Character between fields, or `tab` [default: inferred]
    #[arg(long, value_name = "CHARACTER", value_parser = delimiter)]
    delimiter: Option<u8>,
    /// The first line has the names of the columns [default: inferred]
    #[arg(long, conflicts_with = "no_header")]
    header: bool,
    /// The first line is a row
    #[arg(long)]
    no_header: bool,
    /// Number of lines above the header [default: inferred]
    #[arg(long, value_name = "LINES")]
    skip_lines: Option<u64>,
    /// Encoding, such as utf-8, utf-16le or windows-1252 [default: inferred]
    #[arg(long)]
    encoding: Option<String>,
    /// Text that stands for NULL, beside an empty field; repeatable [default: inferred]
    #[arg(long = "null", value_name = "TEXT", allow_hyphen_values = true)]
    null_markers: Vec<String>,
    /// Order of dates such as 01/02/2024
    #[arg(long, value_enum)]
    date_order: Option<DateOrderArgument>,
    /// Character before the decimals of a number; the other one separates thousands
    #[arg(long, value_enum)]
    decimal_mark: Option<DecimalMarkArgument>,
    /// Remove the spaces around text that has no quotes
    #[arg(long)]
    trim: bool,
    /// Make the missing last fields of a row NULL, instead of rejecting the row [default: if many rows lack some]
    #[arg(long)]
    fill: bool,
    /// Read quotes as ordinary characters
    #[arg(long)]
    no_quotes: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum DateOrderArgument {
    /// Day, month, year
    Dmy,
    /// Month, day, year
    Mdy,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum DecimalMarkArgument {
    Point,
    Comma,
}

fn delimiter(text: &str) -> Result<u8, String> {
    match text.as_bytes() {
        b"tab" | b"\\t" => Ok(b'\t'),
        [byte] if !b"\"\r\n".contains(byte) => Ok(*byte),
        _ => Err("expected one ASCII character other than a quote or a line end, or `tab`".to_owned()),
    }
}

impl FormatArguments {
    fn options(&self) -> LoadOptions {
        LoadOptions {
            encoding: self.encoding.clone(),
            delimiter: self.delimiter,
            has_header: (self.header || self.no_header).then_some(self.header),
            skipped_lines: self.skip_lines,
            null_markers: self.null_markers.clone(),
            types: self.types.clone(),
            date_order: self.date_order.map(|order| match order {
                DateOrderArgument::Dmy => DateOrder::DayFirst,
                DateOrderArgument::Mdy => DateOrder::MonthFirst,
            }),
            decimal_mark: self.decimal_mark.map(|mark| match mark {
                DecimalMarkArgument::Point => DecimalMark::Point,
                DecimalMarkArgument::Comma => DecimalMark::Comma,
            }),
            trims: self.trim,
            fills_rows: self.fill,
            ignores_quotes: self.no_quotes,
        }
    }
}

#[derive(serde::Serialize)]
struct ColumnRow {
    name: String,
    type_name: String,
    null_markers: String,
}

impl Row for ColumnRow {
    const TITLES: &'static [&'static str] = &["COLUMN", "TYPE", "READ AS NULL"];

    fn cells(&self) -> Vec<String> {
        [&self.name, &self.type_name, &self.null_markers].map(|cell| printable(cell)).into()
    }
}

fn column_row(column: &PlannedColumn) -> ColumnRow {
    ColumnRow {
        name: column.name.clone(),
        type_name: column.type_name.to_lowercase(),
        null_markers: column.null_markers.join(" "),
    }
}

fn name_of_file(path: &Path) -> Option<String> {
    let name = path.file_name()?.to_string_lossy().to_lowercase();
    let stem = EXTENSIONS.iter().fold(&*name, |name, extension| name.strip_suffix(extension).unwrap_or(name));
    Some(normalized(stem)).filter(|name| !name.is_empty())
}

pub(crate) fn run(arguments: &LoadArguments) -> anyhow::Result<ExitCode> {
    if let Some(url) = &arguments.server {
        return load(arguments, url);
    }
    let needs_server = arguments.append || !arguments.dry_run;
    if !needs_server || TcpStream::connect(DEV_ADDRESS).is_ok() {
        return load(arguments, DEV_ADDRESS);
    }
    eprintln!(
        "no server listens on {DEV_ADDRESS}, so the rows go to ./{FOLDER}, which `tidemill sql` and `tidemill dev` open"
    );
    with_embedded_server(None, Properties::new(), |url| load(arguments, url))
}

fn load(arguments: &LoadArguments, url: &str) -> anyhow::Result<ExitCode> {
    let name =
        arguments.name.as_ref().map(|name| name.to_lowercase()).or_else(|| name_of_file(&arguments.file));
    let name = name.context("the stream or table needs a name; add --name")?;
    let server = SqlClient::with_client(url, &arguments.access.client(url)?);
    let mut head = LoadRequest {
        target: catalog_name(&name),
        columns: Vec::new(),
        time_zone: arguments.time_zone.clone(),
    };
    let existing = arguments.append.then(|| server.load(&head, &[])).transpose()?;
    if !arguments.append && !arguments.dry_run {
        check_name(&server, &name)?;
    }
    let source = Source::open(&arguments.file)?;
    let options = arguments.format.options();
    let unreadable = || format!("cannot load {source}");
    let survey = Survey::of(&|| source.pass("reading"), &options).with_context(unreadable)?;
    let keys = arguments.key.iter().map(|key| survey.column_name(key).map(identifier));
    let keys: Vec<String> = keys.collect::<Result<_, _>>().with_context(unreadable)?;
    let plan = survey
        .plan(&options, existing.as_ref().map(|target| &target.columns[..]))
        .with_context(unreadable)?;
    source.hide_progress();
    output::write(&output::table(&plan.columns.iter().map(column_row).collect::<Vec<_>>()))?;
    plan.warnings.iter().for_each(output::warn);
    let is_exact =
        |column: &PlannedColumn| column.type_name == "NUMERIC" || column.type_name.starts_with("TIME");
    if plan.columns.iter().any(is_exact) {
        output::write(
            "Query it with psql or `tidemill sql --dialect postgres`; the ksqldb dialect rounds numerics and times.\n",
        )?;
    }
    if arguments.dry_run {
        eprintln!(
            "{source} has {}, {} of them malformed; nothing was written",
            counted(plan.row_count, "row"),
            plan.malformed_count
        );
        return Ok(ExitCode::SUCCESS);
    }
    if !arguments.append {
        let created = server.execute(&creation(&name, &plan, &keys), &Settings::of_postgres());
        created.with_context(|| format!("cannot create {name}; --type gives a column another type"))?;
    }
    head.columns = plan.columns.iter().map(|column| column.name.clone()).collect();
    let counts = transfer::send(&server, &head, &plan, &source)?;
    let kind = if arguments.append {
        ""
    } else if keys.is_empty() {
        "the new stream "
    } else {
        "the new table "
    };
    eprintln!("loaded {} into {kind}{}", counted(counts.written, "row"), printable(&name));
    ensure!(
        counts.rejected == 0,
        "rejected {}; correct them, and load them with --append",
        counted(counts.rejected, "row")
    );
    Ok(ExitCode::SUCCESS)
}

/// A stream would also have the records that its topic has already.
fn check_name(server: &SqlClient, name: &str) -> anyhow::Result<()> {
    let is_legal = |symbol: char| symbol.is_ascii_alphanumeric() || "._-".contains(symbol);
    ensure!(
        name.chars().all(is_legal),
        "{name:?} cannot name a topic; add --name with ASCII letters, digits and underscores"
    );
    for response in server.execute("SHOW STREAMS; SHOW TABLES; SHOW ALL TOPICS;", &Settings::default())? {
        match &response.parsed.entity {
            Entity::Streams { streams: sources } | Entity::Tables { tables: sources }
                if sources.iter().any(|source| source.name == catalog_name(name)) =>
            {
                bail!("{name} exists; add --append to add the rows to it, or choose another name with --name")
            }
            Entity::KafkaTopics { topics } if topics.iter().any(|topic| topic.name == name) => {
                bail!("the topic {name} exists; delete it, or choose another name with --name")
            }
            _ => {}
        }
    }
    Ok(())
}

/// The rows of a file do not expire, and one partition keeps their order.
fn creation(name: &str, plan: &LoadPlan, keys: &[String]) -> String {
    let columns: Vec<String> = plan
        .columns
        .iter()
        .map(|column| format!("{} {}", identifier(&column.name), column.type_name))
        .collect();
    let columns = columns.join(", ");
    let source = identifier(name);
    if keys.is_empty() {
        let properties = format!("KAFKA_TOPIC='{name}', VALUE_FORMAT='JSON', PARTITIONS=1, RETENTION_MS=-1");
        return format!("CREATE STREAM {source} ({columns}) WITH ({properties});");
    }
    format!("CREATE TABLE {source} ({columns}, PRIMARY KEY ({}));", keys.join(", "))
}
