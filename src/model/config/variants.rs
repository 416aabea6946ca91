//! Variants select historical Kafka behavior. Each variant has an exhibit in the museum.
//!
//! The doc comments on the fields of [`Variants`] also serve as descriptions in the scenario
//! schema.

use super::value::{Value, string_enum};

string_enum! {
    /// The rule that determines where a new follower truncates its log.
    Truncation {
        /// Before KIP-101, the follower truncates to its own high watermark. This can lose
        /// acknowledged records and cause logs to diverge.
        "high-watermark" HighWatermark,
        /// With KIP-101, the follower truncates to the start of the leader's next higher epoch.
        /// Logs can still diverge if the leader never had the follower's last epoch.
        "kip-101" Kip101,
        /// With KIP-279, the follower truncates to the end of the last epoch that both logs share.
        /// Since KIP-595, the Fetch response carries this offset.
        "kip-279" Kip279,
    }
}

string_enum! {
    /// Whether a leader rejects requests that carry a different leader epoch.
    EpochFencing {
        /// Before KIP-320, the leader does not check the epoch. The leader treats a fetch as an
        /// acknowledgment even if the follower's metadata is stale.
        "off" Off,
        /// Since KIP-320, the leader returns FENCED_LEADER_EPOCH for an older epoch and
        /// UNKNOWN_LEADER_EPOCH for a newer epoch.
        "kip-320" Kip320,
    }
}

string_enum! {
    /// The offset that a follower must reach before it can join the ISR.
    IsrJoinRule {
        /// Before KAFKA-7128, the follower must reach only the leader's high watermark. A new
        /// leader's high watermark can be below acknowledged records.
        "high-watermark" HighWatermark,
        /// Since KAFKA-7128, the follower must also reach the start offset of the leader's epoch.
        "epoch-start" EpochStart,
    }
}

string_enum! {
    /// The replicas that determine the high watermark while an ISR change is in flight.
    HwIsr {
        /// The leader uses only the committed ISR and ignores the proposed replicas.
        "committed" Committed,
        /// Since KIP-497, the leader uses the maximal ISR, which is the union of the committed and
        /// proposed ISRs.
        "maximal" Maximal,
    }
}

string_enum! {
    /// The replicas that the leader may propose for the ISR, and that the controller accepts.
    IsrEligibility {
        /// Before KIP-841, any replica is eligible.
        "any" Any,
        /// With KIP-841, a replica is eligible only if its broker is neither fenced nor shutting
        /// down.
        "not-fenced" NotFenced,
        /// Since KIP-903, a replica must also have fetched with its broker's current broker epoch.
        "broker-epoch" BrokerEpoch,
    }
}

string_enum! {
    /// The point at which the retention period of committed offsets starts.
    OffsetExpiry {
        /// Before KIP-211, the retention period starts at the commit, even if the group still has
        /// members.
        "per-commit" PerCommit,
        /// Since KIP-211, the retention period starts when the group becomes empty.
        "group-empty" GroupEmpty,
    }
}

string_enum! {
    /// The point at which `delete.retention.ms` starts for a tombstone.
    TombstoneClock {
        /// Before KIP-534, tombstone retention starts at the last write to the segment file. Every
        /// compaction rewrites the file, so tombstones may never be removed.
        "segment-mtime" SegmentMtime,
        /// Since KIP-534, tombstone retention starts at the first compaction, which stores a delete
        /// horizon in the batch.
        "batch-horizon" BatchHorizon,
    }
}

string_enum! {
    /// The effect of an ISR shrink on the leader epoch.
    IsrShrinkEpoch {
        /// Before KAFKA-15021, an ISR shrink bumps the leader epoch. Clients and followers are
        /// fenced and must rediscover the same leader.
        "raised" Raised,
        /// Since KAFKA-15021, an ISR shrink does not change the leader epoch.
        "kept" Kept,
    }
}

string_enum! {
    /// The condition for completing a reassignment.
    ReassignmentEnd {
        /// Before KAFKA-15665, a reassignment completes when all added replicas are in sync.
        "added-in-sync" AddedInSync,
        /// Since KAFKA-15665, a reassignment that reduces the replication factor completes only
        /// when all remaining replicas are in sync (KAFKA-19975).
        "all-in-sync" AllInSync,
    }
}

string_enum! {
    /// The strategy that a producer uses to split a batch that is too large for the topic.
    BatchSplit {
        /// Before KAFKA-8350, the producer splits by `batch.size`. A batch smaller than
        /// `batch.size` is resent unchanged and rejected again.
        "batch-size" BatchSize,
        /// Since KAFKA-8350, the producer first splits by `batch.size` and then halves any batch
        /// that is rejected again.
        "halves" Halves,
    }
}

string_enum! {
    /// The rule that determines when a producer switches partitions for records without a key.
    StickyPartitioner {
        /// Before 3.3, the producer switches partitions for every new batch (KIP-480).
        "per-batch" PerBatch,
        /// Since KIP-794, the producer switches partitions after `batch.size` bytes.
        "per-bytes" PerBytes,
    }
}

string_enum! {
    /// The mechanism that protects transactions against delayed requests.
    TransactionRules {
        /// Before KIP-890, transactions have no protection against delayed requests. A late batch
        /// either starts a hanging transaction or becomes part of the next transaction.
        "kip-98" Kip98,
        /// With KIP-890 part 1, the leader asks the coordinator whether the partition is in the
        /// transaction. A late batch can still become part of the next transaction.
        "verification" Verification,
        /// With KIP-890 part 2 (transaction.version 2), every transaction uses a new producer
        /// epoch.
        "version-2" Version2,
    }
}

string_enum! {
    /// The value of a variant that can only be enabled or disabled.
    Switch {
        /// The behavior is disabled.
        "off" Off,
        /// The behavior is enabled.
        "on" On,
    }
}

impl Switch {
    #[must_use]
    pub fn is_on(self) -> bool {
        self == Self::On
    }
}

/// The description of a variant that selects historical Kafka behavior.
#[derive(Clone, Copy, Debug)]
pub struct Variant {
    /// The name used in scenario files and with `--set`.
    pub name: &'static str,
    /// A short description of the behavior that the variant controls.
    pub doc: &'static str,
    /// The possible values, oldest behavior first. The index of a value is its feature level.
    pub words: &'static [&'static str],
    /// The value in the newest release.
    pub default: &'static str,
}

macro_rules! variants {
    ($($(#[doc = $doc:literal])+ $name:literal $field:ident: $type:ident = $default:ident),* $(,)?) => {
        /// The selected value of every variant. Each variant covers one behavior that has changed
        /// between Kafka releases.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub struct Variants { $($(#[doc = $doc])+ pub $field: $type),* }

        impl Default for Variants {
            fn default() -> Self {
                Self { $($field: $type::$default),* }
            }
        }

        impl Variants {
            /// All variants, in declaration order.
            pub const ALL: &'static [Variant] = &[$(Variant {
                name: $name,
                doc: concat!($($doc),+),
                words: $type::WORDS,
                default: $type::$default.as_word(),
            }),*];

            /// Sets a variant by name. Returns an error message if the variant or the value is
            /// unknown.
            pub fn set(&mut self, name: &str, word: &str) -> Result<(), String> {
                match name {
                    $($name => {
                        self.$field = $type::parse(word)?;
                        Ok(())
                    })*
                    _ => Err(format!("unknown variant `{name}`")),
                }
            }

            /// Returns the value of the named variant, or `None` if the variant does not exist.
            #[must_use]
            pub fn word(&self, name: &str) -> Option<&'static str> {
                match name {
                    $($name => Some(self.$field.word()),)*
                    _ => None,
                }
            }
        }
    };
}

variants! {
    /// The rule that determines where a replica truncates its log when it becomes a follower.
    "truncation" truncation: Truncation = Kip279,
    /// Whether brokers validate the leader epoch in Fetch, ListOffsets and OffsetForLeaderEpoch
    /// requests.
    "epoch-fencing" epoch_fencing: EpochFencing = Kip320,
    /// The offset that a follower must reach to join the ISR.
    "isr-join-rule" isr_join_rule: IsrJoinRule = EpochStart,
    /// The replicas that determine the high watermark while an ISR change is in flight.
    "hw-isr" hw_isr: HwIsr = Maximal,
    /// The replicas that a leader may propose for the ISR.
    "isr-eligibility" isr_eligibility: IsrEligibility = BrokerEpoch,
    /// Whether eligible leader replicas (KIP-966) are enabled. This variant requires `min-isr-hw`
    /// and enables it automatically.
    "elr" elr: Switch = On,
    /// Whether a voter holds a pre-vote before incrementing the quorum epoch (KIP-996).
    "prevote" prevote: Switch = On,
    /// Whether a quorum leader resigns if it stops receiving fetches from a majority of voters
    /// (KAFKA-15489).
    "check-quorum" check_quorum: Switch = On,
    /// Whether a voter change waits until the leader has committed a record in its own epoch
    /// (KIP-853).
    "reconfig-guard" reconfig_guard: Switch = On,
    /// Whether a voter is identified by its directory id as well as its node id (KIP-853).
    "voter-uuid" voter_uuid: Switch = On,
    /// Whether the parent directory is also synced when a file is created or renamed (KAFKA-3968).
    "folder-sync" folder_sync: Switch = On,
    /// Whether the operator formats a replaced disk (`kafka-storage.sh format`) before its server
    /// restarts. If this variant is off, the disk stays unformatted and the server exits at
    /// startup.
    "formats-disks" formats_disks: Switch = On,
    /// Whether a consumer validates its position's leader epoch against a new leader's log before
    /// it resumes fetching (KIP-320).
    "position-validation" position_validation: Switch = On,
    /// Whether a consumer that gets OFFSET_OUT_OF_RANGE from a follower retries with the leader
    /// before resetting its position (KIP-392).
    "out-of-range-asks-leader" out_of_range_asks_leader: Switch = On,
    /// Whether the coordinator rejects an offset commit whose generation or member epoch is not
    /// current.
    "commit-fencing" commit_fencing: Switch = On,
    /// Whether the coordinator persists a static member's new member id immediately, so that any
    /// later coordinator also fences the old id (KAFKA-8500, KAFKA-10284).
    "static-member-fencing" static_member_fencing: Switch = On,
    /// Whether the coordinator removes members that join but never send SyncGroup, so that the
    /// group can make progress (KAFKA-12890).
    "sync-timer" sync_timer: Switch = On,
    /// The point at which the retention period of a committed offset starts.
    "offset-expiry" offset_expiry: OffsetExpiry = GroupEmpty,
    /// Whether clients use topic ids to distinguish a recreated topic from an earlier topic with
    /// the same name (KIP-516).
    "topic-ids" topic_ids: Switch = On,
    /// The point at which the retention period of a tombstone starts.
    "tombstone-clock" tombstone_clock: TombstoneClock = BatchHorizon,
    /// Whether the log cleaner compacts part of a segment that has more keys than fit in its offset
    /// map (KAFKA-3894). If this variant is off, the log cleaner stops when it encounters such a
    /// segment.
    "cleaner-partial-map" cleaner_partial_map: Switch = On,
    /// Whether the log cleaner keeps at least the header of the first batch in each leader epoch.
    /// The header tells followers of a compacted log where the epoch started. No Kafka release
    /// keeps these headers.
    "cleaner-keeps-epochs" cleaner_keeps_epochs: Switch = Off,
    /// Whether the log cleaner preserves the existing delete horizon of a batch with tombstones
    /// (KIP-534). If the variant is off, every compaction advances the delete horizon. No Kafka
    /// release behaves that way.
    "cleaner-keeps-horizons" cleaner_keeps_horizons: Switch = On,
    /// Whether retention is based on record timestamps (KIP-33). If the variant is off, retention
    /// is based on the segment file's modification time.
    "retention-by-record-time" retention_by_record_time: Switch = On,
    /// Whether the high watermark stops advancing while the ISR is smaller than
    /// `min.insync.replicas` (KAFKA-15583). This variant also caps `min.insync.replicas` at the
    /// replication factor.
    "min-isr-hw" min_isr_hw: Switch = On,
    /// Whether `unclean.leader.election.enable` has any effect (KAFKA-12670). An operator can
    /// always request an unclean election.
    "unclean-election" unclean_election: Switch = On,
    /// Whether a partition keeps its leader epoch when its ISR shrinks (KAFKA-15021).
    "isr-shrink-epoch" isr_shrink_epoch: IsrShrinkEpoch = Kept,
    /// Whether a leader redelivers fewer records of a batch at a time as they approach the delivery
    /// count limit (KAFKA-17541).
    "share-throttling" share_throttling: Switch = On,
    /// Whether the controller automatically moves leadership back to the preferred replicas
    /// (KAFKA-13682).
    "leader-balancing" leader_balancing: Switch = On,
    /// Whether voters can be added and removed while the cluster is running (KIP-853).
    "voter-changes" voter_changes: Switch = On,
    /// The condition for completing a reassignment.
    "reassignment-end" reassignment_end: ReassignmentEnd = AllInSync,
    /// The strategy that a producer uses to split a batch that is too large for the topic.
    "batch-split" batch_split: BatchSplit = Halves,
    /// The mechanism that protects transactions against delayed requests.
    "transactions" transactions: TransactionRules = Version2,
    /// Whether the coordinator rejects transactional offset commits from a consumer that has lost
    /// its partitions (KIP-447). If this variant is on, a partition's new owner also waits for
    /// pending offset commits.
    "txn-offset-fencing" txn_offset_fencing: Switch = On,
    /// Whether a transaction coordinator ignores responses to markers that it sent in an earlier
    /// coordinator epoch (KAFKA-16352). If the variant is off, stale responses count as
    /// acknowledgments of the current markers.
    "marker-terms" marker_terms: Switch = On,
    /// The rule that determines when a producer switches partitions for records without a key.
    "sticky-partitioner" sticky_partitioner: StickyPartitioner = PerBytes,
}

impl Variants {
    /// Returns the feature level of a variant, which is the index of its selected value. Level 0 is
    /// the oldest behavior.
    #[must_use]
    pub fn level(&self, name: &str) -> Option<u16> {
        let variant = Self::ALL.iter().find(|variant| variant.name == name)?;
        let index = variant.words.iter().position(|value| Some(*value) == self.word(name))?;
        u16::try_from(index).ok()
    }

    /// Sets a variant by feature level. Returns an error message if the variant or the level does
    /// not exist.
    pub fn set_level(&mut self, name: &str, level: u16) -> Result<(), String> {
        let variant = Self::ALL
            .iter()
            .find(|variant| variant.name == name)
            .ok_or_else(|| format!("unknown variant `{name}`"))?;
        let value = variant
            .words
            .get(usize::from(level))
            .ok_or_else(|| format!("variant `{name}` has no feature level {level}"))?;
        self.set(name, value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_variant_has_its_declared_default_and_can_be_set_by_index() {
        for variant in Variants::ALL {
            let mut variants = Variants::default();
            assert_eq!(variants.word(variant.name), Some(variant.default));
            for (level, value) in (0u16..).zip(variant.words) {
                variants
                    .set_level(variant.name, level)
                    .expect("every variant value has a feature level");
                assert_eq!(variants.word(variant.name), Some(*value));
                assert_eq!(variants.level(variant.name), Some(level));
            }
            assert!(variants.set(variant.name, "no such word").is_err());
        }
    }
}
