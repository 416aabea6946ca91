//! The failures of an audit, which are the rows of its table.

use tribunal_core::check::Harm;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Failure {
    /// The control run, which shows whether the cluster works at all.
    None,
    BrokerCrash,
    RollingRestart,
    DiskLoss,
    RackLoss,
    LeaderPartition,
    PowerLoss,
    ConsumerCrash,
    /// A consumer crashes before its group has committed an offset.
    NewConsumerCrash,
    /// Two brokers are down at the same time.
    Overlapping,
}

impl Failure {
    /// All single failures.
    pub const SINGLE: [Self; 8] = [
        Self::BrokerCrash,
        Self::RollingRestart,
        Self::DiskLoss,
        Self::RackLoss,
        Self::LeaderPartition,
        Self::PowerLoss,
        Self::ConsumerCrash,
        Self::NewConsumerCrash,
    ];

    /// Returns the failures of a full audit.
    pub fn rows() -> impl Iterator<Item = Self> {
        Self::SINGLE.into_iter().chain([Self::Overlapping])
    }

    /// Returns the name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.name_and_title().0
    }

    pub(super) fn title(self) -> &'static str {
        self.name_and_title().1
    }

    fn name_and_title(self) -> (&'static str, &'static str) {
        match self {
            Self::None => ("none", "Nothing fails"),
            Self::BrokerCrash => ("broker-crash", "A broker crashes"),
            Self::RollingRestart => ("rolling-restart", "A rolling restart"),
            Self::DiskLoss => ("disk-loss", "A disk is lost"),
            Self::RackLoss => ("rack-loss", "A rack or region is lost"),
            Self::LeaderPartition => ("leader-partition", "A leader is partitioned"),
            Self::PowerLoss => ("power-loss", "All machines lose power"),
            Self::ConsumerCrash => ("consumer-crash", "A consumer crashes"),
            Self::NewConsumerCrash => ("new-consumer-crash", "A new consumer crashes"),
            Self::Overlapping => ("overlapping", "Two brokers crash"),
        }
    }

    /// Returns the longest pause in seconds that a fully replicated cluster has with Kafka's
    /// default timeouts.
    pub(super) fn normal_pause(self, damage: Harm) -> u64 {
        match (self, damage) {
            // Consumers keep fetching from the former leader until they refresh their metadata.
            (Self::LeaderPartition, Harm::StalledReads) => 65,
            // Clients wait for request.timeout.ms if a broker does not respond.
            (Self::DiskLoss | Self::RackLoss | Self::LeaderPartition | Self::PowerLoss, _) => 50,
            // A group waits for the session timeout before it reassigns a member's partitions.
            (Self::ConsumerCrash | Self::NewConsumerCrash, Harm::StalledReads) => 55,
            // Three replicas or voters tolerate only one failure.
            (Self::Overlapping, _) => 80,
            // The controller waits for broker.session.timeout.ms before it elects new leaders.
            (Self::BrokerCrash, _) => 15,
            // Clients need time to find a partition's leader.
            (
                Self::None | Self::RollingRestart | Self::ConsumerCrash | Self::NewConsumerCrash,
                _,
            ) => 2,
        }
    }
}
