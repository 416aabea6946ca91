//! Compares our ACL evaluation with the decisions of Apache Kafka 4.3.0, as recorded by
//! `Record.java`.

use tribunal::config::{BrokerConfig, Profile};
use tribunal::security::{Acl, Acls, Identity, Operation, Permissions, ResourceKind};

fn parse_code<T>(text: &str, from_code: fn(u8) -> Option<T>) -> T {
    text.parse().ok().and_then(from_code).expect("the code is one that Kafka defines")
}

fn acl(text: &str) -> Acl {
    let [kind, name, pattern, principal, host, operation, permission] =
        text.split(' ').collect::<Vec<_>>()[..]
    else {
        panic!("not an ACL: {text}")
    };
    Acl {
        kind: parse_code(kind, ResourceKind::from_number),
        name: name.to_owned(),
        is_prefixed: pattern == "4",
        principal: principal.to_owned(),
        host: host.to_owned(),
        operation: parse_code(operation, Operation::from_number),
        allows: permission == "3",
    }
}

#[test]
fn matches_300_recorded_kafka_decisions() {
    let rows: Vec<&str> = include_str!("decisions.tsv").lines().collect();
    assert_eq!(rows.len(), 300);
    for row in rows {
        let [
            allow_everyone,
            super_users,
            acls,
            principal,
            host,
            operation,
            kind,
            name,
            decision,
            on_any_resource,
        ] = row.split('\t').collect::<Vec<_>>()[..]
        else {
            panic!("not a row: {row}")
        };
        let mut config = BrokerConfig::of(Profile::Kafka);
        for (key, value) in [
            ("authorizer.class.name", "StandardAuthorizer"),
            ("super.users", super_users),
            ("allow.everyone.if.no.acl.found", allow_everyone),
        ] {
            config.set(key, value).expect("the broker setting is valid");
        }
        let acls: Acls = acls.split_terminator(';').map(acl).collect();
        let client = Identity { principal: principal.to_owned(), host: host.to_owned() };
        let permissions = Permissions::new(&client, &config, &acls);
        let (operation, kind) = (
            parse_code(operation, Operation::from_number),
            parse_code(kind, ResourceKind::from_number),
        );
        assert_eq!(
            permissions.is_authorized(operation, kind, name),
            decision == "ALLOWED",
            "{row}"
        );
        assert_eq!(
            permissions.is_authorized_on_any(operation, kind),
            on_any_resource == "ALLOWED",
            "authorization on any resource: {row}"
        );
    }
}
