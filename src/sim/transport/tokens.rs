//! The OAuth bearer tokens of users who authenticate with SASL/OAUTHBEARER.
//!
//! An identity provider issues a token that is valid for a fixed lifetime. A client requests the
//! next token after 80% of that lifetime, which is the default of both the Java client
//! (`sasl.login.refresh.window.factor`) and librdkafka. A broker checks the token against its own
//! clock, and ends the connection's session when the token expires (KIP-368). A failed refresh
//! therefore has no visible effect until the old token expires, and then every connection of the
//! user fails at the same time.
//!
//! The identity provider is not a process, and it uses the operator's clock.
//!
//! Kafka differs: all clients of a user share one token, and they receive a new token as soon as an
//! outage ends. Each real client has its own token and retries a failed refresh after a delay.

use std::sync::Arc;

use crate::env::SimEnv;
use crate::faults::FaultTask;
use tribunal_model::event::{FaultIndex, WorldFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{CausalContext, Duration, Instant};
use tribunal_scenario::TokenSpec;

/// The token that a user's clients currently present.
#[derive(Clone, Debug)]
pub(super) struct UserToken {
    /// The index among the users who have tokens.
    number: u32,
    spec: TokenSpec,
    issued: Instant,
    /// The cause of the coming expiry, if the refresh has failed.
    failed_refresh: Option<CausalContext>,
    is_expired: bool,
    /// The active `token-outage` faults, each with the event at which it fired.
    outages: Vec<(FaultIndex, CausalContext)>,
}

impl UserToken {
    /// Issues a token now, and schedules its refresh or expiry.
    pub(super) fn issue(number: u32, spec: TokenSpec, env: &mut SimEnv) -> Self {
        let token = Self {
            number,
            spec,
            issued: env.now,
            failed_refresh: None,
            is_expired: false,
            outages: Vec::new(),
        };
        env.schedule_fault(token.next_change(), FaultTask::Token(number));
        token
    }

    pub(super) fn is_for(&self, user: &str) -> bool {
        self.spec.user == user
    }

    /// Returns the times at which the token was issued and expires.
    pub(super) fn validity(&self) -> (Instant, Instant) {
        (self.issued, self.expiry())
    }

    fn expiry(&self) -> Instant {
        self.issued.plus(self.spec.lifetime)
    }

    /// Returns the time of the refresh, or of the expiry if the token is never refreshed.
    fn next_change(&self) -> Instant {
        if self.spec.is_refreshed {
            self.issued.plus(Duration(self.spec.lifetime.0 / 5 * 4))
        } else {
            self.expiry()
        }
    }

    /// Refreshes the token or reports its expiry. Does nothing if neither is due.
    pub(super) fn update(&mut self, env: &mut SimEnv) {
        if env.now < self.next_change() {
            return;
        }
        let user = Arc::new(self.spec.user.clone());
        if self.spec.is_refreshed && self.outages.is_empty() {
            env.emit(
                ProcessId::World,
                CausalContext::NONE,
                WorldFact::TokenRefreshed { user: Arc::clone(&user) },
            );
            *self = Self::issue(self.number, self.spec.clone(), env);
        } else if let Some((fault, causal_context)) =
            self.outages.last().copied().filter(|_| self.spec.is_refreshed)
        {
            env.add_impact(Some(fault), |impact| impact.orders += 1);
            if self.failed_refresh.is_none() {
                let cause = env.emit(
                    ProcessId::World,
                    causal_context,
                    WorldFact::TokenRefreshFailed { user: Arc::clone(&user) },
                );
                self.failed_refresh = Some(CausalContext { cause, ..CausalContext::NONE });
                env.schedule_fault(self.expiry(), FaultTask::Token(self.number));
            }
        }
        if env.now >= self.expiry() && !std::mem::replace(&mut self.is_expired, true) {
            env.emit(
                ProcessId::World,
                self.failed_refresh.unwrap_or(CausalContext::NONE),
                WorldFact::TokenExpired { user },
            );
        }
    }

    pub(super) fn begin_outage(&mut self, fault: FaultIndex, causal_context: CausalContext) {
        self.outages.push((fault, causal_context));
    }

    pub(super) fn end_outage(&mut self, fault: FaultIndex, env: &mut SimEnv) {
        self.outages.retain(|(active, _)| *active != fault);
        self.update(env);
    }
}
