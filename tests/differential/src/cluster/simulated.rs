//! Tribunal, in simulated time and behind the translation that real clients use.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tribunal_core::config::Profile;
use tribunal_core::ids::BrokerId;
use tribunal_core::internal::Repair;
use tribunal_core::live::{ClusterDefinition, Live};
use tribunal_core::scenario::file::{ClusterTable, Time, Word, config};
use tribunal_core::scenario::{Scenario, ScenarioFile};
use tribunal_core::time::{self, Timestamp};
use tribunal_serve::internal::{MemoryConnection, MemoryNetwork};

use super::{Arrival, Cluster, Fault, Ticket, with_length};
use crate::script::Script;

pub struct Simulated {
    live: Live,
    network: MemoryNetwork,
    brokers: i32,
    /// The wall-clock time at which the simulated time is zero.
    origin: Duration,
    requests: Vec<Option<(i32, MemoryConnection)>>,
    idle: BTreeMap<i32, MemoryConnection>,
    /// The number of the fault that isolates a broker.
    cuts: BTreeMap<i32, usize>,
}

impl Simulated {
    /// Starts a cluster with at most one repair.
    pub fn start(script: &Script, repair: Option<Repair>) -> Self {
        let brokers = script.subject.brokers;
        let mut file = ScenarioFile {
            name: "differential".to_owned(),
            duration: Time(time::Duration::from_secs(3600)),
            profile: Some(Word(Profile::Kafka)),
            cluster: ClusterTable {
                brokers: u16::try_from(brokers).expect("a subject has a few brokers"),
                controllers: Some(1),
                config: config(script.broker_settings()),
                ..ClusterTable::default()
            },
            ..ScenarioFile::default()
        };
        file.variants.extend(repair.map(|repair| (repair.name().to_owned(), "on".to_owned())));
        let start = || {
            let scenario = Scenario::from_value(&file, "differential")?;
            let (cluster, _) =
                ClusterDefinition::served(Some(&scenario), Timestamp(1_800_000_000_000))?;
            Live::start_cluster(0, cluster)
        };
        let mut live = start().unwrap_or_else(|error| panic!("invalid settings: {error}"));
        let network = MemoryNetwork::open(&mut live).expect("the network needs no port");
        let origin =
            Duration::from_millis(live.wall_time().0.cast_unsigned() - live.now().0 / 1000);
        Self {
            live,
            network,
            brokers,
            origin,
            requests: Vec::new(),
            idle: BTreeMap::new(),
            cuts: BTreeMap::new(),
        }
    }
}

impl Cluster for Simulated {
    fn send(&mut self, broker: i32, frame: &[u8]) -> Ticket {
        let id = BrokerId(broker.try_into().expect("a broker ID is small"));
        let open = self.idle.remove(&broker).filter(|connection| !connection.receive().1);
        let connection = open.unwrap_or_else(|| self.network.connect(id, &self.live));
        self.network.send(&connection, &with_length(frame));
        self.requests.push(Some((broker, connection)));
        self.requests.len() - 1
    }

    fn poll(&mut self, ticket: Ticket) -> Arrival {
        let request = self.requests.get_mut(ticket).expect("the request was sent");
        let (bytes, is_closed) = request.as_ref().expect("the response is unread").1.receive();
        if bytes.is_empty() {
            return if is_closed { Arrival::Closed } else { Arrival::Pending };
        }
        self.idle.extend(request.take());
        Arrival::Frame(Bytes::from(bytes).slice(4..))
    }

    fn wait(&mut self, time: Duration) {
        self.live.wait(time::Duration(time.as_micros().try_into().expect("a wait is short")));
        assert_eq!(self.live.failed_assertion(), None);
    }

    fn now(&self) -> Duration {
        self.origin + Duration::from_micros(self.live.now().0)
    }

    fn inject(&mut self, fault: Fault, broker: i32) {
        let (action, is_open) = match fault {
            Fault::Reconnect => {
                let cut = self.cuts.remove(&broker).expect("the broker is isolated");
                return self.live.end_fault(cut);
            }
            Fault::Isolate => {
                let others = (1..=self.brokers).filter(|other| *other != broker);
                let others: Vec<String> = others.map(|other| format!("b{other}")).collect();
                (format!("cut = ['b{broker}', {others:?}]"), true)
            }
            _ => (format!("{} = 'b{broker}'", fault.name()), false),
        };
        let injected = self.live.fault(&action, is_open).expect("the fault is valid");
        if fault == Fault::Isolate {
            self.cuts.insert(broker, injected.number);
        }
    }
}
