//! The `Check` trait and the list of all checks.
//!
//! To add a check:
//!
//! 1. Implement the trait in a new file, as `assertions_hold.rs` does. Declare the module, and
//!    import the type here.
//! 2. Add a row to `checks!` with the check's possible excuses. Declare its name, its harm and the
//!    clause that reports a violation in `src/model/expect/check_id.rs`.
//! 3. Add a case to `tests/machines/checks/anomalies.rs`, in the order of the list, and exercise
//!    the check in `valid_history`. If another file tests the check, list it in `TESTED_ELSEWHERE`
//!    instead.
//! 4. Regenerate the book's tables.

use super::assertions_hold::AssertionsHold;
use super::authorization::no_unauthorized_read::NoUnauthorizedRead;
use super::authorization::rejected_write_not_stored::RejectedWriteNotStored;
use super::bounds::BoundedDamage;
use super::call_results::CallResults;
use super::change::ObservedChange;
use super::converges::Converges;
use super::coordinator_commits::CoordinatorCommits;
use super::excuse::ExcuseRule;
use super::final_read::FinalRead;
use super::finding::{CheckContext, Finding};
use super::group::exposed_state::ExposedGroupState;
use super::group::fetched_offset::FetchedOffset;
use super::group::no_stale_commit::NoStaleCommit;
use super::group::one_owner_per_partition::OneOwnerPerPartition;
use super::group::processed::{ProcessedAtLeastOnce, ProcessedAtMostOnce};
use super::group::valid_assignment::ValidAssignment;
use super::obligations::timeout_contract::TimeoutContract;
use super::recovery::RecoveryCompletes;
use super::share::completes::ShareCompletes;
use super::share::no_redelivery::ShareNoRedelivery;
use super::share::one_holder::ShareOneHolder;
use super::share::start_offset::ShareStartOffset;
use super::storage::cleanup_contract::CleanupContract;
use super::storage::compaction_contract::CompactionContract;
use super::storage::consumer_up_to_date::ConsumerUpToDate;
use super::storage::retention_contract::RetentionContract;
use super::storage::tombstone_horizon::TombstoneHorizon;
use super::transactions::atomic::AtomicTransactions;
use super::transactions::boundaries::TransactionBoundaries;
use super::transactions::exactly_once::ExactlyOnce;
use super::transactions::fencing::JustifiedFencing;
use super::transactions::progress::{StableOffsetAdvances, TransactionsComplete};
use super::transactions::read_committed::ReadCommitted;
use super::{CheckId, CheckInfo, CheckReport, CheckText, Violation};
use crate::check::clients::healthy::Healthy;
use crate::check::clients::late_responses::LateResponses;
use crate::check::clients::latest_offset::LatestOffset;
use crate::check::clients::no_duplicates::NoDuplicates;
use crate::check::clients::no_foreign_values::NoForeignValues;
use crate::check::clients::no_poll_skip::NoPollSkip;
use crate::check::clients::offset_order::OffsetOrder;
use crate::check::clients::poll_order::PollOrder;
use crate::check::clients::producer_sequences::ProducerSequences;
use crate::check::durability::ack_on_min_isr::AckOnMinIsr;
use crate::check::durability::acks_all_durable::AcksAllDurable;
use crate::check::durability::any_ack_durable::AnyAckDurable;
use crate::check::durability::committed_kept::CommittedKept;
use crate::check::durability::leader_completeness::LeaderCompleteness;
use crate::check::durability::strong_isr::StrongIsr;
use crate::check::durability::weak_isr::WeakIsr;
use crate::check::quorum::election_safety::ElectionSafety;
use crate::check::quorum::metadata_log_matching::MetadataLogMatching;
use crate::check::quorum::one_voter_change::OneVoterChange;
use crate::check::quorum::quorum_commits::QuorumCommits;
use crate::check::quorum::replication_quorum_superset::ReplicationQuorumSuperset;
use crate::check::quorum::single_vote_per_epoch::SingleVotePerEpoch;
use crate::check::replicas::epoch_cache::EpochCache;
use crate::check::replicas::epochs_monotone::EpochsMonotone;
use crate::check::replicas::fenced_not_in_isr::FencedNotInIsr;
use crate::check::replicas::high_watermark_monotone::HighWatermarkMonotone;
use crate::check::replicas::index_matches_scan::IndexMatchesScan;
use crate::check::replicas::log_matching::LogMatching;
use crate::check::replicas::offset_bounds::OffsetBounds;
use crate::check::replicas::recovery_prefix::RecoveryPrefix;
use crate::check::replicas::single_leader_per_epoch::SingleLeaderPerEpoch;
use crate::check::shared::stalls::Stall;
use crate::check::shared::state::SharedState;
use tribunal_model::event::{Event, Fact};
use tribunal_model::expect::Counts;
use tribunal_model::plan::Guarantees;

/// A check that verifies one property.
pub(super) trait Check: Default {
    const INFO: CheckText;

    /// Creates the check for a run with the given guarantees.
    fn new(_guarantees: &Guarantees) -> Self {
        Self::default()
    }

    /// Called when the guarantees change because the scenario of a running simulation was extended.
    fn reconfigure(&mut self, _guarantees: &Guarantees) {}

    /// Called immediately after each change to the shared state.
    ///
    /// Most changes are relevant to only a few checks. Mark implementations `#[inline(always)]` so
    /// that an irrelevant change costs only a comparison. A call that is not inlined would also
    /// have to copy the `ObservedChange` argument.
    fn on_change(
        &mut self,
        _ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        _change: ObservedChange<'_>,
    ) {
    }

    /// Returns whether `observe` should be called for this event. Events that the check does not
    /// observe add no overhead.
    fn observes(_fact: &Fact) -> bool {
        false
    }

    /// Evaluates an event after the shared state has applied it.
    fn observe(&mut self, _ctx: CheckContext<'_>, _shared: Shared<'_>) {}

    /// Returns whether `before` should be called for this event.
    fn observes_before(_fact: &Fact) -> bool {
        false
    }

    /// Evaluates an event before the shared state applies it.
    fn before(&mut self, _ctx: CheckContext<'_>, _shared: Shared<'_>) {}

    /// Appends the background work that is due, for which the recovery phase then waits.
    fn owed(&self, _shared: Shared<'_>, _owed: &mut Vec<Stall>) {}

    /// Writes the check's own counters to the run's counters.
    fn count(&self, _counts: &mut Counts) {}

    /// Returns what the check has found by the end of the run.
    fn finish(self, end: &RunEnd<'_>) -> Finding;
}

/// A read-only reference to the state that all checks share.
pub(super) type Shared<'a> = &'a SharedState;

/// The shared state at the end of a run.
pub(super) struct RunEnd<'a> {
    /// The check that is finishing.
    pub(super) check: CheckId,
    pub(super) state: Shared<'a>,
    /// The violations of the checks that precede this one in the list.
    pub(super) reported: &'a [Violation],
}

macro_rules! checks {
    ($($name:ident: $check:ident [$($excuse:ident)*],)*) => {
        pub(super) const fn info(check: CheckId) -> CheckInfo {
            let CheckText { sentence, needs, unexercised, advisory } =
                match check { $(CheckId::$check => $check::INFO),* };
            CheckInfo { name: check.name(), sentence, needs, unexercised, advisory }
        }

        pub(super) fn excuses(check: CheckId) -> &'static [ExcuseRule] {
            match check { $(CheckId::$check => &[$(ExcuseRule::$excuse),*]),* }
        }

        #[derive(Clone, Debug, Default)]
        pub(super) struct CheckList { $(pub(super) $name: $check),* }

        /// The properties that the checks verify, in the order of the results table.
        pub const CLAIMS: &[CheckInfo] = &[$(info(CheckId::$check)),*];

        impl CheckList {
            /// Creates the checks for a run with the given guarantees.
            pub(super) fn new(guarantees: &Guarantees) -> Self {
                Self { $($name: <$check>::new(guarantees)),* }
            }

            /// Passes an event to every check that observes events of that kind.
            #[inline(always)]
            pub(super) fn observe(&mut self, event: &Event, shared: Shared<'_>) {
                // In each match arm, the compiler knows the kind of event and removes the checks
                // that do not observe that kind. Each arm passes a different const generic argument
                // so that the compiler cannot merge the arms.
                match &event.fact {
                    Fact::Network(_) => self.observe_kind::<0>(event, shared),
                    Fact::Log(_) => self.observe_kind::<1>(event, shared),
                    Fact::Replica(_) => self.observe_kind::<2>(event, shared),
                    Fact::Client(_) => self.observe_kind::<3>(event, shared),
                    _ => self.observe_kind::<4>(event, shared),
                }
            }

            #[inline(always)]
            fn observe_kind<const NUMBER: u8>(&mut self, event: &Event, shared: Shared<'_>) {
                $(if <$check>::observes(&event.fact) {
                    self.$name.observe(CheckContext::new(CheckId::$check, event, shared), shared);
                })*
            }

            /// Passes an event to every check that needs to see the event before the shared state
            /// applies it.
            #[inline(always)]
            pub(super) fn before(&mut self, event: &Event, shared: Shared<'_>) {
                $(if <$check>::observes_before(&event.fact) {
                    self.$name.before(CheckContext::new(CheckId::$check, event, shared), shared);
                })*
            }

            pub(super) fn reconfigure(&mut self, guarantees: &Guarantees) {
                $(self.$name.reconfigure(guarantees);)*
            }

            /// Notifies every check of a change.
            #[inline(always)]
            pub(super) fn on_change(
                &mut self,
                event: &Event,
                shared: Shared<'_>,
                change: ObservedChange<'_>
            ) {
                $(
                    let ctx = CheckContext::new(CheckId::$check, event, shared);
                    self.$name.on_change(ctx, shared, change);
                )*
            }

            /// Returns the background work that is due.
            pub(super) fn owed(&self, shared: Shared<'_>) -> Vec<Stall> {
                let mut owed = Vec::new();
                $(self.$name.owed(shared, &mut owed);)*
                owed
            }

            /// Collects the counters that the checks maintain.
            pub(super) fn count(&self, counts: &mut Counts) {
                $(self.$name.count(counts);)*
            }

            /// Returns the results of all checks, in the order of [`CLAIMS`].
            pub(super) fn finish(self, state: Shared<'_>) -> CheckReport {
                let mut report = CheckReport::default();
                $(
                    let check = CheckId::$check;
                    let end = RunEnd { check, state, reported: &report.violations };
                    let finding = self.$name.finish(&end);
                    report.add(check, finding, state);
                )*
                report
            }
        }
    };
}

// Each row has a check and the rules that can excuse it.
checks! {
    acks_all_durable: AcksAllDurable [MissingRecords ReusedSequence],
    any_ack_durable: AnyAckDurable [UncleanShutdowns],
    committed_kept: CommittedKept [MissingCommitted],
    log_matching: LogMatching [],
    strong_isr: StrongIsr [StaleProgress MissingRecords],
    weak_isr: WeakIsr [StaleProgress MissingRecords],
    high_watermark_monotone: HighWatermarkMonotone [],
    offset_bounds: OffsetBounds [],
    replication_quorum_superset: ReplicationQuorumSuperset [LateIsrChange],
    ack_on_min_isr: AckOnMinIsr [StaleProgress],
    single_leader_per_epoch: SingleLeaderPerEpoch [],
    leader_completeness: LeaderCompleteness [MissingCommitted],
    epoch_cache: EpochCache [],
    epochs_monotone: EpochsMonotone [],
    fenced_not_in_isr: FencedNotInIsr [],
    offset_order: OffsetOrder [Reordering],
    no_duplicates: NoDuplicates [Duplicate],
    producer_sequences: ProducerSequences [OvertakenFirstBatch],
    read_committed: ReadCommitted [SkippedMarker],
    atomic_transactions: AtomicTransactions [SkippedMarker LostDecision],
    transactions_complete: TransactionsComplete [UnansweredMarkers Stall],
    stable_offset_advances: StableOffsetAdvances [SkippedMarker Stall],
    exactly_once: ExactlyOnce [SkippedMarker StaleOffset],
    justified_fencing: JustifiedFencing [FormerCoordinator],
    no_foreign_values: NoForeignValues [],
    poll_order: PollOrder [],
    no_poll_skip: NoPollSkip [OffsetReset],
    no_stale_commit: NoStaleCommit [FormerOwner],
    fetched_offset: FetchedOffset [LostOffsets],
    latest_offset: LatestOffset [LowerEndOffset],
    one_owner_per_partition: OneOwnerPerPartition [TwoOwners],
    processed: ProcessedAtLeastOnce [InheritedPosition OffsetReset],
    processed_at_most_once: ProcessedAtMostOnce [Rewind],
    share_one_holder: ShareOneHolder [],
    share_no_redelivery: ShareNoRedelivery [ShareState],
    share_start_offset: ShareStartOffset [ShareState],
    share_completes: ShareCompletes [Stall],
    election_safety: ElectionSafety [LostVoterDisks],
    single_vote_per_epoch: SingleVotePerEpoch [],
    one_voter_change: OneVoterChange [],
    metadata_log_matching: MetadataLogMatching [LostVoterDisks],
    retention_contract: RetentionContract [],
    compaction_contract: CompactionContract [MissedMarker MissedTombstone],
    tombstone_horizon: TombstoneHorizon [],
    consumer_up_to_date: ConsumerUpToDate [],
    recovery_prefix: RecoveryPrefix [],
    index_matches_scan: IndexMatchesScan [],
    no_unauthorized_read: NoUnauthorizedRead [],
    rejected_write_not_stored: RejectedWriteNotStored [],
    assertions_hold: AssertionsHold [],
    healthy: Healthy [],
    converges: Converges [SkippedMarker Stall NoEligibleLeader],
    transaction_boundaries: TransactionBoundaries [SkippedMarker SharedEpoch],
    coordinator_commits: CoordinatorCommits [],
    group_state: ExposedGroupState [],
    valid_assignment: ValidAssignment [TwoOwners],
    late_responses: LateResponses [],
    quorum_commits: QuorumCommits [],
    timeout_contract: TimeoutContract [],
    cleanup_contract: CleanupContract [],
    bounded_damage: BoundedDamage [],
    call_results: CallResults [],
    recovery_completes: RecoveryCompletes [SkippedMarker Stall],
    final_read: FinalRead [SkippedMarker MissingRecords MissedMarker MissedDeletion CorruptSegment Reordering ShareState],
}
