//! A picture and the choices of its reader as the fragment of an address. `picture.js` writes it.
//!
//! ```text
//! picture?acks=all&copies=2&crash=b3@1.100s&cut=b1,b2@1.200s&follow=1
//! picture/03-commit-crash?rule=2&both
//! ```

use serde::Serialize;

/// What every address of a picture begins with.
pub const PICTURE: &str = "picture";
/// A reader who strikes more often has understood it.
const STRIKES_MAX: usize = 8;
/// How long a machine is down, and a link is cut.
const DOWN: &str = "1200ms";
const CUT: &str = "400ms";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PictureChoice {
    /// An embedded scenario. `None`: Bob's order.
    pub story: Option<String>,
    /// The other future: a `[[rules]]` block of the story, from 1. For Bob's order 1 is `acks=all`.
    pub rule: Option<usize>,
    /// Whether it stands beside the story as it is written.
    pub both: bool,
    /// For Bob's order: the number of copies, from 1 to 3.
    pub copies: Option<usize>,
    pub topic: Option<String>,
    /// Which record of the picture is followed, from 1.
    pub follow: Option<usize>,
    pub strikes: Vec<Strike>,
}

/// Something that the reader has done to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Strike {
    /// A time of the run, such as `1.100s`.
    pub at: String,
    /// One process crashes; the link between two is cut.
    pub ends: Vec<String>,
}

impl PictureChoice {
    /// Errors: one sentence.
    pub(super) fn parse(address: &str) -> Result<Self, String> {
        let (path, parts) = address.split_once('?').unwrap_or((address, ""));
        let story = path.strip_prefix(PICTURE).and_then(|rest| rest.strip_prefix('/')).map(str::to_owned);
        let mut choice = Self { story, ..Self::default() };
        for part in parts.split('&').filter(|part| !part.is_empty()) {
            choice.take(part).ok_or_else(|| foreign(&format!("`{part}`")))?;
        }
        if choice.strikes.len() > STRIKES_MAX {
            return Err(format!("A picture takes {STRIKES_MAX} crashes and cuts at most: undo one."));
        }
        choice.rule = choice.rule.or(choice.both.then_some(1));
        Ok(choice)
    }

    fn take(&mut self, part: &str) -> Option<()> {
        let (name, value) = part.split_once('=').unwrap_or((part, ""));
        let number = |most: usize| value.parse().ok().filter(|number| (1..=most).contains(number));
        match (name, value, self.story.is_some()) {
            ("acks", "1", false) => self.rule = None,
            ("acks", "all", false) => self.rule = Some(1),
            ("copies", _, false) => self.copies = Some(number(3)?),
            ("rule", _, true) => self.rule = Some(number(usize::MAX)?),
            ("both", "", _) => self.both = true,
            ("topic", ..) => self.topic = Some(value.to_owned()),
            ("follow", ..) => self.follow = Some(number(usize::MAX)?),
            ("crash", ..) => self.strikes.push(Strike::parse(value, 1)?),
            ("cut", ..) => self.strikes.push(Strike::parse(value, 2)?),
            _ => return None,
        }
        Some(())
    }
}

impl Strike {
    /// Its parts become a line of a scenario, so they are plain words.
    fn parse(text: &str, count: usize) -> Option<Self> {
        let (ends, at) = text.split_once('@')?;
        let ends: Vec<String> = ends.split(',').map(str::to_owned).collect();
        let is_word =
            |word: &str| !word.is_empty() && word.chars().all(|sign| sign.is_ascii_alphanumeric() || "-_.".contains(sign));
        (ends.len() == count && is_word(at) && ends.iter().all(|end| is_word(end))).then(|| Self { at: at.to_owned(), ends })
    }

    pub(super) fn fault(&self) -> String {
        let at = &self.at;
        match self.ends.as_slice() {
            [one, other] => format!("at = \"{at}\", cut = [\"{one}\", \"{other}\"], heal-after = \"{CUT}\""),
            ends => format!("at = \"{at}\", crash = \"{}\", restart-after = \"{DOWN}\"", ends.concat()),
        }
    }
}

/// Nobody types these addresses, so one that does not fit was made by another version, or was cut on its way.
pub(super) fn foreign(what: &str) -> String {
    format!("This address is damaged or from another version of Tribunal: this one does not know {what}.")
}
