//! Recognizes the queries that only filter and sort the rows of one source. Any other text is left to the full parser.
//!
//! ```text
//! SELECT item, .. FROM name [[AS] alias] [WHERE condition] [ORDER BY key, ..] [LIMIT constant] [OFFSET constant];
//!
//! item        * | column [AS name]
//! condition   condition AND condition | (condition) | column operator constant
//!             | column BETWEEN constant AND constant | column IN (constant, ..)
//! key         column [ASC | DESC] [NULLS FIRST | NULLS LAST]
//! constant    number | 'text' | $1
//! ```

use datafusion::logical_expr::Operator;
use datafusion::sql::sqlparser::keywords::{Keyword, RESERVED_FOR_COLUMN_ALIAS, RESERVED_FOR_TABLE_ALIAS};
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Word};

/// The words that are a value or start an expression, even if a column has their name.
#[rustfmt::skip]
const EXPRESSION_WORDS: [&str; 20] = [
    "ALL", "ARRAY", "CASE", "CURRENT_CATALOG", "CURRENT_DATE", "CURRENT_ROLE", "CURRENT_SCHEMA", "CURRENT_TIME",
    "CURRENT_TIMESTAMP", "CURRENT_USER", "DISTINCT", "FALSE", "INTERVAL", "LOCALTIME", "LOCALTIMESTAMP", "NOT", "NULL",
    "SESSION_USER", "TRUE", "USER",
];
const MAX_PARENTHESES: usize = 8;

#[derive(Clone, Copy)]
pub(super) struct ColumnName<'a> {
    pub(super) qualifier: Option<&'a Word>,
    pub(super) name: &'a Word,
}

pub(super) enum SelectItem<'a> {
    All,
    Column { column: ColumnName<'a>, alias: Option<&'a Word> },
}

pub(super) enum Constant<'a> {
    /// The digits, with their sign.
    Number(String),
    Text(&'a str),
    /// Counted from zero.
    Parameter(usize),
}

/// Holds if the comparison with any of the constants does.
pub(super) struct Comparison<'a> {
    pub(super) column: ColumnName<'a>,
    pub(super) operator: Operator,
    pub(super) constants: Vec<Constant<'a>>,
    /// Whether it is written with `IN`.
    pub(super) is_list: bool,
}

pub(super) struct OrderKey<'a> {
    pub(super) column: ColumnName<'a>,
    pub(super) is_descending: bool,
    pub(super) nulls_first: bool,
}

pub(super) struct SeekSyntax<'a> {
    pub(super) items: Vec<SelectItem<'a>>,
    pub(super) source: &'a Word,
    pub(super) alias: Option<&'a Word>,
    pub(super) comparisons: Vec<Comparison<'a>>,
    pub(super) order: Vec<OrderKey<'a>>,
    pub(super) limit: Option<Constant<'a>>,
    pub(super) offset: Option<Constant<'a>>,
}

impl<'a> SeekSyntax<'a> {
    /// Reads tokens that contain no white space.
    pub(super) fn read(tokens: &'a [TokenWithSpan]) -> Option<Self> {
        let mut cursor = Cursor(tokens);
        cursor.expect(Keyword::SELECT)?;
        let items = cursor.list(Cursor::item)?;
        cursor.expect(Keyword::FROM)?;
        let source = cursor.name()?;
        let alias = if cursor.skip(Keyword::AS) { Some(cursor.name()?) } else { cursor.plain_name() };
        let mut comparisons = Vec::new();
        if cursor.skip(Keyword::WHERE) {
            cursor.condition(&mut comparisons, MAX_PARENTHESES)?;
        }
        let mut order = Vec::new();
        if cursor.skip(Keyword::ORDER) {
            cursor.expect(Keyword::BY)?;
            order = cursor.list(Cursor::order_key)?;
        }
        let limit = if cursor.skip(Keyword::LIMIT) { Some(cursor.constant()?) } else { None };
        let offset = if cursor.skip(Keyword::OFFSET) { Some(cursor.constant()?) } else { None };
        let is_complete = cursor.skip_token(&Token::SemiColon) && cursor.0.is_empty();
        is_complete.then_some(Self { items, source, alias, comparisons, order, limit, offset })
    }
}

/// The tokens that remain.
struct Cursor<'a>(&'a [TokenWithSpan]);

impl<'a> Cursor<'a> {
    /// Consumes the next token if `read` accepts it.
    fn take<T>(&mut self, read: impl FnOnce(&'a Token) -> Option<T>) -> Option<T> {
        let (first, rest) = self.0.split_first()?;
        let value = read(&first.token)?;
        self.0 = rest;
        Some(value)
    }

    fn take_word(&mut self, is_meant: impl FnOnce(&Word) -> bool) -> Option<&'a Word> {
        self.take(|token| match token {
            Token::Word(word) => is_meant(word).then_some(word),
            _ => None,
        })
    }

    fn expect_token(&mut self, expected: &Token) -> Option<()> {
        self.take(|token| (token == expected).then_some(()))
    }

    fn skip_token(&mut self, expected: &Token) -> bool {
        self.expect_token(expected).is_some()
    }

    fn expect(&mut self, keyword: Keyword) -> Option<()> {
        self.take_word(|word| word.keyword == keyword).map(drop)
    }

    fn skip(&mut self, keyword: Keyword) -> bool {
        self.expect(keyword).is_some()
    }

    fn list<T>(&mut self, element: fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut elements = vec![element(self)?];
        while self.skip_token(&Token::Comma) {
            elements.push(element(self)?);
        }
        Some(elements)
    }

    /// Names with letters outside ASCII are folded in several ways.
    fn name(&mut self) -> Option<&'a Word> {
        self.take_word(|word| {
            let is_reserved = RESERVED_FOR_COLUMN_ALIAS.contains(&word.keyword)
                || RESERVED_FOR_TABLE_ALIAS.contains(&word.keyword)
                || EXPRESSION_WORDS.iter().any(|other| other.eq_ignore_ascii_case(&word.value));
            word.value.is_ascii() && !word.value.is_empty() && (word.quote_style.is_some() || !is_reserved)
        })
    }

    /// Reads a name that is no keyword at all.
    fn plain_name(&mut self) -> Option<&'a Word> {
        let is_plain =
            matches!(&self.0.first()?.token, Token::Word(word) if word.keyword == Keyword::NoKeyword);
        if is_plain { self.name() } else { None }
    }

    fn column(&mut self) -> Option<ColumnName<'a>> {
        let first = self.name()?;
        if self.skip_token(&Token::Period) {
            return Some(ColumnName { qualifier: Some(first), name: self.name()? });
        }
        Some(ColumnName { qualifier: None, name: first })
    }

    fn item(&mut self) -> Option<SelectItem<'a>> {
        if self.skip_token(&Token::Mul) {
            return Some(SelectItem::All);
        }
        let column = self.column()?;
        let alias = if self.skip(Keyword::AS) { Some(self.name()?) } else { None };
        Some(SelectItem::Column { column, alias })
    }

    fn constant(&mut self) -> Option<Constant<'a>> {
        let sign = if self.skip_token(&Token::Minus) { "-" } else { "" };
        self.take(|token| match token {
            Token::Number(digits, false) => Some(Constant::Number(format!("{sign}{digits}"))),
            Token::SingleQuotedString(text) if sign.is_empty() => Some(Constant::Text(text)),
            Token::Placeholder(name) if sign.is_empty() => {
                Some(Constant::Parameter(name.strip_prefix('$')?.parse::<usize>().ok()?.checked_sub(1)?))
            }
            _ => None,
        })
    }

    fn condition(&mut self, comparisons: &mut Vec<Comparison<'a>>, depth: usize) -> Option<()> {
        loop {
            if self.skip_token(&Token::LParen) {
                self.condition(comparisons, depth.checked_sub(1)?)?;
                self.expect_token(&Token::RParen)?;
            } else {
                self.comparison(comparisons)?;
            }
            if !self.skip(Keyword::AND) {
                return Some(());
            }
        }
    }

    fn comparison(&mut self, comparisons: &mut Vec<Comparison<'a>>) -> Option<()> {
        let column = self.column()?;
        let is_list = self.skip(Keyword::IN);
        let mut add =
            |operator, constants| comparisons.push(Comparison { column, operator, constants, is_list });
        if !is_list && self.skip(Keyword::BETWEEN) {
            add(Operator::GtEq, vec![self.constant()?]);
            self.expect(Keyword::AND)?;
            add(Operator::LtEq, vec![self.constant()?]);
        } else if is_list {
            self.expect_token(&Token::LParen)?;
            add(Operator::Eq, self.list(Self::constant)?);
            self.expect_token(&Token::RParen)?;
        } else {
            let operator = self.take(|token| match token {
                Token::Eq => Some(Operator::Eq),
                Token::Lt => Some(Operator::Lt),
                Token::LtEq => Some(Operator::LtEq),
                Token::Gt => Some(Operator::Gt),
                Token::GtEq => Some(Operator::GtEq),
                _ => None,
            })?;
            add(operator, vec![self.constant()?]);
        }
        Some(())
    }

    fn order_key(&mut self) -> Option<OrderKey<'a>> {
        let column = self.column()?;
        let is_descending = !self.skip(Keyword::ASC) && self.skip(Keyword::DESC);
        let mut nulls_first = is_descending;
        if self.skip(Keyword::NULLS) {
            nulls_first = self.skip(Keyword::FIRST);
            if !nulls_first {
                self.expect(Keyword::LAST)?;
            }
        }
        Some(OrderKey { column, is_descending, nulls_first })
    }
}
