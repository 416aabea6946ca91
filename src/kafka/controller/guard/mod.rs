//! Judges the password of a connection and the rights for a request, before the request reaches its handler.
//!
//! A request with several topics or groups is refused item by item: its handler gets what is allowed (`requests`), and the errors of
//! the rest are added to its answer, whenever that is sent (`replies`). So no handler knows of rights.
//!
//! Invariant: a handler never sees an item that its client has no right for. Rights are judged before existence, so an error does not
//! tell whether a topic is there. A request that waits is not judged again, as in Kafka.
//!
//! Source: Kafka's `KafkaApis`, `ControllerApis`, `AuthHelper`. Called by: the broker, and the controller for what brokers forward.
//!
//! Tests: `tests/runs/security.rs`; what real clients are told in `tests/clients/security`.

mod replies;
mod requests;

use std::sync::Arc;

use super::image::MetadataImage;
use replies::Amendment;
use requests::{Judge, Verdict};
use tribunal_model::config::BrokerConfig;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::event::{Acks, DenialFacts, NetworkFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::protocol::Request;
use tribunal_model::security::{Access, Identity, Login, Peer, Rights};
use tribunal_model::sorted::SortedSet;
use tribunal_model::time::Trail;

/// What a server judges by.
pub(crate) type Known<'a> = (&'a Arc<MetadataImage>, &'a BrokerConfig);

/// The most refusals that are remembered. Clients choose the names in them.
const REMEMBERED_MAX: usize = 1_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct Guard {
    /// The requests whose handlers have not answered yet.
    open: Vec<(ReplyTo, Amendment)>,
    /// Clients repeat what was refused, and a story shows it once.
    denied: SortedSet<(ProcessId, Arc<DenialFacts>)>,
    failed_logins: SortedSet<ProcessId>,
}

impl Guard {
    /// Judges the login that comes with a request, if one does. Returns false if the connection is closed instead.
    pub(crate) fn authenticate(
        &mut self,
        peer: &Peer,
        reply_to: ReplyTo,
        (image, config): Known<'_>,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(login) = peer.login else { return true };
        let (client, identity) = (reply_to.client, Arc::clone(&peer.identity));
        if let Login::Password(mechanism, secret) = login {
            let kept = image.credential(identity.user(), mechanism);
            if kept.is_none_or(|kept| kept.secret != secret) {
                let is_repeated = !self.failed_logins.insert(client);
                let refused = cx.emit(NetworkFact::LoginRefused { client, identity, is_known: kept.is_some(), is_repeated });
                cx.refuse_login(reply_to, refused);
                return false;
            }
        }
        self.failed_logins.remove(&client);
        let access = Access::of(config, &identity);
        cx.emit(NetworkFact::ClientAuthenticated { client, connection: reply_to.connection, identity, access });
        true
    }

    /// The part of a request that is allowed. `None`: nothing is, and the client has been told.
    pub(crate) fn authorize(
        &mut self,
        client: &Arc<Identity>,
        mut request: Request,
        reply_to: ReplyTo,
        (image, config): Known<'_>,
        cx: &mut Context<'_>,
    ) -> Option<Request> {
        let rights = Rights::new(client, config, image.acls());
        if rights.access == Access::Unchecked {
            return Some(request);
        }
        let api = request.api();
        let has_answer = !matches!(&request, Request::Produce(produce) if produce.acks == Acks::None);
        let mut judge = Judge { rights, image, creates_topics: config.auto_create_topics, missing: Vec::new() };
        let verdict = judge.judge(&mut request);
        let mut trail = cx.trail();
        if self.denied.len() > REMEMBERED_MAX {
            self.denied.clear();
        }
        for (operation, kind, name) in judge.missing {
            let denied_by = rights.denied_by(operation, kind, &name).cloned();
            let denial = Arc::new(DenialFacts { identity: Arc::clone(client), api, operation, kind, name, denied_by });
            let is_repeated = !self.denied.insert((reply_to.client, Arc::clone(&denial)));
            trail = Trail { cause: cx.emit(NetworkFact::AccessDenied { client: reply_to.client, denial, is_repeated }), ..trail };
        }
        match verdict {
            Verdict::Refused(response) if has_answer => {
                cx.resume(trail);
                cx.reply(reply_to, response);
                None
            }
            // With acks=0 the end of the connection is the only way to say no.
            Verdict::Refused(_) => {
                cx.disconnect(reply_to);
                None
            }
            Verdict::Allowed(None) if !replies::may_disclose(api) => Some(request),
            Verdict::Allowed(Some(_)) if !has_answer => {
                cx.disconnect(reply_to);
                Some(request)
            }
            Verdict::Allowed(refused) => {
                let amendment = Amendment { refused, client: Arc::clone(client), access: rights.access, image: Arc::clone(image) };
                self.open.push((reply_to, amendment));
                Some(request)
            }
        }
    }

    /// To be called at the end of every turn.
    #[inline]
    pub(crate) fn amend_replies(&mut self, cx: &mut Context<'_>) {
        if !self.open.is_empty() {
            self.open.retain(|(reply_to, amendment)| !cx.amend_reply(*reply_to, |response| amendment.apply(response)));
        }
    }
}
