//! The operations that write a test's input and start its application.

use std::collections::BTreeMap;
use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use tribunal_core::live::Live;
use tribunal_core::time::Duration;

use super::ApiResult;
use crate::control::{
    ClusterControl, ControlError, ControlErrorKind, DEFAULT_APPLICATION, InputRecord,
};
use crate::instances::{ApplicationOptions, RUN_TOKEN_VARIABLE};

const PRODUCE_TIMEOUT_MS: u64 = 30_000;
/// The minimum length of the secret for `run`.
const TOKEN_MIN: usize = 16;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProduceRequest {
    topic: String,
    records: Vec<RecordJson>,
    timeout_ms: Option<u64>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct RecordJson {
    key: Option<String>,
    value: Option<String>,
    headers: Option<Vec<HeaderJson>>,
    partition: Option<u32>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct HeaderJson {
    key: String,
    value: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunRequest {
    command: Vec<String>,
    run_token: Option<String>,
    instances: Option<usize>,
    name: Option<String>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    directory: Option<PathBuf>,
    #[serde(default)]
    restart_on_failure: bool,
}

fn decode(text: Option<String>) -> Result<Option<Bytes>, ControlError> {
    let invalid = |error| {
        ControlErrorKind::InvalidRequest
            .error(format!("a key or a value is not valid Base64: {error}"))
    };
    text.map(|text| STANDARD.decode(text).map(Bytes::from).map_err(invalid)).transpose()
}

impl ProduceRequest {
    pub(super) fn execute(self, control: &mut ClusterControl, live: &mut Live) -> ApiResult {
        let mut records = Vec::new();
        for RecordJson { key, value, headers, partition } in self.records {
            let headers =
                headers.into_iter().flatten().map(|header| Ok((header.key, decode(header.value)?)));
            let headers = headers.collect::<Result<_, ControlError>>()?;
            records.push(InputRecord {
                key: decode(key)?,
                value: decode(value)?,
                headers,
                partition,
            });
        }
        let timeout = Duration(self.timeout_ms.unwrap_or(PRODUCE_TIMEOUT_MS).saturating_mul(1_000));
        let positions = control.produce(live, &self.topic, records, timeout)?;
        let records: Value = positions
            .iter()
            .map(|(partition, offset)| json!({ "partition": partition, "offset": offset }))
            .collect();
        Ok(json!({ "records": records }))
    }
}

impl RunRequest {
    pub(super) fn execute(self, control: &mut ClusterControl, live: &mut Live) -> ApiResult {
        self.check_token()?;
        if self.command.is_empty() {
            return Err(ControlErrorKind::InvalidRequest.error("`command` must contain a program"));
        }
        let options = ApplicationOptions {
            name: self.name.unwrap_or_else(|| DEFAULT_APPLICATION.to_owned()),
            command: self.command,
            variables: self.env.into_iter().map(|(name, value)| (name, value.into())).collect(),
            directory: self.directory,
            restarts_on_failure: self.restart_on_failure,
            ..ApplicationOptions::default()
        };
        control.monitor.shared.outages.borrow_mut().ignores_other_clients = true;
        let application = control.run_application(live, options, self.instances.unwrap_or(1))?;
        Ok(json!({ "instances": control.instances(Some(application)) }))
    }

    /// Any local user can connect to the control port, but only the process that started the
    /// cluster knows its environment.
    #[allow(clippy::disallowed_methods, reason = "the secret does not influence the simulation")]
    fn check_token(&self) -> Result<(), ControlError> {
        let secret =
            std::env::var(RUN_TOKEN_VARIABLE).ok().filter(|secret| secret.len() >= TOKEN_MIN);
        // Comparing hashes keeps the time of the comparison from revealing a prefix of the secret.
        let hash = |text: &str| ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
        if secret
            .zip(self.run_token.as_deref())
            .is_some_and(|(secret, presented)| hash(&secret).as_ref() == hash(presented).as_ref())
        {
            return Ok(());
        }
        Err(ControlErrorKind::Rejected.error(format!(
            "`run` needs a secret of at least {TOKEN_MIN} characters in the variable \
             {RUN_TOKEN_VARIABLE} of `tribunal serve`, and the same secret in the key `run_token`"
        )))
    }
}
