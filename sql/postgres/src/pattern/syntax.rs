//! Splits a regular expression of Postgres into tokens, which have Rust's syntax.

use super::tree::Preference;

/// The classes of the locale `C.UTF-8`, as members of a bracket expression. The digits of other scripts are letters there,
/// and a space that prevents a line break is punctuation.
const ALPHA: &str = r"\p{Alphabetic}[\p{Nd}--0-9]";
const ALNUM: &str = r"\p{Alphabetic}\p{Nd}";
const SPACE: &str = r"[\s--[\x85\xA0\x{2007}\x{202F}]]";
const PRINT: &str = r"[^\p{Cc}\p{Cn}\p{Zl}\p{Zp}]";

pub(super) enum Token {
    /// A character, a class or a constraint.
    Atom(String),
    Open {
        captures: bool,
    },
    Close,
    Bar,
    Quantifier(Quantifier),
}

pub(super) struct Quantifier {
    pub(super) min: usize,
    pub(super) max: Option<usize>,
    /// `None` for a fixed count, as in `{2}`.
    pub(super) preference: Option<Preference>,
}

impl Quantifier {
    /// Parses the quantifier whose first symbol has been read.
    fn read(first: char, symbols: &mut Symbols<'_>) -> Result<Self, String> {
        let bounds = match first {
            '*' => "0,".to_owned(),
            '+' => "1,".to_owned(),
            '?' => "0,1".to_owned(),
            _ => symbols.by_ref().take(8).take_while(|next| *next != '}').collect(),
        };
        let count = |digits: &str| digits.parse().map_err(|_| "invalid repetition count(s)".to_owned());
        let (min, max) = bounds.split_once(',').unwrap_or((&bounds, &bounds));
        let preference =
            if symbols.next_if_eq(&'?').is_some() { Preference::Shortest } else { Preference::Longest };
        if symbols.peek().is_some_and(|next| "*+?".contains(*next)) {
            return Err("quantifier operand invalid".to_owned());
        }
        Ok(Self {
            min: count(min)?,
            max: (!max.is_empty()).then(|| count(max)).transpose()?,
            preference: bounds.contains(',').then_some(preference),
        })
    }

    /// The preference does not change what matches, but lets the search for the start of a match stop early.
    pub(super) fn text(&self) -> String {
        let max = self.max.map(|max| max.to_string()).unwrap_or_default();
        let suffix = if self.preference == Some(Preference::Shortest) { "?" } else { "" };
        format!("{{{},{max}}}{suffix}", self.min)
    }
}

impl Token {
    pub(super) fn text(&self) -> String {
        match self {
            Self::Atom(text) => text.clone(),
            Self::Open { .. } => "(?:".to_owned(),
            Self::Close => ")".to_owned(),
            Self::Bar => "|".to_owned(),
            Self::Quantifier(quantifier) => quantifier.text(),
        }
    }
}

type Symbols<'a> = std::iter::Peekable<std::str::Chars<'a>>;

pub(super) fn literal(symbol: char) -> String {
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

pub(super) fn tokens(source: &str, excludes_newline: bool) -> Result<Vec<Token>, String> {
    let mut symbols = source.chars().peekable();
    let mut tokens = Vec::new();
    let mut depth: usize = 0;
    let unbalanced = || "parentheses () not balanced".to_owned();
    while let Some(symbol) = symbols.next() {
        let token = match symbol {
            '\\' => Token::Atom(escape(&mut symbols, false)?),
            '[' => Token::Atom(brackets(&mut symbols, excludes_newline)?),
            '(' => {
                depth += 1;
                let captures = symbols.next_if_eq(&'?').is_none();
                if !captures && symbols.next() != Some(':') {
                    return Err(
                        "lookahead, lookbehind and options within a pattern are not supported".to_owned()
                    );
                }
                Token::Open { captures }
            }
            '*' | '+' | '?' | '{' if symbol != '{' || symbols.peek().is_some_and(char::is_ascii_digit) => {
                if !matches!(tokens.last(), Some(Token::Atom(_) | Token::Close)) {
                    return Err("quantifier operand invalid".to_owned());
                }
                Token::Quantifier(Quantifier::read(symbol, &mut symbols)?)
            }
            '|' => Token::Bar,
            ')' => {
                depth = depth.checked_sub(1).ok_or_else(unbalanced)?;
                Token::Close
            }
            '.' | '^' | '$' => Token::Atom(symbol.to_string()),
            _ => Token::Atom(literal(symbol)),
        };
        tokens.push(token);
    }
    if depth == 0 { Ok(tokens) } else { Err(unbalanced()) }
}
