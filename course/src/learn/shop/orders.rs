//! Determines the outcome of each customer order in a run of the student's shop project.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_core::event::{ClientFact, Event, Fact};
use tribunal_core::ids::{Digest, Step};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::Trace;
use tribunal_core::trace::history::History;

/// The maximum time from placing a customer order to packing it. An order that exceeds this limit
/// counts as late.
const PACKING_DEADLINE: Duration = Duration::from_secs(3);

/// The name of the producer that sends the customer orders. The following constants are consumer
/// names, except for `packer`, which is a name prefix that several consumers share.
const ORDER_PRODUCER: &str = "till";
const CLERK: &str = "clerk";
const PACKER: &str = "packer";
const POST: &str = "post";

/// The ways in which a customer order can fail, each with the TOML key that goals use for it and a
/// description.
const FAILURE_KINDS: [(&str, &str); 7] = [
    ("refused", "were rejected at the till"),
    ("uncounted", "were accepted but not counted by the clerk"),
    ("lost", "were accepted but never packed"),
    ("doubled", "were packed more than once"),
    ("late", "were packed more than 3 s late"),
    ("unbilled", "were accepted but never invoiced"),
    ("billed-twice", "were invoiced more than once"),
];

/// The customer orders in a run. Each send by the `till` application counts as one order, even if
/// the record was stored more than once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Orders {
    pub taken: u64,
    failures: BTreeMap<&'static str, FailedOrders>,
    /// The names of the processes in the run.
    process_names: BTreeSet<String>,
}

/// The customer orders that failed in the same way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailedOrders {
    pub count: u64,
    /// Up to two steps that show the first failure of this kind.
    pub steps: Vec<Step>,
}

/// The history of one customer order.
struct ShopOrder {
    placed: (Instant, Step),
    acknowledged: Option<Step>,
    is_counted: bool,
    packed: Vec<(Instant, Step)>,
}

impl Orders {
    #[must_use]
    pub fn from_trace(trace: &Trace) -> Self {
        let names = trace.names();
        let is_from = |event: &Event, name| names.process(event.process).starts_with(name);
        // Each customer order is identified by the digest of its record key and value, which is
        // unique.
        let mut orders: BTreeMap<Digest, ShopOrder> = BTreeMap::new();
        let index = History::from_events(&trace.events);
        let sends = index.sends.all().iter();
        for send in sends.filter(|send| names.process(send.producer).starts_with(ORDER_PRODUCER)) {
            let placed = (send.sent.at, send.sent.step);
            let acknowledged = send.ended.filter(|_| send.is_acknowledged).map(|ended| ended.step);
            let order = ShopOrder { placed, acknowledged, is_counted: false, packed: Vec::new() };
            orders.insert(send.digest, order);
        }
        // An invoice identifies its order, so duplicate invoices have the same digest. Rereading
        // the same offset does not count as a second invoice.
        let mut invoices: BTreeMap<Digest, BTreeMap<_, Step>> = BTreeMap::new();
        for event in &trace.events {
            let Fact::Client(fact) = &event.fact else { continue };
            let now = (event.at, event.step);
            match fact {
                ClientFact::RecordProcessed { digest, .. } if is_from(event, PACKER) => {
                    orders.entry(*digest).and_modify(|order| order.packed.push(now));
                }
                ClientFact::PollReturned { poll } if is_from(event, CLERK) => {
                    for record in &poll.records {
                        orders.entry(record.digest).and_modify(|order| order.is_counted = true);
                    }
                }
                ClientFact::PollReturned { poll } if is_from(event, POST) => {
                    for record in &poll.records {
                        let copies = invoices.entry(record.digest).or_default();
                        copies.entry((poll.partition, record.offset)).or_insert(event.step);
                    }
                }
                _ => {}
            }
        }
        let process_names = names.processes().map(|(_, name)| name.to_owned()).collect();
        let mut summary = Self {
            taken: u64::try_from(orders.len()).unwrap_or(u64::MAX),
            failures: BTreeMap::new(),
            process_names,
        };
        orders.values().for_each(|order| summary.evaluate(order));
        if summary.has_process(POST) {
            let accepted = orders.values().filter(|order| order.acknowledged.is_some()).count();
            (invoices.len()..accepted).for_each(|_| summary.record_failure("unbilled", &[]));
        }
        for copies in invoices.values().filter(|copies| copies.len() > 1) {
            summary.record_failure(
                "billed-twice",
                &copies.values().take(2).copied().collect::<Vec<_>>(),
            );
        }
        summary
    }

    fn evaluate(&mut self, order: &ShopOrder) {
        let (placed_at, placed) = order.placed;
        match order.acknowledged {
            None => self.record_failure("refused", &[placed]),
            Some(accepted) => {
                if self.has_process(PACKER) && order.packed.is_empty() {
                    self.record_failure("lost", &[placed, accepted]);
                }
                if self.has_process(CLERK) && !order.is_counted {
                    self.record_failure("uncounted", &[placed, accepted]);
                }
            }
        }
        if let [(_, first), (_, second), ..] = order.packed.as_slice() {
            self.record_failure("doubled", &[*first, *second]);
        }
        if let Some((_, packed)) =
            order.packed.first().filter(|(at, _)| *at > placed_at.plus(PACKING_DEADLINE))
        {
            self.record_failure("late", &[placed, *packed]);
        }
    }

    fn record_failure(&mut self, name: &'static str, steps: &[Step]) {
        let failures = self.failures.entry(name).or_default();
        failures.count += 1;
        // The customer orders are sorted by digest and not by time, so compare the steps to keep
        // the earliest failure.
        if failures.steps.is_empty() || steps < failures.steps.as_slice() {
            failures.steps = steps.to_vec();
        }
    }

    fn has_process(&self, process_name: &str) -> bool {
        self.process_names.iter().any(|name| name.starts_with(process_name))
    }

    /// Returns each way in which a customer order can fail, with its TOML key, its occurrences and
    /// its description.
    pub(in crate::learn) fn failures(
        &self,
    ) -> impl Iterator<Item = (&'static str, FailedOrders, &'static str)> + '_ {
        FAILURE_KINDS.iter().map(|(name, description)| {
            (*name, self.failures.get(name).cloned().unwrap_or_default(), *description)
        })
    }

    /// Returns a one-line summary for the exercise list. The summary covers only the components
    /// that the student has added to the shop so far.
    #[must_use]
    pub fn summary(&self) -> String {
        let count = |name: &str| self.failures.get(name).map_or(0, |failures| failures.count);
        let mut text = format!("{} orders, {} rejected", self.taken, count("refused"));
        if self.has_process(PACKER) {
            text += &format!(
                ", {} lost, {} packed twice, {} late",
                count("lost"),
                count("doubled"),
                count("late")
            );
        }
        if self.has_process(POST) {
            text += &format!(", {} invoiced twice", count("billed-twice"));
        }
        text
    }
}
