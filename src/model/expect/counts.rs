//! Counters that show what happened in a run. The counters reveal what a run actually tested. For
//! example, a run in which no election occurred cannot show that elections work correctly.
//!
//! Each counter has a key in `--json` output (`isr_changes`) and a name in expectations
//! (`isr-changes`). Counters whose names end in `us` hold simulated time in microseconds.
//! The checks measure those times and the outcomes in share groups. [`Counts::observe`] updates all
//! other counters.

macro_rules! counts {
    ($($(#[doc = $doc:literal])+ $name:ident),* $(,)?) => {
        /// The counters of one run, or their sums over many runs. The field names are the keys of
        /// `counts` in `--json` output.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Counts { $($(#[doc = $doc])+ pub $name: u64),* }

        impl Counts {
            /// The counter names, in a fixed order. Scenario expectations use the same names with
            /// `-` instead of `_`.
            pub const NAMES: &'static [&'static str] = &[$(stringify!($name)),*];

            /// Returns the name and value of every counter, in a fixed order.
            pub fn iter(&self) -> impl Iterator<Item = (&'static str, u64)> {
                [$((stringify!($name), self.$name)),*].into_iter()
            }

            /// Returns a counter by its name in expectations (`isr-changes`) or its key in `--json`
            /// output (`isr_changes`).
            #[must_use]
            pub fn by_name(&self, name: &str) -> Option<u64> {
                let is_named = |key: &str| key.bytes()
                    .map(underscore_to_dash)
                    .eq(name.bytes().map(underscore_to_dash));
                self.iter().find(|(key, _)| is_named(key)).map(|(_, count)| count)
            }

            /// Returns a mutable reference to the counter with this name.
            pub fn by_name_mut(&mut self, name: &str) -> Option<&mut u64> {
                match name {
                    $(stringify!($name) => Some(&mut self.$name),)*
                    _ => None,
                }
            }

            /// Adds the counters of another run.
            pub fn add(&mut self, other: &Self) {
                $(self.$name += other.$name;)*
            }
        }
    };
}

/// Maps `_` to `-`, which is how expectations spell counter names.
fn underscore_to_dash(byte: u8) -> u8 {
    if byte == b'_' { b'-' } else { byte }
}

counts! {
    /// The number of partition leader elections.
    elections,
    /// The number of elections that chose a leader from outside the ISR.
    unclean_elections,
    /// The number of log truncations.
    truncations,
    /// The number of ISR changes that leaders applied.
    isr_changes,
    /// The number of times that a broker was fenced.
    fencings,
    /// The number of logs recovered from disk.
    recoveries,
    /// The number of process restarts.
    restarts,
    /// The number of new group assignments.
    rebalances,
    /// The number of records passed to producers.
    sends,
    /// The largest number of records sent to any one partition.
    busiest_partition_sends,
    /// The number of batches that producers retried.
    retries,
    /// The number of acknowledged records.
    acked,
    /// The number of records that received no response and may or may not be stored.
    unknown,
    /// The number of rejected records.
    failed,
    /// The number of records returned by polls.
    reads,
    /// The number of network messages sent.
    messages,
    /// The number of network messages dropped.
    dropped,
    /// The number of requests delivered twice.
    duplicated,
    /// The number of times that a file or a disk lost data.
    disk_losses,
    /// The number of requests that a broker or controller rejected.
    refusals,
    /// The number of leader elections in the metadata quorum.
    quorum_elections,
    /// The number of quorum leaders that resigned because a majority of the voters had stopped
    /// fetching.
    quorum_resignations,
    /// The number of votes cast.
    votes,
    /// The number of changes to the voter set.
    voter_changes,
    /// The number of metadata snapshots written.
    snapshots_taken,
    /// The number of times that a node replaced its metadata log with a snapshot.
    snapshots_installed,
    /// The simulated time during which more than one live node acted as the quorum leader.
    rival_leader_us,
    /// The simulated time during which the metadata quorum had no live leader.
    leaderless_us,
    /// The number of partition reassignments started.
    reassignments_started,
    /// The number of partition reassignments completed.
    reassignments_completed,
    /// The number of partition reassignments canceled.
    reassignments_cancelled,
    /// The number of unclean shutdowns detected during broker registration.
    unclean_shutdowns,
    /// The number of controlled shutdowns.
    shutdowns,
    /// The number of process crashes.
    crashes,
    /// The number of processes that halted because of an error.
    halts,
    /// The number of topics deleted.
    topics_deleted,
    /// The number of dynamic configuration changes.
    config_changes,
    /// The number of feature level changes.
    feature_changes,
    /// The number of replicas that went offline.
    offline_replicas,
    /// The number of logs fenced after a failed append.
    fenced_logs,
    /// The number of log directories that failed.
    failed_directories,
    /// The number of times that a log start offset advanced.
    log_starts_moved,
    /// The total number of disk faults of all kinds.
    disk_faults,
    /// The number of failed disk writes.
    disk_write_fails,
    /// The number of failed disk reads.
    disk_read_fails,
    /// The number of failed disk syncs.
    disk_sync_fails,
    /// The number of disk syncs that falsely reported success.
    disk_sync_lies,
    /// The number of disk reads that returned too few bytes.
    disk_short_reads,
    /// The number of disk reads that returned flipped bits.
    disk_bit_rots,
    /// The number of disk writes that went to the wrong location.
    disk_misdirected_writes,
    /// The number of writes that failed because the disk was full.
    disk_full,
    /// The number of disk operations that stalled.
    disk_stalls,
    /// The number of `__consumer_offsets` partitions loaded by coordinators.
    coordinator_loads,
    /// The number of members that left a group or were removed from it.
    departures,
    /// The number of committed offsets, counting each partition separately.
    commits,
    /// The number of rejected offset commits.
    refused_commits,
    /// The number of offset commits rejected because the member's generation, epoch or instance ID
    /// was stale.
    fenced_commits,
    /// The number of committed offsets that expired.
    expired_offsets,
    /// The number of groups converted between the classic and consumer protocols.
    protocol_changes,
    /// The number of records that applications processed.
    processed,
    /// The simulated time during which a group's partition had no owner with a valid position. Only
    /// time after the group started consuming the partition counts. The time is summed over all
    /// partitions of all groups.
    partition_idle_us,
    /// The partition idle time in classic groups with eager rebalancing.
    partition_idle_eager_us,
    /// The partition idle time in classic groups with cooperative rebalancing (KIP-429).
    partition_idle_cooperative_us,
    /// The partition idle time in groups that use the consumer protocol (KIP-848).
    partition_idle_consumer_us,
    /// The number of segments deleted by retention.
    segments_deleted,
    /// The number of segments that time-based retention deleted before `retention.ms` had passed,
    /// measured in simulated time rather than by the broker's clock.
    segments_deleted_early,
    /// The number of segments that time-based retention deleted more than one check interval after
    /// `retention.ms` had passed, measured in simulated time rather than by the broker's clock.
    segments_deleted_late,
    /// The number of completed log cleanings.
    cleanings,
    /// The number of failed log cleanings.
    failed_cleanings,
    /// The number of records removed by log cleaners.
    records_cleaned,
    /// The number of tombstones removed after their delete horizon.
    tombstones_cleaned,
    /// The number of times that a broker found an unfinished segment swap from the log cleaner at
    /// startup.
    swaps_recovered,
    /// The number of failed transactional calls, polls and admin requests.
    failed_calls,
    /// The number of records that failed because their transaction was aborted before they were
    /// sent.
    dropped_by_aborts,
    /// The number of transactions that applications committed.
    transactions_committed,
    /// The number of transactions that applications aborted.
    transactions_aborted,
    /// The number of transactions that a coordinator aborted after `transaction.timeout.ms`.
    transactions_timed_out,
    /// The number of times that a consumer detected the loss of its group membership.
    memberships_lost,
    /// The number of offsets that members of share groups acquired, counting each delivery.
    share_deliveries,
    /// The number of records that members of share groups accepted.
    share_accepted,
    /// The number of records that members of share groups rejected.
    share_rejected,
    /// The number of records that share groups archived at the delivery count limit.
    share_exhausted,
    /// The number of records whose lock expired in a share group.
    share_expired,
}
