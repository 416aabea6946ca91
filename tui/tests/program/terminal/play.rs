//! Tests `tribunal play`, the playground key of `watch` and `tribunal serve --watch` in a real
//! pseudo-terminal.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use tribunal_tests::wait_for;
use tribunal_wire::messages::metadata::{MetadataRequest, MetadataResponse};

use crate::serve::protocol::Client;
use crate::support::directory::Directory;
use crate::support::environment::{program, terminal_program};
use crate::support::process::{Terminal, finish};

pub(crate) fn start(directory: &Directory, arguments: &[&str]) -> Terminal {
    let mut command = terminal_program(arguments);
    command.cwd(directory.path(""));
    Terminal::start(command)
}

pub(crate) fn press_and_wait(terminal: &mut Terminal, keys: &str, text: &str) -> String {
    terminal.press(keys);
    terminal.wait_for(text, |screen| screen.contains(text))
}

#[test]
#[ignore = "slow"]
fn saved_session_can_be_explained_and_shrunk() {
    let directory = Directory::empty();
    let mut terminal = start(&directory, &["play"]);
    press_and_wait(&mut terminal, ">>", "1 acknowledged");
    press_and_wait(&mut terminal, "f11b13p1", "2 acknowledged");
    press_and_wait(&mut terminal, "b11", "1 lost");
    press_and_wait(&mut terminal, "q", "Save this session?");
    terminal.press("\r");
    assert_eq!(terminal.wait_for_exit(), 0);
    terminal.wait("the message", |terminal| {
        terminal.is_restored() && terminal.raw_output.contains("Saved as playground.toml")
    });

    let command = |arguments: &[&str]| finish(program(arguments).current_dir(directory.path("")));
    let (_, report) = command(&["run", "playground.toml"]);
    assert!(report.contains("Data loss: 1 acknowledged record"), "{report}");
    let (status, causes) = command(&["explain", "playground.toml", "--follow", "key=Alice"]);
    assert!(status == Some(0) && causes.contains("receives the acknowledgment"), "{causes}");
    let (_, shrunk) = command(&["shrink", "playground.toml"]);
    assert!(shrunk.contains("crash = \"b1\"") && !shrunk.contains("consumers"), "{shrunk}");
}

#[test]
fn playground_opens_from_watch_command_and_quitting_returns_to_it() {
    let directory = Directory::empty();
    let mut terminal = start(&directory, &["watch", "06-lost-ack", "--at", "1.204s"]);
    press_and_wait(&mut terminal, "", "Tab table");
    let screen = press_and_wait(&mut terminal, "p", "+ - consumer");
    assert!(
        ["Playground: lost-ack", "paused", "1.204s"].iter().all(|text| screen.contains(text)),
        "{screen}"
    );
    assert!(
        !press_and_wait(&mut terminal, "q", "you have left the playground")
            .contains("Producers  t Topic")
    );
    terminal.press("q");
    assert_eq!(terminal.wait_for_exit(), 0);
}

#[test]
fn serve_watch_shows_external_client_and_injects_faults_chosen_in_menu() {
    let directory = Directory::empty();
    let mut terminal = start(&directory, &["serve", "--watch", "--port", "0"]);
    let screen = press_and_wait(&mut terminal, "", "b1 b2 b3");
    let address = screen.split_whitespace().next().expect("the title is the address").to_owned();
    let (topic, leader) = Client::connect(&address).with_client_id("shop").leader("orders");
    let metadata: MetadataResponse = Client::connect(&address)
        .call(3, 12, 9, &MetadataRequest::default())
        .expect("the broker responds");
    let port = metadata
        .brokers
        .iter()
        .find(|it| usize::try_from(it.node_id) == Ok(leader + 1))
        .expect("the leader is listed")
        .port;
    let mut client = Client::connect(&format!("127.0.0.1:{port}")).with_client_id("shop");
    let now = tribunal_serve::now();
    let mut batch = tribunal_core::record::BatchBuilder::new(now);
    let header = ("trace-id".to_owned(), Some(bytes::Bytes::from_static(b"\x1b[2J")));
    batch.append(now, Some(b"pan"), Some(br#"{"size":28}"#), &[header]);
    let batch = batch.build();
    // The broker rejects the record until it has learned that it is the leader.
    wait_for("an acknowledgment", || {
        let response = client.produce_batch(topic, batch.clone()).expect("the broker responds");
        (response.responses[0].partition_responses[0].error_code == 0).then_some(())
    });
    let screen = press_and_wait(&mut terminal, "", "1 acknowledged");
    assert!(
        screen.contains("shop") && !screen.contains("ahea"),
        "clocks that show the real time are correct:\n{screen}"
    );
    let is_record =
        |screen: &str| screen.contains(r"trace-id: \x1b[2J") && screen.contains(r#""size": 28"#);
    terminal.press("j\r\r");
    terminal.wait_for("the record", is_record);
    press_and_wait(&mut terminal, "S", "Saved as session-1.trace");
    let arguments = "watch session-1.trace --view record --at 999s --snapshot 80x24";
    let (_, saved) = finish(program(arguments.split(' ')).current_dir(directory.path("")));
    assert!(is_record(&saved), "{saved}");

    let (keys, broker) = (format!("b{}1", leader + 1), format!("b{}", leader + 1));
    press_and_wait(&mut terminal, &keys, &format!("{broker} crashes"));
    assert!(client.produce(topic, b"lid").is_none(), "the crash closes the connection");
    press_and_wait(&mut terminal, &keys, &format!("{broker} restarts"));
    terminal.press("q");
    assert_eq!(terminal.wait_for_exit(), 0);
    terminal.wait("the restored terminal", |terminal| terminal.is_restored());
}

#[test]
fn missing_terminal_or_unsupported_scenario_exits_2_with_hint() {
    for (arguments, advice) in [
        ("play", "tribunal open play"),
        ("play storm --snapshot 80x24", "cannot run [chaos]"),
        ("play --set acks=1", "need a scenario"),
        ("play exercises/lost-ack --at 40d", "two simulated hours"),
        ("serve --watch --port 0", "requires an interactive terminal"),
    ] {
        let (status, text) = finish(&mut program(arguments.split(' ')));
        assert!(status == Some(2) && text.contains(advice), "{arguments}: {text}");
    }
}
