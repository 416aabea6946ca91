//! Rewrites YAML that real loaders accept, but that the YAML 1.2 grammar forbids.
//!
//! Compose, Kubernetes and SnakeYAML follow libyaml, which ignores indentation inside brackets and
//! quotes, and needs no space before a comment that follows them. The rewrite adds the missing
//! indentation and removes comments, in a single pass. It changes no value and no line number.

/// The maximum size of the rewritten text.
const BYTES_MAX: usize = 64 << 20;

#[derive(Default)]
struct Rewriter {
    output: String,
    /// The number of open brackets and braces.
    flow_depth: usize,
    /// The character that closes the current quoted scalar.
    quote: Option<char>,
    /// The column of the key or the dash that the current value belongs to.
    parent_column: usize,
    /// Whether a plain scalar or a block scalar is open. Brackets and quotes in such a scalar are
    /// ordinary text.
    is_in_scalar: bool,
}

/// Returns the rewritten text, or `None` if it would be too large.
pub(super) fn rewrite(text: &str) -> Option<String> {
    let mut rewriter = Rewriter::default();
    for line in text.lines() {
        rewriter.line(line);
        rewriter.output.push('\n');
        if rewriter.output.len() > BYTES_MAX {
            return None;
        }
    }
    Some(rewriter.output)
}

fn starts_with_separator(text: &str) -> bool {
    text.is_empty() || text.starts_with([' ', '\t'])
}

impl Rewriter {
    fn line(&mut self, line: &str) {
        let content = line.trim_start_matches([' ', '\t']);
        if let Some((marker @ ("---" | "..."), rest)) =
            line.split_at_checked(3).filter(|(_, rest)| starts_with_separator(rest))
        {
            *self = Self { output: std::mem::take(&mut self.output) + marker, ..Self::default() };
            self.tokens(rest);
        } else if self.flow_depth > 0 || self.quote.is_some() {
            self.output += &" ".repeat(self.parent_column + 2);
            self.tokens(content);
        } else if self.is_in_scalar
            && (content.is_empty() || line.len() - content.len() > self.parent_column)
        {
            self.output += line;
        } else {
            self.is_in_scalar = false;
            self.tokens(line);
        }
    }

    fn tokens(&mut self, line: &str) {
        let mut rest = line;
        let mut node_column = None;
        while let Some(ch) = rest.chars().next() {
            let column = line.len() - rest.len();
            let after = rest.get(ch.len_utf8()..).unwrap_or_default();
            let is_flow = self.flow_depth > 0;
            let mut length = ch.len_utf8();
            if !ch.is_ascii_whitespace() {
                node_column.get_or_insert(column);
            }
            match ch {
                '\\' if self.quote == Some('"') => {
                    length += after.chars().next().map_or(0, char::len_utf8);
                }
                _ if self.quote.is_some() => self.quote = self.quote.filter(|quote| *quote != ch),
                ' ' | '\t' => {}
                '#' if !self.is_in_scalar || self.output.ends_with([' ', '\t']) => return,
                ':' if starts_with_separator(after) || (is_flow && !self.is_in_scalar) => {
                    self.is_in_scalar = false;
                    if !is_flow {
                        self.parent_column = node_column.take().unwrap_or(column);
                    }
                    if after.starts_with('\t') {
                        self.output += ": ";
                        rest = after.trim_start_matches('\t');
                        continue;
                    }
                }
                '[' | '{' if is_flow || !self.is_in_scalar => {
                    (self.flow_depth, self.is_in_scalar) = (self.flow_depth + 1, false);
                }
                ']' | '}' if is_flow => {
                    (self.flow_depth, self.is_in_scalar) = (self.flow_depth - 1, false);
                }
                ',' if is_flow => self.is_in_scalar = false,
                _ if self.is_in_scalar => {}
                '-' | '?' if !is_flow && starts_with_separator(after) => {
                    (self.parent_column, node_column) = (column, None);
                }
                '"' | '\'' => self.quote = Some(ch),
                '&' | '!' | '*' => {
                    length = rest.find([' ', '\t', ',', ']', '}']).unwrap_or(rest.len());
                }
                _ => {
                    if let Some(scalar) = scalar_to_quote(rest, is_flow) {
                        self.output += &format!("'{}'", scalar.replace('\'', "''"));
                        rest = rest.get(scalar.len()..).unwrap_or_default();
                        continue;
                    }
                    self.is_in_scalar = true;
                }
            }
            let (token, tail) = rest.split_at(length);
            self.output += token;
            rest = tail;
        }
    }
}

/// Returns the scalar at the start of `text` if it needs quotes: a lone dash in brackets, or a
/// placeholder such as `@project.version@`, which Maven replaces before Spring reads the file.
fn scalar_to_quote(text: &str, is_flow: bool) -> Option<&str> {
    if is_flow {
        return text.strip_prefix('-')?.starts_with([',', ']', '}']).then_some("-");
    }
    let (name, _) = text.strip_prefix('@')?.split_once('@')?;
    if name.contains([' ', '\t']) { None } else { text.split(" #").next().map(str::trim_end) }
}
