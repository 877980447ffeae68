//! The interactive prompt, with multi-line statements, completion and a persistent history.

use std::borrow::Cow;
use std::ops::ControlFlow;
use std::path::Path;

use anyhow::Context;
use reedline::{
    ColumnarMenu, Emacs, FileBackedHistory, KeyCode, KeyModifiers, MenuBuilder, Prompt, PromptEditMode,
    PromptHistorySearch, Reedline, ReedlineEvent, ReedlineMenu, Signal, SimpleMatchHighlighter,
    ValidationResult, Validator, default_emacs_keybindings,
};

use super::script;
use super::shell::Shell;
use crate::output;

/// Maximum number of history entries.
const HISTORY: usize = 10_000;
const MENU: &str = "completion";

/// A prompt with the given text before `>`.
struct SqlPrompt(&'static str);

impl Prompt for SqlPrompt {
    fn render_prompt_left(&self) -> Cow<'_, str> {
        self.0.into()
    }

    fn render_prompt_right(&self) -> Cow<'_, str> {
        "".into()
    }

    fn render_prompt_indicator(&self, _mode: PromptEditMode) -> Cow<'_, str> {
        "> ".into()
    }

    fn render_prompt_multiline_indicator(&self) -> Cow<'_, str> {
        "  -> ".into()
    }

    fn render_prompt_history_search_indicator(&self, search: PromptHistorySearch) -> Cow<'_, str> {
        format!(" (search: {}) ", search.term).into()
    }
}

/// Continues the input on another line until the statement's semicolon is typed.
struct WholeStatements;

impl Validator for WholeStatements {
    fn validate(&self, text: &str) -> ValidationResult {
        let (_, rest) = script::split(text);
        if rest.is_empty() { ValidationResult::Complete } else { ValidationResult::Incomplete }
    }
}

/// Reads and executes input until the user exits.
pub(super) fn run_shell(shell: &mut Shell, history: &Path) -> anyhow::Result<()> {
    let mut editor = editor(shell, history)?;
    shell.confirm_by(confirm);
    loop {
        match editor.read_line(&SqlPrompt("sql"))? {
            Signal::Success(text) if text.trim_end_matches(';').trim().eq_ignore_ascii_case("history") => {
                editor.print_history()?;
            }
            Signal::Success(text) => {
                // Save now, because the process may be killed.
                editor.sync_history()?;
                match shell.run(&text) {
                    Ok(ControlFlow::Continue(())) => {}
                    Ok(ControlFlow::Break(())) => return Ok(()),
                    Err(error) => output::print_error(&error),
                }
                // The signal cancelled the statement; the shell continues.
                shell.interrupt().clear();
            }
            Signal::CtrlC(_) => {}
            // Ctrl-D or a signal.
            _ => return Ok(()),
        }
    }
}

/// Asks the user to confirm a statement. Only `y` and `yes` confirm.
fn confirm() -> anyhow::Result<bool> {
    let answer = Reedline::create().read_line(&SqlPrompt("execute the statement? (y/n)"))?;
    Ok(matches!(answer, Signal::Success(text) if ["y", "yes"].contains(&text.trim().to_lowercase().as_str())))
}

fn editor(shell: &Shell, history: &Path) -> anyhow::Result<Reedline> {
    let history = FileBackedHistory::with_file(HISTORY, history.to_owned())
        .with_context(|| format!("cannot open the history file {}", history.display()))?;
    let mut keys = default_emacs_keybindings();
    let complete =
        ReedlineEvent::UntilFound(vec![ReedlineEvent::Menu(MENU.to_owned()), ReedlineEvent::MenuNext]);
    keys.add_binding(KeyModifiers::NONE, KeyCode::Tab, complete);
    let menu = ColumnarMenu::default().with_name(MENU);
    Ok(Reedline::create()
        .with_history(Box::new(history))
        .with_validator(Box::new(WholeStatements))
        .with_completer(Box::new(shell.names()))
        .with_quick_completions(true)
        .with_partial_completions(true)
        .with_menu(ReedlineMenu::EngineCompleter(Box::new(menu)))
        .with_edit_mode(Box::new(Emacs::new(keys)))
        .with_highlighter(Box::<SimpleMatchHighlighter>::default())
        .with_ansi_colors(std::env::var_os("NO_COLOR").is_none())
        .with_break_signal(shell.interrupt().flag())
        .use_bracketed_paste(true))
}
