//! ACL and credential APIs: DescribeAcls (API 29), CreateAcls (30), DeleteAcls (31) and
//! AlterUserScramCredentials (51). This module also defines Envelope (58), which a broker uses to
//! forward a request together with the client's identity (KIP-590).

use std::sync::Arc;

use super::describe::describes;
use super::rejection::{Rejectable, error_responses};
use super::{ApiKey, ItemResults, Request, Response};
use crate::error::{ErrorCode, StorageError};
use crate::event::MessageFacts;
use crate::event::canonical::{Field, newtypes, record_fields, tagged_enum, tagged_union, unknown};
use crate::security::{
    Access, Acl, AclFilter, Authentication, Credential, Identity, NameMatch, Operation,
    ResourceKind, ScramMechanism, Secret,
};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DescribeAclsRequest {
    pub filter: Box<AclFilter>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeAclsResponse {
    /// The matching ACLs in the metadata that the responding broker has applied so far.
    pub result: Result<Vec<Acl>, ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateAclsRequest {
    pub acls: Vec<Acl>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateAclsResponse(pub ItemResults);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteAclsRequest {
    pub filters: Vec<AclFilter>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteAclsResponse {
    /// The ACLs deleted by each filter. A filter that matches nothing is not an error.
    pub result: Result<Vec<Vec<Acl>>, ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterUserScramCredentialsRequest {
    pub changes: Vec<CredentialChange>,
}

/// A change that sets or deletes a user's SCRAM credential.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CredentialChange {
    pub user: String,
    pub mechanism: ScramMechanism,
    /// The new credential, or `None` to delete the credential.
    pub credential: Option<Credential>,
}

impl CredentialChange {
    /// Returns one change per SCRAM mechanism, all for the same user and password.
    #[must_use]
    pub fn all(user: &str, secret: Option<Secret>) -> Vec<Self> {
        let change = |mechanism| Self {
            user: user.to_owned(),
            mechanism,
            credential: secret.map(Credential::new),
        };
        ScramMechanism::ALL.map(change).to_vec()
    }
}

/// A response with one item per credential change, identified by user name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterUserScramCredentialsResponse(pub ItemResults);

/// A forwarded client request, which the controller authorizes against the client's principal
/// rather than the broker's.
///
/// Kafka differs: Kafka also wraps the response in an envelope. The simulator returns the response
/// to the inner request directly.
#[derive(Clone, Debug, PartialEq)]
pub struct EnvelopeRequest {
    pub client: Arc<Identity>,
    pub request: Box<Request>,
}

/// A placeholder response that is never sent. See [`EnvelopeRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EnvelopeResponse;

describes! {
    DescribeAclsRequest: |_| {},
    DescribeAclsResponse: |response| { error: response.result.as_ref().err().copied() },
    CreateAclsRequest: |_| {},
    CreateAclsResponse: |response| { error: response.0.first_error() },
    DeleteAclsRequest: |_| {},
    DeleteAclsResponse: |response| { error: response.result.as_ref().err().copied() },
    AlterUserScramCredentialsRequest: |_| {},
    AlterUserScramCredentialsResponse: |response| { error: response.0.first_error() },
    EnvelopeResponse: |_| {},
}

impl EnvelopeRequest {
    /// Reports the inner request in the trace.
    pub(super) fn describe(&self, facts: &mut MessageFacts) {
        *facts = self.request.facts();
    }
}

error_responses! {
    DescribeAclsRequest: |_, code| DescribeAclsResponse { result: Err(code) },
    CreateAclsRequest: |_, code| CreateAclsResponse(ItemResults::from_error(code)),
    DeleteAclsRequest: |_, code| DeleteAclsResponse { result: Err(code) },
    AlterUserScramCredentialsRequest: |_, code| AlterUserScramCredentialsResponse(
        ItemResults::from_error(code)
    ),
}

impl Rejectable for EnvelopeRequest {
    fn refused(&self, code: ErrorCode) -> Response {
        self.request.refused(code)
    }
}

record_fields!(DescribeAclsRequest { filter });
record_fields!(CreateAclsRequest { acls });
record_fields!(DeleteAclsRequest { filters });
record_fields!(AlterUserScramCredentialsRequest { changes });
record_fields!(CredentialChange { user, mechanism, credential });
record_fields!(Credential { secret, iterations });
record_fields!(Identity { principal, host });
record_fields!(Acl { kind, name, is_prefixed, principal, host, operation, allows });
record_fields!(AclFilter { kind, name, name_match, principal, host, operation, allows });
tagged_enum!(NameMatch { 1 Any, 2 Covering, 3 Literal, 4 Prefixed });
tagged_enum!(ScramMechanism { 1 Sha256 "SCRAM-SHA-256", 2 Sha512 "SCRAM-SHA-512" });
tagged_enum!(Access { 0 Unchecked, 1 ByAcls, 2 ByAclsIfAny });

impl Field for EnvelopeRequest {
    fn put(&self, out: &mut Vec<u8>) {
        self.client.put(out);
        self.request.put(out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let client = Field::take(input)?;
        // Reject nested envelopes, so that a corrupt file cannot cause unbounded recursion.
        if input.first() == Some(&(ApiKey::Envelope as u8)) {
            return Err(unknown("forwarded request", ApiKey::Envelope as u8));
        }
        Ok(Self { client, request: Field::take(input)? })
    }
}

newtypes!(Secret);

tagged_union!(
    Authentication,
    "login",
    { 0 Anonymous, 1 Certificate, 2 Password(mechanism, secret), 3 Token, 4 BadToken { off_ms } }
);

macro_rules! by_number {
    ($($type:ident),*) => {
        $(impl Field for $type {
            fn put(&self, out: &mut Vec<u8>) {
                out.push(self.number());
            }
            fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
                let number = u8::take(input)?;
                Self::from_number(number).ok_or_else(|| unknown(stringify!($type), number))
            }
        })*
    };
}

by_number!(Operation, ResourceKind);
