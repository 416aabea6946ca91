//! Parses the URL fragment that describes an animation and the user's choices.
//!
//! ```text
//! picture?acks=all&copies=2&crash=b3@1.100s&cut=b1,b2@1.200s&follow=1
//! picture/03-commit-crash?rule=2&both
//! ```

use serde::Serialize;
use tribunal_core::scenario::file::FaultEntry;
use tribunal_core::scenario::internal::Effect;
use tribunal_core::scenario::read_time;
use tribunal_core::time::Duration;

/// The prefix of every animation URL fragment.
pub const ANIMATION: &str = "picture";
/// The maximum number of faults that the user can inject. A higher limit would have no educational
/// value.
const FAULTS_MAX: usize = 8;
/// The durations of a crash (`CRASH_DURATION`) and of a link failure (`LINK_FAILURE_DURATION`).
const CRASH_DURATION: Duration = Duration::from_millis(1_200);
const LINK_FAILURE_DURATION: Duration = Duration::from_millis(400);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct AnimationChoice {
    /// The name of an embedded scenario, or `None` for the default animation about Bob's order.
    pub story: Option<String>,
    /// The selected alternative, as the 1-based index of a `[[rules]]` block in the scenario. In
    /// the default animation, alternative 1 is `acks=all`.
    pub rule: Option<usize>,
    /// Whether the alternative is shown next to the original scenario.
    pub both: bool,
    /// The replication factor in the default animation, from 1 to 3.
    pub copies: Option<usize>,
    pub topic: Option<String>,
    /// The 1-based index of the record that the animation follows.
    pub follow: Option<usize>,
    pub strikes: Vec<InjectedFault>,
}

/// A fault that the user has injected into the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct InjectedFault {
    /// The time of the fault, such as `1.100s`.
    pub at: String,
    /// The affected processes. A single process name denotes a crash, and two names denote a link
    /// failure between those processes.
    pub ends: Vec<String>,
}

impl AnimationChoice {
    /// Parses a URL fragment. Returns a one-sentence error message if the fragment is invalid.
    pub(super) fn parse(address: &str) -> Result<Self, String> {
        let (path, parts) = address.split_once('?').unwrap_or((address, ""));
        let scenario_name =
            path.strip_prefix(ANIMATION).and_then(|rest| rest.strip_prefix('/')).map(str::to_owned);
        let mut choice = Self { story: scenario_name, ..Self::default() };
        for part in parts.split('&').filter(|part| !part.is_empty()) {
            choice.parse_option(part).ok_or_else(|| unrecognized(&format!("`{part}`")))?;
        }
        if choice.strikes.len() > FAULTS_MAX {
            return Err(format!(
                "An animation can have at most {FAULTS_MAX} crashes and link failures. Undo one \
                 to add another."
            ));
        }
        choice.rule = choice.rule.or(choice.both.then_some(1));
        Ok(choice)
    }

    fn parse_option(&mut self, part: &str) -> Option<()> {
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
            ("crash", ..) => self.strikes.push(InjectedFault::parse(value, 1)?),
            ("cut", ..) => self.strikes.push(InjectedFault::parse(value, 2)?),
            _ => return None,
        }
        Some(())
    }
}

impl InjectedFault {
    /// Parses a fault. The process names and the time must be plain words.
    fn parse(text: &str, count: usize) -> Option<Self> {
        let (endpoints, at) = text.split_once('@')?;
        let endpoints: Vec<String> = endpoints.split(',').map(str::to_owned).collect();
        let is_word = |word: &str| {
            !word.is_empty()
                && word.chars().all(|ch| ch.is_ascii_alphanumeric() || "-_.".contains(ch))
        };
        (endpoints.len() == count && is_word(at) && endpoints.iter().all(|end| is_word(end)))
            .then(|| Self { at: at.to_owned(), ends: endpoints })
    }

    /// Returns `None` if the time is invalid.
    pub(super) fn fault(&self) -> Option<FaultEntry> {
        let fault = match self.ends.as_slice() {
            [from, to] => {
                let cut = Effect::Cut { one_way: false, flap: None };
                FaultEntry::between(&cut, from.as_str(), to.as_str()).lasting(LINK_FAILURE_DURATION)
            }
            _ => FaultEntry::on(&Effect::Crash, self.ends.clone()).lasting(CRASH_DURATION),
        };
        Some(fault.at(read_time(&self.at).ok()?))
    }
}

/// Returns the error message for an unrecognized part of a URL. Users do not type these URLs, so an
/// invalid URL was either truncated or created by another version.
pub(super) fn unrecognized(part: &str) -> String {
    format!(
        "This link is damaged or comes from another version of Tribunal. This version does not \
         recognize {part}."
    )
}
