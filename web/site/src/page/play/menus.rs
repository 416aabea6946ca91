//! Distributes the playground's actions over the objects of the diagram, so that each action is on
//! the object that it affects.

use tribunal_play::internal::shown_table;
use tribunal_play::{Action, Choice, MenuId, Message, Playground, Setting};

use super::Arrangement;
use crate::page::menu::{MenuAction, MenuEntry, row_entries};
use crate::scene::drawing::{Control, Subject};

const TOPIC_SETTINGS: [Setting; 5] = [
    Setting::MinInsyncReplicas,
    Setting::ReplicationFactor,
    Setting::UncleanElection,
    Setting::Retention,
    Setting::CleanupPolicy,
];
const CONSUMER_SETTINGS: [Setting; 3] =
    [Setting::ProcessingTime, Setting::Assignor, Setting::IsolationLevel];

impl From<Choice> for MenuEntry {
    fn from(Choice { label, note, detail, message, is_marked }: Choice) -> Self {
        let is_command = matches!(message, Message::Act(_) | Message::AskKey(_));
        let (note, command) = match message {
            _ if is_command => (note, detail),
            Message::Open(_) | Message::Challenge(_) => (note, String::new()),
            _ => (detail, String::new()),
        };
        let action = match message {
            Message::Open(id) => MenuAction::Menu(id),
            Message::AskKey(producer) => MenuAction::AskKey(producer),
            message => MenuAction::Message(message),
        };
        Self { label, note, command, is_current: is_marked, action }
    }
}

fn choices(playground: &Playground, id: &MenuId) -> impl Iterator<Item = Choice> + use<> {
    playground.menu(id).into_iter().flat_map(|menu| menu.choices)
}

/// Returns the entries of a menu whose actions `is_match` accepts.
fn actions(
    playground: &Playground,
    id: &MenuId,
    is_match: impl Fn(&Action) -> bool,
) -> Vec<Choice> {
    choices(playground, id)
        .filter(|choice| matches!(&choice.message, Message::Act(action) if is_match(action)))
        .collect()
}

fn settings(playground: &Playground, wanted: &[Setting]) -> Vec<Choice> {
    let all: Vec<Choice> = choices(playground, &MenuId::Settings).collect();
    wanted
        .iter()
        .filter_map(|setting| {
            all.iter().find(|choice| choice.message == Message::Open(MenuId::Setting(*setting)))
        })
        .cloned()
        .collect()
}

/// Lists the entries for a row or for the heading of the table.
fn of_table(playground: &Playground, subject: &Subject) -> Vec<MenuEntry> {
    let Some(table) = shown_table(playground) else { return Vec::new() };
    let Subject::Partition(name) = subject else {
        return row_entries(&table, &|option, value| {
            let message = if option == "sort" { Message::Sort } else { Message::Filter };
            MenuAction::Message(message(value.to_owned()))
        });
    };
    let open = MenuAction::Message(Message::Partition(name.clone()));
    let brokers = table.replica_names(name).into_iter().map(|broker| {
        MenuEntry::new(format!("Actions for {broker}"), MenuAction::Menu(MenuId::Process(broker)))
    });
    [MenuEntry::new(format!("Show the replicas of {name}"), open)]
        .into_iter()
        .chain(brokers)
        .collect()
}

pub(super) fn of_subject(playground: &Playground, subject: &Subject) -> Vec<MenuEntry> {
    let (producers, consumers) = playground.clients();
    let is_load = |action: &Action| matches!(action, Action::StartLoad(_) | Action::StopLoad);
    let parts: Vec<Vec<Choice>> = match subject {
        Subject::Partition(_) | Subject::Rows => return of_table(playground, subject),
        Subject::Group(_) => vec![choices(playground, &MenuId::Consumers).collect()],
        Subject::Process(name) => {
            let own = choices(playground, &MenuId::Process(name.clone()));
            let (sends, others): (Vec<Choice>, Vec<Choice>) = own.partition(|choice| {
                matches!(choice.message, Message::Act(Action::Send { .. }) | Message::AskKey(_))
            });
            match () {
                () if producers.contains(name) => {
                    vec![
                        settings(playground, &[Setting::Acks]),
                        sends,
                        actions(playground, &MenuId::Producers, is_load),
                        others,
                    ]
                }
                () if consumers.contains(name) => {
                    vec![others, settings(playground, &CONSUMER_SETTINGS)]
                }
                () if playground.is_load(name) => {
                    vec![actions(playground, &MenuId::Producers, is_load), others]
                }
                () => vec![others],
            }
        }
        Subject::Link([first, second]) => {
            let cut = |process: &String, peer: &String| Action::Cut {
                process: process.clone(),
                peers: vec![peer.clone()],
            };
            let cut = playground
                .choice(cut(first, second))
                .or_else(|| playground.choice(cut(second, first)));
            let heals = [first, second]
                .into_iter()
                .filter_map(|end| playground.choice(Action::Heal(end.clone())));
            vec![cut.into_iter().chain(heals).collect()]
        }
        // A shortened key is not the key that was sent.
        Subject::Record { key, .. } if key.is_empty() || key.contains('…') => Vec::new(),
        Subject::Record { key, .. } => {
            let key = tribunal_screen::flow::key_of_label(key).to_owned();
            let send = |producer: &String| {
                playground.choice(Action::Send { producer: producer.clone(), key: key.clone() })
            };
            let delete = |producer: &String| {
                playground
                    .choice(Action::SendTombstone { producer: producer.clone(), key: key.clone() })
            };
            vec![
                producers
                    .iter()
                    .find_map(send)
                    .into_iter()
                    .chain(producers.iter().find_map(delete))
                    .collect(),
            ]
        }
        Subject::Control(Control::Topic) => vec![
            choices(playground, &MenuId::Topic).collect(),
            settings(playground, &TOPIC_SETTINGS),
            actions(playground, &MenuId::Brokers, |action| *action == Action::Spread),
        ],
        Subject::Control(_) | Subject::Act(_) => Vec::new(),
    };
    parts.into_iter().flatten().map(MenuEntry::from).collect()
}

pub(super) fn entries(
    playground: &Playground,
    id: &MenuId,
    current: Arrangement,
) -> Vec<MenuEntry> {
    let mut entries: Vec<MenuEntry> = choices(playground, id)
        .filter(|it| it.message != Message::Replicas)
        .map(MenuEntry::from)
        .collect();
    if *id == MenuId::More {
        let additions =
            actions(playground, &MenuId::Producers, |action| *action == Action::AddProducer);
        entries.extend(
            additions
                .into_iter()
                .chain(actions(playground, &MenuId::Consumers, |_| true))
                .map(MenuEntry::from),
        );
        let speeds = [("Play faster", Message::Faster), ("Play slower", Message::Slower)];
        entries.extend(
            speeds.map(|(label, message)| MenuEntry::new(label, MenuAction::Message(message))),
        );
        if shown_table(playground).is_some() {
            entries
                .push(MenuEntry::new("Show the stage", MenuAction::Message(Message::Table(false))));
            return entries;
        }
        entries.push(MenuEntry::new(
            "Show the whole cluster",
            MenuAction::Message(Message::Table(true)),
        ));
        let arrangements = [
            ("Arrange automatically", Arrangement::Automatic),
            ("Arrange by broker", Arrangement::Brokers),
            ("Arrange by topic", Arrangement::Topics),
            ("Show the controller quorum", Arrangement::Quorum),
        ];
        entries.extend(arrangements.map(|(label, it)| MenuEntry {
            is_current: it == current,
            ..MenuEntry::new(label, MenuAction::Arrange(it))
        }));
    }
    entries
}
