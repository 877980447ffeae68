//! `LIKE`, `SIMILAR TO`, and Postgres's regular expressions (section 9.7 of its manual), which are translated to Rust's.
//!
//! Both kinds of regular expression find the leftmost match. Rust's then prefers the first alternative, whereas Postgres's
//! prefers the longest match, or the shortest if its first quantifier is not greedy. A second search finds that end.

use std::ops::Range;

use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::{Anchored, Input, MatchKind};

use crate::functions::text::lower_case;

const MAX_COMPILED_BYTES: usize = 2 << 20;

/// The classes of the locale `C.UTF-8`, as members of a bracket expression. The digits of other scripts are letters there,
/// and a space that prevents a line break is punctuation.
const ALPHA: &str = r"\p{Alphabetic}[\p{Nd}--0-9]";
const ALNUM: &str = r"\p{Alphabetic}\p{Nd}";
const SPACE: &str = r"[\s--[\x85\xA0\x{2007}\x{202F}]]";
const PRINT: &str = r"[^\p{Cc}\p{Cn}\p{Zl}\p{Zp}]";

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
    /// Matches only up to the end of the text.
    whole: Regex,
}

type Symbols<'a> = std::iter::Peekable<std::str::Chars<'a>>;

fn literal(symbol: char) -> String {
    format!("\\x{{{:X}}}", u32::from(symbol))
}

/// Translates the escape whose backslash has been read.
fn escape(symbols: &mut Symbols<'_>, is_in_brackets: bool) -> Result<String, String> {
    let symbol = symbols.next().ok_or("it ends with a backslash")?;
    let translated = match symbol {
        'd' => "[0-9]",
        'D' => "[^0-9]",
        's' => SPACE,
        'S' => return Ok(format!("[^{SPACE}]")),
        'w' => return Ok(format!("[{ALNUM}_]")),
        'W' => return Ok(format!("[^{ALNUM}_]")),
        'n' | 'r' | 't' | 'f' | 'v' | 'a' => return Ok(format!("\\{symbol}")),
        'b' => "\\x08",
        'B' => "\\\\",
        'e' => "\\x1B",
        'u' | 'x' => {
            let digits: String = std::iter::from_fn(|| symbols.next_if(char::is_ascii_hexdigit))
                .take(if symbol == 'u' { 4 } else { 8 })
                .collect();
            return Ok(format!("\\x{{{digits}}}"));
        }
        '1'..='9' => return Err("back references are not supported".to_owned()),
        _ if !symbol.is_alphanumeric() => return Ok(literal(symbol)),
        'A' if !is_in_brackets => "\\A",
        'Z' if !is_in_brackets => "\\z",
        'm' if !is_in_brackets => "\\b{start}",
        'M' if !is_in_brackets => "\\b{end}",
        'y' if !is_in_brackets => "\\b",
        'Y' if !is_in_brackets => "\\B",
        _ => return Err(format!("the escape \\{symbol} is not supported")),
    };
    Ok(translated.to_owned())
}

/// Translates the bracket expression whose `[` has been read.
fn brackets(symbols: &mut Symbols<'_>, excludes_newline: bool) -> Result<String, String> {
    let is_negated = symbols.next_if_eq(&'^').is_some();
    let mut members = String::new();
    loop {
        members += &match symbols.next().ok_or("brackets [] not balanced")? {
            ']' if !members.is_empty() => break,
            '\\' => escape(symbols, true)?,
            '-' if !members.is_empty() && !members.ends_with('-') && symbols.peek() != Some(&']') => {
                "-".to_owned()
            }
            '[' if symbols.peek().is_some_and(|next| ":.=".contains(*next)) => {
                match symbols.by_ref().take_while(|symbol| *symbol != ']').collect::<String>().as_str() {
                    ":alpha:" => ALPHA.to_owned(),
                    ":alnum:" => ALNUM.to_owned(),
                    ":upper:" => "\\p{Uppercase}".to_owned(),
                    ":lower:" => "\\p{Lowercase}".to_owned(),
                    ":word:" => format!("{ALNUM}_"),
                    ":space:" => SPACE.to_owned(),
                    ":print:" => PRINT.to_owned(),
                    ":graph:" => format!("[{PRINT}--{SPACE}]"),
                    ":punct:" => format!("[{PRINT}--[{SPACE}{ALNUM}]]"),
                    ":cntrl:" => "\\p{Cc}".to_owned(),
                    class @ (":digit:" | ":xdigit:" | ":blank:" | ":ascii:") => format!("[{class}]"),
                    class => return Err(format!("[{class}] is not supported")),
                }
            }
            symbol => literal(symbol),
        };
    }
    let newline = if is_negated && excludes_newline { "\\n" } else { "" };
    Ok(format!("[{}{members}{newline}]", if is_negated { "^" } else { "" }))
}

/// Returns the pattern in Rust's syntax, and whether it prefers the shortest match.
fn translate(source: &str, excludes_newline: bool) -> Result<(String, bool), String> {
    let mut symbols = source.chars().peekable();
    let mut translated = String::new();
    let mut prefers_shortest = None;
    let mut depth = 0;
    while let Some(symbol) = symbols.next() {
        match symbol {
            '\\' => translated += &escape(&mut symbols, false)?,
            '[' => translated += &brackets(&mut symbols, excludes_newline)?,
            '(' => {
                depth += 1;
                translated += match symbols.next_if_eq(&'?').map(|_| symbols.next()) {
                    None => "(",
                    Some(Some(':')) => "(?:",
                    Some(_) => {
                        return Err(
                            "lookahead, lookbehind and options within a pattern are not supported".to_owned()
                        );
                    }
                };
            }
            '*' | '+' | '?' | '{' if symbol != '{' || symbols.peek().is_some_and(char::is_ascii_digit) => {
                let bounds: String = symbols
                    .by_ref()
                    .take(if symbol == '{' { 8 } else { 0 })
                    .take_while(|next| *next != '}')
                    .collect();
                let is_lazy = symbols.next_if_eq(&'?').is_some();
                if symbols.peek().is_some_and(|next| "*+?".contains(*next)) {
                    return Err("quantifier operand invalid".to_owned());
                }
                if symbol != '{' || bounds.contains(',') {
                    prefers_shortest.get_or_insert(is_lazy);
                }
                translated += &format!(
                    "{symbol}{bounds}{}{}",
                    if symbol == '{' { "}" } else { "" },
                    if is_lazy { "?" } else { "" }
                );
            }
            '|' => {
                if depth == 0 || prefers_shortest.is_none() {
                    prefers_shortest = Some(false);
                }
                translated.push(symbol);
            }
            ')' => {
                depth -= 1;
                translated.push(symbol);
            }
            '.' | '^' | '$' => translated.push(symbol),
            _ => translated += &literal(symbol),
        }
    }
    if depth == 0 {
        Ok((translated, prefers_shortest == Some(true)))
    } else {
        Err("parentheses () not balanced".to_owned())
    }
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
        let (body, prefers_shortest) = match last_of("q") {
            Some(_) => (body.chars().map(literal).collect(), false),
            None => translate(body, excludes_newline)?,
        };
        let modes = [
            ("i", last_of("ci") == Some('i')),
            ("s", !excludes_newline),
            ("m", matches!(last_of("mnpsw"), Some('m' | 'n' | 'w'))),
        ];
        let modes: String = modes.iter().filter(|(_, is_set)| *is_set).map(|(mode, _)| *mode).collect();
        let translated = format!("(?u{modes}:{body})");
        let invalid = || format!("\"{source}\" is malformed or too large");
        let build = |text: &str, kind| {
            let config = Regex::config().match_kind(kind).nfa_size_limit(Some(MAX_COMPILED_BYTES));
            Regex::builder().configure(config).build(text).map_err(|_| invalid())
        };
        let first = build(&translated, MatchKind::LeftmostFirst)?;
        let end = if prefers_shortest {
            EndFinder::Shortest(PikeVM::new(&translated).map_err(|_| invalid())?)
        } else {
            EndFinder::Longest(build(&translated, MatchKind::All)?)
        };
        let whole = build(&format!("{translated}\\z"), MatchKind::LeftmostFirst)?;
        Ok(Self { source: source.to_owned(), flags: flags.to_owned(), first, end, whole })
    }

    pub(crate) fn is_of(&self, source: &str, flags: &str) -> bool {
        self.source == source && self.flags == flags
    }

    pub(crate) fn is_match(&self, text: &str) -> bool {
        self.first.is_match(text)
    }

    fn find_at(&self, text: &str, start: usize) -> Option<Groups> {
        let mut captures = self.first.create_captures();
        self.first.search_captures(&Input::new(text).range(start..), &mut captures);
        let found = captures.get_match()?;
        let rest = Input::new(text).range(found.start()..).anchored(Anchored::Yes);
        let end = match &self.end {
            EndFinder::Longest(regex) => regex.search_half(&rest)?.offset(),
            EndFinder::Shortest(machine) => {
                machine.find(&mut machine.create_cache(), rest.earliest(true))?.end()
            }
        };
        if end != found.end() {
            captures = self.whole.create_captures();
            self.whole.search_captures(
                &Input::new(&text[..end]).range(found.start()..).anchored(Anchored::Yes),
                &mut captures,
            );
        }
        let groups = captures.iter().skip(1).map(|span| span.map(|span| span.range()));
        Some([Some(found.start()..end)].into_iter().chain(groups).collect())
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

/// Translates a pattern of `SIMILAR TO` to a regular expression.
pub(crate) fn similar_expression(pattern: &str, escape: Option<char>) -> String {
    let mut expression = String::from("^(?:");
    let mut is_in_brackets = false;
    let mut symbols = pattern.chars();
    while let Some(symbol) = symbols.next() {
        match symbol {
            _ if Some(symbol) == escape => expression.extend(symbols.next().map(|next| format!("\\{next}"))),
            '\\' => expression += "\\\\",
            _ if is_in_brackets || symbol == '[' => {
                is_in_brackets = symbol != ']';
                expression.push(symbol);
            }
            '%' => expression += ".*",
            '_' => expression.push('.'),
            '(' => expression += "(?:",
            '.' | '^' | '$' => expression.extend(['\\', symbol]),
            _ => expression.push(symbol),
        }
    }
    expression + ")$"
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LikePart {
    AnySequence,
    AnyCharacter,
    Character(char),
}

/// Matches a pattern of `LIKE`. Returns `None` if it ends with the escape character.
///
/// After a mismatch, only the last `%` needs to take one more character.
pub(crate) fn is_like(text: &str, pattern: &str, escape: Option<char>, ignores_case: bool) -> Option<bool> {
    let folded = |symbol| if ignores_case { lower_case(symbol) } else { symbol };
    let mut symbols = pattern.chars();
    let mut parts = Vec::new();
    while let Some(symbol) = symbols.next() {
        parts.push(match symbol {
            _ if Some(symbol) == escape => LikePart::Character(folded(symbols.next()?)),
            '%' => LikePart::AnySequence,
            '_' => LikePart::AnyCharacter,
            _ => LikePart::Character(folded(symbol)),
        });
    }
    let mut rest = &parts[..];
    let mut unread = text.chars();
    let mut retry = None;
    loop {
        if let [LikePart::AnySequence, after @ ..] = rest {
            rest = after;
            retry = Some((rest, unread.clone()));
            continue;
        }
        match (rest.split_first(), unread.next(), &mut retry) {
            (None, None, _) => return Some(true),
            (Some((part, after)), Some(symbol), _)
                if [LikePart::AnyCharacter, LikePart::Character(folded(symbol))].contains(part) =>
            {
                rest = after
            }
            (_, Some(_), Some((after_sequence, skipped))) => {
                skipped.next();
                rest = after_sequence;
                unread = skipped.clone();
            }
            _ => return Some(false),
        }
    }
}
