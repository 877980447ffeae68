//! The template patterns of `to_char` for numbers (section 9.8 of the Postgres manual), in the C locale.
//!
//! A template has digit positions `9` and `0`, a point, group separators, at most one sign pattern, and other text. Unless
//! `FM` is set, a leading `9` without a digit is a space, and so is the sign of a positive number.

use bigdecimal::RoundingMode;
use tidemill_sql_core::exact::{Numeric, ValueError};

use crate::signature::Outcome;
use crate::time_format::ordinal_suffix;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Digit {
        is_zero: bool,
    },
    Point,
    Group,
    /// `S`, which is next to the number.
    AnchoredSign,
    /// `MI`.
    Minus,
    /// `SG`.
    Sign,
    Ordinal {
        is_upper: bool,
    },
    Literal(char),
}

#[derive(Default)]
struct Template {
    parts: Vec<Part>,
    is_filled: bool,
}

impl Template {
    fn parse(text: &str) -> Outcome<Self> {
        let unsupported = |what: &str| {
            ValueError::argument(1, format!("{what} is not supported in the template of a number"))
        };
        let mut template = Self::default();
        let mut rest = text;
        let mut is_quoted = false;
        while let Some(symbol) = rest.chars().next() {
            let keywords = ["FM", "MI", "SG", "TH", "PR", "PL", "RN", "EEEE", "SP"];
            let is_next = |keyword: &&str| {
                !is_quoted && (rest.starts_with(keyword) || rest.starts_with(&keyword.to_lowercase()))
            };
            let keyword = keywords.into_iter().find(is_next);
            rest = &rest[keyword.map_or(symbol.len_utf8(), str::len)..];
            let part = match (keyword, symbol.to_ascii_uppercase()) {
                (Some("FM"), _) => {
                    template.is_filled = true;
                    continue;
                }
                (Some("MI"), _) => Part::Minus,
                (Some("SG"), _) => Part::Sign,
                (Some("TH"), _) => Part::Ordinal { is_upper: symbol == 'T' },
                (Some(other), _) => return Err(unsupported(other)),
                (_, '"') => {
                    is_quoted = !is_quoted;
                    continue;
                }
                (_, '\\') => return Err(unsupported("a backslash")),
                _ if is_quoted => Part::Literal(symbol),
                (_, '9' | '0') => Part::Digit { is_zero: symbol == '0' },
                (_, '.' | 'D') => Part::Point,
                (_, ',' | 'G') => Part::Group,
                (_, 'S') => Part::AnchoredSign,
                (_, 'L' | 'V' | 'B' | 'C') => return Err(unsupported(&symbol.to_string())),
                _ => Part::Literal(symbol),
            };
            template.parts.push(part);
        }
        let count = |wanted: &[Part]| template.parts.iter().filter(|part| wanted.contains(part)).count();
        if count(&[Part::Point]) > 1 || count(&[Part::AnchoredSign, Part::Minus, Part::Sign]) > 1 {
            return Err(unsupported("a second point or sign"));
        }
        Ok(template)
    }

    /// Returns for each digit position whether it is a `0`: those before the point, and those after it.
    fn positions(&self) -> [Vec<bool>; 2] {
        let (whole, fraction) = self
            .parts
            .split_at(self.parts.iter().position(|part| *part == Part::Point).unwrap_or(self.parts.len()));
        [whole, fraction].map(|parts| {
            parts
                .iter()
                .filter_map(|part| if let Part::Digit { is_zero } = part { Some(*is_zero) } else { None })
                .collect()
        })
    }
}

/// Formats a number. `max_digits` limits the digits of a float; the positions of further decimals are dropped.
pub(crate) fn format(number: &Numeric, template: &str, max_digits: Option<usize>) -> Outcome<String> {
    let mut template = Template::parse(template)?;
    let [whole_positions, fraction_positions] = template.positions();
    let finite =
        number.finite().ok_or_else(|| ValueError::undefined(format!("to_char does not support {number}")))?;
    let whole_length = finite.abs().with_scale_round(0, RoundingMode::HalfEven).to_plain_string().len();
    let scale = fraction_positions
        .len()
        .min(max_digits.map_or(usize::MAX, |digits| digits.saturating_sub(whole_length)));
    let mode = if max_digits.is_some() { RoundingMode::HalfEven } else { RoundingMode::HalfUp };
    let rounded = number.with_scale(scale as i64, mode)?;
    let is_negative = if max_digits.is_some() { number.sign() < 0 } else { rounded.sign() < 0 };
    let text = rounded.to_string();
    let (whole, fraction) =
        text.trim_start_matches('-').split_once('.').unwrap_or((text.trim_start_matches('-'), ""));
    if scale == 0 && !fraction_positions.is_empty() && whole.len() <= whole_positions.len() {
        template.parts.retain(|part| *part != Part::Point);
    }
    let has_point = template.parts.contains(&Part::Point);
    // With FM, zeros at the end are dropped, except in or before the position of a `0`.
    let forced = fraction_positions.iter().rposition(|is_zero| *is_zero).map_or(0, |last| last + 1);
    let shown =
        if template.is_filled { fraction.trim_end_matches('0').len().max(forced).min(scale) } else { scale };
    let omits_zero =
        whole == "0" && has_point && (shown > 0 || !template.is_filled || whole_positions.is_empty());
    let whole = if omits_zero { "" } else { whole };
    let width = whole_positions.len()
        - whole_positions.iter().position(|is_zero| *is_zero).unwrap_or(whole_positions.len());
    let digits = match whole_positions.len().checked_sub(whole.len()) {
        Some(_) => {
            format!("{:>1$}{2}", format!("{whole:0>width$}"), whole_positions.len(), &fraction[..shown])
        }
        None => "#".repeat(whole_positions.len() + scale),
    };
    let ordinal = (!is_negative && !has_point && !digits.contains('#')).then(|| ordinal_suffix(whole));
    Ok(template.fill(&digits, is_negative, ordinal))
}

impl Template {
    /// Writes the digits, in which a space is a position before the first digit.
    fn fill(&self, digits: &str, is_negative: bool, ordinal: Option<&str>) -> String {
        let blank = if self.is_filled { "" } else { " " };
        let sign = if is_negative { "-" } else { "+" };
        let minus = if is_negative { "-" } else { blank };
        let is_number = |part: &Part| matches!(part, Part::Digit { .. } | Part::Point);
        let first = self.parts.iter().position(is_number).unwrap_or(0);
        let last = self.parts.iter().rposition(is_number);
        let anchored = self.parts.iter().position(|part| *part == Part::AnchoredSign);
        let mut leading_sign = match anchored {
            Some(position) => (position < first).then_some(sign),
            None if self.parts.iter().any(|part| matches!(part, Part::Minus | Part::Sign)) => None,
            None => Some(minus),
        };
        let mut digits = digits.chars();
        let mut has_started = false;
        let mut output = String::new();
        for (position, part) in self.parts.iter().enumerate() {
            let symbol = if *part == Part::Point {
                Some('.')
            } else {
                is_number(part).then(|| digits.next()).flatten()
            };
            match (part, symbol) {
                (_, Some(' ')) => output += blank,
                (_, Some(symbol)) => {
                    output += leading_sign.take().unwrap_or_default();
                    output.push(symbol);
                    has_started = true;
                }
                (Part::Group, _) => output += if has_started { "," } else { blank },
                (Part::Minus, _) => output += minus,
                (Part::Sign, _) => output += sign,
                (Part::Ordinal { is_upper: true }, _) => output += ordinal.unwrap_or_default(),
                (Part::Ordinal { is_upper: false }, _) => {
                    output += &ordinal.unwrap_or_default().to_lowercase()
                }
                (Part::Literal(symbol), _) => output.push(*symbol),
                (Part::Digit { .. } | Part::Point | Part::AnchoredSign, None) => {}
            }
            if Some(position) == last && anchored.is_some_and(|position| position > first) {
                output += sign;
            }
        }
        output
    }
}
