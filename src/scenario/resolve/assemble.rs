//! Resolves the tables of a scenario in dependency order. Every referenced name must be defined, and
//! every time must fall within the run.

use crate::fault::Effect;
use crate::file::{Config, InvalidSettings, Protection, ScenarioFile, Settings, Time, Word};
use crate::model::geography::Geography;
use crate::model::tolerances::default_heal_time;
use crate::model::types::{
    Cluster, ConsumerSpec, Functions, ProducerSpec, Scenario, ScenarioKind, ServiceSpec,
};
use crate::origin::Origin;
use crate::problem::Damage;
use crate::problem::{At, Checked, Problem, Problems, Text, key};
use crate::resolve::admin::{admin, ignored_keys, max_partition_counts};
use crate::resolve::chaos::{chaos, complete_chaos};
use crate::resolve::client_names::{ADMIN_ID, ClientNames};
use crate::resolve::clients::ClientResolver;
use crate::resolve::cluster::{cluster, repairs, servers, variants};
use crate::resolve::expect::{expectation, rules};
use crate::resolve::members::Members;
use crate::resolve::regions::{adopt_broker_racks, geography, set_client_racks, set_racks};
use crate::resolve::scope::{NamesInScope, all_topics};
use crate::resolve::security::{security, users};
use crate::resolve::share_consumers::check_group;
use crate::resolve::timing::{clocks, disk, network};
use crate::resolve::topics::{auto_created, server_size_note, topics};
use crate::resolve::{faults, guide, kafka_rules, lesson, pins, releases, require, vary};
use crate::text::locate::Lines;
use tribunal_kafka::client::admin::AdminSetup;
use tribunal_kafka::client::application::CommitMode;
use tribunal_kafka::client::service::ServiceSetup;
use tribunal_model::choice::Randomness;
use tribunal_model::config::Profile;
use tribunal_model::context::Command;
use tribunal_model::protocol::NewTopic;
use tribunal_model::time::{Duration, Instant};

#[doc(hidden)]
pub const DURATION_MAX: Duration = Duration::from_secs(30 * 86_400);
pub(crate) const DEFAULT_SEED: u64 = 1;

/// The tables that define the names which the other tables use.
struct Foundation {
    profile: Profile,
    cluster: Cluster,
    topics: Vec<NewTopic>,
    admin: AdminSetup,
    admin_commands: Vec<(Instant, Command)>,
    members: Members,
    scope: NamesInScope,
    no_effect: Vec<String>,
}

/// Returns the scenario, which is incomplete if there are `problems`. An error is a problem that
/// prevents the other tables from being resolved. `is_changed` says whether settings have been applied.
pub(super) fn assemble(
    file: At<'_, ScenarioFile>,
    lines: &Lines,
    is_changed: bool,
    problems: &mut Problems,
) -> Checked<Scenario> {
    problems.keep(check_name(key!(file.name)));
    let Foundation {
        profile,
        cluster,
        topics,
        admin,
        admin_commands,
        members,
        scope,
        mut no_effect,
    } = foundation(file, problems)?;
    let variants = variants(&file, cluster.release);
    let releases = releases::releases(&file, &scope);
    let mut clients = ClientResolver {
        scope: &scope,
        profile,
        accepts_invalid_settings: file.invalid_settings == Some(Word(InvalidSettings::Warn)),
        mixed_releases: &releases,
        variants,
        ignored_keys: &mut no_effect,
    };
    let (producers, consumers) = resolve_clients(file, &members, &mut clients, problems);
    let services = problems.each(key!(file.services).items(), |entry| {
        let process = scope.process(&key!(entry.id))?;
        let setup = ServiceSetup {
            process,
            name: entry.id.clone(),
            bootstrap: scope.bootstrap.clone(),
            variants,
        };
        Ok(ServiceSpec { setup, start: scope.start_or_zero(key!(entry.start?))? })
    });
    let random = key!(file.chaos?).and_then(|table| problems.keep(chaos(table, &scope)));
    let (chaos, strategy) = random.unzip();
    let (no_network, no_disk) = Default::default();
    let network = problems
        .keep(network(key!(file.network?).unwrap_or(file.part(&no_network)), &scope))
        .map_or_else(|| network(file.part(&no_network), &scope), Ok)?;
    let disk = problems
        .keep(disk(key!(file.disk?).unwrap_or(file.part(&no_disk))))
        .map_or_else(|| disk(file.part(&no_disk)), Ok)?;
    let expect = key!(file.expect?).and_then(|table| problems.keep(expectation(table)));
    let mut notes = scope.ambiguous_names();
    notes.extend(server_size_note(&file.topics, &cluster));
    let entries = key!(file.faults).items().zip(&lines.faults);
    let faults = problems.each(entries, |(entry, line)| faults::fault(entry, *line, &scope));
    let injected = faults.iter().filter_map(|fault| match &fault.action.effect {
        Effect::Admin { command } => Some(command),
        _ => None,
    });
    no_effect
        .extend(ignored_keys(admin_commands.iter().map(|(_, command)| command).chain(injected)));
    let mut scenario = Scenario {
        name: file.name.clone(),
        kind: problems.keep(kind(file)).unwrap_or(ScenarioKind::Story),
        story: file.story.clone().unwrap_or_default(),
        fixed_by: file.fixed_by.clone().unwrap_or_default(),
        sources: file.sources.clone(),
        seed: file.seed.map_or(DEFAULT_SEED, |seed| seed.0),
        duration: file.duration.0,
        profile,
        luck: file.randomness.map_or(Randomness::Seeded, |randomness| randomness.0),
        heal_time: file.heal_time.map_or(default_heal_time(profile), |time| time.0),
        simulates_idle_time: file.skip_idle == Some(false),
        variants,
        repairs: repairs(&file),
        releases,
        functions: Functions::default(),
        cluster,
        network,
        geography: scope.geography.clone(),
        disk,
        topics,
        admin,
        admin_commands,
        producers,
        counted_producers: scope.clients.counted_producers.clone(),
        consumers,
        services,
        security: problems.keep(security(file, &members, &scope)).unwrap_or_default(),
        tokens: scope.tokens.clone(),
        clocks: clocks(key!(file.clocks), &scope, problems),
        faults,
        chaos,
        spares_single_copies: file
            .chaos
            .as_ref()
            .is_none_or(|it| it.protect != Some(Word(Protection::None))),
        is_swarm: file.chaos.as_ref().is_some_and(|chaos| chaos.swarm == Some(true)),
        strategy: strategy.unwrap_or_default(),
        pins: pins::choices(key!(file.choices), &scope, problems),
        vary: vary::vary(key!(file.vary), problems),
        required: require::requirements(key!(file.require), problems),
        allowed: file.allow.iter().map(|harm| harm.0).collect(),
        expect: expect.unwrap_or_default(),
        rules: rules(key!(file.rules), problems),
        guide: Vec::new(),
        no_effect,
        invalid_setting: None,
        notes,
        text: String::new(),
        file: String::new(),
        settings: Vec::new(),
        origin: Origin::default(),
    };
    kafka_rules::apply(file, &members, &scope, &mut scenario, problems);
    // The kinds of fault that are possible depend on every client and topic.
    if let Some(table) = key!(file.chaos?).filter(|_| problems.0.is_empty()) {
        let needs = &["topics", "users", "producers", "consumers", "services"];
        problems.keep(
            complete_chaos(table, &mut scenario).map_err(|problem| problem.defined_in(needs)),
        );
    }
    if let Some(table) = key!(file.lesson?) {
        problems.keep(lesson::lesson(table, &scope, is_changed));
    }
    for (entry, line) in key!(file.guide).items().zip(&lines.guide) {
        match guide::stop(entry, *line, &scope, is_changed) {
            Ok(stop) => scenario.guide.push(stop.spec),
            // The user can still watch the run if, for example, a setting has removed a partition.
            Err(problem) if is_changed => {
                scenario
                    .notes
                    .push(format!("line {line}: skipped a guide stop: {}", problem.message));
            }
            Err(problem) => problems.0.push(problem),
        }
    }
    Ok(scenario)
}

fn foundation(file: At<'_, ScenarioFile>, problems: &mut Problems) -> Checked<Foundation> {
    let profile = file.profile.map_or(Profile::Kafka, |profile| profile.0);
    let end = end(key!(file.duration))?;
    let (mut cluster, mut no_effect) = cluster(key!(file.cluster), profile)?;
    let hides_names = |problem| Problem { damage: Damage::Names, ..problem };
    let users = users(key!(file.users), &mut cluster.config).map_err(hides_names);
    let (users, tokens) = problems.keep(users).unwrap_or_default();
    let topics = topics(key!(file.topics), &cluster, &mut no_effect, problems);
    let members = Members::new(file, problems);
    let clients = ClientNames::new(file, &members)?;
    let setup = admin_setup(&clients, profile, cluster.initial_broker_ids().collect());
    let admin_commands = problems.each(key!(file.admin).items(), |entry| {
        admin(entry, &cluster, setup.request_timeout, end).map_err(hides_names)
    });
    let partitions =
        max_partition_counts(&topics, auto_created(file, &cluster, problems), &admin_commands);
    let has_applications = has_applications(&file);
    let mut scope = NamesInScope {
        cluster: cluster.clone(),
        brokers: cluster.broker_ids().collect(),
        bootstrap: setup.bootstrap.clone(),
        controllers: cluster.controllers(),
        racks: Vec::new(),
        geography: Geography::default(),
        topics: all_topics(
            partitions,
            &clients,
            &cluster.config,
            may_have_transactions(&file),
            has_applications,
        ),
        clients,
        has_applications,
        users: users.into_iter().map(|user| (user.name.clone(), user)).collect(),
        tokens,
        end,
    };
    // Regions and servers refer to processes by name, and they determine the racks.
    scope.geography =
        problems.keep(geography(file, &scope).map_err(hides_names)).unwrap_or_default();
    set_racks(&mut cluster, &scope.geography);
    let servers = servers(key!(file.servers), &cluster, &scope, &mut no_effect);
    if let Some(servers) = problems.keep(servers.map_err(hides_names)) {
        cluster.servers = servers;
    }
    no_effect.extend(adopt_broker_racks(&mut cluster));
    scope.racks = cluster.all_racks();
    Ok(Foundation {
        profile,
        cluster,
        topics,
        admin: setup,
        admin_commands,
        members,
        scope,
        no_effect,
    })
}

fn resolve_clients(
    file: At<'_, ScenarioFile>,
    members: &Members,
    clients: &mut ClientResolver<'_>,
    problems: &mut Problems,
) -> (Vec<ProducerSpec>, Vec<ConsumerSpec>) {
    let tables = problems.each(key!(file.producers).items(), |entry| {
        let producers = members.producers(entry).into_iter();
        producers
            .map(|member| clients.producer(&member).map_err(|it| member.blame(it)))
            .collect::<Checked<Vec<_>>>()
    });
    let mut consumers = Vec::new();
    problems.each(key!(file.consumers).items(), |entry| {
        for member in members.consumers(entry) {
            let consumer = clients.consumer(&member).map_err(|problem| member.blame(problem))?;
            check_group(entry, &consumer, &consumers, &clients.scope.cluster.config)?;
            consumers.push(consumer);
        }
        Ok(())
    });
    set_client_racks(&mut consumers, &clients.scope.geography);
    (tables.into_iter().flatten().collect(), consumers)
}

/// Returns whether external clients can connect. If a saved session has a `[[clocks]]` entry for
/// the admin client, then the session had external clients. The entry stores the wall-clock time of
/// the machine that ran those clients.
fn has_applications(file: &ScenarioFile) -> bool {
    let has_clients = !file.producers.is_empty() || !file.consumers.is_empty();
    !has_clients
        || !file.services.is_empty()
        || file.clocks.iter().any(|clock| clock.process == ADMIN_ID)
}

/// Returns whether a client uses transactions, or may do so with other settings. The clients cannot
/// be resolved first, because their tables refer to topics.
fn may_have_transactions(file: &ScenarioFile) -> bool {
    let has_id = |keys: &Config| keys.keys().any(|key| key.ends_with("transactional.id"));
    let commits = |keys: &Settings| keys.values().any(|value| value.to_string() == "transaction");
    let mut processing = file.consumers.iter().filter_map(|consumer| consumer.processing.as_ref());
    let producers = file.producers.iter().flat_map(|it| it.except.values().chain([&it.config]));
    let exceptions = file.consumers.iter().flat_map(|consumer| consumer.except.values());
    let alternatives = file.rules.iter().map(|rule| &rule.set);
    !file.vary.is_empty()
        || producers.chain(exceptions).chain(alternatives).any(|keys| has_id(keys) || commits(keys))
        || processing.any(|table| {
            table.commit == Some(Word(CommitMode::Transaction))
                || table.writes.as_ref().is_some_and(|writes| has_id(&writes.config))
        })
}

fn check_name(name: Text<'_>) -> Checked<()> {
    let is_legal = |ch: char| ch.is_ascii_lowercase() || ch.is_ascii_digit() || ch == '-';
    if !name.is_empty() && name.chars().all(is_legal) {
        return Ok(());
    }
    let error = name.error(format!("`{}` is not a valid scenario name", name.value));
    Err(error.help("use only lowercase letters, digits and `-`, as in lost-ack"))
}

fn kind(file: At<'_, ScenarioFile>) -> Checked<ScenarioKind> {
    let kind = file.kind.map_or(ScenarioKind::Story, |kind| kind.0);
    // Without expected counts, such a scenario could never fail.
    if kind == ScenarioKind::Measure && file.expect.as_ref().is_none_or(|it| it.counts.is_empty()) {
        let error = key!(file.kind)
            .error("a scenario of kind `measure` requires `counts`")
            .defined_in(&["expect"]);
        return Err(error.help("add a key such as counts = { elections = \"<= 2\" } to [expect]"));
    }
    Ok(kind)
}

fn end(duration: At<'_, Time>) -> Checked<Instant> {
    match duration.0 {
        Duration::ZERO => Err(duration.error("`duration` must be greater than zero")),
        span if span > DURATION_MAX => Err(duration.error("`duration` must be at most 30d")),
        _ => Ok(duration.instant()),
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
