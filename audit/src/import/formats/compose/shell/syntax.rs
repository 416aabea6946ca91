//! Parses a shell script. Words keep their quotation marks, because they are expanded each time
//! that their command runs.

use std::collections::VecDeque;
use std::rc::Rc;

use super::super::{DEPTH_MAX, is_listed};
use super::Word;

/// The operators, each before its prefixes.
const OPERATORS: [&str; 19] = [
    "&&", "||", ";;", "<<<", "<<-", "<<", "&>>", "&>", ">>", ">&", "<&", ">", "<", ";", "&", "|",
    "(", ")", "\n",
];

/// Commands, each with the operator before it: `;`, `&&` or `||`.
pub(super) type List = Vec<(&'static str, Command)>;

pub(super) enum Command {
    Simple { words: Vec<Word>, redirections: Vec<(&'static str, Word)> },
    Not(Box<Command>),
    Pipeline(Vec<Command>),
    Group(List),
    Subshell(List),
    If { condition: List, then: List, otherwise: List },
    For { name: String, items: Vec<Word>, body: List },
    While { is_until: bool, condition: List, body: List },
    Case { subject: Word, arms: Vec<(Vec<Word>, List)> },
    Function { name: String, body: Rc<Command> },
}

enum Token {
    Word(Word),
    Operator(&'static str),
}

/// Returns `None` if the script is invalid or uses unsupported syntax.
pub(super) fn parse(script: &Word) -> Option<List> {
    let mut parser = Parser { tokens: tokenize(script)? };
    let list = parser.list(0)?;
    parser.tokens.is_empty().then_some(list)
}

/// Splits the text after an opening quotation mark or bracket at the matching `close`.
pub(super) fn enclosed(text: &str, close: char) -> Option<(&str, &str)> {
    let mut open = vec![close];
    let mut chars = text.chars();
    let mut previous = ' ';
    while let Some(&expected) = open.last() {
        let ch = chars.next()?;
        match ch {
            _ if ch == expected => _ = open.pop(),
            _ if expected == '\'' => {}
            '\\' => _ = chars.next(),
            '(' if previous == '$' || expected == ')' => open.push(')'),
            '{' if previous == '$' => open.push('}'),
            '\'' | '"' if expected != '"' => open.push(ch),
            _ => {}
        }
        previous = ch;
    }
    Some((text.get(..text.len() - chars.as_str().len() - 1)?, chars.as_str()))
}

/// Returns the text after the first word. Inside `[[ ]]`, operators are ordinary characters.
fn skip_word(mut rest: &str, is_in_test: bool) -> Option<&str> {
    let mut previous = ' ';
    loop {
        let mut chars = rest.chars();
        let Some(ch) = chars.next() else { return Some(rest) };
        let tail = chars.as_str();
        rest = match ch {
            '\\' => chars.next().map_or("", |_| chars.as_str()),
            '\'' | '"' | '`' => enclosed(tail, ch)?.1,
            '(' if "$=".contains(previous) || tail.starts_with('(') => enclosed(tail, ')')?.1,
            '{' if previous == '$' => enclosed(tail, '}')?.1,
            _ if " \t\n;".contains(ch) || !is_in_test && "&|<>()".contains(ch) => {
                return Some(rest);
            }
            _ => tail,
        };
        previous = ch;
    }
}

fn tokenize(script: &Word) -> Option<VecDeque<Token>> {
    let (mut tokens, mut here_documents) = (VecDeque::new(), Vec::new());
    let (mut rest, mut line, mut is_in_test) = (script.text.as_str(), script.location.line, false);
    while !rest.is_empty() {
        let start = rest;
        let operator = OPERATORS
            .into_iter()
            .find(|it| rest.starts_with(it) && (!is_in_test || it.starts_with([';', '\n'])));
        if let Some(tail) = rest.strip_prefix([' ', '\t']).or(rest.strip_prefix("\\\n")) {
            rest = tail;
        } else if rest.starts_with('#') {
            rest = rest.trim_start_matches(|ch| ch != '\n');
        } else if let Some(operator) = operator.filter(|_| !rest.starts_with("((")) {
            rest = rest.strip_prefix(operator)?;
            tokens.push_back(Token::Operator(operator));
            if matches!(operator, "<<" | "<<-") {
                here_documents.push(tokens.len());
            } else if operator == "\n" {
                for index in here_documents.drain(..) {
                    let Token::Word(delimiter) = tokens.get_mut(index)? else { return None };
                    rest = read_here_document(delimiter, rest);
                }
            }
        } else {
            rest = skip_word(rest, is_in_test && !rest.starts_with("]]"))?;
            let text = start.get(..start.len() - rest.len()).filter(|text| !text.is_empty())?;
            is_in_test = text == "[[" || is_in_test && text != "]]";
            let is_descriptor = rest.starts_with(['<', '>']) && text.parse::<u8>().is_ok();
            tokens.extend(
                (!is_descriptor).then(|| Token::Word(Word::new(text, &script.location.at(line)))),
            );
        }
        line += start.get(..start.len() - rest.len())?.matches('\n').count();
    }
    Some(tokens)
}

/// Replaces the delimiter with the quoted document, and returns the text after the document.
fn read_here_document<'t>(delimiter: &mut Word, mut rest: &'t str) -> &'t str {
    let end = delimiter.text.trim_matches(['\'', '"', '\\']);
    let mut body = String::new();
    while !rest.is_empty() {
        let (line, tail) = rest.split_once('\n').unwrap_or((rest, ""));
        rest = tail;
        if line.trim_start_matches('\t') == end {
            break;
        }
        body.extend([line, "\n"]);
    }
    let is_expanded = end == delimiter.text;
    delimiter.text = if is_expanded {
        format!("\"{}\"", body.replace('"', "\\\""))
    } else {
        format!("'{}'", body.replace('\'', "'\\''"))
    };
    delimiter.location.line += 1;
    rest
}

struct Parser {
    tokens: VecDeque<Token>,
}

impl Parser {
    fn peek(&self) -> &str {
        match self.tokens.front() {
            Some(Token::Word(word)) => &word.text,
            Some(Token::Operator(operator)) => operator,
            None => "",
        }
    }

    fn accept(&mut self, text: &str) -> bool {
        self.peek() == text && self.tokens.pop_front().is_some()
    }

    fn word(&mut self) -> Option<Word> {
        let Token::Word(word) = self.tokens.front()? else { return None };
        let word = word.clone();
        self.tokens.pop_front();
        Some(word)
    }

    fn skip_separators(&mut self) {
        while self.accept("\n") || self.accept(";") || self.accept("&") {}
    }

    fn list_until(&mut self, end: &str, depth: usize) -> Option<List> {
        self.list(depth).filter(|_| self.accept(end))
    }

    fn list(&mut self, depth: usize) -> Option<List> {
        let (mut list, mut operator) = (List::new(), ";");
        loop {
            self.skip_separators();
            if self.tokens.is_empty()
                || is_listed("then elif else fi do done esac } ) ;;", self.peek())
            {
                return (depth < DEPTH_MAX).then_some(list);
            }
            let is_negated = self.accept("!");
            let mut commands = vec![self.command(depth + 1)?];
            while self.accept("|") {
                self.skip_separators();
                commands.push(self.command(depth + 1)?);
            }
            let command =
                if commands.len() == 1 { commands.pop()? } else { Command::Pipeline(commands) };
            list.push((
                operator,
                if is_negated { Command::Not(Box::new(command)) } else { command },
            ));
            operator =
                ["&&", "||"].into_iter().find(|operator| self.accept(operator)).unwrap_or(";");
        }
    }

    fn command(&mut self, depth: usize) -> Option<Command> {
        if depth >= DEPTH_MAX {
            return None;
        }
        let keyword = ["(", "{", "if", "for", "while", "until", "case", "function"]
            .into_iter()
            .find(|keyword| self.accept(keyword));
        Some(match keyword {
            Some("(") => Command::Subshell(self.list_until(")", depth)?),
            Some("{") => Command::Group(self.list_until("}", depth)?),
            Some("if") => self.conditional(depth)?,
            Some("case") => self.case(depth)?,
            Some("for") => {
                let name = self.word()?;
                let items = if self.accept("in") {
                    std::iter::from_fn(|| self.word()).collect()
                } else {
                    vec![Word::new("\"$@\"", &name.location)]
                };
                self.list_until("do", depth)?;
                Command::For { name: name.text, items, body: self.list_until("done", depth)? }
            }
            Some(keyword @ ("while" | "until")) => Command::While {
                is_until: keyword == "until",
                condition: self.list_until("do", depth)?,
                body: self.list_until("done", depth)?,
            },
            _ if keyword.is_some() || matches!(self.tokens.get(1), Some(Token::Operator("("))) => {
                let name = self.word()?.text;
                if self.accept("(") && !self.accept(")") {
                    return None;
                }
                self.skip_separators();
                Command::Function { name, body: Rc::new(self.command(depth + 1)?) }
            }
            _ => self.simple()?,
        })
    }

    /// Parses words and redirections. The redirections after a compound command become a command
    /// without words.
    fn simple(&mut self) -> Option<Command> {
        let (mut words, mut redirections) = (Vec::new(), Vec::new());
        loop {
            match self.tokens.front() {
                Some(Token::Word(_)) => words.extend(self.word()),
                Some(&Token::Operator(operator)) if operator.contains(['<', '>']) => {
                    self.tokens.pop_front();
                    redirections.push((operator, self.word()?));
                }
                _ if words.is_empty() && redirections.is_empty() => return None,
                _ => return Some(Command::Simple { words, redirections }),
            }
        }
    }

    fn conditional(&mut self, depth: usize) -> Option<Command> {
        let (condition, then) = (self.list_until("then", depth)?, self.list(depth)?);
        let otherwise = if self.accept("elif") {
            vec![(";", self.conditional(depth + 1)?)]
        } else {
            self.accept("else");
            self.list_until("fi", depth)?
        };
        Some(Command::If { condition, then, otherwise })
    }

    fn case(&mut self, depth: usize) -> Option<Command> {
        let subject = self.word().filter(|_| self.accept("in"))?;
        let mut arms = Vec::new();
        loop {
            self.skip_separators();
            if self.accept("esac") {
                return Some(Command::Case { subject, arms });
            }
            self.accept("(");
            let mut patterns = Vec::new();
            while !self.accept(")") {
                patterns.push(self.word()?);
                self.accept("|");
            }
            arms.push((patterns, self.list(depth)?));
            self.accept(";;");
        }
    }
}

/// Returns the words between the parentheses of an array.
pub(super) fn array_items(list: &Word) -> Option<Vec<Word>> {
    Some(
        tokenize(list)?
            .into_iter()
            .filter_map(|token| if let Token::Word(word) = token { Some(word) } else { None })
            .collect(),
    )
}
