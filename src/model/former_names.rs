//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::choice::{Choices, Pin, Subject};
use crate::config::{
    BrokerConfig, ConfigError, Owner, ProducerConfig, Ratio, Release, ThrottledReplicas,
};
use crate::context::{Context, ReplyTo, ServiceReply};
use crate::error::ErrorCode;
use crate::event::{Event, FaultIndex, KeyEncoding, Names, PartitionFacts, RecoveryFacts, Symbol};
use crate::files::{FileName, SegmentFile};
use crate::ids::{
    BrokerId, BrokerSet, Offset, PartitionIndex, ProcessId, Sequence, Step, TopicPartition,
};
use crate::pattern::Pattern;
use crate::protocol::{FetchedPartition, ItemResults, LeaderIdAndEpoch};
use crate::security::{
    Access, Acl, AclFilter, Authentication, Credential, Identity, Operation, Permissions,
    ResourceKind, Secret,
};
use crate::time::{CausalContext, Timestamp};

#[doc(hidden)]
impl Subject {
    pub fn of(process: ProcessId) -> Self {
        Self::for_process(process)
    }

    pub fn about(self, detail: u64) -> Self {
        self.with_detail(detail)
    }
}

#[doc(hidden)]
impl Choices {
    pub fn change_luck(&mut self, seed: u64) {
        self.reseed(seed);
    }

    pub fn note_all(&mut self) {
        self.start_recording();
    }

    pub fn noted(&self) -> &[Pin] {
        self.recorded()
    }

    pub fn unmet_pins(&self) -> Vec<Pin> {
        self.unused_pins()
    }
}

#[doc(hidden)]
impl Owner {
    pub fn word(self) -> &'static str {
        self.as_str()
    }

    pub fn known(self) -> &'static [&'static str] {
        self.ignored_keys()
    }
}

#[doc(hidden)]
impl Ratio {
    pub fn of(self, total: u64) -> u64 {
        self.scale(total)
    }
}

#[doc(hidden)]
impl ThrottledReplicas {
    pub fn has(&self, partition: PartitionIndex, broker: BrokerId) -> bool {
        self.contains(partition, broker)
    }
}

#[doc(hidden)]
impl ProducerConfig {
    pub fn settle(&mut self, is_delivery_timeout_set: bool) -> Result<(), ConfigError> {
        self.resolve_delivery_timeout(is_delivery_timeout_set)
    }

    pub fn settle_idempotence(
        &mut self,
        is_set: bool,
        is_lenient: bool,
    ) -> Result<(), ConfigError> {
        self.resolve_idempotence(is_set, is_lenient)
    }
}

#[doc(hidden)]
impl Release {
    pub const WORDS: &'static [&'static str] = Self::NAMES;

    pub fn named(name: &str) -> Option<Self> {
        Self::from_name(name)
    }
}

#[doc(hidden)]
impl<'a> Context<'a> {
    pub fn trail(&self) -> CausalContext {
        self.causal_context()
    }

    pub fn hand_over(&mut self, reply: ServiceReply) {
        self.reply_to_service(reply);
    }
}

#[doc(hidden)]
impl Context<'_> {
    pub fn refuse_login(&mut self, reply_to: ReplyTo, cause: Step) {
        self.reject_authentication(reply_to, cause);
    }
}

#[doc(hidden)]
impl PartitionFacts {
    pub fn is_moving(&self) -> bool {
        self.is_reassigning()
    }
}

#[doc(hidden)]
impl KeyEncoding {
    pub fn of(partition: &str) -> Self {
        Self::for_partition(partition)
    }

    pub fn longest(self) -> usize {
        self.max_width()
    }

    pub fn words(self, key: &[u8], max_chars: usize) -> String {
        self.format_key(key, max_chars)
    }
}

#[doc(hidden)]
impl RecoveryFacts {
    pub fn of_nothing(partition: TopicPartition) -> Self {
        Self::empty(partition)
    }
}

#[doc(hidden)]
impl Event {
    pub fn is_beat(&self) -> bool {
        self.is_key_event()
    }
}

#[doc(hidden)]
impl Names {
    pub fn of(events: &[Event]) -> Self {
        Self::from_events(events)
    }

    pub fn place(&self, partition: TopicPartition, offset: Offset) -> String {
        self.location(partition, offset)
    }

    pub fn fault_in_short(&self, fault: FaultIndex) -> String {
        self.fault_summary(fault)
    }
}

#[doc(hidden)]
impl Symbol {
    pub fn sign(self) -> char {
        self.as_char()
    }
}

#[doc(hidden)]
impl SegmentFile {
    pub fn of(self, base: Offset) -> FileName {
        self.file_name(base)
    }
}

#[doc(hidden)]
impl BrokerId {
    pub fn of(process: ProcessId) -> Option<Self> {
        Self::from_process(process)
    }
}

#[doc(hidden)]
impl Sequence {
    pub fn back(self, count: u32) -> Self {
        self.minus(count)
    }

    pub fn before(self) -> Self {
        self.previous()
    }
}

#[doc(hidden)]
impl Step {
    pub fn some(self) -> Option<Self> {
        self.to_option()
    }
}

#[doc(hidden)]
impl BrokerSet {
    pub fn covers(self, other: Self) -> bool {
        self.is_superset(other)
    }
}

#[doc(hidden)]
impl Pattern {
    pub fn read(text: &str) -> Result<Self, ErrorCode> {
        Self::compile(text)
    }
}

#[doc(hidden)]
impl FetchedPartition {
    pub fn refused(
        partition: TopicPartition,
        error: ErrorCode,
        current_leader: Option<LeaderIdAndEpoch>,
    ) -> Self {
        Self::from_error(partition, error, current_leader)
    }
}

#[doc(hidden)]
impl ItemResults {
    pub fn refused(code: ErrorCode) -> Self {
        Self::from_error(code)
    }
}

#[doc(hidden)]
impl ResourceKind {
    pub fn refusal(self) -> ErrorCode {
        self.authorization_error()
    }

    pub fn named(self, name: &str) -> String {
        self.describe(name)
    }
}

#[doc(hidden)]
impl Acl {
    pub fn covers(&self, kind: ResourceKind, name: &str) -> bool {
        self.matches_resource(kind, name)
    }

    pub fn concerns(&self, client: &Identity) -> bool {
        self.matches_client(client)
    }

    pub fn decides(&self, operation: Operation) -> bool {
        self.matches_operation(operation)
    }
}

#[doc(hidden)]
impl AclFilter {
    pub fn of(acl: Acl) -> Self {
        Self::from_acl(acl)
    }

    pub fn selects(&self, acl: &Acl) -> bool {
        self.matches(acl)
    }
}

#[doc(hidden)]
impl Access {
    pub fn of(config: &BrokerConfig, client: &Identity) -> Self {
        Self::for_client(config, client)
    }
}

#[doc(hidden)]
impl<'a> Permissions<'a> {
    pub fn may(&self, operation: Operation, kind: ResourceKind, name: &str) -> bool {
        self.is_authorized(operation, kind, name)
    }

    pub fn may_on_cluster(&self, operation: Operation) -> bool {
        self.is_authorized_on_cluster(operation)
    }

    pub fn may_on_some(&self, operation: Operation, kind: ResourceKind) -> bool {
        self.is_authorized_on_any(operation, kind)
    }
}

#[doc(hidden)]
impl Identity {
    pub fn of_user(user: &str, host: &str) -> Self {
        Self::from_user(user, host)
    }
}

#[doc(hidden)]
impl Secret {
    pub const FIRST_OUTSIDE: Self = Self::FIRST_EXTERNAL;
}

#[doc(hidden)]
impl Credential {
    pub fn of(secret: Secret) -> Self {
        Self::new(secret)
    }
}

#[doc(hidden)]
impl Authentication {
    pub fn of_token(issued: Option<Timestamp>, expires: Timestamp, now: Timestamp) -> Self {
        Self::from_token(issued, expires, now)
    }
}

#[doc(hidden)]
impl crate::protocol::Request {
    pub fn names_partition(
        &self,
        by_id: impl FnMut(TopicPartition) -> bool,
        by_name: impl FnMut(&crate::protocol::NamedPartition) -> bool,
    ) -> bool {
        self.refers_to_partition(by_id, by_name)
    }
}
