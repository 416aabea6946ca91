//! Describes the fix of a problem: its steps, their rehearsal and the result of the reruns.

use tribunal_core::event::counted;
use tribunal_core::internal::Label;
use tribunal_core::sorted::SortedSet;
use tribunal_core::trace::internal::CommandLine;

use super::Report;
use super::layout::Block;
use super::problems::seconds;
use crate::audit::procedure::{Instruction, Procedure, VARIABLES};
use crate::audit::reruns::{Fix, settings_of};
use crate::audit::{Failure, Finding};
use tribunal_core::check::Harm;

impl Fix {
    pub(super) fn costs(&self) -> Vec<String> {
        let mut seen = SortedSet::new();
        let costs = self.changes.iter().map(|change| change.cost);
        costs.filter(|cost| seen.insert(*cost)).map(str::to_owned).collect()
    }

    /// Returns whether the changes remove the damage and have no drawback. Otherwise, they are an
    /// option.
    pub(super) fn is_fix(&self) -> bool {
        self.is_complete && !self.has_drawback()
    }
}

/// Describes the worst amount of damage without and with a fix.
fn comparison(damage: Harm, before: u64, after: u64) -> String {
    let subject = match damage {
        Harm::Stalled if after == 0 => return "the cluster recovers".to_owned(),
        Harm::Stalled => return "the cluster no longer recovers".to_owned(),
        Harm::Lost => "lost records",
        Harm::Skipped => "skipped records",
        Harm::FailedSends => "failed sends",
        Harm::Duplicated => "duplicates",
        Harm::Reprocessed => "reprocessed records",
        Harm::StalledWrites => "writes stop",
        _ => "reads stop",
    };
    let amount = |value: u64| if damage.is_time() { seconds(value) } else { value.to_string() };
    format!("{subject} {} → {}", amount(before), amount(after))
}

/// Returns what the reruns have shown for each finding of a problem, followed by the trade-offs.
fn results(findings: &[&Finding]) -> Vec<String> {
    let mut lines = Vec::new();
    let mut seen = SortedSet::from_iter(findings.iter().map(|own| (own.failure, own.damage)));
    let mut trade_offs = Vec::new();
    for finding in findings {
        let Some(fix) = &finding.fix else { continue };
        let failure = finding.failure.title();
        let result = comparison(finding.damage, finding.worst, fix.remaining);
        let extent = if fix.is_complete { "" } else { ", which is still too long" };
        let extent =
            if fix.is_complete || finding.damage.is_time() { extent } else { ", so some remain" };
        lines.push(format!("{failure}: {result} in {}{extent}.", counted(fix.runs, "run")));
        for other in &fix.trade_offs {
            if seen.insert((finding.failure, other.damage)) {
                let result = comparison(other.damage, other.before, other.after);
                trade_offs.push(format!("{failure}: {result}, which is a trade-off."));
            }
        }
    }
    [lines, trade_offs].concat()
}

/// Returns what the rehearsal has shown.
fn rehearsal(procedure: &Procedure) -> Vec<Block> {
    let (mut warnings, mut omissions) = (Vec::new(), Vec::new());
    if let Some(stop) = &procedure.stop {
        warnings.push("These steps failed their test on a running simulated cluster.".to_owned());
        warnings.push(format!("In step {}, {}.", stop.step + 1, stop.reason));
    }
    for (number, step) in (1..).zip(&procedure.instructions) {
        if let Some(risk) = step.risk {
            warnings.extend([format!("Step {number} can stop the clients."), risk.to_owned()]);
        }
        if let Some(obstacle) = step.obstacle {
            omissions.push(format!("Step {number} was not run, because {obstacle}."));
        }
    }
    let subject = match (procedure.instructions.len() - omissions.len(), omissions.is_empty()) {
        (0, _) => None,
        (1, true) => Some("The step ran"),
        (1, false) => Some("The other step ran"),
        (_, true) => Some("The steps ran in this order"),
        (_, false) => Some("The other steps ran in this order"),
    };
    let success = subject.filter(|_| !procedure.can_stop_clients());
    let success =
        success.map(|ran| format!("{ran} on a running simulated cluster, and no client stopped."));
    let label = if procedure.is_tested() { "Tested" } else { "Not run" };
    omissions.extend(success);
    let rows = [("Warning", warnings), (label, omissions)];
    let rows = rows.into_iter().filter(|(_, facts)| !facts.is_empty());
    rows.map(|(label, facts)| Block::Detail(label, facts)).collect()
}

/// Returns the steps of a procedure. A step that an earlier problem has too refers to that problem.
fn steps(procedure: &Procedure, earlier: &[Vec<&Finding>]) -> Vec<Instruction> {
    let reference = |step: &Instruction| {
        (1..).zip(earlier).find_map(|(problem, findings)| {
            let steps = &findings.first()?.fix.as_ref()?.procedure.instructions;
            let number = steps.iter().position(|other| other == step)? + 1;
            Some(format!("Follow step {number} of problem {problem}."))
        })
    };
    let shortened = |step: &Instruction| match reference(step) {
        Some(note) => {
            Instruction { title: step.title.clone(), notes: vec![note], ..Default::default() }
        }
        None => step.clone(),
    };
    procedure.instructions.iter().map(shortened).collect()
}

impl Report<'_> {
    /// Returns the command that verifies a fix.
    pub(super) fn fix_command(&self, finding: &Finding, fix: &Fix) -> String {
        let only = (finding.failure != Failure::None).then(|| finding.failure.name());
        let settings = [settings_of(&fix.changes), fix.same_failure.clone()].concat();
        let settings = Vec::from_iter(settings.iter().map(|(key, value)| format!("{key}={value}")));
        CommandLine::decode(&self.command)
            .optional("only", only)
            .with_settings(&settings)
            .to_string()
    }

    /// Describes the fix that the findings of a problem share. `earlier` has the preceding problems.
    pub(super) fn fix_blocks(
        &self,
        findings: &[&Finding],
        earlier: &[Vec<&Finding>],
    ) -> Vec<Block> {
        let Some(first) = findings.first().filter(|_| self.audit.has_searched_fixes) else {
            return Vec::new();
        };
        let Some(fix) = &first.fix else {
            let fact =
                "None of the changes that the audit tries prevents this without increasing a loss.";
            return vec![Block::Detail(Label::Remedy.name(), vec![fact.to_owned()])];
        };
        let mut fixes = findings.iter().filter_map(|finding| finding.fix.as_ref());
        let is_fix = fix.is_fix() && !fixes.any(Fix::has_drawback);
        let label = if is_fix { Label::Fix } else { Label::Option };
        let mut blocks = vec![Block::Procedure(label.name(), steps(&fix.procedure, earlier))];
        blocks.extend(rehearsal(&fix.procedure));
        blocks.extend([
            Block::Detail("Result", results(findings)),
            Block::Detail(Label::Cost.name(), fix.costs()),
            Block::Command("Verify", self.fix_command(first, fix)),
        ]);
        blocks
    }

    /// Explains the shell variables that the printed commands use.
    pub(super) fn variables(&self) -> Block {
        let fixes = self.audit.findings.iter().filter_map(|finding| finding.fix.as_ref());
        let steps = fixes.flat_map(|fix| &fix.procedure.instructions);
        let commands = Vec::from_iter(steps.flat_map(|step| &step.commands));
        let used =
            VARIABLES.iter().filter(|(name, _)| commands.iter().any(|text| text.contains(name)));
        Block::List(
            "In the commands",
            used.map(|(name, meaning)| format!("{name} {meaning}")).collect(),
        )
    }
}
