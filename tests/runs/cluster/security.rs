//! End-to-end tests of users, ACLs, passwords, tokens and certificates. Individual authorizer
//! decisions are tested in `machines/authorizer`, and the errors that real clients receive are
//! tested in `clients/security`.
use tribunal::check::Status;
use tribunal::event::{ControllerFact, Event, Fact, FaultFact, NetworkFact, WorldFact};
use tribunal::scenario::Scenario;
use tribunal::trace::cause;
use tribunal::trial::checks_for;
use tribunal::trial::{Outcome, Trial};

/// A scenario in which the user `shop` sends ten orders between 2 s and 7 s, and the user `packer`
/// consumes them.
const SHOP: &str = r#"
name = "shop"
duration = "11s"
randomness = "none"
profile = "fast"
cluster = { brokers = 3 }
topics = [{ name = "orders", assignment = [[1, 2]] }]
users = [{ name = "shop", acls = ["write topic orders"] }, { name = "packer", acls = ["read topic ord*", "read group packers"] }]
producers = [{ id = "p1", user = "shop", topic = "orders", load = { from = "2s", until = "7s", rate = 2 } }]
consumers = [{ id = "c1", user = "packer", group = "packers", topics = ["orders"], config = { "auto.offset.reset" = "earliest" } }]
"#;

fn scenario(extra: &str, settings: &[(&str, &str)]) -> Scenario {
    let settings: Vec<_> =
        settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let read = Scenario::read(&format!("{SHOP}{extra}"), "shop.toml")
        .and_then(|scenario| scenario.with_settings(&settings));
    read.unwrap_or_else(|error| panic!("{error}"))
}

/// Runs the scenario and asserts that no guarantee is violated.
fn run(extra: &str, settings: &[(&str, &str)]) -> Outcome {
    let scenario = scenario(extra, settings);
    let outcome = Trial::new(&scenario).run(1);
    let failures = tribunal_tests::violated_checks(&outcome);
    assert!(failures.is_empty(), "{failures:#?}");
    outcome
}

fn acked_and_processed(outcome: &Outcome) -> (u64, u64) {
    (outcome.counts.acked, outcome.counts.processed)
}

fn first_rejection(outcome: &Outcome) -> Option<&Event> {
    use NetworkFact::{AccessDenied, CertificateRefused, LoginRefused, TokenRefused};
    let is_rejection = |event: &&Event| {
        matches!(
            event.fact,
            Fact::Network(
                AccessDenied { .. }
                    | LoginRefused { .. }
                    | CertificateRefused { .. }
                    | TokenRefused { .. }
            )
        )
    };
    outcome.events().iter().find(is_rejection)
}

fn rejection_is_explained_by(outcome: &Outcome, predicate: impl Fn(&Fact) -> bool) -> bool {
    let chain = cause::causal_chain(
        outcome.events(),
        first_rejection(outcome).expect("a client is rejected").step,
    );
    outcome.events().iter().any(|event| predicate(&event.fact) && chain.contains(&event.step))
}

fn revoke(acl: &str) -> String {
    format!(r#"faults = [{{ at = "3.2s", revoke = "{acl}", heal-after = "2s" }}]"#)
}

#[test]
fn minimal_acls_allow_all_clients() {
    let outcome = run("", &[]);
    assert_eq!((acked_and_processed(&outcome), first_rejection(&outcome)), ((10, 10), None));
    for name in ["no-read-without-right", "refused-write-not-stored"] {
        assert_eq!(outcome.check(name).expect("the outcome includes the check").status, Status::Ok);
    }
}

#[test]
fn each_acl_is_required_and_deny_wins() {
    for (setting, expected) in [
        (("user.shop.acls", "describe topic orders"), (0, 0)),
        (("user.shop.acls", "write topic orders from p2"), (0, 0)),
        (("user.packer.acls", "read topic orders"), (10, 0)),
        (("user.packer.acls", "read group packers"), (10, 0)),
        (("user.packer.deny-acls", "read topic o*"), (10, 0)),
    ] {
        assert_eq!(acked_and_processed(&run("", &[setting])), expected, "{setting:?}");
    }
}

#[test]
fn denied_writes_fail_but_denied_reads_resume_when_acl_is_restored() {
    let writes = run(&revoke("shop write topic orders"), &[]);
    assert_eq!(acked_and_processed(&writes), (6, 6));
    assert!(rejection_is_explained_by(&writes, |fact| {
        matches!(fact, Fact::Controller(ControllerFact::AclChanged { is_created: false, .. }))
    }));
    assert_eq!(acked_and_processed(&run(&revoke("packer read topic ord*"), &[])), (10, 10));
}

/// With the ACL creation events removed, the trace looks as if the brokers had skipped
/// authorization.
#[test]
fn detects_broker_that_skips_authorization() {
    let scenario = scenario("", &[]);
    let mut checks = checks_for(&scenario);
    let outcome = Trial::new(&scenario).run(1);
    let kept = outcome
        .events()
        .iter()
        .filter(|event| !matches!(event.fact, Fact::Controller(ControllerFact::AclChanged { .. })));
    kept.for_each(|event| checks.observe(event));
    let results = checks.finish();
    let violated: Vec<&str> = results
        .iter()
        .filter(|result| result.status == Status::Violated)
        .map(|result| result.name)
        .collect();
    assert_eq!(violated, ["no-read-without-right", "refused-write-not-stored"]);
}

#[test]
fn password_change_applies_at_reauthentication() {
    let change =
        |end: &str| format!(r#"faults = [{{ at = "3.2s", change-password = "shop", {end} }}]"#);
    let (never, short) = (change(r#"heal = "never""#), [("connections.max.reauth.ms", "200")]);
    assert_eq!(first_rejection(&run(&never, &[])), None);
    let rejected = run(&never, &short);
    assert_eq!(acked_and_processed(&rejected), (3, 3));
    assert!(rejection_is_explained_by(&rejected, |fact| matches!(
        fact,
        Fact::Controller(ControllerFact::PasswordChanged { .. })
    )));
    assert_eq!(acked_and_processed(&run(&change(r#"heal-after = "1s""#), &short)), (10, 10));
}

#[test]
fn wrong_password_fails_a_send_that_needs_metadata() {
    let scenario =
        tribunal_tests::parse_valid(include_str!("../../data/differences/wrong-password.toml"));
    let outcome = Trial::new(&scenario).run(1);
    let trace = outcome.trace.as_ref().expect("the run has a trace");
    let refusal = trace.events.iter().find(|event| event.fact.name() == "SendRefused");
    let refusal = refusal.expect("the send fails");
    assert!(refusal.at < tribunal::Instant(7_000_000), "{refusal:?}");
    assert_eq!(
        refusal.text(&trace.names(), &trace.events).words,
        "cannot queue a record: SASL_AUTHENTICATION_FAILED"
    );
    let diagnosis = tribunal::trial::diagnosis::Diagnosis::from_outcome(&scenario, &outcome);
    let mut symptoms = diagnosis.incidents.iter().map(|incident| incident.symptom.as_str());
    assert!(symptoms.any(|text| text.starts_with("1 send of p ended with SASL")), "{diagnosis:?}");
}

#[test]
fn expired_certificate_affects_only_new_connections() {
    for holder in ["b1", "shop"] {
        let expires = format!("certificates = [{{ of = \"{holder}\", until = \"3s\" }}]\n");
        assert_eq!(first_rejection(&run(&expires, &[])), None);
        let restart = r#"{ at = "4.2s", crash = "b1", restart-after = "100ms" }"#;
        let rejected = run(&format!("{expires}faults = [{restart}]"), &[]);
        assert!(rejection_is_explained_by(&rejected, |fact| matches!(
            fact,
            Fact::World(WorldFact::CertificateExpired { .. })
        )));
        let renewed = run(
            &format!(
                "{expires}faults = [{{ at = \"2.5s\", renew-certificate = \"{holder}\" }}, \
                 {restart}]"
            ),
            &[],
        );
        assert_eq!((renewed.counts.acked, first_rejection(&renewed)), (10, None));
    }
}

#[test]
fn client_rejects_new_certificate_if_its_clock_is_behind() {
    let new = "certificates = [{ of = \"b1\", from = \"-1min\" }]\n";
    assert_eq!(run(new, &[]).counts.acked, 10);
    let behind = run(
        &format!(
            "{new}faults = [{{ at = \"1ms\", clock-jump = {{ process = \"p1\", by = \"-5min\" }} \
             }}]"
        ),
        &[],
    );
    assert!(behind.counts.acked == 0 && first_rejection(&behind).is_some());
}

const TOKENS: (&str, &str) = ("user.shop.token-lifetime", "4s");

fn times_of(outcome: &Outcome, name: &str) -> Vec<u64> {
    let events = outcome
        .events()
        .iter()
        .filter(|event| matches!(&event.fact, Fact::World(fact) if fact.name() == name));
    events.map(|event| event.at.0 / 1_000).collect()
}

#[test]
fn client_that_refreshes_its_token_is_never_rejected() {
    let outcome = run("", &[TOKENS]);
    assert_eq!((acked_and_processed(&outcome), first_rejection(&outcome)), ((10, 10), None));
    assert_eq!(times_of(&outcome, "TokenRefreshed"), [3_200, 6_400, 9_600]);
}

#[test]
fn token_expiry_closes_open_connections_and_is_reported_as_cause() {
    let outcome = run(
        "expect = { counts = { acked = \">= 10\" } }",
        &[TOKENS, ("user.shop.token-refresh", "false")],
    );
    assert_eq!((outcome.counts.acked, times_of(&outcome, "TokenExpired")), (4, vec![4_000]));
    assert!(rejection_is_explained_by(&outcome, |fact| matches!(
        fact,
        Fact::World(WorldFact::TokenExpired { .. })
    )));
    assert!(
        outcome.verdict.conclusion().contains("the token of shop expired"),
        "{}",
        outcome.verdict
    );
}

#[test]
fn outage_of_identity_provider_matters_only_if_it_outlasts_token() {
    let outage = |end: &str| {
        let shop = SHOP.replace(r#"name = "shop", "#, r#"name = "shop", token-lifetime = "4s", "#);
        let text = format!(r#"{shop}faults = [{{ at = "3s", token-outage = "shop", {end} }}]"#);
        Trial::new(&Scenario::read(&text, "shop.toml").expect("the scenario is valid")).run(1)
    };
    let short = outage(r#"heal-after = "900ms""#);
    assert_eq!(
        (short.counts.acked, first_rejection(&short), times_of(&short, "TokenRefreshFailed")),
        (10, None, vec![3_200])
    );
    let long = outage(r#"heal-after = "2s""#);
    assert_eq!((long.counts.acked, times_of(&long, "TokenExpired")), (10, vec![4_000]));
    assert!(rejection_is_explained_by(&long, |fact| matches!(
        fact,
        Fact::Fault(FaultFact::FaultStruck { .. })
    )));
    assert!(
        long.verdict.is_passed() && !long.verdict.conclusion().contains("token"),
        "{}",
        long.verdict
    );
    assert_eq!(outage(r#"heal = "never""#).counts.acked, 4);
}

#[test]
fn broker_checks_token_against_its_own_clock() {
    for skew in ["5min", "-5min"] {
        let outcome = run(
            &format!(
                "faults = [{{ at = \"1s\", clock-jump = {{ process = \"b1\", by = \"{skew}\" }} \
                 }}]"
            ),
            &[TOKENS],
        );
        assert!(
            outcome.counts.acked < 10 && times_of(&outcome, "TokenExpired").is_empty(),
            "{skew}"
        );
        assert!(
            rejection_is_explained_by(&outcome, |fact| matches!(
                fact,
                Fact::World(WorldFact::ClockJumped { .. })
            )),
            "{skew}"
        );
    }
}

#[test]
fn token_lifetime_can_be_varied_per_seed() {
    let outcome =
        run(r#"vary = [{ setting = "user.shop.token-lifetime", values = ["10s"] }]"#, &[]);
    assert_eq!(times_of(&outcome, "TokenRefreshed"), [8_000]);
}

#[test]
fn invalid_token_settings_are_rejected() {
    for (keys, extra, expected) in [
        (r#"token-lifetime = "10ms","#, "", "between 1s and 365d"),
        ("token-refresh = false,", "", "requires `token-lifetime`"),
        (
            "",
            r#"faults = [{ at = "1s", token-outage = "shop", heal = "never" }]"#,
            "does not authenticate with a token",
        ),
        (
            r#"token-lifetime = "1s","#,
            r#"certificates = [{ of = "shop" }]"#,
            "both a certificate and",
        ),
    ] {
        let text =
            SHOP.replace(r#"name = "shop", "#, &format!(r#"name = "shop", {keys} "#)) + extra;
        let error =
            Scenario::read(&text, "shop.toml").expect_err("the scenario is invalid").to_string();
        assert!(error.contains(expected), "{error}");
    }
}
