//! `groups` and `kafka-consumer-groups.sh`: lists, describes and deletes consumer groups. The
//! `group_offsets` module resets and deletes committed offsets.
//!
//! Kafka differs: Kafka's tool can reset or delete the offsets of several groups in one call, but
//! the shell accepts only one group per command.

use tribunal_core::error::ErrorCode;
use tribunal_core::event::keys::one_line;
use tribunal_core::event::{GroupKind, GroupState, MemberId};
use tribunal_core::ids::{Offset, PartitionIndex};
use tribunal_core::internal::AdminCall;
use tribunal_core::live::Live;
use tribunal_core::protocol::{DescribedGroup, DescribedMember, NamedPartition, Response};
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::admin::{self, TopicBounds};
use super::commands::{LineAction, note_unused, reject_misplaced, tool_action, usage_error};
use super::error::CommandError;
use super::group_offsets::{self, Reset, TopicPartitions};
use super::options::{AllowedOptions, Options, split_list};

pub(super) const OPTIONS: AllowedOptions =
    AllowedOptions { flags: "members", optional: "state", ..AllowedOptions::NONE };

pub(super) fn read(options: &mut Options) -> Result<LineAction, CommandError> {
    match options.words()[..] {
        ["list"] => {
            options.accept_only("groups list", &["state"])?;
            let filter = ListOptions { states: value_list(options, "state"), types: None };
            LineAction::run(move |cluster| list(&mut cluster.live, &filter))
        }
        ["describe", group] => {
            let view = match (options.has("members"), options.get("state")) {
                (true, Some(_)) => {
                    return Err(CommandError::invalid(
                        "`groups describe` accepts only one of --members and --state",
                    ));
                }
                (_, Some(state)) if !state.is_empty() => {
                    return Err(CommandError::invalid(
                        "--state does not take a value with `groups describe`",
                    ));
                }
                (true, None) => GroupColumns::Members { with_assignments: true },
                (false, Some(_)) => GroupColumns::State,
                (false, None) => GroupColumns::Offsets { with_epochs: false },
            };
            let groups = GroupFilter::Names(vec![group.to_owned()]);
            LineAction::run(move |cluster| describe(&mut cluster.live, &groups, view))
        }
        ["delete", group] => {
            options.accept_only("groups delete", &[])?;
            let groups = GroupFilter::Names(vec![group.to_owned()]);
            LineAction::run(move |cluster| delete(&mut cluster.live, &groups))
        }
        _ => Err(usage_error("groups")),
    }
}

pub(super) const TOOL_OPTIONS: AllowedOptions = AllowedOptions {
    valued: "to-offset shift-by to-datetime by-duration command-config",
    repeated: "group topic",
    optional: "state type",
    flags: "\
        list describe delete reset-offsets delete-offsets members offsets verbose execute dry-run \
            to-earliest to-latest to-current all-groups all-topics",
    ignored: "timeout",
    unsupported: "export from-file validate-regex",
};

/// Maps each option to the actions that accept it. Kafka's tool rejects all other combinations of
/// option and action.
const VALID_WITH: [(&str, &[&str]); 3] = [
    ("group", &["describe", "delete", "reset-offsets", "delete-offsets"]),
    ("all-groups", &["describe", "delete", "reset-offsets"]),
    ("topic", &["reset-offsets", "delete-offsets", "delete"]),
];

/// Like [`VALID_WITH`], for the options that Kafka's tool rejects with a different message.
const AVAILABLE_WITH: [(&str, &[&str]); 5] = [
    ("members", &["describe"]),
    ("offsets", &["describe"]),
    ("state", &["describe", "list"]),
    ("type", &["list"]),
    ("verbose", &["describe"]),
];

/// Options that Kafka's tool accepts with every action but uses only with `--reset-offsets`. For
/// example, `--delete --dry-run` really deletes the group.
const RESET_OPTIONS: &str = "execute dry-run all-topics to-earliest to-latest to-current \
                             to-offset shift-by to-datetime by-duration";

pub(super) fn parse_tool(options: &mut Options) -> Result<LineAction, CommandError> {
    let action =
        tool_action(options, &["list", "describe", "delete", "reset-offsets", "delete-offsets"])?;
    if let Some((option, _)) = AVAILABLE_WITH
        .iter()
        .find(|(option, actions)| options.has(option) && !actions.contains(&action))
    {
        let error_message =
            format!("Option(s) [{option}] are unavailable given other options on the command line");
        return Err(CommandError::invalid(error_message));
    }
    reject_misplaced(options, action, &VALID_WITH)?;
    if action != "reset-offsets" {
        note_unused(options, action, RESET_OPTIONS);
    }
    options.reject_with("all-groups", &["group"])?;
    match action {
        "list" => {
            let filter = ListOptions {
                states: value_list(options, "state"),
                types: value_list(options, "type"),
            };
            LineAction::run(move |cluster| list(&mut cluster.live, &filter))
        }
        "describe" => {
            let (groups, view) =
                (GroupFilter::read(options, action)?, GroupColumns::read(options)?);
            LineAction::run(move |cluster| describe(&mut cluster.live, &groups, view))
        }
        "delete" if options.has("topic") => {
            // Older Kafka releases deleted only the offsets of the topic given with `--topic`.
            // Without this error, the command would delete the whole group.
            let error_message = "The consumer does not support topic-specific offset deletion \
                                 from a consumer group: use --delete-offsets --group GROUP \
                                 --topic TOPIC instead";
            Err(CommandError::invalid(error_message))
        }
        "delete" => {
            let groups = GroupFilter::read(options, action)?;
            LineAction::run(move |cluster| delete(&mut cluster.live, &groups))
        }
        "reset-offsets" => {
            let reset = Reset::parse_tool(options, one_group(options)?)?;
            LineAction::run(move |cluster| group_offsets::reset(&mut cluster.live, &reset))
        }
        _ => {
            let topics =
                options.all("topic").map(TopicPartitions::read).collect::<Result<Vec<_>, _>>()?;
            if topics.is_empty() || !options.has("group") {
                return Err(CommandError::invalid(
                    "Option [delete-offsets] takes the following options: [group], [topic]",
                ));
            }
            let group = one_group(options)?;
            LineAction::run(move |cluster| {
                group_offsets::delete(&mut cluster.live, &group, &topics)
            })
        }
    }
}

fn one_group(options: &Options) -> Result<String, CommandError> {
    let mut groups = options.all("group");
    match (groups.next(), groups.next()) {
        (Some(group), None) => Ok(group.to_owned()),
        _ => Err(CommandError::invalid(
            "the simulator resets or deletes offsets for exactly one --group at a time; run a \
             separate command for each group",
        )),
    }
}

/// Returns an option's value as a list. If the option has no value, the list is empty.
fn value_list(options: &Options, name: &str) -> Option<Vec<String>> {
    options.get(name).map(|list| split_list(list).into_iter().map(str::to_owned).collect())
}

/// The consumer groups that a command applies to.
enum GroupFilter {
    All,
    Names(Vec<String>),
}

impl GroupFilter {
    fn read(options: &Options, action: &str) -> Result<Self, CommandError> {
        let names: Vec<String> = options.all("group").map(str::to_owned).collect();
        match (options.has("all-groups"), names.is_empty()) {
            (true, _) => Ok(Self::All),
            (false, false) => Ok(Self::Names(names)),
            (false, true) => Err(CommandError::invalid(format!(
                "Option [{action}] takes one of these options: [all-groups], [group]"
            ))),
        }
    }

    fn find(&self, live: &mut Live) -> Result<Vec<String>, CommandError> {
        match self {
            Self::All => Ok(list_groups(live)?.into_keys().collect()),
            Self::Names(names) => Ok(names.clone()),
        }
    }
}

/// The optional columns and filters of `list`. Each field that is `Some` adds a column to the
/// output. A non-empty list also limits the output to the groups that match one of its values.
struct ListOptions {
    states: Option<Vec<String>>,
    types: Option<Vec<String>>,
}

const STATES: [&str; 7] = [
    "CompletingRebalance",
    "Assigning",
    "PreparingRebalance",
    "Stable",
    "Reconciling",
    "Empty",
    "Dead",
];
const TYPES: [&str; 2] = ["Consumer", "Classic"];

fn list(live: &mut Live, filter: &ListOptions) -> Result<String, CommandError> {
    let states = filter
        .states
        .as_deref()
        .map(|words| canonical_values(words, "state", &STATES))
        .transpose()?;
    let types =
        filter.types.as_deref().map(|words| canonical_values(words, "type", &TYPES)).transpose()?;
    let mut groups = list_groups(live)?;
    let has = |words: &Option<Vec<&str>>, word: &str| {
        words.as_ref().is_none_or(|words| words.is_empty() || words.contains(&word))
    };
    groups.retain(|_, (kind, state)| {
        has(&types, &format!("{kind:?}")) && has(&states, &format!("{state:?}"))
    });
    if states.is_none() && types.is_none() {
        return Ok(groups.keys().map(|group| format!("{}\n", one_line(group))).collect());
    }
    let line = |group: &str, kind: &str, state: &str| {
        let kind = if types.is_some() { format!(" {kind:<20}") } else { String::new() };
        let state = if states.is_some() { format!(" {state}") } else { String::new() };
        format!("{}\n", format!("{group:<25}{kind}{state}").trim_end())
    };
    let lines = groups.iter().map(|(group, (kind, state))| {
        line(&one_line(group), &format!("{kind:?}"), &format!("{state:?}"))
    });
    Ok(line("GROUP", "TYPE", "STATE") + &lines.collect::<String>())
}

/// Returns the values in Kafka's capitalization, or an error if any value is unknown.
fn canonical_values(
    words: &[String],
    noun: &str,
    allowed: &[&'static str],
) -> Result<Vec<&'static str>, CommandError> {
    let find =
        |word: &String| allowed.iter().copied().find(|allowed| allowed.eq_ignore_ascii_case(word));
    words.iter().map(find).collect::<Option<_>>().ok_or_else(|| {
        let (list, valid) = (words.join(","), allowed.join(", "));
        CommandError::invalid(format!("Invalid {noun} list '{list}'. Valid {noun}s are: {valid}"))
    })
}

fn list_groups(
    live: &mut Live,
) -> Result<SortedMap<String, (GroupKind, GroupState)>, CommandError> {
    let responses =
        admin::request(live, AdminCall::ListGroups, "the groups", ErrorCode::InvalidRequest)?;
    let mut groups = SortedMap::new();
    // Every broker lists the groups that it coordinates.
    for response in responses {
        if let Response::ListGroups(listed) = response {
            groups.extend(
                listed
                    .groups
                    .iter()
                    .map(|(group, kind, state)| (group.to_string(), (*kind, *state))),
            );
        }
    }
    Ok(groups)
}

/// Selects which table `describe` prints for a consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GroupColumns {
    Offsets { with_epochs: bool },
    Members { with_assignments: bool },
    State,
}

impl GroupColumns {
    fn read(options: &mut Options) -> Result<Self, CommandError> {
        let given = ["members", "offsets", "state"].into_iter().filter(|name| options.has(name));
        let is_verbose = options.has("verbose");
        match given.collect::<Vec<_>>()[..] {
            [] | ["offsets"] => Ok(Self::Offsets { with_epochs: is_verbose }),
            ["members"] => Ok(Self::Members { with_assignments: is_verbose }),
            ["state"] if options.get("state").is_some_and(|state| !state.is_empty()) => {
                Err(CommandError::invalid("Option [describe] does not take a value for [state]"))
            }
            ["state"] => {
                if is_verbose {
                    let note = "--verbose has no effect with --state in the simulator (Kafka \
                                would also print the group's epochs)";
                    options.notes.push(note.to_owned());
                }
                Ok(Self::State)
            }
            _ => Err(CommandError::invalid(
                "Option [describe] takes at most one of these options: [members], [offsets], \
                 [state]",
            )),
        }
    }
}

fn describe(
    live: &mut Live,
    groups: &GroupFilter,
    view: GroupColumns,
) -> Result<String, CommandError> {
    let mut texts = Vec::new();
    for group in groups.find(live)? {
        texts.push(
            describe_group(live, &group, view)
                .map_err(|error| error.with_output(&texts.join("\n")))?,
        );
    }
    Ok(texts.join("\n"))
}

fn describe_group(
    live: &mut Live,
    group: &str,
    view: GroupColumns,
) -> Result<String, CommandError> {
    let (coordinator, mut described) = admin::group(live, group)?;
    // Hide the client's extra assignment data, which is stored under a name that no real topic can
    // have.
    described
        .members
        .iter_mut()
        .for_each(|member| member.assignment.retain(|assigned| !assigned.topic.starts_with('\0')));
    // A coordinator reports a nonexistent group as dead.
    if described.state == GroupState::Dead {
        return Err(CommandError::from_code(ErrorCode::GroupIdNotFound, group));
    }
    match view {
        GroupColumns::State => {
            let coordinator = coordinator
                .map_or_else(|| "-".to_owned(), |broker| format!("b{0} ({0})", broker.0));
            let strategy =
                one_line(if described.assignor.is_empty() { "-" } else { &described.assignor });
            let (state, members) = (format!("{:?}", described.state), described.members.len());
            Ok(format!(
                "{:<15} {:<25} {:<20} {:<20} #MEMBERS\n\
                 {group:<15} {coordinator:<25} {strategy:<20} {state:<20} {members}\n",
                "GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE"
            ))
        }
        GroupColumns::Members { with_assignments } => {
            Ok(members(group, &described, with_assignments))
        }
        GroupColumns::Offsets { with_epochs } => offsets(live, group, &described, with_epochs),
    }
}

fn inactive_note(group: &str, described: &DescribedGroup) -> String {
    if described.members.is_empty() {
        format!("Consumer group '{group}' has no active members.\n")
    } else {
        String::new()
    }
}

fn members(group: &str, described: &DescribedGroup, with_assignments: bool) -> String {
    let mut text = inactive_note(group, described);
    let width = member_width(described.members.iter().map(|member| &member.member));
    let with_assignments = with_assignments && !described.members.is_empty();
    let last = if with_assignments { "#PARTITIONS     CURRENT-ASSIGNMENT" } else { "#PARTITIONS" };
    text += &format!(
        "{:<15} {:<width$} {:<15} {:<15} {last}\n",
        "GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID"
    );
    for DescribedMember { member, client, assignment, .. } in &described.members {
        let (member, client, count) =
            (one_line(member.as_str()), one_line(client.as_str()), assignment.len());
        let last = if with_assignments {
            format!("{count:<15} {}", assignment_text(assignment))
        } else {
            count.to_string()
        };
        text += &format!("{group:<15} {member:<width$} {:<15} {client:<15} {last}\n", "-");
    }
    text
}

/// Returns the width of the CONSUMER-ID column.
fn member_width<'m>(members: impl Iterator<Item = &'m MemberId>) -> usize {
    members.map(|member| member.to_string().len()).max().unwrap_or(0).clamp(15, 100)
}

/// Formats an assignment, such as `bills:1,orders:0,2`. An empty assignment is printed as `-`.
fn assignment_text(assignment: &[NamedPartition]) -> String {
    let mut topics: SortedMap<&str, Vec<String>> = SortedMap::new();
    for assigned in assignment {
        topics.entry(&assigned.topic).or_default().push(assigned.partition.to_string());
    }
    let topics: Vec<_> = topics
        .iter()
        .map(|(topic, partitions)| format!("{topic}:{}", partitions.join(",")))
        .collect();
    if topics.is_empty() { "-".to_owned() } else { one_line(topics.join(",")).into_owned() }
}

/// Formats the committed offset and the lag of every partition that is assigned to the group or has
/// a committed offset.
fn offsets(
    live: &mut Live,
    group: &str,
    described: &DescribedGroup,
    with_epochs: bool,
) -> Result<String, CommandError> {
    let committed = admin::committed(live, group)?;
    let mut owners: SortedMap<(String, PartitionIndex), &DescribedMember> = SortedMap::new();
    for member in &described.members {
        owners.extend(
            member
                .assignment
                .iter()
                .map(|assigned| ((assigned.topic.clone(), assigned.partition), member)),
        );
    }
    // List an assigned partition even if the group has not committed an offset for it yet.
    let keys: SortedSet<_> = committed.keys().chain(owners.keys()).cloned().collect();
    let mut text = inactive_note(group, described);
    if keys.is_empty() {
        return Ok(text);
    }
    let width = member_width(owners.values().map(|member| &member.member));
    let epoch_column =
        |epoch: &str| if with_epochs { format!("{epoch:<15} ") } else { String::new() };
    text += &format!(
        "{:<15} {:<15} {:<10} {}{:<15} {:<15} {:<15} {:<width$} {:<15} CLIENT-ID\n",
        "GROUP",
        "TOPIC",
        "PARTITION",
        epoch_column("LEADER-EPOCH"),
        "CURRENT-OFFSET",
        "LOG-END-OFFSET",
        "LAG",
        "CONSUMER-ID",
        "HOST"
    );
    let or_dash = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
    let mut bounds: SortedMap<String, Option<TopicBounds>> = SortedMap::new();
    for key in keys {
        let (topic, partition) = &key;
        // A deleted topic has no end offsets, so its columns are empty.
        let topic_bounds =
            bounds.entry(topic.clone()).or_insert_with(|| admin::bounds(live, topic).ok());
        let end = topic_bounds
            .as_ref()
            .and_then(|bounds| bounds.partitions.get(partition))
            .map(|log| log.end);
        let stored = committed.get(&key);
        let current = stored.map(|stored| stored.offset);
        let epoch =
            or_dash(stored.and_then(|stored| stored.leader_epoch).map(|epoch| epoch.0.to_string()));
        let lag =
            end.zip(current).map(|(end, current)| end.0.saturating_sub(current.0).to_string());
        let offset = |offset: Option<Offset>| or_dash(offset.map(|offset| offset.to_string()));
        let owner = owners.get(&key);
        text += &format!(
            "{group:<15} {topic:<15} {:<10} {}{:<15} {:<15} {:<15} {:<width$} {:<15} {}\n",
            partition.0,
            epoch_column(&epoch),
            offset(current),
            offset(end),
            or_dash(lag),
            or_dash(owner.map(|member| one_line(member.member.as_str()).into_owned())),
            "-",
            or_dash(owner.map(|member| one_line(member.client.as_str()).into_owned())),
        );
    }
    Ok(text)
}

/// Deletes consumer groups. A failure for one group does not prevent the deletion of the others.
fn delete(live: &mut Live, groups: &GroupFilter) -> Result<String, CommandError> {
    let (mut deleted, mut errors) = (Vec::new(), Vec::new());
    for group in groups.find(live)? {
        admin::check_group_id(&group)?;
        match admin::request(
            live,
            AdminCall::DeleteGroup(&group),
            &group,
            ErrorCode::InvalidGroupId,
        ) {
            Ok(_) => deleted.push(format!("'{group}'")),
            Err(error) => errors.push(error),
        }
    }
    let deleted = deleted.join(", ");
    match errors.pop() {
        None => Ok(format!("Deletion of requested consumer groups ({deleted}) was successful.")),
        Some(last) => {
            let mut text: String = errors.iter().map(|error| format!("{error}\n")).collect();
            if !deleted.is_empty() {
                text += &format!("These consumer groups were deleted successfully: {deleted}\n");
            }
            Err(last.with_output(&text))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(line: &str) -> Options {
        let words = super::super::tokenizer::split(line).expect("the line can be tokenized");
        Options::read(&words, &TOOL_OPTIONS).expect("the options are valid")
    }

    #[test]
    fn describe_options_determine_output_columns() {
        let view = |line: &str| {
            GroupColumns::read(&mut options(line)).expect("the options select one view")
        };
        assert_eq!(view("--describe --all-groups"), GroupColumns::Offsets { with_epochs: false });
        assert_eq!(
            view("--describe --group g --members --verbose"),
            GroupColumns::Members { with_assignments: true }
        );
        assert!(
            GroupColumns::read(&mut options("--describe --group g --members --state")).is_err()
        );
        assert_eq!(value_list(&options("--list --state"), "state"), Some(Vec::new()));
    }
}
