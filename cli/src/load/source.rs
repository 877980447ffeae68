//! The input of `tidemill load`, which can be read several times.

use std::fmt;
use std::fs::File;
use std::io::{self, IsTerminal, Read, Seek};
use std::path::Path;

use anyhow::Context;
use indicatif::{ProgressBar, ProgressStyle};

pub(super) struct Source {
    name: String,
    /// A pipe is copied to a temporary file.
    file: File,
    /// Hidden if stderr is not a terminal.
    pub(super) progress: ProgressBar,
}

fn copied(mut input: impl Read) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    io::copy(&mut input, &mut file).map(|_| file)
}

#[expect(clippy::disallowed_methods, reason = "the user names the file")]
fn seekable(path: &Path) -> io::Result<File> {
    if path == "-" {
        if io::stdin().is_terminal() {
            eprintln!("reading standard input; Ctrl-D ends it");
        }
        return copied(io::stdin().lock());
    }
    let file = File::open(path)?;
    if file.metadata()?.is_file() { Ok(file) } else { copied(file) }
}

impl Source {
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        let name = if path == "-" { "standard input".to_owned() } else { path.display().to_string() };
        let file = seekable(path).with_context(|| format!("cannot read {name}"))?;
        let style = ProgressStyle::with_template("{msg} {wide_bar} {bytes} of {total_bytes}, {eta} left");
        let progress =
            ProgressBar::new(file.metadata()?.len()).with_style(style.expect("the template is well-formed"));
        Ok(Self { name, file, progress: progress.with_finish(indicatif::ProgressFinish::AndClear) })
    }

    /// Starts to read from the beginning. All passes have the length that the file had when it was opened.
    pub(super) fn pass(&self, activity: &'static str) -> io::Result<Box<dyn Read + '_>> {
        (&self.file).rewind()?;
        self.progress.reset();
        self.progress.set_message(activity);
        Ok(Box::new(self.progress.wrap_read((&self.file).take(self.progress.length().unwrap_or(u64::MAX)))))
    }

    pub(super) fn hide_progress(&self) {
        self.progress.finish_and_clear();
    }
}

impl fmt::Display for Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.name)
    }
}
