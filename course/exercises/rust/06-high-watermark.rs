//! Test inputs and output formatting for the high watermark exercise.

use std::fmt;

use kafka::{BrokerId, BrokerSet, FollowerProgress, Offset};

use super::Words;

#[derive(Clone)]
pub struct Question {
    leader_end: Offset,
    followers: Vec<FollowerProgress>,
    counting: BrokerSet,
}

pub type Reply = Offset;

pub fn read(words: &mut Words) -> Question {
    let leader_end = Offset(words.number());
    let counting = BrokerSet(words.number());
    let follower = |words: &mut Words| FollowerProgress {
        broker: BrokerId(words.number() as u16),
        end: words.maybe_number().map(Offset),
    };
    Question { leader_end, counting, followers: words.list(follower) }
}

pub fn yours(asked: &Question) -> Reply {
    kafka::answer::lowest_end(asked.leader_end, &asked.followers, asked.counting)
}

pub fn kafkas(asked: &Question) -> Reply {
    kafka::lowest_end(asked.leader_end, &asked.followers, asked.counting)
}

pub fn written(reply: &Reply) -> String {
    reply.0.to_string()
}

pub fn shown(reply: &Reply) -> String {
    reply.0.to_string()
}

/// Generates inputs with up to three followers. Each follower is lagging, is caught up or has not fetched yet. Each
/// follower is also either in sync or out of sync.
pub fn situations(seed: u64) -> Vec<Question> {
    let low = seed % 7 + 1;
    let high = low + seed / 7 % 5 + 1;
    let ends = [Some(high), Some(low), Some(0), None];
    let mut all = Vec::new();
    for count in 0..=3_u32 {
        for chosen in 0..4_usize.pow(count) {
            for counting in 0..2_u64.pow(count) {
                let follower = |place: u32| FollowerProgress {
                    broker: BrokerId(place as u16 + 2),
                    end: ends[chosen / 4_usize.pow(place) % 4].map(Offset),
                };
                let followers = (0..count).map(follower).collect();
                all.push(Question { leader_end: Offset(high), followers, counting: BrokerSet(counting << 2) });
            }
        }
    }
    all
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "The leader's log end offset is {}", self.leader_end.0)?;
        for follower in &self.followers {
            let broker = follower.broker.0;
            match follower.end {
                Some(end) => write!(f, ", b{broker}'s is {}", end.0)?,
                None => write!(f, ", b{broker} has not fetched yet")?,
            }
        }
        let counting = self.followers.iter().filter(|follower| self.counting.contains(follower.broker));
        let names: Vec<_> = counting.map(|follower| format!("b{}", follower.broker.0)).collect();
        write!(f, "; {}", if names.is_empty() { "no follower is in sync".to_owned() } else { format!("in-sync followers: {}", names.join(" ")) })
    }
}
