//! Formats events, responses and log records for the output of group scripts.

use std::error::Error;
use std::fmt::Write as _;

use bytes::Bytes;
use tribunal::coordinator::group::consumer::ConsumerRecord;
use tribunal::coordinator::records::GroupRecord;
use tribunal::error::ErrorCode;
use tribunal::event::GroupFact;
use tribunal::ids::{Offset, TopicPartition};
use tribunal::protocol::{DescribedGroup, NamedPartition, Response};
use tribunal::record::RecordBatch;

use crate::golden::controller_print;

/// Formats a group event.
pub fn fact(fact: &GroupFact) -> String {
    match fact {
        GroupFact::CoordinatorLoading { epoch, .. } => format!("coordinator loads in {epoch}"),
        GroupFact::CoordinatorLoaded { groups, offsets, .. } => {
            format!("coordinator loaded: {groups} groups, {offsets} offsets")
        }
        GroupFact::CoordinatorUnloaded { .. } => "coordinator let go".to_owned(),
        GroupFact::GroupStateChanged { group, kind, state, epoch } => {
            format!("{group}: {kind:?} {state:?}, generation {epoch}")
        }
        GroupFact::MemberJoined { group, member } => {
            let name = member.instance.as_ref().map_or(String::new(), |name| format!(" as {name}"));
            format!("{group}: {} joins{name}, wants {}", member.member, member.topics.join(" "))
        }
        GroupFact::MemberLeft { group, member, why: reason } => {
            format!("{group}: {member} is out: {reason:?}")
        }
        GroupFact::AssignmentDecided { group, assignment } => {
            let assignments = assignment
                .members
                .iter()
                .map(|(member, assigned)| format!("{member}: {}", ids(assigned)));
            format!(
                "{group}: plan {} ({}): {}",
                assignment.epoch,
                assignment.assignor,
                assignments.collect::<Vec<_>>().join(" | ")
            )
        }
        GroupFact::MemberReconciled { group, member, epoch, owned } => {
            format!("{group}: {member} is at {epoch}: {}", ids(owned))
        }
        GroupFact::OffsetCommitted { group, partition, offset, .. } => {
            format!("{group}: {partition} committed at {offset}")
        }
        GroupFact::CommitRefused { group, code, .. } => {
            format!("{group}: commit refused: {}", code.name())
        }
        GroupFact::OffsetExpired { group, partition, offset } => {
            format!("{group}: {partition} at {offset} expired")
        }
        GroupFact::OffsetDeleted { group, partition } => format!("{group}: {partition} deleted"),
        GroupFact::MemberFenced { group, member, code } => {
            format!("{group}: {member} fenced: {}", code.name())
        }
        GroupFact::GroupProtocolChanged { group, to } => format!("{group} goes on as {to:?}"),
        GroupFact::GroupLoaded { group, kind, state, members } => {
            let assignments = members
                .members
                .iter()
                .map(|(member, assigned)| format!("{member}: {}", ids(assigned)));
            format!(
                "{group} found: {kind:?} {state:?}, generation {}: {}",
                members.epoch,
                assignments.collect::<Vec<_>>().join(" | ")
            )
        }
        other => format!("{other:?}"),
    }
}

/// Formats a response.
pub fn format_response(response: &Response) -> String {
    match response {
        Response::JoinGroup(joined) => match joined.error {
            Some(ErrorCode::MemberIdRequired) => {
                format!("MEMBER_ID_REQUIRED, as {}", joined.member)
            }
            Some(code) => code.name().to_owned(),
            None => {
                let assignor = joined.protocol.as_deref().unwrap_or("nothing");
                let members: Vec<String> =
                    joined.members.iter().map(|(member, ..)| member.to_string()).collect();
                let rest = if members.is_empty() {
                    String::new()
                } else {
                    format!(", of {}", members.join(" "))
                };
                let skips = if joined.skip_assignment { ", no plan needed" } else { "" };
                format!(
                    "{} in generation {} by {assignor}, led by {}{rest}{skips}",
                    joined.member, joined.generation, joined.leader
                )
            }
        },
        Response::SyncGroup(synced) => {
            synced.error.map_or_else(|| partitions(&synced.assignment), format_code)
        }
        Response::Heartbeat(heartbeat) => {
            heartbeat.error.map_or_else(|| "alive".to_owned(), format_code)
        }
        Response::LeaveGroup(left) => {
            let results = left
                .members
                .iter()
                .map(|(_, error)| error.map_or_else(|| "gone".to_owned(), format_code));
            left.error.map_or_else(|| results.collect::<Vec<_>>().join(", "), format_code)
        }
        Response::ConsumerGroupHeartbeat(heartbeat) => {
            let assigned = heartbeat
                .assignment
                .as_ref()
                .map_or(String::new(), |assigned| format!(": {}", ids(assigned)));
            heartbeat
                .error
                .map_or_else(|| format!("epoch {}{assigned}", heartbeat.epoch), format_code)
        }
        Response::OffsetCommit(committed) => format_results(&committed.partitions, "stored"),
        Response::TxnOffsetCommit(committed) => format_results(&committed.partitions, "pending"),
        Response::OffsetDelete(deleted) => deleted
            .error
            .map_or_else(|| format_results(&deleted.partitions, "forgotten"), format_code),
        Response::OffsetFetch(fetched) => {
            let reply = fetched.partitions.iter().map(|reply| {
                let epoch = reply.leader_epoch.map_or(String::new(), |epoch| format!("@{epoch}"));
                let offset =
                    reply.offset.map_or("none".to_owned(), |offset| format!("{offset}{epoch}"));
                let note = if reply.metadata.is_empty() {
                    String::new()
                } else {
                    format!(" “{}”", reply.metadata)
                };
                format!(
                    "{} {}{note}",
                    name(&reply.partition),
                    reply.error.map_or(offset, format_code)
                )
            });
            fetched
                .error
                .map_or_else(|| or_nothing(reply.collect::<Vec<_>>().join(", ")), format_code)
        }
        Response::DescribeGroups(reply) => format_groups(&reply.groups),
        Response::ConsumerGroupDescribe(reply) => format_groups(&reply.groups),
        Response::ListGroups(listed) => {
            let groups = listed
                .groups
                .iter()
                .map(|(group, kind, state)| format!("{group} {kind:?} {state:?}"));
            let error = listed.error.map_or(String::new(), |code| format!("{}; ", code.name()));
            format!("{error}{}", or_nothing(groups.collect::<Vec<_>>().join(", ")))
        }
        Response::DeleteGroups(deleted) => {
            let results = deleted
                .groups
                .iter()
                .map(|(_, error)| error.map_or_else(|| "deleted".to_owned(), format_code));
            results.collect::<Vec<_>>().join(", ")
        }
        other => controller_print::format_response(other),
    }
}

fn format_groups(
    groups: &[(tribunal::event::GroupId, Result<DescribedGroup, ErrorCode>)],
) -> String {
    let format_item = |group: &DescribedGroup| {
        let members = group.members.iter().map(|member| {
            let name = member.instance.as_ref().map_or(String::new(), |name| format!(" as {name}"));
            format!(
                "\n    {}{name} at {}: {}",
                member.member,
                member.epoch,
                partitions(&member.assignment)
            )
        });
        let assignor = if group.assignor.is_empty() {
            String::new()
        } else {
            format!(" by {}", group.assignor)
        };
        format!(
            "{:?} {:?}, generation {}{assignor}{}",
            group.kind,
            group.state,
            group.epoch,
            members.collect::<String>()
        )
    };
    groups
        .iter()
        .map(|(_, reply)| reply.as_ref().map_or_else(|code| format_code(*code), format_item))
        .collect::<Vec<_>>()
        .join(", ")
}

/// Formats the records at or after `from`, one per line, and returns the text and the next offset.
pub fn records(
    batches: Vec<Bytes>,
    from: Offset,
    has_details: bool,
) -> Result<(String, Offset), Box<dyn Error>> {
    let (mut lines, mut end) = (String::new(), from);
    for bytes in batches {
        for record in RecordBatch::decode(bytes)?.records {
            if record.offset < from {
                continue;
            }
            end = record.offset.next();
            let key = record.key.ok_or("each has a key")?;
            let decoded = GroupRecord::decode(&key, record.value.as_ref())?;
            writeln!(
                lines,
                "  {}: {}: {}",
                record.offset,
                decoded.group(),
                format_record(&decoded)
            )?;
            if has_details && let GroupRecord::Classic(_, Some(group)) = &decoded {
                for member in &group.members {
                    let protocols: Vec<_> =
                        member.protocols.iter().map(|(name, _)| name.as_str()).collect();
                    writeln!(
                        lines,
                        "    {}: session timeout {}, rebalance timeout {}, supports {}",
                        member.member,
                        member.session_timeout,
                        member.rebalance_timeout,
                        protocols.join(" ")
                    )?;
                }
            }
        }
    }
    Ok((lines, end))
}

fn format_record(record: &GroupRecord) -> String {
    match record {
        GroupRecord::Offset(_, partition, None) => format!("{} has no offset", name(partition)),
        GroupRecord::Offset(_, partition, Some(stored)) => {
            format!("{} next is {}", name(partition), stored.offset)
        }
        GroupRecord::Share(..) => unreachable!("these scripts have no share groups"),
        GroupRecord::Classic(_, None) => "no classic group".to_owned(),
        GroupRecord::Classic(_, Some(group)) => {
            let members = group
                .members
                .iter()
                .map(|member| format!("{} has {}", member.member, partitions(&member.assignment)));
            let members = or_nothing(members.collect::<Vec<_>>().join(" | "));
            format!(
                "classic, generation {}, {}: {members}",
                group.generation,
                group.protocol.as_deref().unwrap_or("no assignor")
            )
        }
        GroupRecord::Consumer(_, record) => match record {
            ConsumerRecord::Group(epoch) => {
                epoch.map_or("no epoch".to_owned(), |group| format!("epoch {}", group.epoch))
            }
            ConsumerRecord::TargetEpoch(epoch) => {
                epoch.map_or("no plan".to_owned(), |epoch| format!("plan {epoch}"))
            }
            ConsumerRecord::Member(member, subscriptions) => match subscriptions {
                None => format!("{member} is no member"),
                Some(subscriptions) => format!("{member} wants {}", subscriptions.topics.join(" ")),
            },
            ConsumerRecord::Target(member, target) => match target {
                None => format!("{member} is to have no plan"),
                Some(target) => format!("{member} is to have {}", ids(target)),
            },
            ConsumerRecord::Current(member, current) => match current {
                None => format!("{member} has no state"),
                Some(current) => format!(
                    "{member} at {} {:?} has {}",
                    current.epoch,
                    current.state,
                    ids(&current.assigned)
                ),
            },
        },
    }
}

fn format_results(reply: &[(NamedPartition, Option<ErrorCode>)], success_text: &str) -> String {
    let format_item = |(partition, error): &(NamedPartition, Option<ErrorCode>)| {
        format!(
            "{} {}",
            name(partition),
            error.map_or_else(|| success_text.to_owned(), format_code)
        )
    };
    reply.iter().map(format_item).collect::<Vec<_>>().join(", ")
}

fn format_code(code: ErrorCode) -> String {
    code.name().to_owned()
}

fn name(partition: &NamedPartition) -> String {
    format!("{}-{}", partition.topic, partition.partition.0)
}

fn partitions(assigned: &[NamedPartition]) -> String {
    or_nothing(assigned.iter().map(name).collect::<Vec<_>>().join(" "))
}

fn ids(assigned: &[TopicPartition]) -> String {
    or_nothing(assigned.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
}

fn or_nothing(text: String) -> String {
    if text.is_empty() { "nothing".to_owned() } else { text }
}
