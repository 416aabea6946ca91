//! Resolves the behavior of a consumer's application. The `processing` table describes how the
//! application processes records, and the `do` list contains the application's other consumer API
//! calls.

use crate::file::{
    ConsumerCall, ConsumerEntry, LogEnd, Partitions, Position, PositionTable, ProcessingTable, Word,
};
use crate::model::types::ProcessingGuarantee;
use crate::problem::{At, Checked, given, key};
use crate::resolve::clients::timestamp;
use crate::resolve::config::AppliedConfig;
use crate::resolve::consumers::{partitions, pattern_text, topic_names};
use crate::resolve::members::Member;
use crate::resolve::scope::NamesInScope;
use tribunal_kafka::client::application::{ApplicationSetup, CommitMode, WriteSetup};
use tribunal_model::config::{AutoOffsetReset, ConsumerConfig};
use tribunal_model::context::{Command, ConsumerCommand, SeekTo};
use tribunal_model::event::FailureAction;
use tribunal_model::ids::Offset;
use tribunal_model::ids::PartitionIndex;
use tribunal_model::protocol::NamedPartition;
use tribunal_model::time::Instant;

/// Resolves `processing`. An application that commits its own offsets also turns off auto-commit.
pub(crate) fn application(
    member: &Member<'_, ConsumerEntry>,
    table: At<'_, ProcessingTable>,
    writes: Option<WriteSetup>,
    config: &mut ConsumerConfig,
) -> Checked<ApplicationSetup> {
    let consumer = member.entry;
    let is_transactional =
        writes.as_ref().is_some_and(|writes| writes.config.transactional_id.is_some());
    let default = ApplicationSetup::default();
    let default_commit = if is_transactional { CommitMode::Transaction } else { default.commit };
    let mut setup = ApplicationSetup {
        per_record: table.per_record.map_or(default.per_record, |time| time.0),
        per_poll: table.per_poll.map_or(default.per_poll, |time| time.0),
        commit: table.commit.map_or(default_commit, |mode| mode.0),
        hands_over: table.hands_over.unwrap_or(default.hands_over),
        writes,
    };
    check_failure_keys(table, &setup, consumer.share_group.is_some(), config)?;
    check_worker(table, &setup)?;
    match (&mut setup.writes, setup.commit == CommitMode::Transaction) {
        // Each instance uses a separate transactional ID. Zombie instances are fenced by the group
        // generation that accompanies their offsets (KIP-447).
        (Some(writes), true) if !is_transactional => {
            let stated =
                key!(table.writes?).map(|writes| AppliedConfig::stated(key!(writes.config)));
            let idempotence = stated.as_ref().and_then(|stated| stated.get("enable.idempotence"));
            if let Some(pair) = idempotence.filter(|pair| pair.value == "false") {
                return Err(pair.value_error(
                    "`enable.idempotence` cannot be `false` in `writes`, because transactions \
                     require an idempotent producer",
                ));
            }
            writes.config.transactional_id = Some(std::sync::Arc::new(member.name.clone()));
            writes
                .config
                .resolve_idempotence(false, false)
                .map_err(|error| consumer.error(format!("`writes`: {error}")))?;
        }
        (None, true) => {
            let error = key!(table.commit).error("`commit = \"transaction\"` requires `writes`");
            return Err(error.help("add a key such as writes = { topic = \"results\" }"));
        }
        (_, false) if is_transactional => {
            let message = "a `transactional.id` in `writes` requires `commit = \"transaction\"`";
            return Err(key!(table.commit).error(message));
        }
        _ => {}
    }
    if setup.commit == CommitMode::Transaction && config.group_id.is_none() {
        let help = "add `group`, because each transaction commits the group's offsets together \
                    with the output records";
        return Err(consumer
            .error("`commit = \"transaction\"` requires a consumer group")
            .help(help));
    }
    // Offsets would otherwise be committed twice.
    if setup.commit != CommitMode::Auto && !consumer.config.contains_key("enable.auto.commit") {
        config.enable_auto_commit = false;
    }
    Ok(setup)
}

fn check_failure_keys(
    table: At<'_, ProcessingTable>,
    setup: &ApplicationSetup,
    is_shared: bool,
    config: &ConsumerConfig,
) -> Checked<()> {
    if let Some(action) =
        key!(table.on_failure?).filter(|it| !is_shared && it.0 != FailureAction::Restart)
    {
        let error = action.error(format!("`{}` requires `share-group`", action.text()));
        return Err(error.help("use \"restart\", or remove `on-failure` to retry the record"));
    }
    match key!(table.fails_on?) {
        Some(key) if !is_shared && config.group_id.is_none() => {
            Err(key.error("`fails-on` requires `group` or `share-group`"))
        }
        Some(key) if setup.hands_over => {
            Err(key.error("`fails-on` cannot be combined with `hands-over`"))
        }
        _ => Ok(()),
    }
}

/// Without a worker, `commits-finished` has no effect, because only finished records are committed.
fn check_worker(table: At<'_, ProcessingTable>, setup: &ApplicationSetup) -> Checked<()> {
    let Some(key) = key!(table.commits_finished?).filter(|is_set| **is_set && setup.hands_over)
    else {
        return Ok(());
    };
    match setup.commit {
        _ if setup.writes.is_some() => {
            Err(key.error("`commits-finished` cannot be combined with `writes`"))
        }
        CommitMode::AfterProcessing | CommitMode::AfterProcessingAsync | CommitMode::EachRecord => {
            Ok(())
        }
        _ => Err(key
            .error("`commits-finished` requires a commit after the processing")
            .help("set `commit` to \"after\", \"after-async\" or \"each\"")),
    }
}

/// Returns the processing guarantee of an application that does not set `promise`. An application
/// provides no guarantee if it may skip records. An application can skip records by seeking, or by
/// starting at the end of the log when there is no committed offset.
pub(crate) fn default_guarantee(
    setup: &ApplicationSetup,
    config: &ConsumerConfig,
    commands: &[(Instant, Command)],
) -> ProcessingGuarantee {
    let is_seek =
        |command: &Command| matches!(command, Command::Consume(ConsumerCommand::Seek(..)));
    if config.group_id.is_none() || commands.iter().any(|(_, command)| is_seek(command)) {
        return ProcessingGuarantee::None;
    }
    let skips_nothing = match config.auto_offset_reset {
        AutoOffsetReset::Earliest | AutoOffsetReset::None => true,
        AutoOffsetReset::Latest | AutoOffsetReset::ByDuration(_) => false,
    };
    match setup.commit {
        CommitMode::BeforeProcessing if !config.enable_auto_commit => {
            ProcessingGuarantee::AtMostOnce
        }
        CommitMode::Transaction if skips_nothing => ProcessingGuarantee::ExactlyOnce,
        CommitMode::BeforeProcessing | CommitMode::Never | CommitMode::Transaction => {
            ProcessingGuarantee::None
        }
        // With auto-commit disabled, the application never commits.
        CommitMode::Auto if !config.enable_auto_commit => ProcessingGuarantee::None,
        CommitMode::Auto
        | CommitMode::AfterProcessing
        | CommitMode::AfterProcessingAsync
        | CommitMode::EachRecord => {
            // Auto-commit can commit the offsets of records that the worker thread has not
            // processed yet.
            let commits_ahead = config.enable_auto_commit && setup.hands_over;
            if skips_nothing && !commits_ahead {
                ProcessingGuarantee::AtLeastOnce
            } else {
                ProcessingGuarantee::None
            }
        }
    }
}

/// Resolves an entry of a consumer's `do` list.
pub(crate) fn command(
    call: At<'_, ConsumerCall>,
    scope: &NamesInScope,
    has_group: bool,
) -> Checked<(Instant, Command)> {
    let at = scope.start_time(key!(call.at))?;
    let mut actions = given!(call: pause, resume, seek, subscribe, subscribe_pattern, assign, unsubscribe, commit, close);
    if let Some((first, second)) = actions.next().zip(actions.next()) {
        let message = format!(
            "an entry can have only one action, but this entry already has `{}`",
            first.key()
        );
        return Err(second.error(message));
    }
    // `KafkaConsumer` throws an InvalidGroupIdException for these calls (KIP-289).
    if let Some(key) = given!(call: subscribe, subscribe_pattern, commit).find(|_| !has_group) {
        let error = key.error(format!("`{}` requires a consumer group", key.key()));
        return Err(error.help("add a key such as group = \"g1\""));
    }
    let command = if let Some(selected) = key!(call.pause?) {
        ConsumerCommand::Pause(partitions_or_all(selected, scope)?)
    } else if let Some(selected) = key!(call.resume?) {
        ConsumerCommand::Resume(partitions_or_all(selected, scope)?)
    } else if let Some(seek) = key!(call.seek?) {
        let partition = key!(seek.partition?).map(|name| scope.partition(&name)).transpose()?;
        ConsumerCommand::Seek(partition.map(named), seek_to(key!(seek.to))?)
    } else if let Some(topics) = key!(call.subscribe?) {
        ConsumerCommand::Subscribe(topic_names(topics, scope)?)
    } else if let Some(pattern) = key!(call.subscribe_pattern?) {
        ConsumerCommand::SubscribePattern(pattern_text(&pattern)?)
    } else if let Some(list) = key!(call.assign?) {
        ConsumerCommand::Assign(partitions(list, scope)?.into_iter().map(named).collect())
    } else if let Some(flag) = key!(call.unsubscribe?) {
        require_true(flag).map(|()| ConsumerCommand::Unsubscribe)?
    } else if let Some(flag) = key!(call.commit?) {
        require_true(flag).map(|()| ConsumerCommand::Commit)?
    } else if let Some(flag) = key!(call.close?) {
        require_true(flag).map(|()| ConsumerCommand::Close)?
    } else {
        return Err(call.error("this entry has no action").help(
            "expected one of `pause`, `resume`, `seek`, `subscribe`, `subscribe-pattern`, `assign`, \
             `unsubscribe`, `commit`, `close`",
        ));
    };
    Ok((at, Command::Consume(command)))
}

/// Checks an action whose only valid value is `true`.
pub(super) fn require_true(flag: At<'_, bool>) -> Checked<()> {
    if *flag { Ok(()) } else { Err(flag.error(format!("`{} = false` has no effect", flag.key()))) }
}

fn named((topic, partition): (String, PartitionIndex)) -> NamedPartition {
    NamedPartition { topic, partition }
}

/// Returns the listed partitions, or an empty list for all assigned partitions.
fn partitions_or_all(
    selected: At<'_, Partitions>,
    scope: &NamesInScope,
) -> Checked<Vec<NamedPartition>> {
    match selected.value {
        Partitions::All(flag) => require_true(selected.part(flag)).map(|()| Vec::new()),
        Partitions::Listed(list) if list.is_empty() => Err(selected
            .error(format!("`{}` must not be empty", selected.key()))
            .help("use `true` to select all partitions")),
        Partitions::Listed(list) => {
            Ok(partitions(selected.part(list), scope)?.into_iter().map(named).collect())
        }
    }
}

pub(super) fn seek_to(position: At<'_, Position>) -> Checked<SeekTo> {
    Ok(match *position {
        Position::End(Word(LogEnd::Beginning)) => SeekTo::Beginning,
        Position::End(Word(LogEnd::End)) => SeekTo::End,
        Position::At(PositionTable { offset: Some(offset), timestamp: None }) => {
            SeekTo::Offset(Offset(offset.unsigned_abs()))
        }
        Position::At(PositionTable { offset: None, timestamp: Some(time) }) => {
            SeekTo::Timestamp(timestamp(time))
        }
        Position::At(_) => {
            let key = position.key();
            return Err(
                position.error(format!("`{key}` requires exactly one of `offset` and `timestamp`"))
            );
        }
    })
}
