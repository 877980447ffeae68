//! Redraws a block of text in place on a terminal.

use std::io::{self, Write};

use crossterm::cursor::{Hide, MoveToColumn, MoveUp, Show};
use crossterm::queue;
use crossterm::terminal::{self, Clear, ClearType};

/// A block of text on the terminal. Dropping it shows the cursor again.
#[derive(Debug, Default)]
pub(crate) struct Drawing {
    /// Lines on the screen that the next text replaces.
    lines: u16,
}

impl Drawing {
    /// Returns the maximum number of lines that can be redrawn.
    pub(crate) fn height() -> usize {
        let (_, height) = terminal::size().unwrap_or((80, 24));
        usize::from(height).saturating_sub(1)
    }

    /// Replaces the previous text.
    pub(crate) fn draw(&mut self, text: &str) -> anyhow::Result<()> {
        let (width, _) = terminal::size().unwrap_or((80, 24));
        let mut out = io::stdout().lock();
        queue!(out, Hide, MoveToColumn(0))?;
        if self.lines > 0 {
            queue!(out, MoveUp(self.lines))?;
        }
        queue!(out, Clear(ClearType::FromCursorDown))?;
        for line in text.lines() {
            // A line that wraps would break the count of lines to go up.
            let line: String = line.chars().take(usize::from(width).saturating_sub(1)).collect();
            writeln!(out, "{line}")?;
        }
        out.flush()?;
        self.lines = u16::try_from(text.lines().count()).unwrap_or(u16::MAX);
        Ok(())
    }
}

impl Drop for Drawing {
    fn drop(&mut self) {
        if self.lines > 0 {
            let mut out = io::stdout().lock();
            // This fails only if the terminal is closed.
            drop(queue!(out, Show).and_then(|()| out.flush()));
        }
    }
}
