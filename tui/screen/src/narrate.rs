//! Prints a run as plain text for `watch --narrate`. The output is the run's guide with its
//! questions and answers, or the key events if the run has no guide. Narration needs no terminal,
//! color or cursor positioning.

use std::io::{self, BufRead, Write};

use tribunal_core::guide::{Guide, Question};
use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::trace::fold::{self, Part};
use tribunal_core::trace::internal::{CommandLine, RunReference};

use crate::screen::Recording;
use crate::screen::theme::plain_symbols;

/// The maximum number of event lines between two guide stops.
const LINES_BETWEEN: usize = 12;
/// The maximum length of an answer, in bytes. Any input beyond this length is ignored.
const ANSWER_BYTES: usize = 256;

/// The number of questions, correct answers and skipped questions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Score {
    pub questions: usize,
    pub right: usize,
    pub skipped: usize,
}

struct PlainNarrator<'a, O> {
    recording: &'a Recording,
    out: O,
    /// Whether to replace non-ASCII letters in the output, in addition to non-ASCII symbols.
    ascii: bool,
    /// The last step that was printed.
    narrated_to: Option<Step>,
}

/// Writes the narration to `out` and reads one answer per line from `answers`. Returns an error if
/// reading or writing fails.
pub fn narrate(
    recording: &Recording,
    mut answers: impl BufRead,
    out: impl Write,
    ascii: bool,
) -> io::Result<Score> {
    let mut narrator = PlainNarrator { recording, out, ascii, narrated_to: None };
    let guide = &recording.guide;
    let mut score = Score { questions: guide.questions().count(), ..Score::default() };
    narrator.begin(guide)?;
    let mut number = 0;
    for guide_step in &guide.moments {
        narrator.print_until(guide_step.step, LINES_BETWEEN)?;
        narrator.line("")?;
        narrator.line(&guide_step.text)?;
        let Some(question) = &guide_step.question else { continue };
        number += 1;
        narrator.ask(question, number, score.questions)?;
        match narrator.read_answer(question, number, score.questions, &mut answers)? {
            Some(true) => score.right += 1,
            Some(false) => {}
            None => score.skipped += 1,
        }
    }
    narrator.print_until(
        recording.last(),
        if guide.moments.is_empty() { fold::LINES } else { LINES_BETWEEN },
    )?;
    narrator.end(score)?;
    Ok(score)
}

impl<O: Write> PlainNarrator<'_, O> {
    /// Writes a line, replacing control characters so that a scenario's text cannot send them to a
    /// terminal.
    fn line(&mut self, text: &str) -> io::Result<()> {
        let safe: String = text
            .chars()
            .map(
                |letter| {
                    if tribunal_core::trace::keys::is_printable(letter) { letter } else { '?' }
                },
            )
            .collect();
        writeln!(self.out, "{}", plain_symbols(&safe, self.ascii).trim_end())
    }

    fn begin(&mut self, guide: &Guide) -> io::Result<()> {
        let name = self.recording.scenario_name().to_owned();
        self.line(&format!("{name}: {}", self.recording.about))?;
        if guide.questions().next().is_some() {
            self.line(
                "Answer each question with a letter or a value. Enter ? to repeat the question, \
                 or an empty line to skip it.",
            )?;
        }
        for note in &guide.notes {
            self.line(&format!("Guide, {note}."))?;
        }
        self.line("")
    }

    /// Prints the events between the last printed step and `until`.
    fn print_until(&mut self, until: Step, lines: usize) -> io::Result<()> {
        let recording = self.recording;
        let violations: Vec<Step> = recording
            .violated_checks()
            .map(|(step, _)| step)
            .filter(|step| *step <= until)
            .collect();
        let parts = fold::fold_between(
            recording.events(),
            &recording.names,
            &violations,
            lines,
            self.narrated_to,
            until,
        );
        for part in parts {
            match part {
                Part::Shown(step) => self.event(step)?,
                Part::Folded(folded) => {
                    let at = recording
                        .trace
                        .event(folded.first)
                        .map_or_else(String::new, |event| format!("{} ", event.at));
                    self.line(&format!("{at}{}", folded.text))?;
                }
            }
        }
        self.narrated_to = Some(until);
        Ok(())
    }

    fn event(&mut self, step: Step) -> io::Result<()> {
        let recording = self.recording;
        let Some(event) = recording.trace.event(step) else { return Ok(()) };
        let text = event.text(&recording.names, recording.events()).words;
        let process = match event.process {
            ProcessId::World => String::new(),
            process => format!(" {}:", recording.names.process(process)),
        };
        self.line(&format!("{}{process} {text} ({step})", event.at))?;
        for finding in recording.violations_at(step) {
            self.line(&format!("  The check {} is violated: {}", finding.name, finding.detail))?;
        }
        Ok(())
    }

    fn ask(&mut self, question: &Question, number: usize, questions: usize) -> io::Result<()> {
        self.line("")?;
        self.line(&format!("Question {number} of {questions}: {}", question.text))?;
        for (letter, choice) in question.lettered_choices() {
            self.line(&format!("  {letter}) {choice}"))?;
        }
        if question.takes_numbers {
            self.line("  or enter any other number")?;
        }
        // Flush, because the user may be waiting for the question at the other end of a pipe.
        self.out.flush()
    }

    /// Reads lines until it gets a valid answer. Returns whether the answer is correct, or `None`
    /// if the question is skipped.
    fn read_answer(
        &mut self,
        question: &Question,
        number: usize,
        questions: usize,
        answers: &mut impl BufRead,
    ) -> io::Result<Option<bool>> {
        loop {
            let line = read_line(answers)?;
            let line = line.trim();
            if line.is_empty() {
                self.line("Skipped.")?;
                self.line("")?;
                return Ok(None);
            }
            if line == "?" {
                self.ask(question, number, questions)?;
                continue;
            }
            let Some(reply) = question.grade(line) else {
                let last = question.lettered_choices().last().map_or('a', |(letter, _)| letter);
                self.line(&format!(
                    "Invalid answer. Enter a letter from a to {last} or one of the values, or \
                     enter ? to repeat the question."
                ))?;
                self.out.flush()?;
                continue;
            };
            let verdict = if reply.is_right { "Correct." } else { "Incorrect." };
            self.line(&format!("{verdict} {}", question.answer.statement))?;
            if !question.answer.reason.is_empty() {
                self.line(&question.answer.reason)?;
            }
            for step in &question.answer.because {
                self.event(*step)?;
            }
            if !question.settings_to_try.is_empty() {
                let changed = RunReference::default().with_settings(&question.settings_to_try);
                let settings = CommandLine::default().options(changed.options());
                self.line(&format!("For a different result, try {settings}"))?;
            }
            self.line("")?;
            return Ok(Some(reply.is_right));
        }
    }

    fn end(&mut self, score: Score) -> io::Result<()> {
        self.line("")?;
        let recording = self.recording;
        let violated: Vec<&str> =
            recording.violated_checks().map(|(_, finding)| finding.name.as_str()).collect();
        match violated.as_slice() {
            [] => self.line("End of the run. No check was violated.")?,
            names => {
                self.line(&format!("End of the run. Violated checks: {}.", names.join(", ")))?;
            }
        }
        if let Some(verdict) = tribunal_core::Verdict::from_stored(&recording.trace) {
            self.line(&verdict.conclusion())?;
        }
        if score.questions > 0 {
            let skipped = if score.skipped > 0 {
                format!(", {} skipped", score.skipped)
            } else {
                String::new()
            };
            self.line(&format!(
                "{} of {} answered correctly{skipped}.",
                score.right, score.questions
            ))?;
        }
        self.out.flush()
    }
}

/// Reads the next line, truncating it if it is too long. Returns an empty string at the end of the
/// input. Invalid UTF-8 is replaced with U+FFFD.
fn read_line(input: &mut impl BufRead) -> io::Result<String> {
    let mut line = Vec::new();
    loop {
        let part = match input.fill_buf() {
            Ok(part) => part,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(error),
        };
        let end = part.iter().position(|byte| *byte == b'\n');
        let length = end.unwrap_or(part.len());
        let available = ANSWER_BYTES.saturating_sub(line.len()).min(length);
        line.extend_from_slice(part.get(..available).unwrap_or_default());
        let is_done = end.is_some() || part.is_empty();
        input.consume(length + usize::from(end.is_some()));
        if is_done {
            return Ok(String::from_utf8_lossy(&line).into_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_core::scenario::Scenario;

    use super::*;

    fn narrated(text: &str, answers: &[u8]) -> (Score, String) {
        let scenario = Scenario::read(text, "told.toml").unwrap_or_else(|error| panic!("{error}"));
        let recording = crate::screen::tests::record(scenario);
        let mut out = Vec::new();
        let score =
            narrate(&recording, answers, &mut out, true).expect("writing to a Vec cannot fail");
        (score, String::from_utf8(out).expect("the narration is UTF-8"))
    }

    const TEXT: &str = "name = \"told\"\nstory = \"A \\u001b[31mred\\u001b[0m story.\"\n\
                        duration = \"2s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 1\n[[topics]]\n\
                        name = \"orders\"\n[[producers]]\nid = \"p1\"\ntopic = \"orders\"\n\
                        send = [{ at = \"1s\", value = \"1\" }]\n";
    const GUIDE: &str = "[[guide]]\nat = \"0.9s\"\ntext = \"Caf\u{e9} \u{2192} \\u001b[2J\"\n\
                         ask = \"log end of orders-0\"\n[[guide]]\nat = \"1.5s\"\n\
                         text = \"Later.\"\nask = \"leader of orders-0\"\n";

    #[test]
    fn invalid_answer_repeats_prompt_and_eof_skips_question() {
        let long = [b"\xff\0what?\n?\n".as_slice(), &vec![b'x'; 100_000], b"\n1\n"].concat();
        let (score, text) = narrated(&format!("{TEXT}{GUIDE}"), &long);
        assert_eq!(score, Score { questions: 2, right: 1, skipped: 1 });
        assert_eq!(text.matches("Invalid answer").count(), 2, "{text}");
        assert_eq!(text.matches("Question 1 of 2").count(), 2, "{text}");
        assert!(
            text.contains("Correct. At the end of the run, the log end offset of orders-0 is 1."),
            "{text}"
        );
        assert!(
            text.contains("b1: appends offset 0 to orders-0") && text.contains("Skipped."),
            "{text}"
        );
        assert!(text.ends_with("1 of 2 answered correctly, 1 skipped.\n"), "{text}");
        assert!(text.is_ascii() && !text.contains('\x1b'), "{text}");
    }

    #[test]
    fn narrates_key_events_without_guide() {
        let (score, text) = narrated(TEXT, b"");
        assert_eq!(score, Score::default());
        assert!(text.contains("p1: sends ") && text.contains("0.000s setup: "), "{text}");
        assert!(text.ends_with("End of the run. No check was violated.\n"), "{text}");
    }
}
