//! The table of verdict rules that every front end must apply.
//!
//! Each row is a test that must not pass, apart from the control rows.
//! `tui/tests/program/verdicts/mod.rs` runs the table through the commands, the library and
//! `Served`. `rdkafka/tests/services/verdicts.rs` runs it through services and `tribunal::testing`.

/// What the clients do. Each kind of front end implements the workloads with its own kind of
/// client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// A producer writes four records, and the group `packers` reads all of them.
    Steady,
    /// The clients connect, but no record is written.
    Idle,
    /// The group reads one record and is then away while retention deletes the next two.
    Retention,
    /// The group reads one record and restarts without a committed offset, so that it skips the
    /// next two.
    OffsetReset,
    /// The group reads one record. The topic is then recreated, and the group starts after the new
    /// topic's first two records.
    RecreatedTopic,
    /// Like `Steady`, but the application's code fails.
    Panic,
}

/// The kind of client that a front end tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clients {
    /// The scenario's simulated consumer, as in `run`, `explore`, `check`, `learn` and
    /// `tribunal::testing`.
    Simulated,
    Service,
    /// An application that connects over sockets, as in `test`, `replay` and `Served`.
    External,
}

pub struct Rule {
    pub name: &'static str,
    /// The name of a `FailureKey` that the verdict must contain, or `None` if the test must pass.
    pub failure: Option<&'static str>,
    pub workload: Workload,
    /// The keys of `[expect]`.
    pub expect: &'static str,
    /// Additional tables of the scenario.
    pub tables: &'static str,
    /// The kinds of clients for which the row can be expressed.
    pub clients: &'static [Clients],
}

const ALL: &[Clients] = &[Clients::Simulated, Clients::Service, Clients::External];
const STEADY: Rule = Rule {
    name: "",
    failure: None,
    workload: Workload::Steady,
    expect: "",
    tables: "",
    clients: ALL,
};
const NEVER_FIRES: &str = "[[faults]]\nafter = \"1000 records in orders\"\ncrash = \"b1\"";

/// Both replicas of `stock` shut down, and the operator lowers `min.insync.replicas` in the
/// meantime. The controller then forgets the eligible leader replicas, so it elects no leader when
/// the brokers return.
const LEADERLESS: &str = r#"
[[topics]]
name = "stock"
assignment = [[2, 3]]
config = { "min.insync.replicas" = 2 }
[[faults]]
at = "1s"
shutdown = "b2"
[[faults]]
at = "2s"
shutdown = "b3"
[[admin]]
at = "3.5s"
do = "set topic stock min.insync.replicas=1"
[[faults]]
after = "1 records in orders"
restart = ["b2", "b3"]
"#;

pub const RULES: &[Rule] = &[
    Rule { name: "control", expect: "counts = { acked = \"= 4\" }", ..STEADY },
    Rule { name: "allowed-fault", expect: "allow = [\"unused\"]", tables: NEVER_FIRES, ..STEADY },
    Rule {
        name: "allowed-skip",
        expect: "allow = [\"skipped\"]",
        workload: Workload::Retention,
        ..STEADY
    },
    Rule {
        name: "fault-never-fires",
        failure: Some("fault-not-fired"),
        tables: NEVER_FIRES,
        ..STEADY
    },
    Rule {
        name: "fault-matches-no-request",
        failure: Some("fault-not-fired"),
        tables: "[[faults]]\nat = \"0.5s\"\nresponse = \"EndTxn=drop\"",
        ..STEADY
    },
    Rule {
        name: "fault-matches-no-process",
        failure: Some("fault-missed"),
        tables: "[[faults]]\nafter = \"1 records in orders\"\npause = \"follower(orders-0)\"\n\
                 resume-after = \"1s\"",
        ..STEADY
    },
    Rule {
        name: "fault-names-no-group",
        failure: Some("unknown-group"),
        // The parser rejects a group that no simulated consumer declares, so this group has a
        // consumer that never joins or commits.
        tables: "[[faults]]\nafter = \"4 records in orders\"\npause = \"coordinator(audit)\"\n\
                 resume-after = \"10ms\"\n[[consumers]]\nid = \"auditor\"\ngroup = \"audit\"\n\
                 assign = [\"orders-0\"]\nconfig = { \"enable.auto.commit\" = false }",
        ..STEADY
    },
    Rule {
        name: "wrong-count",
        failure: Some("wrong-count"),
        expect: "counts = { acked = \"= 5\" }",
        ..STEADY
    },
    Rule {
        name: "nothing-tested",
        failure: Some("nothing-tested"),
        workload: Workload::Idle,
        ..STEADY
    },
    Rule {
        name: "retention",
        failure: Some("skipped-records"),
        workload: Workload::Retention,
        ..STEADY
    },
    Rule {
        name: "offset-reset",
        failure: Some("skipped-records"),
        workload: Workload::OffsetReset,
        ..STEADY
    },
    Rule {
        name: "recreated-topic",
        failure: Some("skipped-records"),
        workload: Workload::RecreatedTopic,
        ..STEADY
    },
    Rule { name: "leaderless", failure: Some("no-leader"), tables: LEADERLESS, ..STEADY },
    // An external application takes the place of a declared service.
    Rule {
        name: "service-without-function",
        failure: Some("service-without-function"),
        tables: "[[services]]\nid = \"billing\"",
        clients: &[Clients::Simulated, Clients::Service],
        ..STEADY
    },
    Rule {
        name: "task-panics",
        failure: Some("service-panicked"),
        workload: Workload::Panic,
        clients: &[Clients::Service],
        ..STEADY
    },
];

/// Returns the rows that apply to a kind of client.
pub fn rules_for(clients: Clients) -> impl Iterator<Item = &'static Rule> {
    RULES.iter().filter(move |rule| rule.clients.contains(&clients))
}

impl Rule {
    /// Returns the `auto.offset.reset` of the group.
    pub fn offset_reset(&self) -> &'static str {
        if matches!(self.workload, Workload::OffsetReset | Workload::RecreatedTopic) {
            "latest"
        } else {
            "earliest"
        }
    }

    /// Returns the text of the scenario.
    pub fn scenario(&self, clients: Clients) -> String {
        let retention = if self.workload == Workload::Retention { 1_000 } else { -1 };
        let cluster = format!(
            r#"name = "{}"
profile = "fast"
duration = "14s"
[cluster]
brokers = 3
[cluster.config]
"log.retention.check.interval.ms" = 100
"log.initial.task.delay.ms" = 100
"group.initial.rebalance.delay.ms" = 0
"auto.create.topics.enable" = false
[expect]
{}
[[topics]]
name = "orders"
assignment = [[1]]
config = {{ "retention.ms" = {retention} }}
{}
"#,
            self.name, self.expect, self.tables
        );
        if clients == Clients::External {
            cluster
        } else {
            cluster + &self.simulated_clients(clients)
        }
    }

    /// Returns the tables that implement the workload with a simulated producer, and with a
    /// simulated consumer or a service.
    fn simulated_clients(&self, clients: Clients) -> String {
        let times: &[&str] = if self.workload == Workload::Idle {
            &["13.99999s"]
        } else {
            &["4s", "6s", "6.1s", "12s"]
        };
        let sends: Vec<String> = times
            .iter()
            .map(|at| format!("{{ at = \"{at}\", value = \"order at {at}\" }}"))
            .collect();
        let start = if self.workload == Workload::Idle { "13.99999s" } else { "0s" };
        let mut text = format!(
            "[[producers]]\nid = \"shop\"\ntopic = \"orders\"\nstart = \"{start}\"\nsend = [{}]\n",
            sends.join(", ")
        );
        text += &match clients {
            Clients::Service => "[[services]]\nid = \"packer\"\n".to_owned(),
            _ => format!(
                "[[consumers]]\nid = \"packer\"\ngroup = \"packers\"\ntopics = [\"orders\"]\n\
                 processing = {{ commit = \"after\" }}\n\
                 config = {{ \"auto.offset.reset\" = \"{}\" }}\n",
                self.offset_reset()
            ),
        };
        if matches!(
            self.workload,
            Workload::Retention | Workload::OffsetReset | Workload::RecreatedTopic
        ) {
            text += "[[faults]]\nat = \"4.5s\"\nshutdown = \"packer\"\nrestart-after = \"4.5s\"\n";
        }
        text + match self.workload {
            Workload::OffsetReset => "[[admin]]\nat = \"8.5s\"\ndo = \"delete-group packers\"\n",
            Workload::RecreatedTopic => {
                "[[admin]]\nat = \"5s\"\ndo = \"delete-topic orders\"\n[[admin]]\nat = \"5.2s\"\n\
                 do = \"create-topic orders\"\n"
            }
            _ => "",
        }
    }

    /// Panics unless the kinds of failures that a front end reported agree with this row.
    #[track_caller]
    pub fn assert_kinds(&self, front_end: &str, kinds: &[&str]) {
        let is_expected = self.failure.map_or(kinds.is_empty(), |failure| kinds.contains(&failure));
        assert!(
            is_expected,
            "{} through {front_end}: expected {:?}, but the failures are {kinds:?}",
            self.name, self.failure
        );
    }
}
