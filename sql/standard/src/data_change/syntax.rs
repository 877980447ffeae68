//! Splits `INSERT`, `UPDATE`, `DELETE` and `TRUNCATE` into their clauses. The expressions stay tokens, with their positions.

use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::foreign_syntax::{at, starts_with};
use crate::statement::ParseError;

pub(super) type Tokens<'a> = &'a [TokenWithSpan];

pub(super) struct ChangeSyntax<'a> {
    pub(super) table: &'a TokenWithSpan,
    /// The name by which expressions refer to the table.
    pub(super) alias: &'a TokenWithSpan,
    pub(super) action: Action<'a>,
    pub(super) returning: Option<Tokens<'a>>,
}

pub(super) enum Action<'a> {
    Insert {
        columns: Vec<&'a TokenWithSpan>,
        /// A query, or nothing for `DEFAULT VALUES`.
        source: Tokens<'a>,
        conflict: Option<ConflictClause<'a>>,
    },
    Update(Selection<'a>),
    Delete(Selection<'a>),
    Truncate,
}

/// The rows that a statement changes, and their new values.
#[derive(Default)]
pub(super) struct Selection<'a> {
    pub(super) assignments: Vec<Assignment<'a>>,
    /// The items of `FROM` or `USING`.
    pub(super) others: Option<Tokens<'a>>,
    pub(super) condition: Option<Tokens<'a>>,
}

pub(super) struct Assignment<'a> {
    pub(super) column: &'a TokenWithSpan,
    pub(super) value: Tokens<'a>,
}

pub(super) struct ConflictClause<'a> {
    pub(super) columns: Vec<&'a TokenWithSpan>,
    pub(super) constraint: Option<&'a TokenWithSpan>,
    /// Absent for `DO NOTHING`.
    pub(super) update: Option<Selection<'a>>,
}

/// Returns the tokens that no bracket encloses, with their positions.
fn outermost(tokens: Tokens<'_>) -> impl Iterator<Item = (usize, &Token)> {
    let mut depth = 0;
    tokens.iter().map(|token| &token.token).enumerate().filter(move |(_, token)| {
        depth += i32::from(matches!(token, Token::LParen | Token::LBracket));
        let is_outermost = depth == 0;
        depth -= i32::from(matches!(token, Token::RParen | Token::RBracket));
        is_outermost
    })
}

/// Splits a list at its commas.
pub(super) fn items(tokens: Tokens<'_>) -> Vec<Tokens<'_>> {
    let commas = outermost(tokens).filter(|(_, token)| **token == Token::Comma).map(|(position, _)| position);
    let mut start = 0;
    commas.chain([tokens.len()]).map(|end| &tokens[std::mem::replace(&mut start, end + 1)..end]).collect()
}

/// Reads one statement from the front, and takes its last clauses from the back.
struct Cursor<'a> {
    rest: Tokens<'a>,
    /// The position of an error at the end.
    end: &'a TokenWithSpan,
}

impl<'a> Cursor<'a> {
    fn expected<T>(&self, expected: &str) -> Result<T, ParseError> {
        let found = self.rest.first().unwrap_or(self.end);
        Err(ParseError::Syntax(at(
            found.span,
            &format!("Syntax Error\nExpected: {expected}, found: {found}"),
        )))
    }

    /// The clauses become parts of other queries, so none may close a bracket of those, or end them.
    fn check_brackets(&self) -> Result<(), ParseError> {
        let mut closers = Vec::new();
        for (position, token) in self.rest.iter().enumerate() {
            match &token.token {
                Token::LParen => closers.push(Token::RParen),
                Token::LBracket => closers.push(Token::RBracket),
                found @ (Token::RParen | Token::RBracket | Token::SemiColon)
                    if closers.last() != Some(found) =>
                {
                    let expected =
                        closers.last().map_or("the end of the statement".to_owned(), ToString::to_string);
                    return self.within(&self.rest[position..]).expected(&expected);
                }
                Token::RParen | Token::RBracket => drop(closers.pop()),
                _ => {}
            }
        }
        closers.last().map_or(Ok(()), |closer| self.within(&[]).expected(&closer.to_string()))
    }

    fn take(&mut self, words: &str) -> bool {
        let is_next = starts_with(self.rest, words);
        if is_next {
            self.rest = &self.rest[words.split(' ').count()..];
        }
        is_next
    }

    fn expect(&mut self, words: &str) -> Result<(), ParseError> {
        if self.take(words) { Ok(()) } else { self.expected(words) }
    }

    fn name(&mut self) -> Result<&'a TokenWithSpan, ParseError> {
        match self.rest {
            [name @ TokenWithSpan { token: Token::Word(_), .. }, rest @ ..] => {
                self.rest = rest;
                Ok(name)
            }
            _ => self.expected("a name"),
        }
    }

    /// Reads names up to the closing parenthesis.
    fn names(&mut self) -> Result<Vec<&'a TokenWithSpan>, ParseError> {
        let mut names = vec![self.name()?];
        while self.rest.split_first().is_some_and(|(first, _)| first.token == Token::Comma) {
            self.rest = &self.rest[1..];
            names.push(self.name()?);
        }
        self.expect(")").map(|()| names)
    }

    /// Removes a clause that extends to the end, and returns what follows its keywords.
    fn take_last(&mut self, words: &str) -> Option<Tokens<'a>> {
        let rest = self.rest;
        let is_clause = |position: &usize| {
            let is_operator = *position > 0 && starts_with(&rest[position - 1..], "DISTINCT FROM");
            starts_with(&rest[*position..], words) && !is_operator
        };
        let start = outermost(rest).map(|(position, _)| position).find(is_clause)?;
        self.rest = &rest[..start];
        Some(&rest[start + words.split(' ').count()..])
    }

    fn within(&self, tokens: Tokens<'a>) -> Self {
        Self { rest: tokens, end: self.end }
    }

    fn end(&self) -> Result<(), ParseError> {
        if self.rest.is_empty() { Ok(()) } else { self.expected("the end of the statement") }
    }

    fn assignments(&mut self) -> Result<Vec<Assignment<'a>>, ParseError> {
        self.expect("SET")?;
        let assignment = |item: Tokens<'a>| {
            let mut item = self.within(item);
            let column = item.name()?;
            match item.rest {
                [TokenWithSpan { token: Token::Eq, .. }, value @ ..] if !value.is_empty() => {
                    Ok(Assignment { column, value })
                }
                _ => item.expected("= and a value"),
            }
        };
        items(self.rest).into_iter().map(assignment).collect()
    }

    fn conflict_clause(mut self) -> Result<ConflictClause<'a>, ParseError> {
        let columns = if self.take("(") { self.names()? } else { Vec::new() };
        let constraint = self.take("ON CONSTRAINT").then(|| self.name()).transpose()?;
        if self.take("DO NOTHING") {
            return self.end().map(|()| ConflictClause { columns, constraint, update: None });
        }
        self.expect("DO UPDATE")?;
        let condition = self.take_last("WHERE");
        Ok(ConflictClause {
            columns,
            constraint,
            update: Some(Selection { assignments: self.assignments()?, others: None, condition }),
        })
    }

    /// No table has a sequence or a foreign key, so the options make no difference.
    fn truncate(&mut self) -> Result<Action<'a>, ParseError> {
        if let Some(comma) = self.rest.first().filter(|token| token.token == Token::Comma) {
            return Err(ParseError::Invalid(at(
                comma.span,
                "TRUNCATE of several tables is not supported; write a statement for each",
            )));
        }
        for words in ["RESTART IDENTITY", "CONTINUE IDENTITY", "CASCADE", "RESTRICT"] {
            self.take(words);
        }
        self.end().map(|()| Action::Truncate)
    }

    fn insert(&mut self) -> Result<Action<'a>, ParseError> {
        let conflict =
            self.take_last("ON CONFLICT").map(|clause| self.within(clause).conflict_clause()).transpose()?;
        let starts_query =
            ["( SELECT", "( WITH", "( VALUES", "( ("].iter().any(|start| starts_with(self.rest, start));
        let columns = if !starts_query && self.take("(") { self.names()? } else { Vec::new() };
        if self.take("DEFAULT VALUES") {
            self.end()?;
        } else if self.rest.is_empty() {
            return self.expected("VALUES or a query");
        }
        Ok(Action::Insert { columns, source: self.rest, conflict })
    }
}

/// Parses tokens that end with a semicolon.
pub(super) fn parse(tokens: Tokens<'_>) -> Result<ChangeSyntax<'_>, ParseError> {
    let Some((end, rest)) = tokens.split_last().filter(|(end, _)| end.token == Token::SemiColon) else {
        return Err(ParseError::Syntax("Syntax Error\nExpected: ;".to_owned()));
    };
    let mut cursor = Cursor { rest, end };
    cursor.check_brackets()?;
    let returning = cursor.take_last("RETURNING");
    let verbs = ["INSERT INTO", "UPDATE", "DELETE FROM", "TRUNCATE TABLE", "TRUNCATE"];
    let Some(verb) = verbs.into_iter().find(|verb| cursor.take(verb)) else {
        return cursor.expected("INSERT INTO, UPDATE, DELETE FROM or TRUNCATE");
    };
    cursor.take("ONLY");
    let mut table = cursor.name()?;
    while cursor.take(".") {
        let is_public =
            matches!(&table.token, Token::Word(schema) if schema.value.eq_ignore_ascii_case("public"));
        table = cursor.name()?;
        if !is_public && !starts_with(cursor.rest, ".") {
            return Err(ParseError::Invalid(at(
                table.span,
                &format!("relation {table} does not exist; the only schema is public"),
            )));
        }
    }
    let has_bare_alias = ["UPDATE", "DELETE FROM"].contains(&verb)
        && !cursor.rest.is_empty()
        && !["SET", "USING", "WHERE"].iter().any(|word| starts_with(cursor.rest, word));
    let alias = if cursor.take("AS") || has_bare_alias { cursor.name()? } else { table };
    let action = match verb {
        "INSERT INTO" => cursor.insert()?,
        "UPDATE" => {
            let condition = cursor.take_last("WHERE");
            let others = cursor.take_last("FROM");
            Action::Update(Selection { assignments: cursor.assignments()?, others, condition })
        }
        "DELETE FROM" => {
            let condition = cursor.take_last("WHERE");
            let others = cursor.take_last("USING");
            cursor.end()?;
            Action::Delete(Selection { assignments: Vec::new(), others, condition })
        }
        _ => cursor.truncate()?,
    };
    Ok(ChangeSyntax { table, alias, action, returning })
}
