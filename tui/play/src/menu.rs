//! The menus, which list every action that is possible at the cursor.
//!
//! Invariant: the playground accepts an action only if a menu offers it, apart from the key of a
//! record, which is free.

use serde::{Deserialize, Serialize};
use tribunal_core::client::partitioner::partition_of_key;
use tribunal_core::event::keys::one_line;
use tribunal_core::ids::ProcessId;
use tribunal_core::sorted::StableSort;
use tribunal_core::trace::narration::join_names;
use tribunal_core::trace::view::ProcessState;

use crate::action::Action;
use crate::challenge::CHALLENGES;
use crate::cluster_state::{ClusterState, Participant};
use crate::edit::transactions::Phase;
use crate::plan::LOAD;
use crate::playground::{Message, Playground};
use crate::setting::Setting;

/// The keys that the menus offer. Each of the first partitions gets the first key that hashes to
/// it.
const KEYS: [&str; 24] = [
    "Alice", "Bob", "Carol", "Dave", "Erin", "Frank", "Grace", "Heidi", "Ivan", "Judy", "Ken",
    "Lena", "Mia", "Nick", "Olga", "Pat", "Quinn", "Rosa", "Sam", "Tina", "Uma", "Vic", "Wendy",
    "Yuri",
];
/// The number of partitions for which a menu offers a key.
const KEYS_OFFERED: usize = 4;
const RATES: [u32; 3] = [1, 5, 20];
const SKEW_SECONDS: i32 = 60;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MenuId {
    Producers,
    Topic,
    Consumers,
    Brokers,
    Settings,
    Challenges,
    More,
    /// The applications that are connected to a served cluster.
    Applications,
    /// The server or client with this name.
    Process(String),
    Setting(Setting),
    Quit,
}

#[derive(Clone, Debug, Serialize)]
pub struct Menu {
    pub id: MenuId,
    pub title: String,
    pub choices: Vec<Choice>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Choice {
    pub label: String,
    /// A few words about the state of the subject, such as `leads partition 0`.
    pub note: String,
    /// The equivalent Kafka command, or an explanation.
    pub detail: String,
    pub message: Message,
    /// Whether the choice is the current value of a setting or a challenge that is solved.
    pub is_marked: bool,
}

impl Choice {
    fn new(label: impl Into<String>, detail: &str, message: Message) -> Self {
        Self {
            label: label.into(),
            note: String::new(),
            detail: detail.to_owned(),
            message,
            is_marked: false,
        }
    }

    fn with_note(self, note: impl Into<String>) -> Self {
        Self { note: note.into(), ..self }
    }
}

impl ClusterState<'_> {
    fn action_choice(&self, action: Action) -> Choice {
        Choice::new(action.label(), &action.kafka_equivalent(self), Message::Act(action))
    }

    fn submenu(&self, participant: &Participant) -> Choice {
        let led_partitions = self
            .partitions()
            .filter(|it| it.leader_id().map(ProcessId::Broker) == Some(participant.process));
        let led_partitions: Vec<String> =
            led_partitions.map(|it| it.partition.partition.to_string()).collect();
        let role = match participant.process {
            ProcessId::Controller(_) => "controller".to_owned(),
            _ if led_partitions.len() > 4 => format!("leads {} partitions", led_partitions.len()),
            _ if led_partitions.is_empty() => String::new(),
            _ => format!(
                "leads {} {}",
                if led_partitions.len() == 1 { "partition" } else { "partitions" },
                join_names(&led_partitions)
            ),
        };
        let state = match participant.state {
            ProcessState::Up if !self.view.partitioned_peers(participant.process).is_empty() => {
                "has cut links"
            }
            ProcessState::Up => "",
            ProcessState::Paused => "paused",
            _ => "down",
        };
        let notes: Vec<&str> =
            [role.as_str(), state].into_iter().filter(|note| !note.is_empty()).collect();
        let detail = format!("Crash, pause, cut off or restart {}.", participant.name);
        Choice::new(
            &participant.name,
            &detail,
            Message::Open(MenuId::Process(participant.name.clone())),
        )
        .with_note(notes.join(", "))
    }

    fn submenus(&self, is_match: impl Fn(&Participant) -> bool) -> Vec<Choice> {
        self.participants().filter(is_match).map(|participant| self.submenu(&participant)).collect()
    }

    /// Returns the producer that sends a record unless the user chooses another one.
    pub fn default_producer(&self) -> Option<String> {
        let running = self
            .producers()
            .filter(|it| it.name != LOAD && self.state(it.process) == ProcessState::Up);
        running.map(|producer| producer.name.clone()).next()
    }

    /// Returns a key for the next record, so that consecutive records have different keys.
    pub fn next_key(&self) -> &'static str {
        let sent = self
            .plan
            .map_or(0, |plan| plan.scenario.producers.iter().map(|it| it.sends.len()).sum());
        KEYS.get(sent % 6).copied().unwrap_or_default()
    }

    fn send_choices(&self, producer: &str) -> Vec<Choice> {
        let count = u32::try_from(self.partitions().count()).unwrap_or(1);
        let send = |partition: &tribunal_core::trace::view::PartitionView| {
            let index = partition.partition.partition;
            let key =
                KEYS.into_iter().find(|key| partition_of_key(key.as_bytes(), count) == index)?;
            let leader = partition
                .leader_id()
                .map_or_else(|| "no leader".to_owned(), |leader| format!("leader {leader}"));
            let choice = self
                .action_choice(Action::Send { producer: producer.to_owned(), key: key.to_owned() });
            Some(choice.with_note(format!("partition {index}, {leader}")))
        };
        let detail =
            Action::Send { producer: String::new(), key: "KEY".to_owned() }.kafka_equivalent(self);
        let other = Choice::new("Send another key", &detail, Message::AskKey(producer.to_owned()));
        self.partitions().filter_map(send).take(KEYS_OFFERED).chain([other]).collect()
    }

    /// Returns a producer's transaction calls, followed by tombstones for the keys that were sent
    /// last.
    fn transaction_and_tombstone_choices(&self, producer: &str) -> Vec<Choice> {
        let name = || producer.to_owned();
        let mut actions = match self.transaction_phase(producer) {
            Phase::Scripted => Vec::new(),
            Phase::Open => {
                vec![Action::CommitTransaction(name()), Action::AbortTransaction(name())]
            }
            Phase::NotTransactional | Phase::Ready | Phase::Expired => {
                vec![Action::BeginTransaction(name())]
            }
        };
        let producers = self.plan.iter().flat_map(|plan| &plan.scenario.producers);
        let mut sends: Vec<_> =
            producers.flat_map(|it| &it.sends).filter(|(at, _)| *at <= self.now).collect();
        sends.stable_sort_by_key(|(at, _)| *at);
        let limit = actions.len() + if self.is_compacted() { KEYS_OFFERED } else { 1 };
        for key in
            sends.iter().rev().filter_map(|(_, record)| str::from_utf8(record.key.as_deref()?).ok())
        {
            let tombstone = Action::SendTombstone { producer: name(), key: key.to_owned() };
            if one_line(key) == key && !actions.contains(&tombstone) {
                actions.push(tombstone);
            }
            if actions.len() == limit {
                break;
            }
        }
        actions.into_iter().map(|action| self.action_choice(action)).collect()
    }

    pub fn has_load(&self) -> bool {
        self.plan.is_some_and(|plan| plan.loads().any(|(_, load)| load.until > self.now))
    }

    fn process_choices(&self, participant: &Participant) -> Vec<Choice> {
        let (name, is_client) =
            (|| participant.name.clone(), matches!(participant.process, ProcessId::Client(_)));
        let is_producer = self
            .producers()
            .any(|producer| producer.name == participant.name && participant.name != LOAD);
        let mut choices = Vec::new();
        if is_producer && participant.state == ProcessState::Up {
            choices.extend(self.send_choices(&participant.name));
            choices.extend(self.transaction_and_tombstone_choices(&participant.name));
        }
        // A served cluster controls only the connections of an application.
        let is_external = is_client && self.plan.is_none();
        let mut actions = match participant.state {
            ProcessState::Up if is_external => vec![Action::Crash(name())],
            ProcessState::Up => vec![Action::Crash(name()), Action::Pause(name())],
            ProcessState::Paused => vec![Action::Resume(name()), Action::Crash(name())],
            _ => vec![Action::Restart(name())],
        };
        let unreachable_peers = self.partitioned_from(&participant.name);
        actions.extend((!unreachable_peers.is_empty()).then(|| Action::Heal(name())));
        let peers: Vec<Participant> = self
            .servers()
            .filter(|peer| peer.name != participant.name && !unreachable_peers.contains(&peer.name))
            .collect();
        let is_broker = |peer: &&Participant| matches!(peer.process, ProcessId::Broker(_));
        let brokers: Vec<String> =
            peers.iter().filter(is_broker).map(|peer| peer.name.clone()).collect();
        let mut sides: Vec<Vec<String>> = vec![brokers.clone()];
        sides.extend((!is_client).then(|| peers.iter().map(|peer| peer.name.clone()).collect()));
        sides.extend(brokers.into_iter().take(6).map(|broker| vec![broker]));
        sides.dedup();
        actions.extend(
            sides
                .into_iter()
                .filter(|peers| !peers.is_empty())
                .map(|peers| Action::Cut { process: name(), peers }),
        );
        if !is_external {
            let is_ahead = self
                .view
                .process(participant.process)
                .is_some_and(|process_view| process_view.clock_offset_us > 0);
            actions.push(Action::SkewClock {
                process: name(),
                seconds: if is_ahead { -SKEW_SECONDS } else { SKEW_SECONDS },
            });
        }
        actions.extend(
            (matches!(participant.process, ProcessId::Broker(_)) && participant.is_running())
                .then(|| Action::ReplaceDisk(name())),
        );
        actions.extend(
            (self.plan.is_some() && !matches!(participant.process, ProcessId::Controller(_)))
                .then(|| Action::Remove(name())),
        );
        choices.extend(actions.into_iter().map(|action| self.action_choice(action)));
        choices
    }

    /// Returns the title and the choices of a menu that acts on the cluster.
    fn cluster_menu(&self, id: &MenuId) -> Option<(String, Vec<Choice>)> {
        let is_client = |it: &Participant| matches!(it.process, ProcessId::Client(_));
        let to_choices = |actions: Vec<Action>| {
            actions
                .into_iter()
                .filter(|_| self.plan.is_some())
                .map(|it| self.action_choice(it))
                .collect()
        };
        let (title, parts): (&str, Vec<Vec<Choice>>) = match id {
            MenuId::Brokers => (
                "Brokers",
                vec![
                    self.submenus(|it| !is_client(it)),
                    to_choices(vec![Action::AddBroker, Action::Spread]),
                ],
            ),
            MenuId::Applications => ("Applications", vec![self.submenus(is_client)]),
            MenuId::Process(name) => {
                let participant = self.find(name)?;
                let note = self.submenu(&participant).note;
                let title = if note.is_empty() { name.clone() } else { format!("{name} ({note})") };
                return Some((title, self.process_choices(&participant)));
            }
            _ if self.plan.is_none() => return None,
            MenuId::Producers => {
                let loads = RATES.into_iter().map(Action::StartLoad);
                let mut sends = self
                    .default_producer()
                    .map(|producer| self.send_choices(&producer))
                    .unwrap_or_default();
                let mut calls = self
                    .default_producer()
                    .map(|it| self.transaction_and_tombstone_choices(&it))
                    .unwrap_or_default();
                let producers =
                    self.submenus(|it| self.producers().any(|producer| producer.name == it.name));
                // The rows that come and go follow the others, which therefore keep their numbers.
                let last = sends.len().saturating_sub(1);
                let other_keys = sends.drain(1.min(last)..last).collect();
                let other_calls = calls.split_off(calls.len().min(1));
                let fixed = to_choices(loads.chain([Action::AddProducer]).collect());
                let stop = to_choices(Vec::from_iter(self.has_load().then_some(Action::StopLoad)));
                ("Producers", vec![sends, calls, fixed, stop, other_calls, other_keys, producers])
            }
            MenuId::Topic => {
                ("Topic", vec![to_choices(vec![Action::AddPartition, Action::RemovePartition])])
            }
            MenuId::Consumers => {
                let groups = || self.groups().into_iter().map(str::to_owned);
                let share = groups()
                    .all(|group| !self.is_share_group(&group))
                    .then_some(Action::AddShareGroup);
                let added =
                    groups().map(Action::AddConsumer).chain([Action::AddGroup]).chain(share);
                let actions = added.chain(groups().map(Action::RemoveGroup));
                let member = |it: &crate::plan::Instance| {
                    let choice = self.submenu(&self.find(&it.name)?);
                    let notes: Vec<&str> = it
                        .group
                        .as_deref()
                        .into_iter()
                        .chain(Some(choice.note.as_str()).filter(|it| !it.is_empty()))
                        .collect();
                    Some(choice.clone().with_note(notes.join(", ")))
                };
                (
                    "Consumers",
                    vec![
                        to_choices(actions.collect()),
                        self.consumers().filter_map(member).collect(),
                    ],
                )
            }
            MenuId::Settings => {
                let choice = |setting: Setting| {
                    let value = self.setting(setting);
                    let detail = Action::Set(setting, value.clone()).kafka_equivalent(self);
                    Choice::new(setting.name(), &detail, Message::Open(MenuId::Setting(setting)))
                        .with_note(value)
                };
                ("Settings", vec![Setting::OFFERED.iter().copied().map(choice).collect()])
            }
            MenuId::Setting(setting) => {
                let choice = |(value, note): &(&str, &str)| Choice {
                    label: (*value).to_owned(),
                    is_marked: self.setting(*setting) == *value,
                    ..self
                        .action_choice(Action::Set(*setting, (*value).to_owned()))
                        .with_note(*note)
                };
                (setting.name(), vec![setting.values().iter().map(choice).collect()])
            }
            MenuId::Challenges | MenuId::More | MenuId::Quit => return None,
        };
        Some((title.to_owned(), parts.concat()))
    }

    /// Returns every action that a menu offers.
    pub fn available_actions(&self) -> Vec<Action> {
        let columns =
            [MenuId::Producers, MenuId::Topic, MenuId::Consumers, MenuId::Brokers].into_iter();
        let menus = columns
            .chain(Setting::OFFERED.iter().copied().map(MenuId::Setting))
            .chain(self.participants().map(|it| MenuId::Process(it.name)));
        let choices =
            menus.filter_map(|id| self.cluster_menu(&id)).flat_map(|(_, choices)| choices);
        choices
            .filter_map(
                |choice| {
                    if let Message::Act(action) = choice.message { Some(action) } else { None }
                },
            )
            .collect()
    }

    pub fn is_available(&self, action: &Action) -> bool {
        self.available_actions().iter().any(|available| match (available, action) {
            (
                Action::Send { producer, .. },
                Action::Send { producer: requested, .. }
                | Action::SendTombstone { producer: requested, .. },
            ) => producer == requested,
            _ => available == action,
        })
    }

    /// Returns the action that adds something to a column, or that removes the last thing from it.
    pub fn shortcut(&self, column: &MenuId, adds: bool) -> Option<Action> {
        match (column, adds) {
            (MenuId::Producers, true) => Some(Action::AddProducer),
            (MenuId::Producers, false) => self
                .producers()
                .rfind(|it| it.name != LOAD)
                .map(|it| Action::Remove(it.name.clone())),
            (MenuId::Topic, true) => Some(Action::AddPartition),
            (MenuId::Topic, false) => Some(Action::RemovePartition),
            (MenuId::Consumers, true) => Some(
                self.groups()
                    .last()
                    .map_or(Action::AddGroup, |it| Action::AddConsumer((*it).to_owned())),
            ),
            (MenuId::Consumers, false) => {
                self.consumers().last().map(|it| Action::Remove(it.name.clone()))
            }
            (MenuId::Brokers, true) => Some(Action::AddBroker),
            (MenuId::Brokers, false) => {
                self.brokers().last().map(|broker| Action::Remove(broker.to_string()))
            }
            (MenuId::Settings | MenuId::Challenges | MenuId::More, true) => {
                self.shortcut(&MenuId::Consumers, true)
            }
            (MenuId::Process(name), false) => Some(Action::Remove(name.clone())),
            _ => None,
        }
    }
}

impl Playground {
    /// Returns the menus that are always available.
    #[must_use]
    pub fn columns(&self) -> Vec<MenuId> {
        if self.session().is_none() {
            return vec![MenuId::Brokers, MenuId::Applications];
        }
        let challenges = self.has_challenges.then_some(MenuId::Challenges);
        let columns = [
            MenuId::Producers,
            MenuId::Topic,
            MenuId::Consumers,
            MenuId::Brokers,
            MenuId::Settings,
        ];
        columns.into_iter().chain(challenges).chain([MenuId::More]).collect()
    }

    /// Returns the entry for an action, or `None` if the action is not possible at the cursor.
    #[must_use]
    pub fn choice(&self, action: Action) -> Option<Choice> {
        let cluster = self.cluster_state();
        cluster.is_available(&action).then(|| cluster.action_choice(action))
    }

    /// Returns the common actions of a process, which a front end puts on the process itself.
    #[must_use]
    pub fn buttons(&self, name: &str) -> Vec<(String, Action)> {
        let cluster = self.cluster_state();
        let Some(participant) = cluster.find(name) else { return Vec::new() };
        if cluster.producers().any(|it| it.name == name) && participant.state == ProcessState::Up {
            let other = if cluster.setting(Setting::Acks) == "all" { "1" } else { "all" };
            return vec![(
                format!("Set acks={other}"),
                Action::Set(Setting::Acks, other.to_owned()),
            )];
        }
        let (process, is_broker) =
            (name.to_owned(), matches!(participant.process, ProcessId::Broker(_)));
        let peers = cluster
            .servers()
            .filter(|it| matches!(it.process, ProcessId::Broker(_)) && it.name != name);
        let peers = Vec::from_iter(peers.map(|it| it.name));
        let network = match cluster.partitioned_from(name).len() {
            _ if !is_broker || peers.is_empty() => None,
            0 => Some(("Disconnect", Action::Cut { process: process.clone(), peers })),
            _ => Some(("Reconnect", Action::Heal(process.clone()))),
        };
        let life = match participant.state {
            ProcessState::Up => ("Crash", Action::Crash(process)),
            ProcessState::Paused => ("Resume", Action::Resume(process)),
            _ => ("Restart", Action::Restart(process)),
        };
        [life]
            .into_iter()
            .chain(network)
            .map(|(label, action)| (label.to_owned(), action))
            .collect()
    }

    /// Returns whether a process is the producer of the steady load.
    #[must_use]
    pub fn is_load(&self, name: &str) -> bool {
        name == LOAD
    }

    /// Returns the names of the producers that the user controls, and of the consumers.
    #[must_use]
    pub fn clients(&self) -> (Vec<String>, Vec<String>) {
        let cluster = self.cluster_state();
        let producers = cluster
            .producers()
            .filter(|producer| producer.name != LOAD)
            .map(|producer| producer.name.clone());
        (producers.collect(), cluster.consumers().map(|consumer| consumer.name.clone()).collect())
    }

    /// Returns a menu, or `None` if its subject does not exist at the cursor.
    #[must_use]
    pub fn menu(&self, id: &MenuId) -> Option<Menu> {
        let save = "Saves the session as a scenario file that replays it exactly.";
        let (title, choices) = match id {
            MenuId::Challenges if self.has_challenges => {
                let choice = |(index, challenge): (usize, &crate::challenge::Challenge)| Choice {
                    is_marked: self.progress.solved.contains(&index),
                    ..Choice::new(
                        challenge.goal,
                        "Starts this challenge. If you get stuck, this menu then offers the \
                         solution.",
                        Message::Challenge(index),
                    )
                };
                let solution = self.progress.current.map(|index| {
                    Choice::new(
                        "Show the solution",
                        "Reveals the steps that solve the current challenge.",
                        Message::Solution(index),
                    )
                });
                (
                    "Challenges".to_owned(),
                    CHALLENGES.iter().enumerate().map(choice).chain(solution).collect(),
                )
            }
            MenuId::More if self.session().is_some() => {
                let replay = "Starts again with the current settings, and repeats all other \
                              actions at the same intervals.";
                let choices = vec![
                    Choice::new("Replay my actions with these settings", replay, Message::Replay),
                    Choice::new(
                        "Show or hide the replicas",
                        "By default, the replicas of several partitions appear only after a failure.",
                        Message::Replicas,
                    ),
                    Choice::new("Save as a scenario", save, Message::Save),
                    Choice::new(
                        "Start over",
                        "Removes all actions. Undo brings them back.",
                        Message::Reset,
                    ),
                    Choice::new(
                        "Wait a day",
                        "Skips idle time, so that records and committed offsets can expire.",
                        Message::WaitADay,
                    ),
                ];
                ("More".to_owned(), choices)
            }
            MenuId::Quit => {
                let choices = vec![
                    Choice::new("Save and quit", save, Message::SaveAndQuit),
                    Choice::new(
                        "Quit without saving",
                        "Your actions are discarded.",
                        Message::Discard,
                    ),
                    Choice::new("Keep playing", "", Message::Close),
                ];
                ("Save this session?".to_owned(), choices)
            }
            _ => self.cluster_state().cluster_menu(id)?,
        };
        Some(Menu { id: id.clone(), title, choices })
    }
}
