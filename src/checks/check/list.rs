//! The `Check` trait and the list of all checks.
//!
//! To add a check, implement the trait in a new file and add one line to the list at the end of
//! this file. The results table, `--json` output and scenario expectations all use that list.

use super::assertions_hold::AssertionsHold;
use super::authorization::no_unauthorized_read::NoUnauthorizedRead;
use super::authorization::rejected_write_not_stored::RejectedWriteNotStored;
use super::change::ObservedChange;
use super::converges::Converges;
use super::coordinator_commits::CoordinatorCommits;
use super::counts::Counts;
use super::finding::{CheckContext, Finding};
use super::group::fetched_offset::FetchedOffset;
use super::group::no_stale_commit::NoStaleCommit;
use super::group::one_owner_per_partition::OneOwnerPerPartition;
use super::group::processed::{ProcessedAtLeastOnce, ProcessedAtMostOnce};
use super::guarantees::Guarantees;
use super::share::completes::ShareCompletes;
use super::share::no_redelivery::ShareNoRedelivery;
use super::share::one_holder::ShareOneHolder;
use super::share::start_offset::ShareStartOffset;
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
use super::{CheckInfo, CheckReport};
use crate::check::clients::healthy::Healthy;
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
use crate::check::shared::state::SharedState;
use tribunal_model::event::{Event, Fact};

/// A check that verifies one property.
pub(super) trait Check: Default {
    const INFO: CheckInfo;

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

    /// Writes the check's own counters to the run's counters.
    fn count(&self, _counts: &mut Counts) {}

    /// Returns what the check has found by the end of the run.
    fn finish(self, end: &RunEnd<'_>) -> Finding;
}

/// A read-only reference to the state that all checks share.
pub(super) type Shared<'a> = &'a SharedState;

/// The shared state at the end of a run.
pub(super) struct RunEnd<'a> {
    /// The name of the check that is finishing.
    pub(super) check: &'static str,
    pub(super) state: Shared<'a>,
}

macro_rules! checks {
    ($($name:ident: $check:ty),* $(,)?) => {
        #[derive(Clone, Debug, Default)]
        pub(super) struct CheckList { $(pub(super) $name: $check),* }

        /// The properties that the checks verify, in the order of the results table.
        pub const CLAIMS: &[CheckInfo] = &[$(<$check as Check>::INFO),*];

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
                    self.$name.observe(
                        CheckContext::new(&<$check>::INFO.name,
                        event,
                        shared), shared
                    );
                })*
            }

            /// Passes an event to every check that needs to see the event before the shared state
            /// applies it.
            #[inline(always)]
            pub(super) fn before(&mut self, event: &Event, shared: Shared<'_>) {
                $(if <$check>::observes_before(&event.fact) {
                    self.$name.before(
                        CheckContext::new(&<$check>::INFO.name,
                        event,
                        shared), shared
                    );
                })*
            }

            pub(super) fn reconfigure(&mut self, guarantees: &Guarantees) {
                $(self.$name.reconfigure(guarantees);)*
            }

            /// Notifies every check of a change.
            pub(super) fn on_change(
                &mut self,
                event: &Event,
                shared: Shared<'_>,
                change: ObservedChange<'_>
            ) {
                $(
                    self.$name.on_change(CheckContext::new(&<$check>::INFO.name, event, shared),
                    shared,
                    change);
                )*
            }

            /// Collects the counters that the checks maintain.
            pub(super) fn count(&self, counts: &mut Counts) {
                $(self.$name.count(counts);)*
            }

            /// Returns the results of all checks, in the order of [`CLAIMS`].
            pub(super) fn finish(self, state: Shared<'_>) -> CheckReport {
                let mut report = CheckReport::default();
                $(
                    report.add(&<$check>::INFO,
                    self.$name.finish(&RunEnd { check: <$check>::INFO.name, state }), state);
                )*
                report
            }
        }
    };
}

checks! {
    acks_all_durable: AcksAllDurable,
    any_ack_durable: AnyAckDurable,
    committed_kept: CommittedKept,
    log_matching: LogMatching,
    strong_isr: StrongIsr,
    weak_isr: WeakIsr,
    high_watermark_monotone: HighWatermarkMonotone,
    offset_bounds: OffsetBounds,
    replication_quorum_superset: ReplicationQuorumSuperset,
    ack_on_min_isr: AckOnMinIsr,
    single_leader_per_epoch: SingleLeaderPerEpoch,
    leader_completeness: LeaderCompleteness,
    epoch_cache: EpochCache,
    epochs_monotone: EpochsMonotone,
    fenced_not_in_isr: FencedNotInIsr,
    offset_order: OffsetOrder,
    no_duplicates: NoDuplicates,
    producer_sequences: ProducerSequences,
    read_committed: ReadCommitted,
    atomic_transactions: AtomicTransactions,
    transactions_complete: TransactionsComplete,
    stable_offset_advances: StableOffsetAdvances,
    exactly_once: ExactlyOnce,
    justified_fencing: JustifiedFencing,
    no_foreign_values: NoForeignValues,
    poll_order: PollOrder,
    no_poll_skip: NoPollSkip,
    no_stale_commit: NoStaleCommit,
    fetched_offset: FetchedOffset,
    latest_offset: LatestOffset,
    one_owner_per_partition: OneOwnerPerPartition,
    processed: ProcessedAtLeastOnce,
    processed_at_most_once: ProcessedAtMostOnce,
    share_one_holder: ShareOneHolder,
    share_no_redelivery: ShareNoRedelivery,
    share_start_offset: ShareStartOffset,
    share_completes: ShareCompletes,
    election_safety: ElectionSafety,
    single_vote_per_epoch: SingleVotePerEpoch,
    one_voter_change: OneVoterChange,
    metadata_log_matching: MetadataLogMatching,
    retention_contract: RetentionContract,
    compaction_contract: CompactionContract,
    tombstone_horizon: TombstoneHorizon,
    consumer_up_to_date: ConsumerUpToDate,
    recovery_prefix: RecoveryPrefix,
    index_matches_scan: IndexMatchesScan,
    no_unauthorized_read: NoUnauthorizedRead,
    rejected_write_not_stored: RejectedWriteNotStored,
    assertions_hold: AssertionsHold,
    healthy: Healthy,
    converges: Converges,
    transaction_boundaries: TransactionBoundaries,
    coordinator_commits: CoordinatorCommits,
}
