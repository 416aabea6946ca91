//! Determines the outcome of each customer order in a run of the student's shop project.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::event::{ClientFact, Event, Fact};
use tribunal::ids::{Digest, Step};
use tribunal::time::{Duration, Instant};
use tribunal::trace::Trace;

/// The maximum time from placing a customer order to packing it. An order that exceeds this limit counts as late.
const LATE: Duration = Duration::from_secs(3);

/// The name of the producer that sends the customer orders. The following constants are consumer names, except for `packer`, which
/// is a name prefix that several consumers share.
const TILL: &str = "till";
const CLERK: &str = "clerk";
const PACKER: &str = "packer";
const POST: &str = "post";

/// The ways in which a customer order can fail, each with the TOML key that goals use for it and a description.
const MISHAPS: [(&str, &str); 7] = [
    ("refused", "were rejected at the till"),
    ("uncounted", "were accepted but not counted by the clerk"),
    ("lost", "were accepted but never packed"),
    ("doubled", "were packed more than once"),
    ("late", "were packed more than 3 s late"),
    ("unbilled", "were accepted but never invoiced"),
    ("billed-twice", "were invoiced more than once"),
];

/// The customer orders in a run. Each send by the `till` application counts as one order, even if the record was stored more than
/// once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Orders {
    pub taken: u64,
    mishaps: BTreeMap<&'static str, Mishaps>,
    /// The names of the processes in the run.
    staff: BTreeSet<String>,
}

/// The customer orders that failed in the same way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mishaps {
    pub count: u64,
    /// Up to two steps that show the first failure of this kind.
    pub steps: Vec<Step>,
}

/// The history of one customer order.
struct ShopOrder {
    taken: (Instant, Step),
    acknowledged: Option<Step>,
    is_counted: bool,
    packed: Vec<(Instant, Step)>,
}

impl Orders {
    #[must_use]
    pub fn of(trace: &Trace) -> Self {
        let names = trace.names();
        let is = |event: &Event, name| names.process(event.process).starts_with(name);
        // Each customer order is identified by the digest of its record key and value, which is unique.
        let mut orders: BTreeMap<Digest, ShopOrder> = BTreeMap::new();
        // An invoice identifies its order, so duplicate invoices have the same digest. Rereading the same offset does not count as
        // a second invoice.
        let mut invoices: BTreeMap<Digest, BTreeMap<_, Step>> = BTreeMap::new();
        for event in &trace.events {
            let Fact::Client(fact) = &event.fact else { continue };
            let now = (event.at, event.step);
            match fact {
                ClientFact::SendInvoked { record, .. } if is(event, TILL) => {
                    orders
                        .insert(record.digest, ShopOrder { taken: now, acknowledged: None, is_counted: false, packed: Vec::new() });
                }
                ClientFact::SendAcknowledged { digest, .. } if is(event, TILL) => {
                    orders.entry(*digest).and_modify(|order| order.acknowledged = Some(event.step));
                }
                ClientFact::RecordProcessed { digest, .. } if is(event, PACKER) => {
                    orders.entry(*digest).and_modify(|order| order.packed.push(now));
                }
                ClientFact::PollReturned { poll } if is(event, CLERK) => {
                    for record in &poll.records {
                        orders.entry(record.digest).and_modify(|order| order.is_counted = true);
                    }
                }
                ClientFact::PollReturned { poll } if is(event, POST) => {
                    for record in &poll.records {
                        let copies = invoices.entry(record.digest).or_default();
                        copies.entry((poll.partition, record.offset)).or_insert(event.step);
                    }
                }
                _ => {}
            }
        }
        let staff = names.processes().map(|(_, name)| name.to_owned()).collect();
        let mut sum = Self { taken: u64::try_from(orders.len()).unwrap_or(u64::MAX), mishaps: BTreeMap::new(), staff };
        orders.values().for_each(|order| sum.judge(order));
        if sum.has(POST) {
            let accepted = orders.values().filter(|order| order.acknowledged.is_some()).count();
            (invoices.len()..accepted).for_each(|_| sum.note("unbilled", &[]));
        }
        for copies in invoices.values().filter(|copies| copies.len() > 1) {
            sum.note("billed-twice", &copies.values().take(2).copied().collect::<Vec<_>>());
        }
        sum
    }

    fn judge(&mut self, order: &ShopOrder) {
        let (taken_at, taken) = order.taken;
        match order.acknowledged {
            None => self.note("refused", &[taken]),
            Some(accepted) => {
                if self.has(PACKER) && order.packed.is_empty() {
                    self.note("lost", &[taken, accepted]);
                }
                if self.has(CLERK) && !order.is_counted {
                    self.note("uncounted", &[taken, accepted]);
                }
            }
        }
        if let [(_, first), (_, second), ..] = order.packed.as_slice() {
            self.note("doubled", &[*first, *second]);
        }
        if let Some((_, packed)) = order.packed.first().filter(|(at, _)| *at > taken_at.plus(LATE)) {
            self.note("late", &[taken, *packed]);
        }
    }

    fn note(&mut self, name: &'static str, steps: &[Step]) {
        let mishaps = self.mishaps.entry(name).or_default();
        mishaps.count += 1;
        // The customer orders are sorted by digest and not by time, so compare the steps to keep the earliest failure.
        if mishaps.steps.is_empty() || steps < mishaps.steps.as_slice() {
            mishaps.steps = steps.to_vec();
        }
    }

    fn has(&self, who: &str) -> bool {
        self.staff.iter().any(|name| name.starts_with(who))
    }

    /// Returns each way in which a customer order can fail, with its TOML key, its occurrences and its description.
    pub(in crate::learn) fn mishaps(&self) -> impl Iterator<Item = (&'static str, Mishaps, &'static str)> + '_ {
        MISHAPS.iter().map(|(name, what)| (*name, self.mishaps.get(name).cloned().unwrap_or_default(), *what))
    }

    /// Returns a one-line summary for the exercise list. The summary covers only the components that the student has added to the
    /// shop so far.
    #[must_use]
    pub fn sentence(&self) -> String {
        let count = |name: &str| self.mishaps.get(name).map_or(0, |mishaps| mishaps.count);
        let mut text = format!("{} orders, {} rejected", self.taken, count("refused"));
        if self.has(PACKER) {
            text += &format!(", {} lost, {} packed twice, {} late", count("lost"), count("doubled"), count("late"));
        }
        if self.has(POST) {
            text += &format!(", {} invoiced twice", count("billed-twice"));
        }
        text
    }
}
