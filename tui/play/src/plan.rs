//! The scenario that results from the actions so far.
//!
//! A Kafka client reads its settings when it starts, and a client in a scenario has one set of
//! settings. A change of settings therefore replaces a client with a new *instance*. The instances
//! of `c1` are called `c1`, `c1-v2` and so on in the scenario, but the playground displays all of
//! them as `c1`.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_core::config::{GroupProtocol, Profile, Value as _};
use tribunal_core::event::Acks;
use tribunal_core::ids::{BrokerSet, ProcessId};
use tribunal_core::scenario::file::{ConsumerEntry, LoadTable, ProducerEntry, Seed, Word};
use tribunal_core::scenario::internal::Effect;
use tribunal_core::scenario::{Load, Scenario, ScenarioError, ScenarioFile};
use tribunal_core::time::{Duration, Instant};

use crate::setting::{KIP_848, Setting};

/// The simulated time after which a session ends, not counting idle time that is skipped.
pub(crate) const BUSY_TIME_MAX: Duration = Duration::from_secs(2 * 3_600);
/// The length of a session including idle time.
const TOTAL_TIME_MAX: Duration = Duration::from_secs(28 * 86_400);
/// The number of brokers up to which the user can add brokers.
pub(crate) const BROKERS_MAX: u16 = 6;
/// The name of the producer that generates the steady load.
pub(crate) const LOAD: &str = "load";
/// The limits for a scenario from which a session starts.
const RATE_MAX: u64 = 1_000;
const RECORDS_MAX: u64 = 200_000;
const PARTITIONS_MAX: u32 = 200;

#[derive(Clone, Debug)]
pub(crate) struct Instance {
    /// The displayed name, and the name in the scenario.
    pub name: String,
    pub id: String,
    pub process: ProcessId,
    /// The list that defines the instance, and the ID of its table in that list.
    pub list: &'static str,
    pub table: String,
    pub group: Option<String>,
    pub is_share_consumer: bool,
    pub start: Instant,
    /// The time at which the user removed or replaced the instance.
    pub retired: Option<Instant>,
}

#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// The scenario's keys, apart from its duration and its spare brokers.
    pub values: ScenarioFile,
    /// The scenario that the session runs, with its `[[vary]]` settings selected.
    pub scenario: Arc<Scenario>,
    pub seed: u64,
    /// The topic that the actions apply to.
    pub topic: String,
    pub instances: Vec<Instance>,
    /// The values of the settings that clients read when they start.
    pub client_settings: BTreeMap<Setting, String>,
    /// The partition count that the user has requested, which the controller may not have committed
    /// yet.
    pub partitions: usize,
    pub removed_brokers: BrokerSet,
    /// The number of spare brokers that a saved scenario needs, and the number that the session
    /// has.
    pub used_spares: u16,
    spares: u16,
    /// The duration of the scenario from which the session started.
    duration: Duration,
    /// The latest time from which the run is shown.
    pub setup_end: Instant,
}

pub(crate) fn error_text(error: &ScenarioError) -> String {
    error
        .help
        .as_ref()
        .map_or_else(|| error.message.clone(), |help| format!("{} ({help})", error.message))
}

impl Plan {
    /// Creates the plan without any action. Returns an error if the playground cannot run the
    /// scenario.
    pub fn from_scenario(original: &Scenario, seed: u64) -> Result<Self, String> {
        let scenario = original.for_seed(seed).into_owned();
        check(&scenario)?;
        let topic = scenario
            .producers
            .iter()
            .map(|producer| &producer.setup.topic)
            .chain(scenario.topics.iter().map(|it| &it.name));
        let topic = topic
            .into_iter()
            .find(|name| scenario.topics.iter().any(|topic| topic.name == **name))
            .cloned();
        let values = ScenarioFile {
            name: "playground".to_owned(),
            seed: Some(Seed(seed)),
            // These keys describe or evaluate the original run, so they are wrong after any action.
            kind: None,
            story: None,
            fixed_by: None,
            sources: Vec::new(),
            expect: None,
            rules: Vec::new(),
            guide: Vec::new(),
            lesson: None,
            ..original.value_with_settings().map_err(|error| error_text(&error))?
        };
        let cluster = &scenario.cluster;
        let used_spares = cluster.brokers - cluster.initial_brokers();
        // A spare broker would need a rack or a region, and a rolling restart would start it.
        let is_fixed = !cluster.racks.is_empty()
            || !scenario.geography.regions.is_empty()
            || scenario.faults.iter().any(|fault| {
                matches!(
                    fault.action.effect,
                    Effect::RollingRestart { .. } | Effect::RollingUpgrade { .. }
                )
            });
        // With Kafka's timeouts, the default cluster needs four seconds to elect a controller and
        // to form its group.
        let is_slow_to_start =
            original.name == "playground" && values.profile == Some(Word(Profile::Kafka));
        let mut plan = Self {
            values,
            seed,
            topic: topic.ok_or("the playground needs a scenario with a topic in [[topics]]")?,
            instances: instances(&scenario),
            client_settings: client_settings(&scenario),
            partitions: 0,
            removed_brokers: BrokerSet::EMPTY,
            used_spares,
            spares: used_spares
                + if is_fixed { 0 } else { BROKERS_MAX.saturating_sub(cluster.brokers) },
            duration: scenario.duration,
            setup_end: Instant(if is_slow_to_start { 5_000_000 } else { 1_000_000 }),
            scenario: Arc::new(scenario),
        };
        // A load ends with its scenario by default, and the session is longer than the scenario.
        for (id, load) in plan.loads().collect::<Vec<_>>() {
            if let Some(table) = plan.load_mut(&id) {
                table.until = Some(load.until.into());
            }
        }
        plan.rebuild()?;
        Ok(plan)
    }

    /// Reads the scenario again after a change of the values.
    pub fn rebuild(&mut self) -> Result<(), String> {
        let end = self.time_max().plus(Duration::from_secs(60));
        self.scenario = Arc::new(self.read(end, self.spares)?.for_seed(self.seed).into_owned());
        Ok(())
    }

    /// Returns the scenario for a file, which runs at least until `end`.
    pub fn to_saved_scenario(&self, end: Instant) -> Result<Scenario, String> {
        self.read(end, self.used_spares)
    }

    fn read(&self, end: Instant, spares: u16) -> Result<Scenario, String> {
        let mut values = self.values.clone();
        let end = end.max(Instant::ZERO.plus(self.duration));
        values.duration = end.into();
        // A load that lasted for weeks would exceed the number of records that a scenario may have.
        for load in values.producers.iter_mut().filter_map(|producer| producer.load.as_mut()) {
            let until = load.from.unwrap_or_default().instant().plus(BUSY_TIME_MAX);
            if until < end {
                load.until.get_or_insert(until.into());
            }
        }
        if spares > 0 {
            values.cluster.spare_brokers = Some(spares);
        }
        Scenario::from_value(&values, "playground.toml").map_err(|error| error_text(&error))
    }

    /// Returns the time at which the session ends at the latest.
    pub fn time_max(&self) -> Instant {
        Instant::ZERO.plus(if self.scenario.skips_idle_time() {
            TOTAL_TIME_MAX
        } else {
            BUSY_TIME_MAX
        })
    }

    /// Returns the time from which the run is shown. Everything earlier is the setup of the
    /// cluster.
    pub fn start_time(&self) -> Instant {
        let sends =
            self.scenario.producers.iter().flat_map(|producer| &producer.sends).map(|(at, _)| *at);
        let faults = self.scenario.faults.iter().filter_map(|fault| fault.when.time());
        let first =
            sends.chain(faults).fold(self.setup_end.plus(Duration::from_millis(50)), Instant::min);
        Instant(first.0.saturating_sub(50_000).max(1_000))
    }

    /// Returns the displayed name of each instance that has a different name in the scenario.
    pub fn aliases(&self) -> BTreeMap<String, String> {
        self.instances
            .iter()
            .filter(|it| it.id != it.name)
            .map(|it| (it.id.clone(), it.name.clone()))
            .collect()
    }

    /// Returns the instances that the user has neither removed nor replaced by the time `now`.
    pub fn current(&self, now: Instant) -> impl DoubleEndedIterator<Item = &Instance> + Clone {
        self.instances
            .iter()
            .filter(move |instance| instance.retired.is_none_or(|retired| retired > now))
    }

    /// Returns the ID and the load of each producer that has a load.
    pub fn loads(&self) -> impl Iterator<Item = (String, Load)> {
        self.scenario
            .producers
            .iter()
            .filter_map(|producer| Some((producer.setup.name.clone(), producer.load?)))
    }

    /// Returns a producer's table, unless the producer shares a table that has a `count`.
    pub fn producer_mut(&mut self, id: &str) -> Option<&mut ProducerEntry> {
        self.values.producers.iter_mut().find(|producer| producer.id == id)
    }

    /// Returns a consumer's table, unless the consumer shares a table that has a `count`.
    pub fn consumer_mut(&mut self, id: &str) -> Option<&mut ConsumerEntry> {
        self.values.consumers.iter_mut().find(|consumer| consumer.id == id)
    }

    pub fn load_mut(&mut self, id: &str) -> Option<&mut LoadTable> {
        self.producer_mut(id)?.load.as_mut()
    }
}

fn check(scenario: &Scenario) -> Result<(), String> {
    let loads = || scenario.producers.iter().filter_map(|producer| producer.load);
    let rate: u64 = loads().map(|load| u64::from(load.rate)).sum();
    let records: u64 = loads()
        .map(|load| u64::from(load.rate) * load.until.since(load.from).as_millis() / 1_000)
        .sum();
    let partitions: u32 = scenario.topics.iter().map(|topic| topic.partitions).sum();
    let is_placeholder = |it: &tribunal_core::scenario::ConsumerSpec| {
        it.setup.config.group_id.is_none()
            && it.setup.share.is_none()
            && it.setup.assign.is_empty()
            && it.commands.is_empty()
    };
    Err(match () {
        () if scenario.chaos.is_some() => "the playground cannot run [chaos], because a new \
                                           client would change the earlier random faults; \
                                           `tribunal shrink` turns the random faults of a failing \
                                           run into scripted ones"
            .to_owned(),
        () if scenario.consumers.iter().any(is_placeholder) => "the playground cannot continue a \
                                                                session with external clients; \
                                                                use `tribunal serve --watch`"
            .to_owned(),
        () if rate > RATE_MAX => format!(
            "the scenario sends {rate} records per second, but the playground's limit is \
             {RATE_MAX}"
        ),
        () if records > RECORDS_MAX => format!(
            "the scenario sends {records} records, but the playground's limit is {RECORDS_MAX}"
        ),
        () if partitions > PARTITIONS_MAX => {
            format!(
                "the scenario has {partitions} partitions, but the playground's limit is \
                 {PARTITIONS_MAX}"
            )
        }
        () => return Ok(()),
    })
}

/// Lists a scenario's clients. If the scenario is a saved session, its instances get their
/// displayed names back.
fn instances(scenario: &Scenario) -> Vec<Instance> {
    let instance = |id: &String, process, list, start| {
        let (name, table) = (id.clone(), id.clone());
        Instance {
            name,
            id: id.clone(),
            process,
            list,
            table,
            group: None,
            is_share_consumer: false,
            start,
            retired: None,
        }
    };
    let producers = scenario.producers.iter().map(|it| Instance {
        retired: it
            .load
            .map(|load| load.until)
            .filter(|_| it.setup.name.split("-v").next() == Some(LOAD)),
        ..instance(&it.setup.name, it.setup.process, "producers", it.start)
    });
    let consumers = scenario.consumers.iter().map(|it| Instance {
        table: it.crew.clone().unwrap_or_else(|| it.setup.name.clone()),
        group: it
            .setup
            .share
            .as_ref()
            .map(|share| &share.group)
            .or(it.setup.config.group_id.as_ref())
            .map(ToString::to_string),
        is_share_consumer: it.setup.share.is_some(),
        ..instance(&it.setup.name, it.setup.process, "consumers", it.start)
    });
    let mut all: Vec<Instance> = Vec::new();
    for mut instance in producers.chain(consumers) {
        let name = instance
            .id
            .rsplit_once("-v")
            .filter(|(_, version)| version.parse::<u16>().is_ok())
            .map(|(name, _)| name);
        let is_predecessor = |existing: &&mut Instance| {
            Some(existing.name.as_str()) == name && existing.start < instance.start
        };
        if let Some(earlier) = all.iter_mut().rev().find(is_predecessor) {
            earlier.retired.get_or_insert(instance.start);
            instance.name.clone_from(&earlier.name);
        }
        all.push(instance);
    }
    all
}

/// Returns the settings of the scenario's last producer and last group member.
fn client_settings(scenario: &Scenario) -> BTreeMap<Setting, String> {
    let acks = match scenario.producers.last().map(|producer| producer.setup.config.acks) {
        Some(Acks::None) => "0",
        Some(Acks::Leader) => "1",
        Some(Acks::All) | None => "all",
    };
    let member = scenario
        .consumers
        .iter()
        .map(|consumer| &consumer.setup)
        .rfind(|setup| setup.config.group_id.is_some());
    let assignor = member.and_then(|setup| match setup.config.group_protocol {
        GroupProtocol::Consumer => Some(KIP_848.to_owned()),
        GroupProtocol::Classic => {
            setup.config.assignment_strategy.text().split(',').next().map(str::to_owned)
        }
    });
    let time = member.map_or(Duration::from_millis(1), |setup| setup.application.per_record);
    let assignor = assignor.unwrap_or_else(|| "range".to_owned());
    let consumer = scenario.consumers.iter().rfind(|it| it.setup.share.is_none());
    let isolation = consumer
        .map_or_else(|| "read_uncommitted".to_owned(), |it| it.setup.config.isolation_level.text());
    [
        (Setting::Acks, acks.to_owned()),
        (Setting::Assignor, assignor),
        (Setting::ProcessingTime, time.to_string()),
        (Setting::IsolationLevel, isolation),
    ]
    .into()
}
