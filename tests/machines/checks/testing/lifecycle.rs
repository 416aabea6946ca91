//! Crashes, restarts and recoveries for the fake cluster's brokers.

use std::sync::Arc;

use super::{Cluster, ORDERS, b, k};
use tribunal::event::{ControllerFact, CrashKind, LogFact, RaftFact, RecoveryFacts, WorldFact};
use tribunal::ids::{BrokerId, Incarnation, Offset};

impl Cluster {
    /// Crashes a broker and removes it from the ISR. If the broker was the leader, another broker
    /// is elected.
    pub fn crash(&mut self, broker: u16) {
        let incarnation = Incarnation(self.incarnation(broker));
        self.push(b(broker), WorldFact::ProcessCrashed { incarnation, kind: CrashKind::Process });
        self.isr.retain(|member| *member != broker);
        if self.leader == broker {
            let next = *self.isr.first().expect("the ISR is not empty");
            self.elect(next);
        } else {
            self.change_isr();
        }
        let epoch = self.broker_epoch(broker);
        self.push(k(1), ControllerFact::BrokerFenced { broker: BrokerId(broker), epoch });
    }

    /// Makes a broker restart, recover its log, catch up, and rejoin the ISR.
    pub fn restart_and_rejoin(&mut self, broker: u16) {
        self.restart(broker);
        self.recover(broker, self.end(broker));
        self.register(broker, self.broker_epoch(broker).0);
        self.follow(broker);
        self.replicate(broker);
        self.propose(broker);
        self.isr.push(broker);
        self.isr.sort_unstable();
        self.change_isr();
    }

    pub fn restart(&mut self, broker: u16) {
        let index = usize::from(broker - 1);
        let counter = self.incarnations.get_mut(index).expect("the broker ID is between 1 and 3");
        *counter += 1;
        let incarnation = Incarnation(*counter);
        self.push(b(broker), WorldFact::ProcessStarted { incarnation });
        self.push(b(broker), RaftFact::MetadataApplied { end: self.metadata_end });
    }

    /// Makes a broker recover its log up to `end`.
    pub fn recover(&mut self, broker: u16, end: u64) {
        self.log_mut(broker).truncate(usize::try_from(end).expect("the offset fits in a usize"));
        let present =
            (0..).zip(self.log(broker)).filter(|(offset, _)| !self.is_gap(broker, *offset));
        let batches: Vec<_> = present
            .map(|(offset, (epoch, digest))| Self::batch(offset, *epoch, &[*digest]))
            .collect();
        let recovery = RecoveryFacts {
            end: Offset(end),
            high_watermark: Offset(end.min(self.high_watermark)),
            epochs: self.epochs_of(broker),
            batches,
            ..RecoveryFacts::empty(ORDERS)
        };
        self.push(b(broker), LogFact::LogRecovered { recovery: Arc::new(recovery) });
    }
}
