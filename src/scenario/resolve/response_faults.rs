//! Parses the `response` key of `[[faults]]`, such as `OffsetCommit=drop,from=3`.
//! `tribunal test --response-fault` accepts the same syntax.

use crate::model::response_fault_model::{ResponseFault, ResponseFaultEffect};
use crate::problem::{Checked, Text};
use crate::resolve::scope::NamesInScope;
use crate::resolve::units;
use tribunal_model::config::nearest;
use tribunal_model::error::ErrorCode;

/// Returns the name and API key of each API that supports response faults. The list contains every
/// API that external clients can call except ApiVersions, which clients need in order to connect.
#[doc(hidden)]
pub fn response_fault_apis() -> impl Iterator<Item = (&'static str, u8)> + Clone {
    RESPONSE_FAULT_APIS.into_iter().chain(MORE_APIS)
}

const MORE_APIS: [(&str, u8); 8] = [
    ("AlterClientQuotas", 49),
    ("ShareGroupHeartbeat", 76),
    ("ShareGroupDescribe", 77),
    ("ShareFetch", 78),
    ("ShareAcknowledge", 79),
    ("DescribeShareGroupOffsets", 90),
    ("AlterShareGroupOffsets", 91),
    ("DeleteShareGroupOffsets", 92),
];
const SHARE_WITH_TOPICS: &[&str] = &["ShareFetch", "ShareAcknowledge"];
const SHARE_WITH_GROUP: &[&str] = &["ShareGroupHeartbeat", "ShareFetch", "ShareAcknowledge"];

/// The first part of [`response_fault_apis`]. The length of this array is part of the public API.
#[doc(hidden)]
pub const RESPONSE_FAULT_APIS: [(&str, u8); 52] = [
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

/// The APIs whose responses are built directly from a broker's state. Requests to these APIs are
/// not simulated, so a fault cannot reject them.
const NEVER_REJECTED: [&str; 8] = [
    "DescribeAcls",
    "CreateAcls",
    "DeleteAcls",
    "AlterReplicaLogDirs",
    "DescribeLogDirs",
    "ListPartitionReassignments",
    "DescribeCluster",
    "ListConfigResources",
];

/// The APIs whose requests contain partitions (see
/// [`Request::refers_to_partition`](tribunal_model::protocol::Request::refers_to_partition)).
#[doc(hidden)]
pub const WITH_TOPICS: [&str; 8] = [
    "Produce",
    "Fetch",
    "ListOffsets",
    "OffsetForLeaderEpoch",
    "OffsetCommit",
    "OffsetFetch",
    "AddPartitionsToTxn",
    "TxnOffsetCommit",
];

/// The APIs whose requests contain a group ID (see
/// [`Request::group`](tribunal_model::protocol::Request::group)).
#[doc(hidden)]
pub const WITH_GROUP: [&str; 9] = [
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

/// An error message and a suggested fix.
struct SyntaxError(String, String);

impl ResponseFault {
    /// Parses the syntax of `--response-fault`, without checking that the named clients, topics and
    /// groups exist. Returns an error message with a suggestion if the text is invalid.
    pub fn read(text: &str) -> Result<Self, String> {
        Self::parse(text).map_err(|SyntaxError(message, help)| format!("{message}: {help}"))
    }

    fn parse(text: &str) -> Result<Self, SyntaxError> {
        let mut parts = text.split(',').map(str::trim);
        let first = parts.next().and_then(|part| part.split_once('='));
        let Some((api, effect)) = first else {
            let help = "expected API=drop, API=2s or API=ERROR, such as OffsetCommit=drop";
            return Err(SyntaxError(format!("invalid response fault `{text}`"), help.to_owned()));
        };
        let (api, number) = parse_api(api)?;
        let effect = parse_effect(api, effect)?;
        let mut spec = Self {
            api: number,
            harm: effect,
            clients: Vec::new(),
            topic: None,
            group: None,
            from: 1,
            times: Some(1),
        };
        for part in parts {
            let count = |value: &str| {
                let count = value.parse().ok().filter(|count| *count > 0);
                count.ok_or_else(|| {
                    SyntaxError(
                        format!("`{part}` requires a positive integer"),
                        "use a value such as from=2 or times=3".to_owned(),
                    )
                })
            };
            match part.split_once('=') {
                Some(("times", "always")) => spec.times = None,
                Some(("times", value)) => spec.times = Some(count(value)?),
                Some(("from", value)) => spec.from = count(value)?,
                Some(("client", value)) if !value.is_empty() => {
                    spec.clients = vec![value.to_owned()];
                }
                Some(("topic", value)) if !value.is_empty() => {
                    spec.topic = Some(validate_filter(
                        api,
                        "topic",
                        value,
                        &[&WITH_TOPICS, SHARE_WITH_TOPICS].concat(),
                    )?);
                }
                Some(("group", value)) if !value.is_empty() => {
                    spec.group = Some(validate_filter(
                        api,
                        "group",
                        value,
                        &[&WITH_GROUP, SHARE_WITH_GROUP].concat(),
                    )?);
                }
                _ => {
                    let help = "expected from=2 (start at the second request), times=3, \
                                times=always, client=ID, topic=orders, topic=orders-0 or group=ID";
                    return Err(SyntaxError(
                        format!("invalid response fault option `{part}`"),
                        help.to_owned(),
                    ));
                }
            }
        }
        Ok(spec)
    }

    /// Returns the value of the `client=` option in the text of a response fault.
    #[must_use]
    pub fn client_filter(text: &str) -> Option<&str> {
        text.split(',')
            .find_map(|part| part.trim().strip_prefix("client="))
            .filter(|client| !client.is_empty())
    }
}

fn parse_api(text: &str) -> Result<(&'static str, u8), SyntaxError> {
    let names = || response_fault_apis().map(|(name, _)| name);
    let found = response_fault_apis().find(|(name, _)| name.eq_ignore_ascii_case(text));
    found.ok_or_else(|| {
        let help = nearest(text, names()).map(|suggestion| format!("did you mean `{suggestion}`?"));
        let help = help.unwrap_or_else(|| {
            format!("the supported APIs are {}", names().collect::<Vec<_>>().join(", "))
        });
        SyntaxError(format!("unknown API `{text}`"), help)
    })
}

fn parse_effect(api: &str, text: &str) -> Result<ResponseFaultEffect, SyntaxError> {
    if text == "drop" {
        return Ok(ResponseFaultEffect::Drop);
    }
    if text.starts_with(|first: char| first.is_ascii_digit()) {
        return tribunal_model::units::time(text)
            .map(ResponseFaultEffect::Hold)
            .map_err(|reason| SyntaxError(reason, format!("use a delay such as {api}=2s")));
    }
    let Some(code) = ErrorCode::ALL.iter().find(|code| code.name().eq_ignore_ascii_case(text))
    else {
        let help = nearest(text, ErrorCode::ALL.iter().map(|code| code.name()).chain(["drop"]));
        let help = help.map(|suggestion| format!("did you mean `{api}={suggestion}`?"));
        let message = format!("`{text}` is not `drop`, a time such as 2s or a Kafka error code");
        return Err(SyntaxError(
            message,
            help.unwrap_or_else(|| {
                format!("use {api}=drop, or an error code such as NOT_LEADER_OR_FOLLOWER")
            }),
        ));
    };
    if NEVER_REJECTED.contains(&api) {
        return Err(SyntaxError(
            format!("a response fault cannot reject {api} requests"),
            format!("use {api}=drop or {api}=2s"),
        ));
    }
    Ok(ResponseFaultEffect::Refuse(*code))
}

/// Validates a `topic=` or `group=` filter. If the API's requests do not contain that field, the
/// fault could never fire.
fn validate_filter(
    api: &str,
    filter: &str,
    value: &str,
    apis: &[&str],
) -> Result<String, SyntaxError> {
    if apis.contains(&api) {
        return Ok(value.to_owned());
    }
    Err(SyntaxError(
        format!("{api} requests do not contain a {filter}"),
        format!("this filter works with {}", apis.join(", ")),
    ))
}

pub(crate) fn response_fault(item: &Text<'_>, scope: &NamesInScope) -> Checked<ResponseFault> {
    let text = item.value.as_str();
    let mut spec = ResponseFault::parse(text)
        .map_err(|SyntaxError(message, help)| item.error(message).help(help))?;
    // The IDs, topics and groups of external clients are not known until the clients connect.
    if !scope.clients.allows_external() {
        if let Some(client) = spec.clients.first().cloned() {
            match scope.clients_of_table(&client) {
                Some(clients) => {
                    spec.clients = clients.iter().map(|client| scope.name_of(*client)).collect();
                }
                None if scope.clients.by_name.contains(&client) => {}
                None => {
                    return Err(item
                        .error(format!("unknown client `{client}`"))
                        .defined_in(crate::resolve::scope::CLIENT_TABLES)
                        .help(scope.suggest_process(&client)));
                }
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
    Ok(spec)
}

/// Returns the text that [`response_fault`] parses, or `None` if the syntax cannot express `fault`.
pub(crate) fn response_fault_text(fault: &ResponseFault) -> Option<String> {
    let (api, _) = response_fault_apis().find(|(_, number)| *number == fault.api)?;
    let effect = match fault.harm {
        ResponseFaultEffect::Drop => "drop".to_owned(),
        ResponseFaultEffect::Hold(delay) => units::format_time(delay),
        ResponseFaultEffect::Refuse(code) => code.name().to_owned(),
    };
    let mut text = format!("{api}={effect}");
    if fault.from != 1 {
        text += &format!(",from={}", fault.from);
    }
    match fault.times {
        Some(1) => {}
        Some(times) => text += &format!(",times={times}"),
        None => text += ",times=always",
    }
    match fault.clients.as_slice() {
        [] => {}
        [client] => text += &format!(",client={client}"),
        _ => return None,
    }
    text.extend(fault.topic.as_ref().map(|topic| format!(",topic={topic}")));
    text.extend(fault.group.as_ref().map(|group| format!(",group={group}")));
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_model::time::Duration;

    #[test]
    fn parses_effect_and_filters() {
        let spec = ResponseFault::read(
            "offsetcommit=drop,times=always,from=2,client=packer-2,topic=orders-0,group=packers",
        );
        let names = |name: &str| Some(name.to_owned());
        let expected = ResponseFault {
            api: 8,
            harm: ResponseFaultEffect::Drop,
            clients: vec!["packer-2".to_owned()],
            topic: names("orders-0"),
            group: names("packers"),
            from: 2,
            times: None,
        };
        assert_eq!(spec, Ok(expected));
        let effect = |text: &str| ResponseFault::read(text).map(|spec| (spec.harm, spec.times));
        assert_eq!(
            effect("Fetch=1ms,times=3"),
            Ok((ResponseFaultEffect::Hold(Duration::from_millis(1)), Some(3)))
        );
        assert_eq!(
            effect("EndTxn=PRODUCER_FENCED"),
            Ok((ResponseFaultEffect::Refuse(ErrorCode::ProducerFenced), Some(1)))
        );
    }

    #[test]
    fn invalid_syntax_suggests_fix() {
        for (text, part) in [
            ("drop", "OffsetCommit=drop"),
            ("Comit=drop", "unknown API `Comit`"),
            ("OfsetCommit=drop", "did you mean `OffsetCommit`?"),
            ("Produce=often", "is not `drop`, a time"),
            ("Produce=NOT_ENOUGH_REPLICA", "did you mean `Produce=NOT_ENOUGH_REPLICAS`?"),
            ("Produce=2", "has no valid time unit"),
            ("Produce=drop,times=0", "times=3"),
            ("Produce=drop,when=now", "times=always"),
            ("Produce=drop,group=packers", "do not contain a group"),
            ("CreateAcls=UNKNOWN_SERVER_ERROR", "use CreateAcls=drop"),
        ] {
            let reason = ResponseFault::read(text).expect_err(text);
            assert!(reason.contains(part), "{text}: {reason}");
        }
    }
}
