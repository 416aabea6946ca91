//! `tribunal run`: runs a scenario, and prints its events, the checks and the verdict.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use tribunal::check::{Account, CheckResult, Status};
use tribunal::event::Acks;
use tribunal::ids::Step;
use tribunal::scenario::{LeftOut, ProducerSpec, Scenario, ScenarioKind};
use tribunal::sim::host::HostKind;
use tribunal::time::Duration;
use tribunal::trace::fold::{self, Folded, Part};
use tribunal::trace::line::line;
use tribunal::trace::metrics;
use tribunal::trace::{PROGRAM, Trace};
use tribunal::trial::{Outcome, Trial};

use tribunal_tui::files;

use super::distances::DistanceCosts;
use super::problem::Problem;
use super::screenful::{Colour, Need, Screenful};
use super::source::ScenarioOptions;
use super::stopwatch::Stopwatch;
use super::{ExitVerdict, history, json, output};

/// Run a scenario: its events, the checks, the verdict.
#[derive(Args, Debug)]
pub(crate) struct Run {
    #[command(flatten)]
    options: ScenarioOptions,
    /// What executes the run; every host gives the same run.
    #[arg(long, value_enum, default_value_t = HostChoice::Plain)]
    host: HostChoice,
    /// Save the trace to this file.
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// Write Kafka's own metrics over the run to this file, as comma-separated values: a sample each 100 ms.
    #[arg(long, value_name = "FILE")]
    metrics: Option<PathBuf>,
    /// Write what the clients called and were answered to this file, as Jepsen's tests of Kafka do (EDN).
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    /// One JSON object instead of text.
    #[arg(long)]
    json: bool,
    /// Print only the verdict and the hash.
    #[arg(long)]
    quiet: bool,
    /// Print every event. Without it set-up and routine are folded, and about 200 lines are left.
    #[arg(long, conflicts_with_all = ["quiet", "json"])]
    all: bool,
    /// Print every step that `watch` stops at, and fold none.
    #[arg(long, conflicts_with_all = ["quiet", "json"])]
    steps: bool,
    /// Print the long form on a terminal, too, as into a file: more events, and the table of checks.
    #[arg(long, visible_alias = "long", conflicts_with_all = ["quiet", "json"])]
    checks: bool,
    /// Warnings count as failures.
    #[arg(long)]
    strict: bool,
    /// Also run the scenario under each of its `[[rules]]`.
    #[arg(long)]
    rules: bool,
}

/// A time-out is usually longer than this, so that what it causes shows.
const METRICS_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum HostChoice {
    /// A plain loop.
    Plain,
    /// The same loop in one madsim task.
    Inline,
    /// Each process is a madsim node.
    Nodes,
}

impl From<HostChoice> for HostKind {
    fn from(host: HostChoice) -> Self {
        match host {
            HostChoice::Plain => Self::Plain,
            HostChoice::Inline => Self::Inline,
            HostChoice::Nodes => Self::Nodes,
        }
    }
}

impl Run {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let scenario = self.options.read()?;
        let mut verdict = self.one(&scenario)?;
        if self.rules {
            for rule in &scenario.rules {
                let under_rule = scenario.with_settings(&rule.set)?;
                if self.one(&under_rule)? == ExitVerdict::NotMet {
                    verdict = ExitVerdict::NotMet;
                }
            }
        }
        Ok(verdict)
    }

    fn one(&self, scenario: &Scenario) -> Result<ExitVerdict, Problem> {
        let seed = self.options.seed.unwrap_or(scenario.seed);
        let keep_trace = self.trace.is_some() || self.metrics.is_some() || self.history.is_some() || !(self.quiet || self.json);
        // What distances cost is measured in the events.
        let keep_trace = keep_trace || (self.json && !scenario.geography.regions.is_empty());
        let host = available(self.host);
        let started = Stopwatch::start();
        let outcome = Trial::of(scenario).host(host).keep_trace(keep_trace).with_account().run(seed);
        let wall_us = started.elapsed().0;
        if let Some(missed) = outcome.summary.faults.iter().find(|fault| !fault.is_random && fault.effect.was_missed) {
            let help = "a role is resolved at the time of the fault, from the newest committed metadata";
            return Err(Problem::with_help(format!("the target of this fault matched no process: {}", missed.text), help));
        }
        if let (Some(path), Some(trace)) = (&self.trace, &outcome.trace) {
            trace.write(path).map_err(|error| Problem::new(error.to_string()))?;
        }
        if let (Some(path), Some(trace)) = (&self.metrics, &outcome.trace) {
            let samples = metrics::sample_with(&trace.events, METRICS_INTERVAL, &scenario.promises().read_committed);
            let written = files::replace(path, &metrics::to_csv(&samples, &trace.names()));
            written.map_err(|error| Problem::new(format!("{}: cannot be written: {error}", path.display())))?;
        }
        if self.json {
            let mut told = json::of_run(scenario, &outcome, wall_us);
            if let (Some(keys), Some(costs)) =
                (told.as_object_mut(), DistanceCosts::of(&scenario.geography, outcome.trace.as_ref()))
            {
                keys.insert("distances".to_owned(), costs.json());
            }
            output::line(&told.to_string())?;
        } else {
            self.print(scenario, &outcome)?;
        }
        // After the verdict, which a full disk does not take away.
        if let (Some(path), Some(trace)) = (&self.history, &outcome.trace) {
            history::write(path, &trace.events, &scenario.drawn(seed).promises())?;
        }
        let strict_failure = self.strict && !outcome.warnings.is_empty();
        Ok(if outcome.met == Some(false) || strict_failure { ExitVerdict::NotMet } else { ExitVerdict::Met })
    }

    fn print(&self, scenario: &Scenario, outcome: &Outcome) -> Result<(), Problem> {
        let under = scenario.rule().map(|rule| format!(" under the rule `{}`", rule.name)).unwrap_or_default();
        let is_long = self.quiet || self.all || self.steps || self.checks;
        if let (Some(screen), Some(trace)) = (Screenful::of_terminal().filter(|_| !is_long), &outcome.trace) {
            return self.fill(screen, scenario, outcome, trace, &under);
        }
        if !self.quiet {
            output::line(&format!("{}{under}: {}", scenario.name, scenario.story))?;
            output::line(&opening(scenario, outcome))?;
        }
        if let Some(trace) = outcome.trace.as_ref().filter(|_| !self.quiet) {
            self.narrate(trace, &outcome.checks)?;
            output::line("")?;
            output::line(&table(&outcome.checks))?;
            for miscount in &outcome.miscounts {
                output::line(&format!("  ✗ {:<13} {:<24} {miscount}", Status::Violated.word(), "counts"))?;
            }
            self.print_violations(scenario, outcome)?;
            if let Some(account) = &outcome.account {
                output::line(&format!("\n{account}"))?;
            }
            if let Some(costs) = DistanceCosts::of(&scenario.geography, Some(trace)) {
                output::line(&format!("\n{}\n{}", costs.regions_text(), costs.costs_text()))?;
            }
            output::line("")?;
        }
        for warning in &outcome.warnings {
            output::line(&format!("warning: {warning}"))?;
        }
        output::line(&closing(scenario, outcome))
    }
}

impl Run {
    /// Prints the run on one screen of a terminal. Its last lines say what matters most.
    fn fill(
        &self,
        mut screen: Screenful,
        scenario: &Scenario,
        outcome: &Outcome,
        trace: &Trace,
        under: &str,
    ) -> Result<(), Problem> {
        screen.add(Need::Always, Colour::Plain, &format!("{}{under}: {}", scenario.name, scenario.story));
        screen.add(Need::Detail, Colour::Faint, opening(scenario, outcome).lines().next().unwrap_or_default());
        screen.add(Need::Reason, Colour::Faint, &drawn(scenario, outcome.seed));
        screen.leave_room();
        screen.add(Need::Detail, Colour::Plain, " ");
        let again = self.options.command(outcome.seed, &scenario.settings);
        let mut violated = outcome.checks.iter().filter(|check| check.status == Status::Violated);
        let first = violated.next();
        if let Some(first) = first {
            for line in outcome.verdict_with_command(first, Some(&again)).to_string().lines() {
                screen.add(need_of(line), Colour::Plain, line);
            }
            let others: Vec<&str> = violated.map(|check| check.name).collect();
            if !others.is_empty() {
                screen.add(Need::Reason, Colour::Plain, &format!("  also      {}", others.join(", ")));
            }
        }
        for miscount in &outcome.miscounts {
            screen.add(Need::Always, Colour::Bad, miscount);
        }
        if let Some(account) = &outcome.account {
            screen.add_account(account, first.is_some_and(|first| first.place.is_some()));
        }
        if let Some(costs) = DistanceCosts::of(&scenario.geography, Some(trace)) {
            screen.add(Need::Detail, Colour::Faint, &costs.regions_text());
            screen.add(Need::Always, Colour::Plain, &costs.costs_text());
        }
        screen.add_checks(&outcome.checks);
        for warning in outcome.warnings.iter().take(3) {
            screen.add(Need::Reason, Colour::Warning, &format!("warning: {warning}"));
        }
        let text = closing(scenario, outcome);
        // The answer comes last, and before it what was measured.
        let (answer, rest) = text.split_once('\n').unwrap_or((&text, ""));
        let (measured, facts) = rest.rsplit_once('\n').unwrap_or(("", rest));
        let lost = outcome.account.as_ref().map_or(0, Account::lost_records);
        let colour = match outcome.met {
            Some(false) => Colour::Bad,
            _ if lost > 0 => Colour::Bad,
            _ if outcome.checks.iter().any(|check| check.status == Status::Violated) => Colour::Warning,
            _ => Colour::Good,
        };
        screen.add(Need::Detail, Colour::Faint, facts);
        screen.add(Need::Always, Colour::Plain, measured);
        screen.add(Need::Always, colour, answer);
        screen.print(trace, &outcome.checks)
    }

    /// Prints every event, or the steps that matter: the others are folded into lines that say how many they are.
    fn narrate(&self, trace: &Trace, checks: &[CheckResult]) -> Result<(), Problem> {
        let names = trace.names();
        if self.all || self.steps {
            for event in trace.events.iter().filter(|event| self.all || event.is_beat()) {
                output::line(line(event, &names, &trace.events).trim_end())?;
            }
            return Ok(());
        }
        let violated = checks.iter().filter(|check| check.status == Status::Violated);
        let violations: Vec<Step> = violated.filter_map(|check| check.step).collect();
        let mut hint = " (--all shows them)";
        for part in fold::fold(&trace.events, &names, &violations, fold::LINES) {
            match part {
                Part::Shown(step) => {
                    if let Some(event) = trace.event(step) {
                        output::line(line(event, &names, &trace.events).trim_end())?;
                    }
                }
                Part::Folded(Folded { first, last, text, .. }) => {
                    let time = trace.event(first).map(|event| event.at.to_string()).unwrap_or_default();
                    output::line(&format!("{time:>8}  {:<4} … {text}, {first} to {last}{hint}", ""))?;
                    hint = "";
                }
            }
        }
        Ok(())
    }

    /// Explains each violated check. A lost record that violates two checks is explained once.
    fn print_violations(&self, scenario: &Scenario, outcome: &Outcome) -> Result<(), Problem> {
        let again = self.options.command(outcome.seed, &scenario.settings);
        let mut explained: Vec<&CheckResult> = Vec::new();
        for violated in outcome.checks.iter().filter(|check| check.status == Status::Violated) {
            output::line("")?;
            let same = explained
                .iter()
                .find(|earlier| earlier.place.is_some() && (earlier.place, earlier.step) == (violated.place, violated.step));
            match same {
                Some(earlier) => output::line(&format!("{} is violated by the same record as {}", violated.name, earlier.name))?,
                None => output::line(&outcome.verdict_with_command(violated, Some(&again)).to_string())?,
            }
            explained.push(violated);
        }
        Ok(())
    }
}

/// What a small screen keeps of a verdict: what is lost, why, what prevents it, and how to try that.
fn need_of(line: &str) -> Need {
    let is_one_of = |names: &[&str]| names.iter().any(|name| line.trim_start().starts_with(name));
    if is_one_of(&["copies ", "a copy ", "last copy ", "now ", "again "]) {
        Need::Detail
    } else if is_one_of(&["acked "]) {
        Need::Reason
    } else {
        Need::Always
    }
}

/// A build without `--cfg madsim` has only the plain loop, which gives the same run.
fn available(host: HostChoice) -> HostKind {
    match HostKind::from(host).available() {
        Ok(host) => host,
        Err(why) => {
            eprintln!("{why}");
            HostKind::Plain
        }
    }
}

fn opening(scenario: &Scenario, outcome: &Outcome) -> String {
    let cluster = &scenario.cluster;
    let mut servers = output::count(cluster.brokers.into(), "broker");
    if cluster.is_combined {
        servers += &format!(", {} of them controllers as well", cluster.voters);
    } else {
        servers += &format!(" · {}", output::count(cluster.voters.into(), "controller"));
    }
    if cluster.standbys > 0 {
        servers += &format!(" and {} on standby", cluster.standbys);
    }
    let release = cluster.release.map(|release| format!(" · as Kafka {release}")).unwrap_or_default();
    format!(
        "seed {:#x} · {servers}{release} · profile {} · {} simulated\n{}",
        outcome.seed,
        scenario.profile.word(),
        scenario.duration,
        drawn(scenario, outcome.seed) + idempotence(scenario),
    )
}

/// The settings that this seed has drawn, and what it leaves out.
fn drawn(scenario: &Scenario, seed: u64) -> String {
    let drawn: Vec<_> = scenario.draws(seed).into_iter().map(|(key, value)| format!("{key}={value}")).collect();
    let LeftOut { kinds, clients } = scenario.left_out(seed);
    let without: Vec<_> = kinds.into_iter().map(|kind| kind.word().to_owned()).chain(clients).collect();
    let lines = [("drawn", drawn), ("without", without)].into_iter().filter(|(_, words)| !words.is_empty());
    lines.map(|(head, words)| format!("{head}: {}\n", words.join(", "))).collect()
}

/// Says that producers are not idempotent because the file is older than that default of the format.
fn idempotence(scenario: &Scenario) -> &'static str {
    let is_left_out =
        |producer: &ProducerSpec| !producer.setup.config.enable_idempotence && producer.setup.config.acks == Acks::All;
    if scenario.edition == 1 && scenario.producers.iter().any(is_left_out) {
        "producers are not idempotent here (Kafka's default), since the file has no `edition = 2`\n"
    } else {
        ""
    }
}

/// One line for each check: its status, name and claim.
fn table(checks: &[CheckResult]) -> String {
    let mut text = String::from("checks\n");
    for check in checks {
        let mark = match check.status {
            Status::Ok => "✓",
            Status::AtRisk => "~",
            Status::Violated => "✗",
            Status::NotExercised | Status::NotPromised => "·",
        };
        let sentence = tribunal::check::claim(check.name).map_or("", |claim| claim.sentence);
        text += &format!("  {mark} {:<13} {:<24} {sentence}\n", check.status.word(), check.name);
    }
    text
}

fn closing(scenario: &Scenario, outcome: &Outcome) -> String {
    let facts = format!(
        "{} events · {} turns · hash {:016x} · seed {:#x} · version {}",
        outcome.summary.events, outcome.summary.turns, outcome.hash, outcome.seed, PROGRAM
    );
    let (judged, measured) = (outcome.conclusion(scenario), measured(scenario, outcome));
    let open = outcome.counts.sends.saturating_sub(outcome.counts.acked + outcome.counts.unknown + outcome.counts.failed);
    let open = match open {
        0 => String::new(),
        1 => "\n1 send has no response at the end of the run".to_owned(),
        many => format!("\n{many} sends have no response at the end of the run"),
    };
    format!("{judged}{measured}{open}\n{facts}")
}

/// The results of a scenario that measures: the counts of its expectation, and how long partitions of each group had no owner.
fn measured(scenario: &Scenario, outcome: &Outcome) -> String {
    if scenario.kind != ScenarioKind::Measure {
        return String::new();
    }
    let expected = scenario.expectation().map(|expectation| expectation.counts.as_slice()).unwrap_or_default();
    let counts: Vec<_> = expected.iter().map(|spec| format!("{} {}", spec.count, spec.actual(&outcome.counts))).collect();
    let counts = if counts.is_empty() { String::new() } else { format!("\nmeasured: {}", counts.join(" · ")) };
    let idle = outcome.idle_times.iter().map(|idle| {
        let (group, way) = (&idle.group, idle.rebalancing.word());
        let (total, longest) = (idle.total.0 / 1_000, idle.longest.0 / 1_000);
        format!("\nidle partitions of {group} ({way}): {total} ms in {} gaps, the longest {longest} ms", idle.gaps)
    });
    format!("{counts}{}", idle.collect::<String>())
}
