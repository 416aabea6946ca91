//! Shortens the animation by dropping excess captions and merging routine steps.

use tribunal::trace::narration::caption::{Action, Caption};

use crate::scene::cast::SceneCast;
use crate::scene::moment::{Act, FLIGHT, MomentKind, SceneStep};

/// The maximum number of captions, excluding the final captions that report the outcome. Few people would watch a longer animation.
const SENTENCES_MAX: usize = 30;
/// The number of captions that are kept before the first record appears. In a long animation, the same limit applies to the
/// captions after the last step that involves a record.
const AROUND: usize = 3;

/// Returns the shortened list of animation steps and the number of captions that were dropped.
pub(super) fn edited(mut moments: Vec<SceneStep>, cast: &SceneCast, is_all: bool) -> (Vec<SceneStep>, usize) {
    let left_out = shorten(&mut moments);
    join_usual(&mut moments, cast, is_all);
    (moments, left_out)
}

/// Drops excess captions and returns how many were dropped. An animation step without a caption still updates the drawing, so the
/// next caption is shown with the correct state.
fn shorten(moments: &mut [SceneStep]) -> usize {
    let mut told: Vec<&mut SceneStep> =
        moments.iter_mut().filter(|moment| !moment.is_silent() && moment.kind != MomentKind::End).collect();
    let first = told.iter().position(|moment| !moment.records.is_empty()).unwrap_or(0).saturating_sub(AROUND);
    let last = told.iter().rposition(|moment| !moment.records.is_empty()).unwrap_or(0);
    let end = if told.len() - first > SENTENCES_MAX { (last + 1 + AROUND).min(first + SENTENCES_MAX) } else { told.len() };
    let mut count = 0;
    for (_, moment) in told.iter_mut().enumerate().filter(|(index, _)| !(first..end).contains(index)) {
        moment.caption = None;
        moment.acts.retain(|act| !matches!(act, Act::Fly { .. }));
        for act in &mut moment.acts {
            let (Act::See(_, after) | Act::Hide { after, .. } | Act::Fly { after, .. }) = act;
            *after = 0;
        }
        count += 1;
    }
    count
}

/// Merges the steps in which the first record is sent, acknowledged, replicated and read into one animation step. The steps are not
/// merged if the first record is the followed record, or if another event occurs between them.
fn join_usual(moments: &mut Vec<SceneStep>, cast: &SceneCast, is_all: bool) {
    let Some(start) = moments.iter().position(|moment| moment.kind == MomentKind::Append) else { return };
    let records = moments.get(start).map(|first| first.records.clone()).unwrap_or_default();
    let is_usual = |moment: &&SceneStep| {
        let is_routine = matches!(moment.kind, MomentKind::Append | MomentKind::Answer | MomentKind::Copy | MomentKind::Read);
        // A read from an open transaction is notable, so the read keeps its caption.
        let is_dirty_read = matches!(moment.caption, Some(Caption::Shared { action: Action::ReadInOpenTransaction, .. }));
        is_routine && moment.records == records && !records.contains(&cast.followed) && !is_dirty_read
    };
    let count = moments.iter().skip(start).take_while(is_usual).count();
    if count < 2 {
        return;
    }
    let parts: Vec<SceneStep> = moments.drain(start + 1..start + count).collect();
    let Some(first) = moments.get_mut(start) else { return };
    let replication = parts.iter().find(|part| part.kind == MomentKind::Copy).and_then(|part| part.caption.as_ref());
    if let (Some(Caption::Send { replicated_by, .. }), Some(Caption::Shared { actors, .. })) = (&mut first.caption, replication) {
        replicated_by.clone_from(actors);
    }
    for part in parts {
        // Replication starts when the record reaches the leader. If the leader does not wait for the followers, the acknowledgment
        // is animated at the same time as replication. Reads and `acks=all` acknowledgments are animated after replication
        // finishes.
        let is_early = part.kind == MomentKind::Copy || (part.kind == MomentKind::Answer && !is_all);
        let begin = if is_early { FLIGHT } else { 2 * FLIGHT };
        first.acts.extend(part.acts.into_iter().map(|act| act.later(begin)));
    }
}
