//! Parses `[[users]]`, `[[certificates]]`, the `user` key of clients, and the faults and admin commands that concern security.

use std::collections::{BTreeMap, BTreeSet};

use crate::changes::overlay::TableOverlay;
use crate::changes::settings::{Given, Settings};
use crate::error::{Read, ScenarioError};
use crate::format::client_tables::{CONSUMER, PRODUCER, SERVICE};
use crate::format::document::{KeyItem, ReadTable};
use crate::format::security_tables::{CERTIFICATE, USER};
use crate::parts::fault_model::FaultAction;
use crate::parts::security_model::{Holder, Security, SecurityFault, TokenSpec, UserSpec, Validity};
use crate::reader::client_names::names_of;
use crate::reader::scope::NamesInScope;
use tribunal_model::config::{BrokerConfig, Owner, nearest};
use tribunal_model::ids::ProcessId;
use tribunal_model::protocol::{
    AlterUserScramCredentialsRequest, CreateAclsRequest, CredentialChange, DeleteAclsRequest, DescribeAclsRequest, Request,
};
use tribunal_model::security::{Acl, AclFilter, CLUSTER_NAME, Operation, ResourceKind, WILDCARD, principal_of};
use tribunal_model::time::Duration;

const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const NAME_MAX: usize = 64;
/// Limits how far a certificate's start and expiry times can be from the start of the run. The limit is 100 years.
const VALIDITY_MAX: i64 = 100 * Validity::USUAL_US;
/// The shortest token lifetime. Kafka's clients specify lifetimes in whole seconds.
const LIFETIME_MIN: Duration = Duration::from_secs(1);
const LIFETIME_MAX: Duration = Duration::from_secs(365 * 86_400);

/// Parses `[[users]]` and their token settings, and configures the servers to authorize requests.
pub(crate) fn users(
    root: &ReadTable<'_>,
    settings: &Settings<'_>,
    config: &mut BrokerConfig,
) -> Read<(Vec<UserSpec>, Vec<TokenSpec>)> {
    let (mut users, mut tokens) = (Vec::new(), Vec::new());
    let mut names = BTreeSet::new();
    for table in root.tables("users", &USER)? {
        let item = table.need("name");
        let name = user_name(&item, item.text()?)?;
        if !names.insert(name) {
            return Err(item.bad(format!("duplicate user name `{name}`")));
        }
        let given = settings.of_security("user", name);
        refuse_key(&given, "name")?;
        let over = TableOverlay::new(&USER, Some(&table), "", &given)?;
        let mut acls = over.or("acls", Vec::new(), |item| rights(item, name, true))?;
        acls.extend(over.or("deny-acls", Vec::new(), |item| rights(item, name, false))?);
        #[allow(clippy::redundant_closure_for_method_calls, reason = "the bare method is not generic over the lifetime")]
        let user = UserSpec { name: name.to_owned(), is_super: over.or("super", false, |item| item.truth())?, acls };
        tokens.extend(token(&over, &user)?);
        table.close();
        if user.is_super && name == WILDCARD {
            return Err(item
                .bad("`super.users` does not support the wildcard `*`")
                .help("grant the permissions explicitly, as in acls = [\"all topic *\", \"all group *\"]"));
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

fn token(over: &TableOverlay<'_, '_>, user: &UserSpec) -> Read<Option<TokenSpec>> {
    let lifetime = over.get("token-lifetime", |item| match item.time()? {
        _ if !user.can_log_in() => {
            Err(item.bad(format!("`{}` cannot have a token, because no client authenticates as it", user.name)))
        }
        lifetime if (LIFETIME_MIN..=LIFETIME_MAX).contains(&lifetime) => Ok(lifetime),
        _ => Err(item.bad("`token-lifetime` must be between 1s and 365d")),
    })?;
    let is_refreshed = over.or("token-refresh", true, |item| {
        if lifetime.is_some() { item.truth() } else { Err(item.bad("`token-refresh` requires `token-lifetime`")) }
    })?;
    Ok(lifetime.map(|lifetime| TokenSpec { user: user.name.clone(), lifetime, is_refreshed }))
}

fn refuse_key(settings: &[Given<'_>], key: &str) -> Read<()> {
    let found = settings.iter().find(|given| given.key == key);
    found.map_or(Ok(()), |given| Err(given.bad_key(format!("`{key}` cannot be changed by a setting"))))
}

/// Returns whether `name` is a valid user name. The allowed characters are restricted because `tribunal serve` uses user names as
/// file names.
#[must_use]
#[doc(hidden)]
pub fn is_user_name(name: &str) -> bool {
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-' | '.');
    name.starts_with(|letter: char| letter.is_ascii_alphabetic()) && name.chars().all(is_legal) && name.len() <= NAME_MAX
}

fn user_name<'n>(item: &KeyItem<'_>, name: &'n str) -> Read<&'n str> {
    if name == WILDCARD || is_user_name(name) {
        return Ok(name);
    }
    let wrong = item.bad(format!("`{name}` is not a valid user name"));
    Err(wrong.help(format!(
        "a user name starts with a letter, contains only letters, digits, `_`, `-` and `.`, and has at most \
         {NAME_MAX} characters; omit the `User:` prefix"
    )))
}

fn rights(item: &KeyItem<'_>, user: &str, allows: bool) -> Read<Vec<Acl>> {
    let items = if item.is_text() { vec![item.clone()] } else { item.items()? };
    let mut acls = Vec::new();
    for item in &items {
        for text in item.text()?.split(';').filter(|text| !text.trim().is_empty()) {
            acls.extend(right(item, &text.split_whitespace().collect::<Vec<_>>(), user, allows)?);
        }
    }
    Ok(acls)
}

/// Parses a permission such as `read,describe group pack* from 10.0.0.7` into one ACL per operation.
fn right(item: &KeyItem<'_>, words: &[&str], user: &str, allows: bool) -> Read<Vec<Acl>> {
    let (words, host) = match words {
        [words @ .., "from", host] => (words, *host),
        _ => (words, WILDCARD),
    };
    let (operations, kind, name) = match *words {
        [operations, "cluster"] => (operations, "cluster", CLUSTER_NAME),
        [operations, kind, name] if kind != "cluster" => (operations, kind, name),
        _ => {
            let help = "expected an operation, a resource type and a name, such as \"write topic orders\", \"read group pack*\" or \
             \"create cluster\"";
            return Err(item.bad(format!("invalid ACL `{}`", words.join(" "))).help(help));
        }
    };
    let kinds = ResourceKind::VALUES.iter().map(|kind| kind.word());
    let kind = ResourceKind::from_word(kind).ok_or_else(|| unknown(item, "resource type", kind, kinds))?;
    let (name, is_prefixed) =
        name.strip_suffix(WILDCARD).filter(|prefix| !prefix.is_empty()).map_or((name, false), |prefix| (prefix, true));
    if (is_prefixed || name != WILDCARD) && name.contains(WILDCARD) {
        return Err(item.bad("Kafka supports a wildcard only at the end of a resource name"));
    }
    let known = || kind.operations().iter().copied().chain([Operation::All]);
    let acl = |word: &str| {
        let operation = known().find(|operation| operation.word() == word);
        let operation =
            operation.ok_or_else(|| unknown(item, &format!("{} operation", kind.word()), word, known().map(Operation::word)))?;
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

fn unknown<'w>(item: &KeyItem<'_>, what: &str, word: &str, known: impl Iterator<Item = &'w str> + Clone) -> ScenarioError {
    item.bad(format!("unknown {what} `{word}`")).help(advice(word, known))
}

fn advice<'w>(word: &str, known: impl Iterator<Item = &'w str> + Clone) -> String {
    match nearest(word, known.clone()) {
        Some(near) => format!("did you mean `{near}`?"),
        None if known.clone().next().is_none() => "the scenario has no [[users]]".to_owned(),
        None => format!("expected one of {}", known.map(|word| format!("`{word}`")).collect::<Vec<_>>().join(", ")),
    }
}

impl NamesInScope {
    fn user_names(&self) -> impl Iterator<Item = &str> + Clone {
        self.users.values().filter(|user| user.can_log_in()).map(|user| user.name.as_str())
    }

    fn user(&self, item: &KeyItem<'_>) -> Read<String> {
        let name = item.text()?;
        let user = self.users.get(name).filter(|user| user.can_log_in());
        user.map(|user| user.name.clone()).ok_or_else(|| unknown(item, "user", name, self.user_names()))
    }

    fn has_token(&self, user: &str) -> bool {
        self.tokens.iter().any(|token| token.user == user)
    }

    fn holders(&self, item: &KeyItem<'_>) -> Read<Vec<Holder>> {
        let word = item.text()?;
        let is_meant = |server: &ProcessId| match word {
            "servers" => true,
            "brokers" => matches!(server, ProcessId::Broker(_)),
            "controllers" => self.controllers.contains(server),
            _ => server.to_string() == word,
        };
        let servers: Vec<Holder> = self.servers().filter(is_meant).map(Holder::Server).collect();
        if !servers.is_empty() {
            return Ok(servers);
        }
        let help = "expected a server such as b1, `brokers`, `controllers`, `servers` or a user from [[users]]";
        let user = self.user(item).map_err(|_| item.bad(format!("`{word}` is neither a server nor a user")).help(help))?;
        Ok(vec![Holder::User(user)])
    }
}

/// Parses `[[certificates]]` and the `user` key of each client.
pub(crate) fn security(root: &ReadTable<'_>, scope: &NamesInScope, settings: &Settings<'_>) -> Read<Security> {
    let mut certificates: Vec<(Holder, Validity)> = Vec::new();
    for table in root.tables("certificates", &CERTIFICATE)? {
        let of = table.need("of");
        let given = settings.of_security("certificate", of.text()?);
        refuse_key(&given, "of")?;
        let over = TableOverlay::new(&CERTIFICATE, Some(&table), "", &given)?;
        let bound = |item: &KeyItem<'_>| {
            let us = item.shift()?;
            if us.abs() <= VALIDITY_MAX {
                Ok(us)
            } else {
                Err(item.bad(format!("`{}` must be within 100 years of the start of the run", item.key)))
            }
        };
        let validity = Validity {
            from_us: over.or("from", -Validity::USUAL_US, bound)?,
            until_us: over.or("until", Validity::USUAL_US, bound)?,
        };
        table.close();
        if validity.from_us >= validity.until_us {
            return Err(table.bad("a certificate's `until` must be later than its `from`"));
        }
        let holders = scope.holders(&of)?;
        if holders.iter().any(|holder| matches!(holder, Holder::User(user) if scope.has_token(user))) {
            return Err(of.bad("a user cannot have both a certificate and a `token-lifetime`"));
        }
        certificates.extend(holders.into_iter().map(|holder| (holder, validity)));
    }
    // A later table overrides an earlier one, so a file can configure all brokers and then make an exception for one broker.
    let last: BTreeMap<Holder, usize> =
        certificates.iter().enumerate().map(|(index, (holder, _))| (holder.clone(), index)).collect();
    let certificates = certificates.into_iter().enumerate().filter(|(index, (holder, _))| last.get(holder) == Some(index));
    Ok(Security {
        users: scope.users.values().cloned().collect(),
        clients: users_of_clients(root, scope, settings)?,
        certificates: certificates.map(|(_, certificate)| certificate).collect(),
    })
}

fn users_of_clients(root: &ReadTable<'_>, scope: &NamesInScope, settings: &Settings<'_>) -> Read<Vec<(ProcessId, String)>> {
    let mut clients = Vec::new();
    let lists = [
        ("producers", &PRODUCER, Some(Owner::Producer)),
        ("consumers", &CONSUMER, Some(Owner::Consumer)),
        ("services", &SERVICE, None),
    ];
    // Avoid opening the tables of the clients if possible, because a live session is read again after every command.
    let is_needed = !scope.users.is_empty() || !settings.is_empty() || root.has_nested(|key, _| key == "user");
    for (list, spec, owner) in lists.into_iter().filter(|_| is_needed) {
        for table in root.tables(list, spec)? {
            let id = table.need("id").text()?;
            for name in if list == "services" { vec![id.to_owned()] } else { names_of(&table, id)? } {
                let given =
                    owner.into_iter().flat_map(|owner| [id, &name].into_iter().flat_map(move |name| settings.of(owner, name)));
                let given: Vec<Given<'_>> = given.filter(|given| given.key == "user").collect();
                let user = TableOverlay::new(spec, Some(&table), "", &given)?.get("user", |item| scope.user(item))?;
                clients.extend(scope.process_named(&name).zip(user));
            }
        }
    }
    Ok(clients)
}

/// Parses the fault actions `revoke`, `change-password`, `renew-certificate` and `token-outage`.
pub(crate) fn fault(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<(FaultAction, String)> {
    let written = item.text()?;
    let (fault, text) = match item.key {
        "change-password" => (SecurityFault::ChangePassword(scope.user(item)?), format!("change the password of {written}")),
        "token-outage" => {
            let user = scope.user(item)?;
            if !scope.has_token(&user) {
                let wrong = item.bad(format!("user `{user}` does not authenticate with a token"));
                return Err(wrong.help("add a key such as token-lifetime = \"10s\" to the user's [[users]] table"));
            }
            (SecurityFault::TokenOutage(user), format!("stop issuing tokens to {written}"))
        }
        "renew-certificate" => {
            (SecurityFault::RenewCertificates(scope.holders(item)?), format!("renew the certificate of {written}"))
        }
        _ => {
            let words: Vec<&str> = written.split_whitespace().collect();
            let Some((user, words)) = words.split_first().filter(|(_, words)| words.len() > 1) else {
                return Err(item
                    .bad("`revoke` requires a user and a permission")
                    .help("use a value such as revoke = \"shop write topic orders\""));
            };
            let acls = right(item, words, user_name(item, user)?, true)?;
            // The ACL must exist. Otherwise, the fault would delete nothing, and restoring the ACL when the fault ends would grant
            // a new permission.
            let is_given = |acl: &Acl| scope.users.get(user).is_some_and(|user| user.acls.contains(acl));
            if let Some(missing) = acls.iter().find(|acl| !is_given(acl)) {
                let help = "write the permission exactly as it appears in `acls`, or use [[admin]] to delete any ACL or to create a deny \
                 ACL";
                return Err(item.bad(format!("[[users]] has no ACL \"{missing}\"")).help(help));
            }
            (SecurityFault::Revoke(acls), format!("revoke the right of {user} to {}", words.join(" ")))
        }
    };
    Ok((FaultAction::Security(fault), text))
}

/// Parses a security-related `[[admin]]` command. Returns `None` for any other command.
pub(crate) fn admin_request(item: &KeyItem<'_>, words: &[&str]) -> Read<Option<Request>> {
    Ok(Some(match *words {
        [verb @ ("allow" | "deny"), user, ref words @ ..] if words.len() > 1 => {
            CreateAclsRequest { acls: right(item, words, user_name(item, user)?, verb == "allow")? }.into()
        }
        [verb @ ("remove-allow" | "remove-deny"), user, ref words @ ..] if words.len() > 1 => {
            let acls = right(item, words, user_name(item, user)?, verb == "remove-allow")?;
            DeleteAclsRequest { filters: acls.into_iter().map(AclFilter::of).collect() }.into()
        }
        ["list-acls"] => DescribeAclsRequest::default().into(),
        ["delete-password", user] => {
            AlterUserScramCredentialsRequest { changes: CredentialChange::all(user_name(item, user)?, None) }.into()
        }
        _ => return Ok(None),
    }))
}
