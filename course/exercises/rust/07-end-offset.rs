//! Test inputs and output formatting for the leader epoch end offset exercise.

use std::fmt;

use kafka::{EpochEntry, LeaderEpoch, Offset};

use super::Words;

#[derive(Clone)]
pub struct Question {
    epochs: Vec<EpochEntry>,
    epoch: LeaderEpoch,
    log_end: Offset,
}

pub type Reply = Option<(LeaderEpoch, Offset)>;

pub fn read(words: &mut Words) -> Question {
    let (epoch, log_end) = (LeaderEpoch(words.number() as u32), Offset(words.number()));
    let entry = |words: &mut Words| EpochEntry { epoch: LeaderEpoch(words.number() as u32), start: Offset(words.number()) };
    Question { epoch, log_end, epochs: words.list(entry) }
}

pub fn yours(asked: &Question) -> Reply {
    kafka::answer::end_offset_for(&asked.epochs, asked.epoch, asked.log_end)
}

pub fn kafkas(asked: &Question) -> Reply {
    kafka::end_offset_for(&asked.epochs, asked.epoch, asked.log_end)
}

pub fn written(reply: &Reply) -> String {
    reply.map_or_else(|| "-".to_owned(), |(epoch, end)| format!("{} {}", epoch.0, end.0))
}

pub fn shown(reply: &Reply) -> String {
    reply.map_or_else(|| "None".to_owned(), |(epoch, end)| format!("epoch {} ends at offset {}", epoch.0, end.0))
}

/// Generates logs with up to three epochs, with and without gaps between the epochs. Each log is paired with every epoch that a
/// follower could request.
pub fn situations(seed: u64) -> Vec<Question> {
    let first = (seed % 3) as u32 + 1;
    let length = seed / 3 % 4 + 2;
    let mut all = Vec::new();
    for count in 0..=3_u32 {
        for gaps in 0..2_u32.pow(count) {
            let mut epoch = first;
            let epochs: Vec<_> = (0..count)
                .map(|place| {
                    let entry = EpochEntry { epoch: LeaderEpoch(epoch), start: Offset(u64::from(place) * length + seed % 2) };
                    epoch += 1 + (gaps >> place & 1);
                    entry
                })
                .collect();
            let log_end = Offset(u64::from(count) * length + seed % 2);
            all.extend((0..=epoch).map(|epoch| Question { epochs: epochs.clone(), epoch: LeaderEpoch(epoch), log_end }));
        }
    }
    all
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let epochs: Vec<_> = self.epochs.iter().map(|entry| format!("epoch {} starting at offset {}", entry.epoch.0, entry.start.0)).collect();
        let epochs = if epochs.is_empty() { "no epochs".to_owned() } else { epochs.join(", ") };
        write!(f, "The log has {epochs}, and it ends at offset {}. The requested epoch is {}", self.log_end.0, self.epoch.0)
    }
}
