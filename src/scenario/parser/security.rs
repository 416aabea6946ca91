//! Parses `[[users]]`, `[[certificates]]`, the `user` key of clients, and the faults and admin
//! commands that concern security.

use std::collections::{BTreeMap, BTreeSet};

use crate::changes::overlay::TableOverlay;
use crate::changes::settings::{KeyValue, Settings};
use crate::error::{ParseResult, ScenarioError};
use crate::fault::{Action, Effect};
use crate::format::client_tables::{CONSUMER, PRODUCER, SERVICE};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::security_tables::{CERTIFICATE, USER};
use crate::model::security_model::{Holder, Security, TokenSpec, UserSpec, Validity};
use crate::parser::action::ActionKeys;
use crate::parser::client_names::names_of;
use crate::parser::scope::NamesInScope;
use tribunal_model::config::{BrokerConfig, Owner, nearest};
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

/// Parses `[[users]]` and their token settings, and configures the servers to authorize requests.
pub(crate) fn users(
    root: &ValidatedTable<'_>,
    settings: &Settings<'_>,
    config: &mut BrokerConfig,
) -> ParseResult<(Vec<UserSpec>, Vec<TokenSpec>)> {
    let (mut users, mut tokens) = (Vec::new(), Vec::new());
    let mut names = BTreeSet::new();
    for table in root.tables("users", &USER)? {
        let item = table.required("name");
        let name = user_name(&item, item.text()?)?;
        if !names.insert(name) {
            return Err(item.error(format!("duplicate user name `{name}`")));
        }
        let overrides = settings.for_security("user", name);
        reject_key(&overrides, "name")?;
        let overlay = TableOverlay::new(&USER, Some(&table), "", &overrides)?;
        let mut acls = overlay.get_or("acls", Vec::new(), |item| parse_acls(item, name, true))?;
        acls.extend(overlay.get_or("deny-acls", Vec::new(), |item| parse_acls(item, name, false))?);
        #[allow(
            clippy::redundant_closure_for_method_calls,
            reason = "the bare method is not generic over the lifetime"
        )]
        let user = UserSpec {
            name: name.to_owned(),
            is_super: overlay.get_or("super", false, |item| item.boolean())?,
            acls,
        };
        tokens.extend(token(&overlay, &user)?);
        table.assert_all_read();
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

fn token(overlay: &TableOverlay<'_, '_>, user: &UserSpec) -> ParseResult<Option<TokenSpec>> {
    let lifetime = overlay.get("token-lifetime", |item| match item.time()? {
        _ if !user.can_authenticate() => Err(item.error(format!(
            "`{}` cannot have a token, because no client authenticates as it",
            user.name
        ))),
        lifetime if (LIFETIME_MIN..=LIFETIME_MAX).contains(&lifetime) => Ok(lifetime),
        _ => Err(item.error("`token-lifetime` must be between 1s and 365d")),
    })?;
    let is_refreshed = overlay.get_or("token-refresh", true, |item| {
        if lifetime.is_some() {
            item.boolean()
        } else {
            Err(item.error("`token-refresh` requires `token-lifetime`"))
        }
    })?;
    Ok(lifetime.map(|lifetime| TokenSpec { user: user.name.clone(), lifetime, is_refreshed }))
}

fn reject_key(settings: &[KeyValue<'_>], key: &str) -> ParseResult<()> {
    let found = settings.iter().find(|setting| setting.key == key);
    found.map_or(Ok(()), |setting| {
        Err(setting.key_error(format!("`{key}` cannot be changed by a setting")))
    })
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

fn user_name<'n>(item: &KeyItem<'_>, name: &'n str) -> ParseResult<&'n str> {
    if name == WILDCARD || is_user_name(name) {
        return Ok(name);
    }
    let error = item.error(format!("`{name}` is not a valid user name"));
    Err(error.help(format!(
        "a user name starts with a letter, contains only letters, digits, `_`, `-` and `.`, and \
         has at most {NAME_MAX} characters; omit the `User:` prefix"
    )))
}

fn parse_acls(item: &KeyItem<'_>, user: &str, allows: bool) -> ParseResult<Vec<Acl>> {
    let items = if item.is_text() { vec![item.clone()] } else { item.items()? };
    let mut acls = Vec::new();
    for item in &items {
        for text in item.text()?.split(';').filter(|text| !text.trim().is_empty()) {
            acls.extend(parse_permission(
                item,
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
    item: &KeyItem<'_>,
    tokens: &[&str],
    user: &str,
    allows: bool,
) -> ParseResult<Vec<Acl>> {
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
    item: &KeyItem<'_>,
    description: &str,
    token: &str,
    valid: impl Iterator<Item = &'w str> + Clone,
) -> ScenarioError {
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

    pub(crate) fn user(&self, item: &KeyItem<'_>) -> ParseResult<String> {
        let name = item.text()?;
        let user = self.users.get(name).filter(|user| user.can_authenticate());
        user.map(|user| user.name.clone())
            .ok_or_else(|| unknown_name_error(item, "user", name, self.user_names()))
    }

    fn has_token(&self, user: &str) -> bool {
        self.tokens.iter().any(|token| token.user == user)
    }

    pub(crate) fn holders(&self, item: &KeyItem<'_>) -> ParseResult<Vec<Holder>> {
        let token = item.text()?;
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
            item.error(format!("`{token}` is neither a server nor a user")).help(help)
        })?;
        Ok(vec![Holder::User(user)])
    }
}

/// Parses `[[certificates]]` and the `user` key of each client.
pub(crate) fn security(
    root: &ValidatedTable<'_>,
    scope: &NamesInScope,
    settings: &Settings<'_>,
) -> ParseResult<Security> {
    let mut certificates: Vec<(Holder, Validity)> = Vec::new();
    for table in root.tables("certificates", &CERTIFICATE)? {
        let holder_item = table.required("of");
        let overrides = settings.for_security("certificate", holder_item.text()?);
        reject_key(&overrides, "of")?;
        let overlay = TableOverlay::new(&CERTIFICATE, Some(&table), "", &overrides)?;
        let bound = |item: &KeyItem<'_>| {
            let us = item.signed_duration()?;
            if us.abs() <= VALIDITY_MAX {
                Ok(us)
            } else {
                Err(item.error(format!(
                    "`{}` must be within 100 years of the start of the run",
                    item.key
                )))
            }
        };
        let validity = Validity {
            from_us: overlay.get_or("from", -Validity::DEFAULT_US, bound)?,
            until_us: overlay.get_or("until", Validity::DEFAULT_US, bound)?,
        };
        table.assert_all_read();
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
        clients: client_users(root, scope, settings)?,
        certificates: certificates.map(|(_, certificate)| certificate).collect(),
    })
}

fn client_users(
    root: &ValidatedTable<'_>,
    scope: &NamesInScope,
    settings: &Settings<'_>,
) -> ParseResult<Vec<(ProcessId, String)>> {
    let mut clients = Vec::new();
    let lists = [
        ("producers", &PRODUCER, Some(Owner::Producer)),
        ("consumers", &CONSUMER, Some(Owner::Consumer)),
        ("services", &SERVICE, None),
    ];
    // Avoid opening the tables of the clients if possible, because a live session is read again
    // after every command.
    let is_needed =
        !scope.users.is_empty() || !settings.is_empty() || root.has_nested(|key, _| key == "user");
    for (list, spec, owner) in lists.into_iter().filter(|_| is_needed) {
        for table in root.tables(list, spec)? {
            let id = table.required("id").text()?;
            for name in if list == "services" { vec![id.to_owned()] } else { names_of(&table, id)? }
            {
                let overrides = owner.into_iter().flat_map(|owner| {
                    [id, &name].into_iter().flat_map(move |name| settings.for_owner(owner, name))
                });
                let overrides: Vec<KeyValue<'_>> =
                    overrides.filter(|overrides| overrides.key == "user").collect();
                let user = TableOverlay::new(spec, Some(&table), "", &overrides)?
                    .get("user", |item| scope.user(item))?;
                clients.extend(scope.process_named(&name).zip(user));
            }
        }
    }
    Ok(clients)
}

/// Rejects a token outage of a user who has no token.
pub(crate) fn check_token_outage(action: &Action, keys: &ActionKeys<'_, '_>) -> ParseResult<()> {
    match &action.effect {
        Effect::TokenOutage { user } if !keys.scope.has_token(&user.name) => Err(keys
            .item
            .error(format!("user `{}` does not authenticate with a token", user.name))
            .help("add a key such as token-lifetime = \"10s\" to the user's [[users]] table")),
        _ => Ok(()),
    }
}

/// Parses the value of `revoke`.
pub(crate) fn revoked_acls(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Vec<Acl>> {
    let tokens: Vec<&str> = item.text()?.split_whitespace().collect();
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
        return Err(item.error(format!("[[users]] has no ACL \"{missing}\"")).help(help));
    }
    Ok(acls)
}

/// Parses a security-related `[[admin]]` command. Returns `None` for any other command.
pub(crate) fn admin_request(item: &KeyItem<'_>, tokens: &[&str]) -> ParseResult<Option<Request>> {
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
