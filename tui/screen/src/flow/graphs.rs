//! Samples the throughput, the lag and the size of the ISR up to a step.

use tribunal_core::ids::{Step, TopicPartition};
use tribunal_core::time::{Duration, Instant};

use super::diagram::Snapshot;

const SAMPLES: u64 = 40;

pub(crate) struct Graph {
    pub name: String,
    pub values: Vec<u64>,
}

impl Snapshot<'_> {
    /// Returns the period that the graphs cover, and the graphs. `partition` is the partition whose
    /// ISR is shown.
    pub(crate) fn graphs(self, partition: Option<TopicPartition>) -> (Duration, Vec<Graph>) {
        let (history, start) =
            (&self.flow.history, self.events.first().map_or(Instant::ZERO, |first| first.at));
        let period = self.view.at().since(start);
        let step_at = |at: u64| {
            self.events
                .get(self.events.partition_point(|event| event.at.0 <= at).saturating_sub(1))
                .map_or(self.step, |event| event.step.min(self.step))
        };
        let steps: Vec<Step> =
            (0..=SAMPLES).map(|index| step_at(start.0 + period.0 * index / SAMPLES)).collect();
        let sample = |value: &dyn Fn(Step) -> u64| {
            steps.iter().map(|step| value(*step)).collect::<Vec<u64>>()
        };
        let totals = sample(&|step| {
            history
                .send_state
                .values()
                .filter_map(|sends| sends.at(step))
                .map(|it| it.acknowledged)
                .sum()
        });
        let mut graphs = vec![if self.flow.is_low_traffic {
            Graph { name: "acknowledged".to_owned(), values: totals }
        } else {
            let rates = totals.iter().zip(totals.iter().skip(1)).map(|(before, after)| {
                after.saturating_sub(*before) * SAMPLES * 1_000_000 / period.0.max(1)
            });
            Graph { name: "acknowledged/s".to_owned(), values: rates.collect() }
        }];
        if !history.consumption.is_empty() {
            let mut values = sample(&|step| {
                history.consumption.iter().map(|totals| totals.lag.total(step)).sum()
            });
            // The samples of the lag are coarse, so a small cluster shows the exact value at the
            // cursor.
            if let Some(last) =
                values.last_mut().filter(|_| self.flow.participants.partition_rows.len() <= 256)
            {
                *last = (0..history.consumption.len())
                    .map(|index| {
                        history.total_lag(&self.flow.participants, self.view, index, self.step)
                    })
                    .sum();
            }
            graphs.push(Graph { name: "lag".to_owned(), values });
        }
        if let Some(sizes) =
            partition.and_then(|partition| history.activity.isr_sizes.get(&partition))
        {
            graphs.push(Graph {
                name: "in-sync replicas".to_owned(),
                values: sample(&|step| sizes.total(step)),
            });
        }
        (period, graphs)
    }
}
