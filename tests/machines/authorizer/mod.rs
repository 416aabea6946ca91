//! Compares our ACL evaluation with the decisions of Apache Kafka 4.3.0, as recorded by `Record.java`.

use tribunal::config::{BrokerConfig, Profile};
use tribunal::security::{Acl, Acls, Identity, Operation, ResourceKind, Rights};

fn numbered<T>(text: &str, of: fn(u8) -> Option<T>) -> T {
    text.parse().ok().and_then(of).expect("it is one of Kafka's numbers")
}

fn acl(text: &str) -> Acl {
    let [kind, name, pattern, principal, host, operation, permission] = text.split(' ').collect::<Vec<_>>()[..] else {
        panic!("not an ACL: {text}")
    };
    Acl {
        kind: numbered(kind, ResourceKind::from_number),
        name: name.to_owned(),
        is_prefixed: pattern == "4",
        principal: principal.to_owned(),
        host: host.to_owned(),
        operation: numbered(operation, Operation::from_number),
        allows: permission == "3",
    }
}

#[test]
fn all_300_recorded_decisions_are_made_the_same() {
    let rows: Vec<&str> = include_str!("decisions.tsv").lines().collect();
    assert_eq!(rows.len(), 300);
    for row in rows {
        let [everyone, supers, acls, principal, host, operation, kind, name, decision, on_some] =
            row.split('\t').collect::<Vec<_>>()[..]
        else {
            panic!("not a row: {row}")
        };
        let mut config = BrokerConfig::of(Profile::Kafka);
        for (key, value) in
            [("authorizer.class.name", "StandardAuthorizer"), ("super.users", supers), ("allow.everyone.if.no.acl.found", everyone)]
        {
            config.set(key, value).expect("it is a key of brokers");
        }
        let acls: Acls = acls.split_terminator(';').map(acl).collect();
        let client = Identity { principal: principal.to_owned(), host: host.to_owned() };
        let rights = Rights::new(&client, &config, &acls);
        let (operation, kind) = (numbered(operation, Operation::from_number), numbered(kind, ResourceKind::from_number));
        assert_eq!(rights.may(operation, kind, name), decision == "ALLOWED", "{row}");
        assert_eq!(rights.may_on_some(operation, kind), on_some == "ALLOWED", "for any name: {row}");
    }
}
