//! Describes what has no row in the table: the groups, the producers and the faults.

use tribunal_core::event::counted;
use tribunal_core::ids::ProcessId;
use tribunal_core::internal::Timer;
use tribunal_core::time::Duration;
use tribunal_core::trace::internal::{GroupSummary, Trouble};
use tribunal_core::trace::view::ProcessView;

use super::Table;
use super::lines::Lines;
use crate::flow::Tone;
use crate::flow::diagram::{Label, ObjectId, Snapshot};
use crate::flow::participants::Subscriber;
use crate::flow::phrases::{format_duration, inflect, some};

/// The time without an acknowledgment after which a producer is said to wait.
const LONG_WAIT: Duration = Duration::from_secs(1);

/// A name in bold, followed by a text. Either can be empty.
#[derive(Clone, Debug)]
pub(super) struct Note {
    pub name: String,
    /// The name for a line that has no room for the full one.
    pub short_name: Option<String>,
    pub label: Label,
    pub object: Option<ObjectId>,
    /// The thousandths of a timer that have elapsed.
    pub gauge: Option<i32>,
}

impl Note {
    pub fn new(name: impl Into<String>, label: Label) -> Self {
        Self { name: name.into(), short_name: None, label, object: None, gauge: None }
    }

    fn for_producers(names: &[String], label: Label) -> Self {
        let short_name = (names.len() > 1).then(|| counted(names.len(), "producer"));
        Self { short_name, ..Self::new(some(names, "producer"), label) }
    }
}

impl Table<'_> {
    pub(super) fn group_notes(&self) -> Vec<Note> {
        let subscribers = self.run.flow.participants.subscribers.iter().enumerate();
        let note = |(index, subscriber): (usize, &Subscriber)| {
            let id = subscriber.group()?;
            let label = match self.overview.groups.iter().find(|group| group.id == *id) {
                _ if subscriber.is_share_group => self.share_label(index),
                summary => self.group_label(subscriber, summary?)?,
            };
            Some(Note {
                object: Some(ObjectId::Group(index)),
                ..Note::new(&subscriber.name, label)
            })
        };
        subscribers.filter_map(note).collect()
    }

    fn share_label(&self, subscriber: usize) -> Label {
        let Snapshot { flow, view, step, .. } = self.run;
        let lag = flow.history.total_lag(&flow.participants, view, subscriber, step);
        Label::new(format!("share group, lag {lag}"), Tone::Dim).or(format!("lag {lag}"))
    }

    fn group_label(&self, subscriber: &Subscriber, summary: &GroupSummary) -> Option<Label> {
        let group = self.run.view.group(&summary.id)?;
        let state = self.run.group_state(subscriber, group);
        let mut brief = state.text().to_owned();
        brief.extend(summary.lag.map(|lag| format!(", lag {lag}")));
        let slowest =
            summary.slowest.as_ref().filter(|(_, lag)| *lag > 0 && group.members.len() > 1);
        let share = slowest.map(|(owner, lag)| format!(" ({lag} on {})", self.owner_name(owner)));
        let detailed = brief.clone() + &share.unwrap_or_default();
        let full = match group.members.len() {
            0 => detailed.clone(),
            count => format!("{}, {detailed}", counted(count, "member")),
        };
        let tone = if state.tone == Tone::Bad { Tone::Bad } else { Tone::Dim };
        Some(Label::new(full, tone).or(detailed).or(brief).or(state.text()))
    }

    /// Returns the notes about the faults and the producers, starting with the most important one.
    pub(super) fn state_notes(&self) -> Vec<Note> {
        let mut notes = Vec::new();
        for (process, outage) in self.stopped_processes() {
            let object = Some(ObjectId::Process(process));
            notes.push(Note { object, ..Note::new(self.run.name(process), outage) });
        }
        notes.extend(self.fault_labels().map(|label| Note::new("", label)));
        if self.run.active_controller().is_none() {
            notes.push(Note::new("", Label::new("no active controller", Tone::Bad)));
        }
        notes.extend(self.producer_notes());
        notes.extend(self.session_notes());
        notes.extend(self.region_notes());
        notes
    }

    fn region_notes(&self) -> impl Iterator<Item = Note> {
        self.run.flow.regions.iter().map(|region| {
            let servers = region.machines.iter().filter(|own| !matches!(own, ProcessId::Client(_)));
            let names = Vec::from_iter(servers.map(|server| self.run.name(*server)));
            let label = Label::new(format!("has {}", names.join(" ")), Tone::Dim);
            Note::new(&region.name, label.or(counted(names.len(), "server")))
        })
    }

    fn stopped_processes(&self) -> impl Iterator<Item = (ProcessId, Label)> {
        let processes = self.run.view.processes().iter().map(|own| own.process);
        let shown = processes.filter(|process| match process {
            ProcessId::Broker(broker) => self.brokers.contains(broker),
            _ => true,
        });
        // A client that has closed is in no trouble.
        let outage = |process| Some((process, self.run.outage(process)?));
        shown.filter_map(outage).filter(|(_, label)| label.tone == Tone::Bad)
    }

    fn fault_labels(&self) -> impl Iterator<Item = Label> {
        let Snapshot { flow, view, .. } = self.run;
        let scopes = view.faults().iter().filter_map(|fault| flow.history.faults.get(fault));
        // The shorter wordings omit the process or the effect.
        scopes.filter_map(|scope| Some(Label::new(flow.scope_label(scope)?.text(), Tone::Bad)))
    }

    fn producer_notes(&self) -> Vec<Note> {
        let Snapshot { flow, view, step, .. } = self.run;
        let (mut waiting, mut working, mut notes) = (Vec::new(), Vec::new(), Vec::new());
        let mut longest = Duration::ZERO;
        for (process, series) in &flow.history.send_state {
            let Some(state) = series.at(step).filter(|_| self.run.outage(*process).is_none())
            else {
                continue;
            };
            let name = self.run.name(*process);
            let waited = state.pending_since.map_or(Duration::ZERO, |since| view.at().since(since));
            let error = flow.history.activity.errors.get(process).and_then(|own| *own.at(step)?);
            if waited >= LONG_WAIT {
                longest = longest.max(waited);
                waiting.push(name);
            } else if let Some(code) = error.filter(|_| state.failed > 0) {
                let failed = format!("{} failed", counted(state.failed, "send"));
                let label = Label::new(format!("{failed}: {code}"), Tone::Bad).or(failed);
                notes.push(Note::new(name, label));
            } else {
                working.push(name);
            }
        }
        if !waiting.is_empty() {
            let verb = inflect(waiting.len(), "has waited", "have waited up to");
            let time = format_duration(longest);
            let label =
                Label::new(format!("{verb} {time}"), Tone::Bad).or(format!("waiting {time}"));
            notes.insert(0, Note::for_producers(&waiting, label));
        }
        if !working.is_empty() {
            let verb = inflect(working.len(), "produces", "produce");
            notes.push(Note::for_producers(&working, Label::new(verb, Tone::Dim)));
        }
        notes
    }

    /// Returns the sessions that the controller must wait for before it can replace a broker.
    fn session_notes(&self) -> impl Iterator<Item = Note> {
        let Snapshot { flow, view, step, .. } = self.run;
        let controller = self.run.active_controller();
        self.brokers.iter().filter_map(move |&broker| {
            let (controller, process) = (controller?, ProcessId::Broker(broker));
            let is_silent = !view.is_up(broker) || view.is_link_down(process, controller);
            view.process(process).filter(|own| is_silent && !own.is_fenced())?;
            let (start, limit) =
                flow.history.activity.timer(controller, Timer::BrokerSession(broker), step)?;
            let elapsed = view.at().since(start).min(limit);
            let text = format!("{} of {}", format_duration(elapsed), format_duration(limit));
            let gauge = i32::try_from(elapsed.0 * 1_000 / limit.0.max(1)).ok();
            Some(Note {
                gauge,
                ..Note::new(format!("{broker}'s session"), Label::new(text, Tone::Plain))
            })
        })
    }

    /// Says which rows the table omits, if any.
    pub(super) fn omission_note(&self, lines: &Lines) -> Option<Note> {
        let filter = &self.options.filter;
        if lines.hidden == 0 && filter.is_empty() {
            return self
                .rows
                .is_empty()
                .then(|| Note::new("", Label::new("no topic yet", Tone::Dim)));
        }
        let (troubled, tone) = match lines.hidden_troubled {
            0 => ("none".to_owned(), Tone::Dim),
            count => (count.to_string(), Tone::Bad),
        };
        let hidden = counted(lines.hidden, "more partition");
        let brief = format!("{} more, {troubled} in trouble", lines.hidden);
        let mut label = Label::new(format!("{hidden}, {troubled} in trouble"), tone).or(brief);
        if !filter.is_empty() {
            let filter = tribunal_core::event::keys::one_line(filter.as_str());
            label.texts.insert(0, format!("filter \"{filter}\": {}", label.text()));
        }
        Some(Note::new("", label))
    }

    /// Describes the state of the cluster in a sentence or two.
    #[must_use]
    pub fn summary(&self) -> String {
        let Snapshot { flow, view, step, .. } = self.run;
        let ended = |process| flow.history.activity.ended_at(process, step);
        let latest = self
            .stopped_processes()
            .max_by_key(|(process, _)| (ended(*process), matches!(process, ProcessId::Broker(_))));
        let outage = latest.map(|(process, _)| {
            let name = self.run.name(process);
            let is_dead = view.process(process).is_some_and(ProcessView::is_dead);
            match ended(process).filter(|_| is_dead) {
                Some(at) => {
                    format!("{name} has been down for {}. ", format_duration(view.at().since(at)))
                }
                None => format!("{name} is paused. "),
            }
        });
        let healthy = match self.overview.partitions.is_empty() {
            true => "The cluster has no topic.",
            false => "No partition is in trouble.",
        };
        outage.unwrap_or_default() + self.trouble_sentence().as_deref().unwrap_or(healthy)
    }

    /// Counts the partitions with the two worst kinds of trouble, if any partition is in trouble.
    #[must_use]
    pub fn trouble_sentence(&self) -> Option<String> {
        let troubles = self.overview.troubles();
        let clause = |(trouble, count): &(Trouble, usize)| {
            let (has, is) = (inflect(*count, "has", "have"), inflect(*count, "is", "are"));
            let predicate = match trouble {
                Trouble::Lost(_) => format!("{has} lost acknowledged records"),
                Trouble::NoLeader => format!("{has} no working leader"),
                Trouble::TwoLeaders => format!("{has} two leaders"),
                Trouble::LeaderCutOff => format!("{has} a leader that is cut off"),
                Trouble::BelowMinIsr => format!("{is} below min.insync.replicas"),
                Trouble::WaitsFor(broker) => format!("{is} waiting for {broker}"),
                Trouble::TwoConsumers => format!("{has} two consumers in one group"),
                Trouble::NoConsumer => format!("{has} no consumer"),
                Trouble::OutOfSync(broker) => format!("{has} {broker} outside the ISR"),
                Trouble::Reassigning => format!("{is} being reassigned"),
            };
            (*count, predicate)
        };
        let mut clauses = troubles.iter().map(clause);
        let (count, worst) = clauses.next()?;
        let second =
            clauses.next().map(|(more, predicate)| format!(", and {more} more {predicate}"));
        Some(format!("{} {worst}{}.", counted(count, "partition"), second.unwrap_or_default()))
    }
}
