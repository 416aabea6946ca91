//! Draws the rows above the diagram, which list the brokers and controllers with their state and their clocks.

use tribunal::ids::ProcessId;
use tribunal::scenario::Layer;
use tribunal::time::Duration;
use tribunal::trace::view::{ProcessState, ProcessView};

use super::Painter;
use super::legend::Symbol;
use crate::flow::frame::{CardKind, Target, Tone};
use crate::flow::participants::columns;
use crate::flow::phrases::{first_that_fits, format_duration, format_time_of_day, skew, wall_clock, width};

/// The number of columns at the right end of the first row that show the time.
const TIME_WIDTH: i32 = 9;
/// The number of columns for a broker with a clock or a response time below it.
const DETAILED_WIDTH: i32 = 22;
/// The number of recent fetch requests whose median response time is shown.
const FETCH_SAMPLES: usize = 15;
/// The maximum number of regions that get their own rows.
const REGIONS_MAX: usize = 4;

/// A heading and the servers that are listed after it.
struct ServerGroup<'a> {
    name: String,
    servers: Vec<&'a ProcessView>,
    note: String,
}

/// Returns a word for a process that is not running normally.
pub(super) fn outage(process: &ProcessView) -> Option<&'static str> {
    match process.state {
        ProcessState::Down(_) | ProcessState::Halted | ProcessState::Stopped => Some("down"),
        ProcessState::Paused => Some("paused"),
        ProcessState::NotStarted | ProcessState::Up => None,
    }
}

impl<'a> Painter<'a> {
    /// Draws the servers, and returns the number of rows that they need at every step of the run.
    pub(super) fn servers(&mut self) -> i32 {
        let total = self.options.columns;
        let now = self.view.at().to_string();
        self.text((total - 1 - width(&now), 0), now, Tone::Dim);
        let sections = self.sections();
        let x = sections.iter().map(|section| width(&section.name).min(12)).max().unwrap_or(0) + 3;
        let mut y = 0;
        for section in sections {
            self.text((1, y), first_that_fits(&[&section.name], 12), Tone::Dim);
            y += self.section(&section, (x, y));
        }
        y.max(1)
    }

    fn sections(&self) -> Vec<ServerGroup<'a>> {
        let (flow, all) = (self.flow, self.view.processes());
        let servers = |is_match: &dyn Fn(ProcessId) -> bool| {
            all.iter().filter(|it| is_match(it.process) && !self.options.hidden.contains(&it.process)).collect::<Vec<_>>()
        };
        let is_broker = |process| matches!(process, ProcessId::Broker(_));
        let is_controller = |process| matches!(process, ProcessId::Controller(_));
        if (1..=REGIONS_MAX).contains(&flow.regions.len()) {
            let section = |region: &tribunal::scenario::Region| ServerGroup {
                name: region.name.clone(),
                servers: servers(&|process| (is_broker(process) || is_controller(process)) && region.machines.contains(&process)),
                note: region
                    .distances
                    .iter()
                    .max_by_key(|(_, round_trip)| **round_trip)
                    .map_or_else(String::new, |(to, round_trip)| format!("{} to {to}", format_duration(*round_trip))),
            };
            return flow.regions.iter().map(section).collect();
        }
        let mut sections = vec![ServerGroup { name: "Brokers".to_owned(), servers: servers(&is_broker), note: String::new() }];
        if flow.history.has_controller_faults {
            sections.push(ServerGroup { name: "Controllers".to_owned(), servers: servers(&is_controller), note: String::new() });
        }
        sections
    }

    /// Draws the servers of a section, and returns the number of rows used.
    fn section(&mut self, section: &ServerGroup<'_>, (x, y): (i32, i32)) -> i32 {
        let history = &self.flow.history;
        let is_narrow = self.options.columns < 64;
        let has_brokers = section.servers.iter().any(|it| matches!(it.process, ProcessId::Broker(_)));
        let shows_clocks = history.has_clock_skew && has_brokers;
        let is_detailed = shows_clocks || (self.focus.has(Layer::Backlog) && history.has_slow_disks && has_brokers);
        let has_controllers = section.servers.iter().any(|it| matches!(it.process, ProcessId::Controller(_)));
        let short = if has_controllers { if is_narrow { 11 } else { 15 } } else { 11 };
        // On a narrow screen, the details follow the name, and every server has its own row.
        let (pitch, height) = match (is_detailed, is_narrow) {
            (true, true) => (short + DETAILED_WIDTH - 2, 1),
            (true, false) => (DETAILED_WIDTH + 1, 2),
            (false, _) => (short, 1),
        };
        let time = if y == 0 && height == 1 { TIME_WIDTH } else { 0 };
        let per_row = usize::try_from((self.options.columns - x - time) / pitch).unwrap_or(0).max(1);
        let rows =
            section.servers.len().div_ceil(per_row).clamp(1, if is_narrow { 3 } else { 1 + usize::from(self.options.rows > 24) });
        let mut visible = section.servers.clone();
        let hidden = if visible.len() > rows * per_row {
            visible.sort_by_key(|server| outage(server).is_none() && !server.is_fenced());
            visible.split_off(rows * per_row - 1)
        } else {
            Vec::new()
        };
        let position = |index: usize| (x + pitch * columns(index % per_row), y + height * columns(index / per_row));
        for (index, server) in visible.iter().enumerate() {
            let at = position(index);
            self.server(server, at, (pitch - 1, height), is_narrow);
            if is_detailed {
                let (detail, tone) = if shows_clocks { self.clock(server.process) } else { self.fetch_time(server.process) };
                self.text(
                    if is_narrow { (at.0 + short - 1, at.1) } else { (at.0, at.1 + 1) },
                    first_that_fits(&[detail], DETAILED_WIDTH),
                    tone,
                );
            }
        }
        let at = position(visible.len());
        if !hidden.is_empty() {
            let (count, is_healthy) = (hidden.len(), hidden.iter().all(|server| outage(server).is_none()));
            let texts = [format!("{count} more{}", if is_healthy { ", all up" } else { "" }), format!("{count} more")];
            self.text(at, first_that_fits(&texts, self.options.columns - time - at.0 - 1), Tone::Dim);
        } else if visible.len() < rows * per_row && at.0 + width(&section.note) < self.options.columns - time {
            self.text(at, section.note.clone(), Tone::Dim);
        }
        columns(rows) * height
    }

    fn server(&mut self, server: &ProcessView, at: (i32, i32), size: (i32, i32), is_narrow: bool) {
        let is_controller = matches!(server.process, ProcessId::Controller(_));
        let (state, tone) = match outage(server) {
            Some(label) => (label, Tone::Bad),
            None if is_controller && server.quorum.active.is_some() => ("active", Tone::Leader),
            None if is_controller => ("standby", Tone::Dim),
            None if server.is_fenced() => ("fenced", Tone::Bad),
            None if server.state == ProcessState::NotStarted => ("off", Tone::Dim),
            None => ("up", Tone::Good),
        };
        // A region lists brokers and controllers together, so a controller needs its role spelled out.
        let state = match state {
            "standby" if !self.flow.regions.is_empty() && !is_narrow => "controller",
            "active" if !self.flow.regions.is_empty() && !is_narrow => "controller*",
            other => other,
        };
        match state {
            "controller*" => _ = self.symbols.insert(Symbol::ActiveController),
            "fenced" => _ = self.symbols.insert(Symbol::Fenced),
            _ => {}
        }
        self.card(at, size, if outage(server).is_some() { CardKind::Down } else { CardKind::Process });
        self.texts(at, (1, at.0 + size.0), [(self.name(server.process), Tone::Strong), (state.to_owned(), tone)]);
        self.process_target(server.process, at, size.0);
        if server.is_up() {
            self.frame.targets.push(Target::Server { process: server.process, at, width: size.0 });
        }
    }

    fn clock(&self, process: ProcessId) -> (String, Tone) {
        let time = format_time_of_day(wall_clock(self.view, process));
        match self.flow.history.clock_error(self.view, process) {
            0 => (format!("clock {time}"), Tone::Dim),
            error => (format!("{time} ({})", skew(error)), Tone::Bad),
        }
    }

    /// Describes the median time that a broker has recently taken to respond to its followers.
    fn fetch_time(&self, process: ProcessId) -> (String, Tone) {
        let all = self.flow.history.fetch_times.get(&process).map(|times| times.until(self.step)).unwrap_or_default();
        let mut recent: Vec<Duration> = all.iter().rev().take(FETCH_SAMPLES).map(|(_, time)| *time).collect();
        recent.sort_unstable();
        recent
            .get(recent.len() / 2)
            .map_or((String::new(), Tone::Dim), |median| (format!("follower fetch {}", format_duration(*median)), Tone::Plain))
    }
}
