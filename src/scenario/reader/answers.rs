//! Reads `answer` of `[[faults]]`, such as `OffsetCommit=drop,from=3`. `tribunal test --answer` takes the same text.

use crate::config::nearest;
use crate::error::ErrorCode;
use crate::scenario::error::Read;
use crate::scenario::format::document::KeyItem;
use crate::scenario::parts::answer_model::{AnswerHarm, AnswerSpec};
use crate::scenario::parts::fault_model::FaultAction;
use crate::scenario::reader::amount;
use crate::scenario::reader::scope::NamesInScope;

/// For the schema and for messages.
pub(in crate::scenario) const FORM: &str = "Harms the answers of brokers to clients: \"OffsetCommit=drop\" carries the request out and closes the connection, \
    \"Produce=2s\" holds the answer back, \"Produce=NOT_ENOUGH_REPLICAS\" refuses the request. Then, with commas: from=2 for the second \
    call on, times=3 or times=always (default: once), client=ID, topic=orders or orders-0, group=ID.";

/// The APIs whose answers can be harmed, as Kafka writes and numbers them: all that clients outside may call, except for ApiVersions,
/// without which they cannot begin.
pub const ANSWERED_APIS: [(&str, u8); 52] = [
    ("Produce", 0),
    ("Fetch", 1),
    ("ListOffsets", 2),
    ("Metadata", 3),
    ("OffsetCommit", 8),
    ("OffsetFetch", 9),
    ("FindCoordinator", 10),
    ("JoinGroup", 11),
    ("Heartbeat", 12),
    ("LeaveGroup", 13),
    ("SyncGroup", 14),
    ("DescribeGroups", 15),
    ("ListGroups", 16),
    ("CreateTopics", 19),
    ("DeleteTopics", 20),
    ("DeleteRecords", 21),
    ("InitProducerId", 22),
    ("OffsetForLeaderEpoch", 23),
    ("AddPartitionsToTxn", 24),
    ("AddOffsetsToTxn", 25),
    ("EndTxn", 26),
    ("WriteTxnMarkers", 27),
    ("TxnOffsetCommit", 28),
    ("DescribeAcls", 29),
    ("CreateAcls", 30),
    ("DeleteAcls", 31),
    ("DescribeConfigs", 32),
    ("AlterConfigs", 33),
    ("AlterReplicaLogDirs", 34),
    ("DescribeLogDirs", 35),
    ("CreatePartitions", 37),
    ("DeleteGroups", 42),
    ("ElectLeaders", 43),
    ("IncrementalAlterConfigs", 44),
    ("AlterPartitionReassignments", 45),
    ("ListPartitionReassignments", 46),
    ("OffsetDelete", 47),
    ("DescribeClientQuotas", 48),
    ("DescribeUserScramCredentials", 50),
    ("AlterUserScramCredentials", 51),
    ("DescribeQuorum", 55),
    ("UpdateFeatures", 57),
    ("DescribeCluster", 60),
    ("DescribeProducers", 61),
    ("DescribeTransactions", 65),
    ("ListTransactions", 66),
    ("ConsumerGroupHeartbeat", 68),
    ("ConsumerGroupDescribe", 69),
    ("ListConfigResources", 74),
    ("DescribeTopicPartitions", 75),
    ("AddRaftVoter", 80),
    ("RemoveRaftVoter", 81),
];

/// The APIs that are answered from what a broker knows, without a message that could be refused.
const NEVER_REFUSED: [&str; 8] = [
    "DescribeAcls",
    "CreateAcls",
    "DeleteAcls",
    "AlterReplicaLogDirs",
    "DescribeLogDirs",
    "ListPartitionReassignments",
    "DescribeCluster",
    "ListConfigResources",
];

/// The APIs whose requests name partitions, see [`Request::names_partition`](crate::protocol::Request::names_partition).
const WITH_TOPICS: [&str; 8] = [
    "Produce",
    "Fetch",
    "ListOffsets",
    "OffsetForLeaderEpoch",
    "OffsetCommit",
    "OffsetFetch",
    "AddPartitionsToTxn",
    "TxnOffsetCommit",
];

/// The APIs whose requests name a group, see [`Request::group`](crate::protocol::Request::group).
const WITH_GROUP: [&str; 9] = [
    "JoinGroup",
    "SyncGroup",
    "Heartbeat",
    "LeaveGroup",
    "ConsumerGroupHeartbeat",
    "OffsetCommit",
    "OffsetFetch",
    "AddOffsetsToTxn",
    "TxnOffsetCommit",
];

/// What is wrong with a text, and what to write.
struct Wrong(String, String);

impl AnswerSpec {
    /// Reads the form of `--answer`. Whether its names exist is not checked. Errors: what is wrong, and what to write.
    pub fn read(text: &str) -> Result<Self, String> {
        Self::parse(text).map_err(|Wrong(what, help)| format!("{what}: {help}"))
    }

    fn parse(text: &str) -> Result<Self, Wrong> {
        let mut parts = text.split(',').map(str::trim);
        let first = parts.next().and_then(|part| part.split_once('='));
        let Some((api, harm)) = first else {
            let help = "it is API=drop, API=2s or API=ERROR, as in OffsetCommit=drop";
            return Err(Wrong(format!("`{text}` does not say what happens to which answer"), help.to_owned()));
        };
        let (api, number) = api_named(api)?;
        let harm = harm_named(api, harm)?;
        let mut spec = Self { api: number, harm, clients: Vec::new(), topic: None, group: None, from: 1, times: Some(1) };
        for part in parts {
            let count = |value: &str| {
                let count = value.parse().ok().filter(|count| *count > 0);
                count.ok_or_else(|| Wrong(format!("`{part}` has no number from 1 on"), "write from=2, or times=3".to_owned()))
            };
            match part.split_once('=') {
                Some(("times", "always")) => spec.times = None,
                Some(("times", value)) => spec.times = Some(count(value)?),
                Some(("from", value)) => spec.from = count(value)?,
                Some(("client", value)) if !value.is_empty() => spec.clients = vec![value.to_owned()],
                Some(("topic", value)) if !value.is_empty() => spec.topic = Some(named_by(api, "topic", value, &WITH_TOPICS)?),
                Some(("group", value)) if !value.is_empty() => spec.group = Some(named_by(api, "group", value, &WITH_GROUP)?),
                _ => {
                    let help = "expected from=2 (the second call), times=3, times=always, client=ID, topic=orders, topic=orders-0 or \
                        group=ID";
                    return Err(Wrong(format!("`{part}` says nothing about an answer"), help.to_owned()));
                }
            }
        }
        Ok(spec)
    }

    /// The client that such a text names.
    #[must_use]
    pub fn client_in(text: &str) -> Option<&str> {
        text.split(',').find_map(|part| part.trim().strip_prefix("client=")).filter(|client| !client.is_empty())
    }
}

fn api_named(text: &str) -> Result<(&'static str, u8), Wrong> {
    let names = || ANSWERED_APIS.iter().map(|(name, _)| *name);
    let found = ANSWERED_APIS.iter().find(|(name, _)| name.eq_ignore_ascii_case(text)).copied();
    found.ok_or_else(|| {
        let help = nearest(text, names()).map(|near| format!("did you mean `{near}`?"));
        let help = help.unwrap_or_else(|| format!("there are {}", names().collect::<Vec<_>>().join(", ")));
        Wrong(format!("there is no API `{text}`"), help)
    })
}

fn harm_named(api: &str, text: &str) -> Result<AnswerHarm, Wrong> {
    if text == "drop" {
        return Ok(AnswerHarm::Drop);
    }
    if text.starts_with(|first: char| first.is_ascii_digit()) {
        return amount::time(text).map(AnswerHarm::Hold).map_err(|why| Wrong(why, format!("write {api}=2s")));
    }
    let Some(code) = ErrorCode::ALL.iter().find(|code| code.name().eq_ignore_ascii_case(text)) else {
        let help = nearest(text, ErrorCode::ALL.iter().map(|code| code.name()).chain(["drop"]));
        let help = help.map(|near| format!("did you mean `{api}={near}`?"));
        let what = format!("`{text}` is neither `drop` nor a time like 2s nor an error of Kafka");
        return Err(Wrong(what, help.unwrap_or_else(|| format!("write {api}=drop, or an error like NOT_LEADER_OR_FOLLOWER"))));
    };
    if NEVER_REFUSED.contains(&api) {
        return Err(Wrong(format!("{api} cannot be refused"), format!("write {api}=drop or {api}=2s")));
    }
    Ok(AnswerHarm::Refuse(*code))
}

/// What a request must name. With other APIs the fault would never happen.
fn named_by(api: &str, what: &str, value: &str, apis: &[&str]) -> Result<String, Wrong> {
    if apis.contains(&api) {
        return Ok(value.to_owned());
    }
    Err(Wrong(format!("the requests of {api} name no {what}"), format!("those of {} do", apis.join(", "))))
}

pub(in crate::scenario) fn answer(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<(FaultAction, String)> {
    let text = item.text()?;
    let mut spec = AnswerSpec::parse(text).map_err(|Wrong(what, help)| item.bad(what).help(help))?;
    // Applications have names, topics and groups that no scenario knows before they connect.
    if !scope.clients.are_outside() {
        if let Some(client) = spec.clients.first().cloned() {
            match scope.clients_of_table(&client) {
                Some(clients) => spec.clients = clients.iter().map(|client| scope.name_of(*client)).collect(),
                None if scope.clients.all.iter().any(|(name, _)| *name == client) => {}
                None => return Err(item.bad(format!("there is no client `{client}`")).help(scope.known_processes(&client))),
            }
        }
        if let Some(topic) = &spec.topic
            && scope.topic_in(item, topic).is_err()
        {
            scope.partition_in(item, topic)?;
        }
        if let Some(group) = &spec.group {
            scope.group_in(item, group)?;
        }
    }
    Ok((FaultAction::Answer(spec), format!("answer {text}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Duration;

    #[test]
    fn a_text_says_what_happens_to_which_answers() {
        let spec = AnswerSpec::read("offsetcommit=drop,times=always,from=2,client=packer-2,topic=orders-0,group=packers");
        let names = |name: &str| Some(name.to_owned());
        let expected = AnswerSpec {
            api: 8,
            harm: AnswerHarm::Drop,
            clients: vec!["packer-2".to_owned()],
            topic: names("orders-0"),
            group: names("packers"),
            from: 2,
            times: None,
        };
        assert_eq!(spec, Ok(expected));
        let harm = |text: &str| AnswerSpec::read(text).map(|spec| (spec.harm, spec.times));
        assert_eq!(harm("Fetch=1ms,times=3"), Ok((AnswerHarm::Hold(Duration::from_millis(1)), Some(3))));
        assert_eq!(harm("EndTxn=PRODUCER_FENCED"), Ok((AnswerHarm::Refuse(ErrorCode::ProducerFenced), Some(1))));
    }

    #[test]
    fn a_wrong_text_is_told_what_to_write() {
        for (text, part) in [
            ("drop", "OffsetCommit=drop"),
            ("Comit=drop", "there is no API `Comit`"),
            ("OfsetCommit=drop", "did you mean `OffsetCommit`?"),
            ("Produce=often", "neither `drop` nor a time"),
            ("Produce=NOT_ENOUGH_REPLICA", "did you mean `Produce=NOT_ENOUGH_REPLICAS`?"),
            ("Produce=2", "has no unit of time"),
            ("Produce=drop,times=0", "times=3"),
            ("Produce=drop,when=now", "times=always"),
            ("Produce=drop,group=packers", "name no group"),
            ("CreateAcls=UNKNOWN_SERVER_ERROR", "write CreateAcls=drop"),
        ] {
            let why = AnswerSpec::read(text).expect_err(text);
            assert!(why.contains(part), "{text}: {why}");
        }
    }
}
