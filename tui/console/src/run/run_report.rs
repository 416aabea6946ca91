//! The text that `tribunal run` prints: what happened, the cause, the fix and the result.

use tribunal_core::check::{CheckResult, Status, check_info};
use tribunal_core::config::Profile;
use tribunal_core::event::counted;
use tribunal_core::ids::Step;
use tribunal_core::internal::{
    Guarantee, deciding_check, failure_to_shrink, fingerprint, run_digest,
};
use tribunal_core::scenario::internal::nearest_expectation;
use tribunal_core::scenario::{Omissions, Scenario, ScenarioKind};
use tribunal_core::trace::fold::{self, CollapsedEvents, Part};
use tribunal_core::trace::internal::{CommandLine, RunReference, Verb};
use tribunal_core::trace::narration::line::line;
use tribunal_core::trace::narration::timeline;
use tribunal_core::trace::{PROGRAM, Trace};
use tribunal_core::trial::Outcome;
use tribunal_core::trial::diagnosis::{Diagnosis, Experiments};
use tribunal_core::trial::explore::Plan;
use tribunal_core::trial::verdict::Standing;

use super::incident_report::{Budget, IncidentReport, find_entry};
use super::page::{Page, Rank};
use super::printer::{Color, Printer};
use super::region_latency::RegionLatencies;
use crate::problem::Problem;
use crate::verdict::{add_clients, add_conclusion, add_outcome, add_warnings};
use crate::{example, output, verdict};
use tribunal_core::internal::{Label, step_rows};

/// The events that the long report lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Events {
    /// About 200 key events, with summaries of the others.
    Summarized,
    Key,
    All,
}

pub struct Report<'a> {
    pub scenario: &'a Scenario,
    pub outcome: &'a Outcome,
    /// The command that repeats the run, without a fingerprint.
    pub command: CommandLine,
    /// The run, unless only another command, such as `audit`, can repeat it.
    pub run: Option<RunReference>,
    /// The entry that the user has asked to have explained, as in `--harm`.
    pub harm: Option<&'a str>,
    pub printer: &'a Printer,
}

impl Report<'_> {
    /// Prints the problems that the rest of the report or the exit status would not make obvious.
    pub fn print_problems(&self) -> Result<(), Problem> {
        verdict::leading_problems(&self.outcome.verdict)
            .try_for_each(|problem| self.printer.row(Color::Bad, "Problem: ", &problem))
    }

    /// Prints the default report: the harm to each client, and the explanation of the failure or else
    /// of the largest harm.
    pub fn print_short_within(
        &self,
        trace: &Trace,
        lists_checks: bool,
        budget: Budget,
    ) -> Result<(), Problem> {
        let (Self { scenario, outcome, .. }, mut page) = (self, Page::default());
        let impact = outcome.verdict.impact();
        let wanted = self.harm.map(|name| find_entry(impact, name)).transpose()?;
        let diagnosis = &Diagnosis::from_outcome(scenario, outcome);
        let untested =
            IncidentReport { scenario, diagnosis, budget: 0, command: Some(&self.command) };
        let shown = match &wanted {
            Some(entry) => diagnosis.for_entry(entry),
            None => untested.main_incident(),
        };
        let report =
            IncidentReport { budget: budget.events(scenario, diagnosis, shown), ..untested };
        let deciding =
            diagnosis.findings.first().filter(|finding| finding.standing < Standing::Expected);
        let heading = format!(
            "{}, seed {:#x}: {}",
            title(scenario),
            outcome.seed,
            cluster(scenario, outcome)
        );
        page.row(Rank::Required, Color::Plain, "", &heading);
        if deciding.is_none() && !scenario.story.is_empty() {
            page.row(Rank::Background, Color::Faint, "", &scenario.story.replace('\n', " "));
        }
        page.blank();
        add_clients(&mut page, impact, true);
        page.blank();
        if let Some(finding) = deciding.filter(|_| diagnosis.for_finding(0).is_none()) {
            page.row(Rank::Required, Color::Bad, "Problem: ", &finding.detail);
            page.blank();
        }
        let check = self.check_to_shrink();
        let jobs = Plan::from_seeds(0..0).jobs;
        let example = check
            .filter(|_| report.budget > 0)
            .and_then(|check| Some((example::find(scenario, outcome.seed, check, jobs)?, check)));
        match (shown, wanted) {
            (Some(incident), _) => {
                let mut experiments = Experiments::new(scenario, diagnosis, report.budget);
                if let Some((example, check)) = &example {
                    experiments.set_example(&example.scenario, check);
                }
                report.add_incident(&mut page, &report.tested(incident, &mut Some(experiments)));
            }
            (None, Some(entry)) => report.add_unexplained(&mut page, &entry),
            // Hundreds of random faults that harmed no client are no story.
            (None, None) if scenario.chaos.is_some() => {}
            (None, None) => page.report(&step_rows(
                Label::Steps,
                &timeline::for_run(&trace.events, &trace.names(), &self.violation_steps()),
            )),
        }
        if let Some(run) = deciding.and(self.run.as_ref()) {
            // A command names its check only if the report would otherwise begin with another one.
            let deciding = deciding_check(&outcome.verdict);
            let fingerprint = fingerprint(scenario, outcome.seed, run_digest(scenario, outcome));
            let followed = run.with_fingerprint(fingerprint.clone().with_check(deciding));
            let is_first = outcome.verdict.is_led_by_first_finding();
            let plain = if is_first { run.with_fingerprint(fingerprint) } else { followed };
            page.labeled_command("Watch", &plain.command(Verb::Watch).to_string());
            // If the example is not saved, the command finds it.
            let command = match example.map(|(found, check)| example::save(&found, check)) {
                Some(Ok(saved)) => Some(saved.command(Verb::Run)),
                _ => check.map(|_| plain.command(Verb::Shrink)),
            };
            command
                .iter()
                .for_each(|command| page.labeled_command("Example", &command.to_string()));
        }
        page.blank();
        report.add_rest(&mut page, shown);
        if lists_checks {
            page.print(self.printer, true)?;
            return self.print_table().and_then(|()| self.print_result(false));
        }
        self.add_notes(&mut page, true);
        add_outcome(&mut page, &outcome.verdict, true);
        add_conclusion(&mut page, &outcome.verdict);
        page.print(self.printer, true)
    }

    /// Returns the check whose small example the report offers, if the run is a failing seed.
    fn check_to_shrink(&self) -> Option<&'static str> {
        let Self { scenario, outcome, .. } = self;
        let is_seed = scenario.chaos.is_some() || self.run.as_ref()?.seed.is_some();
        let is_failure = self.run.is_some() && deciding_check(&outcome.verdict).is_some();
        failure_to_shrink(scenario, &outcome.verdict.findings()).filter(|_| is_seed && is_failure)
    }

    /// Prints the events with their steps and causes, the table of checks and the details of each
    /// violation.
    pub fn print_long_within(
        &self,
        trace: &Trace,
        events: Events,
        budget: Budget,
    ) -> Result<(), Problem> {
        self.print_heading()?;
        output::line("")?;
        self.print_events(trace, events)?;
        self.print_table()?;
        self.print_violations()?;
        let diagnosis = Diagnosis::from_outcome(self.scenario, self.outcome);
        let budget = budget.events(self.scenario, &diagnosis, diagnosis.incidents.first());
        IncidentReport {
            scenario: self.scenario,
            diagnosis: &diagnosis,
            budget,
            command: Some(&self.command),
        }
        .print_summary(false)?;
        self.print_clients(trace, !diagnosis.incidents.is_empty())?;
        output::line("")?;
        self.print_result(true)
    }

    /// Prints the warnings, the measurements and the result. The result is always the last line.
    pub fn print_result(&self, shows_hash: bool) -> Result<(), Problem> {
        let Self { outcome, printer, .. } = self;
        if shows_hash {
            let (events, hash, seed) =
                (counted(outcome.summary.events, "event"), outcome.hash, outcome.seed);
            printer.text(
                Color::Faint,
                &format!("{events}, hash {hash:016x}, seed {seed:#x}, version {PROGRAM}"),
            )?;
        }
        self.print_excuses()?;
        let mut page = Page::default();
        self.add_notes(&mut page, false);
        page.row(Rank::Required, Color::Plain, "", &self.check_counts());
        add_clients(&mut page, outcome.verdict.impact(), false);
        add_outcome(&mut page, &outcome.verdict, false);
        add_conclusion(&mut page, &outcome.verdict);
        page.print(printer, false)
    }

    fn add_notes(&self, page: &mut Page, is_short: bool) {
        add_warnings(page, &self.outcome.verdict, is_short);
        for (index, line) in measurements(self.scenario, self.outcome).lines().enumerate() {
            page.row(
                if index == 0 { Rank::Required } else { Rank::Useful },
                Color::Plain,
                "",
                line,
            );
        }
    }

    /// Prints the first violation that each reason excuses, with the steps that justify the excuse.
    fn print_excuses(&self) -> Result<(), Problem> {
        let harmful = self.outcome.verdict.harmful_bugs();
        for (reason, violations) in self.outcome.verdict.excused() {
            let Some(first) = violations.first() else { continue };
            let steps: Vec<String> = first
                .excuse
                .iter()
                .flat_map(|excuse| &excuse.evidence)
                .map(ToString::to_string)
                .collect();
            // The warning that follows describes a harmful bug.
            let reason = if reason.known_bug().is_some_and(|bug| harmful.contains(&bug)) {
                reason.name().to_owned()
            } else {
                reason.to_string()
            };
            self.printer.row(Color::Warning, "Excused: ", &output::escape_line(&first.detail))?;
            self.printer.row(
                Color::Plain,
                "Because: ",
                &format!("{reason} (see {})", steps.join(", ")),
            )?;
        }
        Ok(())
    }

    fn violated(&self) -> impl Iterator<Item = &CheckResult> {
        self.outcome.checks.iter().filter(|check| check.status == Status::Violated)
    }

    fn violation_steps(&self) -> Vec<Step> {
        self.violated().filter_map(|check| check.step).collect()
    }

    /// Prints the scenario's name, description and setup.
    fn print_heading(&self) -> Result<(), Problem> {
        let scenario = self.scenario;
        let colon = if scenario.story.is_empty() { "" } else { ":" };
        let heading = format!("{}{colon} {}", title(scenario), scenario.story).replace('\n', " ");
        self.printer.text(Color::Plain, &heading)?;
        self.printer.text(Color::Faint, &describe_setup(scenario, self.outcome))
    }

    /// Prints the client summary. An empty summary would contradict an incident.
    fn print_clients(&self, trace: &Trace, has_incident: bool) -> Result<(), Problem> {
        if let Some(summary) = &self.outcome.account
            && !(has_incident && summary.lines().is_empty())
        {
            self.printer.text(Color::Plain, &format!("\n{summary}"))?;
        }
        if let Some(latencies) = RegionLatencies::from_trace(&self.scenario.geography, Some(trace))
        {
            self.printer.text(
                Color::Plain,
                &format!("\n{}\n{}", latencies.regions_text(), latencies.latencies_text()),
            )?;
        }
        Ok(())
    }

    /// Returns a line such as `Checks: 24 passed, 27 not applicable, 1 violated: any-ack-durable`.
    fn check_counts(&self) -> String {
        let names_with_status = |statuses: &[Status]| -> Vec<&str> {
            self.outcome
                .checks
                .iter()
                .filter(|check| statuses.contains(&check.status) && !check.is_excused())
                .map(|check| check.name)
                .collect()
        };
        let (passed, skipped) = (
            names_with_status(&[Status::Ok]).len(),
            names_with_status(&[Status::NotExercised, Status::NotPromised]).len(),
        );
        let mut text = format!("Checks: {passed} passed, {skipped} not applicable");
        if let at_risk @ 1.. = names_with_status(&[Status::AtRisk]).len() {
            text += &format!(", {at_risk} at risk");
        }
        if let excused @ 1.. = self.outcome.checks.iter().filter(|check| check.is_excused()).count()
        {
            text += &format!(", {excused} excused");
        }
        let violated = names_with_status(&[Status::Violated]);
        if !violated.is_empty() {
            text += &format!(", {} violated: {}", violated.len(), violated.join(", "));
        }
        text
    }

    fn print_events(&self, trace: &Trace, events: Events) -> Result<(), Problem> {
        let names = trace.names();
        let print = |event| output::line(&line(event, &names, &trace.events));
        if events != Events::Summarized {
            return trace
                .events
                .iter()
                .filter(|event| events == Events::All || event.is_key_event())
                .try_for_each(print);
        }
        let mut hint = " (--all shows them)";
        for part in fold::fold(&trace.events, &names, &self.violation_steps(), fold::LINES) {
            match part {
                Part::Shown(step) => trace.event(step).map_or(Ok(()), print)?,
                Part::Folded(CollapsedEvents { first, last, text, .. }) => {
                    let time =
                        trace.event(first).map(|event| event.at.to_string()).unwrap_or_default();
                    output::line(&format!(
                        "{time:>8}  {:<4} … {text}, {first} to {last}{hint}",
                        ""
                    ))?;
                    hint = "";
                }
            }
        }
        Ok(())
    }

    /// Prints the status, the name and the guarantee of each check.
    fn print_table(&self) -> Result<(), Problem> {
        output::line("\nChecks")?;
        for check in &self.outcome.checks {
            let symbol = match check.status {
                _ if check.is_excused() => "!",
                Status::Ok => "✓",
                Status::AtRisk => "~",
                Status::Violated => "✗",
                Status::NotExercised | Status::NotPromised => "·",
            };
            let required = Guarantee::from_name(check.name).map_or("", |it| it.info().sentence);
            let guarantee = check_info(check.name).map_or(required, |info| info.sentence);
            output::line(&format!(
                "  {symbol} {:<14} {:<24} {guarantee}",
                check.label(),
                check.name
            ))?;
        }
        let print_count_mismatch = |count_mismatch| {
            output::line(&format!(
                "  ✗ {:<14} {:<24} {count_mismatch}",
                Status::Violated.label(),
                "counts"
            ))
        };
        self.outcome.miscounts.iter().try_for_each(print_count_mismatch)
    }

    /// Explains each violated check. If a lost record violates two checks, explain the loss only
    /// once.
    fn print_violations(&self) -> Result<(), Problem> {
        let mut explained: Vec<&CheckResult> = Vec::new();
        for check in self.violated() {
            output::line("")?;
            let is_same = |earlier: &&&CheckResult| {
                earlier.place.is_some()
                    && (earlier.place, earlier.step) == (check.place, check.step)
            };
            match explained.iter().find(is_same) {
                Some(earlier) => output::line(&format!(
                    "{} was violated by the same record as {}",
                    check.name, earlier.name
                ))?,
                None => {
                    output::line(
                        &self.outcome.evidence(check, &self.command.to_string()).lines().join("\n"),
                    )?;
                }
            }
            explained.push(check);
        }
        Ok(())
    }
}

fn title(scenario: &Scenario) -> String {
    let alternative = scenario.rule().map(|rule| format!(" (alternative `{}`)", rule.name));
    format!("{}{}", scenario.name, alternative.unwrap_or_default())
}

fn cluster(scenario: &Scenario, outcome: &Outcome) -> String {
    let cluster = &scenario.cluster;
    let mut parts = vec![counted(cluster.initial_brokers(), "broker")];
    let spares = cluster.brokers - cluster.initial_brokers();
    parts.extend((spares > 0).then(|| counted(spares, "spare broker")));
    if cluster.is_combined {
        parts.push(format!("{} in combined mode", counted(cluster.voters, "controller")));
    } else if cluster.voters > 1 {
        parts.push(counted(cluster.voters, "controller"));
    }
    parts.extend((cluster.standbys > 0).then(|| counted(cluster.standbys, "standby controller")));
    parts.extend(cluster.release.map(|release| format!("Kafka {release} behavior")));
    // A run with random faults can end before its `duration`.
    let length = scenario.duration.min(tribunal_core::time::Duration::from_secs(
        outcome.summary.simulated.0.div_ceil(1_000_000),
    ));
    let profile = if scenario.profile == Profile::Fast { " with the fast profile" } else { "" };
    format!("{}, {length} simulated{profile}", parts.join(", "))
}

/// Describes the cluster and the seed, followed by the settings that were chosen randomly for this
/// seed.
fn describe_setup(scenario: &Scenario, outcome: &Outcome) -> String {
    let seed = outcome.seed;
    let mut lines = vec![format!("{}, seed {seed:#x}", cluster(scenario, outcome))];

    let settings: Vec<_> = scenario
        .sampled_settings(seed)
        .into_iter()
        .map(|(key, value)| format!("{key}={value}"))
        .collect();
    let Omissions { kinds, clients } = scenario.omissions(seed);
    let omitted: Vec<_> =
        kinds.into_iter().map(|kind| kind.word().to_owned()).chain(clients).collect();
    for (label, items) in [("Random settings", settings), ("Omitted with this seed", omitted)] {
        lines.extend((!items.is_empty()).then(|| format!("{label}: {}", items.join(", "))));
    }

    lines.join("\n")
}

/// Returns the results of a `measure` scenario: its counters, and how long the partitions of each
/// consumer group had no owner.
fn measurements(scenario: &Scenario, outcome: &Outcome) -> String {
    if scenario.kind != ScenarioKind::Measure {
        return String::new();
    }
    let counts: Vec<_> = nearest_expectation(scenario)
        .counts
        .iter()
        .map(|spec| format!("{} {}", spec.count, spec.actual(&outcome.counts)))
        .collect();
    let counts = (!counts.is_empty()).then(|| format!("Measured: {}", counts.join(", ")));
    let idle = outcome.idle_times.iter().map(|idle| {
        let (group, protocol, gaps) = (
            output::escape_line(&idle.group),
            idle.rebalancing.as_str(),
            counted(idle.gaps, "period"),
        );
        let (total, longest) = (idle.total.0 / 1_000, idle.longest.0 / 1_000);
        format!(
            "Partitions of group {group} ({protocol}) had no owner for a total of {total} ms over \
             {gaps}; the longest period lasted {longest} ms"
        )
    });
    counts.into_iter().chain(idle).collect::<Vec<_>>().join("\n")
}
