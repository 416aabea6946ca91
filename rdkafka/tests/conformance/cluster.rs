//! Runs the body of a test against a new cluster, and returns its log.

use crate::support::Kafka;

const SCENARIO: &str = r#"
name = "conformance"
duration = "90s"
profile = "fast"
cluster = { brokers = 3, config = { "auto.create.topics.enable" = false } }
topics = [
    { name = "orders", assignment = [[2, 1, 3]] },
    { name = "wide", partitions = 3, replication-factor = 3 },
    { name = "stamped", replication-factor = 3, config = { "message.timestamp.type" = "LogAppendTime" } },
    { name = "small", replication-factor = 3, config = { "max.message.bytes" = 1000 } },
]
"#;

#[cfg(feature = "simulation")]
pub fn run<F: Future<Output = ()> + 'static>(
    extra_toml: &str,
    body: fn(Kafka) -> F,
) -> Vec<String> {
    let scenario =
        tribunal::Scenario::read(&format!("{SCENARIO}{extra_toml}"), "conformance.toml").unwrap();
    let log = crate::support::Log::default();
    let shared_log = log.clone();
    let trial = tribunal::service("test", move |env| {
        let (kafka, log) =
            (Kafka::new(env.bootstrap_servers(), shared_log.clone()), shared_log.clone());
        async move {
            body(kafka).await;
            log.add("end");
        }
    });
    // The verdict is irrelevant, because many tests lose records or leave them unread on purpose.
    let failures = trial.settling(tribunal::Duration::ZERO).run(&scenario, 0).failures;
    let mut lines = log.lines();
    assert_eq!(lines.pop().as_deref(), Some("end"), "{lines:?} {failures:?}");
    lines
}

#[cfg(not(feature = "simulation"))]
pub fn run<F: Future<Output = ()> + 'static>(more: &str, body: fn(Kafka) -> F) -> Vec<String> {
    use std::io::{BufRead, BufReader, Write};
    use std::process::{Child, Command, Stdio};

    struct Server(Child);

    impl Drop for Server {
        fn drop(&mut self) {
            self.0.kill().unwrap();
            self.0.wait().unwrap();
        }
    }

    let mut file = tempfile::Builder::new().suffix(".toml").tempfile().unwrap();
    write!(file, "{SCENARIO}{more}").unwrap();
    let mut command = Command::new(std::env::var("TRIBUNAL_PROGRAM").unwrap());
    command.arg("serve").arg(file.path()).args(["--port", "0", "--no-prompt"]);
    let mut server = Server(command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
    let mut output = BufReader::new(server.0.stdout.take().unwrap()).lines().map_while(Result::ok);
    let servers = output
        .find_map(|line| Some(line.strip_prefix("ready: bootstrap.servers=")?.to_owned()))
        .unwrap();
    std::thread::spawn(move || output.count());
    let log = crate::support::Log::default();
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(async {
        let test = body(Kafka::new(&servers, log.clone()));
        tokio::time::timeout(std::time::Duration::from_secs(90), test)
            .await
            .unwrap_or_else(|_| panic!("{:?}", log.lines()));
    });
    log.lines()
}
