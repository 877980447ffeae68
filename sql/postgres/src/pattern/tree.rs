//! Assigns the text of a match to the groups of a regular expression, as Postgres does.
//!
//! Each part of an expression *prefers* the longest or the shortest text: that of its first quantifier, or the longest if it has
//! alternatives. The text of the whole match is divided from the top down. In a sequence, the earlier part gets the text that it
//! prefers, as long as the rest still matches. Of alternatives, the first one that matches gets the text. A repeated group
//! reports its last repetition. Neighbouring atoms without groups, and without conflicting preferences, count as one part.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::OnceLock;

use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::{Anchored, Input, MatchKind};

use super::syntax::{Quantifier, Token};
use super::{Groups, compiled};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Preference {
    Longest,
    Shortest,
}

/// A part of an expression.
#[derive(Default)]
pub(super) struct Part {
    /// In Rust's syntax, without options.
    text: String,
    pub(super) preference: Option<Preference>,
    /// Whether its own parts have both preferences.
    is_mixed: bool,
    /// `None` if it has no groups.
    shape: Option<Box<Shape>>,
    /// Finds the longest match. It is compiled at its first use.
    regex: OnceLock<Option<Regex>>,
    /// Finds the shortest match, likewise.
    machine: OnceLock<Option<PikeVM>>,
}

enum Shape {
    /// The number of the group, and its content.
    Group(usize, Part),
    Pair(Part, Part),
    Alternatives(Vec<Part>),
    /// From no repetitions up to a maximum.
    Repetition(Part, Option<usize>),
}

impl Part {
    fn plain(text: String) -> Self {
        Self { text, ..Self::default() }
    }

    fn conflicts_with(&self, other: Option<Preference>) -> bool {
        self.preference.zip(other).is_some_and(|(one, other)| one != other)
    }

    fn followed_by(self, next: Self) -> Self {
        let preference = self.preference.or(next.preference);
        let is_mixed = self.is_mixed || next.is_mixed || self.conflicts_with(next.preference);
        if self.shape.is_none() && next.shape.is_none() {
            return Self { preference, is_mixed, ..Self::plain(self.text + &next.text) };
        }
        let pair = Self::plain(format!("{}{}", self.text, next.text));
        Self { preference, is_mixed, shape: Some(Box::new(Shape::Pair(self, next))), ..pair }
    }

    fn one_of(mut alternatives: Vec<Self>) -> Self {
        if alternatives.len() == 1 {
            return alternatives.remove(0);
        }
        let texts: Vec<&str> = alternatives.iter().map(|part| part.text.as_str()).collect();
        let mut any = Self::plain(texts.join("|"));
        any.preference = Some(Preference::Longest);
        any.is_mixed = alternatives.iter().any(|part| part.is_mixed || part.conflicts_with(any.preference));
        let has_groups = alternatives.iter().any(|part| part.shape.is_some());
        any.shape = has_groups.then(|| Box::new(Shape::Alternatives(alternatives)));
        any
    }

    /// `group` is its number, unless it does not capture.
    fn parenthesized(self, group: Option<usize>) -> Self {
        let text = format!("(?:{})", self.text);
        let Some(number) = group else { return Self { text, ..self } };
        let outer = Self { preference: self.preference, is_mixed: self.is_mixed, ..Self::plain(text) };
        Self { shape: Some(Box::new(Shape::Group(number, self))), ..outer }
    }

    fn repeated(self, quantifier: &Quantifier) -> Self {
        let &Quantifier { min, max, preference } = quantifier;
        if max == Some(0) {
            return Self::default();
        }
        let has_conflict = self.conflicts_with(preference);
        if max == Some(1) && min == 1 && !has_conflict {
            return Self { preference: preference.or(self.preference), ..self };
        }
        let mut all = Self::plain(format!("{}{}", self.text, quantifier.text()));
        all.preference = preference.or(self.preference);
        all.is_mixed = self.is_mixed || has_conflict;
        if self.shape.is_none() {
            return all;
        }
        let shape = match min.checked_sub(1) {
            // Only the last repetition has groups, so the earlier ones are one part.
            Some(min) => {
                let earlier = Quantifier { min, max: max.map(|max| max - 1), preference };
                let earlier = Self::plain(format!("{}{}", self.text, earlier.text()));
                Shape::Pair(Self { preference: all.preference, ..earlier }, self)
            }
            None => Shape::Repetition(self, max),
        };
        Self { shape: Some(Box::new(shape)), ..all }
    }

    /// Parses an expression that Rust's parser has accepted, and returns it with the number of its groups.
    pub(super) fn parse(tokens: &[Token]) -> (Self, usize) {
        let mut parser = TreeParser { tokens, groups: 0 };
        (parser.expression(), parser.groups)
    }
}

struct TreeParser<'a> {
    tokens: &'a [Token],
    groups: usize,
}

impl TreeParser<'_> {
    fn expression(&mut self) -> Part {
        let mut alternatives = vec![self.branch()];
        while matches!(self.tokens.split_off_first(), Some(Token::Bar)) {
            alternatives.push(self.branch());
        }
        Part::one_of(alternatives)
    }

    /// Parses up to the next bar or closing parenthesis.
    fn branch(&mut self) -> Part {
        let mut parts = Vec::new();
        let mut plain = Part::default();
        while let Some(atom) = self.quantified_atom() {
            if atom.shape.is_some() || atom.is_mixed || plain.conflicts_with(atom.preference) {
                parts.extend([std::mem::take(&mut plain), atom]);
            } else {
                plain = plain.followed_by(atom);
            }
        }
        parts
            .into_iter()
            .rfold(plain, |rest, part| if part.text.is_empty() { rest } else { part.followed_by(rest) })
    }

    fn quantified_atom(&mut self) -> Option<Part> {
        let (first, rest) =
            self.tokens.split_first().filter(|(first, _)| !matches!(first, Token::Bar | Token::Close))?;
        self.tokens = rest;
        let mut atom = match first {
            Token::Open { captures } => {
                self.groups += usize::from(*captures);
                let group = captures.then_some(self.groups);
                self.expression().parenthesized(group)
            }
            other => Part::plain(other.text()),
        };
        if let [Token::Quantifier(quantifier), rest @ ..] = self.tokens {
            self.tokens = rest;
            atom = atom.repeated(quantifier);
        }
        Some(atom)
    }
}

/// The division of one match.
pub(super) struct Division<'a> {
    pub(super) text: &'a str,
    /// The options of the expression, in Rust's syntax.
    pub(super) modes: &'a str,
    pub(super) groups: Groups,
}

impl Division<'_> {
    fn expression(&self, part: &Part) -> String {
        format!("(?u{}:{})", self.modes, part.text)
    }

    fn input(&self, span: Range<usize>) -> Input<'_> {
        Input::new(self.text).range(span).anchored(Anchored::Yes)
    }

    /// Returns the end of the longest match of a part that starts at the start of a span, and lies within it.
    fn longest(&self, part: &Part, span: Range<usize>) -> Option<usize> {
        let regex = part.regex.get_or_init(|| compiled(&self.expression(part), MatchKind::All));
        Some(regex.as_ref()?.search_half(&self.input(span))?.offset())
    }

    /// Returns the end of the shortest such match, without reading further.
    fn shortest(&self, part: &Part, span: Range<usize>) -> Option<usize> {
        let machine = part.machine.get_or_init(|| PikeVM::new(&self.expression(part)).ok()).as_ref()?;
        Some(machine.find(&mut machine.create_cache(), self.input(span).earliest(true))?.end())
    }

    fn matches(&self, part: &Part, span: Range<usize>) -> bool {
        self.longest(part, span.clone()) == Some(span.end)
    }

    /// Returns the positions at which a match of a part may end, in the order of its preference. The first one is usually right.
    fn candidate_ends<'a>(
        &'a self,
        part: &'a Part,
        span: Range<usize>,
    ) -> Box<dyn Iterator<Item = usize> + 'a> {
        let is_boundary = |end: &usize| self.text.is_char_boundary(*end);
        if part.preference != Some(Preference::Shortest) {
            let ends = self.longest(part, span.clone()).into_iter().flat_map(move |last| span.start..=last);
            return Box::new(ends.rev().filter(is_boundary));
        }
        let first = self.shortest(part, span.clone());
        let last = std::iter::once_with(move || self.longest(part, span));
        let later = last.filter_map(move |last| Some(first? + 1..=last?)).flatten();
        Box::new(first.into_iter().chain(later).filter(is_boundary))
    }

    /// Sets the groups of a part that matches a span. Returns `None` if the expression of a part cannot be compiled.
    pub(super) fn assign(&mut self, part: &Part, span: Range<usize>) -> Option<()> {
        match part.shape.as_deref() {
            None => Some(()),
            Some(Shape::Group(number, content)) => {
                self.groups[*number] = Some(span.clone());
                self.assign(content, span)
            }
            Some(Shape::Pair(first, rest)) => {
                let divides = |middle: &usize| {
                    self.matches(rest, *middle..span.end) && self.matches(first, span.start..*middle)
                };
                let middle = self.candidate_ends(first, span.clone()).find(divides)?;
                self.assign(first, span.start..middle)?;
                self.assign(rest, middle..span.end)
            }
            Some(Shape::Alternatives(alternatives)) => {
                self.assign(alternatives.iter().find(|part| self.matches(part, span.clone()))?, span)
            }
            Some(Shape::Repetition(item, _)) if span.is_empty() => {
                let is_repeated =
                    item.preference != Some(Preference::Shortest) && self.matches(item, span.clone());
                if is_repeated { self.assign(item, span) } else { Some(()) }
            }
            Some(Shape::Repetition(item, max)) => {
                self.assign(item, self.last_repetition(item, span.clone(), *max)?..span.end)
            }
        }
    }

    /// Divides a span into repetitions that are not empty, and returns the start of the last one. Each takes the text that it
    /// prefers, unless the rest cannot be divided then.
    fn last_repetition(&self, item: &Part, span: Range<usize>, max: Option<usize>) -> Option<usize> {
        let mut repetitions = vec![(span.start, self.candidate_ends(item, span.clone()))];
        // The starts that were tried, each with the number of repetitions before it if that is limited.
        let mut tried = HashSet::new();
        loop {
            let count = repetitions.len();
            let (start, ends) = repetitions.last_mut()?;
            let start = *start;
            let may_end_at = |end: usize| {
                end == span.end || (Some(count) != max && !tried.contains(&(end, max.map(|_| count))))
            };
            match ends.find(|end| *end > start && may_end_at(*end) && self.matches(item, start..*end)) {
                Some(end) if end == span.end => return Some(start),
                Some(end) => {
                    tried.insert((end, max.map(|_| count)));
                    repetitions.push((end, self.candidate_ends(item, end..span.end)));
                }
                None => drop(repetitions.pop()),
            }
        }
    }
}
