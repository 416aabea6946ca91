//! The edits that add, remove and replace producers and consumers.

use tribunal_core::config::{ConsumerConfig, KafkaKey, ProducerConfig};
use tribunal_core::event::TransactionCall;
use tribunal_core::event::keys::one_line;
use tribunal_core::ids::ProcessId;
use tribunal_core::scenario::file::{
    Config, ConsumerEntry, LoadTable, ProducerEntry, RecordRate, Scalar, SendEntry,
};
use tribunal_core::scenario::internal::Effect;
use tribunal_core::scenario::{ScenarioFile, Scope, read_time};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::narration::join_names;
use tribunal_core::trace::view::ProcessState;

use super::transactions::Phase;
use super::{Editor, Outcome, check_limit};
use crate::cluster_state::SHARE_GROUP;
use crate::plan::{Instance, LOAD, error_text};
use crate::setting::{KIP_848, Setting};

const PRODUCERS_MAX: usize = 3;
const GROUPS_MAX: usize = 3;
const MEMBERS_MAX: usize = 8;
/// The maximum number of characters in a key.
const KEY_MAX: usize = 20;
/// The number of distinct keys in the steady load.
const LOAD_KEYS: u32 = 8;
/// The time that a consumer is given to leave its group before its replacement starts.
const CLOSING_TIME: Duration = Duration::from_millis(200);

pub(super) fn set_key(config: &mut Config, key: KafkaKey, value: &str) {
    config.insert(key.to_string(), Scalar::new(&value));
}

fn remove_keys(config: &mut Config, keys: &[KafkaKey]) {
    for key in keys {
        config.shift_remove(key.name());
    }
}

/// Writes a setting into a consumer's table.
fn configure(table: &mut ConsumerEntry, setting: Setting, value: &str) -> Result<(), String> {
    let key = ConsumerConfig::KEY;
    let config = &mut table.config;
    match setting {
        Setting::ProcessingTime => {
            table.processing.get_or_insert_default().per_record = Some(read_time(value)?.into());
        }
        Setting::Assignor => {
            remove_keys(
                config,
                &[key.group_protocol, key.assignment_strategy, key.group_remote_assignor],
            );
            if value == KIP_848 {
                // With the consumer protocol, the broker determines both of these times.
                remove_keys(config, &[key.session_timeout, key.heartbeat_interval]);
                set_key(config, key.group_protocol, "consumer");
            } else {
                set_key(config, key.assignment_strategy, value);
            }
        }
        Setting::IsolationLevel => set_key(config, key.isolation_level, value),
        other => unreachable!("{other:?} is not a setting of a consumer"),
    }
    Ok(())
}

impl Editor<'_> {
    fn instances(&self, is_match: impl Fn(&Instance) -> bool) -> Vec<Instance> {
        let is_open = |it: &&Instance| self.cluster.state(it.process) != ProcessState::Stopped;
        self.plan.current(self.at).filter(is_open).filter(|it| is_match(it)).cloned().collect()
    }

    /// Returns the keys of a producer that another producer can share.
    pub(super) fn producer_like(&self, model: &Instance) -> ProducerEntry {
        let table = self.plan.values.producers.iter().find(|table| table.id == model.table);
        ProducerEntry {
            count: None,
            r#do: Vec::new(),
            send: Vec::new(),
            load: None,
            ..table.cloned().unwrap_or_default()
        }
    }

    /// Returns the keys of a consumer that another consumer can share. They include the consumer's
    /// own settings in `except`.
    fn consumer_like(&self, model: &Instance) -> Result<ConsumerEntry, String> {
        let table = self.plan.values.consumers.iter().find(|table| table.id == model.table);
        let mut table = table.cloned().unwrap_or_default();
        if let Some(own) = std::mem::take(&mut table.except).get(&model.id) {
            let scope = Scope::Consumer(table.id.clone());
            let settings = own.iter().map(|(key, value)| (scope.setting(key), value.to_string()));
            let mut file = ScenarioFile { consumers: vec![table], ..ScenarioFile::default() };
            file.set(&Vec::from_iter(settings)).map_err(|error| error_text(&error))?;
            table = file.consumers.remove(0);
        }
        Ok(ConsumerEntry {
            count: None,
            start_every: None,
            stop: None,
            r#do: None,
            instance: None,
            ..table
        })
    }

    fn is_taken(&self, id: &str) -> bool {
        self.plan.instances.iter().any(|it| it.id == id || it.table == id)
            || self.plan.scenario.services.iter().any(|it| it.setup.name == id)
    }

    fn next_name(&self, prefix: char) -> String {
        (1..)
            .map(|number: u32| format!("{prefix}{number}"))
            .find(|name| !self.is_taken(name))
            .unwrap_or_default()
    }

    /// Returns a new instance with the displayed name `name`, and the number of its client.
    fn new_instance(&self, list: &'static str, name: &str, start: Instant) -> (Instance, u16) {
        let versions = (2..).map(|version: u32| format!("{name}-v{version}"));
        let id = std::iter::once(name.to_owned())
            .chain(versions)
            .find(|id| !self.is_taken(id))
            .unwrap_or_default();
        // An explicit number leaves the IDs of the existing clients unchanged. The admin client has
        // a number too.
        let number =
            u16::try_from(self.plan.instances.len() + self.plan.scenario.services.len() + 2)
                .unwrap_or(u16::MAX);
        let instance = Instance {
            name: name.to_owned(),
            table: id.clone(),
            id,
            process: ProcessId::Client(number),
            list,
            group: None,
            is_share_consumer: false,
            start,
            retired: None,
        };
        (instance, number)
    }

    /// Adds a producer with the displayed name `name`, and returns its name in the scenario.
    pub(super) fn start_producer(&mut self, name: &str, mut table: ProducerEntry) -> String {
        let (instance, number) = self.new_instance("producers", name, self.at);
        let id = instance.id.clone();
        table.id.clone_from(&id);
        table.number = Some(number);
        table.start = Some(self.at.into());
        self.plan.values.producers.push(table);
        self.plan.instances.push(instance);
        id
    }

    fn start_consumer(
        &mut self,
        name: &str,
        mut table: ConsumerEntry,
        group: Option<String>,
        start: Instant,
    ) {
        let (instance, number) = self.new_instance("consumers", name, start);
        let is_share_consumer = table.share_group.is_some();
        table.id.clone_from(&instance.id);
        table.number = Some(number);
        table.start = Some(start.into());
        self.plan.values.consumers.push(table);
        self.plan.instances.push(Instance { group, is_share_consumer, ..instance });
    }

    pub(super) fn send(&mut self, producer: &str, key: &str, has_value: bool) -> Outcome {
        if key.is_empty() || key.chars().count() > KEY_MAX || one_line(key) != key {
            return Err(format!(
                "A key in the playground has 1 to {KEY_MAX} printable characters."
            ));
        }
        let needs_transaction =
            matches!(self.cluster.transaction_phase(producer), Phase::Ready | Phase::Expired);
        let id = if needs_transaction {
            self.open_transaction(producer)?
        } else {
            self.find(producer)?.id
        };
        let value = format!(
            "record {}",
            self.plan.scenario.producers.iter().map(|it| it.sends.len()).sum::<usize>() + 1
        );
        if let Some(table) = self.plan.producer_mut(&id) {
            table.send.push(SendEntry {
                at: self.at.into(),
                key: Some(key.to_owned()),
                value: has_value.then_some(value),
                ..SendEntry::default()
            });
        }
        if needs_transaction {
            self.call(&id, TransactionCall::Commit);
            return Ok(format!(
                "{producer} has a transactional.id, so it begins and commits a transaction for \
                 this record."
            ));
        }
        if !has_value && !self.cluster.is_compacted() {
            return Ok("A tombstone removes the earlier records of its key only if \
                       cleanup.policy is compact."
                .to_owned());
        }
        Ok(String::new())
    }

    /// Returns the keys for a new producer, which has the configuration of the latest producer.
    fn new_producer(&self) -> ProducerEntry {
        let latest = self.plan.instances.iter().rfind(|instance| instance.list == "producers");
        let mut table = latest.map(|latest| self.producer_like(latest)).unwrap_or_default();
        table.transactions = None;
        table.topic.clone_from(&self.plan.topic);
        remove_keys(&mut table.config, &[ProducerConfig::KEY.transactional_id]);
        set_key(&mut table.config, ProducerConfig::KEY.acks, &self.cluster.setting(Setting::Acks));
        table
    }

    pub(super) fn add_producer(&mut self) -> Outcome {
        check_limit(
            self.instances(|it| it.list == "producers" && it.name != LOAD).len(),
            PRODUCERS_MAX,
            "producers and the steady load",
        )?;
        let name = self.next_name('p');
        self.start_producer(&name, self.new_producer());
        Ok(format!("To send a record from {name}, open its menu."))
    }

    pub(super) fn start_load(&mut self, rate: u32) {
        self.stop_loads(|instance| instance.name == LOAD);
        let load = LoadTable {
            from: Some(self.at.into()),
            rate: RecordRate::per_second(rate),
            keys: Some(LOAD_KEYS),
            ..LoadTable::default()
        };
        self.start_producer(LOAD, ProducerEntry { load: Some(load), ..self.new_producer() });
    }

    pub(super) fn stop_loads(&mut self, is_match: impl Fn(&Instance) -> bool) {
        for instance in self.instances(|it| it.list == "producers" && is_match(it)) {
            self.take_load(&instance);
            if instance.name == LOAD {
                self.retire(&instance, self.at);
            }
        }
    }

    /// Ends a producer's load, and returns the part that it has yet to send.
    fn take_load(&mut self, producer: &Instance) -> Option<LoadTable> {
        let (_, load) =
            self.plan.loads().find(|(id, load)| *id == producer.id && load.until > self.at)?;
        if load.from >= self.at {
            return self.plan.producer_mut(&producer.id)?.load.take();
        }
        let table = self.plan.load_mut(&producer.id)?;
        let rest = LoadTable { from: Some(self.at.into()), ..table.clone() };
        table.until = Some(self.at.into());
        Some(rest)
    }

    /// Removes and returns the records that a producer has yet to send.
    fn take_sends(&mut self, producer: &Instance) -> Vec<SendEntry> {
        let Some(table) = self.plan.producer_mut(&producer.id) else { return Vec::new() };
        table.send.extract_if(.., |send| send.at.instant() >= self.at).collect()
    }

    fn retire(&mut self, instance: &Instance, at: Instant) {
        self.plan
            .instances
            .iter_mut()
            .filter(|existing| existing.id == instance.id)
            .for_each(|existing| existing.retired = Some(at));
    }

    pub(super) fn add_group(&mut self) -> Outcome {
        check_limit(self.cluster.groups().len(), GROUPS_MAX, "consumer groups")?;
        self.add_consumer(&self.cluster.next_group())
    }

    /// Adds a share group without `group-config`, because that key takes effect at the start of the
    /// run and would change the past.
    pub(super) fn add_share_group(&mut self) -> Outcome {
        check_limit(self.cluster.groups().len(), GROUPS_MAX, "consumer groups")?;
        let mut table = ConsumerEntry {
            share_group: Some(SHARE_GROUP.to_owned()),
            topics: Some(vec![self.plan.topic.clone()]),
            ..ConsumerEntry::default()
        };
        let time = self.cluster.setting(Setting::ProcessingTime);
        configure(&mut table, Setting::ProcessingTime, &time)?;
        self.start_consumer(&self.next_name('c'), table, Some(SHARE_GROUP.to_owned()), self.at);
        Ok("A new share group starts at the end of the log, once its first member has an \
            assignment."
            .to_owned())
    }

    pub(super) fn add_consumer(&mut self, group: &str) -> Outcome {
        let members = self.instances(|it| it.group.as_deref() == Some(group));
        check_limit(members.len(), MEMBERS_MAX, "members of a group")?;
        if let Some(member) = members.last().filter(|member| member.is_share_consumer) {
            let table = self.consumer_like(member)?;
            self.start_consumer(&self.next_name('c'), table, Some(group.to_owned()), self.at);
            return Ok(String::new());
        }
        let model = members.last().or_else(|| {
            self.plan.instances.iter().rfind(|it| it.group.is_some() && !it.is_share_consumer)
        });
        let mut table =
            model.map(|model| self.consumer_like(model)).transpose()?.unwrap_or_default();
        let key = ConsumerConfig::KEY;
        remove_keys(&mut table.config, &[key.group_id, key.group_instance_id]);
        if !table.config.contains_key(key.auto_offset_reset.name()) {
            set_key(&mut table.config, key.auto_offset_reset, "earliest");
        }
        if members.is_empty() {
            table = ConsumerEntry {
                config: table.config,
                user: table.user,
                topics: Some(vec![self.plan.topic.clone()]),
                ..ConsumerEntry::default()
            };
            for setting in [Setting::Assignor, Setting::ProcessingTime, Setting::IsolationLevel] {
                configure(&mut table, setting, &self.cluster.setting(setting))?;
            }
        }
        table.group = Some(group.to_owned());
        self.start_consumer(&self.next_name('c'), table, Some(group.to_owned()), self.at);
        Ok(String::new())
    }

    pub(super) fn remove_clients(&mut self, is_match: impl Fn(&Instance) -> bool) {
        for instance in self.instances(is_match) {
            self.take_load(&instance);
            self.take_sends(&instance);
            self.close(&instance);
        }
    }

    /// Retires an instance. A simulated producer has no shutdown, so it only completes its pending
    /// sends, as `close()` does.
    pub(super) fn close(&mut self, instance: &Instance) {
        self.retire(instance, self.at);
        match self.cluster.state(instance.process) {
            _ if instance.list == "producers" => {}
            ProcessState::Up => self.fault(self.at, &Effect::ShutDown, instance.id.clone()),
            ProcessState::Paused => self.fault(self.at, &Effect::Crash, instance.id.clone()),
            ProcessState::NotStarted => self.fault(
                self.at.max(Instant(instance.start.0 + 1)),
                &Effect::ShutDown,
                instance.id.clone(),
            ),
            _ => {}
        }
    }

    /// Replaces the clients that a setting applies to, and returns a remark about them.
    pub(super) fn set_for_clients(&mut self, setting: Setting, value: &str) -> Outcome {
        self.plan.client_settings.insert(setting, value.to_owned());
        let mut names = Vec::new();
        let applies = |instance: &Instance| match setting {
            Setting::Acks => instance.list == "producers",
            Setting::Assignor => instance.group.is_some() && !instance.is_share_consumer,
            Setting::IsolationLevel => instance.list == "consumers" && !instance.is_share_consumer,
            _ => instance.group.is_some(),
        };
        for old in self.instances(applies) {
            if setting == Setting::Acks {
                self.set_for_producer(&old, value)?;
            } else {
                self.set_for_consumer(&old, setting, value)?;
            }
            if self.has_read_settings(&old) {
                names.push(old.name);
            }
        }
        Ok(match names.len() {
            0 => String::new(),
            count => format!(
                "A client reads its settings at startup, so {} {}.",
                join_names(&names),
                if count == 1 { "restarts" } else { "restart" }
            ),
        })
    }

    fn has_read_settings(&self, instance: &Instance) -> bool {
        instance.start < self.at
    }

    fn set_for_producer(&mut self, old: &Instance, acks: &str) -> Result<(), String> {
        let key = ProducerConfig::KEY;
        if !self.has_read_settings(old) {
            if let Some(table) = self.plan.producer_mut(&old.id) {
                set_key(&mut table.config, key.acks, acks);
            }
            return Ok(());
        }
        let mut table = self.producer_like(old);
        match self.cluster.transaction_phase(&old.name) {
            Phase::Open => {
                let name = &old.name;
                return Err(format!("{name} has an open transaction. Commit or abort it first."));
            }
            // Only `acks=all` supports transactions.
            Phase::Ready | Phase::Expired => {
                remove_keys(&mut table.config, &[key.transactional_id]);
            }
            Phase::Scripted | Phase::NotTransactional => {}
        }
        set_key(&mut table.config, key.acks, acks);
        table.load = self.take_load(old);
        table.send = self.take_sends(old);
        self.close(old);
        self.start_producer(&old.name, table);
        Ok(())
    }

    fn set_for_consumer(
        &mut self,
        old: &Instance,
        setting: Setting,
        value: &str,
    ) -> Result<(), String> {
        if !self.has_read_settings(old) {
            let table = self.plan.consumer_mut(&old.id);
            return table.map_or(Ok(()), |table| configure(table, setting, value));
        }
        let mut table = self.consumer_like(old)?;
        configure(&mut table, setting, value)?;
        self.close(old);
        let spec = self.plan.scenario.consumers.iter().find(|spec| spec.setup.name == old.id);
        let delay = spec
            .map_or(Duration::ZERO, |spec| CLOSING_TIME.plus(spec.setup.application.per_record));
        self.start_consumer(&old.name, table, old.group.clone(), self.at.plus(delay));
        Ok(())
    }
}
