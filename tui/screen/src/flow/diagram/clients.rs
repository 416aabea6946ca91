//! Describes the producers, the consumers and their groups.

use tribunal_core::error::ErrorCode;
use tribunal_core::event::{Acks, GroupKind, GroupState, counted};
use tribunal_core::ids::{ProcessId, TopicPartition};
use tribunal_core::scenario::FigureKind;
use tribunal_core::sorted::SortedSet;
use tribunal_core::sorted::StableSort;
use tribunal_core::trace::view::GroupView;

use super::{Builder, ClientRecord, Detail, Group, Label, Object, bad, dim, plain};
use crate::flow::Tone;
use crate::flow::frame::COLORS;
use crate::flow::history::{Delivery, RECENT_RECORDS, RecordStatus, SLOW_ACK};
use crate::flow::participants::{FlowProducer, Subscriber, label, value_label};
use crate::flow::phrases::{format_duration, format_tenths};

/// The number of partitions up to which a consumer lists them and shows its lag.
const LISTED_MAX: usize = 12;
/// The number of recent records that a client lists.
const RECORDS_MAX: usize = 8;

/// Returns the usual name of the rebalance protocol that a group uses, or an empty string if it is
/// not known yet.
pub(in crate::flow) fn protocol(group: &GroupView) -> &'static str {
    match group.kind {
        Some(GroupKind::Consumer) => "KIP-848",
        Some(GroupKind::Share) => "share",
        Some(GroupKind::Classic) if group.assignor.is_empty() => "",
        Some(GroupKind::Classic) if group.assignor.contains("cooperative") => "cooperative",
        Some(GroupKind::Classic) => "eager",
        None => "",
    }
}

pub(super) fn is_rebalancing(group: &GroupView) -> bool {
    !matches!(group.state, None | Some(GroupState::Stable | GroupState::Empty | GroupState::Dead))
}

pub(super) fn member_color(subscriber: &Subscriber, process: ProcessId) -> Option<u8> {
    subscriber.group()?;
    u8::try_from(
        subscriber.members.iter().position(|member| *member == process)? % usize::from(COLORS),
    )
    .ok()
}

impl Builder<'_> {
    /// Lists partitions by their indexes, or counts them if the indexes would be too many or
    /// ambiguous.
    pub(super) fn indexes(&self, partitions: &[TopicPartition]) -> String {
        match partitions {
            [only] if self.flow.participants.has_several_topics => self.flow.names.partition(*only),
            [first, ..]
                if partitions.len() <= LISTED_MAX
                    && partitions.iter().all(|it| it.topic == first.topic) =>
            {
                partitions
                    .iter()
                    .map(|it| format!("#{}", it.partition))
                    .collect::<Vec<_>>()
                    .join(" ")
            }
            _ => counted(partitions.len(), "partition"),
        }
    }

    pub(super) fn partitions_label(
        &self,
        verb: &str,
        partitions: &[TopicPartition],
        tone: Tone,
    ) -> Label {
        let list = self.indexes(partitions);
        let label = Label::new(format!("{verb} {list}"), tone).or(list);
        label
            .or(counted(partitions.len(), "partition"))
            .or(format!("{verb} {} in all", partitions.len()))
    }

    fn uses_visible(&self, rows: &SortedSet<usize>) -> bool {
        !self.is_whole()
            || rows.is_empty()
            || rows.iter().any(|row| self.focus.partition_rows.binary_search(row).is_ok())
    }

    /// Adds a client's current problem, and the error code that it has received since its last
    /// success.
    fn add_problems(&self, object: &mut Object, process: ProcessId) {
        if object.is_down {
            return;
        }
        let history = &self.flow.history;
        object.state = history
            .problems
            .get(&process)
            .and_then(|all| all.at(self.step))
            .filter(|it| !it.is_empty())
            .map(|problem| bad(*problem));
        let error =
            history.activity.errors.get(&process).and_then(|errors| *errors.at(self.step)?);
        let name = error.map(ErrorCode::name);
        object.add(name.map(|name| bad(name).or(name.to_lowercase().replace('_', " "))));
    }

    pub(super) fn producers(&self, groups: &[Group]) -> Vec<Object> {
        let is_consumer = |process| {
            groups
                .iter()
                .flat_map(|group| &group.members)
                .any(|member| member.process == Some(process))
        };
        let is_shown = |it: &&FlowProducer| {
            self.uses_visible(&it.partition_rows)
                && !self.options.hidden.contains(&it.process)
                && !is_consumer(it.process)
        };
        self.flow
            .participants
            .producers
            .iter()
            .filter(is_shown)
            .map(|producer| self.producer(producer))
            .collect()
    }

    fn producer(&self, producer: &FlowProducer) -> Object {
        let process = producer.process;
        let mut object = self.object(process, self.transaction_timeout(process));
        let sends = self
            .flow
            .history
            .send_state
            .get(&process)
            .and_then(|it| it.at(self.step))
            .copied()
            .unwrap_or_default();
        let waited = sends
            .pending_since
            .map(|since| self.view.at().since(since))
            .filter(|waited| *waited >= SLOW_ACK);
        object.add(waited.map(|waited| bad(format!("waits {}", format_tenths(waited)))));
        object.add([dim(match producer.acks {
            Acks::None => "acks=0",
            Acks::Leader => "acks=1",
            Acks::All => "acks=all",
        })]);
        object.add((sends.failed > 0).then(|| bad(format!("{} failed", sends.failed))));
        self.add_problems(&mut object, process);
        if !self.flow.is_low_traffic && sends.acknowledged > 0 {
            let latency = format_duration(sends.latency);
            object.add([
                plain(format!("{} acked", sends.acknowledged)),
                plain(format!("latency {latency}")).or(format!("in {latency}")),
            ]);
        }
        object.details.extend(self.recent_records(process));
        object.state.get_or_insert(dim("producer"));
        object
    }

    /// Lists the records that a client has most recently sent or consumed, with the latest first.
    fn recent_records(&self, process: ProcessId) -> Vec<Detail> {
        let history = &self.flow.history;
        let recent = history
            .activity
            .records
            .get(&process)
            .map(|records| records.until(self.step))
            .unwrap_or_default();
        let (mut seen, mut details) = (SortedSet::new(), Vec::new());
        for (_, (digest, status)) in recent
            .iter()
            .rev()
            .take(RECENT_RECORDS)
            .filter(|(_, (digest, _))| seen.insert(*digest))
            .take(if self.flow.is_low_traffic { RECORDS_MAX } else { 3 })
        {
            let Some(record) = history.sent.get(digest).map(|sent| &sent.record) else { continue };
            let key = record
                .key
                .as_ref()
                .map(|key| self.key_label(key, *digest))
                .or_else(|| record.value.as_ref().map(value_label));
            let Some(key) = key.filter(|key| !key.is_empty()) else { continue };
            let good = |text: &str| Label::new(text, Tone::Good);
            let (label, status) = match status {
                RecordStatus::Sent => {
                    (plain(format!("{key} sent")).or(&key), plain("waiting").or("…"))
                }
                RecordStatus::Retried => {
                    (bad(format!("{key} retry")).or(&key), bad("retrying").or("retry"))
                }
                RecordStatus::Failed => {
                    (bad(format!("{key} failed")).or(&key), bad("failed").or("✗"))
                }
                RecordStatus::Acknowledged => (good(&format!("{key} ✓")), good("✓ acked").or("✓")),
                RecordStatus::Consumed => (good(&format!("{key} ✓")), good("✓ read").or("✓")),
            };
            details.push(Detail::Record(ClientRecord {
                key,
                color: self.color(record.key.as_ref()),
                status,
                label,
                is_missing: false,
            }));
        }
        details
    }

    /// Returns the followed record if it is lost and a subscriber of its partition has not consumed
    /// it.
    fn missing_record(&self, subscriber: usize) -> Option<Detail> {
        let (history, (record, _)) = (&self.flow.history, self.flow.followed()?);
        let mut lost = history.lost(self.view, record.partition);
        let offset = lost.find(|lost| lost.digest == record.digest)?.offset;
        let track = history
            .tracks
            .get(&(subscriber, self.flow.participants.partition_row_index(record.partition)?))?;
        let key = self
            .flow
            .key_label(*record)
            .filter(|_| track.times_consumed(offset, Some(record.digest), self.step) == 0)?;
        let (status, label) = (bad("missing"), bad(format!("{key} missing")));
        Some(Detail::Record(ClientRecord { key, color: 0, status, label, is_missing: true }))
    }

    /// Returns the groups with their indexes among the subscribers.
    pub(super) fn groups(&self) -> Vec<(usize, Group)> {
        let mut all: Vec<_> = self
            .flow
            .participants
            .subscribers
            .iter()
            .enumerate()
            .filter(|(_, it)| self.uses_visible(&it.partition_rows))
            .collect();
        all.retain(|(_, it)| {
            it.members.is_empty()
                || it.members.iter().any(|member| !self.options.hidden.contains(member))
        });
        all.stable_sort_by_key(|(_, subscriber)| subscriber.members.first());
        all.into_iter().map(|(index, subscriber)| (index, self.group(index, subscriber))).collect()
    }

    fn group(&self, index: usize, subscriber: &Subscriber) -> Group {
        let group = subscriber.group().and_then(|id| self.view.group(id));
        let visible =
            subscriber.members.iter().filter(|member| !self.options.hidden.contains(member));
        let mut members: Vec<Object> =
            visible.map(|process| self.consumer((index, subscriber), group, *process)).collect();
        if self.flow.is_live {
            // A consumer that is replaced keeps its name but gets a higher ID.
            members.sort_by_cached_key(|member| (member.name.len(), member.name.clone()));
        }
        for member in
            group.filter(|_| subscriber.members.is_empty()).iter().flat_map(|group| &group.members)
        {
            let mut object = self.external(
                self.flow.participants.clients.get(&member.member).unwrap_or(&member.member),
            );
            object.add([if member.target.is_empty() {
                dim("idle")
            } else {
                self.partitions_label("owns", &member.target, Tone::Plain)
            }]);
            members.push(object);
        }
        if subscriber.group().is_none() && members.is_empty() {
            members.push(self.external(&subscriber.name));
        }
        let summary = subscriber.group().map(|_| Object {
            priority: members.iter().map(|it| it.priority).max().unwrap_or(0),
            ..self.summary((index, subscriber), group)
        });
        Group { summary, name: subscriber.name.clone(), members }
    }

    fn external(&self, client: &str) -> Object {
        self.flow
            .names
            .processes()
            .find(|(_, name)| *name == client)
            .map_or_else(|| Object::new(client), |(process, _)| self.object(process, None))
    }

    fn anomalies(&self, index: usize) -> impl Iterator<Item = Label> {
        let totals = self
            .flow
            .history
            .consumption
            .get(index)
            .map_or([0; 2], |it| [it.skipped.total(self.step), it.repeated.total(self.step)]);
        totals
            .into_iter()
            .zip(["skipped", "repeated"])
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| bad(format!("{count} {what}")))
    }

    fn summary(
        &self,
        (index, subscriber): (usize, &Subscriber),
        group: Option<&GroupView>,
    ) -> Object {
        let (history, mut object) = (&self.flow.history, Object::new(&subscriber.name));
        object.add(self.anomalies(index));
        if let Some(shares) = history.share_group(subscriber) {
            let archived = shares.archived.total(self.step);
            object.state = Some(plain("share group"));
            object.add(
                (archived > 0)
                    .then(|| bad(format!("{archived} archived")))
                    .into_iter()
                    .chain([plain(format!("{} accepted", shares.accepted.total(self.step)))]),
            );
        }
        let Some(group) = group.filter(|_| !subscriber.is_share_group) else { return object };
        object.state = Some(self.run().group_state(subscriber, group));
        if self.flow.is_live || self.focus.is(FigureKind::Ownership) {
            let revoked = self.flow.revoked(index, self.step);
            object.add((revoked > 0).then(|| {
                plain(format!("{revoked} revoked so far")).or(format!("{revoked} revoked"))
            }));
            let epoch = format!(
                "{} {}",
                if group.kind == Some(GroupKind::Consumer) { "epoch" } else { "generation" },
                group.epoch
            );
            object.add([
                dim(format!("{}, {epoch}", protocol(group)).trim_start_matches(", ")).or(epoch)
            ]);
        }
        object
    }

    fn consumer(
        &self,
        (index, subscriber): (usize, &Subscriber),
        group: Option<&GroupView>,
        process: ProcessId,
    ) -> Object {
        let (history, participants) = (&self.flow.history, &self.flow.participants);
        let timer = group.and_then(|group| {
            self.member_session(group, process)
                .or_else(|| self.poll_interval(process).filter(|_| subscriber.reports_processing))
        });
        let mut object =
            Object { color: member_color(subscriber, process), ..self.object(process, timer) };
        self.add_problems(&mut object, process);
        if subscriber.is_share_group {
            return self.share_consumer(object, subscriber, process);
        }
        let member = group.and_then(|group| group.consumer(process));
        let rows: Vec<usize> = match subscriber.group() {
            Some(_) => member
                .iter()
                .flat_map(|it| &it.owns)
                .take(LISTED_MAX + 1)
                .filter_map(|id| participants.partition_row_index(*id))
                .collect(),
            None => subscriber.partition_rows.iter().take(LISTED_MAX + 1).copied().collect(),
        };
        match group.zip(member).filter(|_| !object.is_down) {
            Some((_, member)) if !member.owns.is_empty() => {
                object.add([self.partitions_label("owns", &member.owns, Tone::Plain)]);
            }
            Some((group, member)) => {
                object.add([match (member.member.is_some(), is_rebalancing(group)) {
                    (true, true) => bad("waits for an assignment").or("waiting"),
                    (true, false) if object.is_named() => {
                        Label::new("is idle, with no partition", Tone::Leader)
                            .or("no partition")
                            .or("idle")
                    }
                    (true, false) => dim("no partition").or("idle"),
                    (false, true) => plain("joining"),
                    (false, false) => dim("not a member").or("outside"),
                }]);
            }
            None => object.add(self.anomalies(index).filter(|_| subscriber.group().is_none())),
        }
        for (topic, limit) in self.filtered_writes(Some(process)) {
            object.add([plain(format!("values above {limit} go to {topic}"))
                .or(format!("value > {limit}: to {topic}"))]);
        }
        if self.view.transactions().next().is_some() {
            object.add([dim(if self.flow.read_committed.contains(&process) {
                "read_committed"
            } else {
                "read_uncommitted"
            })]);
        }
        let position =
            rows.first().and_then(|row| history.tracks.get(&(index, *row))?.position.at(self.step));

        let end = rows.first().and_then(|row| {
            Some(self.view.partition(participants.partition_rows.get(*row)?.id)?.leader()?.end)
        });
        let beyond = position.filter(|position| end.is_some_and(|end| **position > end));
        if let Some(beyond) = beyond.filter(|_| rows.len() == 1) {
            let label = bad(format!("position {beyond} is beyond the log end"));
            object.add([label.or(format!("at {beyond}, past the end"))]);
        } else if let Some(position) = position.filter(|_| rows.len() <= LISTED_MAX) {
            let lag: u64 = rows
                .iter()
                .map(|row| history.lag(participants, self.view, (index, *row), self.step))
                .sum();
            let has_read_all = |row: &usize| {
                let partition = self.view.partition(participants.partition_rows.get(*row)?.id)?;
                let position = history.tracks.get(&(index, *row))?.position.at(self.step)?;
                Some(*position >= partition.committed_end())
            };
            object.add([match lag {
                // A plain stage omits the dim details.
                _ if lag == 0 || self.plan.cast.is_plain => dim(format!("lag {lag}")),
                // Next to records that were all read, a lag would look like a contradiction.
                _ if rows.iter().all(|row| has_read_all(row) == Some(true)) => {
                    plain(format!("{lag} not committed")).or(format!("{lag} to commit"))
                }
                _ => plain(format!("lag {lag}")),
            }]);
            object
                .add((rows.len() == 1).then(|| {
                    dim(format!("next offset {position}")).or(format!("next {position}"))
                }));
            let is_paused = |row: &usize| {
                self.view
                    .partition(participants.partition_rows.get(*row)?.id)?
                    .consumer_view(process)
                    .map(|it| it.is_paused)
            };
            if rows.iter().all(|row| is_paused(row) == Some(true)) {
                object.state.get_or_insert(bad("paused"));
            }
        } else if subscriber.group().is_none() && position.is_none() {
            object.add([dim("not reading")]);
        }
        object.details.extend(self.transaction_timeout(process).map(Detail::Timer));
        if (subscriber.members.len() == 1 || self.flow.is_low_traffic) && !object.is_down {
            object
                .details
                .extend(self.missing_record(index).into_iter().chain(self.recent_records(process)));
        }
        object.state.get_or_insert(dim("consumer"));
        object
    }

    /// Returns the topic and the limit of each consumer that forwards only large values. `only`
    /// selects one consumer.
    pub(super) fn filtered_writes(
        &self,
        only: Option<ProcessId>,
    ) -> impl Iterator<Item = (&str, i64)> {
        let consumers = self.flow.scenario.iter().flat_map(|scenario| &scenario.consumers);
        let selected = consumers
            .filter(move |consumer| only.is_none_or(|process| process == consumer.setup.process));
        selected
            .filter_map(|consumer| consumer.setup.application.writes.as_ref())
            .filter_map(|it| Some((it.topic.as_str(), it.above?)))
    }

    fn share_consumer(
        &self,
        mut object: Object,
        subscriber: &Subscriber,
        process: ProcessId,
    ) -> Object {
        let tracks = self
            .flow
            .history
            .share_group(subscriber)
            .into_iter()
            .flat_map(|group| group.tracks.values())
            .take(LISTED_MAX);
        let mut held =
            tracks.flat_map(|track| track.window(self.step)).filter_map(|(offset, delivery)| {
                match delivery {
                    Delivery::Acquired(holder, count) if holder == process => Some((offset, count)),
                    _ => None,
                }
            });
        let Some((offset, delivery)) = held.next() else {
            object.add([dim("idle")]);
            return object;
        };
        object.add([match held.count() {
            0 => plain(format!("holds offset {offset}, delivery {delivery}"))
                .or(format!("holds offset {offset}"))
                .or(format!("offset {offset}")),
            others => {
                plain(format!("holds {} records", others + 1)).or(format!("holds {}", others + 1))
            }
        }]);
        object.details.extend(self.record_lock(process).map(Detail::Timer));
        object
    }

    /// Lists the latest value of each key, as a consumer that keeps a table would have it.
    pub(super) fn table(&self, index: usize) -> Option<Label> {
        let history = &self.flow.history;
        let entries = history.consumption.get(index)?.table.iter().filter_map(|(key, records)| {
            let value = history.sent.get(records.at(self.step)?)?.record.value.as_ref()?;
            Some(format!("{}={}", label(key), value_label(value)).trim_end_matches('=').to_owned())
        });
        Some(entries.collect::<Vec<_>>().join(" ")).filter(|text| !text.is_empty()).map(plain)
    }
}
