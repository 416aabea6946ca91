//! Describes a fault in a sentence.

use std::fmt;

use super::phrases::{self, abbreviated, messages, percent, time};
use super::{FaultAction, FaultDescription, FaultStart, NamedTarget};
use crate::time::{Duration, Instant};

/// The parts of a sentence about one fault.
#[derive(Clone, Debug)]
pub struct FaultSentence {
    /// A clause such as `b3 crashes`.
    pub action: String,
    pub lasts: Option<Duration>,
    /// The verb for the end of a fault that stops its targets.
    restart: Option<&'static str>,
}

impl FaultSentence {
    /// Returns the action with its duration, such as `b3 crashes and restarts 1.2 s later`.
    #[must_use]
    pub fn clause(&self) -> String {
        let action = &self.action;
        match (self.lasts, self.restart) {
            (Some(lasts), Some(verb)) => format!("{action} and {verb} {} later", time(lasts)),
            (Some(lasts), None) => format!("{action} for {}", time(lasts)),
            (None, _) => action.clone(),
        }
    }
}

/// Writes the start and the clause, as in `at 2s, b3 crashes and restarts 1.2 s later`.
impl fmt::Display for FaultDescription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.start {
            FaultStart::Unknown => f.write_str("during the run")?,
            FaultStart::At(at) if self.random.is_some() => write!(f, "at {at}")?,
            FaultStart::At(at) => {
                write!(f, "at {}", time(at.since(Instant::ZERO)).replace(' ', ""))?;
            }
            FaultStart::After { trigger, delay } => {
                if *delay > Duration::ZERO {
                    write!(f, "{} ", time(*delay))?;
                }
                write!(f, "after {}", phrases::trigger(trigger))?;
            }
        }
        write!(f, ", {}", self.parts(None).clause())
    }
}

impl FaultDescription {
    /// Returns the whole sentence, with a capital letter and a period.
    #[must_use]
    pub fn sentence(&self) -> String {
        let mut text = format!("{self}.");
        if let Some(first) = text.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        text
    }

    /// Describes the action and its duration. `target` is the process that the fault selected, if
    /// that process is known.
    #[must_use]
    pub fn parts(&self, target: Option<&str>) -> FaultSentence {
        let subject = match (target, &self.action) {
            (Some(name), _) => Subject { text: name.to_owned(), is_plural: false },
            (None, FaultAction::RenewCertificates { holders }) => {
                Subject::new(&[holders.as_str().into()])
            }
            (None, _) => Subject::new(&self.targets),
        };
        let action = link_clause(&self.action, &subject, &Subject::new(&self.peers).text)
            .unwrap_or_else(|| clause(&self.action, &subject));
        let restart = self.action.stops_process().then(|| subject.pick("restarts", "restart"));
        FaultSentence { action, lasts: self.lasts, restart }
    }
}

struct Subject {
    text: String,
    is_plural: bool,
}

impl Subject {
    fn new(targets: &[NamedTarget]) -> Self {
        Self {
            text: abbreviated(targets.iter().map(NamedTarget::phrase).collect()),
            is_plural: targets.len() > 1 || targets.iter().any(NamedTarget::is_plural),
        }
    }

    fn pick<'a>(&self, singular: &'a str, plural: &'a str) -> &'a str {
        if self.is_plural { plural } else { singular }
    }

    fn does(&self, singular: &str, plural: &str) -> String {
        format!("{} {}", self.text, self.pick(singular, plural))
    }

    /// Describes a rolling restart, which ends with `addition`.
    fn rolls(&self, addition: &str, between: Duration) -> String {
        let restart = if self.text.is_empty() {
            "all servers restart one at a time".to_owned()
        } else {
            self.does("restarts", "restart one at a time")
        };
        match between {
            Duration::ZERO => format!("{restart}{addition}"),
            _ => format!("{restart}{addition}, {} apart", time(between)),
        }
    }
}

/// Describes a fault of the network, or returns `None` for any other fault.
fn link_clause(action: &FaultAction, subject: &Subject, to: &str) -> Option<String> {
    let from = &subject.text;
    let route = format!("from {from} to {to}");
    Some(match *action {
        FaultAction::Cut { one_way, flap: Some(flap) } => {
            let links = if one_way { route } else { format!("that connect {from} to {to}") };
            format!("the links {links} alternate between down and up every {}", time(flap))
        }
        FaultAction::Cut { one_way: true, .. } => format!("messages {route} are dropped"),
        FaultAction::Cut { .. } => format!("{} partitioned from {to}", subject.does("is", "are")),
        FaultAction::Loss { ppm: 1_000_000, only } => {
            format!("all {} {route} are dropped", messages(only, "messages"))
        }
        FaultAction::Loss { ppm, only } => {
            format!("{} of the {} {route} are dropped", percent(ppm), messages(only, "messages"))
        }
        FaultAction::Delay { only, by, up_to } => {
            let amount = match up_to {
                Some(up_to) if by == Duration::ZERO => format!("up to {}", time(up_to)),
                Some(up_to) => format!("{} to {}", time(by), time(up_to)),
                None => time(by),
            };
            format!("{} {route} are delayed by {amount}", messages(only, "messages"))
        }
        FaultAction::Duplicate { ppm, only } => {
            let requests = messages(only, "requests");
            format!("{} of the {requests} {route} are delivered twice", percent(ppm))
        }
        FaultAction::ForgetConnections { idle: Some(idle) } => format!(
            "the network forgets connections of {from} to {to} after {} without traffic",
            time(idle)
        ),
        FaultAction::ForgetConnections { idle: None } => {
            format!("the network forgets the open connections of {from} to {to}")
        }
        FaultAction::ResetConnections => format!("the connections of {from} to {to} are reset"),
        _ => return None,
    })
}

fn clause(action: &FaultAction, subject: &Subject) -> String {
    let name = &subject.text;
    let disk = format!("{} disk of {name}", subject.pick("the", "each"));
    match action {
        FaultAction::NoTarget => "a random fault has no eligible target".to_owned(),
        FaultAction::Crash => subject.does("crashes", "crash"),
        FaultAction::PowerOff => subject.does("loses power", "lose power"),
        FaultAction::ReplaceDisk => subject.does("loses its disk", "lose their disks"),
        FaultAction::ShutDown => subject.does("shuts down", "shut down"),
        FaultAction::Restart => subject.does("restarts", "restart"),
        FaultAction::Pause => subject.does("is paused", "are paused"),
        FaultAction::RollingRestart { between } => subject.rolls("", *between),
        FaultAction::RollingUpgrade { release, between } => {
            subject.rolls(&format!(" with Kafka {release}"), *between)
        }
        FaultAction::Response { rule } => {
            phrases::response_fault(rule).unwrap_or_else(|| rule.clone())
        }
        FaultAction::ClockJump { us } => {
            let direction = if *us < 0 { "back" } else { "forward" };
            let amount = time(Duration(us.unsigned_abs()));
            format!("the clock of {name} is set {direction} by {amount}")
        }
        FaultAction::ClockDrift { ppm } => {
            let speed = if *ppm < 0 { "slow" } else { "fast" };
            format!("the clock of {name} runs {} ppm {speed}", ppm.unsigned_abs())
        }
        FaultAction::Disk { capacity: Some(bytes), .. } => {
            format!("{disk} is limited to {bytes} bytes")
        }
        FaultAction::Disk { failure, file, times, .. } => {
            let times = times.map(|times| match times {
                1 => "once".to_owned(),
                _ => format!("{times} times"),
            });
            let file = file.as_ref().map(|file| format!("in {file}"));
            let details = Vec::from_iter(times.into_iter().chain(file)).join(", ");
            let clause = format!("{disk} {}", phrases::disk_failure(*failure));
            if details.is_empty() { clause } else { format!("{clause} ({details})") }
        }
        FaultAction::LoseFile { file } => format!("{file} is deleted from the disk of {name}"),
        FaultAction::Revoke { permission } => {
            let mut words = permission.split_whitespace();
            let user = words.next().unwrap_or_default();
            format!("the user {user} loses the permission to {}", Vec::from_iter(words).join(" "))
        }
        FaultAction::ChangePassword { user } => {
            format!("the password of {user} changes, and its clients keep the old password")
        }
        FaultAction::RenewCertificates { .. } => {
            subject.does("receives a new certificate", "receive new certificates")
        }
        FaultAction::TokenOutage { user } => {
            format!("the identity provider issues no tokens to {user}")
        }
        FaultAction::Admin { command } => phrases::admin_command(command),
        FaultAction::SwitchProtocol => {
            format!("{} configured with the other group.protocol", subject.does("is", "are"))
        }
        _ => "a fault is injected".to_owned(),
    }
}
