//! A shell session, which executes one line at a time and returns each line's output.
//!
//! Invariant: only `quit` ends the session.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tribunal_core::live::{Live, RecordingExtent};
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::Effect;

use super::cluster::{PromptCluster, push_unique};
use super::commands::{self, Completer, LineAction, ParsedLine, find_tool};
use super::error::CommandError;
use super::faults::SERVER_TIME_MAX;
use super::record_lines::{InputLine, ProducerInput};
use super::{delays, members, produce, tokenizer};

/// A session that runs commands against a simulated cluster of three brokers and one controller.
pub struct PromptSession {
    cluster: PromptCluster,
    /// The producer that sends subsequent input lines as records, if any.
    input: Option<ProducerInput>,
    /// The text of the preceding lines that ended with a backslash.
    continued: String,
}

/// The result of executing a line.
pub struct LineReply {
    /// The output, which has no trailing newline and may be empty.
    pub text: String,
    /// Whether the line was rejected or any part of its command failed.
    pub is_error: bool,
    pub next: NextAction,
}

/// The action that the caller must take after the shell has executed a line.
pub enum NextAction {
    Continue,
    /// Open the terminal UI with this scenario, which reproduces the commands that the session has
    /// run so far.
    Watch(Box<Scenario>),
    Quit,
}

impl LineReply {
    fn new(text: &str) -> Self {
        Self { text: text.trim_end().to_owned(), is_error: false, next: NextAction::Continue }
    }
}

impl PromptSession {
    /// Starts a cluster. The same seed and the same lines always produce the same replies.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { cluster: PromptCluster::new(seed), input: None, continued: String::new() }
    }

    /// Creates a session for a cluster that is already running.
    #[must_use]
    pub fn from_live(live: Live) -> Self {
        Self { cluster: PromptCluster::from_live(live), input: None, continued: String::new() }
    }

    /// Prevents `save` from overwriting the inputs and outputs of the command that runs this
    /// session.
    #[doc(hidden)]
    pub fn protect(&mut self, paths: tribunal_console::files::CommandPaths) {
        self.cluster.paths = paths;
    }

    /// Serves external clients until the I/O layer asks the simulation to return (see
    /// [`Live::serve`]).
    pub fn serve(&mut self) {
        self.cluster.live.serve();
    }

    /// Returns the cluster, for operations that have no shell command.
    pub fn live_mut(&mut self) -> &mut Live {
        &mut self.cluster.live
    }

    /// Returns whether the next line is a producer's input or continues a line that ended with a
    /// backslash.
    #[must_use]
    pub fn is_within_command(&self) -> bool {
        self.input.is_some() || !self.continued.is_empty()
    }

    /// Returns whether the simulation has ended and cannot continue.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.cluster.live.is_over()
    }

    /// Writes the trace of a session that has external clients (see [`Live::save_trace`]).
    pub fn save_trace(&mut self, file: &std::path::Path) -> Option<Result<bool, String>> {
        self.cluster.live.save_trace(file)
    }

    /// Returns the session as a scenario, unless nothing has happened since its start or `save`.
    #[doc(hidden)]
    #[must_use]
    pub fn unsaved_text(&self) -> Option<String> {
        (self.cluster.live.now() > self.cluster.saved_at).then(|| self.cluster.live.save())
    }

    /// Finishes writing the session file (see [`Live::finish_recording`]).
    pub fn finish_recording(&mut self) -> Option<Result<RecordingExtent, String>> {
        self.cluster.live.finish_recording()
    }

    /// Returns the reason why the simulation cannot continue.
    #[must_use]
    pub fn stop_reason(&self) -> String {
        let failure = self.cluster.failure();
        if failure.is_empty() {
            "the session has reached the maximum duration or the maximum number of events for a run"
                .to_owned()
        } else {
            failure.trim().to_owned()
        }
    }

    /// Injects a fault immediately. `keys` contains the lines of a scenario's `[[faults]]` table,
    /// without `at`. Unless the fault has `after`, returns after it has fired or, for a `shutdown`,
    /// after the processes have stopped.
    pub fn inject(&mut self, keys: &str) -> LineReply {
        match self.cluster.live.fault(keys, false) {
            Ok(injected) if injected.was_missed => LineReply {
                is_error: true,
                ..LineReply::new(&format!("the fault's target matches no process: {keys}"))
            },
            Ok(injected) => {
                // A shutdown takes time, and a script must not continue with the next server until
                // the shutdown is complete.
                let faults = self.cluster.live.fault_specs();
                if faults
                    .get(injected.number)
                    .is_some_and(|fault| fault.action.effect == Effect::ShutDown)
                {
                    self.cluster.live.wait_for_end(&injected.matched.concat(), SERVER_TIME_MAX);
                }
                LineReply::new("")
            }
            Err(error) => LineReply { is_error: true, ..LineReply::new(&error.to_string()) },
        }
    }

    /// Executes one line, which must not include its line terminator.
    pub fn execute(&mut self, line: &str) -> LineReply {
        let started = self.cluster.live.now();
        let reply = self.execute_line(line);
        let new_events = self.cluster.live.take_notifications();
        let PromptCluster { live, isr, .. } = &mut self.cluster;
        let delay = delays::reason(live, isr, (line, started), &new_events);
        // Do not add explanations to the output of Kafka's tools, which must match the real tools.
        let delay = if is_wait(line) || find_tool(line).is_some() { String::new() } else { delay };
        // Do not run the background consumers while a producer is reading input, because that would
        // add a delay to every line.
        let background_output = if self.input.is_none() {
            members::run_background(&mut self.cluster, new_events)
        } else {
            String::new()
        };
        let halts = self.cluster.take_halts();
        let parts = [halts.as_str(), &reply.text, &delay, &background_output].map(str::trim_end);
        let parts: Vec<&str> = parts.into_iter().filter(|part| !part.is_empty()).collect();
        LineReply { text: parts.join("\n"), ..reply }
    }

    fn execute_line(&mut self, line: &str) -> LineReply {
        if self.input.is_some() {
            return self.take_input(line);
        }
        if let Some(beginning) = line.trim_end().strip_suffix('\\') {
            self.continued += beginning;
            self.continued.push(' ');
            return LineReply::new("");
        }
        let line = std::mem::take(&mut self.continued) + line;
        let (read, delimiter) = read_with_here_document(&line);
        match read {
            Ok(None) => LineReply::new(""),
            Ok(Some(ParsedLine { action, notes })) => {
                let notes: String = notes.iter().map(|note| format!("note: {note}\n")).collect();
                self.run(action, &notes, delimiter)
            }
            Err(error) => {
                // Skip the input of a rejected producer, so that its records are not executed as
                // commands.
                if delimiter.is_some() || expects_records(&line) {
                    self.input = Some(ProducerInput::new(None, delimiter));
                }
                self.fail(&error)
            }
        }
    }

    /// Rejects a line that is too long or is not valid text. If the line was input for a producer,
    /// it is counted as unsent.
    pub fn reject_line(&mut self, reason: &str) -> LineReply {
        if let Some(input) = &mut self.input {
            input.skip_line();
        }
        self.continued.clear();
        self.fail(&CommandError::invalid(reason))
    }

    /// Ends a producer's input or discards a continued line. Returns `None` if there is no producer
    /// input or continued line.
    pub fn end_input(&mut self) -> Option<String> {
        let is_continued = !std::mem::take(&mut self.continued).is_empty();
        let summary = self.input.take().map(|input| input.summary());
        summary.or_else(|| is_continued.then(String::new))
    }

    /// Stops discarding the input lines of a rejected producer command. Call this method after
    /// reading all the lines that were pasted with the command.
    pub fn end_skipped_input(&mut self) -> Option<String> {
        self.input.take_if(|input| input.skips_to_end()).map(|input| input.summary())
    }

    /// Returns the terminal prompt. The prompt shows the simulated time, or `>` if the next line
    /// continues a command.
    #[must_use]
    pub fn prompt(&self) -> String {
        if self.is_within_command() {
            ">".to_owned()
        } else {
            format!("{}> ", self.cluster.live.now())
        }
    }

    /// Returns a tab completer for the next line.
    #[must_use]
    pub fn completer(&self) -> Completer {
        Completer { names: self.cluster.names(), clusters: Vec::new() }
    }

    /// Returns the flag that interrupts the current command when it is set, for example by Ctrl-C.
    #[must_use]
    pub fn interrupt_flag(&self) -> Arc<AtomicBool> {
        self.cluster.interrupt_flag()
    }

    /// Clears any interrupt that arrived after the last command finished. Call this method before
    /// reading the next line. Any interrupt after this call applies to the next command, even if
    /// that command has not started yet.
    pub fn clear_interrupt(&self) {
        self.cluster.take_interrupt();
    }

    fn run(&mut self, action: LineAction, notes: &str, delimiter: Option<String>) -> LineReply {
        let result = match action {
            LineAction::Quit => return LineReply { next: NextAction::Quit, ..LineReply::new("") },
            LineAction::Watch => self
                .cluster
                .scenario()
                .map(|scenario| (NextAction::Watch(Box::new(scenario)), String::new())),
            LineAction::SendLines(producer) => {
                let exists = produce::topic_exists(&mut self.cluster.live, &producer.topic);
                if let Ok(true) = exists {
                    push_unique(&mut self.cluster.topics, &producer.topic);
                }
                let exists = self.unless_interrupted(exists);
                // If the producer fails to start, skip its input lines.
                self.input =
                    Some(ProducerInput::new(exists.is_ok().then_some(producer), delimiter));
                exists.map(|_| (NextAction::Continue, String::new()))
            }
            LineAction::Run(run) => {
                let result = run(&mut self.cluster);
                // A command that reads no input ignores its here-document.
                self.input = delimiter.map(|delimiter| ProducerInput::new(None, Some(delimiter)));
                self.unless_interrupted(result).map(|text| (NextAction::Continue, text))
            }
        };
        match result {
            Ok((next, text)) => LineReply { next, ..LineReply::new(&format!("{notes}{text}")) },
            Err(error) => self.fail(&error.with_output(notes)),
        }
    }

    /// Handles one line of a producer's input.
    fn take_input(&mut self, line: &str) -> LineReply {
        let Some(input) = &mut self.input else { return LineReply::new("") };
        match input.read(line) {
            InputLine::Skipped => LineReply::new(""),
            InputLine::End => LineReply::new(&self.end_input().unwrap_or_default()),
            InputLine::Command => {
                let summary = self.end_input().unwrap_or_default();
                let reply = self.execute_line(line);
                LineReply { text: format!("{summary}\n{}", reply.text).trim().to_owned(), ..reply }
            }
            InputLine::Invalid(error) => self.fail(&error),
            InputLine::Record(record) => {
                let sent = produce::send(&mut self.cluster, &record, input.config());
                let sent = self.unless_interrupted(sent);
                if let Some(input) = &mut self.input {
                    input.count_record(sent.is_ok());
                }
                match sent {
                    Ok(sent) => LineReply::new(&sent.note.unwrap_or_default()),
                    Err(error) => self.fail(&error),
                }
            }
        }
    }

    /// If the command was interrupted, stops any producer and replaces the command's result with an
    /// interruption error. The command's own error would only be a side effect of the interrupt.
    fn unless_interrupted<T>(
        &mut self,
        result: Result<T, CommandError>,
    ) -> Result<T, CommandError> {
        if !self.cluster.take_interrupt() {
            return result;
        }
        if let Some(input) = &mut self.input {
            input.stop_producer();
        }
        let now = self.cluster.live.now();
        Err(CommandError::partial(format!(
            "interrupted at {now}; requests that were already sent can still take effect"
        )))
    }

    fn fail(&self, error: &CommandError) -> LineReply {
        LineReply {
            is_error: true,
            ..LineReply::new(&format!("{error}{}", self.cluster.failure()))
        }
    }
}

/// Returns whether a line only advances time, in which case its duration needs no explanation.
fn is_wait(line: &str) -> bool {
    ["wait", "step"].contains(&line.split_whitespace().next().unwrap_or_default())
}

/// Parses a line that may end with a here-document operator, and also returns the here-document's
/// delimiter.
fn read_with_here_document(
    line: &str,
) -> (Result<Option<ParsedLine>, CommandError>, Option<String>) {
    let (before, delimiter) = tokenizer::here_document(line);
    let read = commands::parse(before);
    // For a command that reads no input, `<<` is ordinary text.
    let has_input =
        matches!(&read, Ok(Some(ParsedLine { action: LineAction::SendLines(_), .. })) | Err(_))
            || find_tool(line).is_some();
    if delimiter.is_some() && !has_input {
        (commands::parse(line), None)
    } else {
        (read, delimiter)
    }
}

/// Returns whether the lines after a rejected command are probably records. Records are expected if
/// the command starts a producer that has no inline record and does not read from a file or a pipe.
fn expects_records(line: &str) -> bool {
    let Ok(words) = tokenizer::split(line) else { return false };
    if words.iter().any(|word| word == "|" || word.starts_with('<')) {
        return false;
    }
    if let Some((tool, _)) = find_tool(line) {
        return tool.name == "kafka-console-producer.sh";
    }
    if words.iter().any(|word| word == "--tombstone") {
        return false;
    }
    // Match `produce TOPIC` with any options. The topic is the only positional argument, unless it
    // is given as an option.
    let is_option = |word: &String| word.starts_with("--");
    let takes_next = |word: &String| is_option(word) && !word.contains('=');
    let values = words
        .iter()
        .zip(words.iter().skip(1))
        .filter(|(before, word)| !is_option(word) && !takes_next(before));
    let names_topic = words.iter().any(|word| word == "--topic" || word.starts_with("--topic="));
    words.first().is_some_and(|word| word == "produce")
        && values.count() == usize::from(!names_topic)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn produce_command_reads_input_only_if_it_has_no_record_argument() {
        for line in
            ["produce t", "produce --topic t", "produce t --foo", "produce --topic=t --foo=1"]
        {
            assert!(expects_records(line), "{line}");
        }
        for line in
            ["produce t hello", "produce --topic t hello", "produce t --foo=1 hello", "consume t"]
        {
            assert!(!expects_records(line), "{line}");
        }
    }

    #[test]
    fn session_continues_after_error() {
        let mut session = PromptSession::new(1);
        assert_eq!(session.execute("topics create t").text, "Created topic t.");
        assert_eq!(session.execute("produce t \\").text, "");
        assert_eq!(session.prompt(), ">");
        assert_eq!(session.execute("--key k v").text, "t-0 at offset 0");
        assert!(session.execute("topix").is_error);
        assert!(session.execute("consume t --from-beginning").text.starts_with("t-0 @0  k: v\n"));
        assert!(matches!(session.execute("watch").next, NextAction::Watch(_)));
        assert!(matches!(session.execute("quit").next, NextAction::Quit));
    }

    #[test]
    fn empty_line_ends_producer_input() {
        let mut session = PromptSession::new(1);
        for line in ["produce t", "status", "quit"] {
            assert!(matches!(session.execute(line).next, NextAction::Continue));
        }
        assert_eq!(session.execute("").text, "2 records sent to t");
        assert_eq!(session.end_input(), None);
    }
}
