//! Executes SQL statements and shell commands in order, and holds the session state.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, IsTerminal, Write};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use clap::ValueEnum;
use crossterm::cursor::MoveTo;
use crossterm::execute;
use crossterm::terminal::{Clear, ClearType};
use tidemill_sql::begins_query;
use tidemill_sql::responses::{Entity, Warning};

use super::completion::NameCache;
use super::refusal;
use super::rendering;
use super::request::{Settings, SqlClient};
use super::rows::RowFormatter;
use super::script::{self, ScriptPart};
use crate::arguments::OutputFormat;
use crate::interrupt::Interrupt;
use crate::output;

const HELP: &str = "\
Statements end with a semicolon and may span lines. Ctrl-C cancels a query; Ctrl-D exits the shell.

  SHOW STREAMS; SHOW TABLES; SHOW QUERIES; SHOW FUNCTIONS; DESCRIBE name;   inspect the catalog
  SELECT * FROM stream EMIT CHANGES;                                        push query: stream new rows
  SELECT * FROM table;                                                      pull query: read current rows
  SET 'auto.offset.reset' = 'earliest';                                     set a property for later queries
  DEFINE name = 'value';                                                    define the variable ${name}

  output [table|json|jsonl]   show or set the output format
  server [URL]                show or change the server
  run script 'FILE'           execute a file
  spool 'FILE'|off            copy statements and results to a file
  help STATEMENT              show the syntax of a statement, for example: help create stream
  history, clear, help, exit
";
/// Poll interval during a query. It bounds the delay in noticing a signal and in drawing pending rows.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// After this many polls without a first row, the shell asks the server for the reason.
const EMPTY_POLLS_BEFORE_EXPLAIN: u32 = 30;
/// Maximum nesting depth of `run script`.
const MAX_SCRIPTS: usize = 16;

/// A shell session.
pub(super) struct Shell {
    service: SqlClient,
    settings: Settings,
    format: OutputFormat,
    interrupt: Interrupt,
    names: NameCache,
    /// Receives a copy of the output.
    spool: Option<File>,
    /// Current nesting depth of `run script`.
    scripts: usize,
    /// Asks the user to confirm a statement. `None` in a non-interactive session.
    confirm: Option<Confirm>,
}

type Confirm = fn() -> anyhow::Result<bool>;

fn warn(warning: &Warning) {
    eprintln!("warning: {}", warning.message);
}

impl Shell {
    pub(super) fn new(service: SqlClient, format: OutputFormat, interrupt: Interrupt) -> Self {
        let names = NameCache::of(&service);
        let settings = Settings::default();
        Self { service, settings, format, interrupt, names, spool: None, scripts: 0, confirm: None }
    }

    /// Sets the confirmation prompt that is shown before a statement replaces a query.
    pub(super) fn confirm_by(&mut self, confirm: Confirm) {
        self.confirm = Some(confirm);
    }

    /// Returns the flag that cancels the running statement.
    pub(super) fn interrupt(&self) -> &Interrupt {
        &self.interrupt
    }

    /// Returns the name cache for completion.
    pub(super) fn names(&self) -> NameCache {
        self.names.clone()
    }

    /// Executes a script until its end, an `exit` command or a signal.
    ///
    /// # Errors
    /// Fails at the first part that fails, or if a signal arrives before the last part. The remaining parts
    /// are not executed.
    pub(super) fn run(&mut self, text: &str) -> anyhow::Result<ControlFlow<()>> {
        self.run_from(text, None)
    }

    /// Runs a text; an error names the `file` and the line of its statement.
    fn run_from(&mut self, text: &str, file: Option<&Path>) -> anyhow::Result<ControlFlow<()>> {
        let name = file.map(|file| file.display().to_string());
        let text = script::normalized(text).map_err(|error| {
            name.as_ref().map_or_else(|| anyhow!("{error}"), |name| anyhow!("{name}: {error}"))
        })?;
        // The last semicolon may be missing. It goes into a line of its own, since a comment may precede it.
        let text = format!("{text}\n;");
        let (parts, rest) = script::split(&text);
        let mut parts =
            parts.into_iter().chain((!rest.is_empty()).then_some(ScriptPart::Statement(rest))).peekable();
        while let Some(part) = parts.next() {
            match part {
                ScriptPart::Statement(statement) => {
                    self.statement(statement).map_err(|error| match &name {
                        Some(name) => refusal::in_file(error, name, script::line_of(&text, statement)),
                        None => error,
                    })?
                }
                ScriptPart::Command(command) => {
                    if self.command(command)?.is_break() {
                        return Ok(ControlFlow::Break(()));
                    }
                }
            }
            if self.interrupt.is_set() {
                ensure!(parts.peek().is_none(), "interrupted: the remaining statements were not executed");
                break;
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn statement(&mut self, statement: &str) -> anyhow::Result<()> {
        if let Some(file) = &mut self.spool {
            writeln!(file, "{statement}").context("cannot write to the spool file")?;
        }
        let words = script::words(statement);
        let verb = words.first().map_or("", String::as_str);
        let operand = script::operand(statement);
        match verb {
            _ if begins_query(verb) => self.query(statement, words.iter().any(|word| word == "EMIT")),
            "PRINT" => self.query(statement, true),
            "SET" | "DEFINE" => {
                let (name, value) = script::assignment(operand)
                    .with_context(|| format!("expected {verb} name = 'value'\nStatement: {statement}"))?;
                // A property without effect is not kept, or every later request would repeat the warning.
                if verb == "SET" && !self.service.check_set(statement, &self.settings)? {
                    return Ok(());
                }
                self.values(verb).insert(name, value);
                Ok(())
            }
            "UNSET" | "UNDEFINE" => {
                self.values(verb).remove(&script::unquoted(operand));
                Ok(())
            }
            "CREATE" if words.get(1).is_some_and(|word| word == "OR") => {
                let known = self.confirmed(statement)?;
                self.execute(statement, &known)
            }
            _ => self.execute(statement, &[]),
        }
    }

    /// Prints the warnings about the effect of `CREATE OR REPLACE` on state and offsets, and asks an
    /// interactive user to confirm. Returns the printed warnings.
    ///
    /// # Errors
    /// Fails if the user declines.
    fn confirmed(&self, statement: &str) -> anyhow::Result<Vec<Warning>> {
        let Some(confirm) = self.confirm.filter(|_| self.scripts == 0) else { return Ok(Vec::new()) };
        // If `EXPLAIN` fails, the statement either replaces no query or will be rejected when it is executed.
        let explained = self.service.execute(&format!("EXPLAIN {statement}"), &self.settings);
        let explained = explained.unwrap_or_default();
        let warnings: Vec<Warning> =
            explained.into_iter().flat_map(|answer| answer.parsed.warnings).collect();
        warnings.iter().for_each(warn);
        ensure!(warnings.is_empty() || confirm()?, "the statement was cancelled; nothing was changed");
        Ok(warnings)
    }

    /// Returns the properties for `SET` and `UNSET`, otherwise the variables.
    fn values(&mut self, verb: &str) -> &mut BTreeMap<String, String> {
        if verb.ends_with("SET") { &mut self.settings.properties } else { &mut self.settings.variables }
    }

    /// Executes a statement and prints its warnings, except those in `known`.
    fn execute(&mut self, statement: &str, known: &[Warning]) -> anyhow::Result<()> {
        for answer in self.service.execute(statement, &self.settings)? {
            if let Entity::CurrentStatus(status) = &answer.parsed.entity {
                self.settings.last_command = status.command_sequence_number.or(self.settings.last_command);
            }
            answer.parsed.warnings.iter().filter(|warning| !known.contains(warning)).for_each(warn);
            self.print(&rendering::entity(&answer, self.format))?;
        }
        self.names.invalidate(&self.service);
        Ok(())
    }

    fn query(&mut self, statement: &str, is_push: bool) -> anyhow::Result<()> {
        let is_live = self.spool.is_none() && io::stdout().is_terminal();
        let mut rows = RowFormatter::new(self.format, is_push, is_live);
        self.settings.wants_text = matches!(self.format, OutputFormat::Csv | OutputFormat::CsvExact);
        let parts = self.service.query(statement, &self.settings)?;
        let mut empty_polls = 0;
        while !self.interrupt.is_set() {
            match parts.recv_timeout(POLL_INTERVAL) {
                Ok(part) => {
                    let text = rows.add(part?)?;
                    self.print(&text)?;
                }
                Err(RecvTimeoutError::Timeout) => {
                    rows.rest()?;
                    empty_polls += u32::from(is_push && rows.awaits_first_row());
                    if empty_polls == EMPTY_POLLS_BEFORE_EXPLAIN {
                        self.explain_silence(rows.query_id());
                        empty_polls += 1;
                    }
                }
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        if self.interrupt.is_set() {
            self.service.close(rows.query_id());
        }
        let text = rows.finish()?;
        self.print(&text)
    }

    /// Prints the reason why a query has no rows yet, if the server reports one. ksqlDB servers may not.
    fn explain_silence(&self, query_id: &str) {
        let question = format!("EXPLAIN `{query_id}`;");
        for answer in self.service.execute(&question, &Settings::default()).unwrap_or_default() {
            for reason in answer.parsed.warnings {
                eprintln!("no rows yet: {}", reason.message);
            }
        }
    }

    fn command(&mut self, command: &str) -> anyhow::Result<ControlFlow<()>> {
        let (word, operand) = command.split_once(char::is_whitespace).unwrap_or((command, ""));
        let operand = script::unquoted(operand);
        match word.to_lowercase().as_str() {
            "exit" | "quit" => return Ok(ControlFlow::Break(())),
            "run" => {
                let words = operand.split_once(char::is_whitespace);
                let file = words.filter(|(first, _)| first.eq_ignore_ascii_case("script"));
                let (_, file) = file.context("usage: run script 'FILE'")?;
                return self.run_file(Path::new(&script::unquoted(file)));
            }
            "help" if operand.is_empty() => self.print(HELP)?,
            "help" => {
                let help = tidemill_sql::statement_help(&operand);
                ensure!(!help.is_empty(), "no statement begins with {operand:?}");
                self.print(&help)?;
            }
            "output" if operand.is_empty() => self.print(&format!("{:?}\n", self.format).to_lowercase())?,
            "output" => {
                self.format = OutputFormat::from_str(&operand, true).map_err(|error| anyhow!(error))?
            }
            "server" if operand.is_empty() => self.print(&format!("{}\n", self.service.url()))?,
            "server" => {
                self.service = self.service.switched_to(&operand);
                self.settings.last_command = None;
                self.names.invalidate(&self.service);
            }
            "spool" if operand.eq_ignore_ascii_case("off") => self.spool = None,
            "spool" => {
                let file = OpenOptions::new().create(true).write(true).truncate(true).open(&operand);
                self.spool = Some(file.with_context(|| format!("cannot write to {operand:?}"))?);
            }
            "clear" if io::stdout().is_terminal() => {
                execute!(io::stdout(), Clear(ClearType::All), MoveTo(0, 0))?;
            }
            // Without a terminal, `clear` and `history` do nothing.
            _ => {}
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Executes a script file.
    ///
    /// # Errors
    /// As [`run`](Self::run), or if the file cannot be read.
    pub(super) fn run_file(&mut self, file: &Path) -> anyhow::Result<ControlFlow<()>> {
        let text = tidemill_config::read_text(file)?;
        ensure!(
            self.scripts < MAX_SCRIPTS,
            "cannot run {}: scripts are nested more than {MAX_SCRIPTS} deep",
            file.display()
        );
        self.scripts += 1;
        let result = self.run_from(&text, Some(file));
        self.scripts -= 1;
        result
    }

    /// Writes to stdout and to the spool file.
    fn print(&mut self, text: &str) -> anyhow::Result<()> {
        if let Some(file) = &mut self.spool {
            file.write_all(text.as_bytes()).context("cannot write to the spool file")?;
        }
        output::write(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::embedded::{start_broker, start_sql};

    #[test]
    fn replacing_a_query_needs_confirmation_only_when_interactive() {
        const EPHEMERAL_ADDRESS: &str = "127.0.0.1:0";
        let folder = tempfile::tempdir().unwrap();
        let broker = start_broker(folder.path(), EPHEMERAL_ADDRESS, Default::default()).unwrap();
        let server =
            start_sql(&broker.bootstrap_servers(), folder.path(), EPHEMERAL_ADDRESS, Default::default())
                .unwrap();
        let service = SqlClient::at(&server.address().to_string());
        let mut shell = Shell::new(service, OutputFormat::Table, Interrupt::default());
        let select = "STREAM o AS SELECT * FROM s WHERE v >";
        let _ = shell
            .run(&format!(
                "CREATE STREAM s (v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1); CREATE {select} 1;"
            ))
            .unwrap();
        let [no, yes]: [Confirm; 2] = [|| Ok(false), || Ok(true)];
        let mut replace = |confirm: Option<Confirm>, limit: u32| {
            shell.confirm = confirm;
            let replaced = shell.run(&format!("CREATE OR REPLACE {select} {limit};"));
            let described = shell.service.execute("DESCRIBE o;", &shell.settings).unwrap();
            let statement = described[0].json["sourceDescription"]["statement"].to_string();
            assert_eq!(statement.contains(&format!("v > {limit}")), replaced.is_ok(), "{statement}");
            replaced.is_ok()
        };
        assert!(!replace(Some(no), 2));
        assert!(replace(Some(yes), 3));
        assert!(replace(None, 4), "a non-interactive session needs no confirmation");
        let script = folder.path().join("replace.sql");
        std::fs::write(&script, format!("CREATE OR REPLACE {select} 5;")).unwrap();
        shell.confirm_by(no);
        let run = shell.run(&format!("run script '{}'", script.display()));
        assert!(run.is_ok(), "`run script` needs no confirmation: {run:?}");
        server.shutdown();
    }
}
