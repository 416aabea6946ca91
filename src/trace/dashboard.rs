//! Aggregates cluster-wide metrics at one step, as an operator's monitoring dashboard would have
//! shown them.

use std::collections::BTreeSet;

use tribunal_model::sorted::{SortedMap, StableSort};

use super::View;
use super::metrics::{IsrChange, IsrMeter, MinInsync, Value, gauges, request_name};
use tribunal_model::event::{Event, Fact, NetworkFact, ReplicaFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::time::Duration;

/// The length of the window for measuring request rates and latencies. The window ends at the
/// selected step.
pub const WINDOW: Duration = Duration::from_secs(1);

/// The maximum number of events to scan when computing request rates and latencies. Without the
/// limit, stepping through a long run would be slow. If the limit is reached, rates are measured
/// over a shorter period.
const WINDOW_EVENTS: usize = 20_000;

/// The gauges that are always shown, even when no process reports them.
const GAUGES: [&str; 6] = [
    "UnderReplicatedPartitions",
    "UnderMinIsrPartitionCount",
    "OfflinePartitionsCount",
    "ActiveControllerCount",
    "FencedBrokerCount",
    "records-lag-max",
];

/// An index that is built once per run so that the metrics at any step can be computed quickly.
#[derive(Clone, Debug, Default)]
pub struct Dashboard {
    min_insync: MinInsync,
    /// The consumers that use `isolation.level=read_committed`. The set is empty if the scenario is
    /// not known.
    pub read_committed: BTreeSet<ProcessId>,
    shrinks: Vec<Step>,
    expands: Vec<Step>,
}

/// A metric with its value at a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricReading {
    /// The last part of the metric's name, such as `UnderReplicatedPartitions` or
    /// `TotalTimeMs Produce 99th`.
    pub name: String,
    pub value: Value,
}

impl Dashboard {
    #[must_use]
    pub fn from_events(events: &[Event]) -> Self {
        let mut dashboard = Self::default();
        let mut meter = IsrMeter::default();
        for event in events {
            match meter.observe(event) {
                Some(IsrChange::Shrink) => dashboard.shrinks.push(event.step),
                Some(IsrChange::Expand) => dashboard.expands.push(event.step),
                None => {}
            }
            if let Fact::Replica(ReplicaFact::ProduceCommitted { partition, min_insync, .. }) =
                &event.fact
            {
                dashboard.min_insync.entry(*partition).or_insert(*min_insync);
            }
        }
        dashboard
    }

    /// Returns the metrics at the step of `view`. Gauges are summed over all running processes,
    /// except for consumer lag, which reports the maximum. ISR changes are counted from the start
    /// of the run.
    #[must_use]
    pub fn at(&self, events: &[Event], view: &View) -> Vec<MetricReading> {
        let mut sums: SortedMap<&str, u64> = GAUGES.into_iter().map(|name| (name, 0)).collect();
        for sample in gauges(view, &self.min_insync, &self.read_committed, view.at()) {
            let name =
                sample.metric.rsplit_once("name=").map_or(sample.attribute, |(_, name)| name);
            if let (Some(sum), Value::Count(count)) = (sums.get_mut(name), sample.value) {
                *sum = if name == "records-lag-max" { (*sum).max(count) } else { *sum + count };
            }
        }
        let until = view.step().unwrap_or(Step(0));
        let count = |steps: &[Step]| steps.partition_point(|step| *step <= until) as u64;
        let mut readings: Vec<MetricReading> = Vec::new();
        let mut add = |name: &str, count| {
            readings.push(MetricReading { name: name.to_owned(), value: Value::Count(count) });
        };
        GAUGES.into_iter().for_each(|name| add(name, sums.get(name).copied().unwrap_or(0)));
        add("IsrShrinksPerSec", count(&self.shrinks));
        add("IsrExpandsPerSec", count(&self.expands));
        readings.extend(requests(events, view));
        readings
    }
}

/// Returns the request rate and the 99th percentile latency, from arrival to response, for produce
/// requests and consumer fetch requests.
fn requests(events: &[Event], view: &View) -> Vec<MetricReading> {
    let end = view
        .step()
        .and_then(|step| usize::try_from(step.0).ok())
        .map_or(0, |step| step + 1)
        .min(events.len());
    let recent = events.get(end.saturating_sub(WINDOW_EVENTS)..end).unwrap_or(&[]);
    let now = view.at();
    let mut latencies: SortedMap<String, Vec<Duration>> = SortedMap::new();
    for event in recent.iter().rev().take_while(|event| now.since(event.at) < WINDOW) {
        if let Fact::Network(NetworkFact::MessageSent { message, .. }) = &event.fact
            && message.is_response
            && let Some(arrived) =
                usize::try_from(event.trail.origin.0).ok().and_then(|step| events.get(step))
        {
            latencies.entry(request_name(message)).or_default().push(event.at.since(arrived.at));
        }
    }
    let covered =
        recent.first().map_or(WINDOW, |first| now.since(first.at)).min(WINDOW).max(Duration(1));
    let mut readings = Vec::new();
    for request in ["Produce", "FetchConsumer"] {
        let mut latencies = latencies.remove(request).unwrap_or_default();
        latencies.stable_sort();
        // Compute the rate over the whole time window, unless the scan stopped early after
        // `WINDOW_EVENTS` events.
        let span = if recent.len() < WINDOW_EVENTS { WINDOW } else { covered };
        let rate = (latencies.len() as u64).saturating_mul(Duration::from_secs(1).0) / span.0;
        readings.push(MetricReading {
            name: format!("RequestsPerSec {request}"),
            value: Value::Count(rate),
        });
        if let Some(time) = latencies.get(latencies.len() * 99 / 100) {
            readings.push(MetricReading {
                name: format!("TotalTimeMs {request} 99th"),
                value: Value::Time(*time),
            });
        }
    }
    readings
}
