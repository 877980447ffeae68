//! Formats the results as Markdown, and puts those of a standard run into the documentation.

use std::process::Command;

use anyhow::Context;

use crate::bench::Row;
use crate::figures::{Figure, Spread};
use crate::{chart, tuning};

const PAGE: &str = "docs/performance.md";
const CHART: &str = "docs/performance.svg";
/// The lines of [`PAGE`] around its generated part.
const MARKERS: [&str; 2] = ["<!-- make bench: start -->\n", "<!-- make bench: end -->\n"];

/// Formats a value with three significant digits, or as a whole number.
pub(crate) fn number(value: f64) -> String {
    let decimals = [100.0, 10.0, 1.0].iter().take_while(|limit| value.abs() < **limit).count();
    format!("{value:.decimals$}")
}

fn spread(Spread { median, min, max }: Spread) -> String {
    format!("{} ({}-{})", number(median), number(min), number(max))
}

fn cell(figure: &Figure) -> String {
    let compared = figure
        .peer
        .zip(figure.advantage())
        .map(|(peer, advantage)| format!(" / {} = **{}x**", spread(peer), number(advantage)));
    spread(figure.tidemill) + &compared.unwrap_or_default()
}

/// Formats a row for the progress output.
pub(crate) fn line(row: &Row) -> String {
    let figures: Vec<String> =
        row.figures.iter().map(|figure| format!("{} {}", cell(figure), figure.metric.name)).collect();
    format!("{}: {}", row.name, figures.join("; "))
}

/// Formats rows that have the same peer and metrics.
fn table(rows: &[Row]) -> String {
    let line = |first: &str, cells: Vec<String>| format!("| {first} | {} |\n", cells.join(" | "));
    let metrics = &rows[0].figures;
    let peer = rows[0].peer.map_or_else(String::new, |peer| format!(" / {peer}"));
    let head = line(
        &format!("Tidemill{peer}"),
        metrics.iter().map(|figure| figure.metric.name.to_owned()).collect(),
    );
    let body: String =
        rows.iter().map(|row| line(&row.name, row.figures.iter().map(cell).collect())).collect();
    let summary = |column: usize| {
        let logarithms: Option<Vec<f64>> =
            rows.iter().map(|row| row.figures[column].advantage().map(f64::ln)).collect();
        logarithms.map_or_else(String::new, |all| {
            format!("**{}x**", number((all.iter().sum::<f64>() / all.len() as f64).exp()))
        })
    };
    let has_mean = rows.len() > 2 && rows[0].peer.is_some();
    let mean = has_mean.then(|| line("geometric mean", (0..metrics.len()).map(summary).collect()));
    format!("{head}|{}\n{body}{}\n", "---|".repeat(metrics.len() + 1), mean.unwrap_or_default())
}

fn losses(rows: &[Row]) -> String {
    let of_row = |row: &Row| -> Vec<String> {
        let lost = row
            .figures
            .iter()
            .filter_map(|figure| Some((figure, figure.advantage().filter(|advantage| *advantage < 1.0)?)));
        lost.map(|(figure, advantage)| {
            format!("* {}, {}: {}x\n", row.name, figure.metric.name, number(advantage))
        })
        .collect()
    };
    let lost: String = rows.iter().flat_map(of_row).collect();
    if lost.is_empty() { "None.\n".to_owned() } else { lost }
}

fn settings() -> String {
    let line = |(system, jvm, settings): (&str, Option<&tuning::Jvm>, tuning::Tuning)| {
        let jvm = jvm.map(|jvm| format!("`{} {}`", jvm.heap(), jvm.collector));
        let all: Vec<String> =
            jvm.into_iter().chain(settings.iter().map(|setting| format!("`{setting}`"))).collect();
        format!("| {system} | {} |\n", all.join(", "))
    };
    format!("| System | Settings |\n|---|---|\n{}", tuning::ALL.map(line).concat())
}

/// Describes the commit and the machine.
fn machine() -> String {
    let commit = Command::new("git").args(["describe", "--always", "--dirty"]).output();
    let commit = commit.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let processors = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = processors.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    format!(
        "Commit {}, on {cores} cores ({})",
        commit.unwrap_or_default(),
        model.unwrap_or_default().1.trim()
    )
}

/// Formats all results of a run.
pub(crate) fn text(rows: &[Row], runs: usize, minutes: u64) -> String {
    let shape = |row: &Row| {
        (
            row.name.split('/').next().map(str::to_owned),
            row.peer,
            row.figures.iter().map(|figure| figure.metric).collect::<Vec<_>>(),
        )
    };
    let tables: String = rows.chunk_by(|one, next| shape(one) == shape(next)).map(table).collect();
    let machine = machine();
    let losses = losses(rows);
    let settings = settings();
    format!(
        "{machine}, in {minutes} minutes. A cell has the median and the range of {runs} runs. A ratio above 1 favours Tidemill.\n\n\
         {tables}### Figures in which Tidemill loses\n\n{losses}\n### Settings\n\n{settings}"
    )
}

/// Replaces the figures and the chart in the documentation.
pub(crate) fn publish(rows: &[Row], text: &str) -> anyhow::Result<()> {
    let page = std::fs::read_to_string(PAGE).context(PAGE)?;
    let [start, end] = MARKERS;
    let parts = page.split_once(start).zip(page.split_once(end));
    let ((before, _), (_, after)) = parts.with_context(|| format!("{PAGE} lacks the lines {MARKERS:?}"))?;
    let image = "![The first ratio of each row](performance.svg)";
    std::fs::write(PAGE, format!("{before}{start}{image}\n\n{text}{end}{after}")).context(PAGE)?;
    std::fs::write(CHART, chart::svg(rows)).context(CHART)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::SECONDS;

    #[test]
    fn a_table_has_the_geometric_mean_and_a_loss_is_listed() {
        let row = |(name, seconds): (&str, f64)| Row {
            name: name.to_owned(),
            peer: Some("Kafka"),
            figures: Figure::all(&[vec![vec![(SECONDS, seconds)]], vec![vec![(SECONDS, 8.0)]]]),
        };
        let text = text(&[("g/a", 16.0), ("g/b", 2.0), ("g/c", 2.0)].map(row), 1, 0);
        assert!(text.contains("| g/a | 16.0 (16.0-16.0) / 8.00 (8.00-8.00) = **0.500x** |\n"), "{text}");
        assert!(text.contains("| geometric mean | **2.00x** |\n"), "{text}");
        assert!(text.contains("loses\n\n* g/a, s: 0.500x\n\n"), "{text}");
    }
}
