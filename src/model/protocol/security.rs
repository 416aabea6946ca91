//! Rights and passwords: DescribeAcls (API 29), CreateAcls (30), DeleteAcls (31), AlterUserScramCredentials (51); and Envelope (58), in
//! which a broker forwards a request together with its client (KIP-590).

use std::sync::Arc;

use super::group::describes_error;
use super::refusal::{Refusable, refused};
use super::{ApiKey, ItemsDone, Request, Response};
use crate::error::{ErrorCode, StorageError};
use crate::event::MessageFacts;
use crate::event::canonical::{Field, record_fields, tagged_enum, unknown};
use crate::security::{
    Access, Acl, AclFilter, Credential, Identity, Login, NameMatch, Operation, ResourceKind, ScramMechanism, Secret,
};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DescribeAclsRequest {
    pub filter: Box<AclFilter>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeAclsResponse {
    /// As far as the answering broker has applied the metadata log.
    pub result: Result<Vec<Acl>, ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateAclsRequest {
    pub acls: Vec<Acl>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateAclsResponse(pub ItemsDone);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteAclsRequest {
    pub filters: Vec<AclFilter>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteAclsResponse {
    /// What each filter has deleted. To select nothing is no error.
    pub result: Result<Vec<Vec<Acl>>, ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterUserScramCredentialsRequest {
    pub changes: Vec<CredentialChange>,
}

/// Sets or deletes a password of a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CredentialChange {
    pub user: String,
    pub mechanism: ScramMechanism,
    /// `None` deletes it.
    pub credential: Option<Credential>,
}

impl CredentialChange {
    /// The same change for all mechanisms.
    #[must_use]
    pub fn all(user: &str, secret: Option<Secret>) -> Vec<Self> {
        let change = |mechanism| Self { user: user.to_owned(), mechanism, credential: secret.map(Credential::of) };
        ScramMechanism::ALL.map(change).to_vec()
    }
}

/// An item for each change, named by its user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterUserScramCredentialsResponse(pub ItemsDone);

/// The request of a client, which the controller is to judge by that client's rights and not by the broker's.
///
/// Kafka differs: the answer comes in an envelope, too. Here it is that of the request inside.
#[derive(Clone, Debug, PartialEq)]
pub struct EnvelopeRequest {
    pub client: Arc<Identity>,
    pub request: Box<Request>,
}

/// Never sent, see [`EnvelopeRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EnvelopeResponse;

describes_error! {
    DescribeAclsRequest: |_| None,
    DescribeAclsResponse: |response| response.result.as_ref().err().copied(),
    CreateAclsRequest: |_| None,
    CreateAclsResponse: |response| response.0.first_error(),
    DeleteAclsRequest: |_| None,
    DeleteAclsResponse: |response| response.result.as_ref().err().copied(),
    AlterUserScramCredentialsRequest: |_| None,
    AlterUserScramCredentialsResponse: |response| response.0.first_error(),
    EnvelopeResponse: |_| None,
}

impl EnvelopeRequest {
    /// The trace shows what is inside.
    pub(super) fn describe(&self, facts: &mut MessageFacts) {
        *facts = self.request.facts();
    }
}

refused! {
    DescribeAclsRequest: |_, code| DescribeAclsResponse { result: Err(code) },
    CreateAclsRequest: |_, code| CreateAclsResponse(ItemsDone::refused(code)),
    DeleteAclsRequest: |_, code| DeleteAclsResponse { result: Err(code) },
    AlterUserScramCredentialsRequest: |_, code| AlterUserScramCredentialsResponse(ItemsDone::refused(code)),
}

impl Refusable for EnvelopeRequest {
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
        // No envelope holds another one, so a damaged file cannot nest them without end.
        if input.first() == Some(&(ApiKey::Envelope as u8)) {
            return Err(unknown("forwarded request", ApiKey::Envelope as u8));
        }
        Ok(Self { client, request: Field::take(input)? })
    }
}

impl Field for Secret {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        u32::take(input).map(Self)
    }
}

impl Field for Login {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Anonymous => out.push(0),
            Self::Certificate => out.push(1),
            Self::Password(mechanism, secret) => {
                out.push(2);
                (*mechanism, *secret).put(out);
            }
        }
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        match u8::take(input)? {
            0 => Ok(Self::Anonymous),
            1 => Ok(Self::Certificate),
            2 => Ok(Self::Password(Field::take(input)?, Field::take(input)?)),
            tag => Err(unknown("login", tag)),
        }
    }
}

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
