//! Parses the behavior of a consumer's application. The `processing` table describes how the
//! application processes records, and the `do` list contains the application's other consumer API
//! calls.

use crate::changes::overlay::{TableOverlay, boolean, time};
use crate::changes::settings::KeyValue;
use crate::error::ParseResult;
use crate::format::client_tables::{APPLICATION_COMMAND, FROM, PROCESSING, SEEK, WRITES};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::model::types::ProcessingGuarantee;
use crate::parser::clients::timestamp;
use crate::parser::consumers::{partitions, pattern_text, topic_names};
use crate::parser::scope::NamesInScope;
use crate::parser::share_consumers::share_setup;
use tribunal_kafka::client::application::{ApplicationSetup, CommitMode, WriteSetup};
use tribunal_kafka::client::share::ShareSetup;
use tribunal_model::config::{AutoOffsetReset, ConsumerConfig};
use tribunal_model::context::{Command, ConsumerCommand, SeekTo};
use tribunal_model::ids::Offset;
use tribunal_model::protocol::NamedPartition;
use tribunal_model::time::Instant;

/// The values of `commit`, in the order of [`COMMIT_MODES`].
pub(crate) const COMMITS: &[&str] =
    &["auto", "before", "after", "after-async", "each", "never", "transaction"];
const COMMIT_MODES: [CommitMode; 7] = [
    CommitMode::Auto,
    CommitMode::BeforeProcessing,
    CommitMode::AfterProcessing,
    CommitMode::AfterProcessingAsync,
    CommitMode::EachRecord,
    CommitMode::Never,
    CommitMode::Transaction,
];

/// The values of `promise`, in the order of [`GUARANTEE_VALUES`].
pub(crate) const GUARANTEES: &[&str] = &["at-least-once", "at-most-once", "none", "exactly-once"];
const GUARANTEE_VALUES: [ProcessingGuarantee; 4] = [
    ProcessingGuarantee::AtLeastOnce,
    ProcessingGuarantee::AtMostOnce,
    ProcessingGuarantee::None,
    ProcessingGuarantee::ExactlyOnce,
];

/// The prefix of the `--set` keys that configure the `writes` table and the application's producer.
pub(crate) const WRITES_PREFIX: &str = "processing.writes.";

const ACTIONS: [&str; 9] = [
    "pause",
    "resume",
    "seek",
    "subscribe",
    "subscribe-pattern",
    "assign",
    "unsubscribe",
    "commit",
    "close",
];

/// The contents of a consumer's `processing` table, and its share group if it has one.
pub(crate) struct Processing {
    pub application: ApplicationSetup,
    pub guarantee: Option<ProcessingGuarantee>,
    pub fails_on: Option<bytes::Bytes>,
    pub share: Option<ShareSetup>,
    pub restarts: bool,
    pub commits_finished: bool,
}

/// Where the value of `enable.auto.commit` comes from.
#[derive(Clone, Copy)]
pub(crate) enum AutoCommitSource {
    Default,
    File,
    Setting,
}

/// Parses `processing` and applies the settings `processing.KEY` and `processing.writes.KEY`.
pub(crate) fn application(
    name: &str,
    consumer: &ValidatedTable<'_>,
    settings: &[KeyValue<'_>],
    config: &mut ConsumerConfig,
    auto_commit: AutoCommitSource,
    writes: impl FnOnce(
        Option<&ValidatedTable<'_>>,
        Vec<KeyValue<'_>>,
    ) -> ParseResult<Option<WriteSetup>>,
) -> ParseResult<Processing> {
    let item = consumer.get("processing");
    let table = item.map(|item| item.table(&PROCESSING)).transpose()?;
    let (write_settings, processing_settings): (Vec<_>, Vec<_>) =
        settings.iter().cloned().partition(|setting| setting.key.starts_with(WRITES_PREFIX));
    let overlay =
        TableOverlay::new(&PROCESSING, table.as_ref(), "processing.", &processing_settings)?;
    let share = share_setup(consumer, &overlay, config)?;
    let default = ApplicationSetup::default();
    let mut setup = ApplicationSetup {
        per_record: overlay.get_or("per-record", default.per_record, time)?,
        per_poll: overlay.get_or("per-poll", default.per_poll, time)?,
        commit: overlay.get_or("commit", default.commit, |item| {
            Ok(keyword_value(item.raw_text(), COMMITS, &COMMIT_MODES))
        })?,
        hands_over: overlay.get_or("hands-over", default.hands_over, boolean)?,
        writes: None,
    };
    let restarts = share.is_none()
        && overlay.get_or("on-failure", false, |item| match item.raw_text() {
            "restart" => Ok(true),
            action => Err(item
                .error(format!("`{action}` requires `share-group`"))
                .help("use \"restart\", or remove `on-failure` to retry the record")),
        })?;
    let fails_on = overlay.get("fails-on", |item| match item.raw_text() {
        _ if share.is_none() && config.group_id.is_none() => {
            Err(item.error("`fails-on` requires `group` or `share-group`"))
        }
        _ if setup.hands_over => Err(item.error("`fails-on` cannot be combined with `hands-over`")),
        text => Ok(bytes::Bytes::from(text.to_owned())),
    })?;
    let guarantee = overlay
        .get("promise", |item| Ok(keyword_value(item.raw_text(), GUARANTEES, &GUARANTEE_VALUES)))?;
    let file_value = table.as_ref().and_then(|table| table.get("writes"));
    let file_value = file_value.map(|item| item.table(&WRITES)).transpose()?;
    setup.writes = writes(file_value.as_ref(), write_settings)?;
    let commits_finished = overlay.get_or("commits-finished", false, |item| {
        let is_set = boolean(item)?;
        let commits_after = matches!(
            setup.commit,
            CommitMode::AfterProcessing | CommitMode::AfterProcessingAsync | CommitMode::EachRecord
        );
        match is_set && setup.hands_over {
            true if setup.writes.is_some() => {
                Err(item.error("`commits-finished` cannot be combined with `writes`"))
            }
            true if !commits_after => Err(item
                .error("`commits-finished` requires a commit after the processing")
                .help("set `commit` to \"after\", \"after-async\" or \"each\"")),
            // Without a worker, these modes commit only finished records anyway.
            has_effect => Ok(has_effect),
        }
    })?;
    // A `--set` option that selects the mode also overrides the file's keys that conflict with it.
    let overrides_commit =
        processing_settings.iter().any(|setting| setting.key == "processing.commit");
    let is_transactional =
        setup.writes.as_ref().is_some_and(|writes| writes.config.transactional_id.is_some());
    match (&mut setup.writes, setup.commit == CommitMode::Transaction) {
        // Each instance uses a separate transactional ID. Zombie instances are fenced by the group
        // generation that accompanies their offsets (KIP-447).
        (Some(writes), true) if !is_transactional => {
            let is_off = |item: KeyItem<'_>| {
                let entries = item.entries().unwrap_or_default();
                entries.iter().any(|entry| {
                    entry.item.key == "enable.idempotence" && entry.item.raw_text() == "false"
                })
            };
            let file_config = file_value.as_ref().and_then(|table| table.get("config"));
            if !overrides_commit && file_config.is_some_and(is_off) {
                return Err(consumer.error(
                    "`enable.idempotence` cannot be `false` in `writes`, because transactions \
                     require an idempotent producer",
                ));
            }
            writes.config.transactional_id = Some(std::sync::Arc::new(name.to_owned()));
            writes
                .config
                .resolve_idempotence(false, false)
                .map_err(|error| consumer.error(format!("`writes`: {error}")))?;
        }
        (Some(_), true) => {}
        (None, true) => {
            return Err(consumer
                .error("`commit = \"transaction\"` requires `writes`")
                .help("add a key such as writes = { topic = \"results\" }"));
        }
        (_, false) if is_transactional => {
            return Err(consumer
                .error("a `transactional.id` in `writes` requires `commit = \"transaction\"`"));
        }
        (_, false) => {}
    }
    if setup.commit == CommitMode::Transaction && config.group_id.is_none() {
        let help = "add `group`, because each transaction commits the group's offsets together \
                    with the output records";
        return Err(consumer
            .error("`commit = \"transaction\"` requires a consumer group")
            .help(help));
    }
    file_value.iter().chain(&table).for_each(ValidatedTable::assert_all_read);
    // Disable auto-commit if the application commits manually, because offsets would otherwise be
    // committed twice.
    let keeps_auto_commit = match auto_commit {
        AutoCommitSource::Default => false,
        AutoCommitSource::File => !overrides_commit,
        AutoCommitSource::Setting => true,
    };
    if setup.commit != CommitMode::Auto && !keeps_auto_commit {
        config.enable_auto_commit = false;
    }
    Ok(Processing { application: setup, guarantee, fails_on, share, restarts, commits_finished })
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

/// Returns the entry of `values` that corresponds to `text`. The caller must ensure that `text` is
/// in the `keywords` list.
fn keyword_value<T: Copy>(text: &str, keywords: &[&str], values: &[T]) -> T {
    let index = keywords.iter().position(|token| *token == text);
    index
        .and_then(|index| values.get(index).copied())
        .expect("the value was already validated against the schema")
}

/// Parses a consumer's `do` list.
pub(crate) fn commands(
    table: &ValidatedTable<'_>,
    scope: &NamesInScope,
    has_group: bool,
) -> ParseResult<Vec<(Instant, Command)>> {
    let mut commands = Vec::new();
    for table in table.tables("do", &APPLICATION_COMMAND)? {
        let at = scope.start_time(&table.required("at"))?;
        let item = action(&table)?;
        // `KafkaConsumer` throws an InvalidGroupIdException for these calls (KIP-289).
        if !has_group && matches!(item.key, "subscribe" | "subscribe-pattern" | "commit") {
            return Err(item
                .error(format!("`{}` requires a consumer group", item.key))
                .help("add a key such as group = \"g1\""));
        }
        commands.push((at, Command::Consume(command(&item, scope)?)));
        table.assert_all_read();
    }
    Ok(commands)
}

/// Returns the single action of a `do` entry.
fn action<'a>(table: &ValidatedTable<'a>) -> ParseResult<KeyItem<'a>> {
    let mut found: Option<KeyItem<'a>> = None;
    for key in ACTIONS {
        let Some(item) = table.get(key) else { continue };
        if let Some(first) = &found {
            return Err(item.error(format!(
                "an entry can have only one action, but this entry already has `{}`",
                first.key
            )));
        }
        found = Some(item);
    }
    let names = || ACTIONS.map(|key| format!("`{key}`")).join(", ");
    found.ok_or_else(|| {
        table.error("this entry has no action").help(format!("expected one of {}", names()))
    })
}

fn command(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<ConsumerCommand> {
    Ok(match item.key {
        "pause" => ConsumerCommand::Pause(partitions_or_all(item, scope)?),
        "resume" => ConsumerCommand::Resume(partitions_or_all(item, scope)?),
        "seek" => seek(item, scope)?,
        "subscribe" => ConsumerCommand::Subscribe(topic_names(item, scope)?),
        "subscribe-pattern" => ConsumerCommand::SubscribePattern(pattern_text(item)?),
        "assign" => ConsumerCommand::Assign(named_partitions(item, scope)?),
        "unsubscribe" => flag(item, ConsumerCommand::Unsubscribe)?,
        "commit" => flag(item, ConsumerCommand::Commit)?,
        _ => flag(item, ConsumerCommand::Close)?,
    })
}

/// Parses an action whose only valid value is `true`.
fn flag(item: &KeyItem<'_>, command: ConsumerCommand) -> ParseResult<ConsumerCommand> {
    if item.boolean()? {
        Ok(command)
    } else {
        Err(item.error(format!("`{} = false` has no effect", item.key)))
    }
}

fn named_partitions(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Vec<NamedPartition>> {
    Ok(partitions(item, scope)?
        .into_iter()
        .map(|(topic, partition)| NamedPartition { topic, partition })
        .collect())
}

/// Parses a list of partitions, or `true` for all assigned partitions.
fn partitions_or_all(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Vec<NamedPartition>> {
    match item.boolean() {
        Ok(true) => Ok(Vec::new()),
        Ok(false) => Err(item.error(format!("`{} = false` has no effect", item.key))),
        Err(_) => match named_partitions(item, scope)? {
            // The command would interpret an empty list as all partitions, which is unlikely to be
            // what the author intended.
            empty if empty.is_empty() => Err(item
                .error(format!("`{}` must not be empty", item.key))
                .help("use `true` to select all partitions")),
            selected => Ok(selected),
        },
    }
}

fn seek(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<ConsumerCommand> {
    let table = item.table(&SEEK)?;
    let partition = table.get("partition").map(|item| scope.partition(&item)).transpose()?;
    let to = seek_to(&table.required("to"))?;
    table.assert_all_read();
    Ok(ConsumerCommand::Seek(
        partition.map(|(topic, partition)| NamedPartition { topic, partition }),
        to,
    ))
}

pub(super) fn seek_to(item: &KeyItem<'_>) -> ParseResult<SeekTo> {
    match item.text() {
        Ok("beginning") => return Ok(SeekTo::Beginning),
        Ok(_) => return Ok(SeekTo::End),
        Err(_) => {}
    }
    let table = item.table(&FROM)?;
    let to = match (table.get("offset"), table.get("timestamp")) {
        (Some(offset), None) => SeekTo::Offset(Offset(offset.number(0, i64::MAX)?)),
        (None, Some(item)) => SeekTo::Timestamp(timestamp(&item)?),
        (None, None) | (Some(_), Some(_)) => {
            return Err(item.error(format!(
                "`{}` requires exactly one of `offset` and `timestamp`",
                item.key
            )));
        }
    };
    table.assert_all_read();
    Ok(to)
}
