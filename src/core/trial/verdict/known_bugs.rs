//! Decides which known Kafka bugs have harmed a client. Only those are reported, and only those
//! fail a run with `--strict`.
//!
//! Invariant: a client's harm counts for a bug if the violated check can lead to that kind of harm,
//! even if a fault may have caused it too. Damage with a different excuse does not count.
//!
//! Tests: `tests/runs/verdicts/known_bugs.rs`.

use super::{RecoveryStatus, Verdict};
use crate::check::{Harm, KnownKafkaBug, Violation, check_info};

/// The runs of a search in which each known bug has harmed a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HarmfulBugs([Option<(u64, u64)>; KnownKafkaBug::ALL.len()]);

impl HarmfulBugs {
    /// Adds `runs` runs, of which the one with the seed `first` has the lowest seed.
    pub fn add(&mut self, bug: KnownKafkaBug, (first, runs): (u64, u64)) {
        if let Some(entry) = self.0.get_mut(bug as usize) {
            let (lowest, earlier) = entry.unwrap_or((first, 0));
            *entry = Some((lowest.min(first), earlier.saturating_add(runs)));
        }
    }

    #[must_use]
    pub fn plus(mut self, other: &Self) -> Self {
        other.iter().for_each(|(bug, runs)| self.add(bug, runs));
        self
    }

    /// Returns each bug with its lowest seed and its number of runs.
    pub fn iter(&self) -> impl Iterator<Item = (KnownKafkaBug, (u64, u64))> {
        KnownKafkaBug::ALL.iter().filter_map(|bug| Some((*bug, (*self.0.get(*bug as usize)?)?)))
    }
}

impl Verdict {
    /// Returns the known Kafka bugs that have harmed a client, apart from those whose violations
    /// the scenario lists.
    #[must_use]
    pub fn harmful_bugs(&self) -> Vec<KnownKafkaBug> {
        let harmful = self.excused().into_iter().filter(|(_, violations)| {
            violations.iter().any(|violation| self.has_harmed_client(violation))
        });
        let own = harmful.filter_map(|(reason, _)| reason.known_bug());
        own.chain(self.bugs_of_search.iter().map(|(bug, _)| bug)).collect()
    }

    pub(in crate::trial) fn has_harmed_client(&self, violation: &Violation) -> bool {
        let (harm, group) = (Harm::from_check(violation.check), violation.subject.group.as_deref());
        let is_stuck = harm == Harm::Stalled && self.recovery.status == RecoveryStatus::Stuck;
        let effects = effects(harm, group.is_some()).iter();
        let mut kinds = effects.filter(|kind| !self.has_other_excuse(**kind, violation));
        let clients = || {
            let all = self.impact().clients.iter();
            all.filter(|client| group.is_none_or(|group| client.name == *group))
        };
        is_stuck || kinds.any(|kind| clients().any(|client| client.amount(*kind) > 0))
    }

    /// Returns whether a violation can have led to all damage of a kind.
    pub(super) fn can_cause(&self, violation: &Violation, damage: Harm) -> bool {
        let effects = effects(Harm::from_check(violation.check), violation.subject.group.is_some());
        effects.contains(&damage) && !self.has_other_excuse(damage, violation)
    }

    /// Returns whether other reasons than that of `bug` explain all damage of a kind, as `acks=1`
    /// explains lost records.
    fn has_other_excuse(&self, kind: Harm, bug: &Violation) -> bool {
        let reports = |check: &str| match kind {
            Harm::Lost => matches!(check, "acks-all-durable" | "any-ack-durable"),
            Harm::Duplicated => Harm::from_check(check) == Harm::Duplicated,
            Harm::Reordered => Harm::from_check(check) == Harm::Reordered,
            _ => false,
        };
        let is_explained = |damage: &Violation| match &damage.excuse {
            Some(_) => damage.known_bug() != bug.known_bug(),
            None => check_info(damage.check).is_some_and(|info| info.advisory),
        };
        let mut damage = self.violations.iter().filter(|other| reports(other.check)).peekable();
        damage.peek().is_some() && damage.all(is_explained)
    }
}

/// Returns the kinds of harm to a client that can follow from a violation.
fn effects(harm: Harm, is_about_group: bool) -> &'static [Harm] {
    match harm {
        Harm::Stalled => &[Harm::Wait, Harm::Lag, Harm::Unread, Harm::FailedSends],
        Harm::ClientError => &[Harm::FailedSends, Harm::FailedCalls],
        Harm::Duplicated => &[Harm::Duplicated],
        Harm::Skipped => &[Harm::Skipped, Harm::BeforeStart],
        Harm::Reprocessed => &[Harm::Reprocessed, Harm::Duplicated],
        Harm::Diverged => &[Harm::Lost, Harm::Skipped],
        _ if is_about_group => &[Harm::Skipped, Harm::Reprocessed],
        Harm::Lost | Harm::Dropped => &[Harm::Lost, Harm::Dropped],
        _ => &[Harm::Lost, Harm::Duplicated, Harm::Reordered, Harm::FailedSends],
    }
}
