//! Removes the keys of a file that contradict a setting. A user who selects a mode with `--set` means
//! that mode, whatever the file says for the other one.

use super::{Key, Scope};
use crate::file::{Config, Scalar, ScenarioFile};
use crate::resolve::consumers::CLASSIC_ONLY_KEYS;
use tribunal_model::config::{ConsumerConfig, ProducerConfig};

pub(super) fn remove_conflicts(
    file: &mut ScenarioFile,
    scope: &Scope,
    key: &Key,
    value: Option<&str>,
) {
    let Some(name) = scope.name() else { return };
    let consumer = file.consumers.iter_mut().find(|consumer| consumer.id == name);
    match (scope, consumer) {
        (Scope::Topic(_), _) if key.name() == "replication-factor" => {
            // With another replication factor, the controller places the replicas.
            for topic in file.topics.iter_mut().filter(|topic| topic.name == name) {
                let is_other = |lists: &mut Vec<Vec<u16>>| {
                    lists
                        .first()
                        .is_some_and(|list| value.is_some_and(|it| it != list.len().to_string()))
                };
                if let Some(assignment) = topic.assignment.take_if(is_other) {
                    topic.partitions = topic.partitions.or(assignment.len().try_into().ok());
                }
            }
        }
        (Scope::Producer(_), _) => {
            let producers = file.producers.iter_mut().filter(|producer| producer.id == name);
            producers.for_each(|producer| make_idempotent(&mut producer.config, key, value));
        }
        (Scope::Output(_), Some(consumer)) => {
            if let Some(writes) = consumer.processing.as_mut().and_then(|it| it.writes.as_mut()) {
                make_idempotent(&mut writes.config, key, value);
            }
        }
        (Scope::Consumer(_), Some(consumer)) => {
            let keys = ConsumerConfig::KEY;
            let is = |typed| *key == Key::Kafka(typed);
            let removed: &[&str] = match value.map(str::to_ascii_lowercase).as_deref() {
                None if is(keys.group_id) => return consumer.group = None,
                None if is(keys.group_instance_id) => return consumer.instance = None,
                Some("consumer") if is(keys.group_protocol) => &CLASSIC_ONLY_KEYS,
                Some("classic") if is(keys.group_protocol) => &["group.remote.assignor"],
                Some(mode) if key.name() == "processing.commit" && mode != "auto" => {
                    let writes = consumer.processing.as_mut().and_then(|it| it.writes.as_mut());
                    if let Some(writes) = writes.filter(|_| mode == "transaction") {
                        writes.config.shift_remove(ProducerConfig::KEY.enable_idempotence.name());
                    }
                    &["enable.auto.commit"]
                }
                _ => &[],
            };
            consumer.config.retain(|key, _| !removed.contains(&key.as_str()));
        }
        _ => {}
    }
}

/// A transactional producer is always idempotent.
fn make_idempotent(config: &mut Config, key: &Key, value: Option<&str>) {
    let keys = ProducerConfig::KEY;
    if *key == Key::Kafka(keys.transactional_id)
        && value.is_some()
        && let Some(idempotence) = config.get_mut(keys.enable_idempotence.name())
    {
        *idempotence = Scalar::Bool(true);
    }
}
