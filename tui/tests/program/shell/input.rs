//! Tests `tribunal shell` with unusual input: text that is not a command, invalid UTF-8, and
//! slightly wrong names and numbers.

use crate::support::environment::program;
use crate::support::process::{combined_output, run_with_stdin};

/// Runs the shell with `input` on its standard input. Returns the output and the exit status.
fn shell(input: &[u8]) -> (String, Option<i32>) {
    let output = run_with_stdin(&mut program(["shell"]), input);
    (combined_output(&output), output.status.code())
}

#[test]
fn input_of_rejected_producer_never_runs_as_commands() {
    for rejected in [
        "kafka-console-producer.sh --topik t\ncrash b1\ntopics delete keep\n\n",
        "kafka-console-producer.sh --topic t --request-required-acks 7\ncrash b1\n\n",
        "kafka-console-producer.sh --topic 'my topic'\ncrash b1\n\n",
        "kafka-console-producer.sh --topik t <<EOF\ncrash b1\n\n\
         kafka-topics.sh --delete --topic keep\nEOF\n",
        "cat > file <<'EOF'\ncrash b1\nEOF\n",
        "produce no/topic\ncrash b1\n\n",
    ] {
        let (printed, status) =
            shell(format!("topics create keep\n{rejected}status\ntopics list\n").as_bytes());
        assert_eq!(status, Some(1), "{printed}");
        assert!(
            printed.contains("ERROR ") && printed.contains(" not sent\n"),
            "{rejected}: {printed}"
        );
        assert!(
            printed.contains("b1  in service") && printed.ends_with("\nkeep\n"),
            "{rejected}: {printed}"
        );
    }
}

#[test]
fn here_document_is_sent_verbatim() {
    let (printed, status) = shell(b"kafka-console-producer.sh --topic t <<EOF\n> one\n\nstatus\nEOF\nconsume t --from-beginning\n");
    assert_eq!(status, Some(0), "{printed}");
    assert!(
        printed.contains("3 records sent to t\nt-0 @0  > one\nt-0 @1  \nt-0 @2  status\n"),
        "{printed}"
    );
}

#[test]
fn acks_is_passed_to_producer() {
    let setup = "topics create t --replication-factor 3 --config min.insync.replicas=3\ncrash b3\n\
                 wait 12s\n";
    let (printed, status) = shell(format!("{setup}produce t --acks 1 a\n").as_bytes());
    assert!(status == Some(0) && printed.ends_with("t-0 at offset 0\n"), "{printed}");
    let tool = "kafka-console-producer.sh --topic t --producer-property acks";
    let (printed, status) = shell(format!("{setup}{tool}=1\na\n\n{tool}=all\nb\n\n").as_bytes());
    assert!(
        status == Some(1)
            && printed.contains("1 record sent to t\n")
            && printed.contains("ERROR NOT_ENOUGH_REPLICAS"),
        "{printed}"
    );
}

#[test]
fn byte_order_mark_and_windows_line_ends_are_removed() {
    let (printed, status) =
        shell(b"\xef\xbb\xbftopics create t\r\nproduce t one\r\nconsume t --from-beginning\r\n");
    assert_eq!((printed.lines().next(), status), (Some("Created topic t."), Some(0)), "{printed}");
    assert!(printed.contains("t-0 @0  one\n"), "{printed}");
}

#[test]
fn line_that_is_not_utf8_is_rejected_and_next_line_runs() {
    let (printed, status) = shell(b"produce t a\xffb\ntopics create t\n");
    assert_eq!(status, Some(1));
    assert!(
        printed.starts_with("ERROR INVALID_REQUEST: this line is not UTF-8 text")
            && printed.ends_with("Created topic t.\n")
    );
    let (printed, status) =
        shell(b"kafka-console-producer.sh --topic t\ngood\n\xff\nalso good\n\n");
    assert!(
        status == Some(1) && printed.contains("2 records sent to t, 1 line not sent\n"),
        "{printed}"
    );
    let (printed, status) = shell(b"\xff\xfes\0t\0a\0t\0u\0s\0\n\0");
    assert!(status == Some(2) && printed.contains("UTF-16"), "{printed}");
}

#[test]
fn control_characters_in_records_do_not_reach_terminal() {
    let (printed, _) = shell(
        b"produce t --key \x1b[2J 'a\x07b\tc'\nconsume t --from-beginning\nkafka-console-consumer.sh --topic t --from-beginning\n",
    );
    assert!(
        printed.contains("t-0 @0  \\u{1b}[2J: a\\u{7}b\tc\n")
            && printed.contains("\na\\u{7}b\tc\n"),
        "{printed}"
    );
    let (printed, _) = shell(b"\x1b]0;title\x07\n");
    assert!(!printed.contains('\x1b'), "{printed:?}");
}

#[test]
fn almost_valid_lines_are_accepted_or_rejected_with_reason() {
    let (printed, status) =
        shell(b"crash B1\nrestart B1\nwait 1m30s\nconfigs describe broker B1\n");
    assert!(
        status == Some(0) && printed.contains("b1: down") && printed.contains("broker b1 are"),
        "{printed}"
    );
    for (line, reason) in [
        ("topics create t --partitions 70000", "the simulator accepts values from 1 to 10000"),
        ("produce t --partition 5000000000 x", "the value is out of range"),
        ("wait 999999999999999999999h", "is too long; the maximum is one day"),
        ("kafka-configs.sh --describe --broker 9", "Timed out waiting for a node assignment"),
        ("kafka-configs.sh --describe --broker B9", "must be a valid integer broker id"),
        (
            "kafka-consumer-groups.sh --delete --group g --topic t",
            "does not support topic-specific offset deletion",
        ),
    ] {
        let (printed, status) = shell(format!("{line}\n").as_bytes());
        assert!(status == Some(1) && printed.contains(reason), "{line}: {printed}");
    }
}

#[test]
fn option_without_effect_on_command_is_rejected() {
    for line in [
        "produce t --key k",
        "groups list --members",
        "groups delete g --state",
        "groups describe g --members --state",
        "groups describe g --state Stable",
        "configs set topic t retention.ms=5 --all",
        "configs describe topic t retention.ms",
    ] {
        let (printed, status) = shell(
            format!("topics create t\nproduce t a\nconsume t --group g\n{line}\n\ngroups list\n")
                .as_bytes(),
        );
        assert!(
            status == Some(1)
                && printed.contains("\nERROR INVALID_REQUEST: ")
                && printed.ends_with("\ng\n"),
            "{line}: {printed}"
        );
    }
    let (printed, _) = shell(b"topics create t\nproduce t --tombstone x\ntopics list\n");
    assert!(
        printed.ends_with("\nt\n"),
        "--tombstone does not read records from later lines: {printed}"
    );
}

#[test]
fn config_without_effect_prints_note_and_appears_in_describe_output() {
    let (printed, status) = shell(
        b"topics create t --config compression.type=gzip\n\
          kafka-configs.sh --alter --broker 1 --add-config num.io.threads=9\n\
          kafka-configs.sh --describe --topic t\nkafka-configs.sh --describe --broker 1\n\
          kafka-consumer-groups.sh --list --execute\n",
    );
    assert_eq!(status, Some(0), "{printed}");
    for phrase in [
        "note: compression.type has no effect in the simulator\n",
        "note: num.io.threads has no effect in the simulator\n",
        "topic t are:\n  compression.type=gzip ",
        "broker 1 are:\n  num.io.threads=9 ",
        "note: --execute has no effect with --list\n",
    ] {
        assert!(printed.contains(phrase), "{phrase}: {printed}");
    }
}

#[test]
fn deleting_topic_warns_that_running_producer_will_recreate_it() {
    let (printed, status) =
        shell(b"topics create t\ntopics create u\nproduce t a\ntopics delete u\ntopics delete t\nwait 10m\ntopics list\n");
    assert_eq!(status, Some(0), "{printed}");
    assert!(
        printed.contains(
            "\nDeleted topic u.\nDeleted topic t.\nnote: the producer for t is still running, "
        ),
        "{printed}"
    );
    assert!(printed.ends_with("\nt\n"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn large_record_is_stored_and_oversized_record_is_rejected() {
    let file = std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("shell-large.toml");
    let name = file.display().to_string();
    let (key, value, larger) = ("k".repeat(70_000), "v".repeat(65_536), "w".repeat(1 << 20));
    let lines = format!(
        "produce t --key {key} {value}\nproduce t {larger}\nconsume t --from-beginning\n\
         save {name}\n"
    );
    let (printed, status) = shell(lines.as_bytes());
    assert!(
        status == Some(1) && printed.contains("\nERROR MESSAGE_TOO_LARGE: "),
        "{}",
        printed.len()
    );
    assert!(
        printed.contains(&format!("t-0 @0  {key}: {value}\nc1 read 1 record")),
        "{}",
        printed.len()
    );
    let run = program(["run", &name]).output().expect("the binary was built");
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&run.stderr));
}

#[test]
fn topic_name_may_look_like_partition_name() {
    let (printed, status) = shell(
        b"topics create orders --partitions 2\ntopics create orders-0\n\
          produce orders --partition 0 a\nproduce orders-0 b\nconsume orders-0 --from-beginning\n\
          consume orders --from-beginning --group g\nkafka-get-offsets.sh --topic orders-0\n\
          topics delete orders-0\nconsume orders --from-beginning\n",
    );
    assert_eq!(status, Some(0), "{printed}");
    let printed: String = printed
        .lines()
        .filter(|line| !line.starts_with("note: "))
        .map(|line| format!("{line}\n"))
        .collect();
    let expected = "orders-0 at offset 0\norders-0-0 at offset 0\norders-0-0 @0  b\n\
                    c1 read 1 record and reached the end\norders-0 @0  a\n";
    assert!(
        printed.contains(expected)
            && printed.contains("\norders-0:0:1\nDeleted topic orders-0.\norders-0 @0  a\n"),
        "{printed}"
    );
}

#[test]
fn broker_that_is_still_shutting_down_restarts_after_its_shutdown() {
    // Without a controller, the broker cannot hand over its partitions, so its shutdown does not
    // complete.
    let script = "topics create o --partitions 3\nwait 2s\ncrash k1\nstop b1\nrestart k1 b1\n\
                  wait 10s\nrestart b1\n";
    let (_, printed) = crate::support::directory::Directory::new().run_with_input("shell", script);
    assert!(
        printed.contains("b1: still shutting down") && printed.ends_with("b1: already up\n"),
        "{printed}"
    );
}
