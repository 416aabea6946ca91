//! Parses a complete scenario. Every TOML key must be known, every referenced name must be defined,
//! and every time must fall within the run.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use crate::changes::settings::{KeyValue, Settings};
use crate::error::{ParseResult, ScenarioError, SourceText};
use crate::fault::Effect;
use crate::format::audit_tables::{AUDIT, DEFECT, GAP};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::limits;
use crate::format::passwords::hide_passwords;
use crate::format::tables::SCENARIO;
use crate::migration::{self, Writer};
use crate::model::geography::Geography;
use crate::model::tolerances::default_heal_time;
use crate::model::types::{Expectation, Functions, Scenario, ScenarioKind};
use crate::origin::Origin;
use crate::origin::context::RunContext;
use crate::origin::definition::Definition;
use crate::parser::admin::{admin, ignored_keys, max_partition_counts};
use crate::parser::chaos::{ParsedChaos, chaos, complete_chaos};
use crate::parser::client_names::{ADMIN_ID, ClientNames};
use crate::parser::clients::ClientParser;
use crate::parser::cluster::{cluster, servers, variants};
use crate::parser::expect::{RuleTable, expectation, rules};
use crate::parser::faults::faults;
use crate::parser::guide::{guide, settings_to_try};
use crate::parser::lesson::lesson;
use crate::parser::pair::ScenarioFile;
use crate::parser::pins::choices;
use crate::parser::regions::{adopt_broker_racks, geography, set_client_racks, set_racks};
use crate::parser::releases::releases;
use crate::parser::scope::{NamesInScope, all_topics};
use crate::parser::security::{security, users};
use crate::parser::services::services;
use crate::parser::timing::{clocks, disk, network};
use crate::parser::topics::{auto_created, server_size_note, topics};
use crate::parser::variations::Variations;
use crate::parser::vary::vary;
use crate::value::{Document, Table};
use tribunal_files::read_text;
use tribunal_kafka::client::admin::AdminSetup;
use tribunal_model::choice::Randomness;
use tribunal_model::config::known::{HIDDEN, is_password};
use tribunal_model::config::{Profile, Value};
use tribunal_model::time::{Duration, Instant};

/// The maximum size of a scenario in bytes. The limit is large enough for the scenario of a long
/// `tribunal shell` session.
#[doc(hidden)]
pub const BYTES_MAX: u64 = 16 << 20;
#[doc(hidden)]
pub const DURATION_MAX: Duration = Duration::from_secs(30 * 86_400);
pub(crate) const DEFAULT_SEED: u64 = 1;

/// The values of `kind`, in the order of [`KIND_VALUES`].
pub(crate) const KINDS: &[&str] =
    &["story", "rule", "config", "boundary", "false-alarm", "measure", "chaos"];
const KIND_VALUES: [ScenarioKind; 7] = [
    ScenarioKind::Story,
    ScenarioKind::Rule,
    ScenarioKind::Config,
    ScenarioKind::Boundary,
    ScenarioKind::FalseAlarm,
    ScenarioKind::Measure,
    ScenarioKind::Chaos,
];

impl Scenario {
    /// Parses a scenario from its text, or returns the first error in it. `file_name` identifies
    /// the text in error messages. [`Scenario::errors`] returns the other errors as well.
    pub fn read(text: &str, file_name: &str) -> Result<Self, ScenarioError> {
        read_with(text, file_name, &[])
    }

    /// Loads a scenario from a file. Returns an error if the file cannot be read or the scenario is
    /// invalid.
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        let file = ScenarioFile::load(path)?;
        Self::read(&file.text, &file.name)
    }

    /// Like [`Scenario::load`], but accepts any type of path.
    pub fn from_file(path: impl AsRef<Path>) -> Result<Self, ScenarioError> {
        Self::load(path.as_ref())
    }

    /// Returns a copy of the scenario with additional settings in the syntax of `--set KEY=VALUE`.
    /// A key is a `[variants]` key, a server key, `topic.NAME.KEY`, `producer.ID.KEY` or
    /// `consumer.ID.KEY`. The new settings override any existing settings.
    ///
    /// Returns an error that points into `KEY=VALUE` if a setting is invalid.
    pub fn with_settings(&self, settings: &[(String, String)]) -> Result<Self, ScenarioError> {
        let merged: Vec<_> = self.settings.iter().chain(settings).cloned().collect();
        let reader = Reader { settings: &merged, ..self.reader() };
        Ok(self.copy_edits_to(reader.read(&self.definition()?.document)?))
    }
}

impl ScenarioFile {
    /// Wraps the text of a scenario. `name` identifies the text in error messages.
    #[must_use]
    pub fn new(name: impl Into<String>, text: impl Into<String>) -> Self {
        Self { name: name.into(), text: text.into() }
    }

    /// Reads a scenario file without parsing it. Returns an error if the file cannot be read.
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        let name = path.display().to_string();
        let file_error = |message: &str| ScenarioError::without_text(&name, message.to_owned());
        let read_error =
            |error: &std::io::Error| file_error(&format!("cannot read the file: {error}"));
        if path.is_dir() {
            return Err(file_error("expected a TOML file, but this path is a directory")
                .help("specify a file in the directory"));
        }
        let file = fs::File::open(path).map_err(|error| match error.kind() {
            ErrorKind::NotFound => file_error("no such file"),
            _ => read_error(&error),
        })?;
        let text = read_text(file, BYTES_MAX).map_err(|error| match error.kind() {
            ErrorKind::FileTooLarge | ErrorKind::InvalidData => file_error(&error.to_string()),
            _ => read_error(&error),
        })?;
        Ok(Self { name, text })
    }
}

fn too_large() -> String {
    format!("the file is larger than {} MiB", BYTES_MAX >> 20)
}

/// Returns an error if the text is too large or empty.
pub(crate) fn check_size(text: &str, file: &str) -> ParseResult<()> {
    if u64::try_from(text.len()).unwrap_or(u64::MAX) > BYTES_MAX {
        return Err(ScenarioError::without_text(file, too_large()));
    }
    if text.trim().is_empty() {
        let empty = ScenarioError::without_text(file, "the file is empty".to_owned());
        return Err(empty.help("a scenario requires at least `name`, `duration` and [cluster]"));
    }
    Ok(())
}

pub(crate) fn read_with(
    text: &str,
    file: &str,
    settings: &[(String, String)],
) -> ParseResult<Scenario> {
    check_size(text, file)?;
    Reader { settings, ..Reader::new(file) }.read(&Arc::new(Document::parse(text, file)?))
}

/// The parts of a scenario that a [`Reader`] validates.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Validation {
    /// Everything, including the limits and the alternative settings that this run does not use.
    Full,
    /// Only what this run uses, because the document has been validated before.
    Run,
}

/// Resolves the keys of a document to a scenario.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    pub file: &'a str,
    pub settings: &'a [(String, String)],
    pub context: RunContext,
    pub validation: Validation,
    pub writer: Writer,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(file: &'a str) -> Self {
        Self {
            file,
            settings: &[],
            context: RunContext::default(),
            validation: Validation::Full,
            writer: Writer::Unknown,
        }
    }

    pub(crate) fn read(self, document: &Arc<Document>) -> ParseResult<Scenario> {
        if !document.is_written() {
            let mut written = Document::clone(document);
            written.write();
            return self.read(&Arc::new(written));
        }
        check_size(document.text(), self.file)?;
        if let Some(redacted) = hide_passwords(document.text(), document.root()) {
            return self.read(&Arc::new(Document::parse(&redacted, self.file)?));
        }
        if let Some(current) = migration::migrate(document.root(), self.writer) {
            return migration::read(self, document, current);
        }
        let mut scenario = read_root(self, document.text(), document.root())?;
        scenario.origin.definition = Some(Definition::new(Arc::clone(document), &scenario));
        Ok(scenario)
    }
}

/// Reads the values of a scenario, whose locations refer to `text`.
pub(crate) fn read_root(reader: Reader<'_>, text: &str, table: &Table) -> ParseResult<Scenario> {
    let Reader { file, settings, context, validation, .. } = reader;
    let source = SourceText::new(file, text);
    let redacted = |(key, value): &(String, String)| {
        (key.clone(), if is_password(key) { HIDDEN.to_owned() } else { value.clone() })
    };
    let settings: Vec<(String, String)> = settings.iter().map(redacted).collect();
    let root = ValidatedTable::open(source, table, 0..0, &SCENARIO)?;
    let setting_texts: Vec<String> =
        settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let overrides: Vec<KeyValue<'_>> = settings
        .iter()
        .zip(&setting_texts)
        .map(|((key, value), text)| command_line_setting(key, value, text))
        .collect();
    let rules = rules(&root)?;
    let mut scenario = assemble(&root, &Settings::new(&overrides, &root)?, context)?;
    scenario.rules = rules.iter().map(|rule| rule.block.clone()).collect();
    let (vary, values) = vary(&root)?;
    if validation == Validation::Full {
        limits::check(&root, &scenario)?;
        validate_alternatives(&root, &rules, &values, context)?;
        Variations::new(source, table)?.validate(reader)?;
    } else {
        settings_to_try(&root)?;
    }
    if let Some(audit) = root.get("audit") {
        let audit = audit.table(&AUDIT)?;
        audit.tables("not-understood", &GAP)?;
        audit.tables("cannot-work", &DEFECT)?;
    }
    // Only the migration needs the values of these keys.
    let _ = (root.get("edition"), root.get("revision"));
    root.assert_all_read();
    text.clone_into(&mut scenario.text);
    file.clone_into(&mut scenario.file);
    (scenario.settings, scenario.vary) = (settings, vary);
    Ok(scenario)
}

/// Validates the scenario with all of its alternative settings, which come from `[[rules]]`,
/// `[[vary]]` and the `try` keys in `[[guide]]`.
fn validate_alternatives<'a>(
    root: &ValidatedTable<'a>,
    rules: &[RuleTable<'a>],
    values: &[KeyValue<'a>],
    context: RunContext,
) -> ParseResult<()> {
    // A `[[rules]]` entry applies only to a run with matching settings, but errors in the entry
    // should be reported for every run.
    for rule in rules {
        assemble(root, &Settings::new(&rule.set, root)?, context)?;
    }
    for settings in settings_to_try(root)? {
        assemble(root, &Settings::new(&settings, root)?, context)?;
    }
    // An entry with one value applies to every run, so another entry may depend on it.
    let is_fixed =
        |value: &&KeyValue<'a>| values.iter().filter(|other| other.key == value.key).count() == 1;
    let validate =
        |settings: &[KeyValue<'a>]| assemble(root, &Settings::new(settings, root)?, context);
    for value in values {
        if let Err(error) = validate(std::slice::from_ref(value)) {
            let others = values.iter().filter(|other| other.key != value.key).filter(is_fixed);
            validate(&Vec::from_iter(others.chain([value]).cloned())).map_err(|_| error)?;
        }
    }
    Ok(())
}

fn command_line_setting<'a>(key: &str, value: &str, text: &'a str) -> KeyValue<'a> {
    KeyValue {
        source: SourceText::new("--set", text),
        key: key.to_owned(),
        value: value.to_owned(),
        key_span: 0..key.len(),
        value_span: key.len() + 1..text.len(),
    }
}

/// Returns whether external clients can connect. If a saved session has a `[[clocks]]` entry for
/// the admin client, then the session had external clients. The `[[clocks]]` entry stores the
/// wall-clock time of the machine that ran those clients.
fn has_applications(root: &ValidatedTable<'_>) -> bool {
    let has_clients = ["producers", "consumers"].into_iter().any(|list| root.get(list).is_some());
    let clocks = root.get("clocks").and_then(|item| item.items().ok()).unwrap_or_default();
    let is_admin = |clock: &KeyItem<'_>| {
        clock.value.get("process").and_then(|name| name.value.as_str()) == Some(ADMIN_ID)
    };
    !has_clients || root.get("services").is_some() || clocks.iter().any(is_admin)
}

/// Returns whether a client uses transactions with any of the scenario's settings. The clients
/// cannot be parsed first, because their tables refer to topics.
fn has_transactions(root: &ValidatedTable<'_>, settings: &Settings<'_>) -> bool {
    let enables = |key: &str, value: &str| {
        let setting = if key == "setting" { value } else { key };
        setting.ends_with("transactional.id") || (key.ends_with("commit") && value == "transaction")
    };
    root.has_nested(enables) || settings.has(enables)
}

fn profile(root: &ValidatedTable<'_>) -> ParseResult<Profile> {
    root.get_or("profile", Profile::Kafka, |item| {
        Profile::parse(item.text()?).map_err(|reason| item.error(reason))
    })
}

/// Parses the parts of a scenario in dependency order.
fn assemble(
    root: &ValidatedTable<'_>,
    settings: &Settings<'_>,
    context: RunContext,
) -> ParseResult<Scenario> {
    let profile = profile(root)?;
    let duration = duration(root)?;
    let end = Instant::ZERO.plus(duration);
    let (mut cluster, mut no_effect) = cluster(root, profile, settings)?;
    let (users, tokens) = users(root, settings, &mut cluster.config)?;
    let topics = topics(root, &cluster, settings, &mut no_effect)?;
    let clients = ClientNames::parse(root, settings)?;
    let admin_setup = admin_setup(&clients, profile, cluster.initial_broker_ids().collect());
    let admin_commands = admin(root, &cluster, admin_setup.request_timeout, end)?;
    let partition_counts =
        max_partition_counts(&topics, auto_created(root, &topics, &cluster)?, &admin_commands);
    let mut scope = NamesInScope {
        cluster: cluster.clone(),
        brokers: cluster.broker_ids().collect(),
        bootstrap: admin_setup.bootstrap.clone(),
        controllers: cluster.controllers(),
        racks: Vec::new(),
        geography: Geography::default(),
        topics: all_topics(
            partition_counts,
            &clients,
            &cluster.config,
            has_transactions(root, settings),
            has_applications(root),
        ),
        clients,
        has_applications: has_applications(root),
        users: users.into_iter().map(|user| (user.name.clone(), user)).collect(),
        tokens,
        end,
    };
    // Parse the regions after the processes, because regions list processes. The racks are derived
    // from the regions afterward.
    scope.geography = geography(root, &scope)?;
    set_racks(&mut cluster, &scope.geography);
    // Parse `[[servers]]` only after all names have been collected, because its tables refer to
    // servers by name.
    cluster.servers = servers(root, &cluster, &scope, &mut no_effect)?;
    no_effect.extend(adopt_broker_racks(&mut cluster));
    scope.racks = cluster.all_racks();
    let variants = variants(root, cluster.release, settings)?;
    let releases = releases(root, &scope, settings)?;
    let (release, mixed) = (cluster.release, &releases);
    let required = super::require::requirements(root)?;
    let allowed = super::expect::allowed(root)?;
    let repairs = super::cluster::repairs(root, settings)?;
    let mut client_parser = ClientParser {
        root,
        profile,
        release,
        mixed_releases: mixed,
        variants,
        settings,
        ignored_keys: &mut no_effect,
    };
    let producers = client_parser.producers(&scope)?;
    let mut consumers = client_parser.consumers(&scope, &cluster.config)?;
    set_client_racks(&mut consumers, &scope.geography);
    let services = services(root, &scope, variants)?;
    let expect = expectation(root.get("expect").as_ref())?;
    let ParsedChaos { chaos, protects_single_replicas: spares_single_copies, is_swarm, strategy } =
        chaos(root, &scope)?;
    let mut notes = scope.ambiguous_names();
    notes.extend(server_size_note(root, &cluster)?);
    let mut scenario = Scenario {
        name: name(root)?,
        kind: kind(root, &expect)?,
        story: root.get_or("story", String::new(), |item| Ok(item.text()?.to_owned()))?,
        fixed_by: root.get_or("fixed-by", String::new(), |item| Ok(item.text()?.to_owned()))?,
        sources: root.get_or("sources", Vec::new(), |item| {
            item.items()?.iter().map(|item| Ok(item.text()?.to_owned())).collect()
        })?,
        seed: root.get_or("seed", DEFAULT_SEED, KeyItem::seed)?,
        duration,
        profile,
        luck: root.get_or("randomness", Randomness::Seeded, randomness)?,
        heal_time: root.get_or("heal-time", default_heal_time(profile), KeyItem::time)?,
        simulates_idle_time: !root.get_or("skip-idle", true, KeyItem::boolean)?,
        variants,
        repairs,
        releases,
        functions: Functions::default(),
        cluster,
        network: network(root, &scope)?,
        geography: scope.geography.clone(),
        disk: disk(root)?,
        topics,
        admin: admin_setup,
        admin_commands,
        producers,
        counted_producers: scope.clients.counted_producers.clone(),
        consumers,
        services,
        security: security(root, &scope, settings)?,
        tokens: scope.tokens.clone(),
        clocks: clocks(root, &scope)?,
        faults: Vec::new(),
        chaos,
        spares_single_copies,
        is_swarm,
        strategy,
        pins: Vec::new(),
        vary: Vec::new(),
        required,
        allowed,
        expect,
        rules: Vec::new(),
        guide: Vec::new(),
        no_effect,
        invalid_setting: None,
        notes,
        text: String::new(),
        file: String::new(),
        settings: Vec::new(),
        origin: Origin { context, definition: None },
    };
    let removed = settings.removed_faults();
    scenario.clocks.retain(|_| !removed.contains(&"clocks"));
    scenario.faults = faults(root, &scope, &removed)?;
    let injected = scenario.faults.iter().filter_map(|fault| match &fault.action.effect {
        Effect::Admin { command } => Some(command),
        _ => None,
    });
    let commands = scenario.admin_commands.iter().map(|(_, command)| command);
    scenario.no_effect.extend(ignored_keys(commands.chain(injected)));
    scenario.pins = choices(root, &scope)?;
    super::kafka_rules::apply(root, settings, &scope, &mut scenario)?;
    complete_chaos(root, &mut scenario)?;
    // The guide is parsed last, so that errors affecting the run are reported first.
    with_guide(scenario, root, &scope, !settings.is_empty())
}

/// Parses the lesson and the guide of a scenario.
fn with_guide(
    mut scenario: Scenario,
    root: &ValidatedTable<'_>,
    scope: &NamesInScope,
    has_settings: bool,
) -> ParseResult<Scenario> {
    lesson(root, scope, has_settings)?;
    let (stops, skipped) = guide(root, scope, has_settings)?;
    scenario.guide = stops.into_iter().map(|stop| stop.spec).collect();
    scenario.notes.extend(skipped);
    Ok(scenario)
}

fn name(root: &ValidatedTable<'_>) -> ParseResult<String> {
    let item = root.required("name");
    let name = item.text()?;
    let is_legal = |ch: char| ch.is_ascii_lowercase() || ch.is_ascii_digit() || ch == '-';
    if !name.is_empty() && name.chars().all(is_legal) {
        return Ok(name.to_owned());
    }
    Err(item
        .error(format!("`{name}` is not a valid scenario name"))
        .help("use only lowercase letters, digits and `-`, as in lost-ack"))
}

fn kind(root: &ValidatedTable<'_>, expect: &Expectation) -> ParseResult<ScenarioKind> {
    let Some(item) = root.get("kind") else { return Ok(ScenarioKind::Story) };
    let index = KINDS.iter().position(|kind| *kind == item.raw_text());
    let kind =
        index.and_then(|index| KIND_VALUES.get(index).copied()).unwrap_or(ScenarioKind::Story);
    // A scenario of kind `measure` must specify expected counts, because it could otherwise never
    // fail.
    if kind == ScenarioKind::Measure && expect.counts.is_empty() {
        let file_error = item.error("a scenario of kind `measure` requires `counts`");
        return Err(
            file_error.help("add a key such as counts = { elections = \"<= 2\" } to [expect]")
        );
    }
    Ok(kind)
}

fn randomness(item: &KeyItem<'_>) -> ParseResult<Randomness> {
    Ok(if item.text()? == "none" { Randomness::None } else { Randomness::Seeded })
}

fn duration(root: &ValidatedTable<'_>) -> ParseResult<Duration> {
    let item = root.required("duration");
    let duration = item.time()?;
    if duration == Duration::ZERO {
        return Err(item.error("`duration` must be greater than zero"));
    }
    if duration <= DURATION_MAX {
        Ok(duration)
    } else {
        Err(item.error("`duration` must be at most 30d"))
    }
}

/// Configures the admin client with Kafka's defaults: `request.timeout.ms` is 30 s,
/// `retry.backoff.ms` is 100 ms and `default.api.timeout.ms` is 60 s.
fn admin_setup(
    clients: &ClientNames,
    profile: Profile,
    bootstrap: Vec<tribunal_model::ids::BrokerId>,
) -> AdminSetup {
    let admin = clients.all.iter().find(|(name, _)| name == ADMIN_ID);
    let process = admin.map(|(_, process)| *process).expect("every scenario has an admin client");
    let ms = |kafka: u64| match profile {
        Profile::Kafka => Duration::from_millis(kafka),
        Profile::Fast => Duration::from_millis(kafka / 10),
    };
    AdminSetup {
        process,
        name: ADMIN_ID.to_owned(),
        bootstrap,
        request_timeout: ms(30_000),
        retry_backoff: ms(100),
        api_timeout: ms(60_000),
    }
}
