//! Why somebody was refused: the end of a certificate, a wrong clock, a changed password, an ACL.
//!
//! No message leads from any of these to the refusal, which may come days later.
//!
//! Called by: [`super::cause`].

use tribunal_model::event::{ApiKey, ControllerFact, Event, Fact, FaultFact, NetworkFact, WorldFact};
use tribunal_model::ids::Step;

/// The event behind a refusal; `None` for other events, and for a right or a password that there never was.
pub(super) fn behind(events: &[Event], event: &Event) -> Option<Step> {
    let mut earlier = events.get(..usize::try_from(event.step.0).ok()?)?.iter().rev();
    let found = match &event.fact {
        Fact::Network(NetworkFact::CertificateRefused { holder, off_ms, .. }) => {
            let latest = earlier.clone().find(|other| match &other.fact {
                Fact::World(WorldFact::CertificateExpired { holder: of } | WorldFact::CertificateRenewed { holder: of }) => of == holder,
                _ => false,
            });
            let expired = latest.filter(|latest| *off_ms > 0 && matches!(latest.fact, Fact::World(WorldFact::CertificateExpired { .. })));
            // If it has not ended, the clock is wrong.
            let is_clock = |other: &&Event| {
                other.process == event.process && matches!(other.fact, Fact::World(WorldFact::ClockSet { .. } | WorldFact::ClockJumped { .. }))
            };
            expired.or_else(|| earlier.find(is_clock))
        }
        Fact::Network(NetworkFact::LoginRefused { identity, .. }) => earlier.find(|other| {
            matches!(&other.fact, Fact::Controller(ControllerFact::PasswordChanged { user, is_replaced: true, .. }) if **user == identity.user())
        }),
        Fact::Network(NetworkFact::AccessDenied { denial, .. }) => earlier.find(|other| {
            let Fact::Controller(ControllerFact::AclChanged { acl, is_created, .. }) = &other.fact else { return false };
            let is_about = acl.covers(denial.kind, &denial.name) && acl.concerns(&denial.identity) && acl.decides(denial.operation);
            match &denial.denied_by {
                Some(denying) => *is_created && **acl == *denying,
                None => !*is_created && acl.allows && is_about,
            }
        }),
        // The operator's command came of a fault, if one struck at that moment.
        Fact::Network(NetworkFact::MessageSent { message, .. }) if is_order(message.api) && event.trail.cause.some().is_none() => {
            earlier.take_while(|other| other.at == event.at).find(|other| matches!(other.fact, Fact::Fault(FaultFact::FaultStruck { .. })))
        }
        _ => None,
    };
    found.map(|reason| reason.step)
}

fn is_order(api: ApiKey) -> bool {
    matches!(api, ApiKey::DeleteAcls | ApiKey::AlterUserScramCredentials)
}
