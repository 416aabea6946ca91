//! Draws the rows below the partitions: what was omitted, and each reader's members, backlog and table.

use tribunal::event::{GroupKind, GroupState, counted};
use tribunal::ids::{ProcessId, Step, TopicPartition};
use tribunal::scenario::Layer;
use tribunal::time::{Duration, Instant};
use tribunal::trace::view::{GroupView, OwnershipView};

use super::Painter;
use crate::flow::frame::{Shape, Tone};
use crate::flow::layout::Layout;
use crate::flow::participants::{Subscriber, columns, label};
use crate::flow::phrases::{first_that_fits, inflect, width};

/// The number of columns of a sparkline. Each column stands for two samples of the lag.
const SPARKLINE_WIDTH: i32 = 24;

/// Returns the usual name of the rebalance protocol that a group uses, or an empty string if it is not known yet.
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

impl Painter<'_> {
    pub(super) fn omissions(&mut self, layout: &Layout) {
        let Some((y, [partitions, producers, subscribers])) = layout.omitted else { return };
        let is_under_replicated =
            |metadata: &tribunal::event::PartitionFacts| metadata.leader.is_none() || metadata.isr.len() < metadata.replicas.len();
        let is_hidden = |partition_row: &usize| {
            self.focus.partition_rows.binary_search(partition_row).is_ok()
                && layout.blocks.iter().all(|it| it.partition_row != *partition_row)
        };
        let unhealthy = self.view.partitions().filter(|partition| partition.committed.as_deref().is_some_and(is_under_replicated));
        let under_replicated = unhealthy
            .filter_map(|partition| self.flow.participants.partition_row_index(partition.partition))
            .filter(is_hidden)
            .count();
        let health = if under_replicated == 0 { "all in sync".to_owned() } else { format!("{under_replicated} not in sync") };
        let texts = [
            (partitions > 0).then(|| {
                (
                    format!("{}, {health}", counted(partitions, "more partition")),
                    if under_replicated > 0 { Tone::Bad } else { Tone::Dim },
                )
            }),
            (producers > 0).then(|| (counted(producers, "more producer"), Tone::Dim)),
            (subscribers > 0).then(|| {
                (format!("{subscribers} more {}", inflect(subscribers, "group or consumer", "groups or consumers")), Tone::Dim)
            }),
        ];
        self.texts((layout.label_x, y), (3, layout.columns - 1), texts.into_iter().flatten());
    }

    pub(super) fn panels(&mut self, layout: &Layout) {
        let subscribers = || layout.panels.iter().filter_map(|(_, index, ..)| self.flow.participants.subscribers.get(*index));
        let name_width = subscribers().map(|subscriber| width(&subscriber.name).min(16)).max().unwrap_or(0);
        for (layer, index, y, rows) in layout.panels.iter().copied() {
            let Some(subscriber) = self.flow.participants.subscribers.get(index) else { continue };
            if layer == Layer::Share {
                self.share_panel(layout, subscriber, (y, rows));
                continue;
            }
            let label = match layer {
                Layer::Group if rows == 1 && layout.subscribers.len() > 1 => "",
                Layer::Group => "Group ",
                Layer::Backlog => "Lag of ",
                _ => "Table of ",
            };
            self.text((1, y), format!("{label}{}", first_that_fits(&[&subscriber.name], name_width)), Tone::Strong);
            let area = (3 + width(label) + name_width, y, rows);
            match layer {
                Layer::Group => self.group(layout, (index, subscriber), area),
                Layer::Backlog => self.backlog(layout, (index, subscriber), area),
                _ => self.table(layout, index, area),
            }
        }
    }

    fn group(&mut self, layout: &Layout, (index, subscriber): (usize, &Subscriber), (x, y, rows): (i32, i32, i32)) {
        let Some(group) = subscriber.group().and_then(|id| self.view.group(id)) else { return };
        let is_rebalancing = !matches!(group.state, None | Some(GroupState::Stable | GroupState::Empty | GroupState::Dead));
        let is_released = |owned: &std::sync::Arc<OwnershipView>| {
            // A real consumer does not report when it takes a partition, so it has no holdings.
            !owned.holdings.is_empty() && owned.holdings.iter().rev().take(8).all(|it| it.end.is_some())
        };
        let state = match group.state {
            _ if is_rebalancing => ("rebalancing".to_owned(), Tone::Bad),
            // The coordinator considers the group stable between the rounds of a cooperative rebalance.
            Some(GroupState::Stable) if group.owned.iter().take(64).any(is_released) => ("handover".to_owned(), Tone::Bad),
            Some(GroupState::Stable) => ("stable".to_owned(), Tone::Good),
            _ => ("no members".to_owned(), Tone::Dim),
        };
        let end = layout.columns - 1;
        self.text((x, y), state.0, state.1);
        let (x, y, rows) = match rows {
            1 => (x + 13, y, 1),
            _ => {
                let revoked = self.flow.revoked(index, self.step);
                let revoked = if revoked > 0 { format!("{revoked} revoked so far") } else { String::new() };
                let protocol = Some(protocol(group)).filter(|it| !subscriber.name.eq_ignore_ascii_case(it)).unwrap_or_default();
                let epoch =
                    format!("{} {}", if group.kind == Some(GroupKind::Consumer) { "epoch" } else { "generation" }, group.epoch);
                let mut notes = vec![(protocol.to_owned(), Tone::Dim), (epoch, Tone::Dim), (revoked, Tone::Plain)];
                if layout.is_narrow {
                    notes = notes.pop().into_iter().collect();
                }
                self.texts((x + 13, y), (3, end), notes);
                (3, y + 1, rows - 1)
            }
        };
        let members = self.members(subscriber, group, is_rebalancing);
        let per_row = columns(members.len().div_ceil(usize::try_from(rows).unwrap_or(1)).max(1));
        let (pitch, name) = (((end - x) / per_row).min(subscriber.member_width + 19), subscriber.member_width);
        if pitch < name + 9 {
            let present = || members.iter().flatten();
            let consuming = present().filter(|(_, _, tone)| *tone == Tone::Plain).count();
            let text = format!("{}, {consuming} consuming", counted(present().count(), "member"));
            self.text((x, y), first_that_fits(&[text], end - x), Tone::Plain);
            return;
        }
        for (ordinal, (member, status, tone)) in (0..).zip(members).filter_map(|(ordinal, member)| Some((ordinal, member?))) {
            let at = (x + pitch * (ordinal % per_row), y + ordinal / per_row);
            let after = self.text(at, member, Tone::Client) + 1;
            self.text((after, at.1), first_that_fits(&status, at.0 + pitch - 1 - after), tone);
        }
    }

    /// Returns the name and state of each member, or `None` for a consumer that has not started yet.
    fn members(
        &self,
        subscriber: &Subscriber,
        group: &GroupView,
        is_rebalancing: bool,
    ) -> Vec<Option<(String, Vec<String>, Tone)>> {
        let describe_assignment = |owned: &[TopicPartition]| {
            let indexes: Vec<String> = owned.iter().take(64).map(|it| it.partition.to_string()).collect();
            let is_one_topic = owned.windows(2).all(|pair| pair.first().map(|it| it.topic) == pair.last().map(|it| it.topic));
            let listed = [
                format!("{} {}", inflect(owned.len(), "partition", "partitions"), indexes.join(", ")),
                indexes.join(", "),
                indexes.join(","),
            ]
            .into_iter()
            .filter(|_| is_one_topic);
            listed.chain([counted(owned.len(), "partition"), "reading".to_owned()]).collect::<Vec<_>>()
        };
        if subscriber.members.is_empty() {
            let member = |member: &tribunal::trace::view::MemberView| {
                let name = tribunal::event::keys::one_line(
                    self.flow.participants.clients.get(&member.member).unwrap_or(&member.member).as_str(),
                );
                let (status, tone) = if member.target.is_empty() {
                    (vec!["idle".to_owned()], Tone::Dim)
                } else {
                    (describe_assignment(&member.target), Tone::Plain)
                };
                Some((first_that_fits(&[name], subscriber.member_width), status, tone))
            };
            return group.members.iter().map(member).collect();
        }
        let has_owned =
            |process| group.owned.iter().take(64).any(|owned| owned.holdings.iter().rev().take(4).any(|it| it.process == process));
        let member = |process: &ProcessId| {
            let consumer_view = group.consumer(*process)?;
            let (status, tone) = match self.problem_label(*process) {
                Some(label) => (label, if label == "closed" { Tone::Dim } else { Tone::Bad }),
                None if !consumer_view.owns.is_empty() => {
                    return Some((self.name(*process), describe_assignment(&consumer_view.owns), Tone::Plain));
                }
                None if consumer_view.member.is_none() && has_owned(*process) => ("left", Tone::Dim),
                None if is_rebalancing && has_owned(*process) => ("stopped", Tone::Bad),
                None if consumer_view.member.is_none() => ("joining", Tone::Dim),
                None if is_rebalancing => ("waiting", Tone::Dim),
                None => ("idle", Tone::Dim),
            };
            Some((self.name(*process), vec![status.to_owned()], tone))
        };
        let mut visible: Vec<&ProcessId> = subscriber.members.iter().filter(|it| !self.options.hidden.contains(it)).collect();
        if self.flow.is_live {
            // A consumer that is replaced keeps its name but gets a higher ID.
            visible.sort_by_cached_key(|process| Some(self.name(**process)).map(|name| (name.len(), name)));
        }
        visible.into_iter().map(member).collect()
    }

    fn backlog(&mut self, layout: &Layout, (index, subscriber): (usize, &Subscriber), (x, y, rows): (i32, i32, i32)) {
        let (history, participants) = (&self.flow.history, &self.flow.participants);
        let Some(totals) = history.consumption.get(index) else { return };
        let lag = history.total_lag(participants, self.view, index, self.step);
        self.text((x, y), lag.to_string(), Tone::Plain);
        // The scale covers the whole run, so that earlier columns keep their height.
        let peak = totals.lag.until(Step(u32::MAX)).iter().map(|(_, lag)| *lag).max().unwrap_or(0).max(8);
        let samples = totals.lag.until(self.step).chunks(2).map(|pair| pair.iter().map(|(_, lag)| *lag).max().unwrap_or(0));
        let levels: Vec<u8> = samples.map(|lag| u8::try_from((lag * 8).div_ceil(peak)).unwrap_or(8)).collect();
        let has_chart = x + 6 + SPARKLINE_WIDTH < layout.columns;
        if has_chart && !levels.is_empty() {
            self.add_shape((x + 6, y), Shape::Sparkline(levels));
        }
        let second_ago = Instant(self.view.at().0.saturating_sub(Duration::from_secs(1).0));
        let before =
            self.events.get(self.events.partition_point(|event| event.at <= second_ago)).map_or(self.step, |event| event.step);
        let mut topics: Vec<&str> = subscriber
            .partition_rows
            .iter()
            .filter_map(|partition_row| participants.partition_rows.get(*partition_row))
            .map(|partition_row| partition_row.topic.as_str())
            .collect();
        topics.dedup();
        let written: u64 = topics
            .iter()
            .filter_map(|topic| history.written.get(*topic))
            .map(|it| it.total(self.step).saturating_sub(it.total(before)))
            .sum();
        let consumed = totals.consumed.total(self.step).saturating_sub(totals.consumed.total(before));
        let at = if rows > 1 { (3, y + 1) } else { (x + 8 + SPARKLINE_WIDTH, y) };
        let rates =
            [format!("{written}/s written, {consumed}/s consumed"), format!("{written}/s in, {consumed}/s out"), String::new()];
        self.text(at, first_that_fits(&rates, layout.columns - 1 - at.0), Tone::Plain);
    }

    /// Draws the latest value of each key, as a consumer that keeps a table would have it.
    fn table(&mut self, layout: &Layout, index: usize, (start, y, rows): (i32, i32, i32)) {
        let history = &self.flow.history;
        let Some(totals) = history.consumption.get(index) else { return };
        let entries = totals.table.iter().filter_map(|(key, records)| {
            let value = history.sent.get(records.at(self.step)?)?.record.value.as_ref()?;
            Some(format!("{}={}", label(key), label(value)))
        });
        let (mut x, mut row) = (start, 0);
        for text in entries.collect::<Vec<_>>() {
            if x + width(&text) > layout.columns - 2 {
                if row + 1 == rows {
                    self.text((x - 1, y + row), "…", Tone::Dim);
                    return;
                }
                (x, row) = (start, row + 1);
            }
            x = self.text((x, y + row), text, Tone::Plain) + 2;
        }
        if (x, row) == (start, 0) {
            self.text((x, y), "empty", Tone::Dim);
        }
    }
}
