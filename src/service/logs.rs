//! Captures a service's `tracing` and `log` output as events in the run. Output from `println!` is
//! not captured and goes to the terminal.

use std::fmt::{Debug, Write as _};

use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

/// The log target prefixes of the simulator's own crates. Lines with these targets are not
/// recorded.
const INTERNAL_TARGETS: [&str; 3] = ["madsim", "tokio", "tribunal::"];

struct LogCapture;

/// Calls `run` and records its log output as events.
pub(super) fn with_capture<T>(run: impl FnOnce() -> T) -> T {
    // The `log` crate has a single global logger. If the program has already installed its own
    // logger, that logger receives the output instead.
    if log::set_logger(&LogCapture).is_ok() {
        log::set_max_level(log::LevelFilter::Info);
    }
    tracing::subscriber::with_default(LogCapture, run)
}

/// Records the `tracing` output of the current thread as events, until the guard is dropped.
pub(super) fn capture_thread() -> tracing::subscriber::DefaultGuard {
    tracing::subscriber::set_default(LogCapture)
}

fn is_service_target(target: &str) -> bool {
    !INTERNAL_TARGETS.iter().any(|other| target.starts_with(other))
}

impl log::Log for LogCapture {
    fn enabled(&self, line: &log::Metadata<'_>) -> bool {
        line.level() <= log::Level::Info && is_service_target(line.target())
    }

    fn log(&self, line: &log::Record<'_>) {
        if log::Log::enabled(self, line.metadata()) {
            super::shared::log(match line.level() {
                log::Level::Info => line.args().to_string(),
                level => format!("{level}: {}", line.args()),
            });
        }
    }

    fn flush(&self) {}
}

impl Subscriber for LogCapture {
    fn enabled(&self, line: &Metadata<'_>) -> bool {
        *line.level() <= Level::INFO && is_service_target(line.target())
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::INFO)
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        // Spans are not recorded, so all spans can share one ID. An ID must not be zero.
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut text = MessageVisitor(String::new());
        if *event.metadata().level() != Level::INFO {
            // Writing to a `String` cannot fail.
            let _ = write!(text.0, "{}: ", event.metadata().level());
        }
        event.record(&mut text);
        super::shared::log(text.0);
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

struct MessageVisitor(String);

impl Visit for MessageVisitor {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let _ = match field.name() {
            "message" => write!(self.0, "{value:?}"),
            name => write!(self.0, " {name}={value:?}"),
        };
    }
}
