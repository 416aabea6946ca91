//! An EDN tokenizer.
//!
//! A history can be very large, so the tokenizer builds no syntax tree. Unneeded forms are skipped
//! without recursion, so deep nesting uses no stack space.
//!
//! Invariant: every token and every error has a line number.

use super::HistoryError;

/// The maximum nesting depth. Jepsen histories nest only about ten levels deep, so a file with
/// deeper nesting cannot be a history.
const DEPTH_MAX: usize = 256;

/// The maximum length of a string or name, in bytes.
const TOKEN_MAX: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bracket {
    Map,
    Vector,
    List,
    Set,
}

impl Bracket {
    fn closing_char(self) -> char {
        match self {
            Self::Map | Self::Set => '}',
            Self::Vector => ']',
            Self::List => ')',
        }
    }
}

/// An EDN token. The text of a name or string is available from [`Tokenizer::text`] until the next
/// token is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token {
    Open(Bracket),
    Close,
    Number(i64),
    Nil,
    /// A keyword, whose text excludes the leading colon.
    Keyword,
    /// A string, whose text excludes the quotation marks.
    Text,
    /// A symbol, a character, or a number that is not a 64-bit integer.
    Other,
    End,
}

pub(super) struct Tokenizer<'a> {
    input: &'a [u8],
    /// The position of the next byte.
    next: usize,
    /// The one-based number of the line being read.
    current_line: u64,
    /// The line on which the last token started.
    line: u64,
    open_brackets: Vec<(Bracket, u64)>,
    text: Vec<u8>,
    /// The first tokenizer error, after which no more tokens can be read.
    first_error: Option<HistoryError>,
}

impl<'a> Tokenizer<'a> {
    pub(super) fn new(input: &'a [u8]) -> Self {
        Self {
            input,
            next: 0,
            current_line: 1,
            line: 1,
            open_brackets: Vec::new(),
            text: Vec::new(),
            first_error: None,
        }
    }

    /// Returns the line on which the last token started.
    pub(super) fn line(&self) -> u64 {
        self.line
    }

    pub(super) fn text(&self) -> &[u8] {
        &self.text
    }

    /// Returns the number of open brackets.
    pub(super) fn depth(&self) -> usize {
        self.open_brackets.len()
    }

    pub(super) fn error(&self, message: impl Into<String>) -> HistoryError {
        HistoryError { line: self.line, message: message.into() }
    }

    /// Returns the next token. Comments, tags (`#jepsen.history.Op`) and discarded forms
    /// (`#_ form`) are skipped.
    pub(super) fn next(&mut self) -> Result<Token, HistoryError> {
        // In EDN, `#_ #_ a b` discards both `a` and `b`. Count the pending discards instead of
        // recursing, because a long chain of `#_` markers could overflow the stack.
        let mut discarded = 0_u64;
        loop {
            match (self.next_raw()?, discarded) {
                (None, _) => discarded += 1,
                (Some(token), 0) => return Ok(token),
                (Some(Token::Close | Token::End), _) => {
                    return Err(self.error("expected a form after `#_`"));
                }
                (Some(Token::Open(_)), _) => {
                    self.skip_to(self.depth() - 1)?;
                    discarded -= 1;
                }
                (Some(_), _) => discarded -= 1,
            }
        }
    }

    /// Returns the next token, or `None` for the discard marker `#_`.
    fn next_raw(&mut self) -> Result<Option<Token>, HistoryError> {
        if let Some(error) = &self.first_error {
            return Err(error.clone());
        }
        self.scan().inspect_err(|error| self.first_error = Some(error.clone()))
    }

    fn scan(&mut self) -> Result<Option<Token>, HistoryError> {
        loop {
            let Some(byte) = self.skip_whitespace() else {
                self.line = self.current_line;
                return self.at_end().map(Some);
            };
            self.line = self.current_line;
            self.next += 1;
            let token = match byte {
                b'{' => self.open(Bracket::Map)?,
                b'[' => self.open(Bracket::Vector)?,
                b'(' => self.open(Bracket::List)?,
                b'}' | b']' | b')' => self.close(char::from(byte))?,
                b'"' => self.string()?,
                b':' => {
                    self.read_atom(None)?;
                    Token::Keyword
                }
                // The character after a backslash may be a bracket or a quotation mark.
                b'\\' => {
                    let character = self.take();
                    self.read_atom(character)?;
                    Token::Other
                }
                b'#' => match self.peek() {
                    Some(b'{') => {
                        self.next += 1;
                        self.open(Bracket::Set)?
                    }
                    Some(b'_') => {
                        self.next += 1;
                        return Ok(None);
                    }
                    // A symbolic value such as `##NaN` or `##Inf`.
                    Some(b'#') => {
                        self.read_atom(None)?;
                        Token::Other
                    }
                    // Ignore the tag, and read the tagged form as a plain value.
                    _ => {
                        self.read_atom(None)?;
                        continue;
                    }
                },
                _ => {
                    self.read_atom(Some(byte))?;
                    self.atom()
                }
            };
            return Ok(Some(token));
        }
    }

    /// Handles the end of the input, which is an error if a bracket is still open.
    fn at_end(&self) -> Result<Token, HistoryError> {
        match self.open_brackets.last() {
            Some((bracket, line)) => Err(self.error(format!(
                "unexpected end of file: expected `{}` to close the bracket opened on line {line}",
                bracket.closing_char()
            ))),
            None => Ok(Token::End),
        }
    }

    /// Skips the next form, including any nested forms.
    pub(super) fn skip(&mut self) -> Result<(), HistoryError> {
        let depth = self.depth();
        match self.next()? {
            Token::Open(_) => self.skip_to(depth),
            Token::Close | Token::End => Err(self.error("expected a value")),
            _ => Ok(()),
        }
    }

    /// Skips tokens until only `depth` brackets remain open.
    pub(super) fn skip_to(&mut self, depth: usize) -> Result<(), HistoryError> {
        while self.depth() > depth {
            self.next_raw()?;
        }
        Ok(())
    }

    fn open(&mut self, bracket: Bracket) -> Result<Token, HistoryError> {
        if self.open_brackets.len() >= DEPTH_MAX {
            return Err(self.error(format!(
                "brackets are nested more than {DEPTH_MAX} levels deep, so this file is not a \
                 valid history"
            )));
        }
        self.open_brackets.push((bracket, self.line));
        Ok(Token::Open(bracket))
    }

    fn close(&mut self, found: char) -> Result<Token, HistoryError> {
        match self.open_brackets.pop() {
            Some((bracket, _)) if bracket.closing_char() == found => Ok(Token::Close),
            Some((bracket, line)) => Err(self.error(format!(
                "unexpected `{found}`: expected `{}` to close the bracket opened on line {line}",
                bracket.closing_char()
            ))),
            None => {
                Err(self.error(format!("unexpected `{found}`: there is no open bracket to close")))
            }
        }
    }

    fn atom(&self) -> Token {
        if self.text == b"nil" {
            return Token::Nil;
        }
        // Clojure prints a `BigInteger` with an `N` suffix, as in `17N`.
        let digits = self.text.strip_suffix(b"N").unwrap_or(&self.text);
        number(digits).map_or(Token::Other, Token::Number)
    }

    /// Reads the rest of a name, symbol or number.
    fn read_atom(&mut self, first: Option<u8>) -> Result<(), HistoryError> {
        self.text.clear();
        self.text.extend(first);
        let is_end = |byte: u8| {
            byte.is_ascii_whitespace()
                || matches!(byte, b',' | b';' | b'"' | b'(' | b')' | b'[' | b']' | b'{' | b'}')
        };
        while let Some(byte) = self.peek().filter(|byte| !is_end(*byte)) {
            self.text.push(byte);
            self.next += 1;
            if self.text.len() > TOKEN_MAX {
                return Err(
                    self.error(format!("a token is longer than the limit of {TOKEN_MAX} bytes"))
                );
            }
        }
        Ok(())
    }

    fn string(&mut self) -> Result<Token, HistoryError> {
        self.text.clear();
        loop {
            let byte = match self.take() {
                Some(b'"') => return Ok(Token::Text),
                Some(b'\\') => self.take().map(|escaped| match escaped {
                    b'n' => b'\n',
                    b't' => b'\t',
                    b'r' => b'\r',
                    other => other,
                }),
                byte => byte,
            };
            match byte {
                Some(byte) => self.text.push(byte),
                None => return Err(self.error("unterminated string")),
            }
            if self.text.len() > TOKEN_MAX {
                return Err(
                    self.error(format!("a string is longer than the limit of {TOKEN_MAX} bytes"))
                );
            }
        }
    }

    /// Skips whitespace and comments, and returns the next byte without consuming it.
    fn skip_whitespace(&mut self) -> Option<u8> {
        let mut is_comment = false;
        loop {
            let byte = self.peek()?;
            match byte {
                b'\n' => (self.current_line, is_comment) = (self.current_line + 1, false),
                b';' => is_comment = true,
                b'\r' => is_comment = false,
                _ if is_comment || byte == b',' || byte.is_ascii_whitespace() => {}
                _ => return Some(byte),
            }
            self.next += 1;
        }
    }

    /// Returns the next byte without consuming it, or `None` at the end of the input.
    #[inline]
    fn peek(&self) -> Option<u8> {
        self.input.get(self.next).copied()
    }

    fn take(&mut self) -> Option<u8> {
        let byte = self.peek()?;
        self.next += 1;
        self.current_line += u64::from(byte == b'\n');
        Some(byte)
    }
}

/// Parses a decimal integer. Returns `None` if the text is not an integer or does not fit in an
/// `i64`.
fn number(text: &[u8]) -> Option<i64> {
    let (is_negative, digits) = match text {
        [b'-', digits @ ..] => (true, digits),
        [b'+', digits @ ..] => (false, digits),
        digits => (false, digits),
    };
    if digits.is_empty() {
        return None;
    }
    digits.iter().try_fold(0_i64, |sum, digit| {
        let digit = i64::from(digit.checked_sub(b'0').filter(|digit| *digit < 10)?);
        let sum = sum.checked_mul(10)?;
        if is_negative { sum.checked_sub(digit) } else { sum.checked_add(digit) }
    })
}
