//! The OAuth bearer tokens of users who authenticate with SASL/OAUTHBEARER.
//!
//! An identity provider issues a token that is valid for a fixed lifetime. A client requests the next token after 80% of that
//! lifetime, which is the default of both the Java client (`sasl.login.refresh.window.factor`) and librdkafka. A broker checks the
//! token against its own clock, and ends the connection's session when the token expires (KIP-368). A failed refresh therefore has
//! no visible effect until the old token expires, and then every connection of the user fails at the same time.
//!
//! The identity provider is not a process, and it uses the operator's clock.
//!
//! Kafka differs: all clients of a user share one token, and they receive a new token as soon as an outage ends. Each real client
//! has its own token and retries a failed refresh after a delay.

use std::sync::Arc;

use super::faults::FaultTask;
use super::world::World;
use crate::event::{FaultIndex, WorldFact};
use crate::ids::ProcessId;
use crate::scenario::TokenSpec;
use crate::time::{Duration, Instant, Trail};

/// The token that a user's clients currently present.
#[derive(Clone, Debug)]
pub(super) struct UserToken {
    spec: TokenSpec,
    issued: Instant,
    /// The cause of the coming expiry, if the refresh has failed.
    failed_refresh: Option<Trail>,
    is_expired: bool,
    /// The active `token-outage` faults, each with the event at which it fired.
    outages: Vec<(FaultIndex, Trail)>,
}

impl UserToken {
    pub(super) fn new(spec: TokenSpec) -> Self {
        Self { spec, issued: Instant::ZERO, failed_refresh: None, is_expired: false, outages: Vec::new() }
    }

    fn expiry(&self) -> Instant {
        self.issued.plus(self.spec.lifetime)
    }

    /// Returns the time of the refresh, or of the expiry if the token is never refreshed.
    fn next_change(&self) -> Instant {
        if self.spec.is_refreshed { self.issued.plus(Duration(self.spec.lifetime.0 / 5 * 4)) } else { self.expiry() }
    }
}

impl World {
    fn tokens(&self) -> impl Iterator<Item = (u32, &UserToken)> {
        (0..).zip(self.handshakes.iter().flat_map(|all| &all.tokens))
    }

    fn token_mut(&mut self, number: u32) -> Option<&mut UserToken> {
        self.handshakes.as_mut()?.tokens.get_mut(number as usize)
    }

    fn token_number(&self, user: &str) -> Option<u32> {
        self.tokens().find(|(_, token)| token.spec.user == user).map(|(number, _)| number)
    }

    /// Returns the times at which a user's current token was issued and expires, or `None` if the user does not authenticate with
    /// tokens.
    #[must_use]
    pub fn token_of(&self, user: &str) -> Option<(Instant, Instant)> {
        self.tokens().find(|(_, token)| token.spec.user == user).map(|(_, token)| (token.issued, token.expiry()))
    }

    pub(super) fn schedule_tokens(&mut self) {
        let changes: Vec<(u32, Instant)> = self.tokens().map(|(number, token)| (number, token.next_change())).collect();
        changes.into_iter().for_each(|(number, at)| self.schedule_fault(at, FaultTask::Token(number)));
    }

    /// Refreshes a token or reports its expiry. Does nothing if neither is due.
    pub(super) fn update_token(&mut self, number: u32) {
        let now = self.now;
        let Some(mut token) = self.token_mut(number).filter(|token| now >= token.next_change()).cloned() else { return };
        let user = Arc::new(token.spec.user.clone());
        if token.spec.is_refreshed && token.outages.is_empty() {
            token = UserToken { issued: now, ..UserToken::new(token.spec) };
            self.emit(ProcessId::World, Trail::NONE, WorldFact::TokenRefreshed { user: Arc::clone(&user) });
            self.schedule_fault(token.next_change(), FaultTask::Token(number));
        } else if let Some((fault, trail)) = token.outages.last().copied().filter(|_| token.spec.is_refreshed) {
            self.faults.add_impact(Some(fault), |impact| impact.orders += 1);
            if token.failed_refresh.is_none() {
                let cause = self.emit(ProcessId::World, trail, WorldFact::TokenRefreshFailed { user: Arc::clone(&user) });
                token.failed_refresh = Some(Trail { cause, ..Trail::NONE });
                self.schedule_fault(token.expiry(), FaultTask::Token(number));
            }
        }
        if now >= token.expiry() && !std::mem::replace(&mut token.is_expired, true) {
            self.emit(ProcessId::World, token.failed_refresh.unwrap_or(Trail::NONE), WorldFact::TokenExpired { user });
        }
        if let Some(stored) = self.token_mut(number) {
            *stored = token;
        }
    }

    pub(super) fn begin_token_outage(&mut self, fault: FaultIndex, user: &str, trail: Trail) {
        let Some(number) = self.token_number(user) else { return };
        self.token_mut(number).into_iter().for_each(|token| token.outages.push((fault, trail)));
    }

    pub(super) fn end_token_outage(&mut self, fault: FaultIndex, user: &str) {
        let Some(number) = self.token_number(user) else { return };
        self.token_mut(number).into_iter().for_each(|token| token.outages.retain(|(active, _)| *active != fault));
        self.update_token(number);
    }
}
