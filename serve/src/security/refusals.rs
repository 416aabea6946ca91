//! Tracks the clients that the cluster rejected, and whether each ACL, password or token fault affected any client.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::event::keys::readable;
use tribunal::event::{ControllerFact, DenialFacts, Event, Fact, FaultFact, FaultIndex, NetworkFact, WorldFact};
use tribunal::ids::Step;
use tribunal::scenario::{FaultAction, Scenario, SecurityFault};
use tribunal::security::Acl;

/// The maximum number of distinct rejections to keep. A limit is needed because the rejection messages contain arbitrary
/// client-supplied names.
const KEPT_MAX: usize = 1_000;

/// Describes a rejection in more detail than the client receives. Returns `None` for other events.
pub(crate) fn text_of(event: &Event) -> Option<String> {
    match &event.fact {
        Fact::Network(NetworkFact::AccessDenied { denial, .. }) => Some(denial.to_string()),
        Fact::Network(NetworkFact::LoginRefused { identity, is_known, .. }) => {
            let why = if *is_known { "wrong password" } else { "the user has no password for this mechanism" };
            Some(format!("{} failed to authenticate: {why}", readable(identity.principal.as_bytes(), 200)))
        }
        Fact::Network(NetworkFact::TokenRefused { identity, off_ms, .. }) => {
            let why = match off_ms {
                Some(0..) => "the token has expired",
                Some(_) => "the token was issued in the future by the broker's clock",
                None => "the token is malformed, signed or meant for another user",
            };
            Some(format!("{} failed to authenticate: {why}", readable(identity.principal.as_bytes(), 200)))
        }
        _ => None,
    }
}

#[derive(Debug, Default)]
pub struct Refusals {
    counts: BTreeMap<String, u64>,
    struck: BTreeMap<FaultIndex, Step>,
    /// The simulation step at which each authorization failure last occurred.
    denials: BTreeMap<DenialFacts, Step>,
    /// For each user, the simulation step of each password change, and whether the user has tried to authenticate since that
    /// change.
    changes: BTreeMap<String, Vec<(Step, bool)>>,
    /// The simulation steps at which a `token-outage` fault fired that later prevented a refresh.
    effective_outages: BTreeSet<Step>,
    /// The users whose clients have presented a token from the user's token file.
    pub(crate) token_file_users: BTreeSet<String>,
}

impl Refusals {
    pub(crate) fn observe(&mut self, event: &Event) {
        if let Some(text) = text_of(event).filter(|text| self.counts.len() < KEPT_MAX || self.counts.contains_key(text)) {
            *self.counts.entry(text).or_default() += 1;
        }
        match &event.fact {
            Fact::Fault(FaultFact::FaultStruck { fault, .. }) => _ = self.struck.insert(*fault, event.step),
            Fact::Network(NetworkFact::AccessDenied { denial, .. }) if self.denials.len() < KEPT_MAX => {
                self.denials.insert(DenialFacts::clone(denial), event.step);
            }
            Fact::World(WorldFact::TokenRefreshFailed { .. }) => _ = self.effective_outages.insert(event.trail.cause),
            Fact::Controller(ControllerFact::PasswordChanged { user, is_replaced: true, .. }) => {
                self.changes.entry(user.to_string()).or_default().push((event.step, false));
            }
            Fact::Network(NetworkFact::LoginRefused { identity, .. } | NetworkFact::ClientAuthenticated { identity, .. }) => {
                self.changes.get_mut(identity.user()).into_iter().flatten().for_each(|(_, is_tried)| *is_tried = true);
            }
            _ => {}
        }
    }

    /// Returns each rejection message with the number of times that it occurred.
    #[must_use]
    pub fn counted(&self) -> BTreeMap<String, u64> {
        self.counts.clone()
    }

    /// Returns the security faults that affected no client. A revoked permission has no effect if no request needs it, and a
    /// password change has no effect if no client authenticates afterward. A token outage has no effect on a client that creates
    /// its own tokens.
    #[must_use]
    pub fn untried(&self, scenario: Option<&Scenario>) -> Vec<FaultIndex> {
        let is_tried = |fault: &SecurityFault, struck: Step| match fault {
            SecurityFault::Revoke(acls) => self.denials.iter().any(|(denial, last)| {
                let is_about = |acl: &Acl| {
                    acl.covers(denial.kind, &denial.name) && acl.concerns(&denial.identity) && acl.decides(denial.operation)
                };
                *last > struck && acls.iter().any(is_about)
            }),
            SecurityFault::ChangePassword(user) => {
                self.changes.get(user).into_iter().flatten().any(|(at, is_tried)| *at > struck && *is_tried)
            }
            SecurityFault::TokenOutage(user) => self.effective_outages.contains(&struck) && self.token_file_users.contains(user),
            SecurityFault::RenewCertificates(_) => true,
        };
        let faults = (0..).map(FaultIndex).zip(scenario.into_iter().flat_map(|scenario| &scenario.faults));
        let untried = faults.filter(|(index, fault)| match (&fault.action, self.struck.get(index)) {
            (FaultAction::Security(fault), Some(struck)) => !is_tried(fault, *struck),
            _ => false,
        });
        untried.map(|(index, _)| index).collect()
    }
}
