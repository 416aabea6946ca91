//! Shortens the animation by dropping excess captions and merging routine steps.

use tribunal::trace::narration::caption::{Action, Caption};

use crate::scene::participants::SceneParticipants;
use crate::scene::step::{Effect, MOVE_MS, SceneStep, SceneStepKind};

/// The maximum number of captions, excluding the final captions that report the outcome. Few people would watch a longer animation.
const SENTENCES_MAX: usize = 30;
/// The number of captions that are kept before the first record appears. In a long animation, the same limit applies to the
/// captions after the last step that involves a record.
const INTRO_CAPTIONS: usize = 3;

/// Returns the shortened list of animation steps and the number of captions that were dropped.
pub(super) fn condense(
    mut scene_steps: Vec<SceneStep>,
    participants: &SceneParticipants,
    is_acks_all: bool,
) -> (Vec<SceneStep>, usize) {
    let omitted = shorten(&mut scene_steps);
    merge_routine_steps(&mut scene_steps, participants, is_acks_all);
    (scene_steps, omitted)
}

/// Drops excess captions and returns how many were dropped. An animation step without a caption still updates the drawing, so the
/// next caption is shown with the correct state.
fn shorten(scene_steps: &mut [SceneStep]) -> usize {
    let mut captioned: Vec<&mut SceneStep> =
        scene_steps.iter_mut().filter(|scene_step| !scene_step.is_silent() && scene_step.kind != SceneStepKind::End).collect();
    let first = captioned.iter().position(|scene_step| !scene_step.records.is_empty()).unwrap_or(0).saturating_sub(INTRO_CAPTIONS);
    let last = captioned.iter().rposition(|scene_step| !scene_step.records.is_empty()).unwrap_or(0);
    let end = if captioned.len() - first > SENTENCES_MAX {
        (last + 1 + INTRO_CAPTIONS).min(first + SENTENCES_MAX)
    } else {
        captioned.len()
    };
    let mut count = 0;
    for (_, scene_step) in captioned.iter_mut().enumerate().filter(|(index, _)| !(first..end).contains(index)) {
        scene_step.caption = None;
        scene_step.effects.retain(|effect| !matches!(effect, Effect::Move { .. }));
        for effect in &mut scene_step.effects {
            let (Effect::Show(_, after) | Effect::Hide { after, .. } | Effect::Move { after, .. }) = effect;
            *after = 0;
        }
        count += 1;
    }
    count
}

/// Merges the steps in which the first record is sent, acknowledged, replicated and read into one animation step. The steps are not
/// merged if the first record is the followed record, or if another event occurs between them.
fn merge_routine_steps(scene_steps: &mut Vec<SceneStep>, participants: &SceneParticipants, is_acks_all: bool) {
    let Some(start) = scene_steps.iter().position(|scene_step| scene_step.kind == SceneStepKind::Append) else { return };
    let records = scene_steps.get(start).map(|first| first.records.clone()).unwrap_or_default();
    let is_normal = |scene_step: &&SceneStep| {
        let is_routine =
            matches!(scene_step.kind, SceneStepKind::Append | SceneStepKind::Ack | SceneStepKind::Replicate | SceneStepKind::Read);
        // A read from an open transaction is notable, so the read keeps its caption.
        let is_dirty_read = matches!(scene_step.caption, Some(Caption::Shared { action: Action::ReadInOpenTransaction, .. }));
        is_routine && scene_step.records == records && !records.contains(&participants.followed) && !is_dirty_read
    };
    let count = scene_steps.iter().skip(start).take_while(is_normal).count();
    if count < 2 {
        return;
    }
    let parts: Vec<SceneStep> = scene_steps.drain(start + 1..start + count).collect();
    let Some(first) = scene_steps.get_mut(start) else { return };
    let replication = parts.iter().find(|part| part.kind == SceneStepKind::Replicate).and_then(|part| part.caption.as_ref());
    if let (Some(Caption::Send { replicated_by, .. }), Some(Caption::Shared { actors, .. })) = (&mut first.caption, replication) {
        replicated_by.clone_from(actors);
    }
    for part in parts {
        // Replication starts when the record reaches the leader. If the leader does not wait for the followers, the acknowledgment
        // is animated at the same time as replication. Reads and `acks=all` acknowledgments are animated after replication
        // finishes.
        let is_early = part.kind == SceneStepKind::Replicate || (part.kind == SceneStepKind::Ack && !is_acks_all);
        let begin = if is_early { MOVE_MS } else { 2 * MOVE_MS };
        first.effects.extend(part.effects.into_iter().map(|effect| effect.delayed(begin)));
    }
}
