//! `tidemill-history FILE [--partial]`: checks a history file and prints the report.
//!
//! Exits with 0 if the history is clean, 1 if it has anomalies, and 2 for invalid input. With `--partial`,
//! the history need not end by polling every partition to its end.

use std::io::BufReader;
use std::process::ExitCode;

use tidemill_history::{Limits, Options, check, read};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (flags, files): (Vec<&str>, Vec<&str>) =
        arguments.iter().map(String::as_str).partition(|argument| argument.starts_with("--"));
    let ([file], true) = (files.as_slice(), flags.iter().all(|flag| *flag == "--partial")) else {
        eprintln!("usage: tidemill-history FILE [--partial]");
        return ExitCode::from(2);
    };
    #[expect(clippy::disallowed_methods, reason = "the command reads its input from the real file system")]
    let opened = std::fs::File::open(file);
    let history = match opened {
        Ok(opened) => read(BufReader::new(opened), Limits::default()).map_err(|error| error.to_string()),
        Err(error) => Err(format!("cannot open {file}: {error}")),
    };
    match history {
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(2)
        }
        Ok(history) => {
            let report = check(&history, Options { reads_all: flags.is_empty() });
            println!("{}", report.text(&history).trim_end());
            ExitCode::from(u8::from(!report.is_clean()))
        }
    }
}
