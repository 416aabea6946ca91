//! Spells a remedy as a Kafka user would apply it.

use std::fmt;

use super::{Change, Kind, Remedy, Target, catalog, number};
use crate::config::{Owner, Release, Variants};
use crate::event::counted;
use crate::librdkafka::Property;
use crate::sorted::StableSort;
use crate::trace::narration::{capitalized, join_names};
use crate::trial::verdict::describe_failure;

/// The number of clients or topics that an instruction names.
const NAMES_MAX: usize = 4;

impl Kind {
    fn is_operation(self) -> bool {
        matches!(self, Self::Operation(_))
    }
}

impl Change {
    /// Returns a setting as the brokers and the Java client spell it.
    #[must_use]
    pub fn in_java(&self) -> String {
        let class = |name| {
            let name = match name {
                "range" => "Range",
                "roundrobin" => "RoundRobin",
                "sticky" => "Sticky",
                _ => "CooperativeSticky",
            };
            format!("org.apache.kafka.clients.consumer.{name}Assignor")
        };
        match self.entry.key {
            key @ "partition.assignment.strategy" => {
                format!("{key}={}", Vec::from_iter(self.value.split(',').map(class)).join(","))
            }
            key => format!("{key}={}", self.value),
        }
    }

    /// Returns a client's setting as librdkafka spells it, or `None` if librdkafka lacks it.
    #[must_use]
    pub fn in_librdkafka(&self) -> Option<String> {
        let within = |low, high| Some(number(&self.value)?.clamp(low, high).to_string());
        let key = Property::name_for(self.entry.key)?;
        let value = match key {
            // A send never blocks in librdkafka.
            _ if self.entry.key == "max.block.ms" => return None,
            // All assignors of a librdkafka consumer must have the same rebalance protocol.
            _ if self.entry == catalog::COMMON_ASSIGNOR => return None,
            "socket.connection.setup.timeout.ms" => within(1_000, 30_000)?,
            "queue.buffering.max.kbytes" => number(&self.value)?.div_ceil(1_024).to_string(),
            "transaction.timeout.ms" => within(1_000, u64::MAX)?,
            "socket.timeout.ms" => within(10, 300_000)?,
            // The session timeout must not exceed max.poll.interval.ms, and these are the defaults.
            "session.timeout.ms" => within(1, 300_000)?,
            "max.poll.interval.ms" => within(45_000, 86_400_000)?,
            _ => self.value.clone(),
        };
        Some(format!("{key}={value}"))
    }

    /// Returns what to do, without naming the target of a setting or of a change to the code.
    fn action(&self, names_librdkafka: bool) -> String {
        let is_unknown_library = matches!(self.target, Target::External(_))
            || (names_librdkafka && matches!(self.owner(), Owner::Producer | Owner::Consumer));
        match self.entry.kind {
            Kind::Setting if self.entry == catalog::STATIC_MEMBER => {
                "a unique, stable group.instance.id".to_owned()
            }
            Kind::Setting if is_unknown_library => match (self.in_java(), self.in_librdkafka()) {
                (java, None) => format!("{java} (Java only)"),
                (java, Some(other)) if other != java => format!("{java} (in librdkafka, {other})"),
                (java, Some(_)) => java,
            },
            Kind::Setting => self.in_java(),
            Kind::Application(text) | Kind::Operation(text) => text.replace("{value}", &self.value),
            Kind::Upgrade => upgrade(self.entry.key, &self.value),
        }
    }
}

/// Returns the release that introduced a variant's value, if an earlier release behaved otherwise.
pub(super) fn first_release(variant: &str, value: &str) -> Option<String> {
    let has_value = |release: &&Release| release.variants().word(variant) == Some(value);
    // `Release` starts at 2.8, so the earlier releases are listed here.
    let release = match (variant, value) {
        ("kafka", _) => value,
        ("retention-by-record-time" | "cleaner-partial-map", _) => "0.10.1",
        ("truncation", "kip-101") => "0.11",
        ("truncation", _) => "2.0",
        ("epoch-fencing" | "isr-join-rule" | "offset-expiry", _) => "2.1",
        ("position-validation", _) => "2.3",
        ("txn-offset-fencing", _) => "2.5",
        _ => {
            let first = Release::ALL.iter().find(has_value);
            return first.filter(|_| first != Release::ALL.first()).map(ToString::to_string);
        }
    };
    Some(release.to_owned())
}

/// Returns the instruction that gives a real cluster the behavior of a variant's value.
fn upgrade(variant: &str, value: &str) -> String {
    let release = match (variant, first_release(variant, value)) {
        ("kafka", _) => return format!("upgrade to Kafka {value}"),
        ("formats-disks", _) => {
            return "format a new disk with kafka-storage.sh before the server starts".to_owned();
        }
        (_, Some(release)) => release,
        _ if Variants::default().word(variant) == Some(value) => {
            return format!("use Kafka's own behavior instead of Tribunal's variant {variant}");
        }
        _ => return format!("select Tribunal's variant {variant}={value}"),
    };
    let (subject, feature) = match (variant, value) {
        ("position-validation" | "batch-split" | "sticky-partitioner", _) => ("the clients ", ""),
        ("topic-ids" | "txn-offset-fencing", _) => ("the brokers and clients ", ""),
        ("transactions", "version-2") => ("the brokers and clients ", "transaction.version=2"),
        ("elr", _) => ("", "eligible.leader.replicas.version=1"),
        ("voter-uuid", _) => ("", "kraft.version=1"),
        _ => ("", ""),
    };
    let with = if feature.is_empty() { "" } else { ", with the feature " };
    format!("upgrade {subject}to Kafka {release} or later{with}{feature}")
}

/// The targets of one kind that need the same actions.
struct Clause<'a> {
    first: &'a Change,
    names: Vec<String>,
    actions: Vec<String>,
    notes: Vec<&'static str>,
}

impl Clause<'_> {
    fn text(mut self) -> String {
        let plural = if self.names.len() > 1 { "s" } else { "" };
        if self.names.len() > NAMES_MAX {
            let omitted = self.names.split_off(NAMES_MAX - 1).len();
            self.names.push(counted(omitted, "other"));
        }
        let (names, actions) = (join_names(&self.names), join_names(&self.actions));
        let for_controllers = ["broker.session.", "controller.", "unclean.", "min.insync."];
        let target = match self.first.target {
            Target::Cluster if for_controllers.iter().any(|key| actions.contains(key)) => {
                "the brokers and controllers".to_owned()
            }
            Target::Cluster => "the brokers".to_owned(),
            Target::Output(_) => format!("the producer{plural} of {names}"),
            Target::External(_) => names,
            _ if names == self.first.owner().as_str() => format!("the {names}"),
            _ => format!("the {}{plural} {names}", self.first.owner().as_str()),
        };
        let text = match self.first.entry.kind {
            Kind::Setting => format!("on {target}, set {actions}"),
            Kind::Application(_) => format!("in {target}, {actions}"),
            Kind::Operation(_) | Kind::Upgrade => actions.replace("{target}", &target),
        };
        [&[text.as_str()], self.notes.as_slice()].concat().join(", and ")
    }
}

impl Remedy {
    /// Returns what to do, as a sentence such as `On the producer p1, set acks=all.`
    #[must_use]
    pub fn instruction(&self) -> String {
        capitalized(&self.clauses(false)) + "."
    }

    /// Returns the instruction in lowercase and without a period. The simulated clients are Java
    /// clients, unless `names_librdkafka` says that they stand for clients of any library.
    #[doc(hidden)]
    #[must_use]
    pub fn clauses(&self, names_librdkafka: bool) -> String {
        Vec::from_iter(self.ordered_clauses(names_librdkafka).into_iter().map(Clause::text))
            .join("; ")
    }

    /// Returns one sentence, or numbered steps if the changes must be made in different places.
    pub(crate) fn steps(&self) -> Vec<String> {
        let clauses = self.ordered_clauses(false);
        let is_numbered = clauses.len() > 1;
        let affects_cluster = self.changes.iter().any(|change| change.entry.kind.is_operation());
        let mut steps = Vec::new();
        for (number, clause) in (1..).zip(clauses) {
            let sentence = capitalized(&clause.text()) + ".";
            steps.push(if is_numbered { format!("{number}. {sentence}") } else { sentence });
        }
        if is_numbered && affects_cluster && self.seeds > 0 {
            steps.push("The reruns began with these changes. To test the steps on a running cluster, use tribunal audit.".to_owned());
        }
        steps
    }

    /// Returns the clauses in an order that is safe for a running cluster.
    fn ordered_clauses(&self, names_librdkafka: bool) -> Vec<Clause<'_>> {
        use std::mem::discriminant;
        let (mut pending, mut clauses) = (Vec::from_iter(&self.changes), Vec::<Clause<'_>>::new());
        // A higher minimum stops all writes until the replicas exist.
        pending.stable_sort_by_key(|change| !change.entry.kind.is_operation());
        while let Some(&first) = pending.first() {
            let (mut actions, mut notes) = (Vec::new(), Vec::new());
            let kind = discriminant(&first.entry.kind);
            let is_similar = |it: &mut &Change| {
                it.target == first.target && discriminant(&it.entry.kind) == kind
            };
            for change in pending.extract_if(.., is_similar) {
                actions.push(change.action(names_librdkafka));
                notes.extend(change.entry.note);
            }
            let name = match &first.target {
                Target::Cluster => String::new(),
                Target::Topic(name)
                | Target::Producer(name)
                | Target::Consumer(name)
                | Target::Output(name)
                | Target::External(name) => name.clone(),
            };
            let kind = discriminant(&first.target);
            let mut similar = clauses.iter_mut().filter(|it| it.actions == actions);
            match similar.find(|it| discriminant(&it.first.target) == kind) {
                Some(clause) => clause.names.push(name),
                None => clauses.push(Clause { first, names: vec![name], actions, notes }),
            }
        }
        clauses
    }

    /// Returns a sentence about the harm for which the remedy swaps the incident.
    pub(crate) fn trade_off_sentence(&self) -> Option<String> {
        self.trade_off.as_ref().map(|harm| format!("This is a trade-off: {harm}."))
    }

    /// Returns what the reruns have shown.
    pub(crate) fn result(&self) -> String {
        self.result_sentences().join(" ")
    }

    /// Like [`Remedy::result`], but more than two sentences get a line each.
    pub(crate) fn result_lines(&self) -> Vec<String> {
        let sentences = self.result_sentences();
        if sentences.len() > 2 { sentences } else { vec![sentences.join(" ")] }
    }

    fn result_sentences(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        match &self.measurement {
            Some(measurement) if measurement.is_violation => {
                sentences.push("The problem then no longer occurs.".to_owned());
            }
            Some(measurement) => sentences.push(format!("{measurement}.")),
            None if self.seeds > 0 && self.only_shortens => {
                sentences.push("This helped in reruns.".to_owned());
            }
            None if self.seeds > 0 => sentences.push("This worked in reruns.".to_owned()),
            None => sentences.push("This change has not been tested.".to_owned()),
        }
        sentences.extend(self.effects.iter().map(|effect| format!("{effect}.")));
        match (self.passes_search, self.seeds) {
            (Some(true), _) => sentences.push("The search then passes.".to_owned()),
            (Some(false), _) => sentences.push("The search still fails.".to_owned()),
            (None, 1) => sentences.push("No other seed has confirmed this.".to_owned()),
            (None, _) => {}
        }
        if let Some(check) = self.still_fails.first() {
            sentences.push(format!("The run still fails, because {}.", describe_failure(check)));
        }
        sentences
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sentences = [Some(self.instruction()), self.trade_off_sentence(), Some(self.result())];
        f.write_str(&Vec::from_iter(sentences.into_iter().flatten()).join(" "))
    }
}
