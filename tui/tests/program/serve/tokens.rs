//! Tests SASL/OAUTHBEARER over sockets. The expected responses are those of Apache Kafka 4.3.0 with
//! its default validator.

#![allow(
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    reason = "a test may panic, and waits for a program"
)]

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde_json::{Value, json};
use tempfile::TempDir;
use tribunal_tests::wait_for;
use tribunal_wire::messages::sasl_authenticate::{
    SaslAuthenticateRequest, SaslAuthenticateResponse,
};

use crate::serve::protocol::{Client, ServeProcess};
use crate::serve::secured::file_contains;
use crate::support::environment::program;
use crate::support::process::PipedProcess;

const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;
const UNSUPPORTED_SASL_MECHANISM: i16 = 33;
const SASL_AUTHENTICATION_FAILED: i16 = 58;

/// Writes a scenario whose user `shop` has the given keys. Returns the directory and the scenario's
/// path.
fn scenario(config: &str, user: &str, extra: &str) -> (TempDir, String) {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let file = directory.path().join("s.toml").display().to_string();
    let text = format!(
        "name = \"tokens\"\nduration = \"1min\"\nprofile = \"fast\"\n\
         cluster = {{ brokers = 1, config = {{ {config} }} }}\n\
         topics = [{{ name = \"orders\" }}]\n\
         users = [{{ name = \"shop\", super = true, {user} }}]\n{extra}"
    );
    std::fs::write(&file, text).expect("the directory is writable");
    (directory, file)
}

fn serve(config: &str, user: &str) -> (TempDir, ServeProcess) {
    let (directory, file) = scenario(config, user, "");
    let [files, session] =
        ["files", "session"].map(|name| directory.path().join(name).display().to_string());
    (directory, ServeProcess::start_with(&[&file, "--passwords", &files, "--session", &session]))
}

fn in_seconds(seconds: i64) -> i64 {
    tribunal_serve::now().0 / 1_000 + seconds
}

fn token(claims: &Value) -> String {
    format!("{}.{}.", BASE64.encode(r#"{"alg":"none"}"#), BASE64.encode(claims.to_string()))
}

fn token_for(user: &str, seconds: i64) -> String {
    token(&json!({ "sub": user, "exp": in_seconds(seconds) }))
}

fn send(client: &mut Client, message: &str) -> SaslAuthenticateResponse {
    let request =
        SaslAuthenticateRequest { auth_bytes: message.to_owned().into(), ..Default::default() };
    client.call(36, 2, 2, &request).expect("the broker responds")
}

/// Runs a whole exchange. Returns the session's lifetime in milliseconds, or the error message.
fn exchange(client: &mut Client, message: &str) -> Result<i64, String> {
    assert_eq!(client.select_mechanism("OAUTHBEARER"), 0);
    let mut response = send(client, message);
    if !response.auth_bytes.is_empty() {
        assert_eq!((response.error_code, &response.auth_bytes[..]), (0, INVALID_TOKEN.as_bytes()));
        response = send(client, "\u{1}");
    }
    assert!([0, SASL_AUTHENTICATION_FAILED].contains(&response.error_code));
    if response.error_code == 0 {
        Ok(response.session_lifetime_ms)
    } else {
        Err(response.error_message.unwrap_or_default())
    }
}

fn authenticate(client: &mut Client, token: &str) -> Result<i64, String> {
    exchange(client, &format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}"))
}

#[test]
fn unsigned_tokens_are_not_accepted_unless_scenario_enables_them() {
    let (_directory, served) = serve("", "");
    assert_eq!(served.connect(0).select_mechanism("OAUTHBEARER"), UNSUPPORTED_SASL_MECHANISM);
}

#[test]
fn tokens_are_validated_as_in_kafka() {
    let (directory, mut served) = serve("", r#"token-lifetime = "1h""#);
    let (exp, valid) = (in_seconds(600), token_for("shop", 600));
    for token in [
        token_for("shop", -5),
        token_for(" ", 600),
        token(&json!({ "sub": "shop" })),
        token(&json!({ "exp": exp })),
        token(&json!({ "sub": "shop", "exp": exp.to_string() })),
        token(&json!({ "sub": "shop", "exp": exp, "iat": exp - 10 })),
        token(&json!({ "sub": "shop", "exp": exp, "scope": 1 })),
        format!("{valid}signature"),
        valid.replace(&BASE64.encode(r#"{"alg":"none"}"#), &BASE64.encode(r#"{"alg":"HS256"}"#)),
        "opaque".to_owned(),
    ] {
        assert_eq!(
            authenticate(&mut served.connect(0), &token),
            Err(INVALID_TOKEN.to_owned()),
            "{token}"
        );
    }
    let generic = "Authentication failed during authentication due to invalid credentials with \
                   SASL mechanism OAUTHBEARER";
    assert_eq!(exchange(&mut served.connect(0), "hello"), Err(generic.to_owned()));
    let as_user = |user: &str| {
        exchange(
            &mut served.connect(0),
            &format!("n,a={user},\u{1}auth=bearer {valid}\u{1}pool=a\u{1}\u{1}"),
        )
    };
    let other = "Authentication failed: Client requested an authorization id (ops) that is \
                 different from the token's principal name (shop)";
    assert_eq!(as_user("ops"), Err(other.to_owned()));
    assert!(as_user("shop").is_ok_and(|lifetime| (500_000..=600_000).contains(&lifetime)));

    let issued = std::fs::read_to_string(directory.path().join("files/shop.jwt"))
        .expect("the token was saved");
    let mut client = served.connect(0);
    assert!(
        authenticate(&mut client, &issued)
            .is_ok_and(|lifetime| (3_500_000..=3_600_000).contains(&lifetime))
    );
    client.leader("orders");
    served.stop();
    let session = directory.path().join("session");
    assert!(!file_contains(&session, &issued) && !file_contains(&session, &valid));
    let replayed = program(["replay"]).arg(&session).output().expect("the program runs");
    assert!(
        replayed.status.success() && String::from_utf8_lossy(&replayed.stdout).contains("the same"),
        "{replayed:?}"
    );
}

#[test]
fn session_ends_with_its_token_unless_client_reauthenticates() {
    let (_directory, served) =
        serve(r#""connections.max.reauth.ms" = 60000"#, r#"token-lifetime = "1h""#);
    // On a busy machine, such a short token can expire before the broker receives it.
    let connect = || {
        let mut client = served.connect(0);
        let lifetime = authenticate(&mut client, &token_for("shop", 3)).ok()?;
        assert!(lifetime <= 3_000);
        Some(client)
    };
    let mut clients = [(); 4].map(|()| wait_for("a session", connect));
    std::thread::sleep(Duration::from_millis(3_100));
    let [idle, refreshed, other_user, other_mechanism] = &mut clients;
    assert_eq!(idle.cluster_id(), None);
    assert_eq!(authenticate(refreshed, &token_for("shop", 600)), Ok(60_000));
    assert!(refreshed.cluster_id().is_some());
    let changed = "Cannot change principals during re-authentication from User.shop: User.ops";
    assert_eq!(authenticate(other_user, &token_for("ops", 600)), Err(changed.to_owned()));
    assert_eq!(other_mechanism.select_mechanism("PLAIN"), 0);
    assert!(
        other_mechanism
            .call::<SaslAuthenticateResponse>(36, 2, 2, &SaslAuthenticateRequest::default())
            .is_none()
    );
}

#[test]
fn broker_whose_clock_is_ahead_rejects_valid_token() {
    let (_directory, mut served) = serve("", r#"token-lifetime = "1h""#);
    assert!(served.command("skew b1 +1h").contains("jumps"));
    assert_eq!(
        authenticate(&mut served.connect(0), &token_for("shop", 600)),
        Err(INVALID_TOKEN.to_owned())
    );
    assert!(authenticate(&mut served.connect(0), &token_for("shop", 4_200)).is_ok());
}

/// Runs `tribunal test` with an outage that starts at the first record. `application` receives the
/// broker's address and the path of the token file. Returns the last line of the report, or
/// `None` if `application` does.
fn test_with_outage(application: impl FnOnce(&str, &str) -> Option<()>) -> Option<String> {
    let outage =
        r#"faults = [{ after = "1 records in orders", token-outage = "shop", heal = "never" }]"#;
    let (_directory, file) = scenario("", r#"token-lifetime = "3s""#, outage);
    let mut command =
        program(["test", &file, "--user", "shop", "--count", "orders=2", "--", "sh", "-c"]);
    let mut test = PipedProcess::start(
        command.arg("echo $KAFKA_SASL_MECHANISM $KAFKA_BOOTSTRAP_SERVERS $KAFKA_TOKEN_FILE; cat"),
    );
    let text = test.line();
    let variables: Vec<&str> = text.splitn(3, ' ').collect();
    assert_eq!(variables[0], "OAUTHBEARER");
    let completed = application(variables[1], variables[2]);
    let (status, text) = test.end();
    completed?;
    assert_eq!(status, Some(1), "{text}");
    text.lines().last().map(str::to_owned)
}

/// Writes one record. Returns `None` if the token is rejected.
fn produce_one(client: &mut Client, token: &str) -> Option<()> {
    authenticate(client, token).ok()?;
    let (topic, _) = client.leader("orders");
    wait_for("an acknowledgment", || {
        let response = client.produce(topic, b"order").expect("the broker responds");
        (response.responses[0].partition_responses[0].error_code == 0).then_some(())
    });
    Some(())
}

#[test]
fn verdict_reports_connection_rejected_for_expired_token() {
    let application = |address: &str, file: &str| {
        let current = || std::fs::read_to_string(file).expect("the token was saved");
        let first = current();
        wait_for("a new token", || (current() != first).then_some(()));
        produce_one(&mut Client::connect(address), &current())?;
        wait_for("a rejection", || authenticate(&mut Client::connect(address), &current()).err());
        Some(())
    };
    // On a busy machine, the token can expire before the first record. The run is then repeated.
    let verdict = wait_for("a run with a record", || test_with_outage(application));
    assert!(
        verdict
            .ends_with(". Also, the token of shop expired, so the brokers rejected 1 connection"),
        "{verdict}"
    );
    assert!(!verdict.contains("had no effect"), "{verdict}");
}

#[test]
fn identity_provider_outage_reports_that_no_client_used_token_file() {
    let verdict = test_with_outage(|address, _| {
        produce_one(&mut Client::connect(address), &token_for("shop", 600))?;
        std::thread::sleep(Duration::from_secs(3));
        Some(())
    });
    let verdict = verdict.expect("the token is valid");
    assert!(
        verdict.contains("no client used the token file") && !verdict.contains("expired"),
        "{verdict}"
    );
}
