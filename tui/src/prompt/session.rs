//! A session: takes one line after the other, and says what each did.
//!
//! Invariant: no line ends the session but `quit`.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tribunal::live::{Live, Recorded};
use tribunal::scenario::Scenario;

use super::cluster::{PromptCluster, remember};
use super::commands::{self, Completer, LineAction, ReadLine, find_tool};
use super::error::CommandError;
use super::faults::SERVER_TIME_MAX;
use super::record_lines::{InputLine, ProducerInput};
use super::{delays, members, produce, words};

/// A simulated cluster of three brokers and a controller, which runs commands.
pub struct PromptSession {
    cluster: PromptCluster,
    /// The lines that follow belong to a producer.
    input: Option<ProducerInput>,
    /// The lines before this one that ended with a backslash.
    continued: String,
}

/// What a line did.
pub struct LineReply {
    /// The output, without a line end. May be empty.
    pub text: String,
    /// Whether the line was rejected, or a part of its command failed.
    pub is_error: bool,
    pub next: AfterLine,
}

/// What the caller has to do after a line.
pub enum AfterLine {
    Continue,
    /// Show the run of this scenario, which is the session so far.
    Watch(Box<Scenario>),
    Quit,
}

impl LineReply {
    fn of(text: &str) -> Self {
        Self { text: text.trim_end().to_owned(), is_error: false, next: AfterLine::Continue }
    }
}

impl PromptSession {
    /// Starts a cluster. The same seed and the same lines give the same replies.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { cluster: PromptCluster::new(seed), input: None, continued: String::new() }
    }

    /// The prompt of a cluster that runs already.
    #[must_use]
    pub fn of(live: Live) -> Self {
        Self { cluster: PromptCluster::of(live), input: None, continued: String::new() }
    }

    /// Lets a cluster with clients outside run until its gate calls (see [`Live::serve`]).
    pub fn serve(&mut self) {
        self.cluster.live.serve();
    }

    /// The cluster, for what no line of the prompt does.
    pub fn live_mut(&mut self) -> &mut Live {
        &mut self.cluster.live
    }

    /// Whether the next line is the input of a producer, or continues one that ended with a backslash.
    #[must_use]
    pub fn is_within_command(&self) -> bool {
        self.input.is_some() || !self.continued.is_empty()
    }

    /// Whether the cluster cannot run on.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.cluster.live.is_over()
    }

    /// Writes the trace of a session with applications (see [`Live::save_trace`]).
    pub fn save_trace(&mut self, file: &std::path::Path) -> Option<Result<bool, String>> {
        self.cluster.live.save_trace(file)
    }

    /// Ends the session file (see [`Live::finish_recording`]).
    pub fn finish_recording(&mut self) -> Option<Result<Recorded, String>> {
        self.cluster.live.finish_recording()
    }

    /// Why the cluster cannot run on.
    #[must_use]
    pub fn ending(&self) -> String {
        let failure = self.cluster.failure();
        if failure.is_empty() {
            "the session has reached the longest time or the most events of a run".to_owned()
        } else {
            failure.trim().to_owned()
        }
    }

    /// Lets a fault strike now. `keys`: those of a `[[faults]]` table of a scenario, one on each line, without `at`. Returns when it has
    /// struck, and for a `shutdown` when the processes have ended.
    pub fn strike(&mut self, keys: &str) -> LineReply {
        match self.cluster.live.fault(keys, None) {
            Ok(struck) if struck.was_missed => {
                LineReply { is_error: true, ..LineReply::of(&format!("there is nothing for this fault to strike: {keys}")) }
            }
            Ok(struck) => {
                // A shutdown takes its time, and a script goes on with the next server when it is over.
                if keys.lines().any(|line| line.trim_start().starts_with("shutdown")) {
                    self.cluster.live.wait_for_end(&struck.matched.concat(), SERVER_TIME_MAX);
                }
                LineReply::of("")
            }
            Err(mistake) => LineReply { is_error: true, ..LineReply::of(&mistake.to_string()) },
        }
    }

    /// Runs one line, given without its line end.
    pub fn execute(&mut self, line: &str) -> LineReply {
        let begun = self.cluster.live.now();
        let reply = self.execute_line(line);
        let news = self.cluster.live.take_news();
        let PromptCluster { live, isr, .. } = &mut self.cluster;
        let delay = delays::reason(live, isr, begun, &news);
        // Kafka's tools print only what they print there.
        let delay = if is_wait(line) || find_tool(line).is_some() { String::new() } else { delay };
        // Within the input of a producer every line would take that moment.
        let followed = if self.input.is_none() { members::follow(&mut self.cluster, news) } else { String::new() };
        let halts = self.cluster.take_halts();
        let parts = [halts.as_str(), &reply.text, &delay, &followed].map(str::trim_end);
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
            return LineReply::of("");
        }
        let line = std::mem::take(&mut self.continued) + line;
        let (read, delimiter) = read_with_here_document(&line);
        match read {
            Ok(None) => LineReply::of(""),
            Ok(Some(ReadLine { action, notes })) => {
                let notes: String = notes.iter().map(|note| format!("note: {note}\n")).collect();
                self.run(action, &notes, delimiter)
            }
            Err(error) => {
                // Otherwise the records of a rejected producer would run as commands.
                if delimiter.is_some() || expects_records(&line) {
                    self.input = Some(ProducerInput::new(None, delimiter));
                }
                self.fail(&error)
            }
        }
    }

    /// Rejects a line that is not text, or too long. Within the input of a producer it counts as one that was not sent.
    pub fn reject_line(&mut self, why: &str) -> LineReply {
        if let Some(input) = &mut self.input {
            input.skip_line();
        }
        self.continued.clear();
        self.fail(&CommandError::invalid(why))
    }

    /// Ends the input of a producer, or a line that was to be continued. `None`: there is neither.
    pub fn end_input(&mut self) -> Option<String> {
        let is_continued = !std::mem::take(&mut self.continued).is_empty();
        let summary = self.input.take().map(|input| input.summary());
        summary.or_else(|| is_continued.then(String::new))
    }

    /// Ends the input of a rejected producer: what was pasted with it is over.
    pub fn end_skipped_input(&mut self) -> Option<String> {
        self.input.take_if(|input| input.skips_to_end()).map(|input| input.summary())
    }

    /// The text before a line on a terminal: the simulated time, or `>` if the line continues something.
    #[must_use]
    pub fn prompt(&self) -> String {
        if self.is_within_command() { ">".to_owned() } else { format!("{}> ", self.cluster.live.now()) }
    }

    /// Completes the next line.
    #[must_use]
    pub fn completer(&self) -> Completer {
        Completer { names: self.cluster.names(), clusters: Vec::new() }
    }

    /// Ends the current command when it is set, as by Ctrl-C.
    #[must_use]
    pub fn interrupt_flag(&self) -> Arc<AtomicBool> {
        self.cluster.interrupt_flag()
    }

    /// Forgets an interruption that came after the end of the last command. To be called before the next line is read: an
    /// interruption that comes after it belongs to its command, even if that has not begun.
    pub fn forget_interrupt(&self) {
        self.cluster.take_interrupt();
    }

    fn run(&mut self, action: LineAction, notes: &str, delimiter: Option<String>) -> LineReply {
        let done = match action {
            LineAction::Quit => return LineReply { next: AfterLine::Quit, ..LineReply::of("") },
            LineAction::Watch => self.cluster.scenario().map(|scenario| (AfterLine::Watch(Box::new(scenario)), String::new())),
            LineAction::SendLines(producer) => {
                let exists = produce::topic_exists(&mut self.cluster.live, &producer.topic);
                if let Ok(true) = exists {
                    remember(&mut self.cluster.topics, &producer.topic);
                }
                let exists = self.unless_interrupted(exists);
                // The lines after a producer that failed are skipped.
                self.input = Some(ProducerInput::new(exists.is_ok().then_some(producer), delimiter));
                exists.map(|_| (AfterLine::Continue, String::new()))
            }
            LineAction::Run(run) => {
                let done = run(&mut self.cluster);
                // A command without input ignores its here-document.
                self.input = delimiter.map(|delimiter| ProducerInput::new(None, Some(delimiter)));
                self.unless_interrupted(done).map(|text| (AfterLine::Continue, text))
            }
        };
        match done {
            Ok((next, text)) => LineReply { next, ..LineReply::of(&format!("{notes}{text}")) },
            Err(error) => self.fail(&error.after(notes)),
        }
    }

    /// Takes a line of the input of a producer.
    fn take_input(&mut self, line: &str) -> LineReply {
        let Some(input) = &mut self.input else { return LineReply::of("") };
        match input.read(line) {
            InputLine::Skipped => LineReply::of(""),
            InputLine::End => LineReply::of(&self.end_input().unwrap_or_default()),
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
                    Ok(sent) => LineReply::of(&sent.note.unwrap_or_default()),
                    Err(error) => self.fail(&error),
                }
            }
        }
    }

    /// Replaces the result of an interrupted command, whose error would only be a consequence. Ends a producer.
    fn unless_interrupted<T>(&mut self, done: Result<T, CommandError>) -> Result<T, CommandError> {
        if !self.cluster.take_interrupt() {
            return done;
        }
        if let Some(input) = &mut self.input {
            input.stop_producer();
        }
        let now = self.cluster.live.now();
        Err(CommandError::partial(format!("interrupted at {now}: requests that were sent still take effect")))
    }

    fn fail(&self, error: &CommandError) -> LineReply {
        LineReply { is_error: true, ..LineReply::of(&format!("{error}{}", self.cluster.failure())) }
    }
}

/// Whether a line only lets time pass, so that its duration needs no reason.
fn is_wait(line: &str) -> bool {
    ["wait", "step"].contains(&line.split_whitespace().next().unwrap_or_default())
}

/// Reads a line that may end with a here-document operator. Returns also its delimiter.
fn read_with_here_document(line: &str) -> (Result<Option<ReadLine>, CommandError>, Option<String>) {
    let (before, delimiter) = words::here_document(line);
    let read = commands::read(before);
    // In the value of any other command `<<` is text.
    let has_input =
        matches!(&read, Ok(Some(ReadLine { action: LineAction::SendLines(_), .. })) | Err(_)) || find_tool(line).is_some();
    if delimiter.is_some() && !has_input { (commands::read(line), None) } else { (read, delimiter) }
}

/// Whether records follow a line that was rejected: it calls a producer, without a record, and without a file or a pipe as its input.
fn expects_records(line: &str) -> bool {
    let Ok(words) = words::split(line) else { return false };
    if words.iter().any(|word| word == "|" || word.starts_with('<')) {
        return false;
    }
    if let Some((tool, _)) = find_tool(line) {
        return tool.name == "kafka-console-producer.sh";
    }
    if words.iter().any(|word| word == "--tombstone") {
        return false;
    }
    // `produce TOPIC` with any options: only one word is neither an option nor behind one, and none if an option names the topic.
    let is_option = |word: &String| word.starts_with("--");
    let takes_next = |word: &String| is_option(word) && !word.contains('=');
    let values = words.iter().zip(words.iter().skip(1)).filter(|(before, word)| !is_option(word) && !takes_next(before));
    let names_topic = words.iter().any(|word| word == "--topic" || word.starts_with("--topic="));
    words.first().is_some_and(|word| word == "produce") && values.count() == usize::from(!names_topic)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_producer_without_a_record_takes_the_next_lines() {
        for line in ["produce t", "produce --topic t", "produce t --foo", "produce --topic=t --foo=1"] {
            assert!(expects_records(line), "{line}");
        }
        for line in ["produce t hello", "produce --topic t hello", "produce t --foo=1 hello", "consume t"] {
            assert!(!expects_records(line), "{line}");
        }
    }

    #[test]
    fn a_line_gives_output_or_an_error_and_the_session_continues() {
        let mut session = PromptSession::new(1);
        assert_eq!(session.execute("topics create t").text, "Created topic t.");
        assert_eq!(session.execute("produce t \\").text, "");
        assert_eq!(session.prompt(), ">");
        assert_eq!(session.execute("--key k v").text, "t-0 at offset 0");
        assert!(session.execute("topix").is_error);
        assert!(session.execute("consume t --from-beginning").text.starts_with("t-0 @0  k: v\n"));
        assert!(matches!(session.execute("watch").next, AfterLine::Watch(_)));
        assert!(matches!(session.execute("quit").next, AfterLine::Quit));
    }

    #[test]
    fn the_input_of_a_producer_ends_with_an_empty_line() {
        let mut session = PromptSession::new(1);
        for line in ["produce t", "status", "quit"] {
            assert!(matches!(session.execute(line).next, AfterLine::Continue));
        }
        assert_eq!(session.execute("").text, "2 records sent to t");
        assert_eq!(session.end_input(), None);
    }
}
