//! Highlights the book's code listings when a page is rendered, so the colors need no script.
//!
//! One lexer finds comments, strings and words, and a [`Syntax`] describes each language. That is
//! enough for short listings. A grammar-based highlighter would add a regular expression engine and
//! its grammars to every build of the program.

use tribunal_console::markup;

/// The role of a token. `book.css` has a light and a dark color for each role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TokenKind {
    Comment,
    String,
    Number,
    Keyword,
    /// A type, a key, an XML element or a command-line option.
    Name,
    /// A function, a macro or a shell command.
    Call,
}

impl TokenKind {
    fn class(self) -> &'static str {
        match self {
            Self::Comment => "comment",
            Self::String => "string",
            Self::Number => "number",
            Self::Keyword => "keyword",
            Self::Name => "name",
            Self::Call => "call",
        }
    }
}

/// The rules that give a word its role if the word is not a keyword.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    Program,
    /// A configuration format, in which the given character follows a key.
    Settings(char),
    Shell,
    Xml,
}

#[derive(Clone, Copy)]
struct Syntax {
    family: Family,
    /// The delimiters that open and close a comment.
    comments: &'static [(&'static str, &'static str)],
    /// The delimiters that open and close a string, longest first, and whether a backslash escapes
    /// the next character.
    strings: &'static [(&'static str, &'static str, bool)],
    /// The keywords, separated by spaces.
    keywords: &'static str,
}

const DOUBLE: (&str, &str, bool) = ("\"", "\"", true);
const TRIPLE: (&str, &str, bool) = ("\"\"\"", "\"\"\"", true);
const SINGLE: (&str, &str, bool) = ("'", "'", true);
const LITERAL: (&str, &str, bool) = ("'", "'", false);
const HASH: &[(&str, &str)] = &[("#", "\n")];
const SLASHES: &[(&str, &str)] = &[("//", "\n"), ("/*", "*/")];

/// Returns the syntax for the label of a fenced code block, such as `rust` or `toml snippet`.
fn syntax(label: &str) -> Option<Syntax> {
    let new =
        |family, comments, strings, keywords| Some(Syntax { family, comments, strings, keywords });
    match label.split([' ', ',']).next()? {
        // A single quote usually starts a lifetime, so the only character literal listed is the one
        // that would open a string.
        "rust" => new(
            Family::Program,
            SLASHES,
            &[("r#\"", "\"#", false), ("'\"", "'", false), DOUBLE],
            "as async await break const continue crate dyn else enum false fn for if impl in let \
             loop match mod move mut pub ref return self static struct super trait true type use \
             where while",
        ),
        "java" => new(
            Family::Program,
            SLASHES,
            &[TRIPLE, DOUBLE, SINGLE],
            "boolean break catch class continue else false final finally for if import int long \
             new null private public return static this throw throws true try var void while",
        ),
        "js" => new(
            Family::Program,
            SLASHES,
            &[("`", "`", true), DOUBLE, SINGLE],
            "async await break catch class const continue else export false finally for from \
             function if import let new null of return throw true try while",
        ),
        "python" => new(
            Family::Program,
            HASH,
            &[TRIPLE, DOUBLE, SINGLE],
            "False None True and as assert async await break class continue def elif else except \
             finally for from if import in is lambda not or pass raise return try while with",
        ),
        "sql" => new(
            Family::Program,
            &[("--", "\n")],
            &[LITERAL],
            "AND BEGIN COMMIT CONFLICT DELETE DO FROM INSERT INTO NOTHING ON OR ROLLBACK SELECT \
             SET UPDATE VALUES WHERE",
        ),
        "toml" | "properties" => {
            new(Family::Settings('='), HASH, &[TRIPLE, DOUBLE, LITERAL], "false true")
        }
        "yaml" | "json" => new(Family::Settings(':'), HASH, &[DOUBLE, LITERAL], "false null true"),
        "sh" => new(
            Family::Shell,
            HASH,
            &[DOUBLE, LITERAL],
            "do done else export fi for if in then while",
        ),
        "xml" => new(Family::Xml, &[("<!--", "-->")], &[DOUBLE], ""),
        _ => None,
    }
}

/// Returns the code as HTML, or as escaped text if the language is unknown. No element spans a line
/// break, so the caller can split the result into lines.
pub(super) fn html(label: &str, code: &str) -> String {
    // The book labels a block of `tribunal` commands as `text`, like the output that follows it.
    let is_commands = label == "text" && code.lines().all(|line| line.starts_with("tribunal "));
    let Some(syntax) = syntax(if is_commands { "sh" } else { label }) else {
        return markup::content(code);
    };
    let mut html = String::new();
    let mut done = 0;
    while done < code.len() {
        let (before, rest) = code.split_at(done);
        let (length, role) = syntax.token(before, rest);
        let wrap = |line: &str| match role {
            Some(role) if !line.is_empty() => {
                format!("<span class=\"{}\">{}</span>", role.class(), markup::content(line))
            }
            _ => markup::content(line),
        };
        html += &rest.split_at(length).0.split('\n').map(wrap).collect::<Vec<_>>().join("\n");
        done += length;
    }
    html
}

impl Syntax {
    /// Returns the length in bytes and the role of the token at the start of `rest`, which follows
    /// `before`.
    fn token(&self, before: &str, rest: &str) -> (usize, Option<TokenKind>) {
        // A `#` inside a word, as in a URL, does not start a comment.
        let is_inside_word =
            rest.starts_with('#') && before.ends_with(|letter: char| !letter.is_whitespace());
        if let Some((open, close)) =
            self.comments.iter().find(|(open, _)| rest.starts_with(open) && !is_inside_word)
        {
            return (
                delimited(rest, open, close, false).unwrap_or(rest.len()),
                Some(TokenKind::Comment),
            );
        }
        let is_key = |length: usize| match self.family {
            Family::Settings(separator) => {
                let after = rest.split_at(length).1.trim_start_matches(' ').strip_prefix(separator);
                // A colon also occurs inside YAML values, such as `localhost:9092`.
                after
                    .is_some_and(|after| separator == '=' || after.starts_with(char::is_whitespace))
            }
            _ => false,
        };
        if let Some(length) = self
            .strings
            .iter()
            .find_map(|(open, close, escapes)| delimited(rest, open, close, *escapes))
        {
            return (
                length,
                Some(if is_key(length) { TokenKind::Name } else { TokenKind::String }),
            );
        }
        match rest.find(|letter| !self.is_in_word(letter)).unwrap_or(rest.len()) {
            0 => (rest.chars().next().map_or(0, char::len_utf8), None),
            length if is_key(length) => (length, Some(TokenKind::Name)),
            length => {
                let (word, after) = rest.split_at(length);
                (length, self.role_of_word(before, word, after))
            }
        }
    }

    fn is_in_word(&self, letter: char) -> bool {
        let punctuation = match self.family {
            Family::Program => "_",
            Family::Settings(_) | Family::Xml => "_-.",
            Family::Shell => "_-./=:,@",
        };
        letter.is_alphanumeric() || punctuation.contains(letter)
    }

    fn role_of_word(&self, before: &str, word: &str, after: &str) -> Option<TokenKind> {
        if self.keywords.split(' ').any(|keyword| keyword == word) {
            return Some(TokenKind::Keyword);
        }
        let is_number =
            word.trim_start_matches('-').starts_with(|letter: char| letter.is_ascii_digit());
        let line = before.rsplit('\n').next().unwrap_or_default().trim();
        match self.family {
            Family::Program | Family::Settings(_) if is_number => Some(TokenKind::Number),
            Family::Program if word.starts_with(char::is_uppercase) => Some(TokenKind::Name),
            Family::Program => {
                (after.starts_with('(') || after.starts_with("!(")).then_some(TokenKind::Call)
            }
            Family::Settings(_) => {
                (matches!(line, "[" | "[[") && after.starts_with(']')).then_some(TokenKind::Keyword)
            }
            Family::Shell if word.starts_with('-') || before.ends_with('$') => {
                Some(TokenKind::Name)
            }
            Family::Shell => {
                let is_first = line.is_empty() && !before.trim_end().ends_with('\\');
                (is_first || line.ends_with(['|', '&', ';'])).then_some(TokenKind::Call)
            }
            Family::Xml => (line.ends_with('<') || line.ends_with("</")).then_some(TokenKind::Name),
        }
    }
}

/// If `text` starts with `open`, returns the length in bytes up to and including the matching
/// `close`.
fn delimited(text: &str, open: &str, close: &str, escapes: bool) -> Option<usize> {
    let mut letters = text.strip_prefix(open)?.chars();
    loop {
        if let Some(after) = letters.as_str().strip_prefix(close) {
            return Some(text.len() - after.len());
        }
        if letters.next()? == '\\' && escapes {
            letters.next();
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag, TextMergeStream};
    use tribunal_book::PAGES;

    use super::*;

    /// Lists the highlighted tokens as `role:text`.
    fn tokens(label: &str, code: &str) -> String {
        let html = html(label, code);
        let spans =
            html.split("<span class=\"").skip(1).filter_map(|rest| rest.split_once("</span>"));
        spans.map(|(span, _)| span.replacen("\">", ":", 1)).collect::<Vec<_>>().join(" ")
    }

    fn without_tags(html: &str) -> String {
        html.split('<').map(|part| part.split_once('>').map_or(part, |(_, text)| text)).collect()
    }

    #[test]
    fn tokenizes_each_language() {
        for (label, code, expected) in [
            (
                "rust",
                "fn f(c: &Cx<'_>, d: &'a u8) // it's \"x\"\n",
                "keyword:fn call:f name:Cx comment:// it's \"x\"",
            ),
            (
                "rust",
                r#"iffy != 0x7f; g!("a\"//", '"')"#,
                r#"number:0x7f call:g string:"a\"//" string:'"'"#,
            ),
            ("rust", "r#\"a \"b\"\nif\"#", "string:r#\"a \"b\" string:if\"#"),
            (
                "toml snippet",
                "[[a]]\nb-c = { \"d.e\" = 1 } # f",
                "keyword:a name:b-c name:\"d.e\" number:1 comment:# f",
            ),
            ("toml", "pin = \"fetch #3\"", "name:pin string:\"fetch #3\""),
            (
                "sh",
                "for x in 06-a; do\n  b --c 'd\\' \\\n e#f\n",
                "keyword:for keyword:in keyword:do call:b name:--c string:'d\\'",
            ),
            (
                "python",
                "if x is None: f('#')  # y",
                "keyword:if keyword:is keyword:None call:f string:'#' comment:# y",
            ),
            ("java", "/* a */ catch (Failed e)", "comment:/* a */ keyword:catch name:Failed"),
            ("sql", "SET a = 'b' -- c", "keyword:SET string:'b' comment:-- c"),
            ("yaml", "- runs-on: host:x\n", "name:runs-on"),
            (
                "json",
                "{\"a\": [\"b\", -1, null]}",
                "name:\"a\" string:\"b\" number:-1 keyword:null",
            ),
            ("xml", "<a b=\"c\">d</a>", "name:a string:\"c\" name:a"),
            ("text", "tribunal run 06-lost-ack --long\n", "call:tribunal name:--long"),
            ("text", "tribunal run x\n  1.000s p1 sends \"a\"\n", ""),
        ] {
            assert_eq!(tokens(label, code), expected, "{label}: {code}");
        }
    }

    #[test]
    fn highlights_book_listings_without_changing_text() {
        let mut listings = 0;
        for (name, markdown) in PAGES {
            let mut events = TextMergeStream::new(Parser::new(markdown));
            while let Some(event) = events.next() {
                let Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(label))) = event else {
                    continue;
                };
                let Some(Event::Text(code)) = events.next() else { continue };
                let html = html(&label, &code);
                assert_eq!(without_tags(&html), markup::content(&code), "{name}");
                if !matches!(&*label, "text" | "") {
                    assert!(
                        html.contains("<span"),
                        "{name}: a `{label}` listing is not highlighted; add the language to \
                         `syntax`"
                    );
                    listings += 1;
                }
            }
        }
        assert!(listings > 100, "the book has only {listings} listings");
    }

    proptest! {
        #[test]
        fn incomplete_code_keeps_text_and_closes_spans(
            label in "rust|java|python|sql|toml|yaml|sh|xml",
            code in "[ar1é✓\"'#/*<>&=:!\\\\\n -]{0,24}",
        ) {
            let html = html(&label, &code);
            prop_assert_eq!(without_tags(&html), markup::content(&code));
            prop_assert!(
                html.lines()
                    .all(|line| line.matches("<span").count() == line.matches("</span>").count())
            );
        }
    }
}
