//! Authenticates connections and authorizes requests before they reach their handlers.
//!
//! A client authenticates when it opens a connection, and the server closes the connection if the
//! password or token is wrong. The server then checks each request against the ACLs in its metadata
//! image. A broker authorizes the requests that it handles itself, and the controller authorizes
//! the requests that brokers forward.
//!
//! A request that covers several topics or groups is authorized item by item. The `requests` module
//! removes the denied items before the handler runs, and the `responses` module adds their errors
//! when the handler responds. Handlers therefore contain no authorization logic.
//!
//! Invariant: a handler never sees an item that the client is not authorized to access.
//! Authorization is checked before existence, so an error does not reveal whether a topic exists.
//! As in Kafka, a delayed request is not authorized a second time.
//!
//! See Kafka's `KafkaApis`, `ControllerApis` and `AuthHelper`.
//!
//! Tests: `tests/runs/cluster/security.rs`; the errors that real clients receive in
//! `tests/clients/security`.

mod requests;
mod responses;

use std::sync::Arc;

use super::image::MetadataImage;
use requests::{AccessDecision, RequestAuthorizer};
use responses::ResponseFilter;
use tribunal_model::config::BrokerConfig;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::event::{Acks, ApiKey, DenialFacts, NetworkFact};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::protocol::Request;
use tribunal_model::security::{Access, Authentication, Identity, Operation, Peer, Permissions};
use tribunal_model::sorted::SortedSet;
use tribunal_model::time::CausalContext;

/// The metadata and configuration that a server uses for authentication and authorization.
pub(crate) type SecurityState<'a> = (&'a Arc<MetadataImage>, &'a BrokerConfig);

/// The maximum number of authorization failures to remember. A limit is needed because clients can
/// send arbitrarily many different resource names.
const MAX_REPORTED_DENIALS: usize = 1_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct Authorizer {
    /// The requests whose handlers have not yet responded.
    pending: Vec<(ReplyTo, ResponseFilter)>,
    /// The authorization failures that have already been reported. Clients retry denied requests,
    /// but the timeline shows each denial only once.
    denied: SortedSet<(ProcessId, Arc<DenialFacts>)>,
    failed_authentications: SortedSet<ProcessId>,
}

impl Authorizer {
    /// Verifies the credentials attached to a request, if any. If authentication fails, closes the
    /// connection and returns `false`.
    pub(crate) fn authenticate(
        &mut self,
        peer: &Peer,
        reply_to: ReplyTo,
        (image, config): SecurityState<'_>,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(credentials) = peer.login else { return true };
        let (client, identity) = (reply_to.client, Arc::clone(&peer.identity));
        if let Authentication::Password(mechanism, secret) = credentials {
            let stored = image.credential(identity.user(), mechanism);
            if stored.is_none_or(|stored| stored.secret != secret) {
                let is_repeated = !self.failed_authentications.insert(client);
                let failure = cx.emit(NetworkFact::LoginRefused {
                    client,
                    identity,
                    is_known: stored.is_some(),
                    is_repeated,
                });
                cx.reject_authentication(reply_to, failure);
                return false;
            }
        }
        if let Authentication::BadToken { off_ms } = credentials {
            let is_repeated = !self.failed_authentications.insert(client);
            let failure =
                cx.emit(NetworkFact::TokenRefused { client, identity, off_ms, is_repeated });
            cx.reject_authentication(reply_to, failure);
            return false;
        }
        self.failed_authentications.remove(&client);
        let access = Access::for_client(config, &identity);
        cx.emit(NetworkFact::ClientAuthenticated {
            client,
            connection: reply_to.connection,
            identity,
            access,
        });
        true
    }

    /// Returns the authorized part of a request. Returns `None` if the whole request was denied, in
    /// which case the client has already been notified.
    pub(crate) fn authorize(
        &mut self,
        client: &Arc<Identity>,
        mut request: Request,
        reply_to: ReplyTo,
        (image, config): SecurityState<'_>,
        cx: &mut Context<'_>,
    ) -> Option<Request> {
        let permissions = Permissions::new(client, config, image.acls());
        if permissions.access == Access::Unchecked {
            return Some(request);
        }
        let api = request.api();
        let expects_response =
            !matches!(&request, Request::Produce(produce) if produce.acks == Acks::None);
        let mut authorizer = RequestAuthorizer {
            permissions,
            image,
            creates_topics: config.auto_create_topics,
            missing: Vec::new(),
        };
        let verdict = authorizer.authorize(&mut request);
        let causal_context = self.report_denials(authorizer, client, api, reply_to, cx);
        match verdict {
            AccessDecision::Denied(response) if expects_response => {
                cx.resume(causal_context);
                cx.reply(reply_to, response);
                None
            }
            // With acks=0 there is no response, so closing the connection is the only way to signal
            // the denial.
            AccessDecision::Denied(_) => {
                cx.disconnect(reply_to);
                None
            }
            AccessDecision::Allowed(None) if !responses::may_disclose(api) => Some(request),
            AccessDecision::Allowed(Some(_)) if !expects_response => {
                cx.disconnect(reply_to);
                Some(request)
            }
            AccessDecision::Allowed(denied) => {
                let filter = ResponseFilter {
                    denied,
                    client: Arc::clone(client),
                    access: permissions.access,
                    image: Arc::clone(image),
                };
                self.pending.push((reply_to, filter));
                Some(request)
            }
        }
    }

    /// Returns the partitions that the sender of the current request may not read. A share session
    /// adds partitions that the request does not list, so its handler calls this method after it
    /// has updated the session.
    pub(crate) fn unauthorized_partitions(
        &mut self,
        partitions: impl Iterator<Item = TopicPartition>,
        api: ApiKey,
        reply_to: ReplyTo,
        (image, config): SecurityState<'_>,
        cx: &mut Context<'_>,
    ) -> Vec<TopicPartition> {
        let Some(client) = cx.peer().map(|peer| Arc::clone(&peer.identity)) else {
            return Vec::new();
        };
        let permissions = Permissions::new(&client, config, image.acls());
        let mut authorizer =
            RequestAuthorizer { permissions, image, creates_topics: false, missing: Vec::new() };
        let denied = partitions
            .filter(|partition| !authorizer.is_permitted_by_id(Operation::Read, *partition))
            .collect();
        self.report_denials(authorizer, &client, api, reply_to, cx);
        denied
    }

    /// Emits an event for each missing permission, and returns the trail for a response that those
    /// events explain.
    fn report_denials(
        &mut self,
        authorizer: RequestAuthorizer<'_>,
        client: &Arc<Identity>,
        api: ApiKey,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) -> CausalContext {
        let mut causal_context = cx.causal_context();
        if self.denied.len() > MAX_REPORTED_DENIALS {
            self.denied.clear();
        }
        for (operation, kind, name) in authorizer.missing {
            let denied_by = authorizer.permissions.denied_by(operation, kind, &name).cloned();
            let denial = Arc::new(DenialFacts {
                identity: Arc::clone(client),
                api,
                operation,
                kind,
                name,
                denied_by,
            });
            let is_repeated = !self.denied.insert((reply_to.client, Arc::clone(&denial)));
            causal_context = CausalContext {
                cause: cx.emit(NetworkFact::AccessDenied {
                    client: reply_to.client,
                    denial,
                    is_repeated,
                }),
                ..causal_context
            };
        }
        causal_context
    }

    /// Applies authorization results to outgoing responses. Call this method at the end of every
    /// step.
    #[inline]
    pub(crate) fn filter_responses(&mut self, cx: &mut Context<'_>) {
        if !self.pending.is_empty() {
            self.pending.retain(|(reply_to, filter)| {
                !cx.amend_reply(*reply_to, |response| filter.apply(response))
            });
        }
    }
}
