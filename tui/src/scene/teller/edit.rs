//! Makes a story of the moments as they were read: short enough, and each with its sentence.

use std::collections::BTreeSet;

use crate::scene::cast::{Cast, capital, listed};
use crate::scene::moment::{Act, FLIGHT, Moment, MomentKind};

/// A longer picture is watched by nobody.
const SENTENCES_MAX: usize = 30;
/// In a longer one, so many sentences stay before the first record and after the last.
const AROUND: usize = 3;

/// The story, and how many sentences were left out of it.
pub(super) fn edited(mut moments: Vec<Moment>, cast: &Cast, is_all: bool) -> (Vec<Moment>, usize) {
    let left_out = shorten(&mut moments);
    word(&mut moments, cast);
    join_usual(&mut moments, cast, is_all);
    (moments, left_out)
}

/// What is left out still changes the picture, so that the next sentence meets the true state.
fn shorten(moments: &mut [Moment]) -> usize {
    let mut told: Vec<&mut Moment> =
        moments.iter_mut().filter(|moment| !moment.is_silent() && moment.kind != MomentKind::End).collect();
    let first = told.iter().position(|moment| !moment.records.is_empty()).unwrap_or(0).saturating_sub(AROUND);
    let last = told.iter().rposition(|moment| !moment.records.is_empty()).unwrap_or(0);
    let end = if told.len() - first > SENTENCES_MAX { (last + 1 + AROUND).min(first + SENTENCES_MAX) } else { told.len() };
    let mut count = 0;
    for (_, moment) in told.iter_mut().enumerate().filter(|(index, _)| !(first..end).contains(index)) {
        (moment.say, moment.phrase) = (String::new(), None);
        moment.acts.retain(|act| !matches!(act, Act::Fly { .. }));
        for act in &mut moment.acts {
            let (Act::See(_, after) | Act::Hide { after, .. } | Act::Fly { after, .. }) = act;
            *after = 0;
        }
        count += 1;
    }
    count
}

/// Records that the sentence before has named are `it` or `them`.
fn word(moments: &mut [Moment], cast: &Cast) {
    let mut before = BTreeSet::new();
    for moment in moments.iter_mut().filter(|moment| !moment.is_silent()) {
        if let Some(phrase) = moment.phrase.take() {
            let actors: Vec<String> = moment.actors.iter().map(|actor| cast.name(*actor)).collect();
            let what = match moment.records.len() {
                _ if moment.records != before => cast.words(moment.records.iter().copied()),
                1 => "it".to_owned(),
                _ => "them".to_owned(),
            };
            let [one, several] = phrase.verb;
            let verb = if actors.len() == 1 { one } else { several };
            moment.say = format!("{} {verb} {}", listed(&actors), phrase.rest.replacen("{}", &what, 1));
        }
        // Names such as `b1` keep their small letter.
        if moment.say.starts_with("the ") {
            moment.say = capital(&moment.say);
        }
        // An answer does not name its record.
        if moment.kind != MomentKind::Answer || moment.records != before {
            before = if moment.kind == MomentKind::Answer { BTreeSet::new() } else { moment.records.clone() };
        }
    }
}

/// A record that nobody follows and nothing disturbs is one moment: sent, answered, copied, read.
fn join_usual(moments: &mut Vec<Moment>, cast: &Cast, is_all: bool) {
    let Some(start) = moments.iter().position(|moment| moment.kind == MomentKind::Append) else { return };
    let records = moments.get(start).map(|first| first.records.clone()).unwrap_or_default();
    let is_usual = |moment: &&Moment| {
        let is_routine = matches!(moment.kind, MomentKind::Append | MomentKind::Answer | MomentKind::Copy | MomentKind::Read);
        // What a reader does with a transaction is the story.
        is_routine && moment.records == records && !records.contains(&cast.followed) && !moment.say.contains("is open")
    };
    let count = moments.iter().skip(start).take_while(is_usual).count();
    if count < 2 {
        return;
    }
    let parts: Vec<Moment> = moments.drain(start + 1..start + count).collect();
    let Some(first) = moments.get_mut(start) else { return };
    let copied = parts.iter().find(|part| part.kind == MomentKind::Copy).map(|part| format!(" {}", part.say));
    first.say = format!("{}{}", first.say.replace(", the leader", ""), copied.unwrap_or_default());
    for part in parts {
        // What copies begins when the record has arrived, and so does an answer that waits for no copy; who reads comes after.
        let is_early = part.kind == MomentKind::Copy || (part.kind == MomentKind::Answer && !is_all);
        let begin = if is_early { FLIGHT } else { 2 * FLIGHT };
        first.acts.extend(part.acts.into_iter().map(|act| act.later(begin)));
    }
}
