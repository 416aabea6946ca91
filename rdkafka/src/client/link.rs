//! The connection between a client object and its simulated client, and the errors that concern the
//! client as a whole.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use tribunal::config::Owner;
use tribunal::context::{ClientCall, ClientReply, Command, Disconnection, DisconnectionCause};
use tribunal::protocol::Response;
use tribunal::service::client::{KafkaClient, bootstrap_servers, monotonic_clock, wall_clock};
use tribunal::{BrokerId, Duration, Instant};

use crate::config::{Config, Role, simulated};
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::statistics::Statistics;
use crate::util::{Timeout, locked};

/// The time for which librdkafka does not repeat a connection's error.
const ERROR_SUPPRESSION_TIME: Duration = Duration::from_secs(30);

/// An event that a poll passes to the client's context.
#[derive(Debug)]
pub(crate) enum Report {
    Error(RDKafkaErrorCode, String),
    /// An error after which the client is unusable.
    Fatal(RDKafkaErrorCode, String),
    Statistics(Box<Statistics>),
}

#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) kafka: KafkaClient,
    client_id: String,
    role: Role,
    pub(crate) has_no_brokers: bool,
    pub(crate) created: Instant,
    /// The value of `reconnect.backoff.max.ms`, which limits how often the client reports that all
    /// brokers are down.
    max_backoff: Duration,
    /// The admin client for cluster queries, which is created on first use.
    admin: OnceLock<KafkaClient>,
    errors: Mutex<Errors>,
}

#[derive(Debug, Default)]
struct Errors {
    fatal: Option<(RDKafkaErrorCode, String)>,
    /// The time at which each connection last reported a refusal. The flag marks the connection to
    /// the group coordinator.
    refused_at: BTreeMap<(BrokerId, bool), Instant>,
    all_down_at: Option<Instant>,
}

impl Link {
    /// Validates a configuration and creates a simulated client from it.
    pub(crate) fn open(config: &Config, role: Role) -> KafkaResult<Self> {
        // librdkafka creates an admin client as a producer.
        if let Some(conflict) = config.conflict(role.owner().unwrap_or(Owner::Producer)) {
            return Err(KafkaError::ClientCreation(conflict.message.to_owned()));
        }
        let (client_id, settings) = (config.text("client.id"), simulated::settings(config));
        let kafka = match role {
            Role::Producer => KafkaClient::producer(client_id, simulated::producer(config)?),
            Role::Consumer => KafkaClient::consumer(client_id, simulated::consumer(config)?),
            Role::Admin => KafkaClient::admin(client_id),
        };
        let kafka = kafka.ok_or_else(|| {
            let reason = "this code is not running in a simulated service: run it with \
                          `tribunal::service`, and create clients in its tasks or \
                          `spawn_blocking` closures instead of in `thread::spawn`";
            KafkaError::ClientCreation(reason.to_owned())
        })?;
        if role != Role::Admin {
            kafka.call_one_way(ClientCall::Configure(Box::new(settings)));
        }
        simulated::warn_of_ignored_keys(config, role);
        Ok(Self {
            kafka,
            client_id: client_id.to_owned(),
            role,
            has_no_brokers: settings.has_no_brokers,
            created: monotonic_clock().unwrap_or_default(),
            max_backoff: config.duration("reconnect.backoff.max.ms"),
            admin: OnceLock::new(),
            errors: Mutex::default(),
        })
    }

    /// Sends an admin command to the cluster. Returns its error, if any, and the responses that it
    /// received.
    pub(crate) fn send_command(
        &self,
        command: Command,
        timeout: Timeout,
    ) -> (Option<RDKafkaErrorCode>, Vec<Response>) {
        if self.has_no_brokers {
            tribunal::service::sleep(if let Timeout::After(time) = timeout {
                time
            } else {
                std::time::Duration::MAX
            });
            return (Some(RDKafkaErrorCode::BrokerTransportFailure), Vec::new());
        }
        let admin = self.admin.get_or_init(|| {
            KafkaClient::admin(&self.client_id).unwrap_or_else(|| self.kafka.clone())
        });
        match admin.call(ClientCall::Administer(Box::new(command))).wait(timeout.to_simulated()) {
            Some(ClientReply::Answered(code, responses)) => {
                (code.map(RDKafkaErrorCode::from_simulated), responses)
            }
            _ => (Some(RDKafkaErrorCode::OperationTimedOut), Vec::new()),
        }
    }

    /// Like [`Link::send_command`], but returns only the error if there is one.
    pub(crate) fn query(
        &self,
        command: Command,
        timeout: Timeout,
    ) -> Result<Vec<Response>, RDKafkaErrorCode> {
        let (error, responses) = self.send_command(command, timeout);
        error.map_or(Ok(responses), Err)
    }

    /// Returns whether a destructor may wait for the cluster. After a crash or a panic, nothing
    /// would end the wait.
    pub(crate) fn can_block(&self) -> bool {
        self.kafka.is_alive() && !std::thread::panicking()
    }

    pub(crate) fn fatal_error(&self) -> Option<(RDKafkaErrorCode, String)> {
        locked(&self.errors).fatal.clone()
    }

    /// Marks the client as unusable. Returns the report for the context, unless the client already
    /// had a fatal error.
    pub(crate) fn fail(&self, code: RDKafkaErrorCode) -> Option<Report> {
        let fatal = &mut locked(&self.errors).fatal;
        fatal.is_none().then(|| Report::Fatal(code, fatal.insert((code, code.message())).1.clone()))
    }

    /// Returns the errors that librdkafka reports for a lost connection. A closed connection or a
    /// request timeout is not an error by itself, but the refusal of the next attempt is
    /// (`rd_kafka_broker_set_error`, `rd_kafka_broker_set_state`).
    pub(crate) fn on_disconnect(
        &self,
        Disconnection { broker, is_coordinator, cause, down }: Disconnection,
    ) -> Vec<Report> {
        let (mut errors, now) = (locked(&self.errors), monotonic_clock().unwrap_or_default());
        let name = format!(
            "{}b{}:9092/{}",
            if is_coordinator { "GroupCoordinator: " } else { "" },
            broker.0,
            broker.0
        );
        let mut reports = Vec::new();
        match cause {
            DisconnectionCause::Refused => {
                if errors
                    .refused_at
                    .get(&(broker, is_coordinator))
                    .is_none_or(|last| now.since(*last) >= ERROR_SUPPRESSION_TIME)
                {
                    errors.refused_at.insert((broker, is_coordinator), now);
                    reports.push(Report::Error(
                        RDKafkaErrorCode::BrokerTransportFailure,
                        format!("{name}: Connection refused"),
                    ));
                }
            }
            _ => {
                // The connection had been established, so its next error is a new error.
                errors.refused_at.remove(&(broker, is_coordinator));
                errors.all_down_at.take_if(|_| !is_coordinator && down.len() == 1);
            }
        }
        let brokers = bootstrap_servers().unwrap_or_default().split(',').count();
        if !is_coordinator
            && down.len() == brokers
            && errors.all_down_at.is_none_or(|last| now.since(last) > self.max_backoff)
        {
            errors.all_down_at = Some(now);
            reports.push(Report::Error(
                RDKafkaErrorCode::AllBrokersDown,
                format!("{brokers}/{brokers} brokers are down"),
            ));
        }
        reports
    }

    /// Returns statistics that hold only the client's identity and the time.
    pub(crate) fn statistics(&self) -> Box<Statistics> {
        let client_type = if self.role == Role::Consumer { "consumer" } else { "producer" };
        let now = monotonic_clock().unwrap_or_default();
        Box::new(Statistics {
            name: format!(
                "{}#{client_type}-{}",
                self.client_id,
                u32::from(self.kafka.number()) + 1
            ),
            client_id: self.client_id.clone(),
            client_type: client_type.to_owned(),
            ts: now.0.cast_signed(),
            time: wall_clock().unwrap_or_default().0 / 1_000,
            age: now.since(self.created).0.cast_signed(),
            ..Statistics::default()
        })
    }
}
