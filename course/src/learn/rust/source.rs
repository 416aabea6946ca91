//! Generates the starter, the solution and the `kafka` support crate from the library's source
//! code.

use tribunal_console::text::wrapped;
use tribunal_core::KAFKA_SOURCES as SOURCES;

/// The source of the support crate, without the built-in functions.
const PRELUDE: &str = include_str!("../../../exercises/rust/kafka.rs");

/// The library file and the name of each function that students implement.
pub(super) const EXERCISES: &[(&str, &str)] = &[
    ("replica/leader.rs", "lowest_end"),
    ("log/epochs.rs", "end_offset_for"),
    ("log/cleaner/run.rs", "why_dropped"),
    ("client/assignor/round_robin.rs", "assign"),
];

/// The maximum line width in the student's file.
const WIDTH: usize = 80;

/// A function that was extracted from the library's source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Function {
    /// The lines of the function's doc comment, without the `///` prefix.
    doc: Vec<String>,
    /// The function's signature up to the opening brace, on one line.
    signature: String,
    /// The lines between the braces.
    body: String,
}

impl Function {
    /// Extracts a function from the library's source.
    ///
    /// Panics if the function does not exist. A test loads every exercise to catch missing
    /// functions.
    pub(super) fn from_library(file: &str, name: &str) -> Self {
        let found = SOURCES
            .iter()
            .find(|(path, _)| *path == file)
            .and_then(|(_, source)| Self::extract(source, name));
        found.unwrap_or_else(|| {
            panic!(
                "cannot find the function `{name}` in {file}, or the file is not listed in \
                 `SOURCES`"
            )
        })
    }

    /// Extracts a function by relying on rustfmt's layout: the function ends at the first `}` with
    /// the same indentation as its `fn`.
    fn extract(source: &str, name: &str) -> Option<Self> {
        let lines: Vec<&str> = source.lines().collect();
        let is_start = |line: &&str| {
            line.contains(&format!("fn {name}(")) && !line.trim_start().starts_with("//")
        };
        let start = lines.iter().position(is_start)?;
        let indent = lines.get(start)?.chars().take_while(|ch| *ch == ' ').count();
        let inner = |line: &&str| line.get(indent..).unwrap_or_default().to_owned();
        let (before, from) = lines.split_at(start);
        let length = from.iter().position(|line| inner(line) == "}")?;
        let (code, _) = from.split_at(length);
        let opening = code.iter().position(|line| line.ends_with('{'))?;
        let (signature, body) = code.split_at(opening + 1);
        let is_head = |line: &&&str| {
            line.trim_start().starts_with("///") || line.trim_start().starts_with("#[")
        };
        let mut doc: Vec<_> = before
            .iter()
            .rev()
            .take_while(is_head)
            .filter_map(|line| line.trim_start().strip_prefix("///"))
            .collect();
        doc.reverse();
        let signature = signature.iter().map(|line| line.trim()).collect::<Vec<_>>().join(" ");
        // Remove the function's visibility modifier, such as `pub`.
        let (_, signature) = signature.split_once("fn ")?;
        Some(Self {
            doc: doc
                .into_iter()
                .map(|line| line.strip_prefix(' ').unwrap_or(line).to_owned())
                .collect(),
            signature: format!("pub fn {}", signature.trim_end_matches('{').trim())
                .replace("( ", "(")
                .replace(", )", ")"),
            body: body.iter().map(|line| inner(line) + "\n").collect(),
        })
    }

    /// Returns the signature, such as `pub fn lowest_end(leader_end: Offset, …) -> Offset`.
    pub(super) fn signature(&self) -> &str {
        &self.signature
    }

    /// Returns the parameters with their types.
    fn parameters(&self) -> Vec<&str> {
        let (_, rest) = self.signature.split_once('(').unwrap_or_default();
        let (list, _) = rest.rsplit_once(") ->").unwrap_or((rest, ""));
        // A comma inside a type, as in `BTreeMap<String, u32>`, does not separate parameters.
        let mut depth = 0_i32;
        let separates = |ch: char| {
            depth +=
                i32::from(matches!(ch, '<' | '(' | '[')) - i32::from(matches!(ch, '>' | ')' | ']'));
            ch == ',' && depth == 0
        };
        list.split(separates).map(str::trim).filter(|parameter| !parameter.is_empty()).collect()
    }

    /// Formats the function with a different body, and wraps its doc comment and signature to the
    /// line width.
    fn with_body(&self, body: &str) -> String {
        let width = i32::try_from(WIDTH - "/// ".len()).unwrap_or(i32::MAX);
        let paragraphs = self.doc.join("\n").replace("\n\n", "\u{1f}").replace('\n', " ");
        let paragraphs =
            paragraphs.split('\u{1f}').map(|paragraph| wrapped(paragraph, width).join("\n"));
        let doc = paragraphs.collect::<Vec<_>>().join("\n\n");
        let doc: String =
            doc.lines().map(|line| format!("/// {line}").trim_end().to_owned() + "\n").collect();
        let head = if self.signature.chars().count() + 2 <= WIDTH {
            self.signature.clone()
        } else {
            let (name, rest) = self.signature.split_once('(').unwrap_or_default();
            let (_, result) = rest.rsplit_once(") ->").unwrap_or_default();
            let parameters = self
                .parameters()
                .into_iter()
                .map(|parameter| format!("    {parameter},\n"))
                .collect::<String>();
            format!("{name}(\n{parameters}) ->{result}")
        };
        format!("{doc}{head} {{\n{body}}}\n")
    }

    /// Returns the starter file, whose function body calls the built-in function.
    pub(super) fn starter(&self) -> String {
        let name =
            self.signature.trim_start_matches("pub fn ").split('(').next().unwrap_or_default();
        let names =
            self.parameters().into_iter().filter_map(|parameter| parameter.split(':').next());
        let call = format!("kafka::{name}({})", names.collect::<Vec<_>>().join(", "));
        let body = format!(
            "    // Replace this call to the built-in function with your own code.\n    {call}\n"
        );
        format!("use kafka::*;\n\n{}", self.with_body(&body))
    }

    /// Returns the solution file, which contains the library's implementation.
    pub(super) fn solution(&self) -> String {
        format!("use kafka::*;\n\n{}", self.with_body(&self.body))
    }
}

/// Returns the source of the `kafka` crate, which contains the types and the built-in functions.
/// Each built-in function keeps track of whether it was called.
pub(super) fn library() -> String {
    let mut text = PRELUDE.to_owned();
    for (file, name) in EXERCISES {
        let Function { signature, body, .. } = Function::from_library(file, name);
        text += &format!(
            "/// The built-in function, which the starter calls. Your answer must not call it.\n\
             {signature} {{\n    ASKED_KAFKA.store(true, Relaxed);\n{body}}}\n\n"
        );
    }
    let assignor = |name| Function::from_library("client/assignor/mod.rs", name);
    let helper = |function: Function| format!("{}\n", function.with_body(&function.body));
    text += &helper(assignor("subscribed_partitions"));
    let methods = ["sort_key", "is_subscribed_to"].map(|name| helper(assignor(name))).concat();
    text + &format!("impl AssignorMember {{\n{methods}}}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_function_with_doc_comment() {
        let source = "/// Not this.\nfn other(a: u8) {}\n\nimpl X {\n    /// One.\n    ///\n    /// Two.\n    #[must_use]\n    pub(super) fn it(\n        &self,\n        b: Map<u8, u8>,\n    ) -> u8 {\n        if b {\n            1\n        }\n    }\n\n    fn next() {}\n}\n";
        let function = Function::extract(source, "it").expect("the source defines the function");
        assert_eq!(function.doc, ["One.", "", "Two."]);
        assert_eq!(function.signature, "pub fn it(&self, b: Map<u8, u8>) -> u8");
        assert_eq!(function.parameters(), ["&self", "b: Map<u8, u8>"]);
        assert_eq!(function.body, "    if b {\n        1\n    }\n");
        assert_eq!(Function::extract(source, "none"), None);
    }
}
