//! Translates the JSON requests of the control API into operations on a served cluster.
//! `book/src/manual/control-api.md` is the specification.
//!
//! Invariant: version 1 only grows. A key or an error code is never removed, and its meaning never
//! changes.

mod application;
mod fault;
pub(crate) mod verdict;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tribunal_core::live::Live;

use crate::control::{
    ClusterControl, ControlError, ControlErrorKind, DEFAULT_APPLICATION, Isolation, Outage,
    OutageSpec, TopicOptions, TopicRecord, create_topic,
};

/// The version of the control API.
const API_VERSION: u32 = 1;

/// An operation. Unknown keys are errors, because a misspelled requirement would otherwise let a
/// test pass.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "op", rename_all = "kebab-case", deny_unknown_fields)]
pub enum ApiRequest {
    Hello {
        api: Option<u32>,
    },
    CreateTopic {
        topic: String,
        partitions: Option<u32>,
        replication_factor: Option<u16>,
        config: Option<BTreeMap<String, Value>>,
    },
    Brokers {},
    Topics {},
    Partitions {
        topic: String,
    },
    Groups {},
    Group {
        group: String,
    },
    Records {
        topic: String,
        partition: Option<u32>,
        isolation: Option<Isolation>,
    },
    /// Evaluates the condition once. The connection's thread repeats the request until the timeout.
    Wait {
        until: String,
        timeout_ms: Option<u64>,
    },
    Fault {
        fault: Map<String, Value>,
    },
    Heal {
        id: Option<usize>,
    },
    Outage {
        name: String,
        topic: Option<String>,
        optional: Option<bool>,
    },
    InputTopic {
        topic: String,
    },
    Produce(application::ProduceRequest),
    Run(application::RunRequest),
    Instances {
        name: Option<String>,
    },
    Scale {
        name: Option<String>,
        instances: usize,
    },
    Stop {
        name: Option<String>,
    },
    Verdict(verdict::VerdictRequest),
}

/// The keys of a successful response, as a JSON object.
pub type ApiResult = Result<Value, ControlError>;

impl ApiRequest {
    pub fn execute(self, control: &mut ClusterControl, live: &mut Live) -> ApiResult {
        let done = |()| json!({});
        match self {
            Self::Hello { api } => hello(api, control, live),
            Self::CreateTopic { topic, partitions, replication_factor, config } => {
                let mut options = TopicOptions::new(&topic);
                (options.partitions, options.replication_factor) = (partitions, replication_factor);
                options.config =
                    config.into_iter().flatten().map(setting).collect::<Result<_, _>>()?;
                create_topic(live, &options).map(done)
            }
            Self::Brokers {} => Ok(json!({ "brokers": control.brokers(live) })),
            Self::Topics {} => Ok(json!({ "topics": control.topics(live) })),
            Self::Partitions { topic } => {
                Ok(json!({ "partitions": control.partitions(live, &topic)? }))
            }
            Self::Groups {} => Ok(json!({ "groups": control.groups() })),
            Self::Group { group } => Ok(json!({ "group": control.group(live, &group)? })),
            Self::Records { topic, partition, isolation } => {
                let records =
                    control.records(live, &topic, partition, isolation.unwrap_or_default())?;
                Ok(Value::from_iter([(
                    "records",
                    records.iter().map(record_json).collect::<Value>(),
                )]))
            }
            Self::Wait { until, .. } => control.check(live, &until.parse()?).map(done),
            Self::Fault { fault } => Ok(json!(control.inject(live, fault::entry(fault)?)?)),
            Self::Heal { id } => control.heal(live, id).map(done),
            Self::Outage { name, topic, optional } => {
                let mut spec: OutageSpec = name.parse()?;
                spec.topic = topic.or(spec.topic);
                control.prepare(spec, optional.unwrap_or(false));
                Ok(done(()))
            }
            Self::InputTopic { topic } => {
                control.add_input_topic(&topic);
                Ok(done(()))
            }
            Self::Produce(request) => request.execute(control, live),
            Self::Run(request) => request.execute(control, live),
            Self::Instances { name } => Ok(json!({
                "instances": control.instances(
                    name.map(|name| control.application(&name)).transpose()?
                )
            })),
            Self::Scale { name, instances } => {
                let application =
                    control.application(name.as_deref().unwrap_or(DEFAULT_APPLICATION))?;
                control.scale(live, application, instances)?;
                Ok(json!({ "instances": control.instances(Some(application)) }))
            }
            Self::Stop { name } => {
                let application = name.map(|name| control.application(&name)).transpose()?;
                control.stop_instances(live, application);
                Ok(json!({ "instances": control.instances(application) }))
            }
            Self::Verdict(request) => request.execute(control, live),
        }
    }
}

fn hello(api: Option<u32>, control: &ClusterControl, live: &Live) -> ApiResult {
    let version = env!("CARGO_PKG_VERSION");
    if let Some(requested) = api.filter(|requested| *requested != API_VERSION) {
        return Err(ControlErrorKind::UnsupportedApi.error(format!(
            "the client needs version {requested} of the control API, but tribunal {version} \
             supports version {API_VERSION}; use the program and the test kit of the same release"
        )));
    }
    let addresses: Vec<String> =
        control.brokers(live).into_iter().map(|broker| broker.address).collect();
    Ok(json!({
        "api": API_VERSION,
        "version": version,
        "bootstrap_servers": addresses.join(","),
        // JavaScript cannot represent every 64-bit integer.
        "seed": live.seed().to_string(),
        "outages": Outage::STANDARD.map(Outage::name),
        "all_outages": Outage::ALL.iter().map(|outage| outage.name()).collect::<Value>(),
        "warnings": control.warnings,
    }))
}

fn setting((key, value): (String, Value)) -> Result<(String, String), ControlError> {
    match value {
        Value::String(text) => Ok((key, text)),
        Value::Number(_) | Value::Bool(_) => Ok((key, value.to_string())),
        _ => Err(ControlErrorKind::InvalidRequest
            .error(format!("`{key}` must be a string, a number or a Boolean"))),
    }
}

fn record_json(record: &TopicRecord) -> Value {
    let encoded = |bytes: Option<&[u8]>| bytes.map(|bytes| STANDARD.encode(bytes));
    let headers = record
        .headers
        .iter()
        .map(|(key, value)| json!({ "key": key, "value": encoded(value.as_deref()) }));
    json!({
        "partition": record.partition,
        "offset": record.offset,
        "timestamp": record.timestamp,
        "key": encoded(record.key.as_deref()),
        "value": encoded(record.value.as_deref()),
        "headers": headers.collect::<Value>(),
    })
}

/// Returns the response line for a result, without the line terminator.
pub fn response(result: ApiResult) -> String {
    let is_ok = result.is_ok();
    let mut keys =
        result.unwrap_or_else(|error| json!({ "error": error.kind, "text": error.message }));
    if let Value::Object(keys) = &mut keys {
        keys.insert("ok".to_owned(), is_ok.into());
    }
    keys.to_string()
}
