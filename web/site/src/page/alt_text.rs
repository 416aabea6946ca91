//! Describes a frame in sentences. The web page passes the description to screen readers at each
//! step.

use tribunal_core::guide::Question;
use tribunal_core::ids::ProcessId;
use tribunal_screen::panes::guide::is_shown;
use tribunal_screen::screen::Model;
use tribunal_screen::screen::guide::QuestionResult;
use tribunal_screen::screen::model::ScreenOverlay;
use tribunal_screen::screen::what_if::MenuEntry;

#[must_use]
pub fn narration(model: &Model) -> String {
    let mut sentences: Vec<String> =
        model.notice.iter().map(|notice| format!("{notice}.")).collect();
    match &model.overlay {
        ScreenOverlay::WhatIf(menu) => {
            let target = menu.targets.get(menu.target).map_or("", |(name, _)| name.as_str());
            return match menu.entry() {
                Some(MenuEntry::Setting(change)) => {
                    format!("What if the run starts with {}?", change.text)
                }
                Some(MenuEntry::AnySetting) => "What if you change any other setting?".to_owned(),
                Some(MenuEntry::Fault(change)) => {
                    format!("What if, after {}, {target} {}?", model.now(), change.text)
                }
                None => String::new(),
            };
        }
        ScreenOverlay::Setting(prompt) => {
            let rejection =
                prompt.refused.as_ref().map_or_else(String::new, |why| format!(" {why}."));
            return format!("Enter a setting as KEY=VALUE: {}.{rejection}", prompt.text);
        }
        ScreenOverlay::None
        | ScreenOverlay::Help
        | ScreenOverlay::Shapes
        | ScreenOverlay::Kinds(_)
        | ScreenOverlay::GoTo(_)
        | ScreenOverlay::Search(_)
        | ScreenOverlay::Question
        | ScreenOverlay::Answer => {}
    }
    if model.shows_causes {
        sentences.push(tribunal_screen::panes::why::text(model));
        return sentences.join(" ");
    }
    if is_shown(model) {
        sentences.extend(guide(model));
        return sentences.join(" ");
    }
    if let Some(caption) = tribunal_screen::panes::flow::caption(model) {
        sentences.push(caption);
        return sentences.join(" ");
    }
    let recording = &model.recording;
    if let Some(event) = recording.trace.event(model.cursor()) {
        let process = match event.process {
            ProcessId::World => String::new(),
            process => format!(", {}", recording.names.process(process)),
        };
        sentences.push(format!("{}{process}: {}", event.at, model.story.what));
    }
    let violations = recording.violations_at(model.cursor());
    sentences.extend(
        violations
            .map(|finding| format!("The check {} is violated: {}", finding.name, finding.detail)),
    );
    sentences.extend(model.introduction());
    sentences.join(" ")
}

/// Returns the text and the question that the lesson's guide currently shows, or the answer to that
/// question.
fn guide(model: &Model) -> Vec<String> {
    let Some(guide_step) = model.guide_step() else { return Vec::new() };
    let result = model.guide.index.and_then(|index| model.guide.results.get(&index));
    match (&guide_step.question, result) {
        (Some(question), Some(QuestionResult::Answered(reply))) => {
            let verdict = if reply.is_right { "Correct." } else { "Incorrect." };
            vec![
                verdict.to_owned(),
                question.answer.statement.clone(),
                question.answer.reason.clone(),
            ]
        }
        (Some(question), None) => vec![guide_step.text.clone(), question_text(question)],
        (_, _) => vec![guide_step.text.clone()],
    }
}

fn question_text(question: &Question) -> String {
    let choices: Vec<String> =
        question.lettered_choices().map(|(letter, choice)| format!("{letter}: {choice}")).collect();
    format!("{} {}", question.text, choices.join("; "))
}
