//! Reads a documentation page and splits it into the steps that a reader would follow.

use std::path::Path;

/// Marks the point in a page at which the reader stops the servers.
const STOP_MARKER: &str = "<!-- test: stop the servers -->";

/// One action of a page.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// An `sh` block.
    Shell(Example),
    /// An `sql` block.
    Sql(Example),
    /// The stop marker.
    StopServers,
}

/// The code of a block, and its expected stdout if a `text` block follows directly.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Example {
    pub(super) code: String,
    pub(super) output: Option<String>,
}

/// Reads a file by its path in the repository.
pub(super) fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)).unwrap()
}

/// Returns the steps of a page in order. Blocks in other languages are skipped.
pub(super) fn steps(text: &str) -> Vec<Step> {
    // Prose and code blocks alternate, starting with prose.
    let parts: Vec<&str> = text.split("```").collect();
    let mut steps = Vec::new();
    for (index, part) in parts.iter().enumerate() {
        if index.is_multiple_of(2) {
            if part.contains(STOP_MARKER) {
                steps.push(Step::StopServers);
            }
            continue;
        }
        let (language, code) = part.split_once('\n').unwrap();
        let output = match &parts[index + 1..] {
            [prose, next, ..] if prose.trim().is_empty() => next.strip_prefix("text\n").map(str::to_owned),
            _ => None,
        };
        let example = Example { code: code.to_owned(), output };
        match language {
            "sh" => steps.push(Step::Shell(example)),
            "sql" => steps.push(Step::Sql(example)),
            _ => {}
        }
    }
    steps
}

#[test]
fn only_a_directly_following_text_block_is_expected_output() {
    let text = format!(
        "```sh\nls\n```\n\n```text\na\n```\n{STOP_MARKER}\n```sql\nSHOW TOPICS;\n```\nProse.\n```text\nb\n```\n"
    );
    let shell = Example { code: "ls\n".to_owned(), output: Some("a\n".to_owned()) };
    let sql = Example { code: "SHOW TOPICS;\n".to_owned(), output: None };
    assert_eq!(steps(&text), [Step::Shell(shell), Step::StopServers, Step::Sql(sql)]);
}
