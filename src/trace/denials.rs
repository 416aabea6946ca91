//! Finds the reason why a connection or request was denied. The reason can be an expired
//! certificate or token, a wrong clock, a changed password or an ACL change.
//!
//! No chain of messages connects these causes to the denial, which may occur days later.

use tribunal_model::event::{
    ApiKey, ControllerFact, Event, Fact, FaultFact, NetworkFact, WorldFact,
};
use tribunal_model::ids::Step;

/// Returns the step that caused a denial. Returns `None` for other events, and if the permission or
/// password never existed.
pub(super) fn find_cause(events: &[Event], event: &Event) -> Option<Step> {
    let mut earlier = tribunal_model::event::split_at_step(events, event.step).0.iter().rev();
    let is_clock = |other: &&Event| {
        other.process == event.process
            && matches!(
                other.fact,
                Fact::World(WorldFact::ClockSet { .. } | WorldFact::ClockJumped { .. })
            )
    };
    let found = match &event.fact {
        Fact::Network(NetworkFact::CertificateRefused { holder, off_ms: skew_ms, .. }) => {
            let latest = earlier.clone().find(|other| match &other.fact {
                Fact::World(
                    WorldFact::CertificateExpired { holder: certificate_holder }
                    | WorldFact::CertificateRenewed { holder: certificate_holder },
                ) => certificate_holder == holder,
                _ => false,
            });
            let expired = latest.filter(|latest| {
                *skew_ms > 0
                    && matches!(latest.fact, Fact::World(WorldFact::CertificateExpired { .. }))
            });
            // If the certificate has not actually expired, the process's clock must be wrong.
            expired.or_else(|| earlier.find(is_clock))
        }
        Fact::Network(NetworkFact::TokenRefused { identity, off_ms: Some(skew_ms), .. }) => {
            let latest = earlier.clone().find(|other| match &other.fact {
                Fact::World(
                    WorldFact::TokenExpired { user } | WorldFact::TokenRefreshed { user },
                ) => **user == identity.user(),
                _ => false,
            });
            let expired = latest.filter(|latest| {
                *skew_ms >= 0 && matches!(latest.fact, Fact::World(WorldFact::TokenExpired { .. }))
            });
            expired.or_else(|| earlier.find(is_clock))
        }
        Fact::Network(NetworkFact::LoginRefused { identity, .. }) => earlier.find(|other| {
            matches!(
                &other.fact,
                Fact::Controller(ControllerFact::PasswordChanged { user, is_replaced: true, .. })
                    if **user == identity.user()
            )
        }),
        Fact::Network(NetworkFact::AccessDenied { denial, .. }) => earlier.find(|other| {
            let Fact::Controller(ControllerFact::AclChanged { acl, is_created, .. }) = &other.fact
            else {
                return false;
            };
            let is_relevant = acl.matches_resource(denial.kind, &denial.name)
                && acl.matches_client(&denial.identity)
                && acl.matches_operation(denial.operation);
            match &denial.denied_by {
                Some(deny_acl) => *is_created && **acl == *deny_acl,
                None => !*is_created && acl.allows && is_relevant,
            }
        }),
        // If a fault fired at the same instant as the operator's command, treat the fault as the
        // cause of the command.
        Fact::Network(NetworkFact::MessageSent { message, .. })
            if is_admin_api(message.api) && event.trail.cause.to_option().is_none() =>
        {
            earlier
                .take_while(|other| other.at == event.at)
                .find(|other| matches!(other.fact, Fact::Fault(FaultFact::FaultStruck { .. })))
        }
        _ => None,
    };
    found.map(|reason| reason.step)
}

fn is_admin_api(api: ApiKey) -> bool {
    matches!(api, ApiKey::DeleteAcls | ApiKey::AlterUserScramCredentials)
}
