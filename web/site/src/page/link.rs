//! Encodes a run and one of its frames as a URL fragment, using the options of `tribunal watch`:
//!
//! ```text
//! 06-lost-ack?seed=7&set=producer.shop.acks=all&fault=at=2s,crash=b1&at=431&view=messages
//! ```
//!
//! A link contains only characters that browsers and chat applications leave unchanged. `+` encodes
//! a space. Quotes and spaces are omitted from a fault if the parser can restore them.
//!
//! Invariant: [`FrameLink::parse`] reads everything that `Display` writes, and the round trip
//! reproduces the command exactly.

use std::fmt::{self, Display, Write as _};
use std::io::Read as _;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use tribunal_core::trace::REVISION;
use tribunal_core::trace::internal::{InvalidOption, RunReference, run_options};

/// The options that select a frame of a run, which `tribunal watch` has too.
pub(crate) const FRAME_OPTIONS: [&str; 4] = ["at", "view", "partition", "follow"];
/// The options that only a link has.
const LINK_OPTIONS: [&str; 7] =
    ["moment", "compare", "figure", "sort", "filter", "revision", "toml"];
/// The maximum decompressed size of a scenario in a link, in bytes. Without a limit, a few
/// kilobytes could expand to gigabytes.
const TEXT_MAX: u64 = 1 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FrameLink {
    /// The name of an embedded scenario, or of a file that the web page has loaded.
    pub story: String,
    /// The options, in order.
    pub options: Vec<(String, String)>,
}

impl FrameLink {
    /// Parses a URL fragment, with or without the leading `#`. Returns an error message if the
    /// fragment has an unknown option.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim().trim_start_matches('#');
        let (scenario_name, options) = text.split_once('?').unwrap_or((text, ""));
        let mut link = Self { story: percent_decode(scenario_name), options: Vec::new() };
        for part in options.split('&').filter(|part| !part.is_empty()) {
            let (name, value) = part.split_once('=').unwrap_or((part, ""));
            // Stored links can spell `randomness` as `luck`.
            let name = if name == "luck" { run_options::RANDOMNESS.name } else { name };
            let of_run = run_options::ALL.map(|option| option.name);
            let known = [of_run.as_slice(), &FRAME_OPTIONS, &LINK_OPTIONS].concat();
            if !known.contains(&name) {
                return Err(format!(
                    "unknown option `{name}` in the link; expected one of: {}",
                    known.join(", ")
                ));
            }
            let value = percent_decode(value);
            link.options
                .push((name.to_owned(), if name == "fault" { long_fault(&value) } else { value }));
        }
        Ok(link)
    }

    /// Returns the link for a command such as `tribunal watch 06-lost-ack --at 431`.
    #[must_use]
    pub fn from_command(command: &str) -> Self {
        let mut words = shlex::split(command).unwrap_or_default().into_iter().skip(2);
        let scenario_name = words.next().unwrap_or_default();
        let mut options = Vec::new();
        while let (Some(name), Some(value)) = (words.next(), words.next()) {
            options.push((name.trim_start_matches("--").to_owned(), value));
        }
        Self { story: scenario_name, options }
    }

    /// Returns the run that the link selects.
    pub(crate) fn run(&self) -> Result<RunReference, InvalidOption> {
        let mut run = RunReference::new(&self.story);
        for (name, value) in &self.options {
            run.add_option(name, value)?;
        }
        Ok(run)
    }

    /// Returns the value of an option. If the option is repeated, the last value wins, as on the
    /// command line.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.options
            .iter()
            .rev()
            .find(|(candidate, _)| candidate == name)
            .map(|(_, value)| value.as_str())
    }

    #[must_use]
    pub fn with(mut self, name: &str, value: String) -> Self {
        self.options.push((name.to_owned(), value));
        self
    }

    /// Returns a copy that contains a scenario's text. The link names this revision, so that a later
    /// release knows which defaults the text relies on.
    pub(crate) fn with_scenario(&self, text: &str) -> Self {
        let link = self.without(&["revision", "toml"]);
        link.with("revision", REVISION.to_string()).with("toml", compress(text))
    }

    pub(crate) fn without(&self, names: &[&str]) -> Self {
        let options = self
            .options
            .iter()
            .filter(|(name, _)| !names.contains(&name.as_str()))
            .cloned()
            .collect();
        Self { story: self.story.clone(), options }
    }

    /// Returns the link without the options that change what its scenario does.
    pub(crate) fn without_changes(&self) -> Self {
        let changes = run_options::ALL.iter().filter(|option| option.changes_scenario);
        self.without(&Vec::from_iter(changes.map(|option| option.name)))
    }

    /// Returns the link without the last `count` values of an option.
    pub(crate) fn without_last(&self, name: &str, count: usize) -> Self {
        let mut link = self.clone();
        for _ in 0..count.min(self.options.len()) {
            link.options
                .iter()
                .rposition(|(own, _)| own == name)
                .map(|index| link.options.remove(index));
        }
        link
    }
}

impl From<&RunReference> for FrameLink {
    fn from(run: &RunReference) -> Self {
        let options = run.options().into_iter().map(|(name, value)| (name.to_owned(), value));
        Self { story: run.scenario.clone(), options: options.collect() }
    }
}

impl Display for FrameLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", percent_encode(&self.story))?;
        for (index, (name, value)) in self.options.iter().enumerate() {
            let value = if name == "fault" { short_fault(value) } else { value.clone() };
            write!(f, "{}{name}={}", if index == 0 { '?' } else { '&' }, percent_encode(&value))?;
        }
        Ok(())
    }
}

/// The characters that a link percent-encodes. A space is written as `+` instead.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b' ')
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b':')
    .remove(b',')
    .remove(b'/')
    .remove(b'=')
    .remove(b'@')
    .remove(b'(')
    .remove(b')');

fn percent_encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string().replace(' ', "+")
}

/// Decodes percent-encoded text. A `%` that is not followed by two hex digits is kept, because
/// people also write links by hand.
fn percent_decode(text: &str) -> String {
    percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

/// Shortens `at = "2s", crash = "b1"` to `at=2s,crash=b1`, provided that [`long_fault`] can restore
/// the original.
fn short_fault(fault: &str) -> String {
    let short = fault
        .replace(" = ", "=")
        .replace(", ", ",")
        .replace("{ ", "{")
        .replace(" }", "}")
        .replace('"', "");
    if long_fault(&short) == fault { short } else { fault.to_owned() }
}

/// Restores the spaces and quotes of a shortened fault, leaving numbers unquoted. A fault that
/// already contains quotes is returned unchanged.
fn long_fault(short: &str) -> String {
    if short.contains(['"', '\'']) {
        return short.to_owned();
    }
    let mut out = String::with_capacity(short.len() * 2);
    let mut rest = short;
    while let Some(ch) = rest.chars().next() {
        let token = rest.split(['=', ',', '{', '}', '[', ']']).next().unwrap_or_default();
        if token.is_empty() {
            match ch {
                '=' => out.push_str(" = "),
                ',' => out.push_str(", "),
                '{' => out.push_str("{ "),
                '}' => out.push_str(" }"),
                other => out.push(other),
            }
            rest = rest.get(ch.len_utf8()..).unwrap_or_default();
            continue;
        }
        rest = rest.get(token.len()..).unwrap_or_default();
        let token = token.trim();
        let is_bare = rest.starts_with('=')
            || token.parse::<i64>().is_ok()
            || matches!(token, "true" | "false");
        if is_bare {
            out.push_str(token);
        } else {
            write!(out, "\"{token}\"").expect("writing to a String cannot fail");
        }
    }
    out
}

/// Compresses a string and encodes it as URL-safe Base64.
#[must_use]
pub fn compress(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut encoder = DeflateEncoder::new(text.as_bytes(), Compression::best());
    encoder.read_to_end(&mut bytes).expect("reading from memory cannot fail");
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Decodes a text that [`compress`] produced. Returns an error if the input is corrupt or the text
/// is too long.
pub fn decompress(compressed: &str) -> Result<String, String> {
    let corrupt =
        || "the scenario in the link is corrupt; check that you copied the whole link".to_owned();
    let bytes = URL_SAFE_NO_PAD.decode(compressed).map_err(|_| corrupt())?;
    let mut text = Vec::new();
    DeflateDecoder::new(bytes.as_slice())
        .take(TEXT_MAX + 1)
        .read_to_end(&mut text)
        .map_err(|_| corrupt())?;
    if u64::try_from(text.len()).unwrap_or(u64::MAX) > TEXT_MAX {
        return Err("the scenario in the link is larger than 1 MiB".to_owned());
    }
    String::from_utf8(text).map_err(|_| corrupt())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_preserves_command_options() {
        let command = "tribunal watch 06-lost-ack --seed 0x7 --set producer.shop.acks=all --fault \
                       'at = \"2s\", crash = \"b1\"' --choose 'loss b2->b3 fetch-response #17 = \
                       drop' --at 431 --view messages";
        let link = FrameLink::from_command(command);
        let text = link.to_string();
        assert_eq!(
            text,
            "06-lost-ack?seed=0x7&set=producer.shop.acks=all&fault=at=2s,crash=b1&choose=loss+b2-%\
             3Eb3+fetch-response+%2317+=+drop&at=431&view=messages"
        );
        assert_eq!(FrameLink::parse(&format!("#{text}")), Ok(link));
    }

    #[test]
    fn accepts_legacy_randomness_option() {
        assert_eq!(
            FrameLink::parse("00-tour?luck=seeded"),
            Ok(FrameLink::from_command("tribunal watch 00-tour --randomness seeded"))
        );
    }

    #[test]
    fn faults_round_trip() {
        for fault in [
            "at = \"1.284s\", crash = \"leader(orders-0)\", restart-after = \"1s\"",
            "at = \"2s\", cut = [\"b1\", [\"b2\", \"b3\"]], heal-after = \"3s\"",
            "at = \"2s\", delay = { from = \"b1\", to = [\"b2\"], by = \"300ms\" }",
            "at = \"2s\", disk = { of = \"b1\", fault = \"sync-fails\", times = 1 }",
            "at=\"2s\",crash='b1'",
            "at = \"2s\", crash = \"7\"",
            "at = \"\", crash = \"a, b = c\"",
            "",
        ] {
            let link = FrameLink {
                story: "x".to_owned(),
                options: vec![("fault".to_owned(), fault.to_owned())],
            };
            assert_eq!(FrameLink::parse(&link.to_string()), Ok(link), "{fault}");
        }
    }

    #[test]
    fn encodes_only_reserved_characters() {
        let text = "a-._~:,/=@() +&#%é";
        let encoded = "a-._~:,/=@()+%2B%26%23%25%C3%A9";
        assert_eq!(percent_encode(text), encoded);
        assert_eq!(percent_decode(encoded), text);
        assert_eq!(percent_decode("5%+a+%zz%"), "5% a %zz%");
    }

    #[test]
    fn rejects_invalid_links_without_panic() {
        assert!(FrameLink::parse("a?colour=red").is_err_and(|error| error.contains("`colour`")));
        for text in [
            "",
            "#",
            "?",
            "a?&&",
            "a?at",
            "%",
            "%4",
            "%zz",
            "a?set=%C3",
            "a?fault==,,{[",
            "a?fault=%F0%9F%A6%80=",
        ] {
            let _ = FrameLink::parse(text);
        }
    }

    #[test]
    fn compression_round_trips_and_detects_corruption() {
        let text = "name = \"orders\"\n".repeat(200);
        let compressed = compress(&text);
        assert!(compressed.len() < 100, "{}", compressed.len());
        assert_eq!(decompress(&compressed), Ok(text));
        assert!(decompress(&compressed[..20]).is_err());
        assert!(decompress("%").is_err());
        assert!(
            decompress(&compress(&" ".repeat(2 << 20))).is_err_and(|error| error.contains("1 MiB"))
        );
    }
}
