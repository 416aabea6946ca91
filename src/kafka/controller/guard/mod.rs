//! Authenticates connections and authorizes requests before they reach their handlers.
//!
//! A client authenticates when it opens a connection, and the server closes the connection if the password or token is
//! wrong. The server then checks each request against the ACLs in its metadata image. A broker authorizes the requests that it
//! handles itself, and the controller authorizes the requests that brokers forward.
//!
//! A request that covers several topics or groups is authorized item by item. The `requests` module removes the denied items before
//! the handler runs, and the `replies` module adds their errors when the handler responds. Handlers therefore contain no
//! authorization logic.
//!
//! Invariant: a handler never sees an item that the client is not authorized to access. Authorization is checked before existence,
//! so an error does not reveal whether a topic exists. As in Kafka, a delayed request is not authorized a second time.
//!
//! See Kafka's `KafkaApis`, `ControllerApis` and `AuthHelper`.
//!
//! Tests: `tests/runs/security.rs`; the errors that real clients receive in `tests/clients/security`.

mod replies;
mod requests;

use std::sync::Arc;

use super::image::MetadataImage;
use replies::Amendment;
use requests::{AccessDecision, RequestAuthorizer};
use tribunal_model::config::BrokerConfig;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::event::{Acks, ApiKey, DenialFacts, NetworkFact};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::protocol::Request;
use tribunal_model::security::{Access, Identity, Login, Operation, Peer, Rights};
use tribunal_model::sorted::SortedSet;
use tribunal_model::time::Trail;

/// The metadata and configuration that a server uses for authentication and authorization.
pub(crate) type SecurityState<'a> = (&'a Arc<MetadataImage>, &'a BrokerConfig);

/// The maximum number of authorization failures to remember. A limit is needed because clients can send arbitrarily many different
/// resource names.
const REMEMBERED_MAX: usize = 1_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct Guard {
    /// The requests whose handlers have not yet responded.
    open: Vec<(ReplyTo, Amendment)>,
    /// The authorization failures that have already been reported. Clients retry denied requests, but the timeline shows each
    /// denial only once.
    denied: SortedSet<(ProcessId, Arc<DenialFacts>)>,
    failed_logins: SortedSet<ProcessId>,
}

impl Guard {
    /// Verifies the credentials attached to a request, if any. If authentication fails, closes the connection and returns `false`.
    pub(crate) fn authenticate(
        &mut self,
        peer: &Peer,
        reply_to: ReplyTo,
        (image, config): SecurityState<'_>,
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
        if let Login::BadToken { off_ms } = login {
            let is_repeated = !self.failed_logins.insert(client);
            let refused = cx.emit(NetworkFact::TokenRefused { client, identity, off_ms, is_repeated });
            cx.refuse_login(reply_to, refused);
            return false;
        }
        self.failed_logins.remove(&client);
        let access = Access::of(config, &identity);
        cx.emit(NetworkFact::ClientAuthenticated { client, connection: reply_to.connection, identity, access });
        true
    }

    /// Returns the authorized part of a request. Returns `None` if the whole request was denied, in which case the client has
    /// already been notified.
    pub(crate) fn authorize(
        &mut self,
        client: &Arc<Identity>,
        mut request: Request,
        reply_to: ReplyTo,
        (image, config): SecurityState<'_>,
        cx: &mut Context<'_>,
    ) -> Option<Request> {
        let rights = Rights::new(client, config, image.acls());
        if rights.access == Access::Unchecked {
            return Some(request);
        }
        let api = request.api();
        let has_answer = !matches!(&request, Request::Produce(produce) if produce.acks == Acks::None);
        let mut judge = RequestAuthorizer { rights, image, creates_topics: config.auto_create_topics, missing: Vec::new() };
        let verdict = judge.judge(&mut request);
        let trail = self.report_denials(judge, client, api, reply_to, cx);
        match verdict {
            AccessDecision::Refused(response) if has_answer => {
                cx.resume(trail);
                cx.reply(reply_to, response);
                None
            }
            // With acks=0 there is no response, so closing the connection is the only way to signal the denial.
            AccessDecision::Refused(_) => {
                cx.disconnect(reply_to);
                None
            }
            AccessDecision::Allowed(None) if !replies::may_disclose(api) => Some(request),
            AccessDecision::Allowed(Some(_)) if !has_answer => {
                cx.disconnect(reply_to);
                Some(request)
            }
            AccessDecision::Allowed(refused) => {
                let amendment = Amendment { refused, client: Arc::clone(client), access: rights.access, image: Arc::clone(image) };
                self.open.push((reply_to, amendment));
                Some(request)
            }
        }
    }

    /// Returns the partitions that the sender of the current request may not read. A share session adds partitions that the request
    /// does not list, so its handler calls this method after it has updated the session.
    pub(crate) fn unreadable(
        &mut self,
        partitions: impl Iterator<Item = TopicPartition>,
        api: ApiKey,
        reply_to: ReplyTo,
        (image, config): SecurityState<'_>,
        cx: &mut Context<'_>,
    ) -> Vec<TopicPartition> {
        let Some(client) = cx.peer().map(|peer| Arc::clone(&peer.identity)) else { return Vec::new() };
        let rights = Rights::new(&client, config, image.acls());
        let mut judge = RequestAuthorizer { rights, image, creates_topics: false, missing: Vec::new() };
        let denied = partitions.filter(|partition| !judge.may_by_id(Operation::Read, *partition)).collect();
        self.report_denials(judge, &client, api, reply_to, cx);
        denied
    }

    /// Emits an event for each missing permission, and returns the trail for a response that those events explain.
    fn report_denials(
        &mut self,
        judge: RequestAuthorizer<'_>,
        client: &Arc<Identity>,
        api: ApiKey,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) -> Trail {
        let mut trail = cx.trail();
        if self.denied.len() > REMEMBERED_MAX {
            self.denied.clear();
        }
        for (operation, kind, name) in judge.missing {
            let denied_by = judge.rights.denied_by(operation, kind, &name).cloned();
            let denial = Arc::new(DenialFacts { identity: Arc::clone(client), api, operation, kind, name, denied_by });
            let is_repeated = !self.denied.insert((reply_to.client, Arc::clone(&denial)));
            trail = Trail { cause: cx.emit(NetworkFact::AccessDenied { client: reply_to.client, denial, is_repeated }), ..trail };
        }
        trail
    }

    /// Applies authorization results to outgoing responses. Call this method at the end of every step.
    #[inline]
    pub(crate) fn amend_replies(&mut self, cx: &mut Context<'_>) {
        if !self.open.is_empty() {
            self.open.retain(|(reply_to, amendment)| !cx.amend_reply(*reply_to, |response| amendment.apply(response)));
        }
    }
}
