//! Authenticates and authorizes client requests in a secured cluster, and handles DescribeAcls
//! requests.
//!
//! The broker first authenticates the connection and then checks the request against the ACLs. The
//! controller authorizes the requests that the broker forwards.
//!
//! Invariant: the broker uses the credentials and ACLs in its own metadata image. A new ACL or
//! password therefore takes effect slightly later on a broker than on the controller, and a broker
//! that is partitioned from the controller keeps using the old values.
//!
//! Source: Kafka's `KafkaApis`, `AclApis`, `AclPublisher`, `ScramPublisher`.

use super::Broker;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::protocol::{DescribeAclsRequest, DescribeAclsResponse, Request, Responder};

impl Broker {
    pub(super) fn authorize_and_route(
        &mut self,
        reply_to: ReplyTo,
        request: Request,
        cx: &mut Context<'_>,
    ) {
        let Some(peer) = cx.peer().cloned() else { return };
        let auth_state = (&self.core.image, &self.core.setup.config);
        if !self.authorizer.authenticate(&peer, reply_to, auth_state, cx) {
            return;
        }
        let allowed = match request.responder() {
            // The controller authorizes forwarded requests.
            Responder::Controller | Responder::Quorum => Some(request),
            _ => self.authorizer.authorize(&peer.identity, request, reply_to, auth_state, cx),
        };
        if let Some(request) = allowed {
            self.route(reply_to, request, cx);
        }
    }
}

impl Handler<DescribeAclsRequest> for Broker {
    fn handle(&mut self, request: DescribeAclsRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let selected =
            self.core.image.acls().iter().filter(|acl| request.filter.matches(acl)).cloned();
        let result = if self.core.setup.config.has_authorizer() {
            Ok(selected.collect())
        } else {
            Err(ErrorCode::SecurityDisabled)
        };
        cx.reply(reply_to, DescribeAclsResponse { result }.into());
    }
}
