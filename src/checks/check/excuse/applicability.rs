//! Explains why a check that found no violation does not count as passed. These rules never affect
//! a violation.

use crate::check::CheckId;
use crate::check::ProcessingGuarantees;
use crate::check::finding::Finding;
use crate::check::list::Shared;
use tribunal_model::event::{Acks, is_internal};
use tribunal_model::ids::Offset;

/// Returns the reason why the run's settings do not guarantee the property of `check`.
pub(in crate::check) fn missing_guarantee(
    check: CheckId,
    finding: &Finding,
    state: Shared<'_>,
) -> Option<&'static str> {
    let guarantees = &state.guarantees;
    let no_application = |provides: fn(&ProcessingGuarantees) -> bool| {
        let is_missing =
            !guarantees.processing.is_empty() && !guarantees.processing.values().any(provides);
        is_missing.then_some("no application's commit strategy provides this guarantee")
    };
    let is_all_retried = finding.cases == 0 && finding.retried_cases > 0;
    match check {
        CheckId::AcksAllDurable | CheckId::AckOnMinIsr if !guarantees.acks.contains(&Acks::All) => {
            Some("no producer uses acks=all")
        }
        CheckId::AcksAllDurable
        | CheckId::CommittedKept
        | CheckId::LeaderCompleteness
        | CheckId::StrongIsr
        | CheckId::WeakIsr
        | CheckId::LatestOffset => {
            let lost_disks =
                "min.insync.replicas or more replicas may lose data on disk at the same time";
            let unclean = allows_unclean_elections_everywhere(state)
                .then_some("unclean.leader.election.enable=true");
            unclean.or(guarantees.copies_unbounded.then_some(lost_disks))
        }
        CheckId::ElectionSafety | CheckId::MetadataLogMatching if guarantees.voters_unbounded => {
            Some("at least half of the quorum voters may lose data on disk")
        }
        CheckId::NoDuplicates if is_all_retried => {
            Some("every committed record was retried by a producer without idempotence")
        }
        CheckId::OffsetOrder if is_all_retried => {
            Some("every producer retried with several requests in flight")
        }
        CheckId::ProcessedAtLeastOnce => no_application(|processing| processing.at_least_once),
        CheckId::ProcessedAtMostOnce => no_application(|processing| processing.at_most_once),
        CheckId::Converges | CheckId::TransactionsComplete | CheckId::StableOffsetAdvances
            if guarantees.never_healed
                && (finding.cases == 0 || !finding.open_questions.is_empty()) =>
        {
            Some("a fault never ends")
        }
        _ => None,
    }
}

/// Returns whether there are topics with records, and all of them allow unclean leader elections.
fn allows_unclean_elections_everywhere(state: Shared<'_>) -> bool {
    let used =
        state.ledger.data_partitions().filter(|ledger| ledger.committed_end() > Offset::ZERO);
    let mut topics = used
        .map(|ledger| ledger.partition.topic)
        .filter(|topic| !is_internal(&state.names.topic(*topic)))
        .peekable();
    topics.peek().is_some()
        && topics.all(|topic| state.retention_state.allows_unclean_election(topic))
}
