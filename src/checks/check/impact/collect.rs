//! Computes the impact from the history.

use super::{ClientImpact, ClientRole, Harm, Impact};
use crate::check::client_summary::{ConsumerSummary, POLL, ProducerSummary, ShareGroupSummary};
use crate::check::recovery::scripted_results;
use crate::check::{Checks, ClientSummary};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::Acks;
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_trace::history::{MIN_WAIT, Reader};

impl Checks {
    /// Returns the harm to each client so far. The result is empty unless the client summary is
    /// enabled.
    #[must_use]
    pub fn impact(&self) -> Impact {
        match self.final_damage() {
            Some(damage) => damage.impact.clone(),
            None => self.client_summary().map(|summary| self.collect(&summary)).unwrap_or_default(),
        }
    }

    /// Like [`Checks::impact`], for the current client summary.
    pub(in crate::check) fn collect(&self, summary: &ClientSummary) -> Impact {
        let state = &self.state;
        // A real client has no name in the events.
        let senders =
            SortedSet::from_iter(state.history.sends.all().iter().map(|send| send.producer));
        let named = state.names.processes().map(|(id, _)| id);
        let processes = named.chain(senders).map(|id| (state.names.process(id), id));
        let processes = SortedMap::from_iter(processes);
        let process = |name: &str| processes.get(name).copied();
        let mut producers = SortedMap::new();
        for producer in &summary.producers {
            producers.extend(process(&producer.client).map(|id| (id, self.producer(id, producer))));
        }
        self.count_records(&mut producers);
        let mut impact = Impact { clients: producers.into_values().collect() };
        for (reader, consumer) in state.history.reads.listed().into_iter().zip(&summary.readers) {
            impact.clients.push(self.consumer(reader, consumer));
        }
        impact.clients.extend(summary.share_groups.iter().map(share_group));

        let plan = &state.tolerances.clients;
        for calls in &summary.calls {
            let Some(caller) = process(&calls.client).filter(|id| plan.admin != Some(*id)) else {
                continue;
            };
            for ((call, _), count) in &calls.failed {
                let client = match state.groups.consumer(caller) {
                    _ if call != POLL => impact.client_mut(ClientRole::Producer, &calls.client),
                    Some(member) => impact.client_mut(ClientRole::Group, &member.group),
                    None => impact.client_mut(ClientRole::Consumer, &calls.client),
                };
                client.add(Harm::FailedCalls, *count);
            }
        }
        impact
    }

    pub(in crate::check) fn is_drained(&self) -> bool {
        scripted_results(self).is_some()
    }

    fn producer(&self, process: ProcessId, summary: &ProducerSummary) -> ClientImpact {
        let mut client = ClientImpact::new(ClientRole::Producer, &summary.client);
        let history = &self.state.history;
        client.sent = summary.sends;
        client.set(Harm::Lost, summary.lost.iter().map(|lost| lost.records).sum());
        client.set(Harm::Dropped, summary.never_stored + summary.stored_and_lost);
        let wait =
            self.client_summary.iter().map(|builder| builder.producer_wait(process, history));
        client.set(Harm::Wait, wait.max().unwrap_or_default().0);
        // The events of a real client show its attempts, and not the results of its calls.
        if self.state.tolerances.clients.simulated.contains(&process) {
            // An application that aborts a transaction discards its unsent records on purpose.
            let errors = summary.failed.iter().chain(&summary.unknown);
            let errors = errors.filter(|(code, _)| **code != ErrorCode::TransactionAbortable);
            client.set(Harm::FailedSends, errors.map(|(_, count)| count).sum());
            // A record that the producer did not accept has no send.
            let failures = history.sends.results.failures.iter();
            let refused = failures.filter(|own| own.producer == process && own.partition.is_none());
            client.sent += refused.count() as u64;
        }
        client
    }

    /// Adds what the history says about the records of the producers.
    fn count_records(&self, producers: &mut SortedMap<ProcessId, ClientImpact>) {
        let history = &self.state.history;
        let is_simulated = |process| self.state.tolerances.clients.simulated.contains(&process);
        let mut harmed = Vec::new();
        for send in history.sends.all().iter().filter(|send| is_simulated(send.producer)) {
            if let Some(producer) = producers.get_mut(&send.producer) {
                producer.completed += u64::from(send.is_acknowledged);
                producer.unconfirmed += u64::from(send.acks == Acks::None);
            }
            if send.ended.is_none() && self.is_drained() {
                harmed.push((send.producer, Harm::Unread));
            }
        }
        let duplicates = history.logs.duplicates(Step(u32::MAX));
        harmed.extend(duplicates.map(|record| (record.send.producer, Harm::Duplicated)));
        let late = history.reordered().into_iter();
        harmed.extend(late.map(|record| (record.send.producer, Harm::Reordered)));
        for (process, kind) in harmed.into_iter().filter(|(process, _)| is_simulated(*process)) {
            if let Some(producer) = producers.get_mut(&process) {
                producer.add(kind, 1);
            }
        }
        // The history has one acknowledgment for all attempts of a real client.
        for record in history.logs.partitions().flat_map(|(_, history)| &history.acknowledged) {
            if !is_simulated(record.ack.producer)
                && let Some(producer) = producers.get_mut(&record.ack.producer)
            {
                producer.completed += u64::from(record.ack.acks != Acks::None);
            }
        }
    }

    fn consumer(&self, reader: &Reader, summary: &ConsumerSummary) -> ClientImpact {
        let role = if summary.is_group { ClientRole::Group } else { ClientRole::Consumer };
        let mut client = ClientImpact::new(role, &summary.name);
        let Some(builder) = &self.client_summary else { return client };
        let history = &self.state.history;
        let ongoing_at = (!self.is_drained()).then_some(builder.now);
        let records = reader.count(&summary.skipped, ongoing_at, history);
        client.reports_processing = reader.reports_processing;
        client.completed = records.completed;
        client.compacted = records.compacted;
        client.set(Harm::Skipped, records.never_processed);
        client.set(Harm::Reprocessed, records.repeated);
        client.set(Harm::Unread, records.unfinished);
        client.set(Harm::BeforeStart, records.before_start);
        if !self.is_drained() {
            // Without a recovery phase, only a record that has waited for a while is not in flight.
            client.set(Harm::Unread, summary.unread + summary.unread_after_stop);
        }
        client.set(Harm::FailedCalls, summary.failed_commits.values().sum());
        client.set(Harm::Wait, builder.consumer_wait(reader, history).0);
        // A stall delays records too, so only a longer lag is news.
        let stall = summary.without_reads.length.0;
        let lags = summary.lag.iter().map(|lag| lag.longest_wait.0);
        let lag = lags.max().filter(|lag| *lag >= stall + stall / 10 + MIN_WAIT.0);
        client.set(Harm::Lag, lag.unwrap_or(0));
        client
    }
}

fn share_group(summary: &ShareGroupSummary) -> ClientImpact {
    let mut client = ClientImpact::new(ClientRole::ShareGroup, &summary.name);
    client.reports_processing = true;
    client.completed = summary.accepted;
    client.set(Harm::Skipped, summary.exhausted + summary.deleted + summary.skipped);
    client.set(Harm::BeforeStart, summary.before_start);
    client.set(Harm::Reprocessed, summary.processed_twice);
    client.set(Harm::Unread, summary.unacknowledged + summary.undelivered);
    client
}
