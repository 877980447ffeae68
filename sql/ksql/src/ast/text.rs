//! Prints expressions as ksqlDB does, for error messages and as parseable SQL.

use std::fmt;

use super::expression::{
    ArithmeticOperator, ComparisonOperator, Expression, ExpressionKind, IntervalUnit, LogicalOperator,
    WhenClause,
};
use super::names::quoted_if_needed;

/// For error messages: identifiers are not quoted.
impl fmt::Display for Expression {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text(str::to_owned))
    }
}

impl Expression {
    /// Returns SQL that parses to the same expression.
    pub fn sql(&self) -> String {
        self.text(quoted_if_needed)
    }

    fn text(&self, name: fn(&str) -> String) -> String {
        let text = |expression: &Self| expression.text(name);
        let list = |items: &[Self]| join(items, ", ", text);
        match &self.kind {
            ExpressionKind::Null => "null".to_owned(),
            ExpressionKind::Boolean(value) => value.to_string(),
            ExpressionKind::Integer(value) => value.to_string(),
            ExpressionKind::Bigint(value) => value.to_string(),
            ExpressionKind::Double(value) => format!("{value:E}"),
            ExpressionKind::Decimal(value) if value.scale() == 0 => format!("{value}."),
            ExpressionKind::Decimal(value) => value.to_string(),
            ExpressionKind::String(value) => string_literal(value),
            ExpressionKind::IntervalUnit(unit) => unit.text().to_owned(),
            ExpressionKind::Column { source: Some(source), name: column } => {
                format!("{}.{}", name(source), name(column))
            }
            ExpressionKind::Column { source: None, name: column } => name(column),
            ExpressionKind::LambdaParameter(parameter) => name(parameter),
            ExpressionKind::Cast { operand, target } => {
                format!("CAST({} AS {})", text(operand), target.text(name))
            }
            ExpressionKind::Call { function, arguments }
                if arguments.is_empty() && &**function == "COUNT" =>
            {
                "COUNT(*)".to_owned()
            }
            // Unquoted, these two names begin a constructor.
            ExpressionKind::Call { function, arguments } if ["MAP", "STRUCT"].contains(&&**function) => {
                format!("`{function}`({})", list(arguments))
            }
            ExpressionKind::Call { function, arguments } => {
                format!("{}({})", name(function), list(arguments))
            }
            ExpressionKind::Lambda { parameters, body } => {
                format!("({}) => {}", join(parameters, ", ", |parameter| name(parameter)), text(body))
            }
            ExpressionKind::Subscript { base, index } => {
                format!("{}[{}]", base.text_before_suffix(name), text(index))
            }
            ExpressionKind::Dereference { base, field } => {
                format!("{}->{}", base.text_before_suffix(name), name(field))
            }
            ExpressionKind::Array(items) => format!("ARRAY[{}]", list(items)),
            ExpressionKind::Map(entries) => {
                format!(
                    "MAP({})",
                    join(entries, ", ", |(key, value)| format!("{}:={}", text(key), text(value)))
                )
            }
            ExpressionKind::Struct(fields) => {
                format!(
                    "STRUCT({})",
                    join(fields, ", ", |(field, value)| format!("{}:={}", name(field), text(value)))
                )
            }
            _ => self.operation(name),
        }
    }

    /// Adds parentheses if a following `[index]` or `->field` would not apply to the whole expression.
    fn text_before_suffix(&self, name: fn(&str) -> String) -> String {
        let text = self.text(name);
        if matches!(self.kind, ExpressionKind::Signed { .. }) || text == "ARRAY" {
            format!("({text})")
        } else {
            text
        }
    }

    fn operation(&self, name: fn(&str) -> String) -> String {
        let text = |expression: &Self| expression.text(name);
        match &self.kind {
            ExpressionKind::Arithmetic { operator, left, right } => {
                format!("({} {} {})", text(left), operator.text(), text(right))
            }
            ExpressionKind::Signed { is_negative: false, operand } => format!("+{}", text(operand)),
            ExpressionKind::Signed { operand, .. } => match text(operand) {
                // Two signs would begin a comment.
                operand if operand.starts_with('-') => format!("- {operand}"),
                // The sign would become part of the literal.
                operand if operand.starts_with(|first: char| first.is_ascii_digit()) => {
                    format!("-({operand})")
                }
                operand => format!("-{operand}"),
            },
            ExpressionKind::Comparison { operator, left, right } => {
                format!("({} {} {})", text(left), operator.text(), text(right))
            }
            ExpressionKind::Logical { operator, left, right } => {
                format!("({} {} {})", text(left), operator.text(), text(right))
            }
            ExpressionKind::Not(operand) => format!("(NOT {})", text(operand)),
            ExpressionKind::IsNull { operand, is_negated } => {
                format!("({} IS {}NULL)", text(operand), if *is_negated { "NOT " } else { "" })
            }
            ExpressionKind::Between { operand, lower, upper } => {
                format!("({} BETWEEN {} AND {})", text(operand), text(lower), text(upper))
            }
            ExpressionKind::In { operand, list: items } => {
                format!("({} IN ({}))", text(operand), join(items, ", ", text))
            }
            ExpressionKind::Like { operand, pattern, escape } => {
                let escape = escape.map(|escape| format!(" ESCAPE {}", string_literal(&escape.to_string())));
                let escape = escape.unwrap_or_default();
                format!("({} LIKE {}{escape})", text(operand), text(pattern))
            }
            ExpressionKind::Case { operand, whens, default } => {
                let optional = |word, part: &Option<Box<Self>>| {
                    part.as_ref().map(|part| format!(" {word}{}", text(part))).unwrap_or_default()
                };
                let when = |when: &WhenClause| {
                    format!(" WHEN {} THEN {}", text(&when.condition), text(&when.result))
                };
                format!(
                    "(CASE{}{}{} END)",
                    optional("", operand),
                    join(whens, "", when),
                    optional("ELSE ", default)
                )
            }
            _ => String::new(),
        }
    }
}

pub(super) fn string_literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

pub(super) fn join<T>(items: &[T], separator: &str, text: impl Fn(&T) -> String) -> String {
    items.iter().map(text).collect::<Vec<_>>().join(separator)
}

impl IntervalUnit {
    pub fn text(self) -> &'static str {
        match self {
            Self::Milliseconds => "MILLISECONDS",
            Self::Seconds => "SECONDS",
            Self::Minutes => "MINUTES",
            Self::Hours => "HOURS",
            Self::Days => "DAYS",
        }
    }
}

impl ArithmeticOperator {
    pub fn text(self) -> &'static str {
        match self {
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Modulus => "%",
        }
    }
}

impl ComparisonOperator {
    pub fn text(self) -> &'static str {
        match self {
            Self::Equal => "=",
            Self::NotEqual => "<>",
            Self::Less => "<",
            Self::LessOrEqual => "<=",
            Self::Greater => ">",
            Self::GreaterOrEqual => ">=",
            Self::IsDistinctFrom => "IS DISTINCT FROM",
            Self::IsNotDistinctFrom => "IS NOT DISTINCT FROM",
        }
    }
}

impl LogicalOperator {
    fn text(self) -> &'static str {
        match self {
            Self::And => "AND",
            Self::Or => "OR",
        }
    }
}
