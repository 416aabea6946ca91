//! The bugs that benchmarks and tests search for: rules of earlier Kafka releases, and bugs in
//! replaceable functions.

use std::collections::BTreeMap;

use tribunal::client::assignor::{Assignment, AssignorMember, assign};
use tribunal::config::Strategy;
use tribunal::event::CleaningReason;
use tribunal::ids::{BrokerSet, LeaderEpoch, Offset};
use tribunal::log::cleaner::why_dropped;
use tribunal::log::{EpochEntry, end_offset_for};
use tribunal::record::clean::SeenRecord;
use tribunal::replica::FollowerProgress;
use tribunal::scenario::{Functions, Scenario};

/// The chaos scenarios for each part of Kafka. A search knows which part contains the bug, but not
/// which scenario finds it.
const REPLICATION: &[&str] = &["storm", "squall", "replicas-aimed"];
const QUORUM: &[&str] = &["quorum", "elections", "operators", "quorum-aimed"];
const GROUPS: &[&str] = &["groups", "readers", "late-commits", "groups-dense"];
const TRANSACTIONS: &[&str] = &["transactions", "late-batches", "transactions-aimed"];
const STORAGE: &[&str] = &["compaction"];

pub enum Cause {
    /// The bug's name is a setting that selects the rule of an earlier Kafka release.
    Setting,
    Planted(fn(&mut Functions)),
}

pub struct Bug {
    pub name: &'static str,
    pub cause: Cause,
    pub scenarios: &'static [&'static str],
}

impl Bug {
    /// Returns a scenario that differs from `correct` only by this bug.
    pub fn add_to(&self, correct: &Scenario) -> Scenario {
        match self.cause {
            Cause::Planted(plant) => {
                let mut broken = correct.clone();
                plant(&mut broken.functions);
                broken
            }
            Cause::Setting => {
                let (key, value) =
                    self.name.split_once('=').expect("a rule is named like a setting");
                correct
                    .with_settings(&[(key.to_owned(), value.to_owned())])
                    .unwrap_or_else(|error| panic!("{error}"))
            }
        }
    }
}

const fn legacy_rule(name: &'static str, scenarios: &'static [&'static str]) -> Bug {
    Bug { name, cause: Cause::Setting, scenarios }
}

const fn planted(
    name: &'static str,
    plant: fn(&mut Functions),
    scenarios: &'static [&'static str],
) -> Bug {
    Bug { name, cause: Cause::Planted(plant), scenarios }
}

pub const BUGS: &[Bug] = &[
    legacy_rule("truncation=high-watermark", REPLICATION),
    legacy_rule("truncation=kip-101", REPLICATION),
    legacy_rule("epoch-fencing=off", REPLICATION),
    legacy_rule("isr-join-rule=high-watermark", REPLICATION),
    legacy_rule("hw-isr=committed", REPLICATION),
    legacy_rule("isr-eligibility=any", REPLICATION),
    legacy_rule("isr-eligibility=not-fenced", REPLICATION),
    legacy_rule("reconfig-guard=off", QUORUM),
    legacy_rule("folder-sync=off", STORAGE),
    legacy_rule("retention-by-record-time=off", STORAGE),
    legacy_rule("cleaner-keeps-epochs=off", STORAGE),
    legacy_rule("commit-fencing=off", GROUPS),
    legacy_rule("static-member-fencing=off", GROUPS),
    legacy_rule("sync-timer=off", GROUPS),
    legacy_rule("out-of-range-asks-leader=off", GROUPS),
    legacy_rule("transactions=kip-98", TRANSACTIONS),
    legacy_rule("txn-offset-fencing=off", TRANSACTIONS),
    legacy_rule("marker-terms=off", TRANSACTIONS),
    planted(
        "hw-skips-silent-followers",
        |functions| functions.replicas.high_watermark = skip_silent_followers,
        REPLICATION,
    ),
    planted(
        "epoch-ends-one-late",
        |functions| functions.replicas.end_offset_for = epoch_end_off_by_one,
        REPLICATION,
    ),
    planted(
        "unknown-epoch-is-next",
        |functions| functions.replicas.end_offset_for = round_epoch_up,
        REPLICATION,
    ),
    planted(
        "tombstone-dropped-early",
        |functions| functions.replicas.why_dropped = drop_last_tombstone,
        STORAGE,
    ),
    planted("cooperative-in-one-round", |functions| functions.assign = assign_in_one_round, GROUPS),
];

/// Does not wait for a follower that has not fetched from the new leader yet.
fn skip_silent_followers(
    leader_end: Offset,
    followers: &[FollowerProgress],
    counted_replicas: BrokerSet,
) -> Offset {
    let end_offsets = followers
        .iter()
        .filter(|follower| counted_replicas.contains(follower.broker))
        .filter_map(|follower| follower.end);
    end_offsets.fold(leader_end, Offset::min)
}

/// Treats the start offset of the next epoch as the last offset of the requested epoch.
fn epoch_end_off_by_one(
    epochs: &[EpochEntry],
    epoch: LeaderEpoch,
    log_end: Offset,
) -> Option<(LeaderEpoch, Offset)> {
    end_offset_for(epochs, epoch, log_end)
        .map(|(found, end)| (found, Offset(end.0 + 1).min(log_end)))
}

/// Returns the end of the next higher epoch if the log does not contain the requested epoch.
fn round_epoch_up(
    epochs: &[EpochEntry],
    epoch: LeaderEpoch,
    log_end: Offset,
) -> Option<(LeaderEpoch, Offset)> {
    let next = epochs.iter().find(|entry| entry.epoch >= epoch)?.epoch;
    end_offset_for(epochs, next, log_end).map(|(_, end)| (epoch, end))
}

/// Removes a tombstone before its retention has passed if it is the last record that the cleaner
/// has read.
fn drop_last_tombstone(
    record: &SeenRecord<'_>,
    newest: Option<Offset>,
    mapped: Option<Offset>,
    is_due: bool,
) -> Option<CleaningReason> {
    why_dropped(record, newest, mapped, is_due || mapped == Some(record.offset))
}

/// Gives partitions to their new owners without waiting for the old owners to revoke them.
fn assign_in_one_round(
    strategy: Strategy,
    members: &[AssignorMember],
    topics: &BTreeMap<String, u32>,
) -> Assignment {
    assign(
        if strategy == Strategy::CooperativeSticky { Strategy::Sticky } else { strategy },
        members,
        topics,
    )
}
