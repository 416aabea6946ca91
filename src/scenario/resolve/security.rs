//! Resolves `[[users]]`, `[[certificates]]`, the `user` key of clients, and the faults and admin
//! commands that concern security.

use crate::file::{OneOrMore, ScenarioFile, SignedTime, UserEntry};
use crate::problem::{At, Checked, Problem, Text, key};
use std::collections::{BTreeMap, BTreeSet};

use crate::model::security_model::{Holder, Security, TokenSpec, UserSpec, Validity};
use crate::resolve::members::Members;
use crate::resolve::scope::NamesInScope;
use tribunal_model::config::{BrokerConfig, nearest};
use tribunal_model::ids::ProcessId;
use tribunal_model::protocol::{
    AlterUserScramCredentialsRequest, CreateAclsRequest, CredentialChange, DeleteAclsRequest,
    DescribeAclsRequest, Request,
};
use tribunal_model::security::{
    Acl, AclFilter, CLUSTER_NAME, Operation, ResourceKind, WILDCARD, principal_of,
};
use tribunal_model::time::Duration;

const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const NAME_MAX: usize = 64;
/// Limits how far a certificate's start and expiry times can be from the start of the run. The
/// limit is 100 years.
const VALIDITY_MAX: i64 = 100 * Validity::DEFAULT_US;
/// The shortest token lifetime. Kafka's clients specify lifetimes in whole seconds.
const LIFETIME_MIN: Duration = Duration::from_secs(1);
const LIFETIME_MAX: Duration = Duration::from_secs(365 * 86_400);

/// Resolves `[[users]]` and their token settings, and configures the servers to authorize requests.
pub(crate) fn users(
    entries: At<'_, Vec<UserEntry>>,
    config: &mut BrokerConfig,
) -> Checked<(Vec<UserSpec>, Vec<TokenSpec>)> {
    let (mut users, mut tokens) = (Vec::new(), Vec::new());
    let mut names = BTreeSet::new();
    for table in entries.items() {
        let item = key!(table.name);
        let name = user_name(&item, item.value.as_str())?;
        if !names.insert(name) {
            return Err(item.error(format!("duplicate user name `{name}`")));
        }
        let mut acls = parse_acls(key!(table.acls?), name, true)?;
        acls.extend(parse_acls(key!(table.deny_acls?), name, false)?);
        let user =
            UserSpec { name: name.to_owned(), is_super: table.super_.unwrap_or(false), acls };
        tokens.extend(token(table, &user)?);
        if user.is_super && name == WILDCARD {
            return Err(item.error("`super.users` does not support the wildcard `*`").help(
                "grant the permissions explicitly, as in acls = [\"all topic *\", \"all group *\"]",
            ));
        }
        if user.is_super {
            let separator = if config.super_users.is_empty() { "" } else { ";" };
            config.super_users += &format!("{separator}{}", principal_of(name));
        }
        users.push(user);
    }
    if !users.is_empty() && !config.has_authorizer() {
        AUTHORIZER.clone_into(&mut config.authorizer);
    }
    Ok((users, tokens))
}

fn token(entry: At<'_, UserEntry>, user: &UserSpec) -> Checked<Option<TokenSpec>> {
    let Some(lifetime) = key!(entry.token_lifetime?) else {
        let refresh = key!(entry.token_refresh?);
        return refresh
            .map_or(Ok(None), |key| Err(key.error("`token-refresh` requires `token-lifetime`")));
    };
    if !user.can_authenticate() {
        let message =
            format!("`{}` cannot have a token, because no client authenticates as it", user.name);
        return Err(lifetime.error(message));
    }
    if !(LIFETIME_MIN..=LIFETIME_MAX).contains(&lifetime.0) {
        return Err(lifetime.error("`token-lifetime` must be between 1s and 365d"));
    }
    let is_refreshed = entry.token_refresh.unwrap_or(true);
    Ok(Some(TokenSpec { user: user.name.clone(), lifetime: lifetime.0, is_refreshed }))
}

/// Returns whether `name` is a valid user name. The allowed characters are restricted because
/// `tribunal serve` uses user names as file names.
#[must_use]
#[doc(hidden)]
pub fn is_user_name(name: &str) -> bool {
    let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '_' | '-' | '.');
    name.starts_with(|ch: char| ch.is_ascii_alphabetic())
        && name.chars().all(is_legal)
        && name.len() <= NAME_MAX
}

fn user_name<'n>(item: &Text<'_>, name: &'n str) -> Checked<&'n str> {
    if name == WILDCARD || is_user_name(name) {
        return Ok(name);
    }
    let error = item.error(format!("`{name}` is not a valid user name"));
    Err(error.help(format!(
        "a user name starts with a letter, contains only letters, digits, `_`, `-` and `.`, and \
         has at most {NAME_MAX} characters; omit the `User:` prefix"
    )))
}

fn parse_acls(list: Option<At<'_, OneOrMore>>, user: &str, allows: bool) -> Checked<Vec<Acl>> {
    let mut acls = Vec::new();
    for item in list.iter().flat_map(At::items) {
        for text in item.value.as_str().split(';').filter(|text| !text.trim().is_empty()) {
            acls.extend(parse_permission(
                &item,
                &text.split_whitespace().collect::<Vec<_>>(),
                user,
                allows,
            )?);
        }
    }
    Ok(acls)
}

/// Parses a permission such as `read,describe group pack* from 10.0.0.7` into one ACL per
/// operation.
fn parse_permission(
    item: &Text<'_>,
    tokens: &[&str],
    user: &str,
    allows: bool,
) -> Checked<Vec<Acl>> {
    let (tokens, host) = match tokens {
        [tokens @ .., "from", host] => (tokens, *host),
        _ => (tokens, WILDCARD),
    };
    let (operations, kind, name) = match *tokens {
        [operations, "cluster"] => (operations, "cluster", CLUSTER_NAME),
        [operations, kind, name] if kind != "cluster" => (operations, kind, name),
        _ => {
            let help = "expected an operation, a resource type and a name, such as \"write topic \
                        orders\", \"read group pack*\" or \"create cluster\"";
            return Err(item.error(format!("invalid ACL `{}`", tokens.join(" "))).help(help));
        }
    };
    let kinds = ResourceKind::VALUES.iter().map(|kind| kind.word());
    let kind = ResourceKind::from_word(kind)
        .ok_or_else(|| unknown_name_error(item, "resource type", kind, kinds))?;
    let (name, is_prefixed) = name
        .strip_suffix(WILDCARD)
        .filter(|prefix| !prefix.is_empty())
        .map_or((name, false), |prefix| (prefix, true));
    if (is_prefixed || name != WILDCARD) && name.contains(WILDCARD) {
        return Err(item.error("Kafka supports a wildcard only at the end of a resource name"));
    }
    let valid = || kind.operations().iter().copied().chain([Operation::All]);
    let acl = |token: &str| {
        let operation = valid().find(|operation| operation.word() == token);
        let operation = operation.ok_or_else(|| {
            unknown_name_error(
                item,
                &format!("{} operation", kind.word()),
                token,
                valid().map(Operation::word),
            )
        })?;
        Ok(Acl {
            kind,
            name: name.to_owned(),
            is_prefixed,
            principal: principal_of(user),
            host: host.to_owned(),
            operation,
            allows,
        })
    };
    operations.split(',').map(acl).collect()
}

fn unknown_name_error<'w>(
    item: &Text<'_>,
    description: &str,
    token: &str,
    valid: impl Iterator<Item = &'w str> + Clone,
) -> Problem {
    item.error(format!("unknown {description} `{token}`")).help(suggest(token, valid))
}

fn suggest<'w>(token: &str, valid: impl Iterator<Item = &'w str> + Clone) -> String {
    match nearest(token, valid.clone()) {
        Some(suggestion) => format!("did you mean `{suggestion}`?"),
        None if valid.clone().next().is_none() => "the scenario has no [[users]]".to_owned(),
        None => format!(
            "expected one of {}",
            valid.map(|token| format!("`{token}`")).collect::<Vec<_>>().join(", ")
        ),
    }
}

impl NamesInScope {
    fn user_names(&self) -> impl Iterator<Item = &str> + Clone {
        self.users.values().filter(|user| user.can_authenticate()).map(|user| user.name.as_str())
    }

    pub(crate) fn user(&self, item: &Text<'_>) -> Checked<String> {
        let name = item.value.as_str();
        let user = self.users.get(name).filter(|user| user.can_authenticate());
        user.map(|user| user.name.clone()).ok_or_else(|| {
            unknown_name_error(item, "user", name, self.user_names()).defined_in(&["users"])
        })
    }

    fn has_token(&self, user: &str) -> bool {
        self.tokens.iter().any(|token| token.user == user)
    }

    pub(crate) fn holders(&self, item: &Text<'_>) -> Checked<Vec<Holder>> {
        let token = item.value.as_str();
        let is_match = |server: &ProcessId| match token {
            "servers" => true,
            "brokers" => matches!(server, ProcessId::Broker(_)),
            "controllers" => self.controllers.contains(server),
            _ => server.to_string() == token,
        };
        let servers: Vec<Holder> = self.servers().filter(is_match).map(Holder::Server).collect();
        if !servers.is_empty() {
            return Ok(servers);
        }
        let help = "expected a server such as b1, `brokers`, `controllers`, `servers` or a user \
                    from [[users]]";
        let user = self.user(item).map_err(|_| {
            item.error(format!("`{token}` is neither a server nor a user"))
                .help(help)
                .defined_in(&["users"])
        })?;
        Ok(vec![Holder::User(user)])
    }
}

/// Resolves `[[certificates]]` and the `user` key of each client.
pub(crate) fn security(
    file: At<'_, ScenarioFile>,
    members: &Members,
    scope: &NamesInScope,
) -> Checked<Security> {
    let mut certificates: Vec<(Holder, Validity)> = Vec::new();
    for table in key!(file.certificates).items() {
        let holder_item = key!(table.of);
        let bound = |time: Option<At<'_, SignedTime>>, default: i64| match time {
            Some(time) if time.0.abs() > VALIDITY_MAX => Err(time.error(format!(
                "`{}` must be within 100 years of the start of the run",
                time.key()
            ))),
            _ => Ok(time.map_or(default, |time| time.0)),
        };
        let validity = Validity {
            from_us: bound(key!(table.from?), -Validity::DEFAULT_US)?,
            until_us: bound(key!(table.until?), Validity::DEFAULT_US)?,
        };
        if validity.from_us >= validity.until_us {
            return Err(table.error("a certificate's `until` must be later than its `from`"));
        }
        let holders = scope.holders(&holder_item)?;
        if holders
            .iter()
            .any(|holder| matches!(holder, Holder::User(user) if scope.has_token(user)))
        {
            return Err(
                holder_item.error("a user cannot have both a certificate and a `token-lifetime`")
            );
        }
        certificates.extend(holders.into_iter().map(|holder| (holder, validity)));
    }
    // A later table overrides an earlier one, so a file can configure all brokers and then make an
    // exception for one broker.
    let last: BTreeMap<Holder, usize> = certificates
        .iter()
        .enumerate()
        .map(|(index, (holder, _))| (holder.clone(), index))
        .collect();
    let certificates = certificates
        .into_iter()
        .enumerate()
        .filter(|(index, (holder, _))| last.get(holder) == Some(index));
    Ok(Security {
        users: scope.users.values().cloned().collect(),
        clients: client_users(file, members, scope)?,
        certificates: certificates.map(|(_, certificate)| certificate).collect(),
    })
}

fn client_users(
    file: At<'_, ScenarioFile>,
    members: &Members,
    scope: &NamesInScope,
) -> Checked<Vec<(ProcessId, String)>> {
    let mut clients = Vec::new();
    let mut add = |name: &str, user: Option<Text<'_>>| {
        let user = user.map(|user| scope.user(&user)).transpose()?;
        clients.extend(scope.process_named(name).zip(user));
        Ok(())
    };
    for member in key!(file.producers).items().flat_map(|entry| members.producers(entry)) {
        let entry = member.entry;
        add(&member.name, key!(entry.user?)).map_err(|problem| member.blame(problem))?;
    }
    for member in key!(file.consumers).items().flat_map(|entry| members.consumers(entry)) {
        let entry = member.entry;
        add(&member.name, key!(entry.user?)).map_err(|problem| member.blame(problem))?;
    }
    for entry in key!(file.services).items() {
        add(&entry.id, key!(entry.user?))?;
    }
    Ok(clients)
}

/// Resolves the user of a token outage, who must have a token.
pub(crate) fn token_user(item: &Text<'_>, scope: &NamesInScope) -> Checked<String> {
    let user = scope.user(item)?;
    if scope.has_token(&user) {
        return Ok(user);
    }
    let error = item
        .error(format!("user `{user}` does not authenticate with a token"))
        .defined_in(&["users"]);
    Err(error.help("add a key such as token-lifetime = \"10s\" to the user's [[users]] table"))
}

/// Parses the value of `revoke`.
pub(crate) fn revoked_acls(item: &Text<'_>, scope: &NamesInScope) -> Checked<Vec<Acl>> {
    let tokens: Vec<&str> = item.value.as_str().split_whitespace().collect();
    let Some((user, tokens)) = tokens.split_first().filter(|(_, tokens)| tokens.len() > 1) else {
        return Err(item
            .error("`revoke` requires a user and a permission")
            .help("use a value such as revoke = \"shop write topic orders\""));
    };
    let acls = parse_permission(item, tokens, user_name(item, user)?, true)?;
    // The ACL must exist. Otherwise, the fault would delete nothing, and restoring the ACL
    // when the fault ends would grant a new permission.
    let is_granted = |acl: &Acl| scope.users.get(user).is_some_and(|user| user.acls.contains(acl));
    if let Some(missing) = acls.iter().find(|acl| !is_granted(acl)) {
        let help = "write the permission exactly as it appears in `acls`, or use \
                    [[admin]] to delete any ACL or to create a deny ACL";
        return Err(item
            .error(format!("[[users]] has no ACL \"{missing}\""))
            .help(help)
            .defined_in(&["users"]));
    }
    Ok(acls)
}

/// Parses a security-related `[[admin]]` command. Returns `None` for any other command.
pub(crate) fn admin_request(item: &Text<'_>, tokens: &[&str]) -> Checked<Option<Request>> {
    Ok(Some(match *tokens {
        [verb @ ("allow" | "deny"), user, ref tokens @ ..] if tokens.len() > 1 => {
            CreateAclsRequest {
                acls: parse_permission(item, tokens, user_name(item, user)?, verb == "allow")?,
            }
            .into()
        }
        [verb @ ("remove-allow" | "remove-deny"), user, ref tokens @ ..] if tokens.len() > 1 => {
            let acls =
                parse_permission(item, tokens, user_name(item, user)?, verb == "remove-allow")?;
            DeleteAclsRequest { filters: acls.into_iter().map(AclFilter::from_acl).collect() }
                .into()
        }
        ["list-acls"] => DescribeAclsRequest::default().into(),
        ["delete-password", user] => AlterUserScramCredentialsRequest {
            changes: CredentialChange::all(user_name(item, user)?, None),
        }
        .into(),
        _ => return Ok(None),
    }))
}
