//! Test inputs and output formatting for the round-robin assignor exercise.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use kafka::{AssignorMember, Assignment, Subscription};

use super::Words;

#[derive(Clone)]
pub struct Question {
    members: Vec<AssignorMember>,
    topics: BTreeMap<String, u32>,
}

pub type Reply = Assignment;

pub fn read(words: &mut Words) -> Question {
    let topics = words.list(|words| (words.text(), words.number() as u32)).into_iter().collect();
    let member = |words: &mut Words| AssignorMember {
        member: Arc::new(words.text()),
        instance: words.maybe_text().map(|name| Arc::new(String::from_utf8_lossy(&name).into_owned())),
        subscription: Subscription { topics: words.list(Words::text) },
    };
    Question { topics, members: words.list(member) }
}

pub fn yours(asked: &Question) -> Reply {
    kafka::answer::assign(&asked.members, &asked.topics)
}

pub fn kafkas(asked: &Question) -> Reply {
    kafka::assign(&asked.members, &asked.topics)
}

/// Encodes an assignment as each member's ID, followed by its partition count and its partitions.
pub fn written(reply: &Reply) -> String {
    let hex = |text: &str| text.bytes().map(|byte| format!("{byte:02x}")).collect::<String>();
    let members = reply.iter().map(|(member, partitions)| {
        let partitions = partitions.iter().map(|partition| format!(" x{} {}", hex(&partition.topic), partition.partition.0));
        format!("x{} {}{}", hex(member), partitions.len(), partitions.collect::<String>())
    });
    members.collect::<Vec<_>>().join(" ")
}

pub fn shown(reply: &Reply) -> String {
    let members = reply.iter().map(|(member, partitions)| {
        let names: Vec<_> = partitions.iter().map(|partition| format!("{}-{}", partition.topic, partition.partition.0)).collect();
        format!("{member}: {}", if names.is_empty() { "no partitions".to_owned() } else { names.join(" ") })
    });
    members.collect::<Vec<_>>().join("; ")
}

/// Generates groups with up to three members and up to two topics. The first member may be a static member.
pub fn situations(seed: u64) -> Vec<Question> {
    let most = (seed % 3) as u32 + 3;
    let mut all = Vec::new();
    for count in 1..=3_u32 {
        for (beds, wards) in (0..=most).map(|beds| (beds, 0)).chain([(1, 1), (2, 1), (3, 2), (most, 3)]) {
            let topics: BTreeMap<_, _> =
                [("beds", beds), ("wards", wards)].into_iter().filter(|(_, size)| *size > 0).map(|(name, size)| (name.to_owned(), size)).collect();
            // Each member subscribes to the first topic, the second topic or both.
            for chosen in 0..3_usize.pow(count) {
                for instance in [None, Some(Arc::new("z".to_owned()))] {
                    let member = |place: u32| AssignorMember {
                        member: Arc::new(format!("c{}", count - place)),
                        instance: instance.clone().filter(|_| place == 0),
                        subscription: Subscription {
                            topics: [vec!["beds", "wards"], vec!["beds"], vec!["wards"]][chosen / 3_usize.pow(place) % 3]
                                .iter()
                                .map(ToString::to_string)
                                .collect(),
                        },
                    };
                    all.push(Question { members: (0..count).map(member).collect(), topics: topics.clone() });
                }
            }
        }
    }
    all
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let topics: Vec<_> = self.topics.iter().map(|(topic, size)| format!("{topic} has {size}")).collect();
        write!(f, "Partitions: {}. ", if topics.is_empty() { "none".to_owned() } else { topics.join(", ") })?;
        for (place, member) in self.members.iter().enumerate() {
            let sign = if place > 0 { "; " } else { "" };
            let instance = member.instance.as_ref().map_or(String::new(), |name| format!(" (static member {name})"));
            write!(f, "{sign}{}{instance} subscribes to {}", member.member, member.subscription.topics.join(" and "))?;
        }
        Ok(())
    }
}
