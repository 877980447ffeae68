//! Runs a function in a child process, so that a test can kill it.
//!
//! A separate executable would link the product once more. Instead, the child is the test executable, started
//! with the name of the current test. The first statement of that test, [`ChildProgram::new`], then calls the
//! function and exits.

use std::io;
use std::process::{Command, exit};

use serde_json::Value as Json;

/// The environment variable that marks a child process and holds its arguments.
const ARGUMENTS: &str = "TIDEMILL_CHILD_ARGUMENTS";

/// A function that the current test can start as a [`Process`](crate::Process).
#[derive(Debug)]
pub struct ChildProgram {
    test_name: String,
}

impl ChildProgram {
    /// Declares the program. This must be the first statement of the test, because the child repeats every
    /// statement before it.
    ///
    /// The child exits with status 0 when `main` returns, and with an error if `main` panics or stdin closes.
    pub fn new(main: fn(&Json)) -> Self {
        if let Ok(arguments) = std::env::var(ARGUMENTS) {
            std::thread::spawn(|| {
                // Only the parent holds the pipe, so the child never outlives it.
                drop(io::copy(&mut io::stdin(), &mut io::sink()));
                exit(1);
            });
            main(&serde_json::from_str(&arguments).expect("the parent passes JSON"));
            exit(0);
        }
        let thread = std::thread::current();
        let test_name = thread.name().expect("libtest names each thread after its test");
        Self { test_name: test_name.to_owned() }
    }

    /// Returns the command that calls the program's `main` with `arguments`.
    pub fn command(&self, arguments: &Json) -> Command {
        let mut command = Command::new(std::env::current_exe().expect("the test executable exists"));
        command.args(["--exact", &self.test_name, "--nocapture", "--quiet"]);
        command.env(ARGUMENTS, arguments.to_string());
        command
    }
}
