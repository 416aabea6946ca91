//! The standard outages, which can be applied to any test because they name no topic, group or broker.

use std::fmt;
use std::str::FromStr;

use tribunal::event::ApiKey;
use tribunal::ids::ProcessId;
use tribunal::live::Live;
use tribunal::scenario::{Document, Literal};
use tribunal::time::Duration;

use super::{ClusterControl, ControlError, ControlErrorKind, session_timeout};
use crate::host::pending_outages::PendingOutage;

const DOWNTIME: Duration = Duration::from_secs(1);

/// A fault that fires when a client sends its next Produce or OffsetCommit request, and that affects that request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outage {
    /// The leader crashes before it reads the request, and restarts a second later.
    LeaderCrash,
    /// The leader cannot reach any other server until another broker has replaced it.
    IsolatedLeader,
    /// The leader stores the records and closes the connection.
    LostResponse,
    /// Two writes are rejected with `NOT_ENOUGH_REPLICAS`.
    RejectedWrite,
    /// The group coordinator crashes before it reads a commit, and restarts a second later.
    CoordinatorCrash,
    /// A commit is rejected with `REBALANCE_IN_PROGRESS`.
    RejectedCommit,
}

impl Outage {
    /// The outages that apply to every test that writes a record.
    pub const STANDARD: [Self; 4] = [Self::LeaderCrash, Self::IsolatedLeader, Self::LostResponse, Self::RejectedWrite];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::LeaderCrash => "leader-crash",
            Self::IsolatedLeader => "isolated-leader",
            Self::LostResponse => "lost-response",
            Self::RejectedWrite => "rejected-write",
            Self::CoordinatorCrash => "coordinator-crash",
            Self::RejectedCommit => "rejected-commit",
        }
    }

    /// Returns the type of request that the outage is meant for.
    fn api(self) -> ApiKey {
        if Self::STANDARD.contains(&self) { ApiKey::Produce } else { ApiKey::OffsetCommit }
    }

    /// Returns whether a request of this type starts the outage.
    pub(crate) fn is_triggered_by(self, api: ApiKey) -> bool {
        api == self.api() || (self == Self::CoordinatorCrash && api == ApiKey::TxnOffsetCommit)
    }

    /// Returns the fault for a request that `broker` has received.
    fn fault(self, broker: ProcessId, topic: Option<&str>, live: &Live) -> Document {
        let response = |fault: &str| {
            Document::from_entry("response", topic.map_or_else(|| fault.to_owned(), |it| format!("{fault},topic={it}")))
        };
        match self {
            Self::LeaderCrash | Self::CoordinatorCrash => {
                Document::from_entry("crash", broker.to_string()).with("restart-after", DOWNTIME)
            }
            Self::IsolatedLeader => {
                let others: Vec<String> = live.servers().filter(|(it, _)| *it != broker).map(|(it, _)| it.to_string()).collect();
                let sides: Vec<Literal> = vec![broker.to_string().into(), others.into()];
                // The controller checks for expired sessions only periodically.
                Document::from_entry("cut", sides).with("heal-after", Duration(session_timeout(live).0 * 3 / 2))
            }
            Self::LostResponse => response("Produce=drop"),
            Self::RejectedWrite => response("Produce=NOT_ENOUGH_REPLICAS,times=2"),
            Self::RejectedCommit => response("OffsetCommit=REBALANCE_IN_PROGRESS"),
        }
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Outage {
    type Err = ControlError;

    fn from_str(name: &str) -> Result<Self, ControlError> {
        let all = || Self::STANDARD.into_iter().chain([Self::CoordinatorCrash, Self::RejectedCommit]);
        all().find(|outage| outage.name() == name).ok_or_else(|| {
            let names: Vec<&str> = all().map(Self::name).collect();
            ControlErrorKind::InvalidRequest.error(format!("unknown outage `{name}`: expected one of {}", names.join(", ")))
        })
    }
}

impl ClusterControl {
    /// Prepares an outage for the next matching request. If `topic` is set, only a request for that topic matches.
    pub fn prepare_outage(&self, outage: Outage, topic: Option<&str>) {
        self.monitor.pending_outages.list().push(PendingOutage { outage, topic: topic.map(str::to_owned), intercepted_by: None });
    }

    /// Starts the outages whose request has arrived. Call this method whenever [`Live::serve`] returns, because the request waits
    /// until then.
    pub fn start_outages(&mut self, live: &mut Live) {
        loop {
            // The host consults the list while the fault is injected, so the list must not stay locked.
            let due = self
                .monitor
                .pending_outages
                .list()
                .iter()
                .enumerate()
                .find_map(|(position, pending)| Some((position, pending.intercepted_by?, pending.clone())));
            let Some((index, broker, PendingOutage { outage, topic, .. })) = due else { return };
            match self.inject(live, outage.fault(broker.process(), topic.as_deref(), live)) {
                Ok(fault) => self.name_fault(fault.id, &format!("outage {outage}")),
                Err(error) => self.failed_outages.push((outage, format!("could not be injected: {error}"))),
            }
            self.monitor.pending_outages.list().remove(index);
        }
    }

    /// Returns each outage that has not fired, with a clause that gives the reason.
    pub(super) fn unfired_outages(&self) -> Vec<(Outage, String)> {
        let reason = |PendingOutage { outage, topic, .. }: &PendingOutage| {
            let topic = topic.as_ref().map(|topic| format!(" for the topic `{topic}`")).unwrap_or_default();
            let replicated = if *outage == Outage::IsolatedLeader { " to a partition with several replicas" } else { "" };
            (*outage, format!("never fired, because no {:?} request{topic} was sent{replicated}", outage.api()))
        };
        self.monitor.pending_outages.list().iter().map(reason).chain(self.failed_outages.iter().cloned()).collect()
    }
}
