//! The templates of one query, by the numbers in their carriers.

use tidemill_sql_ksql::ast::Expression;

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct TemplateTable(Vec<Expression>);

impl TemplateTable {
    /// Returns the number of the new template.
    pub(super) fn add(&mut self, template: Expression) -> usize {
        self.0.push(template);
        self.0.len() - 1
    }

    pub(super) fn get(&self, number: i64) -> Option<&Expression> {
        self.0.get(usize::try_from(number).ok()?)
    }
}
