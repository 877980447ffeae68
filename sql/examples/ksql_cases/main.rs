//! Runs ksqlDB's own test cases, either on the engine without a broker or over the REST API of a server.
//!
//! ```text
//! ksql_cases FILE [--suite qtt|rqtt] [--filter REGEX] [--json OUT] [--queued SEED] [--jobs N] [--at-least N]
//!                 [--on engine|server] [--expected FILE] [--every K]
//! ```
//!
//! Each line of the file is a case. With `--queued`, the inputs are queued, and batches of random size must
//! give the same output as single records. With `--on server`, the engine cases run on a real server with
//! default settings. The run fails if the failures differ from those that `--expected` lists, or if fewer
//! than N cases pass. `--every K` runs only every Kth selected case.
//!
//! `case` models a line, `json` and `bytes` convert records, `run` executes a case on the engine, and `check`
//! compares the output. `rest` executes a case over the REST API, `answers` compares the responses, and
//! `messages` formats Protobuf rows. `on_server` runs engine cases on a server, `cluster` starts the server,
//! and `expected` reads the list of expected failures. `setup` holds the session of a case, `schemas` its
//! registry, and `connect` converts the values of registered schemas.

mod answers;
mod bytes;
mod case;
mod check;
mod cluster;
mod connect;
mod expected;
mod json;
mod messages;
mod on_server;
mod rest;
mod run;
mod schemas;
mod setup;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;

use regex::Regex;

use crate::case::Case;

const USAGE: &str = "usage: ksql_cases FILE [--suite qtt|rqtt] [--filter REGEX] [--json OUT] [--queued SEED] [--jobs N] [--at-least N] [--on engine|server] [--expected FILE] [--every K]";

struct Arguments {
    file: String,
    /// `qtt` runs on the engine, `rqtt` on a server.
    suite: Option<String>,
    filter: Option<Regex>,
    json: Option<String>,
    queued: Option<u64>,
    at_least: usize,
    is_on_server: bool,
    expected: Option<String>,
    /// How many cases run at the same time.
    jobs: usize,
    every: NonZeroUsize,
}

fn arguments() -> Result<Arguments, String> {
    let mut given = std::env::args().skip(1);
    let file = given.next().ok_or(USAGE)?;
    let mut arguments = Arguments {
        file,
        suite: None,
        filter: None,
        json: None,
        queued: None,
        jobs: 1,
        every: NonZeroUsize::MIN,
        at_least: 0,
        is_on_server: false,
        expected: None,
    };
    while let Some(name) = given.next() {
        let value = given.next().ok_or(USAGE)?;
        match name.as_str() {
            "--suite" => arguments.suite = Some(value),
            "--filter" => arguments.filter = Some(Regex::new(&value).map_err(|error| error.to_string())?),
            "--on" => arguments.is_on_server = value == "server",
            "--expected" => arguments.expected = Some(value),
            "--json" => arguments.json = Some(value),
            "--queued" => arguments.queued = Some(value.parse().map_err(|_| "--queued requires an integer")?),
            "--at-least" => {
                arguments.at_least = value.parse().map_err(|_| "--at-least requires an integer")?
            }
            "--jobs" => arguments.jobs = value.parse().map_err(|_| "--jobs requires an integer")?,
            "--every" => {
                arguments.every = value.parse().map_err(|_| "--every requires a positive integer")?
            }
            _ => return Err(USAGE.to_owned()),
        }
    }
    Ok(arguments)
}

/// Returns the reason to skip a case, if any.
fn skipped(case: &Case) -> Option<&'static str> {
    (!case.needs_test_udf.is_empty()).then_some("needs a function written in Java")
}

impl Arguments {
    /// Returns the name of the run in the list of expected failures.
    fn mode(&self) -> &'static str {
        match (self.queued, self.is_on_server) {
            (_, true) => "server",
            (Some(_), _) => "queued",
            (None, false) => "plain",
        }
    }
}

fn outcome(case: &Case, arguments: &Arguments) -> Result<(), String> {
    let run = || match arguments.queued {
        _ if arguments.is_on_server => on_server::run(case),
        Some(seed) => run::queued(case, seed),
        None => run::run(case),
    };
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|_| Err("the case panicked".to_owned()))
}

/// Runs cases concurrently and returns the outcome of each.
fn outcomes(cases: &[Case], arguments: &Arguments) -> Vec<Result<(), String>> {
    let next = AtomicUsize::new(0);
    let outcomes = Mutex::new(vec![Ok(()); cases.len()]);
    let run = || {
        while let Some((index, case)) =
            Some(next.fetch_add(1, Ordering::Relaxed)).and_then(|index| Some((index, cases.get(index)?)))
        {
            let outcome = outcome(case, arguments);
            outcomes.lock().unwrap_or_else(PoisonError::into_inner)[index] = outcome;
        }
    };
    thread::scope(|scope| (0..arguments.jobs).for_each(|_| drop(scope.spawn(run))));
    outcomes.into_inner().unwrap_or_else(PoisonError::into_inner)
}

fn all(arguments: &Arguments) -> Result<bool, String> {
    let text =
        std::fs::read_to_string(&arguments.file).map_err(|error| format!("{}: {error}", arguments.file))?;
    let mut passed = 0;
    let mut total = 0;
    let mut selected: usize = 0;
    let mut reasons: BTreeMap<&str, usize> = BTreeMap::new();
    let mut cases = Vec::new();
    for (line, text) in (1..).zip(text.lines()) {
        let case: Case =
            serde_json::from_str(text).map_err(|error| format!("{}:{line}: {error}", arguments.file))?;
        let is_other = arguments.suite.as_ref().is_some_and(|suite| *suite != case.suite);
        let is_other = is_other || (arguments.is_on_server && !on_server::applies(&case));
        if is_other || arguments.filter.as_ref().is_some_and(|filter| !filter.is_match(&case.id)) {
            continue;
        }
        selected += 1;
        if (selected - 1) % arguments.every != 0 {
            continue;
        }
        total += 1;
        match skipped(&case) {
            Some(reason) => *reasons.entry(reason).or_default() += 1,
            None => cases.push(case),
        }
    }
    let expected =
        arguments.expected.as_deref().map(|path| expected::read(path, arguments.mode())).transpose()?;
    let mut results = Vec::new();
    let mut surprises = 0;
    for (case, outcome) in cases.iter().zip(outcomes(&cases, arguments)) {
        let is_listed = expected.as_ref().is_some_and(|expected| expected.contains(&case.id));
        match (&outcome, is_listed) {
            (Ok(()), true) => println!("PASSED, but is listed as failing: {}", case.id),
            (Err(reason), false) => println!("FAILED {}: {}", case.id, reason.replace('\n', "\\n")),
            _ => {}
        }
        passed += usize::from(outcome.is_ok());
        // On a server, a commit may happen to fall between two updates that the cache would merge.
        let is_tolerated = arguments.is_on_server && outcome.is_ok();
        surprises += usize::from(expected.is_some() && outcome.is_ok() == is_listed && !is_tolerated);
        results.push(serde_json::json!({ "id": case.id, "suite": case.suite, "problem": outcome.err() }));
    }
    if let Some(path) = &arguments.json {
        std::fs::write(path, serde_json::Value::from(results).to_string())
            .map_err(|error| format!("{path}: {error}"))?;
    }
    let skipped: usize = reasons.values().sum();
    let reasons: Vec<String> = reasons.iter().map(|(reason, count)| format!("{count} {reason}")).collect();
    let comparison = if arguments.queued.is_some() {
        "; compares batch sizes with each other, not with ksqlDB"
    } else {
        ""
    };
    println!("passed {passed} of {total} (skipped {skipped}: {}){comparison}", reasons.join(", "));
    Ok(total > 0 && surprises == 0 && passed >= arguments.at_least)
}

fn main() -> ExitCode {
    match arguments().and_then(|arguments| all(&arguments)) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => {
            eprintln!("there are no cases, too few of them pass, or the failures are not the expected ones");
            ExitCode::FAILURE
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
