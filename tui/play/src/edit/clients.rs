//! The edits that add, remove and replace producers and consumers.

use tribunal_core::event::keys::one_line;
use tribunal_core::ids::ProcessId;
use tribunal_core::scenario::{Document, Literal};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::narration::join_names;
use tribunal_core::trace::view::ProcessState;

use super::transactions::Phase;
use super::{Editor, Outcome, check_limit};
use crate::cluster_state::SHARE_GROUP;
use crate::plan::{Instance, LOAD, time_value};
use crate::setting::{KIP_848, Setting};

const PRODUCERS_MAX: usize = 3;
const GROUPS_MAX: usize = 3;
const MEMBERS_MAX: usize = 8;
/// The maximum number of characters in a key.
const KEY_MAX: usize = 20;
/// The number of distinct keys in the steady load.
const LOAD_KEYS: i64 = 8;
/// The time that a consumer is given to leave its group before its replacement starts.
const CLOSING_TIME: Duration = Duration::from_millis(200);
/// The keys that a new client does not take over from the client that it is modeled on.
const PER_CLIENT_KEYS: [&str; 9] =
    ["number", "start", "start-every", "count", "stop", "do", "send", "load", "instance"];

/// Writes a setting into a client's table.
fn configure(table: &mut Document, setting: Setting, value: &str) {
    let is_processing = setting == Setting::ProcessingTime;
    table.edit_table(if is_processing { "processing" } else { "config" }, |keys| match setting {
        Setting::ProcessingTime => keys.set("per-record", value),
        Setting::Assignor => {
            keys.retain(|key| {
                !["group.protocol", "partition.assignment.strategy", "group.remote.assignor"]
                    .contains(&key)
            });
            if value == KIP_848 {
                // With the consumer protocol, the broker determines both of these times.
                keys.retain(|key| !["session.timeout.ms", "heartbeat.interval.ms"].contains(&key));
                keys.set("group.protocol", "consumer");
            } else {
                keys.set("partition.assignment.strategy", value);
            }
        }
        other => keys.set(other.name(), value),
    });
}

impl Editor<'_> {
    fn instances(&self, is_match: impl Fn(&Instance) -> bool) -> Vec<Instance> {
        let is_open = |it: &&Instance| self.cluster.state(it.process) != ProcessState::Stopped;
        self.plan.current(self.at).filter(is_open).filter(|it| is_match(it)).cloned().collect()
    }

    /// Returns the keys of an instance that another client can share.
    pub(super) fn shared_keys(&self, instance: &Instance) -> Document {
        let mut table =
            self.plan.values.find_table(instance.list, "id", &instance.table).unwrap_or_default();
        table.retain(|key| !PER_CLIENT_KEYS.contains(&key));
        table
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

    /// Adds an instance with the displayed name `name`, and returns its name in the scenario.
    pub(super) fn start(
        &mut self,
        (list, name): (&'static str, &str),
        mut table: Document,
        group: Option<String>,
        start: Instant,
    ) -> String {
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
        table.set("id", &id);
        table.set("number", i64::from(number));
        table.set("start", time_value(start));
        let (name, process, is_share_consumer) =
            (name.to_owned(), ProcessId::Client(number), table.has("share-group"));
        self.plan.values.append(list, [table]);
        self.plan.instances.push(Instance {
            name,
            table: id.clone(),
            id: id.clone(),
            process,
            list,
            group,
            is_share_consumer,
            start,
            retired: None,
        });
        id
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
        let mut record = Document::from_entry("at", time_value(self.at)).with("key", key);
        if has_value {
            record.set("value", value);
        }
        self.plan.edit_client("producers", &id, |table| table.append("send", [record]));
        if needs_transaction {
            self.call(&id, "commit");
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
    fn new_producer(&self) -> Document {
        let latest = self.plan.instances.iter().rfind(|instance| instance.list == "producers");
        let mut table = latest.map(|latest| self.shared_keys(latest)).unwrap_or_default();
        table.remove("transactions");
        table.edit_table("config", |config| config.remove("transactional.id"));
        table.set("topic", self.plan.topic.as_str());
        configure(&mut table, Setting::Acks, &self.cluster.setting(Setting::Acks));
        table
    }

    pub(super) fn add_producer(&mut self) -> Outcome {
        check_limit(
            self.instances(|it| it.list == "producers" && it.name != LOAD).len(),
            PRODUCERS_MAX,
            "producers and the steady load",
        )?;
        let name = self.next_name('p');
        self.start(("producers", &name), self.new_producer(), None, self.at);
        Ok(format!("To send a record from {name}, open its menu."))
    }

    pub(super) fn start_load(&mut self, rate: u32) {
        self.stop_loads(|instance| instance.name == LOAD);
        let (mut table, from) = (self.new_producer(), time_value(self.at));
        let load = Document::from_entry("from", from).with("rate", rate).with("keys", LOAD_KEYS);
        table.set("load", load);
        self.start(("producers", LOAD), table, None, self.at);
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
    fn take_load(&mut self, producer: &Instance) -> Option<Document> {
        let (_, load) =
            self.plan.loads().find(|(id, load)| *id == producer.id && load.until > self.at)?;
        let mut rest =
            self.plan.values.find_table("producers", "id", &producer.id)?.table("load")?;
        if load.from >= self.at {
            self.plan.edit_client("producers", &producer.id, |table| table.remove("load"));
        } else {
            self.plan.change_load(&producer.id, "until", self.at);
            rest.set("from", time_value(self.at));
        }
        Some(rest)
    }

    /// Removes and returns the records that a producer has yet to send.
    fn take_sends(&mut self, producer: &Instance) -> Vec<Literal> {
        let spec = self.plan.scenario.producers.iter().find(|it| it.setup.name == producer.id);
        let is_later: Vec<bool> =
            spec.iter().flat_map(|spec| &spec.sends).map(|(at, _)| *at >= self.at).collect();
        let mut is_later = is_later.into_iter();
        let mut later = Vec::new();
        self.plan.edit_client("producers", &producer.id, |table| {
            let mut sends = table.list("send");
            later.extend(sends.extract_if(.., |_| is_later.next().unwrap_or(false)));
            if !later.is_empty() {
                table.set("send", sends);
            }
        });
        later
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
        let topic = self.plan.topic.as_str();
        let mut table =
            Document::from_entry("share-group", SHARE_GROUP).with("topics", vec![topic]);
        configure(
            &mut table,
            Setting::ProcessingTime,
            &self.cluster.setting(Setting::ProcessingTime),
        );
        self.start(
            ("consumers", &self.next_name('c')),
            table,
            Some(SHARE_GROUP.to_owned()),
            self.at,
        );
        Ok("A new share group starts at the end of the log, once its first member has an \
            assignment."
            .to_owned())
    }

    pub(super) fn add_consumer(&mut self, group: &str) -> Outcome {
        let members = self.instances(|it| it.group.as_deref() == Some(group));
        check_limit(members.len(), MEMBERS_MAX, "members of a group")?;
        if let Some(member) = members.last().filter(|member| member.is_share_consumer) {
            self.start(
                ("consumers", &self.next_name('c')),
                self.shared_keys(member),
                Some(group.to_owned()),
                self.at,
            );
            return Ok(String::new());
        }
        let model = members.last().or_else(|| {
            self.plan.instances.iter().rfind(|it| it.group.is_some() && !it.is_share_consumer)
        });
        let mut table = model.map(|model| self.shared_keys(model)).unwrap_or_default();
        table.edit_table("config", |config| {
            config.retain(|key| !["group.id", "group.instance.id"].contains(&key));
            config.set_default("auto.offset.reset", "earliest");
        });
        if members.is_empty() {
            table.retain(|key| ["config", "user"].contains(&key));
            table.set("topics", vec![self.plan.topic.as_str()]);
            [Setting::Assignor, Setting::ProcessingTime, Setting::IsolationLevel]
                .into_iter()
                .for_each(|it| configure(&mut table, it, &self.cluster.setting(it)));
        }
        table.set("group", group);
        self.start(("consumers", &self.next_name('c')), table, Some(group.to_owned()), self.at);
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
            ProcessState::Up => self.fault(self.at, "shutdown", instance.id.as_str()),
            ProcessState::Paused => self.fault(self.at, "crash", instance.id.as_str()),
            ProcessState::NotStarted => self.fault(
                self.at.max(Instant(instance.start.0 + 1)),
                "shutdown",
                instance.id.as_str(),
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
            // An instance that has not started has not read its settings yet.
            if old.start >= self.at {
                self.plan.edit_client(old.list, &old.id, |table| configure(table, setting, value));
                continue;
            }
            let mut table = self.shared_keys(&old);
            match self.cluster.transaction_phase(&old.name) {
                Phase::Open => {
                    return Err(format!(
                        "{} has an open transaction. Commit or abort it first.",
                        old.name
                    ));
                }
                // Only `acks=all` supports transactions.
                Phase::Ready | Phase::Expired => {
                    table.edit_table("config", |config| config.remove("transactional.id"));
                }
                Phase::Scripted | Phase::NotTransactional => {}
            }
            configure(&mut table, setting, value);
            if let Some(load) = self.take_load(&old) {
                table.set("load", load);
            }
            table.set_list("send", self.take_sends(&old));
            self.close(&old);
            let consumer = self.plan.scenario.consumers.iter().find(|it| it.setup.name == old.id);
            let delay = consumer
                .map_or(Duration::ZERO, |it| CLOSING_TIME.plus(it.setup.application.per_record));
            self.start((old.list, &old.name), table, old.group.clone(), self.at.plus(delay));
            names.push(old.name);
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
}
