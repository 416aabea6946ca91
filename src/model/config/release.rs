//! The behavior and defaults of each Kafka release. One table lists every change from 2.8 (the
//! first release with KRaft) to 4.3, with the KIP or issue that introduced it.
//! `[cluster] kafka = "3.6"` selects a release, and explicit settings in the scenario file override
//! that release's defaults.
//!
//! Invariant: every variant has at least one row. The rows for a setting are adjacent and sorted by
//! release. Each setting takes its value from the last row that is not newer than the selected
//! release. The final row for each setting matches the current default, so selecting the newest
//! release is the same as omitting `kafka`.
//!
//! Not modeled: ZooKeeper (releases 2.8 to 3.9 behave as in KRaft mode), differences between patch
//! releases, and the defaults of keys that have no effect in the simulator.

use super::lookup::Owner;
use super::profile::Profile;
use super::variants::Variants;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    pub major: u8,
    pub minor: u8,
}

/// The setting that a table row changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Setting {
    /// A variant that selects historical behavior.
    Variant(&'static str),
    /// The default value of a configuration key.
    Key(Owner, &'static str),
}

/// The value of a setting from a given release onward.
struct ReleaseRow {
    setting: Setting,
    since: Release,
    kafka: &'static str,
    /// The value in the `fast` profile.
    fast: &'static str,
    /// The KIP or issue that changed the setting. In a setting's oldest row, this field describes
    /// the original behavior instead.
    source: &'static str,
}

const fn release(major: u8, minor: u8) -> Release {
    Release { major, minor }
}

const fn variant_row(
    name: &'static str,
    since: Release,
    value: &'static str,
    source: &'static str,
) -> ReleaseRow {
    ReleaseRow { setting: Setting::Variant(name), since, kafka: value, fast: value, source }
}

const fn key_row(
    owner: Owner,
    name: &'static str,
    since: Release,
    value: &'static str,
    source: &'static str,
) -> ReleaseRow {
    ReleaseRow { setting: Setting::Key(owner, name), since, kafka: value, fast: value, source }
}

/// Creates a row for a configuration key that has a different default in the `fast` profile.
const fn scaled_row(
    owner: Owner,
    name: &'static str,
    since: Release,
    kafka: &'static str,
    fast: &'static str,
    source: &'static str,
) -> ReleaseRow {
    ReleaseRow { setting: Setting::Key(owner, name), since, kafka, fast, source }
}

const OLDEST: Release = release(2, 8);

#[rustfmt::skip]
const TABLE: &[ReleaseRow] = &[
    variant_row("truncation", OLDEST, "kip-279", "KIP-279 (2.0); in the Fetch response since KIP-595 (2.7)"),
    variant_row("epoch-fencing", OLDEST, "kip-320", "KIP-320 (2.1)"),
    variant_row("isr-join-rule", OLDEST, "epoch-start", "KAFKA-7128 (2.0.1, 2.1)"),
    variant_row("hw-isr", OLDEST, "maximal", "KIP-497 (2.7)"),
    variant_row("isr-eligibility", OLDEST, "any", "the controller accepts any replica that a leader proposes"),
    variant_row("isr-eligibility", release(3, 3), "not-fenced", "KIP-841, KAFKA-13916"),
    variant_row("isr-eligibility", release(3, 5), "broker-epoch", "KIP-903, KAFKA-14139, KAFKA-14617"),
    variant_row("elr", OLDEST, "off", "a replica that left the ISR cannot be elected; KIP-966 is disabled in 4.0"),
    variant_row("elr", release(4, 1), "on", "KIP-966: eligible.leader.replicas.version 1 for new clusters"),
    variant_row("prevote", OLDEST, "off", "a voter becomes a candidate as soon as its election timeout expires (KIP-595)"),
    variant_row("prevote", release(4, 0), "on", "KIP-996, KAFKA-16164"),
    variant_row("check-quorum", OLDEST, "off", "a quorum leader never resigns on its own (KIP-595)"),
    variant_row("check-quorum", release(3, 7), "on", "KAFKA-15489"),
    // `reconfig-guard` is on in every release, because Kafka has had this guard since voter changes
    // were introduced in 3.9.
    variant_row("reconfig-guard", OLDEST, "on", "part of KIP-853 since its first release (3.9)"),
    variant_row("voter-uuid", OLDEST, "off", "a voter is identified by its node id only, regardless of its disk (KIP-595)"),
    variant_row("voter-uuid", release(3, 9), "on", "KIP-853: kraft.version 1"),
    variant_row("folder-sync", OLDEST, "off", "the directory is not synced after a segment is created"),
    variant_row("folder-sync", release(3, 0), "on", "KAFKA-3968"),
    variant_row("formats-disks", OLDEST, "on", "the operator formats disks in every release"),
    variant_row("position-validation", OLDEST, "on", "KIP-320 (2.3)"),
    variant_row("out-of-range-asks-leader", OLDEST, "on", "KIP-392 (2.4)"),
    variant_row("commit-fencing", OLDEST, "on", "part of the classic protocol since its first release (0.9)"),
    variant_row("static-member-fencing", OLDEST, "on", "KAFKA-8500 (June 2019, a blocker for KIP-345), KAFKA-10284 (2.7)"),
    variant_row("sync-timer", OLDEST, "off", "a group waits indefinitely for members that send heartbeats but no SyncGroup request"),
    variant_row("sync-timer", release(3, 0), "on", "KAFKA-12890"),
    variant_row("offset-expiry", OLDEST, "group-empty", "KIP-211 (2.1)"),
    variant_row("topic-ids", OLDEST, "off", "Fetch requests identify topics by name"),
    variant_row("topic-ids", release(3, 1), "on", "KIP-516: topic ids in Fetch"),
    variant_row("tombstone-clock", OLDEST, "segment-mtime", "tombstone retention is based on the segment's modification time"),
    variant_row("tombstone-clock", release(3, 1), "batch-horizon", "KIP-534, KAFKA-8522"),
    variant_row("cleaner-partial-map", OLDEST, "on", "KAFKA-3587 (0.10)"),
    variant_row("cleaner-keeps-epochs", OLDEST, "off", "no release keeps epoch boundaries, so a replica of a compacted log treats the first batch it fetches as the \
     start of the epoch"),
    variant_row("cleaner-keeps-horizons", OLDEST, "on", "no release advances an existing delete horizon"),
    variant_row("retention-by-record-time", OLDEST, "on", "KIP-33 (0.10.1)"),
    key_row(Owner::Producer, "enable.idempotence", OLDEST, "false", "idempotence must be enabled explicitly (KIP-98)"),
    key_row(Owner::Producer, "enable.idempotence", release(3, 0), "true", "KIP-679; in effect since 3.0.1 and 3.1.1 (KAFKA-13598)"),
    key_row(Owner::Broker, "controller.quorum.fetch.max.bytes", OLDEST, "8388608", "fixed at 8 MiB"),
    key_row(Owner::Broker, "controller.quorum.fetch.max.bytes", release(4, 3), "1048576", "KIP-1219, KAFKA-19541"),
    scaled_row(Owner::Broker, "controller.quorum.fetch.snapshot.max.bytes", OLDEST, "8388608", "4096", "fixed at 8 MiB"),
    scaled_row(Owner::Broker, "controller.quorum.fetch.snapshot.max.bytes", release(4, 3), "1048576", "4096", "KIP-1219, KAFKA-19541"),
    key_row(Owner::Broker, "group.consumer.migration.policy", OLDEST, "disabled", "a running group cannot change its protocol"),
    key_row(Owner::Broker, "group.consumer.migration.policy", release(4, 0), "bidirectional", "KIP-848, generally available"),
    variant_row("min-isr-hw", OLDEST, "off", "min.insync.replicas is not capped at the replication factor, and the high watermark advances with the \
     remaining replicas"),
    variant_row("min-isr-hw", release(3, 7), "on", "KAFKA-15583"),
    variant_row("unclean-election", OLDEST, "off", "KRaft ignores a topic's unclean.leader.election.enable"),
    variant_row("unclean-election", release(3, 9), "on", "KAFKA-12670"),
    // In 2.8, the leader epoch is bumped when a broker is fenced, but not when the leader shrinks
    // the ISR.
    variant_row("isr-shrink-epoch", OLDEST, "raised", "shrinking the ISR bumps the leader epoch"),
    variant_row("isr-shrink-epoch", release(3, 6), "kept", "KAFKA-15021, KAFKA-15109"),
    variant_row("leader-balancing", OLDEST, "off", "only an operator can move leadership back to the preferred replicas"),
    variant_row("leader-balancing", release(3, 2), "on", "KAFKA-13682"),
    variant_row("voter-changes", OLDEST, "off", "the voters are fixed by controller.quorum.voters"),
    variant_row("voter-changes", release(3, 9), "on", "KIP-853, KAFKA-16535"),
    variant_row("reassignment-end", OLDEST, "added-in-sync", "a reassignment completes when the added replicas are in sync (KAFKA-12803)"),
    variant_row("reassignment-end", release(3, 8), "all-in-sync", "KAFKA-15665"),
    variant_row("share-throttling", OLDEST, "off", "a share group redelivers a batch as a whole"),
    variant_row("share-throttling", release(4, 2), "on", "KAFKA-17541"),
    variant_row("batch-split", OLDEST, "batch-size", "KIP-126 (1.0)"),
    variant_row("batch-split", release(4, 2), "halves", "KAFKA-8350"),
    variant_row("transactions", OLDEST, "kip-98", "KIP-98 (0.11)"),
    variant_row("transactions", release(3, 6), "verification", "KIP-890 part 1, KAFKA-14402"),
    variant_row("transactions", release(4, 0), "version-2", "KIP-890 part 2: transaction.version 2"),
    variant_row("txn-offset-fencing", OLDEST, "on", "KIP-447 (2.5)"),
    variant_row("marker-terms", OLDEST, "off", "a marker response is matched by transactional id alone, regardless of which coordinator sent the marker"),
    variant_row("marker-terms", release(3, 8), "on", "KAFKA-16352"),
    variant_row("sticky-partitioner", OLDEST, "per-batch", "KIP-480 (2.4)"),
    variant_row("sticky-partitioner", release(3, 3), "per-bytes", "KIP-794, KAFKA-10888, KAFKA-14156"),
    key_row(Owner::Topic, "message.timestamp.after.max.ms", OLDEST, "9223372036854775807", "message.timestamp.difference.max.ms (KIP-32), split by KIP-937 (3.6)"),
    key_row(Owner::Topic, "message.timestamp.after.max.ms", release(4, 0), "3600000", "KIP-1030"),
    key_row(Owner::Broker, "group.consumer.assignment.interval.ms", OLDEST, "0", "every change triggers a new assignment immediately"),
    scaled_row(Owner::Broker, "group.consumer.assignment.interval.ms", release(4, 3), "1000", "100", "KIP-1263"),
    key_row(Owner::Producer, "acks", OLDEST, "1", "only the leader's acknowledgment is required"),
    key_row(Owner::Producer, "acks", release(3, 0), "all", "KIP-679"),
    key_row(Owner::Producer, "linger.ms", OLDEST, "0", "batches are sent without waiting for more records"),
    key_row(Owner::Producer, "linger.ms", release(4, 0), "5", "KIP-1030"),
    // Setting `retry.backoff.max.ms` to the initial backoff gives a constant backoff.
    scaled_row(Owner::Producer, "retry.backoff.max.ms", OLDEST, "100", "10", "the backoff is always retry.backoff.ms"),
    scaled_row(Owner::Producer, "retry.backoff.max.ms", release(3, 7), "1000", "100", "KIP-580"),
    scaled_row(Owner::Consumer, "retry.backoff.max.ms", OLDEST, "100", "10", "the backoff is always retry.backoff.ms"),
    scaled_row(Owner::Consumer, "retry.backoff.max.ms", release(3, 7), "1000", "100", "KIP-580"),
    scaled_row(Owner::Consumer, "session.timeout.ms", OLDEST, "10000", "1000", "a member is removed after 10 s without a heartbeat"),
    scaled_row(Owner::Consumer, "session.timeout.ms", release(3, 0), "45000", "4500", "KIP-735"),
    key_row(Owner::Consumer, "partition.assignment.strategy", OLDEST, "range", "only the range assignor"),
    key_row(Owner::Consumer, "partition.assignment.strategy", release(3, 0), "range,cooperative-sticky", "KIP-726"),
];

impl Release {
    /// All releases since 2.8, oldest first.
    #[rustfmt::skip]
    pub const ALL: &'static [Self] = &[
        release(2, 8), release(3, 0), release(3, 1), release(3, 2), release(3, 3), release(3, 4), release(3, 5),
        release(3, 6), release(3, 7), release(3, 8), release(3, 9), release(4, 0), release(4, 1), release(4, 2), release(4, 3),
    ];

    /// The names of all releases, oldest first.
    pub const NAMES: &'static [&'static str] = &[
        "2.8", "3.0", "3.1", "3.2", "3.3", "3.4", "3.5", "3.6", "3.7", "3.8", "3.9", "4.0", "4.1",
        "4.2", "4.3",
    ];

    /// Returns the release with a name such as `3.9` or `3.9.1`. A patch release behaves like the
    /// first release of its series.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        let is_number =
            |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let series = name
            .rsplit_once('.')
            .filter(|(series, patch)| series.contains('.') && is_number(patch));
        let name = series.map_or(name, |(series, _)| series);
        let index = Self::NAMES.iter().position(|other| *other == name)?;
        Self::ALL.get(index).copied()
    }

    /// Returns the latest release.
    #[must_use]
    pub fn latest() -> Self {
        Self::ALL.last().copied().unwrap_or(OLDEST)
    }

    /// Returns the variants that apply in this release.
    #[must_use]
    pub fn variants(self) -> Variants {
        let mut variants = Variants::default();
        for row in self.rows() {
            if let Setting::Variant(name) = row.setting {
                variants.set(name, row.kafka).expect("a test validates every row of the table");
            }
        }
        variants
    }

    /// Returns this release's defaults for the component `owner`. Only keys whose defaults vary
    /// between releases are included.
    pub fn defaults(
        self,
        owner: Owner,
        profile: Profile,
    ) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.rows().filter_map(move |row| match row.setting {
            Setting::Key(key_owner, name) if key_owner == owner => {
                Some((name, row.in_profile(profile)))
            }
            Setting::Key(..) | Setting::Variant(_) => None,
        })
    }

    /// Returns one line for each setting, with the setting's value and the KIP or issue that
    /// introduced that value. An example is `acks = all (KIP-679)`.
    #[must_use]
    pub fn sources(self) -> Vec<String> {
        let name = |setting| match setting {
            Setting::Variant(name) => name.to_owned(),
            Setting::Key(owner, name) => format!("{} {name}", owner.as_str()),
        };
        self.rows()
            .map(|row| format!("{} = {} ({})", name(row.setting), row.kafka, row.source))
            .collect()
    }

    /// Returns the action that gives a real cluster the behavior of a variant's value, such as
    /// `use Kafka 3.7 or later (KAFKA-15583)`. Returns `None` if `name` is not a variant or if the
    /// newest release does not behave as `value` specifies.
    #[must_use]
    pub fn advice_for_variant(name: &str, value: &str) -> Option<String> {
        let matches_variant =
            |row: &&ReleaseRow| matches!(row.setting, Setting::Variant(variant) if variant == name);
        let row = TABLE.iter().rfind(matches_variant).filter(|row| row.kafka == value)?;
        // This variant describes the operator's behavior rather than Kafka's.
        if name == "formats-disks" {
            return Some(
                "format a new disk with kafka-storage.sh before the server starts".to_owned(),
            );
        }
        let release = if row.since == OLDEST {
            "a current Kafka release".to_owned()
        } else {
            format!("Kafka {} or later", row.since)
        };
        let reference = row
            .source
            .split([' ', ',', ':'])
            .find(|value| value.starts_with("KIP-") || value.starts_with("KAFKA-"));
        Some(format!(
            "use {release}{}",
            reference.map(|reference| format!(" ({reference})")).unwrap_or_default()
        ))
    }

    /// Returns the row that applies to each setting in this release.
    fn rows(self) -> impl Iterator<Item = &'static ReleaseRow> {
        let is_effective = move |index: usize, row: &ReleaseRow| {
            let next = TABLE.get(index + 1).filter(|next| next.setting == row.setting);
            row.since <= self && next.is_none_or(|next| next.since > self)
        };
        TABLE
            .iter()
            .enumerate()
            .filter(move |(index, row)| is_effective(*index, row))
            .map(|(_, row)| row)
    }
}

impl ReleaseRow {
    fn in_profile(&self, profile: Profile) -> &'static str {
        match profile {
            Profile::Kafka => self.kafka,
            Profile::Fast => self.fast,
        }
    }
}

impl std::fmt::Display for Release {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{EpochFencing, IsrEligibility, Switch};

    const PROFILES: [Profile; 2] = [Profile::Kafka, Profile::Fast];

    #[test]
    fn every_release_default_is_valid_and_cites_source() {
        for (index, row) in TABLE.iter().enumerate() {
            match row.setting {
                Setting::Variant(name) => {
                    Variants::default()
                        .set(name, row.kafka)
                        .unwrap_or_else(|reason| panic!("{name}: {reason}"));
                }
                Setting::Key(owner, name) => {
                    assert!(
                        owner.keys().iter().any(|key| key.name == name),
                        "{name} is not a modeled key"
                    );
                    for profile in PROFILES {
                        owner
                            .check_range(name, row.in_profile(profile))
                            .unwrap_or_else(|reason| panic!("{name}: {reason}"));
                    }
                }
            }
            assert!(!row.source.is_empty());
            assert!(Release::ALL.contains(&row.since), "{} is not a known release", row.since);
            let earlier = TABLE.iter().take(index).rfind(|earlier| earlier.setting == row.setting);
            match earlier {
                Some(earlier) => {
                    assert!(
                        earlier.since < row.since && earlier.kafka != row.kafka,
                        "{:?} changes nothing",
                        row.setting
                    );
                }
                None => {
                    assert_eq!(
                        row.since, OLDEST,
                        "{:?} has no value for the oldest release",
                        row.setting
                    );
                }
            }
        }
    }

    #[test]
    fn latest_release_matches_current_defaults() {
        for variant in Variants::ALL {
            assert!(
                TABLE.iter().any(|row| row.setting == Setting::Variant(variant.name)),
                "{} has no row",
                variant.name
            );
        }
        let newest = *Release::ALL.last().expect("the release list is not empty");
        assert_eq!(newest.variants(), Variants::default());
        for owner in Owner::ALL {
            for profile in PROFILES {
                for (name, value) in newest.defaults(owner, profile) {
                    let key = owner
                        .keys()
                        .iter()
                        .find(|key| key.name == name)
                        .expect("the key is modeled");
                    let current_default =
                        if profile == Profile::Kafka { key.kafka } else { key.fast };
                    assert_eq!(value, current_default, "{name}");
                }
            }
        }
    }

    #[test]
    fn releases_have_historical_defaults() {
        let release_named = |name| Release::from_name(name).expect("the release exists");
        let variants = release_named("3.6").variants();
        assert_eq!(variants.isr_eligibility, IsrEligibility::BrokerEpoch);
        assert_eq!(
            (variants.elr, variants.check_quorum, variants.voter_uuid),
            (Switch::Off, Switch::Off, Switch::Off)
        );
        assert_eq!(variants.epoch_fencing, EpochFencing::Kip320);
        assert_eq!(release_named("3.2").variants().isr_eligibility, IsrEligibility::Any);
        assert_eq!(release_named("3.4").variants().isr_eligibility, IsrEligibility::NotFenced);
        assert_eq!(release_named("4.0").variants().elr, Switch::Off);
        let producer = |name| {
            release_named(name).defaults(Owner::Producer, Profile::Kafka).collect::<Vec<_>>()
        };
        let defaults_2_8 = [
            ("enable.idempotence", "false"),
            ("acks", "1"),
            ("linger.ms", "0"),
            ("retry.backoff.max.ms", "100"),
        ];
        assert_eq!(producer("2.8"), defaults_2_8);
        let defaults_3_9 = [
            ("enable.idempotence", "true"),
            ("acks", "all"),
            ("linger.ms", "0"),
            ("retry.backoff.max.ms", "1000"),
        ];
        assert_eq!(producer("3.9"), defaults_3_9);
        assert_eq!(Release::from_name("4.4"), None);
        assert!(release_named("3.6").sources().contains(
            &"check-quorum = off (a quorum leader never resigns on its own (KIP-595))".to_owned()
        ));
    }

    #[test]
    fn release_names_match_sorted_release_list() {
        let names: Vec<_> = Release::ALL.iter().map(Release::to_string).collect();
        assert_eq!(names, Release::NAMES);
        assert!(Release::ALL.is_sorted());
    }
}
