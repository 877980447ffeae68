//! Generates strings that match a regular expression.

use regex_syntax::hir::{Class, Hir, HirKind};

use super::random::Random;

/// The number of further repetitions of `*` and `+`.
const MAX_EXTRA_REPETITIONS: u32 = 8;
/// The number of parts of a pattern that one string may visit.
const MAX_STEPS: usize = 100_000;

/// Returns a match, or `None` if it would be too long.
pub(super) fn generate(pattern: &Hir, random: &mut Random) -> Option<String> {
    let mut bytes = Vec::new();
    append(pattern, random, &mut bytes, &mut { MAX_STEPS })?;
    String::from_utf8(bytes).ok()
}

fn append(pattern: &Hir, random: &mut Random, output: &mut Vec<u8>, steps: &mut usize) -> Option<()> {
    *steps = steps.checked_sub(1)?;
    match pattern.kind() {
        HirKind::Empty | HirKind::Look(_) => {}
        HirKind::Literal(literal) => {
            *steps = steps.checked_sub(literal.0.len())?;
            output.extend(&literal.0);
        }
        HirKind::Class(Class::Unicode(class)) => {
            let contains =
                |symbol: &char| class.iter().any(|range| (range.start()..=range.end()).contains(symbol));
            // Classes such as `.` and `\d` include all of Unicode, but sample data should be readable.
            let printable: Vec<char> = (' '..='~').filter(contains).collect();
            let symbol = random
                .choose(&printable)
                .copied()
                .or_else(|| random.choose(class.ranges()).map(|range| range.start()))?;
            output.extend(symbol.to_string().bytes());
        }
        HirKind::Class(Class::Bytes(class)) => output.push(random.choose(class.ranges())?.start()),
        HirKind::Repetition(repetition) => {
            let max = repetition.max.unwrap_or(repetition.min.saturating_add(MAX_EXTRA_REPETITIONS));
            (0..random.between(repetition.min.into(), max.into()))
                .try_for_each(|_| append(&repetition.sub, random, output, steps))?;
        }
        HirKind::Capture(group) => append(&group.sub, random, output, steps)?,
        HirKind::Concat(parts) => parts.iter().try_for_each(|part| append(part, random, output, steps))?,
        HirKind::Alternation(parts) => append(random.choose(parts)?, random, output, steps)?,
    }
    Some(())
}
