//! Determines which programs a container runs, and with which arguments. Nothing is executed.
//!
//! A value that is only known at run time contains [`UNKNOWN`]. If a condition is unknown, both
//! branches are followed, their calls are marked as conditional, and the variables that they assign
//! become unknown.

mod commands;
mod expansion;
mod syntax;
mod trace;

use std::path::PathBuf;
use std::rc::Rc;

use self::syntax::{Command, List};
use self::trace::UnreadScript;
pub(super) use self::trace::{Call, Trace, Word};
use super::service::Service;
use super::{DEPTH_MAX, admin};
use crate::import::inventory::{Inventory, Location};
use tribunal_core::sorted::SortedMap;

/// Stands for unknown text. No argument of a real program can contain this character.
pub(super) const UNKNOWN: &str = "\0";
/// The number of bytes that all scripts together can process. Each step also counts as
/// `STEP_BYTES`.
pub(super) const WORK_MAX: usize = 32 << 20;
const STEP_BYTES: usize = 32;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Success,
    Failure,
    /// The status of an ordinary program. The command after `&&` is assumed to run, and the command
    /// after `||` may run.
    LikelySuccess,
    Unknown,
}

impl Status {
    fn from_bool(is_success: bool) -> Self {
        if is_success { Self::Success } else { Self::Failure }
    }

    fn negated(self) -> Self {
        match self {
            Self::Success => Self::Failure,
            Self::Failure => Self::Success,
            _ => Self::Unknown,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Jump {
    Break,
    Continue,
    Return,
    Exit,
}

#[derive(Clone)]
struct Variable {
    /// The items of an array, or the only value. An unset variable has no items.
    items: Vec<String>,
    is_exported: bool,
    /// The last assignment, or `None` if the value comes from the container's environment.
    assigned_at: Option<Location>,
}

/// The state that a subshell inherits.
#[derive(Clone, Default)]
struct State {
    variables: SortedMap<String, Variable>,
    functions: SortedMap<String, Rc<Command>>,
    arguments: Vec<String>,
    directory: PathBuf,
    exports_all: bool,
}

struct Shell<'s> {
    service: &'s Service,
    inventory: &'s mut Inventory,
    budget: &'s mut usize,
    state: State,
    /// The outer values of the variables that `local` or a command's prefix has replaced.
    shadowed: Vec<(String, Option<Variable>)>,
    jump: Option<Jump>,
    depth: usize,
    is_conditional: bool,
    is_over_limit: bool,
    trace: Trace,
}

fn size(items: &[String]) -> usize {
    items.iter().map(|item| item.len() + 8).sum()
}

/// Follows the command, the hooks and the health check of a service.
pub(super) fn trace(service: &Service, budget: &mut usize, inventory: &mut Inventory) -> Trace {
    let attributes = &service.attributes;
    let mut state = State { directory: attributes.working_directory.clone(), ..State::default() };
    let values = attributes
        .environment
        .iter()
        .map(|(name, entry)| (name, entry.value.replace("${", UNKNOWN)));
    for (name, value) in
        values.chain(attributes.unset.keys().map(|name| (name, UNKNOWN.to_owned())))
    {
        state.variables.insert(
            name.clone(),
            Variable { items: vec![value], is_exported: true, assigned_at: None },
        );
    }
    let mut shell = Shell {
        service,
        inventory,
        budget,
        state,
        shadowed: Vec::new(),
        jump: None,
        depth: 0,
        is_conditional: false,
        is_over_limit: false,
        trace: Trace::default(),
    };
    let main = [attributes.entrypoint.as_slice(), &attributes.command].concat();
    let healthcheck = Some(&attributes.healthcheck).filter(|words| {
        words.iter().any(|word| super::contains_any(&word.text, "--create --alter"))
    });
    for words in [&main]
        .into_iter()
        .chain(&attributes.post_start)
        .chain(healthcheck)
        .filter(|words| !words.is_empty())
    {
        shell.subshell(|shell| shell.run_words(words));
    }
    if shell.is_over_limit {
        shell.report_unread(&service.name, &service.location, true);
    }
    shell.trace
}

impl Shell<'_> {
    /// Counts work, and returns whether the budget allows it.
    fn charge(&mut self, bytes: usize) -> bool {
        *self.budget = self.budget.saturating_sub(bytes + STEP_BYTES);
        self.is_over_limit |= *self.budget == 0;
        !self.is_over_limit
    }

    fn nested<T>(&mut self, run: impl FnOnce(&mut Self) -> T) -> Option<T> {
        self.is_over_limit |= self.depth >= 2 * DEPTH_MAX;
        self.charge(0).then_some(())?;
        self.depth += 1;
        let result = run(self);
        self.depth -= 1;
        Some(result)
    }

    fn report_unread(&mut self, name: &str, location: &Location, mentions_change: bool) -> Status {
        self.trace.unread.push(UnreadScript {
            name: name.to_owned(),
            location: location.clone(),
            mentions_change,
        });
        Status::LikelySuccess
    }

    fn set(&mut self, name: &str, items: Vec<String>, location: &Location) {
        self.charge(name.len());
        let is_exported = self.state.exports_all
            || self.state.variables.get(name).is_some_and(|variable| variable.is_exported);
        self.state.variables.insert(
            name.to_owned(),
            Variable { items, is_exported, assigned_at: Some(location.clone()) },
        );
    }

    fn snapshot(&mut self) -> Option<State> {
        self.charge(0).then_some(())?;
        let State { variables, functions, arguments, directory, .. } = &self.state;
        let names: usize = variables.keys().chain(functions.keys()).map(String::len).sum();
        let values: usize = variables.values().map(|variable| size(&variable.items)).sum();
        let bytes = names + values + size(arguments) + directory.as_os_str().len();
        self.charge(bytes).then(|| self.state.clone())
    }

    fn subshell(&mut self, run: impl FnOnce(&mut Self) -> Status) -> Status {
        let Some(outer) = self.snapshot() else { return Status::Unknown };
        let status = run(self);
        (self.state, self.jump) = (outer, None);
        status
    }

    /// Follows commands that may or may not run. A jump ends only these commands, because it
    /// usually handles an error.
    fn branch(&mut self, run: impl FnOnce(&mut Self) -> Status) -> Status {
        let Some(before) = self.snapshot() else { return Status::Unknown };
        let was_conditional = std::mem::replace(&mut self.is_conditional, true);
        run(self);
        (self.is_conditional, self.jump) = (was_conditional, None);
        for (name, variable) in &mut self.state.variables {
            if before.variables.get(name).is_none_or(|earlier| earlier.items != variable.items) {
                variable.items = vec![UNKNOWN.to_owned()];
            }
        }
        if before.arguments != self.state.arguments {
            self.state.arguments = vec![UNKNOWN.to_owned(); before.arguments.len().max(1)];
        }
        Status::LikelySuccess
    }

    fn run_script(&mut self, script: &Word) -> Status {
        match self.charge(script.text.len()).then(|| syntax::parse(script)).flatten() {
            Some(list) => self.run_list(&list),
            None => self.report_unread(
                &self.service.name,
                &script.location,
                admin::mentions_change(&script.text),
            ),
        }
    }

    fn run_list(&mut self, list: &List) -> Status {
        let mut status = Status::Success;
        for (operator, command) in list {
            if self.jump.is_some() || !self.charge(0) {
                break;
            }
            match (*operator, status) {
                ("&&", Status::Failure) | ("||", Status::Success) => {}
                ("&&", Status::Unknown) => _ = self.branch(|shell| shell.run(command)),
                ("||", Status::Unknown | Status::LikelySuccess) => {
                    status = self.branch(|shell| shell.run(command));
                }
                // `probe && exit` and `probe && continue` skip work that an earlier start of the
                // container has done.
                ("&&", Status::LikelySuccess) => {
                    let next = self.run(command);
                    status = if next == Status::Success { status } else { next };
                    self.jump = self.jump.filter(|jump| *jump == Jump::Break);
                }
                _ => status = self.run(command),
            }
        }
        status
    }

    fn run(&mut self, command: &Command) -> Status {
        self.nested(|shell| shell.run_command(command)).unwrap_or(Status::Unknown)
    }

    fn run_command(&mut self, command: &Command) -> Status {
        match command {
            Command::Simple { words, redirections } => self.run_simple(words, redirections),
            Command::Not(command) => self.run(command).negated(),
            Command::Group(list) => self.run_list(list),
            Command::Subshell(list) => self.subshell(|shell| shell.run_list(list)),
            Command::Pipeline(commands) => commands
                .iter()
                .fold(Status::Success, |_, command| self.subshell(|shell| shell.run(command))),
            Command::If { condition, then, otherwise } => match self.run_list(condition) {
                Status::Success => self.run_list(then),
                Status::Failure => self.run_list(otherwise),
                _ => {
                    self.branch(|shell| shell.run_list(then));
                    self.branch(|shell| shell.run_list(otherwise))
                }
            },
            Command::For { name, items, body } => self.run_for(name, items, body),
            Command::While { is_until, condition, body } => {
                // In the second pass, the variables that change between iterations are unknown.
                for _ in 0..2 {
                    if self.run_list(condition) == Status::from_bool(*is_until)
                        || self.jump.is_some()
                    {
                        break;
                    }
                    self.branch(|shell| shell.run_list(body));
                }
                Status::Success
            }
            Command::Case { subject, arms } => self.run_case(subject, arms),
            Command::Function { name, body } => {
                self.charge(name.len());
                self.state.functions.insert(name.clone(), Rc::clone(body));
                Status::Success
            }
        }
    }

    fn run_for(&mut self, name: &str, items: &[Word], body: &List) -> Status {
        if let Some(header) = name.strip_prefix("((") {
            let (counter, _) = crate::import::variables::split_name(header.trim_start());
            self.set(counter, vec![UNKNOWN.to_owned()], &self.service.location);
            return self.branch(|shell| shell.run_list(body));
        }
        for item in self.expand_all(items) {
            self.set(name, vec![item.text], &item.location);
            self.run_list(body);
            let jump = self.jump.take_if(|jump| matches!(jump, Jump::Break | Jump::Continue));
            if jump == Some(Jump::Break) || self.jump.is_some() || self.is_over_limit {
                break;
            }
        }
        Status::Success
    }

    fn run_case(&mut self, subject: &Word, arms: &[(Vec<Word>, List)]) -> Status {
        let value = self.expand(&subject.text, &subject.location);
        let mut is_known = !value.contains(UNKNOWN);
        for (patterns, body) in arms {
            let patterns = self.expand_all(patterns);
            if is_known
                && patterns.iter().any(|pattern| pattern.text == value || pattern.text == "*")
            {
                return self.run_list(body);
            }
            is_known &= !patterns.iter().any(|pattern| {
                pattern.text.contains(['*', '?', '[']) || pattern.text.contains(UNKNOWN)
            });
            if !is_known {
                self.branch(|shell| shell.run_list(body));
            }
        }
        Status::Success
    }
}
