//! The demo's progress display: a table redrawn in place on a terminal, otherwise a periodic status line.

use std::io::{self, IsTerminal};
use std::time::Duration;

use super::batch::{Departures, Window};
use super::results::Results;
use crate::drawing::Drawing;
use crate::output::thousands;

/// Maximum number of table rows.
const ROWS: usize = 10;
/// Lines that are not rows of the table.
const OTHER_LINES: usize = 7;
/// Redraw interval of the table.
const DRAW_INTERVAL: Duration = Duration::from_millis(100);
/// Interval between status lines when stdout is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(2);

/// The number of flights in the file, and the number that each stage has processed.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Progress {
    pub(super) total: u64,
    pub(super) connector: u64,
    pub(super) topology: u64,
    pub(super) view: u64,
    pub(super) elapsed: Duration,
}

impl Progress {
    /// Returns the name and the count of each stage.
    pub(super) fn stages(self) -> [(&'static str, u64); 3] {
        [("connector", self.connector), ("topology", self.topology), ("view", self.view)]
    }

    /// Describes the counts in one line.
    pub(super) fn counts(self) -> String {
        let counts = self.stages().map(|(name, count)| format!("{name} {}", thousands(count)));
        format!("{} of {} flights", counts.join(", "), thousands(self.total))
    }
}

/// Draws to stdout.
#[derive(Debug)]
pub(super) struct Screen {
    /// Present if stdout is a terminal.
    drawing: Option<Drawing>,
    last: Option<Duration>,
}

impl Screen {
    pub(super) fn new() -> Self {
        Self { drawing: io::stdout().is_terminal().then(Drawing::default), last: None }
    }

    /// Draws unless the previous update is too recent.
    pub(super) fn show(&mut self, progress: Progress, results: &Results) -> anyhow::Result<()> {
        let interval = if self.drawing.is_some() { DRAW_INTERVAL } else { LINE_INTERVAL };
        if self.last.is_some_and(|last| progress.elapsed < last + interval) {
            return Ok(());
        }
        self.last = Some(progress.elapsed);
        self.write(progress, results)
    }

    /// Draws the final state and restores the cursor.
    pub(super) fn finish(mut self, progress: Progress, results: &Results) -> anyhow::Result<()> {
        self.write(progress, results)
    }

    fn write(&mut self, progress: Progress, results: &Results) -> anyhow::Result<()> {
        match &mut self.drawing {
            Some(drawing) => {
                let rows = ROWS.min(Drawing::height().saturating_sub(OTHER_LINES));
                drawing.draw(&picture(progress, results, rows))
            }
            None => crate::output::write(&line(progress, results)),
        }
    }
}

/// Returns flights per second, rounded down.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    clippy::cast_precision_loss,
    reason = "the rate is only displayed"
)]
pub(super) fn rate(flights: u64, elapsed: Duration) -> u64 {
    (flights as f64 / elapsed.as_secs_f64().max(0.001)) as u64
}

fn line(progress: Progress, results: &Results) -> String {
    let windows = thousands(results.windows().len() as u64);
    format!("{:>5.1} s: {}; {windows} windows\n", progress.elapsed.as_secs_f64(), progress.counts())
}

fn picture(progress: Progress, results: &Results, rows: usize) -> String {
    let Progress { total, elapsed, .. } = progress;
    let mut text = String::new();
    for (name, count) in progress.stages() {
        let rate = thousands(rate(count, elapsed));
        let count = format!("{} of {} flights", thousands(count), thousands(total));
        text += &format!("  {name:<12}{count:<32}{rate:>10} per second\n");
    }
    let windows = thousands(results.windows().len() as u64);
    text += &format!("  {:<12}{windows} in RocksDB, {:.1} s\n\n", "windows", elapsed.as_secs_f64());
    text += &format!(
        "  {:<22}{:<9}{:>10}{:>11}{:>13}\n",
        "HOUR (UTC)", "AIRPORT", "SCHEDULED", "DEPARTED", "MEAN DELAY"
    );
    for (window, departures) in results.windows().iter().rev().take(rows) {
        text += &row(window, departures);
    }
    text
}

fn row(window: &Window, departures: &Departures) -> String {
    let delay = match departures.total_delay.checked_div(departures.departed) {
        Some(minutes) => format!("{minutes} min"),
        None => "-".to_owned(),
    };
    let Departures { scheduled, departed, .. } = departures;
    format!("  {:<22}{:<9}{scheduled:>10}{departed:>11}{delay:>13}\n", window.hour, window.airport)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn results() -> Results {
        let mut results = Results::default();
        for (airport, hour) in
            [("EWR", 1_357_034_400_000_i64), ("JFK", 1_357_034_400_000), ("LGA", 1_357_038_000_000)]
        {
            let key = [airport.as_bytes(), &hour.to_be_bytes()].concat();
            results.add(Some(&key), Some(br#"{"scheduled":3,"departed":2,"delay_minutes":-9}"#)).unwrap();
        }
        results
    }

    const PROGRESS: Progress =
        Progress { total: 27_004, connector: 12_000, topology: 9, view: 6, elapsed: Duration::from_secs(2) };

    #[test]
    fn the_progress_screen_shows_the_newest_hours_first() {
        let expected = "  \
  connector   12,000 of 27,004 flights             6,000 per second
  topology    9 of 27,004 flights                      4 per second
  view        6 of 27,004 flights                      3 per second
  windows     3 in RocksDB, 2.0 s

  HOUR (UTC)            AIRPORT   SCHEDULED   DEPARTED   MEAN DELAY
  2013-01-01T11:00:00Z  LGA               3          2       -4 min
  2013-01-01T10:00:00Z  JFK               3          2       -4 min
";
        assert_eq!(picture(PROGRESS, &results(), 2), expected);
    }

    #[test]
    fn a_status_line_replaces_the_table_without_a_terminal() {
        let expected = "  2.0 s: connector 12,000, topology 9, view 6 of 27,004 flights; 3 windows\n";
        assert_eq!(line(PROGRESS, &results()), expected);
    }

    #[test]
    fn an_hour_without_departures_has_no_mean() {
        let window = Window { hour: "h".to_owned(), airport: "EWR".to_owned() };
        let departures = Departures { scheduled: 1, departed: 0, total_delay: 0 };
        assert!(row(&window, &departures).trim_end().ends_with('-'));
    }
}
