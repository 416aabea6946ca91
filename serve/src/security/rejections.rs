//! Tracks the clients that the cluster rejected, and whether each ACL, password or token fault
//! affected any client.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_core::event::keys::readable;
use tribunal_core::event::{
    ControllerFact, DenialFacts, Event, Fact, FaultFact, FaultIndex, NetworkFact, WorldFact,
};
use tribunal_core::ids::Step;
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::Effect;
use tribunal_core::security::Acl;

/// The maximum number of distinct rejections to keep. A limit is needed because the rejection
/// messages contain arbitrary client-supplied names.
const REJECTIONS_MAX: usize = 1_000;

/// Describes a rejection in more detail than the client receives. Returns `None` for other events.
pub(crate) fn describe_rejection(event: &Event) -> Option<String> {
    match &event.fact {
        Fact::Network(NetworkFact::AccessDenied { denial, .. }) => Some(denial.to_string()),
        Fact::Network(NetworkFact::LoginRefused { identity, is_known, .. }) => {
            let reason = if *is_known {
                "wrong password"
            } else {
                "the user has no password for this mechanism"
            };
            Some(format!(
                "{} failed to authenticate: {reason}",
                readable(identity.principal.as_bytes(), 200)
            ))
        }
        Fact::Network(NetworkFact::TokenRefused { identity, off_ms, .. }) => {
            let reason = match off_ms {
                Some(0..) => "the token has expired",
                Some(_) => "the token was issued in the future by the broker's clock",
                None => "the token is malformed, signed or meant for another user",
            };
            Some(format!(
                "{} failed to authenticate: {reason}",
                readable(identity.principal.as_bytes(), 200)
            ))
        }
        _ => None,
    }
}

#[derive(Debug, Default)]
pub struct Rejections {
    counts: BTreeMap<String, u64>,
    fired_at: BTreeMap<FaultIndex, Step>,
    /// The simulation step at which each authorization failure last occurred.
    denials: BTreeMap<DenialFacts, Step>,
    /// For each user, the simulation step of each password change, and whether the user has tried
    /// to authenticate since that change.
    password_changes: BTreeMap<String, Vec<(Step, bool)>>,
    /// The simulation steps at which a `token-outage` fault fired that later prevented a refresh.
    effective_outages: BTreeSet<Step>,
    /// The users whose clients have presented a token from the user's token file.
    pub(crate) token_file_users: BTreeSet<String>,
}

impl Rejections {
    pub(crate) fn observe(&mut self, event: &Event) {
        if let Some(text) = describe_rejection(event)
            .filter(|text| self.counts.len() < REJECTIONS_MAX || self.counts.contains_key(text))
        {
            *self.counts.entry(text).or_default() += 1;
        }
        match &event.fact {
            Fact::Fault(FaultFact::FaultStruck { fault, .. }) => {
                self.fired_at.insert(*fault, event.step);
            }
            Fact::Network(NetworkFact::AccessDenied { denial, .. })
                if self.denials.len() < REJECTIONS_MAX =>
            {
                self.denials.insert(DenialFacts::clone(denial), event.step);
            }
            Fact::World(WorldFact::TokenRefreshFailed { .. }) => {
                self.effective_outages.insert(event.trail.cause);
            }
            Fact::Controller(ControllerFact::PasswordChanged {
                user, is_replaced: true, ..
            }) => {
                self.password_changes
                    .entry(user.to_string())
                    .or_default()
                    .push((event.step, false));
            }
            Fact::Network(
                NetworkFact::LoginRefused { identity, .. }
                | NetworkFact::ClientAuthenticated { identity, .. },
            ) => {
                self.password_changes
                    .get_mut(identity.user())
                    .into_iter()
                    .flatten()
                    .for_each(|(_, is_exercised)| *is_exercised = true);
            }
            _ => {}
        }
    }

    /// Returns each rejection message with the number of times that it occurred.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<String, u64> {
        self.counts.clone()
    }

    /// Returns the security faults that affected no client. A revoked permission has no effect if
    /// no request needs it, and a password change has no effect if no client authenticates
    /// afterward. A token outage has no effect on a client that creates its own tokens.
    #[must_use]
    pub fn unexercised_faults(&self, scenario: Option<&Scenario>) -> Vec<FaultIndex> {
        let is_exercised = |effect: &Effect, fired_at: Step| match effect {
            Effect::Revoke { acls } => self.denials.iter().any(|(denial, last)| {
                let matches_denial = |acl: &Acl| {
                    acl.matches_resource(denial.kind, &denial.name)
                        && acl.matches_client(&denial.identity)
                        && acl.matches_operation(denial.operation)
                };
                *last > fired_at && acls.iter().any(matches_denial)
            }),
            Effect::ChangePassword { user } => self
                .password_changes
                .get(&user.name)
                .into_iter()
                .flatten()
                .any(|(at, is_exercised)| *at > fired_at && *is_exercised),
            Effect::TokenOutage { user } => {
                self.effective_outages.contains(&fired_at)
                    && self.token_file_users.contains(&user.name)
            }
            _ => true,
        };
        let faults =
            (0..).map(FaultIndex).zip(scenario.into_iter().flat_map(|scenario| &scenario.faults));
        let unexercised_faults = faults.filter(|(index, fault)| {
            let fired_at = self.fired_at.get(index);
            fired_at.is_some_and(|fired_at| !is_exercised(&fault.action.effect, *fired_at))
        });
        unexercised_faults.map(|(index, _)| index).collect()
    }
}
