//! Replication events, which cover leaders, followers, the ISR and the high watermark.

use std::sync::Arc;

use super::ApiKey;
use super::facts::facts;
use super::text::{api_phrase, counted, optional, records};
use crate::error::ErrorCode;
use crate::ids::{
    BrokerId, BrokerSet, LeaderEpoch, Offset, PartitionEpoch, ProcessId, TopicPartition,
};

facts! {
    /// Leaders, followers, the ISR and the high watermark.
    "replica" ReplicaFact |event, ctx| {
        /// A broker became the leader of a partition. `end` is the broker's log end offset.
        [300] BecameLeader { partition: TopicPartition, epoch: LeaderEpoch, end: Offset, high_watermark: Offset, isr: BrokerSet }
            Elected "becomes leader of {partition} in {epoch} (LEO {end}, HW {high_watermark}, ISR {isr})"
            protocol_step(*partition)
        /// A broker became a follower for a partition. `end` is the broker's log end offset.
        [301] BecameFollower { partition: TopicPartition, epoch: LeaderEpoch, leader: Option<BrokerId>, end: Offset, high_watermark: Offset }
            Change "follows {leader} for {partition} in {epoch} (LEO {end}, HW {high_watermark})"
            (leader = leader.map_or_else(|| "no leader".to_owned(), |leader| leader.to_string()))
            protocol_step(*partition)
        /// A leader advanced the high watermark, because every member of the maximal ISR has all
        /// records below offset `new`.
        [302] HighWatermarkAdvanced { partition: TopicPartition, old: Offset, new: Offset, epoch: LeaderEpoch }
            Change "advances the high watermark of {partition} from {old} to {new}"
            protocol_step(*partition)
        /// A follower updated its high watermark from a fetch response.
        [303] HighWatermarkLearned { partition: TopicPartition, old: Offset, new: Offset }
            Change "updates its high watermark for {partition} from {old} to {new}"
        /// A leader received a follower's fetch at offset `end`, which shows that the follower has
        /// all records below that offset.
        [304] FollowerProgressed { partition: TopicPartition, follower: BrokerId, end: Offset }
            Received "receives a fetch from {follower} at offset {end} of {partition}{replicated}"
            (replicated = optional(end.previous(), |last| format!(", so {follower} has replicated offset {last}")))
            // A fetch at offset 0 is not a key event, because the follower has not replicated
            // anything yet.
            key_event(end.0 > 0)
        /// A leader proposed an ISR change to the controller. Until the controller responds, a
        /// record is committed only when every member of the maximal ISR has it.
        [305] IsrProposed { partition: TopicPartition, isr: BrokerSet, maximal: BrokerSet, partition_epoch: PartitionEpoch }
            Sent "proposes ISR {isr} for {partition} (maximal ISR {maximal})"
            protocol_step(*partition)
        /// A leader started using a new ISR.
        [306] IsrAdopted { partition: TopicPartition, isr: BrokerSet, maximal: BrokerSet, partition_epoch: PartitionEpoch, epoch: LeaderEpoch }
            Change "changes the ISR of {partition} to {isr}"
            protocol_step(*partition)
        /// The controller rejected a leader's proposed ISR change.
        [307] IsrProposalRefused { partition: TopicPartition, code: ErrorCode }
            Refused "fails to change the ISR of {partition}: {code}"
        /// A broker rejected a request for a partition.
        [308] RequestRefused { api: ApiKey, partition: TopicPartition, code: ErrorCode }
            Refused "rejects {request} for {partition}: {code}" (request = api_phrase(*api, "request"))
            key_event(*partition != TopicPartition::METADATA)
        /// A replica went offline because its files are unreadable or cannot be trusted.
        [309] ReplicaOffline { partition: TopicPartition, why: Arc<String> }
            Crash "takes its replica of {partition} offline: {why}" (why = ctx.names.message(why))
        /// A leader acknowledged an `acks=all` request, whose records are stored on at least
        /// `min.insync.replicas` replicas.
        [310] ProduceCommitted { partition: TopicPartition, base: Offset, last: Offset, isr: BrokerSet, min_insync: u32 }
            Change "commits {records} of {partition} (ISR {isr}, min.insync.replicas={min_insync})"
            (records = records(*base, *last))
        /// A broker stopped being a replica of a partition.
        [311] ReplicaResigned { partition: TopicPartition, epoch: LeaderEpoch }
            Change "is no longer a replica of {partition} ({epoch})"
        /// A leader redirected a consumer to a follower in the consumer's rack (KIP-392).
        [312] ReadReplicaChosen { partition: TopicPartition, replica: BrokerId, offset: Offset }
            Change "redirects a consumer at offset {offset} of {partition} to {replica}, which is in the consumer's rack"
        /// An open transaction prevented `read_committed` consumers from reading past the leader's
        /// last stable offset.
        [313] StableOffsetHeld { partition: TopicPartition, offset: Offset }
            Change "holds read_committed consumers at offset {offset} of {partition} until a transaction ends"
            key_event(false)
        /// A leader never responded to a request with several transaction markers. As in Apache
        /// Kafka, the response is lost if the request's last markers are for partitions that the
        /// broker no longer hosts, and the writes of all other markers complete immediately.
        [314] MarkersUnanswered { coordinator: ProcessId, markers: u32 }
            Refused "never acknowledges {markers} from {coordinator}, because the last marker is for a missing partition"
            (markers = counted(*markers, "transaction marker"))
    }
}
