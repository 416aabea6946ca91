//! Measures the effect of inter-region latency: how long writes take, and which regions consumers
//! fetch from.

use std::collections::BTreeMap;

use serde::Serialize;
use tribunal_core::event::counted;
use tribunal_core::event::{Acks, ApiKey, ClientFact, Event, Fact, NetworkFact};
use tribunal_core::ids::ProcessId;
use tribunal_core::scenario::{Geography, Region};
use tribunal_core::time::Duration;
use tribunal_core::trace::history::History;
use tribunal_core::trace::{Names, Trace};

pub struct RegionLatencies<'s> {
    geography: &'s Geography,
    names: Names,
    /// The writes, keyed by the producer and the leader's region.
    writes: BTreeMap<(ProcessId, &'s str), Writes>,
    reads: BTreeMap<ProcessId, Reads<'s>>,
}

struct Writes {
    acks: Acks,
    /// The time from each `send` call to its acknowledgment.
    times: Vec<Duration>,
}

#[derive(Default)]
struct Reads<'s> {
    /// The number of batches sent to the consumer, keyed by the broker's region.
    batches: BTreeMap<&'s str, u64>,
    /// The time from each `send` call to the poll that returned the record.
    ages: Vec<Duration>,
}

impl<'s> RegionLatencies<'s> {
    /// Measures the write and read latencies in `trace`. Returns `None` if there is no trace or the
    /// scenario has no regions.
    pub fn from_trace(geography: &'s Geography, trace: Option<&Trace>) -> Option<Self> {
        let trace = trace.filter(|_| !geography.regions.is_empty())?;
        let mut latencies = Self {
            geography,
            names: trace.names(),
            writes: BTreeMap::new(),
            reads: BTreeMap::new(),
        };
        latencies.measure(&trace.events);
        Some(latencies)
    }

    fn measure(&mut self, events: &[Event]) {
        let mut index = History::default();
        for event in events {
            index.observe(event);
            match &event.fact {
                // With acks=0, the broker sends no response, so network latency does not delay the
                // producer.
                Fact::Client(ClientFact::SendAcknowledged { acks, by: Some(leader), .. }) => {
                    let Some(send) = index.sends.completed_at(event.step) else { continue };
                    let key = (event.process, self.region_of(ProcessId::Broker(*leader)));
                    self.writes
                        .entry(key)
                        .or_insert(Writes { acks: *acks, times: Vec::new() })
                        .times
                        .push(event.at.since(send.sent.at));
                }
                Fact::Network(NetworkFact::MessageSent {
                    to: to @ ProcessId::Client(_),
                    message,
                }) if message.api == ApiKey::Fetch && message.batches > 0 => {
                    let region = self.region_of(event.process);
                    *self.reads.entry(*to).or_default().batches.entry(region).or_default() +=
                        u64::from(message.batches);
                }
                Fact::Client(ClientFact::PollReturned { poll }) => {
                    let ages = poll.records.iter().filter_map(|record| {
                        let send =
                            index.sends.with_content(poll.partition, record.digest).next_back()?;
                        Some(event.at.since(send.sent.at))
                    });
                    self.reads.entry(event.process).or_default().ages.extend(ages);
                }
                _ => {}
            }
        }
        self.reads.retain(|_, reads| !reads.ages.is_empty());
        let all = self
            .writes
            .values_mut()
            .map(|writes| &mut writes.times)
            .chain(self.reads.values_mut().map(|reads| &mut reads.ages));
        all.for_each(|times| times.sort());
    }

    fn region_of(&self, process: ProcessId) -> &'s str {
        self.geography.location_of(process).unwrap_or("no region")
    }

    fn servers(&self, region: &Region) -> Vec<String> {
        region.machines.iter().map(|server| self.names.process(*server).into_owned()).collect()
    }

    /// Returns a table with one line for each region.
    pub fn regions_text(&self) -> String {
        let width =
            self.geography.regions.iter().map(|region| region.name.len()).max().unwrap_or(0);
        let rows = self.geography.regions.iter().map(|region| {
            let distances = region
                .distances
                .iter()
                .map(|(other, distance)| format!(" · {} to {other}", millis(*distance)));
            format!(
                "\n  {:<width$}  {}{}",
                region.name,
                self.servers(region).join(" "),
                distances.collect::<String>()
            )
        });
        format!("Regions and round-trip times{}", rows.collect::<String>())
    }

    /// Returns one line for each combination of producer and leader region, and one line for each
    /// consumer. Returns an empty string if nothing was written or read.
    pub fn latencies_text(&self) -> String {
        let client = |process: &ProcessId| {
            format!("{} in {}", self.names.process(*process), self.region_of(*process))
        };
        let writes = self.writes.iter().map(|((producer, leader), Writes { acks, times })| {
            let (time, acks, number) =
                (millis(median(times)), acks.text(), counted(times.len(), "record"));
            format!(
                "\n  {} writes in {time} with {acks} to a leader in {leader} ({number})",
                client(producer)
            )
        });
        let reads = self.reads.iter().map(|(consumer, Reads { batches, ages })| {
            let total: u64 = batches.values().sum();
            let share = |(region, part): (&&str, &u64)| match batches.len() {
                1 => (*region).to_owned(),
                _ => format!("{region} ({}%)", (part * 100 + total / 2) / total),
            };
            let from = batches.iter().map(share).collect::<Vec<_>>().join(" and ");
            format!(
                "\n  {} reads from {from} with an end-to-end latency of {}",
                client(consumer),
                millis(median(ages))
            )
        });
        let rows: String = writes.chain(reads).collect();
        if rows.is_empty() { rows } else { format!("Median latencies{rows}") }
    }

    pub fn json(&self) -> DistancesJson<'s> {
        let regions = self.geography.regions.iter().map(|region| RegionJson {
            name: &region.name,
            machines: self.servers(region),
            distances_us: region.distances.iter().map(|(other, time)| (other, time.0)).collect(),
        });
        let writes =
            self.writes.iter().map(|(&(producer, leader), Writes { times, .. })| WritesJson {
                client: self.names.process(producer).into_owned(),
                region: self.region_of(producer),
                leader_region: leader,
                records: times.len(),
                median_us: median(times).0,
                longest_us: times.last().map(|longest| longest.0),
            });
        let reads = self.reads.iter().map(|(&consumer, Reads { batches, ages })| ReadsJson {
            client: self.names.process(consumer).into_owned(),
            region: self.region_of(consumer),
            batches_from: batches.clone(),
            records: ages.len(),
            median_age_us: median(ages).0,
        });
        DistancesJson {
            regions: regions.collect(),
            writes: writes.collect(),
            reads: reads.collect(),
        }
    }
}

/// The regions and the measured latencies. Other programs depend on the keys.
#[derive(Serialize)]
pub struct DistancesJson<'s> {
    regions: Vec<RegionJson<'s>>,
    writes: Vec<WritesJson<'s>>,
    reads: Vec<ReadsJson<'s>>,
}

#[derive(Serialize)]
struct RegionJson<'s> {
    name: &'s str,
    machines: Vec<String>,
    distances_us: BTreeMap<&'s String, u64>,
}

#[derive(Serialize)]
struct WritesJson<'s> {
    client: String,
    region: &'s str,
    leader_region: &'s str,
    records: usize,
    median_us: u64,
    longest_us: Option<u64>,
}

#[derive(Serialize)]
struct ReadsJson<'s> {
    client: String,
    region: &'s str,
    batches_from: BTreeMap<&'s str, u64>,
    records: usize,
    median_age_us: u64,
}

fn median(sorted: &[Duration]) -> Duration {
    sorted.get(sorted.len() / 2).copied().unwrap_or_default()
}

/// Formats a duration in milliseconds, such as `71 ms` or `0.4 ms`.
fn millis(Duration(us): Duration) -> String {
    if us < 9_950 {
        format!("{}.{} ms", (us + 50) / 1_000, (us + 50) / 100 % 10)
    } else {
        format!("{} ms", (us + 500) / 1_000)
    }
}
