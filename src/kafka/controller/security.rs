//! Manages ACLs and SCRAM credentials, and handles the client requests that brokers forward.
//!
//! A broker wraps a client's admin request in an Envelope request, and the controller authorizes
//! the request against the original client's identity (KIP-590). ACLs (KIP-801) and credentials
//! (KIP-554) are stored as records in the metadata log. A successful response means only that the
//! change is committed. Each broker starts enforcing the change after it fetches the record.
//!
//! See Kafka's `AclControlManager` and `ScramControlManager`.

use std::sync::Arc;

use super::activation::DeferredReply;
use super::admin::ItemDecision;
use super::records::MetadataRecord;
use super::server::Controller;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::protocol::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, CreateAclsRequest,
    CreateAclsResponse, CredentialChange, DeleteAclsRequest, DeleteAclsResponse, EnvelopeRequest,
    Rejectable as _, Responder,
};
use tribunal_model::security::{Acl, CLUSTER_NAME, ResourceKind};
use tribunal_model::sorted::SortedSet;

impl Handler<EnvelopeRequest> for Controller {
    fn handle(&mut self, envelope: EnvelopeRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let EnvelopeRequest { client, request } = envelope;
        // A standby controller may have stale ACLs, so the broker must retry against the active
        // controller.
        if !self.is_active()
            && (request.responder() == Responder::Controller
                || self.quorum_leader() != Some(self.setup.me))
        {
            return cx.reply(reply_to, request.refused(ErrorCode::NotController));
        }
        if let Some(request) = self.authorizer.authorize(
            &client,
            *request,
            reply_to,
            (&self.committed, &self.setup.config),
            cx,
        ) {
            self.route(reply_to.client, reply_to, request, cx);
        }
    }
}

impl Handler<CreateAclsRequest> for Controller {
    fn handle(&mut self, request: CreateAclsRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        if !self.setup.config.has_authorizer() {
            return cx.reply(reply_to, request.refused(ErrorCode::SecurityDisabled));
        }
        let decide = |acl: &Acl| {
            let is_named = !acl.name.is_empty()
                && (acl.kind != ResourceKind::Cluster || acl.name == CLUSTER_NAME);
            // If the ACL already exists, the request succeeds and no record is written.
            let record = (!self.written.acls().contains(acl))
                .then(|| MetadataRecord::Acl(Arc::new(acl.clone()), true));
            let result = if is_named && acl.principal.contains(':') {
                Ok(Vec::from_iter(record))
            } else {
                Err(ErrorCode::InvalidRequest)
            };
            ItemDecision { name: acl.to_string(), result }
        };
        let items = request.acls.iter().map(decide).collect();
        self.write_items(
            items,
            &request,
            reply_to,
            |results| CreateAclsResponse(results).into(),
            cx,
        );
    }
}

impl Handler<DeleteAclsRequest> for Controller {
    fn handle(&mut self, request: DeleteAclsRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        if !self.setup.config.has_authorizer() {
            return cx.reply(reply_to, request.refused(ErrorCode::SecurityDisabled));
        }
        let selected = request.filters.iter().map(|filter| {
            self.written.acls().iter().filter(|acl| filter.matches(acl)).cloned().collect()
        });
        let selected: Vec<Vec<Acl>> = selected.collect();
        // Two filters may match the same ACL.
        let distinct: SortedSet<&Acl> = selected.iter().flatten().collect();
        let records = distinct
            .iter()
            .map(|acl| MetadataRecord::Acl(Arc::new(Acl::clone(acl)), false))
            .collect();
        self.write(
            records,
            Some(DeferredReply::new(
                &request,
                reply_to,
                DeleteAclsResponse { result: Ok(selected) },
            )),
            cx,
        );
    }
}

impl Handler<AlterUserScramCredentialsRequest> for Controller {
    fn handle(
        &mut self,
        request: AlterUserScramCredentialsRequest,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        let decide = |change: &CredentialChange| {
            let is_missing = change.credential.is_none()
                && self.written.credential(&change.user, change.mechanism).is_none();
            let result = if is_missing {
                Err(ErrorCode::ResourceNotFound)
            } else {
                Ok(vec![MetadataRecord::Credential(change.clone())])
            };
            ItemDecision { name: change.user.clone(), result }
        };
        let items = request.changes.iter().map(decide).collect();
        self.write_items(
            items,
            &request,
            reply_to,
            |results| AlterUserScramCredentialsResponse(results).into(),
            cx,
        );
    }
}
