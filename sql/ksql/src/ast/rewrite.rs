//! Traverses and rewrites expression trees.

use super::expression::{Expression, ExpressionKind, WhenClause};

impl Expression {
    /// Returns the direct subexpressions.
    pub fn parts(&self) -> Vec<&Self> {
        match &self.kind {
            ExpressionKind::Arithmetic { left, right, .. }
            | ExpressionKind::Comparison { left, right, .. }
            | ExpressionKind::Logical { left, right, .. } => vec![left, right],
            ExpressionKind::Signed { operand, .. }
            | ExpressionKind::Not(operand)
            | ExpressionKind::IsNull { operand, .. }
            | ExpressionKind::Cast { operand, .. }
            | ExpressionKind::Lambda { body: operand, .. }
            | ExpressionKind::Dereference { base: operand, .. } => vec![operand],
            ExpressionKind::Between { operand, lower, upper } => vec![operand, lower, upper],
            ExpressionKind::In { operand, list } => std::iter::once(&**operand).chain(list).collect(),
            ExpressionKind::Like { operand, pattern, .. } => vec![operand, pattern],
            ExpressionKind::Case { operand, whens, default } => {
                let whens = whens.iter().flat_map(|when| [&when.condition, &when.result]);
                operand.as_deref().into_iter().chain(whens).chain(default.as_deref()).collect()
            }
            ExpressionKind::Call { arguments, .. } => arguments.iter().collect(),
            ExpressionKind::Subscript { base, index } => vec![base, index],
            ExpressionKind::Array(elements) => elements.iter().collect(),
            ExpressionKind::Map(entries) => entries.iter().flat_map(|(key, value)| [key, value]).collect(),
            ExpressionKind::Struct(fields) => fields.iter().map(|(_, value)| value).collect(),
            _ => Vec::new(),
        }
    }

    fn parts_mut(&mut self) -> Vec<&mut Self> {
        match &mut self.kind {
            ExpressionKind::Arithmetic { left, right, .. }
            | ExpressionKind::Comparison { left, right, .. }
            | ExpressionKind::Logical { left, right, .. } => vec![left, right],
            ExpressionKind::Signed { operand, .. }
            | ExpressionKind::Not(operand)
            | ExpressionKind::IsNull { operand, .. }
            | ExpressionKind::Cast { operand, .. }
            | ExpressionKind::Lambda { body: operand, .. }
            | ExpressionKind::Dereference { base: operand, .. } => vec![operand],
            ExpressionKind::Between { operand, lower, upper } => vec![operand, lower, upper],
            ExpressionKind::In { operand, list } => std::iter::once(&mut **operand).chain(list).collect(),
            ExpressionKind::Like { operand, pattern, .. } => vec![operand, pattern],
            ExpressionKind::Case { operand, whens, default } => {
                let whens = whens.iter_mut().flat_map(|WhenClause { condition, result }| [condition, result]);
                operand.as_deref_mut().into_iter().chain(whens).chain(default.as_deref_mut()).collect()
            }
            ExpressionKind::Call { arguments, .. } => arguments.iter_mut().collect(),
            ExpressionKind::Subscript { base, index } => vec![base, index],
            ExpressionKind::Array(elements) => elements.iter_mut().collect(),
            ExpressionKind::Map(entries) => {
                entries.iter_mut().flat_map(|(key, value)| [key, value]).collect()
            }
            ExpressionKind::Struct(fields) => fields.iter_mut().map(|(_, value)| value).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns a copy in which each node, the root included, is substituted if `replace` returns `Some` for
    /// it. Replaced nodes are not descended into.
    ///
    /// # Errors
    /// Returns the first error from `replace`.
    pub fn rewritten<E>(
        &self,
        replace: &mut impl FnMut(&Self) -> Result<Option<Self>, E>,
    ) -> Result<Self, E> {
        let mut rewritten = self.clone();
        rewritten.rewrite(replace)?;
        Ok(rewritten)
    }

    fn rewrite<E>(&mut self, replace: &mut impl FnMut(&Self) -> Result<Option<Self>, E>) -> Result<(), E> {
        match replace(self)? {
            Some(other) => *self = other,
            None => self.parts_mut().into_iter().try_for_each(|part| part.rewrite(replace))?,
        }
        Ok(())
    }

    /// Calls `visit` on every node in pre-order.
    ///
    /// # Errors
    /// Stops at the first error from `visit` and returns it.
    pub fn visit<E>(&self, visit: &mut impl FnMut(&Self) -> Result<(), E>) -> Result<(), E> {
        visit(self)?;
        self.parts().into_iter().try_for_each(|part| part.visit(visit))
    }
}
