//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use crate::choice::{Choices, Pin, Subject};
use crate::config::{
    BrokerConfig, ConfigError, ExtraBrokerConfig, Owner, ProducerConfig, Profile, Rack, Ratio,
    Release, ThrottledReplicas,
};
use crate::context::{Context, ReplyTo, ServiceReply};
use crate::error::ErrorCode;
use crate::event::{Event, FaultIndex, KeyEncoding, Names, PartitionFacts, RecoveryFacts, Symbol};
use crate::files::{FileName, SegmentFile};
use crate::ids::{
    BrokerId, BrokerSet, Offset, PartitionIndex, ProcessId, Sequence, Step, TopicPartition,
};
use crate::internal::{Rule, RuleSetup, Rules};
use crate::pattern::Pattern;
use crate::protocol::{FetchedPartition, ItemResults, LeaderIdAndEpoch};
use crate::renamed_methods;
use crate::security::{
    Access, Acl, AclFilter, Authentication, Credential, Identity, Operation, Permissions,
    ResourceKind, Secret,
};
use crate::time::{CausalContext, Timestamp};

crate::renamed_items! {
    choice { Luck = Randomness, Odds = Distribution }
    context {
        GroupOrder = GroupAdminCommand,
        Moment = StepInfo,
        TransactionOrder = TransactionAdminCommand,
    }
    error { Fault }
    event { Entry = GlossaryEntry, Keys = KeyEncoding, Mark = Symbol }
    event::keys { Keys = KeyEncoding, is_plain = is_printable }
    files { Folder = DirectoryPath, Part = SegmentFile }
    protocol { ItemsDone = ItemResults, Refusable = Rejectable }
    record { unpack = decompress_batch }
    record::clean { BatchRule = BatchRetention, keep_until = with_delete_horizon }
    record::codec { MOST_BYTES = MAX_DECOMPRESSED_BYTES, unpack = decompress_batch }
    security { Login = Authentication, Rights = Permissions }
    time { Trail = CausalContext }
}

#[doc(hidden)]
impl Subject {
    renamed_methods! {
        fn of(process: ProcessId) -> Self = for_process;
        fn about(self, detail: u64) -> Self = with_detail;
    }
}

#[doc(hidden)]
impl Choices {
    renamed_methods! {
        fn change_luck(&mut self, seed: u64) = reseed;
        fn note_all(&mut self) = start_recording;
        fn noted(&self) -> &[Pin] = recorded;
        fn unmet_pins(&self) -> Vec<Pin> = unused_pins;
    }
}

#[doc(hidden)]
impl Owner {
    renamed_methods! {
        fn word(self) -> &'static str = as_str;
        fn known(self) -> &'static [&'static str] = ignored_keys;
    }
}

#[doc(hidden)]
impl Ratio {
    renamed_methods! {
        fn of(self, total: u64) -> u64 = scale;
    }
}

#[doc(hidden)]
impl ThrottledReplicas {
    renamed_methods! {
        fn has(&self, partition: PartitionIndex, broker: BrokerId) -> bool = contains;
    }
}

#[doc(hidden)]
impl ProducerConfig {
    renamed_methods! {
        fn settle(
            &mut self, is_delivery_timeout_set: bool
        ) -> Result<(), ConfigError> = resolve_delivery_timeout;
        fn settle_idempotence(
            &mut self, is_set: bool, is_lenient: bool
        ) -> Result<(), ConfigError> = resolve_idempotence;
    }
}

#[doc(hidden)]
impl Release {
    renamed_methods! {
        fn named(name: &str) -> Option<Self> = from_name;
    }

    pub const WORDS: &'static [&'static str] = Self::NAMES;
}

#[doc(hidden)]
impl<'a> Context<'a> {
    renamed_methods! {
        fn trail(&self) -> CausalContext = causal_context;
        fn hand_over(&mut self, reply: ServiceReply) = reply_to_service;
    }
}

#[doc(hidden)]
impl Context<'_> {
    renamed_methods! {
        fn refuse_login(&mut self, reply_to: ReplyTo, cause: Step) = reject_authentication;
    }
}

#[doc(hidden)]
impl PartitionFacts {
    renamed_methods! {
        fn is_moving(&self) -> bool = is_reassigning;
    }
}

#[doc(hidden)]
impl KeyEncoding {
    renamed_methods! {
        fn of(partition: &str) -> Self = for_partition;
        fn longest(self) -> usize = max_width;
        fn words(self, key: &[u8], max_chars: usize) -> String = format_key;
    }
}

#[doc(hidden)]
impl RecoveryFacts {
    renamed_methods! {
        fn of_nothing(partition: TopicPartition) -> Self = empty;
    }
}

#[doc(hidden)]
impl Event {
    renamed_methods! {
        fn is_beat(&self) -> bool = is_key_event;
    }
}

#[doc(hidden)]
impl Names {
    renamed_methods! {
        fn of(events: &[Event]) -> Self = from_events;
        fn place(&self, partition: TopicPartition, offset: Offset) -> String = location;
        fn fault_in_short(&self, fault: FaultIndex) -> String = fault_summary;
    }
}

#[doc(hidden)]
impl Symbol {
    renamed_methods! {
        fn sign(self) -> char = as_char;
    }
}

#[doc(hidden)]
impl SegmentFile {
    renamed_methods! {
        fn of(self, base: Offset) -> FileName = file_name;
    }
}

#[doc(hidden)]
impl BrokerId {
    renamed_methods! {
        fn of(process: ProcessId) -> Option<Self> = from_process;
    }
}

#[doc(hidden)]
impl Sequence {
    renamed_methods! {
        fn back(self, count: u32) -> Self = minus;
        fn before(self) -> Self = previous;
    }
}

#[doc(hidden)]
impl Step {
    renamed_methods! {
        fn some(self) -> Option<Self> = to_option;
    }
}

#[doc(hidden)]
impl BrokerSet {
    renamed_methods! {
        fn covers(self, other: Self) -> bool = is_superset;
    }
}

#[doc(hidden)]
impl Pattern {
    renamed_methods! {
        fn read(text: &str) -> Result<Self, ErrorCode> = compile;
    }
}

#[doc(hidden)]
impl FetchedPartition {
    renamed_methods! {
        fn refused(
            partition: TopicPartition, error: ErrorCode, current_leader: Option<LeaderIdAndEpoch>
        ) -> Self = from_error;
    }
}

#[doc(hidden)]
impl ItemResults {
    renamed_methods! {
        fn refused(code: ErrorCode) -> Self = from_error;
    }
}

#[doc(hidden)]
impl ResourceKind {
    renamed_methods! {
        fn refusal(self) -> ErrorCode = authorization_error;
        fn named(self, name: &str) -> String = describe;
    }
}

#[doc(hidden)]
impl Acl {
    renamed_methods! {
        fn covers(&self, kind: ResourceKind, name: &str) -> bool = matches_resource;
        fn concerns(&self, client: &Identity) -> bool = matches_client;
        fn decides(&self, operation: Operation) -> bool = matches_operation;
    }
}

#[doc(hidden)]
impl AclFilter {
    renamed_methods! {
        fn of(acl: Acl) -> Self = from_acl;
        fn selects(&self, acl: &Acl) -> bool = matches;
    }
}

#[doc(hidden)]
impl Access {
    renamed_methods! {
        fn of(config: &BrokerConfig, client: &Identity) -> Self = for_client;
    }
}

#[doc(hidden)]
impl<'a> Permissions<'a> {
    renamed_methods! {
        fn may(&self, operation: Operation, kind: ResourceKind, name: &str) -> bool = is_authorized;
        fn may_on_cluster(&self, operation: Operation) -> bool = is_authorized_on_cluster;
        fn may_on_some(
            &self, operation: Operation, kind: ResourceKind
        ) -> bool = is_authorized_on_any;
    }
}

#[doc(hidden)]
impl Identity {
    renamed_methods! {
        fn of_user(user: &str, host: &str) -> Self = from_user;
    }
}

#[doc(hidden)]
impl Secret {
    pub const FIRST_OUTSIDE: Self = Self::FIRST_EXTERNAL;
}

#[doc(hidden)]
impl Credential {
    renamed_methods! {
        fn of(secret: Secret) -> Self = new;
    }
}

#[doc(hidden)]
impl Authentication {
    renamed_methods! {
        fn of_token(
            issued: Option<Timestamp>, expires: Timestamp, now: Timestamp
        ) -> Self = from_token;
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

#[deprecated(note = "renamed to `StorageError`")]
#[doc(hidden)]
pub type Fault = crate::error::StorageError;

/// The settings of a process that depend on the edition. The default value selects the behavior of
/// editions 1 and 2.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Corrections<'a> {
    /// The additional configuration of a server, which also selects the rules of edition 3.
    pub server: Option<&'a ExtraBrokerConfig>,
    /// The racks of the brokers, for rack-aware assignment (KIP-881).
    pub racks: &'a [(BrokerId, Rack)],
    /// Whether group coordinators select their errors as Kafka does.
    pub has_kafka_group_errors: bool,
    /// Whether clients wait as long as Kafka's do, which they do not in the `fast` profile.
    pub has_kafka_timing: bool,
}

impl<'a> Context<'a> {
    /// Selects the rules of an edition, apart from those that [`Corrections`] selects.
    pub fn set_edition(&mut self, edition: u32) {
        self.edition = edition;
        self.set_corrections(self.corrections());
    }

    /// Returns the value of [`Context::set_edition`]. The default is 1.
    #[must_use]
    pub fn edition(&self) -> u32 {
        self.edition
    }

    /// Selects the rules that `corrections` stands for.
    pub fn set_corrections(&mut self, corrections: Corrections<'a>) {
        let Corrections { server, racks, has_kafka_group_errors, has_kafka_timing } = corrections;
        let rules = match server {
            Some(server) if server.has_kafka_timing => Rules::latest(3, Profile::Kafka),
            Some(_) => Rules::latest(3, Profile::Fast),
            None => Rules::latest(self.edition, Profile::Fast),
        };
        let rules = rules
            .with(Rule::RackAwareAssignment, !racks.is_empty())
            .with(Rule::GroupErrors, has_kafka_group_errors)
            .with(Rule::SleepInPoll, has_kafka_timing);
        self.set_rule_setup(RuleSetup::new(rules, server, racks));
    }

    /// Returns the settings that depend on the edition.
    #[must_use]
    pub fn corrections(&self) -> Corrections<'a> {
        Corrections {
            server: self.rule_setup().server,
            racks: self.rule_setup().racks,
            has_kafka_group_errors: self.follows(Rule::GroupErrors),
            has_kafka_timing: self.follows(Rule::SleepInPoll),
        }
    }
}
