//! Child processes. A server reports its addresses on the first line of stdout: `READY ROLE=HOST:PORT ...`.

use std::fs::{File, OpenOptions};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::sync_channel;

use rustix::process::{Pid, Signal, kill_process};

use crate::polling::{TIMEOUT, eventually};

/// The lines that libtest prints before a [`ChildProgram`](crate::ChildProgram) starts.
const LIBTEST_HEADER: [&str; 2] = ["", "running 1 test"];

/// A child process, which is killed on drop. Its stdin stays open until then.
#[derive(Debug)]
pub struct Process {
    child: Child,
    log: PathBuf,
    /// Empty after [`Self::spawn`].
    ready_line: String,
}

impl Process {
    /// Starts a server and waits for its READY line. Its stderr is appended to the file `log`.
    pub fn start(command: &mut Command, log: &Path) -> Self {
        let mut process = Self::launch(command.stdout(Stdio::piped()), log);
        let stdout = process.child.stdout.take().expect("stdout is piped");
        let (sender, receiver) = sync_channel(1);
        std::thread::spawn(move || {
            let mut lines = BufReader::new(stdout).lines().map_while(Result::ok);
            let first_line = lines.find(|line| !LIBTEST_HEADER.contains(&line.as_str()));
            drop(sender.send(first_line.unwrap_or_default()));
            // A closed or full pipe would make the server's later writes fail or block.
            lines.for_each(drop);
        });
        let line = receiver.recv_timeout(TIMEOUT).unwrap_or_default();
        assert!(line.starts_with("READY "), "{command:?} printed {line:?}, not READY:\n{}", process.log());
        process.ready_line = line;
        process
    }

    /// Starts a process that prints no READY line. Its stdout and stderr are appended to the file `log`.
    pub fn spawn(command: &mut Command, log: &Path) -> Self {
        Self::launch(command.stdout(open_log(log)), log)
    }

    fn launch(command: &mut Command, log: &Path) -> Self {
        let child = command.stdin(Stdio::piped()).stderr(open_log(log)).spawn();
        let child = child.unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
        Self { child, log: log.to_owned(), ready_line: String::new() }
    }

    /// Returns the roles in the READY line, in order.
    pub fn roles(&self) -> impl Iterator<Item = &str> {
        self.ready_line.split_whitespace().filter_map(|field| Some(field.split_once('=')?.0))
    }

    /// Returns the `HOST:PORT` of a role in the READY line, such as `kafka`.
    pub fn address(&self, role: &str) -> &str {
        let mut fields = self.ready_line.split_whitespace();
        let address = fields.find_map(|field| field.strip_prefix(role)?.strip_prefix('='));
        address.unwrap_or_else(|| panic!("{:?} has no address for {role}", self.ready_line))
    }

    /// Returns the current contents of the log file.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// Sends a signal, unless the process has exited.
    pub fn signal(&mut self, signal: Signal) {
        if self.exit_status().is_none() {
            kill_process(Pid::from_child(&self.child), signal).expect("a child process accepts signals");
        }
    }

    /// Returns the exit status, or `None` while the process is running.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("the process is a child of this one")
    }

    /// Waits until the process exits.
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        eventually(|| self.exit_status().ok_or_else(|| format!("the process is running:\n{}", self.log())))
    }

    /// Sends a signal and waits until the process exits.
    #[track_caller]
    pub fn stop(&mut self, signal: Signal) -> ExitStatus {
        self.signal(signal);
        self.wait()
    }

    /// Closes stdin and waits until the process exits. The servers in `scripts` stop this way.
    pub fn close_stdin_and_wait(&mut self) -> ExitStatus {
        // `Child::wait` closes stdin first.
        self.child.wait().expect("the process is a child of this one")
    }

    /// Sends SIGKILL, unless the process has exited, and waits for it.
    pub fn kill(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

fn open_log(path: &Path) -> File {
    let file = OpenOptions::new().create(true).append(true).open(path);
    file.unwrap_or_else(|error| panic!("cannot open {}: {error}", path.display()))
}
