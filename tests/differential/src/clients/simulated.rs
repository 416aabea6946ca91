//! Runs a workload with the simulated clients, and writes the log that `Workload.java` would.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use tribunal_core::error::ErrorCode;
use tribunal_core::event::{ClientFact, Fact, GroupFact};
use tribunal_core::ids::Digest;
use tribunal_core::scenario::Scenario;
use tribunal_core::trial::Trial;

use super::Workload;
use super::workload::{FINAL_READ_MS, FIRST_SEND_MS, RECORDS, SEND_INTERVAL_MS};

pub fn run(workload: &Workload, seed: u64) -> Vec<String> {
    let scenario = Scenario::read(&scenario_text(workload, seed), "workload");
    let scenario = scenario.unwrap_or_else(|error| panic!("`{workload}` is invalid: {error}"));
    let outcome = Trial::new(&scenario).run(seed);
    let mut records = BTreeMap::new();
    let mut committed = BTreeMap::new();
    let mut log = Vec::new();
    for event in outcome.events().iter().take_while(|event| event.at.0 <= scenario.duration.0) {
        match &event.fact {
            Fact::Client(ClientFact::SendInvoked { record, .. }) => {
                let value = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default());
                records.insert(record.digest, value.into_owned());
            }
            Fact::Group(GroupFact::OffsetCommitted { partition, offset, .. }) => {
                committed.insert(*partition, offset.0);
            }
            Fact::Client(fact) if event.at.0 >= WARM_UP_END_US => {
                let entries = if workload.is_consumer {
                    Vec::from_iter(consumer_entry(fact, &records, workload))
                } else {
                    producer_entries(fact, &records)
                };
                let millis = event.at.0 / 1000;
                log.extend(entries.iter().map(|it| format!("{millis} {} {it}", event.process)));
            }
            _ => {}
        }
    }
    if workload.is_consumer {
        let uncommitted = RECORDS.saturating_sub(committed.values().sum());
        log.push(format!("{FINAL_READ_MS} main uncommitted {uncommitted}"));
    }
    log
}

fn producer_entries(fact: &ClientFact, records: &BTreeMap<Digest, String>) -> Vec<String> {
    let entry = |event, digest| Some(format!("{event} {}", records.get(digest)?));
    match fact {
        ClientFact::SendAcknowledged { digest, .. } => {
            Vec::from_iter(entry("acknowledged", digest))
        }
        ClientFact::PollReturned { poll } => {
            poll.records.iter().filter_map(|record| entry("stored", &record.digest)).collect()
        }
        ClientFact::SendUnknown { code, .. }
        | ClientFact::SendFailed { code, .. }
        | ClientFact::SendRefused { code, .. } => vec![format!("send-error {}", code.name())],
        ClientFact::TransactionReturned { code: Some(_), .. } => {
            vec!["transaction-error".to_owned()]
        }
        _ => Vec::new(),
    }
}

fn consumer_entry(
    fact: &ClientFact,
    records: &BTreeMap<Digest, String>,
    workload: &Workload,
) -> Option<String> {
    use ErrorCode::{
        FencedInstanceId, FencedMemberEpoch, IllegalGeneration, StaleMemberEpoch, UnknownMemberId,
        UnreleasedInstanceId,
    };
    Some(match fact {
        ClientFact::RecordProcessed { digest, .. } => format!("processed {}", records.get(digest)?),
        ClientFact::PartitionsAssigned { partitions, .. } if !partitions.is_empty() => {
            "assigned".to_owned()
        }
        ClientFact::PartitionsRevoked { .. } => "revoked".to_owned(),
        ClientFact::PartitionsLost { .. } => "lost".to_owned(),
        ClientFact::ReadFailed { code, .. }
        | ClientFact::MembershipLost {
            code: code @ (FencedInstanceId | UnreleasedInstanceId),
            ..
        } => {
            format!("poll-error {}", code.name())
        }
        // The Java client wraps these errors in two exceptions, and hides those of an auto-commit.
        ClientFact::CommitAnswered { code: Some(code), .. }
            if workload.option("commit")? != "auto" =>
        {
            let name = match code {
                FencedMemberEpoch | IllegalGeneration | StaleMemberEpoch | UnknownMemberId => {
                    "not-a-member"
                }
                _ if code.is_retriable() => "retriable",
                _ => code.name(),
            };
            format!("commit-error {name}")
        }
        _ => return None,
    })
}

/// `tribunal test` creates the offsets topic before the application starts. This member does the
/// same for the simulated clients, whose heartbeats would otherwise be 140 ms later than Java's.
const WARM_UP: &str =
    "[[consumers]]\nid = 'first'\ngroup = 'first'\ntopics = ['other']\nstop = '2s'\n";
const WARM_UP_END_US: u64 = 2_500_000;

fn scenario_text(workload: &Workload, seed: u64) -> String {
    let clients: &[&str] = if workload.is_consumer { &["shop", "a", "b"] } else { &["shop"] };
    let mut text =
        workload.cluster(clients) + "[[producers]]\nid = 'shop'\ntopic = 'orders'\nsend = [";
    for record in 0..RECORDS {
        let at = FIRST_SEND_MS + record * SEND_INTERVAL_MS;
        let _ =
            write!(text, "{{ at = '{at}ms', value = '{record}', partition = {} }},", record % 2);
    }
    text += "]\n";
    let mut config = String::new();
    for (key, value) in workload.settings.iter().filter(|(key, _)| !key.starts_with("app.")) {
        let _ = writeln!(config, "config.'{key}' = '{value}'");
    }
    // A Java client connects to a local proxy, which accepts even during a network partition. Its
    // attempt therefore ends with the request timeout of its first request.
    let timeout = workload.settings.get("request.timeout.ms").map_or("30000", String::as_str);
    for key in ["socket.connection.setup.timeout.ms", "socket.connection.setup.timeout.max.ms"] {
        let _ = writeln!(config, "config.'{key}' = '{timeout}'");
    }
    if workload.is_consumer {
        text += WARM_UP;
        return text
            + &member("a", workload, seed)
            + &config
            + &member("b", workload, seed)
            + &config;
    }
    if workload.settings.contains_key("transactional.id") {
        text += "transactions = { every = '10s', records = 4 }\n";
    }
    format!(
        "{text}{config}[[consumers]]\nid = 'reader'\nstart = '{FINAL_READ_MS}ms'\n\
         assign = ['orders-0', 'orders-1']\nfrom = 'beginning'\n\
         config.'isolation.level' = 'read_committed'\n"
    )
}

/// Returns the table of a group member. Member `a` starts first and stays until the end.
///
/// The proxy delays a Java client's pipelined requests by some milliseconds, which can decide
/// whether a record arrives between a commit and a revocation. The seed therefore shifts the start.
fn member(id: &str, workload: &Workload, seed: u64) -> String {
    let time = |name| workload.option(name).filter(|_| id == "b");
    let mut text = format!(
        "[[consumers]]\nid = '{id}'\ngroup = 'g'\ntopics = ['orders']\nstart = '{}ms'\n\
         processing = {{ commit = '{}', per-record = '{}ms' }}\n",
        time("join").map_or_else(|| (3_000 + 2 * seed).to_string(), str::to_owned),
        workload.option("commit").unwrap_or("auto"),
        workload.option("per-record").unwrap_or("0"),
    );
    text.extend(workload.option("instance").map(|name| format!("instance = '{name}-{id}'\n")));
    text.extend(time("close").map(|at| format!("stop = '{at}ms'\n")));
    text.extend(
        time("resubscribe")
            .map(|at| format!("do = [{{ at = '{at}ms', subscribe = ['other'] }}]\n")),
    );
    text
}
