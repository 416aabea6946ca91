//! Handles DescribeUserScramCredentials and AlterUserScramCredentials (KIP-554), as well as SASL
//! requests that arrive outside an authentication exchange.
//!
//! The keys derived from a client's salted password stay in the server's credential store
//! (`Vault`). The simulated controller receives only a numeric ID for those keys.
//!
//! Source: Kafka's `ScramControlManager`, `ScramImage`.

use tribunal_core::error::ErrorCode;
use tribunal_core::protocol::{
    AlterUserScramCredentialsRequest as AlterQuery,
    AlterUserScramCredentialsResponse as AlterReply, CredentialChange,
};
use tribunal_core::security::{Credential, Operation, ScramMechanism, Secret};
use tribunal_core::sorted::SortedMap;
use tribunal_wire::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult,
};
use tribunal_wire::messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};
use tribunal_wire::messages::sasl_authenticate::{
    SaslAuthenticateRequest, SaslAuthenticateResponse,
};
use tribunal_wire::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};

use crate::call::{CallPlan, ClientCall};
use crate::cluster::{code, error_to_wire};
use crate::security::scram::Keys;

const MECHANISMS: [(i8, ScramMechanism); 2] =
    [(1, ScramMechanism::Sha256), (2, ScramMechanism::Sha512)];
const ITERATIONS_MIN: u32 = 4_096;
const ITERATIONS_MAX: u32 = 16_384;

/// A Kafka error code and its message.
type Rejection = (i16, &'static str);

pub(super) fn handshake(_: SaslHandshakeRequest, call: &ClientCall<'_>) -> CallPlan {
    CallPlan::respond(
        &SaslHandshakeResponse { error_code: code::ILLEGAL_SASL_STATE, ..Default::default() },
        call.version,
    )
}

pub(super) fn authenticate(_: SaslAuthenticateRequest, call: &ClientCall<'_>) -> CallPlan {
    let error_message =
        Some("SaslAuthenticate request received after successful authentication".to_owned());
    CallPlan::respond(
        &SaslAuthenticateResponse {
            error_code: code::ILLEGAL_SASL_STATE,
            error_message,
            ..Default::default()
        },
        call.version,
    )
}

pub(super) fn describe(
    request: DescribeUserScramCredentialsRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let requested_users: Vec<String> =
        request.users.into_iter().flatten().map(|user| user.name).collect();
    if let Err(error) = call.cluster.authorize_cluster(Operation::Describe) {
        let error_code = error.number();
        let results = requested_users
            .iter()
            .map(|_| DescribeUserScramCredentialsResult { error_code, ..Default::default() })
            .collect();
        let error_message = Some("Cluster authorization failed.".to_owned());
        return CallPlan::respond(
            &DescribeUserScramCredentialsResponse {
                error_code,
                error_message,
                results,
                ..Default::default()
            },
            call.version,
        );
    }
    let mut credentials: SortedMap<&str, Vec<CredentialInfo>> = SortedMap::new();
    for (user, mechanism, credential) in call.cluster.image.credentials() {
        let mechanism = MECHANISMS
            .iter()
            .find(|(_, credentials)| *credentials == mechanism)
            .map_or(0, |(number, _)| *number);
        let iterations = i32::try_from(credential.iterations).unwrap_or(i32::MAX);
        credentials.entry(user).or_default().push(CredentialInfo {
            mechanism,
            iterations,
            ..Default::default()
        });
    }
    // Count how many times the request names each user.
    let mut requested: SortedMap<&str, usize> =
        credentials.keys().filter(|_| requested_users.is_empty()).map(|user| (*user, 1)).collect();
    requested_users.iter().for_each(|user| *requested.entry(user).or_default() += 1);
    let results = requested.into_iter().map(|(user, count)| {
        let (error_code, error_message, credential_infos) = match credentials.remove(user) {
            _ if count > 1 => {
                let reason = format!(
                    "Cannot describe SCRAM credentials for the same user twice in a single \
                     request: {user}"
                );
                (code::DUPLICATE_RESOURCE, Some(reason), Vec::new())
            }
            None => {
                let reason =
                    format!("Attempt to describe a user credential that does not exist: {user}");
                (ErrorCode::ResourceNotFound.number(), Some(reason), Vec::new())
            }
            Some(infos) => (code::NONE, None, infos),
        };
        DescribeUserScramCredentialsResult {
            user: user.to_owned(),
            error_code,
            error_message,
            credential_infos,
            ..Default::default()
        }
    });
    CallPlan::respond(
        &DescribeUserScramCredentialsResponse {
            error_message: None,
            results: results.collect(),
            ..Default::default()
        },
        call.version,
    )
}

fn parse_mechanism(user: &str, number: i8) -> Result<ScramMechanism, Rejection> {
    if user.is_empty() {
        return Err((code::UNACCEPTABLE_CREDENTIAL, "Username must not be empty"));
    }
    let known = MECHANISMS.iter().find(|(known, _)| *known == number);
    known
        .map(|(_, mechanism)| *mechanism)
        .ok_or((code::UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism"))
}

pub(super) fn alter(request: AlterUserScramCredentialsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let deletions = request.deletions.into_iter().map(|item| {
        (parse_mechanism(&item.name, item.mechanism).map(|known| (known, None)), item.name)
    });
    let upsertions =
        request.upsertions.into_iter().map(|item| {
            let change = parse_mechanism(&item.name, item.mechanism).and_then(|mechanism| {
                match u32::try_from(item.iterations).unwrap_or(0) {
                    ..ITERATIONS_MIN => Err((code::UNACCEPTABLE_CREDENTIAL, "Too few iterations")),
                    iterations @ ITERATIONS_MIN..=ITERATIONS_MAX => Ok((
                        mechanism,
                        Some(Keys::from_salted(
                            mechanism,
                            &item.salted_password,
                            item.salt.to_vec(),
                            iterations,
                        )),
                    )),
                    _ => Err((code::UNACCEPTABLE_CREDENTIAL, "Too many iterations")),
                }
            });
            (change, item.name)
        });
    let mut users = SortedMap::new();
    for (change, user) in deletions.chain(upsertions) {
        let duplicate = (
            code::DUPLICATE_RESOURCE,
            "A user credential cannot be altered twice in the same request",
        );
        users.entry(user).and_modify(|known| *known = Err(duplicate)).or_insert(change);
    }
    // The controller will reject an unauthorized request, so do not let such a client fill up the
    // credential store.
    let is_allowed = call.cluster.authorize_cluster(Operation::Alter).is_ok();
    let changes = users.iter().filter_map(|(user, change)| {
        let (mechanism, keys) = change.clone().ok()?;
        let credential = keys.map(|keys| {
            if is_allowed {
                call.credential_store.store(user, keys)
            } else {
                Credential::new(Secret::WRONG)
            }
        });
        Some(CredentialChange { user: user.clone(), mechanism, credential })
    });
    CallPlan::forward(
        AlterQuery { changes: changes.collect() },
        move |sim_response: AlterReply, _| {
            let results = users.into_iter().map(|(user, change)| {
                let user_error = || {
                    sim_response
                        .0
                        .items
                        .iter()
                        .find(|(name, _)| *name == user)
                        .and_then(|(_, error)| *error)
                };
                let (error_code, reason) = match (sim_response.0.error.or_else(user_error), change)
                {
                    (None, Err((code, reason))) => (code, Some(reason)),
                    (Some(error @ ErrorCode::ResourceNotFound), _) => (
                        error.number(),
                        Some("Attempt to delete a user credential that does not exist"),
                    ),
                    (error, _) => (error_to_wire(error), None),
                };
                AlterUserScramCredentialsResult {
                    user,
                    error_code,
                    error_message: reason.map(str::to_owned),
                    ..Default::default()
                }
            });
            CallPlan::respond(
                &AlterUserScramCredentialsResponse {
                    results: results.collect(),
                    ..Default::default()
                },
                version,
            )
        },
    )
}
