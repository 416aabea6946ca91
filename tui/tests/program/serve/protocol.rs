//! Tests `tribunal serve` with a minimal client that speaks the Kafka protocol over TCP.
//! `.ci/clients` tests the public Kafka clients.

#![allow(
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    reason = "a test may panic, and waits for a program"
)]

use std::io::{BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use tribunal_core::Trace;
use tribunal_core::ids::ProcessId;
use tribunal_tests::{TIMEOUT, wait_for};
use tribunal_wire::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use tribunal_wire::messages::create_topics::{
    CreatableTopic, CreateTopicsRequest, CreateTopicsResponse,
};
use tribunal_wire::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use tribunal_wire::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use tribunal_wire::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};
use tribunal_wire::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use tribunal_wire::{Reader, Uuid, Version, Wire};

use crate::support::directory::Directory;
use crate::support::environment::program;
use crate::support::process::{PipedProcess, finish, next_line};

/// A running `tribunal serve` process, which is killed on drop.
pub(crate) struct ServeProcess {
    process: PipedProcess,
    addresses: Vec<String>,
}

impl ServeProcess {
    /// Starts a cluster with a control port, and also returns that port's address.
    pub(crate) fn with_control(arguments: &[&str]) -> (Self, String) {
        let (served, control) =
            Self::spawn(program(["serve", "--port", "0", "--control", "0"]).args(arguments));
        (served, control.expect("the program prints the control address"))
    }

    fn start() -> Self {
        Self::start_with(&[])
    }

    pub(crate) fn start_with(arguments: &[&str]) -> Self {
        Self::spawn(program(["serve", "--port", "0"]).args(arguments)).0
    }

    fn spawn(command: &mut Command) -> (Self, Option<String>) {
        Self::when_ready(PipedProcess::start(command))
    }

    fn when_ready(mut process: PipedProcess) -> (Self, Option<String>) {
        let mut ready = process.line();
        let control = ready.strip_prefix("control: ").map(str::to_owned);
        if control.is_some() {
            ready = process.line();
        }
        let addresses = ready
            .strip_prefix("ready: bootstrap.servers=")
            .expect("the program prints its bootstrap servers");
        (Self { addresses: addresses.split(',').map(str::to_owned).collect(), process }, control)
    }

    /// Runs a shell command and returns the first line of its output.
    pub(crate) fn command(&mut self, line: &str) -> String {
        writeln!(self.process.child.stdin.as_mut().expect("standard input is a pipe"), "{line}")
            .expect("the program reads its input");
        self.process.line()
    }

    /// Quits the shell and waits until the session is saved.
    pub(crate) fn stop(&mut self) {
        self.command("quit");
        assert!(self.process.child.wait().expect("the program exits").success());
    }

    pub(crate) fn connect(&self, broker: usize) -> Client {
        Client::connect(&self.addresses[broker])
    }
}

pub(crate) struct Client {
    socket: TcpStream,
    correlation: i32,
    id: &'static str,
}

impl Client {
    pub(crate) fn connect(address: &str) -> Self {
        let socket = TcpStream::connect(address).expect("the broker listens");
        socket.set_read_timeout(Some(TIMEOUT)).expect("the read timeout can be set");
        Self { socket, correlation: 0, id: "tests" }
    }

    /// Sets the `client.id`.
    pub(crate) fn with_client_id(self, id: &'static str) -> Self {
        Self { id, ..self }
    }

    pub(crate) fn cluster_id(&mut self) -> Option<String> {
        self.call::<MetadataResponse>(3, 12, 9, &MetadataRequest::default())?.cluster_id
    }

    /// Writes a record with `acks=all` to the first partition of a topic. Returns `None` if the
    /// broker closes the connection without responding.
    pub(crate) fn produce(&mut self, topic_id: Uuid, value: &[u8]) -> Option<ProduceResponse> {
        self.produce_batch(topic_id, batch(value))
    }

    pub(crate) fn produce_batch(
        &mut self,
        topic_id: Uuid,
        batch: bytes::Bytes,
    ) -> Option<ProduceResponse> {
        let partition_data =
            vec![PartitionProduceData { records: Some(batch), ..Default::default() }];
        let topic_data = vec![TopicProduceData { topic_id, partition_data, ..Default::default() }];
        self.call(
            0,
            13,
            9,
            &ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() },
        )
    }

    fn send(&mut self, key: i16, version: Version, body: &impl Wire) {
        self.correlation += 1;
        let plain = Version { number: 0, is_flexible: false };
        let mut frame = Vec::new();
        key.write(&mut frame, plain);
        version.number.write(&mut frame, plain);
        self.correlation.write(&mut frame, plain);
        self.id.to_owned().write(&mut frame, plain);
        if version.is_flexible {
            frame.push(0);
        }
        body.write(&mut frame, version);
        let length = i32::try_from(frame.len()).expect("the frame length fits in an i32");
        self.socket
            .write_all(&[&length.to_be_bytes()[..], &frame].concat())
            .expect("the broker's socket is writable");
    }

    /// Sends an encoded request, and returns everything that the broker sends until it closes the
    /// connection.
    pub(crate) fn send_last(mut self, frame: &[u8]) -> Vec<u8> {
        let length = i32::try_from(frame.len()).expect("the frame length fits in an i32");
        self.socket
            .write_all(&[&length.to_be_bytes()[..], frame].concat())
            .expect("the broker's socket is writable");
        let mut received = Vec::new();
        self.socket.read_to_end(&mut received).expect("the broker closes the connection");
        received
    }

    /// Selects a SASL mechanism and returns the error code.
    pub(crate) fn select_mechanism(&mut self, mechanism: &str) -> i16 {
        let request =
            SaslHandshakeRequest { mechanism: mechanism.to_owned(), ..Default::default() };
        self.call::<SaslHandshakeResponse>(17, 1, i16::MAX, &request)
            .expect("the broker responds")
            .error_code
    }

    /// Reads the next response. Returns `None` if the connection is closed.
    fn receive<T: Wire>(&mut self, version: Version, has_tags: bool) -> Option<T> {
        let mut length = [0; 4];
        self.socket.read_exact(&mut length).ok()?;
        let mut frame = vec![
            0;
            usize::try_from(i32::from_be_bytes(length))
                .expect("the frame length is not negative")
        ];
        self.socket.read_exact(&mut frame).ok()?;
        assert_eq!(frame[..4], self.correlation.to_be_bytes(), "responses arrive in request order");
        let body = frame.split_off(if has_tags { 5 } else { 4 });
        Some(T::read(&mut Reader::new(body.into()), version).expect("the response can be decoded"))
    }

    pub(crate) fn call<T: Wire>(
        &mut self,
        key: i16,
        number: i16,
        flexible: i16,
        body: &impl Wire,
    ) -> Option<T> {
        let version = Version { number, is_flexible: number >= flexible };
        self.send(key, version, body);
        self.receive(version, version.is_flexible)
    }

    /// Returns the topic's ID and the zero-based index of the broker that leads the topic's first
    /// partition.
    pub(crate) fn leader(&mut self, name: &str) -> (Uuid, usize) {
        wait_for("a leader", || {
            let topics = Some(vec![MetadataRequestTopic {
                name: Some(name.to_owned()),
                ..Default::default()
            }]);
            let response: MetadataResponse = self
                .call(3, 12, 9, &MetadataRequest { topics, ..Default::default() })
                .expect("the broker responds");
            let topic = response.topics.first().expect("the response has the topic");
            let partition = topic.partitions.first().filter(|partition| partition.leader_id > 0)?;
            let leader = usize::try_from(partition.leader_id).expect("the leader ID is positive");
            Some((topic.topic_id, leader - 1))
        })
    }
}

/// Builds a batch that contains one record with the given value.
pub(crate) fn batch(value: &[u8]) -> bytes::Bytes {
    let now = tribunal_serve::now();
    let mut builder = tribunal_core::record::BatchBuilder::new(now);
    builder.append(now, None, Some(value), &[]);
    builder.build()
}

#[test]
fn client_produces_and_fetches_and_trace_is_checked() {
    let mut served = ServeProcess::start();
    let mut client = served.connect(0);
    let topics = vec![CreatableTopic {
        name: "orders".to_owned(),
        num_partitions: 1,
        replication_factor: 3,
        ..Default::default()
    }];
    let created: CreateTopicsResponse = client
        .call(19, 5, 5, &CreateTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() })
        .expect("the broker responds");
    assert_eq!(created.topics[0].error_code, 0);
    let (topic_id, leader) = client.leader("orders");

    let mut client = served.connect(leader);
    let produced = client.produce(topic_id, b"hello").expect("the broker responds");
    let partition = &produced.responses[0].partition_responses[0];
    assert_eq!((partition.error_code, partition.base_offset), (0, 0));

    let partitions = vec![FetchPartition { partition_max_bytes: 1_000, ..Default::default() }];
    let topics = vec![FetchTopic { topic_id, partitions, ..Default::default() }];
    let fetched: FetchResponse = client
        .call(
            1,
            17,
            12,
            &FetchRequest { max_wait_ms: 1_000, min_bytes: 1, topics, ..Default::default() },
        )
        .expect("the broker responds");
    let records =
        fetched.responses[0].partitions[0].records.clone().expect("the fetch response has records");
    assert!(records.windows(5).any(|part| part == b"hello"));

    let file = std::env::temp_dir().join(format!("tribunal-serve-{}.trace", std::process::id()));
    let saved = served.command(&format!("save {}", file.display()));
    assert!(saved.contains("Saved the session and its external clients"), "{saved}");
    let checked = program(["check"]).arg(&file).output().expect("the program runs");
    drop(std::fs::remove_file(&file));
    let checked = String::from_utf8(checked.stdout).expect("the output is UTF-8");
    assert!(
        checked
            .lines()
            .any(|line| line.starts_with("passed ") && line.contains("acks-all-durable")),
        "{checked}"
    );
    assert!(
        !checked.lines().any(|line| line.starts_with("violated "))
            && checked.contains("\nPASSED: no record was lost"),
        "{checked}"
    );

    // When a broker crashes, its connections and its listening port are closed.
    let name = format!("b{}", leader + 1);
    let crashed = served.command(&format!("crash {name}"));
    assert!(crashed.contains("down"), "{crashed}");
    client.send(3, Version { number: 12, is_flexible: true }, &MetadataRequest::default());
    assert!(
        client
            .receive::<MetadataResponse>(Version { number: 12, is_flexible: true }, true)
            .is_none()
    );
    assert!(TcpStream::connect(&served.addresses[leader]).is_err());
    println!("the public clients are tested by .ci/clients, which installs them");
}

#[test]
#[ignore = "slow"]
fn session_replays_without_clients() {
    let directory = Directory::empty();
    let [session, saved, replayed] = ["a.session", "saved.trace", "again.trace"]
        .map(|name| directory.path(name).display().to_string());
    let mut served = ServeProcess::start_with(&["--session", &session]);
    served.command("kafka-topics.sh --create --topic orders --replication-factor 3");
    let (topic_id, leader) = served.connect(0).leader("orders");
    let mut client = served.connect(leader);
    assert!(client.produce(topic_id, b"before").is_some());
    let crashed = served.command(&format!("crash b{}", leader + 1));
    assert!(crashed.contains("down"), "{crashed}");
    assert!(client.produce(topic_id, b"lost").is_none(), "the connection is closed");
    let next = wait_for("another leader", || {
        let (_, next) = served.connect((leader + 1) % 3).leader("orders");
        (next != leader).then_some(next)
    });
    assert!(served.connect(next).produce(topic_id, b"after").is_some());
    let reply = served.command(&format!("save {saved}"));
    assert!(reply.contains("Saved the session"), "{reply}");
    let ended = served.command("quit");
    assert!(ended.contains("Replay it with `tribunal replay`"), "{ended}");

    let run = |arguments: &[&str]| finish(&mut program(arguments));
    let (status, output_text) = run(&["replay", &session, "--trace", &replayed]);
    assert!(
        status == Some(0)
            && output_text.contains("PASSED: no record was lost (the replay produced the same "),
        "{output_text}"
    );
    // The trace was saved before the session ended, so it is a prefix of the replayed trace.
    let [saved, replayed] =
        [&saved, &replayed].map(|file| Trace::read(file.as_ref()).expect("the file is a trace"));
    let common = saved.events.len() - 1;
    assert_eq!(saved.events[1..common], replayed.events[1..common]);
    assert_eq!(replayed.names().process(ProcessId::Client(2)), "tests");

    // A session of `serve` stores no verdict on its applications.
    let (status, output_text) = run(&["check", &session]);
    assert!(
        status == Some(3)
            && output_text
                .lines()
                .any(|line| line.starts_with("passed ") && line.contains("acks-all-durable")),
        "{output_text}"
    );
    let (status, output_text) = run(&["run", &session]);
    assert!(
        status == Some(2) && output_text.contains("use `tribunal replay` to rerun a session"),
        "{output_text}"
    );
}

#[test]
fn unsupported_version_gets_error_or_disconnect() {
    let served = ServeProcess::start();
    let mut client = served.connect(1);
    let (future, oldest) =
        (Version { number: 77, is_flexible: false }, Version { number: 0, is_flexible: false });
    client.send(18, future, &ApiVersionsRequest::default());
    let response: ApiVersionsResponse = client.receive(oldest, false).expect("the broker responds");
    assert_eq!((response.error_code, response.api_keys[0].api_key), (35, 18));
    let versions: ApiVersionsResponse =
        client.call(18, 0, 3, &ApiVersionsRequest::default()).expect("the broker responds");
    assert!(
        versions.api_keys.iter().any(|api| (api.api_key, api.min_version) == (0, 0)),
        "librdkafka needs Produce v0 to enable compression"
    );
    client.send(3, future, &MetadataRequest::default());
    assert!(client.receive::<MetadataResponse>(oldest, false).is_none());
}

#[test]
fn rejects_non_kafka_bytes() {
    let process = PipedProcess::start_with_errors(&mut program(["serve", "--port", "0"]));
    let mut served = ServeProcess::when_ready(process).0;
    let mut socket = TcpStream::connect(&served.addresses[0]).expect("the broker listens");
    socket.write_all(b"GET / HTTP/1.1\r\n\r\n").expect("the broker's socket is writable");
    assert_eq!(socket.read(&mut [0; 10]).unwrap_or(0), 0);
    let note = next_line(&mut served.process.errors());
    assert!(note.contains("sent HTTP"), "{note}");

    let port = served.addresses[0].rsplit(':').next().expect("the address has a port").to_owned();
    for arguments in [vec!["--port", &port], vec!["--listen", "localhost", "--port", &port]] {
        let second =
            program(["serve", "--no-prompt"]).args(arguments).output().expect("the program runs");
        let output_text = String::from_utf8_lossy(&second.stderr).into_owned();
        assert!(
            second.status.code() == Some(2) && output_text.contains("cannot be opened"),
            "{output_text}"
        );
    }
}

/// Sends a control command over a new connection and returns the response.
pub(crate) fn send_control(control: &str, request: &str) -> serde_json::Value {
    let mut stream = TcpStream::connect(control).expect("the control port accepts connections");
    writeln!(stream, "{request}").expect("the control socket is writable");
    serde_json::from_str(&next_line(&mut BufReader::new(stream)))
        .expect("the control response is JSON")
}

#[test]
fn control_port_accepts_json_commands() {
    let (_served, control) = ServeProcess::with_control(&["--no-prompt"]);
    assert_eq!(send_control(&control, r#"{"command": "crash b1"}"#)["ok"], true);
    let status = send_control(&control, r#"{"command": "status"}"#);
    assert!(
        status["text"].as_str().is_some_and(|text| text.contains("b1") && text.contains("down")),
        "{status}"
    );
    assert_eq!(
        send_control(&control, r#"{"fault": "pause = \"b2\"\nresume-after = \"1s\""}"#)["ok"],
        true
    );
    for invalid in [
        r#"{"command": "crash b9"}"#,
        r#"{"fault": "crash = \"b9\""}"#,
        r#"{"command": "watch"}"#,
        "GET / HTTP/1.1",
    ] {
        assert_eq!(send_control(&control, invalid)["ok"], false, "{invalid}");
    }
    // The server stops reading after a line that is not JSON. Otherwise, a web page could send
    // control commands in an HTTP request.
    let mut stream = TcpStream::connect(&control).expect("the control port accepts connections");
    write!(stream, "POST / HTTP/1.1\n{{\"command\": \"crash b3\"}}\n")
        .expect("the control socket is writable");
    let mut responses = String::new();
    // The connection may be reset, because the server closes it with unread data.
    drop(stream.read_to_string(&mut responses));
    assert!(responses.lines().count() <= 1, "{responses}");
    let status = send_control(&control, r#"{"command": "status"}"#);
    assert!(
        status["text"].as_str().is_some_and(|text| text.contains("b3  in service")),
        "{status}"
    );
}

/// If the commands after an invalid line were silently ignored, a user's test could pass without
/// its faults being injected.
#[test]
fn rejects_non_utf8_line_and_continues() {
    let mut served = ServeProcess::start();
    served
        .process
        .child
        .stdin
        .as_mut()
        .expect("standard input is a pipe")
        .write_all(b"produce t M\xfcller\n")
        .expect("the program reads its input");
    assert!(served.process.line().contains("not UTF-8"));
    let crashed = served.command("crash b1");
    assert!(crashed.contains("b1: down"), "{crashed}");
}

/// A control command responds only after it completes, so that a script can perform a rolling
/// restart.
#[test]
fn control_command_responds_after_completion() {
    let (_served, control) = ServeProcess::with_control(&["--no-prompt"]);
    let state = |server: &str| {
        let status = send_control(&control, r#"{"command": "status"}"#)["text"]
            .as_str()
            .expect("`text` is a JSON string")
            .to_owned();
        status
            .lines()
            .find_map(|line| line.strip_prefix(server))
            .map(|state| state.trim().to_owned())
            .expect("the status lists the server")
    };
    for (stop, server) in
        [(r#"{"command": "stop b1"}"#, "b1"), (r#"{"fault": "shutdown = \"b2\""}"#, "b2")]
    {
        assert_eq!(send_control(&control, stop)["ok"], true);
        assert_eq!(state(server), "down");
        assert_eq!(
            send_control(&control, &format!("{{\"command\": \"restart {server}\"}}"))["ok"],
            true
        );
        assert_eq!(state(server), "in service");
    }
    let two_faults =
        send_control(&control, r#"{"fault": "crash = \"b1\"\n[[faults]]\ncrash = \"b2\""}"#);
    assert_eq!(
        (&two_faults["ok"], state("b1").as_str()),
        (&false.into(), "in service"),
        "a rejected request injects no fault"
    );
    // A client can be partitioned by its client ID before it connects.
    let link_fault = send_control(&control, r#"{"command": "cut my.shop b1"}"#);
    assert!(
        link_fault["ok"] == true
            && link_fault["text"].as_str().is_some_and(|text| text.contains("my.shop")),
        "{link_fault}"
    );
}

/// The server reports unsupported requests, because a client's error message rarely shows that the
/// broker is at fault.
#[test]
fn reports_unsupported_request_with_client_id() {
    let mut served =
        PipedProcess::start_with_errors(&mut program(["serve", "--port", "0", "--no-prompt"]));
    let ready = served.line();
    let mut errors = served.errors();
    let address = ready
        .split(['=', ','])
        .nth(1)
        .expect("the program prints its bootstrap servers")
        .to_owned();
    for (key, name) in [(71, "GetTelemetrySubscriptions"), (71, ""), (72, "PushTelemetry")] {
        let mut client = Client::connect(&address);
        client.send(key, Version { number: 0, is_flexible: false }, &0_i32);
        assert!(
            client.receive::<i32>(Version { number: 0, is_flexible: false }, false).is_none(),
            "the connection is closed"
        );
        if !name.is_empty() {
            assert_eq!(
                next_line(&mut errors),
                format!("tests requested {name}, which is not supported")
            );
        }
    }
    // The body of this DescribeDelegationToken request is an empty list, and the response starts
    // with the error code.
    assert_eq!(Client::connect(&address).call::<i16>(41, 1, 2, &0_i32), Some(64));
    assert_eq!(
        next_line(&mut errors),
        "tests requested DescribeDelegationToken, which is not supported"
    );
}

#[test]
fn metadata_returns_advertised_addresses() {
    let served = ServeProcess::start_with(&["--advertise", "proxy.test:7000"]);
    assert_eq!(served.addresses, ["proxy.test:7000", "proxy.test:7001", "proxy.test:7002"]);
}

#[test]
fn rust_test_starts_dedicated_cluster() {
    let cluster = tribunal_serve::Served::start(None, 1).expect("the cluster starts on free ports");
    let addresses: Vec<&str> = cluster.bootstrap().split(',').collect();
    assert_eq!(addresses.len(), 3);
    let mut client = Client::connect(addresses[0]);
    cluster.inject("crash = \"b1\"").expect("b1 is running");
    client.send(3, Version { number: 12, is_flexible: true }, &MetadataRequest::default());
    assert!(
        client
            .receive::<MetadataResponse>(Version { number: 12, is_flexible: true }, true)
            .is_none()
    );
    let error = cluster.inject("crash = \"b7\"").expect_err("broker b7 does not exist");
    assert!(error.contains("b7"), "{error}");
    let left = addresses[1].to_owned();
    drop(cluster);
    assert!(TcpStream::connect(left).is_err(), "dropping the cluster closes its ports");
}

/// Like `tribunal run`, `serve` warns about ignored settings. Listener settings do take effect in
/// `serve`, and the settings of the scenario's clients are not reported because those clients do
/// not run.
#[test]
fn warns_about_ignored_scenario_keys() {
    let scenario = "name = \"keys\"\nduration = \"10s\"\nprofile = \"fast\"\n[cluster]\n\
                    brokers = 1\n\
                    config = { \"num.io.threads\" = 3, \"max.connections.per.ip\" = 9, \"log.retention.ms\" = 60000 }\n\
                    [[topics]]\nname = \"orders\"\n[[producers]]\nid = \"p1\"\n\
                    topic = \"orders\"\nconfig = { \"compression.type\" = \"gzip\" }\n";
    let directory = Directory::empty();
    directory.write("keys.toml", scenario);
    let mut command = program(["serve", "keys.toml", "--port", "0"]);
    let mut process = PipedProcess::start_with_errors(command.current_dir(&directory.0));
    assert!(process.line().starts_with("ready: "));
    writeln!(process.child.stdin.as_mut().expect("standard input is a pipe"), "quit")
        .expect("the program reads its input");
    let errors = std::io::read_to_string(process.errors()).expect("the errors are UTF-8");
    let warnings: Vec<&str> = errors.lines().filter(|line| line.starts_with("warning:")).collect();
    assert_eq!(
        warnings,
        ["warning: this Kafka setting has no effect in the simulator: num.io.threads"],
        "{errors}"
    );
}

/// Authenticates with SASL/PLAIN and returns the error code.
pub(crate) fn authenticate(client: &mut Client, user: &str, password: &str) -> i16 {
    use tribunal_wire::messages::sasl_authenticate::{
        SaslAuthenticateRequest, SaslAuthenticateResponse,
    };
    assert_eq!(client.select_mechanism("PLAIN"), 0);
    let request = SaslAuthenticateRequest {
        auth_bytes: format!("\0{user}\0{password}").into(),
        ..Default::default()
    };
    client
        .call::<SaslAuthenticateResponse>(36, 2, 2, &request)
        .expect("the broker responds")
        .error_code
}

#[test]
fn requires_password_and_omits_it_from_session() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let [files, session] =
        ["files", "session"].map(|name| directory.path().join(name).to_string_lossy().into_owned());
    let mut served =
        ServeProcess::start_with(&["--passwords", &files, "--user", "shop", "--session", &session]);
    let password = std::fs::read_to_string(format!("{files}/shop.password"))
        .expect("the password was generated");
    assert!(
        served.connect(0).call::<MetadataResponse>(3, 12, 9, &MetadataRequest::default()).is_none(),
        "an unauthenticated request gets no response"
    );
    for (user, password) in [("shop", "wrong"), ("shop", ""), ("admin", &password)] {
        assert_eq!(
            authenticate(&mut served.connect(0), user, password),
            58,
            "authentication fails with SASL_AUTHENTICATION_FAILED"
        );
    }
    let mut client = served.connect(0);
    assert_eq!(authenticate(&mut client, "shop", &password), 0);
    client.leader("orders");
    served.stop();
    let saved = std::fs::read(&session).expect("the session was saved");
    assert!(!saved.windows(password.len()).any(|bytes| bytes == password.as_bytes()));
    let replayed = program(["replay", &session]).output().expect("the program runs");
    assert!(replayed.status.success(), "{replayed:?}");
}

#[test]
fn fault_can_fire_while_application_connects() {
    let mut served = ServeProcess::start();
    for number in 0..30 {
        let mut client = served.connect(0).with_client_id(format!("application-{number}").leak());
        let requester = std::thread::spawn(move || client.cluster_id());
        assert!(served.command("skew b2 +1ms").contains("jumps"));
        assert!(requester.join().expect("the client thread does not panic").is_some());
    }
}
