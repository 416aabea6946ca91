//! Describes the brokers and the controllers, including their part in the metadata quorum.

use tribunal_core::event::{DiskFault, QuorumRole, counted};
use tribunal_core::ids::Offset;
use tribunal_core::ids::ProcessId;

use tribunal_core::trace::view::ProcessView;

use super::{Arrangement, Builder, Detail, Label, Object, Partition, bad, dim, plain};
use crate::flow::Tone;

/// The number of recent fetch requests whose median response time is shown.
const FETCH_SAMPLES: usize = 15;
/// The number of partitions whose replicas a broker lists when only the main partition is drawn.
const OTHER_REPLICAS: usize = 6;

impl Builder<'_> {
    pub(super) fn servers(
        &self,
        arrangement: Arrangement,
        partitions: &[Partition],
    ) -> Vec<Object> {
        let is_shown = |it: &&ProcessView| {
            matches!(it.process, ProcessId::Broker(_) | ProcessId::Controller(_))
                && !self.options.hidden.contains(&it.process)
        };
        self.view
            .processes()
            .iter()
            .filter(is_shown)
            .map(|server| self.server(server, arrangement, partitions))
            .collect()
    }

    fn server(
        &self,
        server: &ProcessView,
        arrangement: Arrangement,
        partitions: &[Partition],
    ) -> Object {
        let (process, is_active) =
            (server.process, server.is_up() && server.quorum.active.is_some());
        let brokers = if is_active { self.view.processes() } else { &[] };
        let mut object = self.object(
            process,
            brokers.iter().filter_map(|broker| self.broker_session(process, broker)).take(3),
        );
        let is_controller = matches!(process, ProcessId::Controller(_));
        object.is_voter = is_controller || self.view.is_voter(process);
        if object.is_voter && arrangement == Arrangement::Quorum {
            // The rows of the election come first, so that they line up between the voters.
            let others = std::mem::take(&mut object.details);
            self.voter(server, &mut object);
            let at = object.details.len().min(3 + self.focus.subject.metadata.len());
            object.details.splice(at..at, others);
        } else if is_controller {
            let role = if is_active {
                Label::new("active controller", Tone::Leader).or("controller").or("active")
            } else {
                dim("standby controller").or("standby")
            };
            object.state.get_or_insert(role);
            object
                .add(self.metadata().filter(|_| is_active && arrangement == Arrangement::Brokers));
            let live = self
                .view
                .processes()
                .iter()
                .filter(|it| it.registration.is_some() && !it.is_fenced())
                .count();
            object.add(match () {
                () if is_active => {
                    Some(dim(counted(live, "unfenced broker")).or(counted(live, "broker")))
                }
                () if !server.is_up() => None,
                () if self.active_controller().is_none() => {
                    Some(bad("no active controller").or("no leader"))
                }
                () => server
                    .quorum
                    .leader
                    .map(|leader| dim(format!("follows {leader}")).or("standby")),
            });
        } else {
            let is_single = arrangement == Arrangement::Brokers && partitions.len() <= 1;
            self.broker(server, &mut object, if is_single { &[] } else { partitions });
        }
        if let Some(region) =
            self.flow.regions.iter().find(|region| region.machines.contains(&process))
        {
            let state = object.state.get_or_insert(dim("up"));
            let mut texts: Vec<String> =
                state.texts.iter().map(|text| format!("{}, {text}", region.name)).collect();
            // In a narrow box, the region says more than an ordinary state does.
            texts.extend((state.tone == Tone::Dim).then(|| region.name.clone()));
            state.texts.splice(..0, texts);
            let distances = region.distances.iter().filter(|_| server.is_up());
            object
                .details
                .extend(distances.map(|(other, time)| {
                    dim(format!("{} ms to {other}", time.as_millis())).into()
                }));
        }
        object
    }

    /// Returns the median of a broker's recent response times for its followers.
    pub(super) fn fetch_time(&self, broker: ProcessId) -> Option<tribunal_core::Duration> {
        let all = self.flow.history.fetch_times.get(&broker)?.until(self.step);
        let mut recent = Vec::from_iter(all.iter().rev().take(FETCH_SAMPLES).map(|it| it.1));
        recent.sort_unstable();
        recent.get(recent.len() / 2).copied()
    }

    /// Describes the committed metadata of the main partition.
    pub(super) fn metadata(&self) -> Option<Label> {
        let id = self.flow.participants.partition_rows.get(self.focus.main)?.id;
        let facts = self.view.partition(id)?.committed.as_ref()?;
        let leader = facts
            .leader
            .map_or_else(|| "no leader".to_owned(), |leader| format!("leader {leader}"));
        let isr = if facts.isr.is_empty() {
            "empty".to_owned()
        } else {
            facts.isr.iter().map(|it| it.to_string()).collect::<Vec<_>>().join(" ")
        };
        let name = self.flow.names.partition(id);
        Some(
            dim(format!("{name}: {leader}, epoch {}, ISR {isr}", facts.epoch.0))
                .or(format!("{name}: {leader}, ISR {isr}"))
                .or(format!("{leader}, ISR {isr}"))
                .or(format!("ISR {isr}")),
        )
    }

    fn broker(&self, server: &ProcessView, object: &mut Object, partitions: &[Partition]) {
        let (process, history) = (server.process, &self.flow.history);
        object.state.get_or_insert_with(|| match () {
            () if server.is_fenced() => bad("fenced"),
            () if server.has_stale_registration() => bad("unregistered").or("starting"),
            () if server.quorum.active.is_some() => {
                dim("broker and active controller").or("controller")
            }
            () => dim("broker"),
        });
        let mut disks =
            self.view.faults().iter().filter_map(|fault| history.faults.get(fault)?.disk);
        object.add(disks.find(|(owner, _)| *owner == process).map(|(_, fault)| {
            bad(if fault == DiskFault::Stalled { "slow disk" } else { "disk errors" })
        }));

        if partitions.len() == self.focus.partition_rows.len() {
            let is_led = |it: &&Partition| {
                self.view
                    .partition(it.id)
                    .and_then(tribunal_core::trace::view::PartitionView::leader_id)
                    .map(ProcessId::Broker)
                    == Some(process)
            };
            let led: Vec<_> = partitions.iter().filter(is_led).map(|it| it.id).collect();
            object.add((!led.is_empty()).then(|| self.partitions_label("leads", &led, Tone::Dim)));
        }
        let groups = self.view.groups().filter(|group| group.coordinator == Some(process));
        object.add(
            groups
                .take(1)
                .map(|group| dim(format!("coordinates {}", group.group)).or("coordinator")),
        );
        let (ProcessId::Broker(broker), true) = (process, partitions.is_empty()) else { return };
        let replica = |row: &usize| {
            let partition = self.view.partition(
                self.flow
                    .participants
                    .partition_rows
                    .get(*row)
                    .filter(|_| *row != self.focus.main)?
                    .id,
            )?;
            let role = if partition.leader_id() == Some(broker) {
                "leader"
            } else if partition.is_in_sync(broker) {
                "follower"
            } else {
                "not in ISR"
            };
            let end = partition.replica(broker)?.end;
            Some(dim(format!(
                "{}: {role}, log end {end}",
                self.flow.names.partition(partition.partition)
            )))
        };
        object.add(self.focus.partition_rows.iter().take(OTHER_REPLICAS).filter_map(replica));
    }

    fn voter(&self, server: &ProcessView, object: &mut Object) {
        let (quorum, process, activity) =
            (&server.quorum, server.process, &self.flow.history.activity);
        object.state.get_or_insert_with(|| match quorum.role {
            Some(QuorumRole::Leader) => Label::new("★ quorum leader", Tone::Leader).or("★ leader"),
            Some(QuorumRole::Follower) => {
                plain(if self.view.is_voter(process) { "follower" } else { "observer" })
            }
            Some(QuorumRole::Candidate) => Label::new("candidate", Tone::Client),
            Some(QuorumRole::Prospective) => Label::new("prospective", Tone::Client).or("pre-vote"),
            Some(QuorumRole::Resigned) => bad("resigned"),
            Some(QuorumRole::Unattached) | None => dim("no leader"),
        });
        let epoch = format!("epoch {}", quorum.epoch.0);
        let leader = quorum.leader.filter(|leader| *leader != process && server.is_up());
        object.add([leader
            .map_or_else(
                || plain(format!("quorum {epoch}")),
                |leader| plain(format!("{epoch}, follows {leader}")),
            )
            .or(epoch)]);
        // The voters are worth listing only where the servers disagree about them.
        let voters = |it: &ProcessView| {
            Some(Vec::from_iter(
                it.quorum.voters.as_ref()?.voters.iter().map(|key| self.name(key.voter)),
            ))
        };
        let own = voters(server);
        if self.view.quorum().filter_map(voters).any(|other| Some(&other) != own.as_ref()) {
            object.add(
                own.map(|names| Label::new(format!("voters {}", names.join(" ")), Tone::Leader)),
            );
        }
        let end = server.metadata_log.1;
        object
            .details
            .push(Detail::MetadataLog(activity.metadata_log(process, end, self.step), end));
        for offset in self.focus.subject.metadata.iter().take(2) {
            let record =
                activity.metadata_log(process, Offset(offset.0.saturating_add(1)), self.step).pop();
            let text = record
                .filter(|_| *offset < end)
                .map_or_else(|| "none".to_owned(), |(epoch, _)| format!("epoch {epoch}"));
            object.add([Label::new(format!("offset {offset}: {text}"), Tone::Leader)
                .or(format!("@{offset} {text}"))]);
        }
        if !server.is_up() {
            return;
        }
        let vote = |voter: &ProcessView| {
            voter.quorum.vote.filter(|(epoch, _)| *epoch == quorum.epoch).map(|(_, key)| key.voter)
        };
        object.add([match vote(server) {
            Some(candidate) if candidate == process => {
                let voters = self.view.quorum().filter(|it| self.view.is_voter(it.process)).count();
                let granted = activity
                    .votes
                    .get(&(process, quorum.epoch))
                    .map_or(0, |votes| votes.until(self.step).len());
                let votes = "●".repeat(granted) + &"○".repeat(voters.saturating_sub(granted));
                Label::new(format!("votes {votes}  needs {}", voters / 2 + 1), Tone::Strong)
                    .or(format!("votes {votes}"))
            }
            Some(candidate) => {
                plain(format!("voted for {candidate}")).or(format!("voted {candidate}"))
            }
            None => dim("has not voted").or("no vote"),
        }]);
        object.details.extend(self.election_timeout(server).map(Detail::Timer));
    }
}
