//! `LIKE`, `SIMILAR TO`, and Postgres's regular expressions (section 9.7 of its manual), which are translated to Rust's.
//!
//! Both kinds of regular expression find the leftmost match. Rust's then prefers the first alternative, whereas Postgres's
//! prefers the longest match, or the shortest if its first quantifier is not greedy. A second search finds that end, and `tree`
//! assigns the groups. `syntax` translates the expression.

mod like;
mod syntax;
mod tree;

use std::ops::Range;

use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::{Anchored, Input, MatchKind};

pub(crate) use self::like::{is_like, similar_expression};
use self::syntax::{Token, literal};
use self::tree::{Division, Part, Preference};

const MAX_COMPILED_BYTES: usize = 2 << 20;
/// The limit on the groups and quantifiers of an expression with groups. Each of them can need a compiled expression of its own.
const MAX_PARTS: usize = 200;

/// The span of a match, followed by those of its groups.
pub(crate) type Groups = Vec<Option<Range<usize>>>;

/// Finds the end of a match whose start is known.
enum EndFinder {
    Longest(Regex),
    Shortest(PikeVM),
}

pub(crate) struct Pattern {
    source: String,
    flags: String,
    first: Regex,
    end: EndFinder,
    /// The options, in Rust's syntax.
    modes: String,
    tree: Part,
    group_count: usize,
}

fn compiled(text: &str, kind: MatchKind) -> Option<Regex> {
    let config = Regex::config().match_kind(kind).nfa_size_limit(Some(MAX_COMPILED_BYTES));
    Regex::builder().configure(config).build(text).ok()
}

impl Pattern {
    pub(crate) fn compile(source: &str, flags: &str) -> Result<Self, String> {
        let embedded = source.strip_prefix("(?").and_then(|rest| rest.split_once(')'));
        let embedded = embedded.filter(|(options, _)| {
            !options.is_empty() && options.bytes().all(|letter| letter.is_ascii_lowercase())
        });
        let (options, body) = embedded.unwrap_or(("", source));
        let all_flags = [flags, options].concat();
        if let Some(flag) = all_flags.chars().find(|flag| !"cgimnpqstw".contains(*flag)) {
            return Err(format!("the option \"{flag}\" is not supported"));
        }
        let last_of = |group: &str| all_flags.chars().rfind(|flag| group.contains(*flag));
        let excludes_newline = matches!(last_of("mnpsw"), Some('m' | 'n' | 'p'));
        let tokens = match last_of("q") {
            Some(_) => body.chars().map(|symbol| Token::Atom(literal(symbol))).collect(),
            None => syntax::tokens(body, excludes_newline)?,
        };
        let body: String = tokens.iter().map(Token::text).collect();
        let modes = [
            ("i", last_of("ci") == Some('i')),
            ("s", !excludes_newline),
            ("m", matches!(last_of("mnpsw"), Some('m' | 'n' | 'w'))),
        ];
        let modes: String = modes.iter().filter(|(_, is_set)| *is_set).map(|(mode, _)| *mode).collect();
        let translated = format!("(?u{modes}:{body})");
        let invalid = || format!("\"{source}\" is malformed or too large");
        let first = compiled(&translated, MatchKind::LeftmostFirst).ok_or_else(invalid)?;
        let has_groups = tokens.iter().any(|token| matches!(token, Token::Open { captures: true }));
        let parts = tokens.iter().filter(|token| matches!(token, Token::Open { .. } | Token::Quantifier(_)));
        if has_groups && parts.count() > MAX_PARTS {
            return Err(format!(
                "an expression with groups can have {MAX_PARTS} parentheses and quantifiers"
            ));
        }
        let (tree, group_count) = Part::parse(&tokens);
        let end = if tree.preference == Some(Preference::Shortest) {
            EndFinder::Shortest(PikeVM::new(&translated).map_err(|_| invalid())?)
        } else {
            EndFinder::Longest(compiled(&translated, MatchKind::All).ok_or_else(invalid)?)
        };
        Ok(Self { source: source.to_owned(), flags: flags.to_owned(), first, end, modes, tree, group_count })
    }

    pub(crate) fn is_of(&self, source: &str, flags: &str) -> bool {
        self.source == source && self.flags == flags
    }

    pub(crate) fn is_match(&self, text: &str) -> bool {
        self.first.is_match(text)
    }

    fn find_at(&self, text: &str, start: usize) -> Option<Groups> {
        let found = self.first.search(&Input::new(text).range(start..))?;
        let rest = Input::new(text).range(found.start()..).anchored(Anchored::Yes);
        let end = match &self.end {
            EndFinder::Longest(regex) => regex.search_half(&rest)?.offset(),
            EndFinder::Shortest(machine) => {
                machine.find(&mut machine.create_cache(), rest.earliest(true))?.end()
            }
        };
        let mut division = Division { text, modes: &self.modes, groups: vec![None; self.group_count + 1] };
        division.groups[0] = Some(found.start()..end);
        division.assign(&self.tree, found.start()..end)?;
        Some(division.groups)
    }

    /// Returns the matches from a byte offset on. The search after an empty match starts one character later.
    pub(crate) fn matches<'a>(&'a self, text: &'a str, start: usize) -> impl Iterator<Item = Groups> + 'a {
        let mut next = Some(start);
        std::iter::from_fn(move || {
            let groups = self.find_at(text, next?)?;
            let span = groups[0].clone()?;
            next = if span.is_empty() {
                text[span.end..].chars().next().map(|skipped| span.end + skipped.len_utf8())
            } else {
                Some(span.end)
            };
            Some(groups)
        })
    }
}
