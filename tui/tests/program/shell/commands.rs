//! Tests `tribunal shell` with commands from a pipe, including its output and its recovery from
//! errors.

use crate::support::environment::program;
use crate::support::process::{finish, run_with_stdin, stdout};

/// Runs `lines` in the shell, checks the exit status and returns the output.
fn shell(arguments: &[&str], lines: &str) -> String {
    let output = run_with_stdin(program(["shell"]).args(arguments), lines);
    let printed = stdout(&output);
    let has_failed = printed.contains("ERROR ") || printed.contains("\terror: ");
    assert_eq!(
        output.status.code(),
        Some(i32::from(has_failed)),
        "the exit status shows whether all lines succeeded: {printed}"
    );
    printed
}

const PAYMENTS: &str = "topics create payments --partitions 3 --replication-factor 3\n\
                        produce payments --key Alice \"Made a payment of $200 to Bob\"\n\
                        produce payments --key Bob 'said \"thanks\"'\n";

#[test]
fn produce_and_consume_work_without_creating_topic_first() {
    let lines = "produce payments --key Alice \"Made a payment of $200 to Bob\"\n\
                 consume payments --from-beginning\n";
    for seed in ["1", "2", "3"] {
        let printed = shell(&["--seed", seed], lines);
        let expected = "note: topic payments did not exist, so the brokers created it with 1 \
                        partition and 1 replica (auto.create.topics.enable)\n\
                        payments-0 at offset 0\n\
                        payments-0 @0  Alice: Made a payment of $200 to Bob\n\
                        c1 read 1 record and reached the end\n";
        assert_eq!(printed, expected, "seed {seed}");
    }
}

#[test]
fn console_producer_auto_creates_topic() {
    let printed = shell(
        &[],
        "kafka-console-producer.sh --topic events --bootstrap-server localhost:9092\none\ntwo\n\n\
         kafka-console-consumer.sh --topic events --from-beginning --bootstrap-server \
         localhost:9092\nkafka-topics.sh --list --bootstrap-server localhost:9092\n\
         topics alter events --partitions 2\nproduce events --partition 1 three\n\
         consume events --from-beginning\n",
    );
    assert_eq!(printed.matches("note: topic events did not exist").count(), 1, "{printed}");
    assert!(printed.contains("2 records sent to events\n"), "{printed}");
    assert!(printed.contains("one\ntwo\nProcessed a total of 2 messages"), "{printed}");
    assert!(printed.contains("\nevents\n"), "{printed}");
    assert!(
        printed.contains("events-1 at offset 0\n") && printed.contains("read 3 records"),
        "{printed}"
    );
}

#[test]
fn consume_prints_records_produced_to_existing_topic() {
    let printed = shell(&[], &format!("{PAYMENTS}consume payments --from-beginning\n"));
    assert!(printed.contains("Alice: Made a payment of $200 to Bob\n"), "{printed}");
    assert!(printed.contains("Bob: said \"thanks\"\n"), "{printed}");
    assert!(printed.contains("read 2 records and reached the end"), "{printed}");
    assert!(!printed.contains("topics create"), "lines from a pipe are not echoed: {printed}");
}

#[test]
fn output_is_deterministic_for_seed() {
    let lines = format!(
        "{PAYMENTS}crash b1\nproduce payments more\nwait 1s\nstatus\n\
         consume payments --from-beginning --group g\n"
    );
    assert_eq!(shell(&["--seed", "7"], &lines), shell(&["--seed", "7"], &lines));
    assert_ne!(
        shell(&["--seed", "7"], &lines),
        shell(&["--seed", "8"], &lines),
        "different seeds produce different output"
    );
}

#[test]
fn kafka_quickstart_works_verbatim() {
    let printed = shell(
        &[],
        "$ bin/kafka-topics.sh --create --topic quickstart-events --bootstrap-server \
         localhost:9092\n\
         bin/kafka-topics.sh --describe --topic quickstart-events \\\n    --bootstrap-server \
         localhost:9092\n\
         bin/kafka-console-producer.sh --topic quickstart-events --bootstrap-server \
         localhost:9092\n>This is my first event\n>This is my second event\n\
         bin/kafka-console-consumer.sh --topic quickstart-events --from-beginning \
         --bootstrap-server localhost:9092\n",
    );
    assert!(printed.contains("Created topic quickstart-events."), "{printed}");
    assert!(printed.contains("PartitionCount: 1\tReplicationFactor: 1\t"), "{printed}");
    assert!(
        printed.contains(
            "This is my first event\nThis is my second event\nProcessed a total of 2 messages"
        ),
        "{printed}"
    );
    assert!(
        printed.contains(
            "note: --bootstrap-server has no effect because the cluster runs in this process"
        ),
        "{printed}"
    );
}

/// Returns the `text` code blocks of a book page, in order.
fn blocks(page: &str) -> Vec<&str> {
    page.split("```text\n").skip(1).filter_map(|rest| rest.split("```").next()).collect()
}

#[test]
fn quickstart_commands_print_documented_output() {
    let page = include_str!("../../../../book/src/course/quickstart.md");
    let [first, input, shown] = blocks(page)[..] else {
        panic!("expected two input blocks and one output block")
    };
    assert!(
        shell(&[], first)
            .contains("Alice: Made a payment of $200 to Bob\nc1 read 1 record and reached the end")
    );
    let printed = shell(&[], input).replace('\t', "    ");
    let lines =
        |text: &str| text.lines().map(|line| line.trim_end().to_owned()).collect::<Vec<_>>();
    assert_eq!(lines(&printed), lines(shown));
}

#[test]
fn group_description_has_kafka_columns_and_offset_reset_is_clamped() {
    let lines = format!(
        "{PAYMENTS}consume payments --from-beginning --group g\n\
         consume payments --from-beginning --group g\n\
         kafka-consumer-groups.sh --describe --group g\noffsets reset g payments --to-offset 99\n\
         kafka-consumer-groups.sh --reset-offsets --group g --topic payments --to-earliest\n\
         consume payments --group g\noffsets reset g payments --to-earliest\n\
         consume payments --group g\n"
    );
    let printed = shell(&[], &lines);
    let counts: Vec<&str> = printed.lines().filter(|line| line.contains(" read ")).collect();
    let expected = ["read 2 records", "read 0 records", "read 0 records", "read 2 records"];
    assert_eq!(counts.len(), expected.len(), "{printed}");
    assert!(
        counts.iter().zip(expected).all(|(line, expected)| line.contains(expected)),
        "{printed}"
    );
    assert!(printed.contains("CURRENT-OFFSET  LOG-END-OFFSET  LAG"), "{printed}");
    assert!(
        printed.contains("WARN offset 99 is higher than the latest offset of payments-"),
        "{printed}"
    );
    assert!(
        printed.contains("--execute option is missing"),
        "a reset without --execute is a dry run: {printed}"
    );
}

#[test]
fn group_commits_only_printed_records() {
    let produced = "topics create t\nproduce t a\nproduce t b\nproduce t c\nproduce t d\n";
    for read in [
        "consume t --from-beginning --group g",
        "kafka-console-consumer.sh --topic t --group g --from-beginning",
    ] {
        let printed = shell(
            &[],
            &format!("{produced}{read} --max-messages 2\ngroups describe g\nconsume t --group g\n"),
        );
        let lag = printed
            .lines()
            .find(|line| line.starts_with("g  "))
            .map(|line| line.split_whitespace().collect::<Vec<_>>());
        assert_eq!(
            lag.as_deref().and_then(|columns| columns.get(3..6)),
            Some(["2", "4", "2"].as_slice()),
            "{printed}"
        );
        assert!(
            printed.ends_with("t-0 @2  c\nt-0 @3  d\nc2 read 2 records and reached the end\n"),
            "{printed}"
        );
    }
}

#[test]
fn reset_beyond_either_end_is_clamped_with_warning() {
    let lines = "topics create t\nproduce t a\nproduce t b\nconsume t --from-beginning --group g\n\
                 offsets reset g t --shift-by -50\noffsets reset g t --to-offset -5\n\
                 offsets reset g t --shift-by 50\n";
    let printed = shell(&[], lines);
    for warning in ["-48 is lower", "-5 is lower", "50 is higher"] {
        assert!(
            printed.contains(&format!("WARN offset {warning} than the ")),
            "{warning}: {printed}"
        );
    }
}

#[test]
fn group_is_reset_to_time() {
    let reset = "kafka-consumer-groups.sh --reset-offsets --group g --topic t --execute";
    let lines = format!(
        "topics create t\nproduce t old\nwait 10s\nproduce t young\n\
         consume t --from-beginning --group g\n{reset} --by-duration PT5S\n\
         {reset} --to-datetime 2026-01-01T00:00:05.000\n\
         {reset} --to-datetime 2026-01-01T02:00:00.000+02:00\n\
         {reset} --to-datetime 2027-01-01T00:00:00.000Z\noffsets reset g t --by-duration P1D\n\
         kafka-get-offsets.sh --topic t --time 1767225605000\n\
         kafka-get-offsets.sh --topic t --time 1798761600000\n{reset} --to-datetime yesterday\n\
         {reset} --by-duration 1h\n{reset} --by-duration PT5S --to-latest\n"
    );
    let printed = shell(&[], &lines);
    let reached: Vec<&str> = printed
        .lines()
        .filter_map(|line| line.strip_prefix("g ")?.split_whitespace().last())
        .collect();
    assert_eq!(reached, ["1", "1", "0", "2", "0"], "{printed}");
    let listed: Vec<&str> = printed.lines().filter(|line| line.starts_with("t:")).collect();
    assert_eq!(
        listed,
        ["t:0:1"],
        "no offset is listed for a time after the last record: {printed}"
    );
    for phrase in [
        "Error parsing timestamp. It does not contain a 'T'",
        "invalid or out-of-range duration `1h`",
        "specify exactly one of",
    ] {
        assert!(
            printed.contains(&format!("ERROR INVALID_REQUEST: {phrase}")),
            "{phrase}: {printed}"
        );
    }
}

#[test]
fn prints_kafka_error_name_and_continues() {
    for (line, name) in [
        ("produce nowhere --partition 1 x", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("produce payments-7 x", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("produce no/where x", "INVALID_TOPIC_EXCEPTION"),
        ("consume nowhere --from-beginning", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("consume payments --partition 9 --from-beginning", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("topics create payments", "TOPIC_ALREADY_EXISTS"),
        ("topics create a/b", "INVALID_TOPIC_EXCEPTION"),
        ("topics create x --replication-factor 4", "INVALID_REPLICATION_FACTOR"),
        ("topics create x --partitions none", "INVALID_PARTITIONS"),
        ("topics alter payments --partitions 2", "INVALID_PARTITIONS"),
        ("topics create x --config retention.sm=1", "INVALID_CONFIG"),
        ("configs set topic payments retention.ms=soon", "INVALID_CONFIG"),
        ("topics create x --config segment.bytes=1024", "INVALID_CONFIG"),
        (
            "kafka-configs.sh --alter --topic payments --add-config segment.bytes=1024",
            "INVALID_CONFIG",
        ),
        (
            "kafka-configs.sh --alter --broker 1 --add-config log.segment.bytes=1024",
            "INVALID_REQUEST",
        ),
        ("groups describe nobody", "GROUP_ID_NOT_FOUND"),
        ("crash b9", "INVALID_REQUEST"),
        ("produce payments \"unclosed", "INVALID_REQUEST"),
        ("wait soon", "INVALID_REQUEST"),
        ("topix list", "INVALID_REQUEST"),
        ("kafka-topics.sh --create --list", "INVALID_REQUEST"),
    ] {
        let printed = shell(&[], &format!("{PAYMENTS}{line}\nproduce payments last\n"));
        assert!(printed.contains(&format!("ERROR {name}: ")), "{line}: {printed}");
        let last = printed.lines().last().unwrap_or_default();
        assert!(last.starts_with("payments-") && last.contains(" at offset "), "{line}: {printed}");
    }
}

#[test]
fn saved_session_runs_as_scenario() {
    let file = std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("shell-session.toml");
    let name = file.display().to_string();
    let lines = format!(
        "{PAYMENTS}crash leader(payments-0)\ncut b2 b3\nskew b3 +2h\nwait 2s\nheal\n\
         consume payments --from-beginning --group g\nsave {name}\n"
    );
    let printed = shell(&["--seed", "0x2a"], &lines);
    assert!(printed.contains("Saved the session"), "{printed}");
    let run = program(["run", &name, "--long"]).output().expect("the binary was built");
    let text =
        String::from_utf8_lossy(&run.stdout).into_owned() + &String::from_utf8_lossy(&run.stderr);
    assert!(run.status.success(), "{text}");
    assert!(text.contains("seed 0x2a") && text.contains("≠ b1 crashes"), "{text}");
}

#[test]
fn save_command_warns_if_session_violated_check() {
    let file = std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("shell-lost.toml");
    let name = file.display().to_string();
    let lines = format!(
        "topics create t\nproduce t one\nproduce t two\nproduce t three\nsave {name}\n\
         power-off leader(t-0)\nrestart b1 b2 b3\nwait 15s\nsave {name}\n"
    );
    let printed = shell(&["--seed", "3"], &lines);
    assert_eq!(printed.matches("Saved the session").count(), 2, "{printed}");
    assert_eq!(
        printed.matches("will report FAILED: 2 acknowledged records were lost").count(),
        1,
        "only the save after the power failure reports a violation: {printed}"
    );
    let run = program(["run", &name]).output().expect("the binary was built");
    assert_eq!(run.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&run.stdout).contains("\nFAILED: "));
}

#[test]
fn accepts_settings_that_only_a_scenario_rejects() {
    let printed = shell(
        &[],
        "topics create t --config retention.bytes=-5\nconfigs set topic t retention.bytes=-7\n",
    );
    assert!(printed.contains("Completed updating") && !printed.contains("ERROR"), "{printed}");
}

#[test]
fn produce_fails_while_isr_is_below_min_insync_replicas() {
    let printed = shell(
        &[],
        "topics create t --replication-factor 3 --config min.insync.replicas=2\nproduce t a\n\
         crash b2 b3\nwait 10s\nproduce t b\nrestart b2 b3\nwait 5s\nproduce t c\n",
    );
    assert!(
        printed.contains("ERROR NOT_ENOUGH_REPLICAS")
            || printed.contains("ERROR REQUEST_TIMED_OUT"),
        "{printed}"
    );
    assert!(
        printed.lines().last().is_some_and(|line| line.starts_with("t-0 at offset ")),
        "{printed}"
    );
}

/// The order matches Apache Kafka 4.3.0. Removing a replica from the ISR preserves the order of the
/// remaining replicas, whereas adding a replica sorts the ISR by broker ID.
#[test]
fn lists_isr_in_controller_order() {
    let describe = "kafka-topics.sh --describe --topic t\n";
    let lines = format!(
        "topics create t --partitions 3 --replication-factor 3\n{describe}crash b2\nwait 12s\n\
         {describe}restart b2\nwait 10s\n{describe}"
    );
    let printed = shell(&[], &lines);
    let listed = printed.lines().filter_map(|line| line.split_once("Isr: ")?.1.split('\t').next());
    let expected = ["1,2,3", "2,3,1", "3,1,2", "1,3", "3,1", "3,1", "1,2,3", "1,2,3", "1,2,3"];
    assert_eq!(listed.collect::<Vec<_>>(), expected, "{printed}");
}

#[test]
fn common_kafka_tool_commands_for_groups_and_partitions_work() {
    let printed = shell(
        &[],
        "topics create t --partitions 2 --replication-factor 3 --config cleanup.policy=compact\n\
         produce t nokey\nproduce t --key k v\ntopics create u\nproduce u --key k v\n\
         consume t --from-beginning --group g1\nconsume u --from-beginning --group g1\n\
         consume u --from-beginning --group g2\n\
         kafka-consumer-groups.sh --describe --all-groups\n\
         kafka-consumer-groups.sh --group g1 --reset-offsets --to-earliest --all-topics \
         --execute\nkafka-get-offsets.sh --topic t\n\
         kafka-get-offsets.sh --topic t --time earliest\ncrash b3\nwait 12s\n\
         kafka-topics.sh --describe --topic t --under-replicated-partitions\n\
         kafka-topics.sh --describe --topic t --unavailable-partitions\n\
         configs set topic t retention.ms=foo\n\
         configs set broker b1 broker.session.timeout.ms=5\n",
    );
    assert!(
        printed.contains(
            "ERROR INVALID_RECORD: the broker rejected a record for t; if the topic is compacted, \
             every record must have a key\n"
        ),
        "{printed}"
    );
    assert_eq!(printed.matches("has no active members").count(), 2, "{printed}");
    assert_eq!(
        printed.lines().filter(|line| line.starts_with("g1  ") && line.ends_with(" 0")).count(),
        3,
        "{printed}"
    );
    assert!(printed.contains("\nt:0:1\nt:1:0\nt:0:0\nt:1:0\n"), "{printed}");
    assert_eq!(
        printed.matches("\tTopic: t\tPartition:").count(),
        2,
        "both partitions lack b3 but have a leader: {printed}"
    );
    assert!(
        printed.contains(
            "ERROR INVALID_CONFIG: Invalid value foo for configuration retention.ms: Not a number \
             of type LONG\n"
        ),
        "{printed}"
    );
    assert!(
        printed.contains(
            "ERROR INVALID_REQUEST: Cannot update these configs dynamically: \
             [broker.session.timeout.ms]"
        ),
        "{printed}"
    );
}

#[test]
fn console_tool_properties_are_applied_or_reported_as_ignored() {
    let printed = shell(
        &[],
        "kafka-console-producer.sh --topic t --property parse.key=true --property key.separator=: \
         --property null.marker=NIL\na:1\nb:NIL\nNIL:3\nplain\n\n\
         kafka-console-consumer.sh --topic t --from-beginning --property print.key=true \
         --property print.value=false\n\
         kafka-console-consumer.sh --topic t --from-beginning --property print.key=true \
         --property key.separator=| --property null.literal=- --property print.headers=true \
         --consumer-property group.id=g\nkafka-consumer-groups.sh --list --state\n\
         kafka-consumer-groups.sh --list\ntopics alter t --partitions 2\n\
         configs set topic t message.timestamp.type=LogAppendTime\nproduce t --partition 1 late\n\
         kafka-console-consumer.sh --topic t --partition 1 --offset earliest --property \
         print.timestamp=true\n",
    );
    assert!(
        printed.contains(
            "No key separator found on line number 4: 'plain' (expected `:`)\n\
             3 records sent to t, 1 line not sent\n"
        ),
        "{printed}"
    );
    assert!(printed.contains("\na\nb\nnull\nProcessed a total of 3 messages\n"), "{printed}");
    assert!(printed.contains("\nNO_HEADERS|a|1\nNO_HEADERS|b|-\nNO_HEADERS|-|3\n"), "{printed}");
    assert!(
        printed.contains("GROUP                     STATE\ng                         Empty\ng\n"),
        "{printed}"
    );
    assert!(printed.contains("\nLogAppendTime:17672256"), "{printed}");
}

#[test]
fn headers_are_read_from_line_and_sent() {
    let file = std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("shell-headers.toml");
    let name = file.display().to_string();
    let lines = format!(
        "kafka-console-producer.sh --topic t --property parse.headers=true --property \
         headers.delimiter=|\ntrace:7,from:me|paid\n\nsave {name}\n"
    );
    assert!(shell(&[], &lines).contains("1 record sent to t"));
    let saved = std::fs::read_to_string(&file).expect("the session was saved");
    let header =
        "headers = [{ key = \"trace\", value = \"7\" }, { key = \"from\", value = \"me\" }]";
    assert!(saved.contains(header) && saved.contains("value = \"paid\""), "{saved}");
}

#[test]
fn records_are_deleted_by_offset_file() {
    let directory = std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR"));
    let (file, wrong) =
        (directory.join("shell-offsets.json"), directory.join("shell-no-offsets.json"));
    let partition = |topic: &str, offset: i64| {
        format!(r#"{{"topic": "{topic}", "partition": 0, "offset": {offset}}}"#)
    };
    let all =
        [partition("t", 2), partition("u", -1), partition("t", 9), partition("v", 1)].join(", ");
    std::fs::write(&file, format!(r#"{{"partitions": [{all}], "version": 1}}"#))
        .expect("the file is writable");
    std::fs::write(&wrong, r#"{"partitions": [{"topic": "t", "offset": 1}]}"#)
        .expect("the file is writable");
    let (file, wrong) = (file.display(), wrong.display());
    let printed = shell(
        &[],
        &format!(
            "topics create t\nproduce t a\nproduce t b\nproduce t c\ntopics create u\n\
             produce u a\ntopics create v --config cleanup.policy=compact\nproduce v --key k 1\n\
             kafka-delete-records.sh --bootstrap-server localhost:9092 --offset-json-file \
             {file}\nconsume t --from-beginning\n\
             kafka-get-offsets.sh --time earliest --exclude-internal-topics\n\
             kafka-delete-records.sh --offset-json-file {wrong}\n\
             kafka-delete-records.sh --offset-json-file nowhere.json\n"
        ),
    );
    assert!(
        printed.contains("partition: t-0\tlow_watermark: 2\npartition: u-0\tlow_watermark: 1\n"),
        "{printed}"
    );
    assert!(
        printed.contains("partition: t-0\terror: OFFSET_OUT_OF_RANGE: "),
        "an offset beyond the log end is rejected: {printed}"
    );
    assert!(
        printed.contains("partition: v-0\terror: POLICY_VIOLATION: "),
        "deleting from a compacted topic is rejected: {printed}"
    );
    assert!(
        printed.contains("t-0 @2  c\nc1 read 1 record and reached the end\nt:0:2\nu:0:1\nv:0:0\n"),
        "{printed}"
    );
    assert!(
        printed.contains("must have a topic, a partition and an offset")
            && printed.contains("cannot read nowhere.json"),
        "{printed}"
    );
}

#[test]
fn common_kafka_tool_commands_for_topics_and_brokers_work() {
    let printed = shell(
        &[],
        "topics create t --partitions 2 --replication-factor 3 --config min.insync.replicas=2\n\
         topics create u\nproduce u a\nconsume u --from-beginning --group g\n\
         kafka-topics.sh --list --exclude-internal\n\
         kafka-topics.sh --describe --topics-with-overrides --exclude-internal\n\
         bin\\windows\\kafka-get-offsets.bat --topic-partitions u:0,t:1-2\n\
         kafka-get-offsets.sh --topic t --partitions 7\n\
         kafka-configs.sh --describe --entity-type topics --entity-name t\n\
         kafka-configs.sh --alter --entity-type brokers --entity-default --add-config \
         log.retention.ms=5000\nkafka-configs.sh --describe --entity-type brokers\ncrash b3\n\
         wait 12s\nkafka-topics.sh --describe --at-min-isr-partitions --topic t\n\
         kafka-consumer-groups.sh --group g --topic u --reset-offsets --to-earliest --dry-run \
         --execute\n",
    );
    assert!(printed.contains("\nt\nu\nTopic: t\tTopicId:"), "{printed}");
    assert!(printed.contains("Configs: min.insync.replicas=2\nt:1:0\nu:0:1\n"), "{printed}");
    assert!(
        printed.contains(
            "ERROR INVALID_REQUEST: Could not match any topic-partitions with the specified \
             filters\n"
        ),
        "{printed}"
    );
    assert!(printed.contains("Dynamic configs for broker 1 are:\n"), "{printed}");
    assert!(
        printed
            .contains("Default configs for brokers in the cluster are:\n  log.retention.ms=5000 "),
        "{printed}"
    );
    assert_eq!(
        printed.matches("\tTopic: t\tPartition:").count(),
        2,
        "both partitions are at the minimum ISR size: {printed}"
    );
    assert!(
        printed.contains(
            "ERROR INVALID_REQUEST: --reset-offsets accepts only one of --dry-run and --execute"
        ),
        "{printed}"
    );
}

#[test]
fn status_shows_paused_and_unregistered_brokers() {
    let printed = shell(
        &[],
        "crash k1\ncrash b1\nrestart b1\npause b2\nwait 30s\nstatus\nwait 35s\nstatus\n",
    );
    assert!(
        printed.contains("b1  up, not registered\nb2  paused\nb3  in service\nk1  down\n"),
        "{printed}"
    );
    let halt = "note: b1 halted at 60.103s: the broker could not register with the controller \
                quorum in time";
    assert_eq!(printed.matches(halt).count(), 1, "{printed}");
    assert!(printed.contains("b1  down\nb2  paused\n"), "{printed}");
}

#[test]
fn fault_that_targets_leader_prints_which_broker_is_affected() {
    let printed = shell(
        &[],
        "topics create t --replication-factor 3\npause leader(t-0)\nresume b1\n\
         cut leader(t-0) b1\ncut leader(t-0) b2\nheal b2 b1\ncrash leader(t-0)\n",
    );
    for phrase in [
        "pause leader(t-0) [b1], until `resume`\n",
        "ended: pause leader(t-0) [b1]\n",
        "`b1` is on both sides of the fault\n",
        "ended: cut leader(t-0) [b1] | b2\n",
        "leader(t-0) is b1: down (killed; files are intact)\n",
    ] {
        assert!(printed.contains(phrase), "{phrase}: {printed}");
    }
}

#[test]
fn heal_command_ends_network_partition_given_one_broker_from_each_side() {
    let printed = shell(&[], "cut b1,b2 b3 --one-way\nheal b1 b3\n");
    assert!(printed.contains("ended: cut b1,b2 -> b3\n"), "{printed}");
}

#[test]
fn response_fault_fires_once_or_until_healed() {
    let printed = shell(
        &[],
        "produce t a\nresponse Produce=INVALID_RECORD\nproduce t b\nproduce t c\n\
         response Fetch=drop,times=always\nstatus\nheal\nresponse Produce=dorp\n\
         response Heartbeat=drop,group=g\n",
    );
    for phrase in [
        "  response Produce=INVALID_RECORD\nERROR INVALID_RECORD",
        "t-0 at offset 1\n",
        "  response Fetch=drop,times=always, until `heal`\n",
        "\nresponse Fetch=drop,times=always\n",
        "ended: response Fetch=drop,times=always\n",
        "did you mean `Produce=drop`?",
        "unknown consumer group `g`",
    ] {
        assert!(printed.contains(phrase), "{phrase}: {printed}");
    }
}

#[test]
fn client_crash_and_restart_messages_do_not_mention_files_or_logs() {
    let printed = shell(&[], "produce t a\ncrash p1\nrestart p1\n");
    assert!(
        printed.contains("  p1: down (killed)\n") && printed.ends_with("  p1: restarted\n"),
        "{printed}"
    );
}

#[test]
fn unsupported_kafka_tool_is_not_treated_as_typo() {
    let printed = shell(
        &[],
        "kafka-acls.sh --list\nbin/kafka-run-class.sh kafka.Kafka\nkafka-topic.sh --list\n\
         kafka-topics.sh --help\n",
    );
    assert_eq!(
        printed.matches("is not supported; the available tools are kafka-topics.sh, ").count(),
        2,
        "{printed}"
    );
    assert!(printed.contains("did you mean `kafka-topics.sh`?"), "{printed}");
    assert!(printed.contains("Accepted but ignored:\n  --bootstrap-server, "), "{printed}");
}

#[test]
fn deleted_topic_is_not_reported_as_loss() {
    let file = std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("shell-deleted.toml");
    let name = file.display().to_string();
    shell(
        &[],
        &format!(
            "topics create t\nproduce t a\nproduce t b\ntopics delete t\nwait 1s\nsave {name}\n"
        ),
    );
    let watch = |step: &str| {
        finish(&mut program([
            "watch",
            &name,
            "--view",
            "logs",
            "--snapshot",
            "160x40",
            "--at",
            step,
        ]))
        .1
    };
    let end = watch("999s");
    assert!(end.contains("2 records, none lost") && !end.contains("no replica has it"), "{end}");
}

const TRANSACTIONS: &str = "topics create t\nproduce t --transactional-id shop --key a one\n\
                            transactions commit shop\n\
                            produce t --transactional-id shop --key b two\n\
                            transactions abort shop\n\
                            produce t --transactional-id shop --key c three\n";

#[test]
fn read_committed_stops_at_open_transaction() {
    let read = "consume t --from-beginning";
    let printed =
        shell(&[], &format!("{TRANSACTIONS}{read}\n{read} --isolation-level read_committed\n"));
    let all =
        "t-0 @0  a: one\nt-0 @2  b: two\nt-0 @4  c: three\nc1 read 3 records and reached the end\n";
    assert!(
        printed.ends_with(&format!(
            "shop committed\nt-0 at offset 2\nshop aborted\nt-0 at offset 4\n{all}t-0 @0  a: one\n\
             c2 read 1 record and reached the end\n"
        )),
        "{printed}"
    );
}

#[test]
fn rejects_invalid_transaction_calls() {
    for (line, phrase) in [
        ("transactions commit nobody", "ERROR TRANSACTIONAL_ID_NOT_FOUND: "),
        (
            "transactions abort shop\ntransactions abort shop",
            "ERROR INVALID_TXN_STATE: cannot call abortTransaction now",
        ),
        (
            "produce other --transactional-id shop x",
            "the producer with transactional ID shop already sends to t",
        ),
        (
            "produce t --transactional-id shop --acks 1 x",
            "can't be used with option \"[transactional-id]\"",
        ),
        (
            "kafka-transactions.sh forceTerminateTransaction --transactionalId shop\n\
             transactions commit shop",
            "ERROR PRODUCER_FENCED: ",
        ),
        (
            "kafka-console-producer.sh --topic t --producer-property transactional.id=x\none",
            "before completing a call to initTransactions",
        ),
    ] {
        let printed = shell(&[], &format!("{TRANSACTIONS}{line}\n"));
        assert!(printed.contains(phrase), "{line}: {printed}");
    }
}

#[test]
fn transaction_log_dump_matches_kafka_tool() {
    // The transactional ID `shop` hashes to partition 12 of the 50 partitions of
    // `__transaction_state`.
    let state = "kafka-dump-log.sh --files \
                 /tmp/kraft-combined-logs/__transaction_state-12/00000000000000000000.log";
    let lines = format!(
        "{TRANSACTIONS}kafka-dump-log.sh --print-data-log --files \
         b1/t-0/00000000000000000000.log\n{state} --transaction-log-decoder\n\
         kafka-dump-log.sh --files t-7/00000000000000000000.log\n"
    );
    let printed = shell(&[], &lines);
    for expected in [
        "baseSequence: -1 lastSequence: -1 producerId: 0 producerEpoch: 1 partitionLeaderEpoch: 0 \
         isTransactional: true isControl: true",
        "keySize: 4 valueSize: 6 sequence: -1 headerKeys: [] endTxnMarker: COMMIT \
         coordinatorEpoch: 0\n",
        "keySize: 4 valueSize: 6 sequence: -1 headerKeys: [] endTxnMarker: ABORT \
         coordinatorEpoch: 0\n",
        "sequence: 0 headerKeys: [] key: b payload: two\n",
        "key: {\"type\":\"0\",\"data\":{\"transactionalId\":\"shop\"}} payload: \
         {\"version\":\"1\",\"data\":{\"producerId\":0,\"previousProducerId\":0,\"producerEpoch\":\
         0,\"transactionTimeoutMs\":60000,\"transactionStatus\":1,\"transactionPartitions\":[{\"\
         topic\":\"t\",\"partitionIds\":[0]}],",
        "ERROR INVALID_REQUEST: NoSuchFileException: t-7/00000000000000000000.log",
    ] {
        assert!(printed.contains(expected), "{expected}\n{printed}");
    }
}

#[test]
fn saved_session_replays_transactions() {
    let file =
        std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("shell-transactions.toml");
    let printed = shell(&[], &format!("{TRANSACTIONS}save {}\n", file.display()));
    assert!(printed.contains("Saved the session"), "{printed}");
    let run = program(["run"]).arg(&file).arg("--all").output().expect("the binary was built");
    let text = String::from_utf8_lossy(&run.stdout);
    assert!(run.status.success(), "{text}");
    for changed in
        ["moves transaction shop to CompleteCommit", "moves transaction shop to CompleteAbort"]
    {
        assert_eq!(text.matches(changed).count(), 1, "{changed}");
    }
}
