//! An outage with its options, such as `application-killed,at=before-commit,from=2s`.

use std::fmt;
use std::str::FromStr;

use tribunal_core::scenario::{format_time, read_time};
use tribunal_core::time::Duration;

use super::Outage;
use crate::control::{ControlError, ControlErrorKind};

const DURATION_MAX: Duration = Duration::from_secs(86_400);

/// A point in a client's traffic. A commit is an offset commit, the commit of a transaction, or an
/// acknowledgment in a share group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProtocolEvent {
    /// A write has been sent, but does not reach its broker before the fault.
    BeforeWrite,
    /// A write reaches its broker, but the client does not receive the response before the fault.
    AfterWrite,
    BeforeCommit,
    AfterCommit,
    /// A broker has returned records.
    AfterFetch,
    /// The earlier of [`Self::BeforeWrite`] and [`Self::AfterFetch`].
    NextRecord,
    Heartbeat,
}

impl ProtocolEvent {
    fn name(self) -> &'static str {
        match self {
            Self::BeforeWrite => "before-write",
            Self::AfterWrite => "after-write",
            Self::BeforeCommit => "before-commit",
            Self::AfterCommit => "after-commit",
            Self::AfterFetch => "after-fetch",
            Self::NextRecord => "next-record",
            Self::Heartbeat => "heartbeat",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OutageSpec {
    pub outage: Outage,
    pub(super) event: ProtocolEvent,
    /// The topic that the request or response must name.
    pub topic: Option<String>,
    /// The time from the application's first record during which the outage does not start.
    pub from: Duration,
    pub duration: Option<Duration>,
}

impl OutageSpec {
    #[must_use]
    pub fn event(&self) -> ProtocolEvent {
        self.event
    }
}

impl From<Outage> for OutageSpec {
    fn from(outage: Outage) -> Self {
        let event = outage.events().first().copied().unwrap_or(ProtocolEvent::BeforeWrite);
        Self { outage, event, topic: None, from: Duration::ZERO, duration: None }
    }
}

impl FromStr for OutageSpec {
    type Err = ControlError;

    fn from_str(text: &str) -> Result<Self, ControlError> {
        let invalid = |reason: String| ControlErrorKind::InvalidRequest.error(reason);
        let time = |value: &str| {
            let time = read_time(value).ok().filter(|time| *time <= DURATION_MAX);
            time.ok_or_else(|| {
                invalid(format!(
                    "invalid time `{value}`: expected a time of up to one day, such as 2s or 500ms"
                ))
            })
        };
        let mut parts = text.split(',').map(str::trim);
        let mut spec = Self::from(parts.next().unwrap_or_default().parse::<Outage>()?);
        let outage = spec.outage;
        for option in parts {
            match option.split_once('=') {
                Some(("at", name)) => {
                    let names: Vec<&str> =
                        outage.events().iter().map(|event| event.name()).collect();
                    let unknown = || {
                        invalid(format!(
                            "{outage} cannot start at `{name}`: expected {}",
                            names.join(" or ")
                        ))
                    };
                    spec.event = outage
                        .events()
                        .iter()
                        .copied()
                        .find(|event| event.name() == name)
                        .ok_or_else(unknown)?;
                }
                Some(("from", value)) => spec.from = time(value)?,
                Some(("for", value)) if outage.has_duration() => {
                    spec.duration = Some(time(value)?.max(Duration::from_millis(1)));
                }
                Some(("for", _)) => {
                    return Err(invalid(format!("{outage} has no duration, so remove `{option}`")));
                }
                Some(("topic", topic)) if !topic.is_empty() => spec.topic = Some(topic.to_owned()),
                _ => {
                    return Err(invalid(format!(
                        "unknown option `{option}` of an outage: expected at=, from=, for= or \
                         topic="
                    )));
                }
            }
        }
        Ok(spec)
    }
}

impl fmt::Display for OutageSpec {
    /// Writes the text that [`FromStr`] accepts, without the options that have their default
    /// values.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let options = [
            (
                "at",
                (self.event != Self::from(self.outage).event).then(|| self.event.name().to_owned()),
            ),
            ("topic", self.topic.clone()),
            ("from", (self.from > Duration::ZERO).then(|| format_time(self.from))),
            ("for", self.duration.map(format_time)),
        ];
        f.write_str(self.outage.name())?;
        options
            .into_iter()
            .filter_map(|(key, value)| Some((key, value?)))
            .try_for_each(|(key, value)| write!(f, ",{key}={value}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_round_trips() {
        for text in
            ["leader-crash", "application-killed,at=before-commit,topic=orders,from=2.5s,for=10s"]
        {
            assert_eq!(
                text.parse::<OutageSpec>().map(|spec| spec.to_string()).as_deref(),
                Ok(text)
            );
        }
    }

    #[test]
    fn rejects_options_that_do_not_apply() {
        for text in [
            "",
            "crash",
            "leader-crash,at=after-commit",
            "lost-response,for=1s",
            "cluster-down,for=long",
            "cluster-down,x",
        ] {
            assert!(text.parse::<OutageSpec>().is_err(), "{text}");
        }
    }
}
