//! The edits that move things in time.
//!
//! Everything that a scenario schedules, including the end of each fault, is a *point* on one
//! timeline. An edit maps the points to other times and keeps their order, so faults that did not
//! overlap still do not.

use super::faults;
use super::records::all_sends;
use crate::scenario::ScenarioFile;
use crate::scenario::file::{ConsumerEntry, ProducerEntry, Time};
use crate::sorted::SortedSet;
use crate::time::Duration;

/// The longest time for which a record can still be on its way when a fault starts.
const IN_FLIGHT: Duration = Duration::from_millis(200);
/// The time in which a record is sent, replicated and consumed in a run without randomness.
const LEAD_MAX_MS: u64 = 12;

/// Returns the start of each fault that does not wait for an event.
pub(in crate::trial::shrink) fn fault_starts(keys: &ScenarioFile) -> Vec<Duration> {
    keys.faults.iter().filter_map(|fault| Some(fault.at?.0)).collect()
}

/// Returns the scenario in which `map` has moved every point.
pub(in crate::trial::shrink) fn moved(
    keys: &ScenarioFile,
    map: &mut dyn FnMut(Duration) -> Duration,
) -> ScenarioFile {
    let mut changed = keys.clone();
    move_points(&mut changed, map);
    changed
}

fn move_points(keys: &mut ScenarioFile, map: &mut dyn FnMut(Duration) -> Duration) {
    for fault in &mut keys.faults {
        if let Some((Time(start), lasts)) = fault.at.zip(fault.duration()) {
            fault.set_duration(Some(Duration(
                map(start.plus(lasts)).0.saturating_sub(map(start).0),
            )));
        }
    }
    let mut points = vec![&mut keys.duration];
    points.extend(keys.faults.iter_mut().flat_map(|fault| &mut fault.at));
    points.extend(keys.admin.iter_mut().map(|command| &mut command.at));
    points.extend(keys.servers.iter_mut().flat_map(|server| &mut server.start));
    points.extend(keys.services.iter_mut().flat_map(|service| &mut service.start));
    points.extend(
        keys.chaos.iter_mut().flat_map(|chaos| chaos.from.iter_mut().chain(&mut chaos.until)),
    );
    for ProducerEntry { start, send, load, r#do, .. } in &mut keys.producers {
        points.extend(start.iter_mut().chain(send.iter_mut().map(|send| &mut send.at)));
        points.extend(r#do.iter_mut().map(|call| &mut call.at));
        points.extend(load.iter_mut().flat_map(|load| load.from.iter_mut().chain(&mut load.until)));
    }
    for ConsumerEntry { start, stop, r#do, .. } in &mut keys.consumers {
        points.extend(
            start.iter_mut().chain(stop).chain(r#do.iter_mut().flatten().map(|call| &mut call.at)),
        );
    }
    for point in points.into_iter().filter(|point| point.0 > Duration::ZERO) {
        point.0 = map(point.0);
    }
}

/// Returns the points after time zero in order. The last one is the end of the run.
pub(in crate::trial::shrink) fn points(keys: &ScenarioFile) -> Vec<Duration> {
    let mut points = SortedSet::new();
    move_points(&mut keys.clone(), &mut |point| {
        points.insert(point);
        point
    });
    let end = keys.duration.0;
    points.into_iter().filter(|point| *point > Duration::ZERO && *point <= end).collect()
}

/// Moves the point `old` to the time `new`, and all later points by the same distance.
pub(in crate::trial::shrink) fn with_point(
    keys: &ScenarioFile,
    old: Duration,
    new: Duration,
) -> ScenarioFile {
    moved(keys, &mut |point| if point >= old { new.plus(Duration(point.0 - old.0)) } else { point })
}

/// Lengthens each gap between two points to a multiple of `unit`.
pub(in crate::trial::shrink) fn with_round_gaps(
    keys: &ScenarioFile,
    unit: Duration,
) -> ScenarioFile {
    let old = points(keys);
    let mut new = Vec::new();
    let (mut previous, mut sum) = (0, 0);
    for point in &old {
        sum += (point.0 - previous).next_multiple_of(unit.0);
        new.push(Duration(sum));
        previous = point.0;
    }
    moved(keys, &mut |point| {
        old.binary_search(&point).ok().and_then(|index| new.get(index).copied()).unwrap_or(point)
    })
}

/// Moves each point to the next multiple of `unit`.
pub(in crate::trial::shrink) fn with_round_points(
    keys: &ScenarioFile,
    unit: Duration,
) -> ScenarioFile {
    moved(keys, &mut |point| Duration(point.0.next_multiple_of(unit.0)))
}

/// Returns the scenarios in which the last record before a fault is sent a few milliseconds before
/// that fault. Many failures need a request to be in flight, and without randomness that takes a
/// different time.
pub(in crate::trial::shrink) fn with_closer_send(keys: &ScenarioFile) -> Vec<ScenarioFile> {
    let starts = fault_starts(keys);
    let times = Vec::from_iter(all_sends(keys).map(|send| send.at.0));
    let pairs = starts.iter().flat_map(|start| times.iter().map(move |time| (*time, *start)));
    let closest =
        pairs.filter(|(time, start)| time < start).min_by_key(|(time, start)| start.0 - time.0);
    let Some((time, start)) = closest.filter(|(time, start)| start.0 - time.0 < IN_FLIGHT.0) else {
        return Vec::new();
    };
    // Without randomness, the record reaches the same stage a little sooner than it did.
    let longest = (start.0 - time.0).div_ceil(1_000);
    let sooner = (longest.saturating_sub(2 * LEAD_MAX_MS)..longest).rev().step_by(2);
    let leads = (1..=LEAD_MAX_MS).chain(sooner.filter(|lead| *lead > LEAD_MAX_MS));
    leads.map(|lead| with_point(keys, start, time.plus(Duration::from_millis(lead)))).collect()
}

/// Removes what would start at or after `cut`, ends every fault and load by then, and lets the run
/// continue for `tail`.
pub(in crate::trial::shrink) fn ending_at(
    keys: &ScenarioFile,
    cut: Duration,
    tail: Duration,
) -> ScenarioFile {
    let mut shorter = faults::without(keys, &|_, start| start.is_some_and(|start| start >= cut));
    remove_calls_from(&mut shorter, Time(cut));
    ScenarioFile { duration: Time(cut.plus(tail)), ..moved(&shorter, &mut |point| point.min(cut)) }
}

/// Removes the commands, the loads and the calls that would start at or after `cut`.
pub(in crate::trial::shrink) fn remove_calls_from(keys: &mut ScenarioFile, cut: Time) {
    keys.admin.retain(|command| command.at < cut);
    for producer in &mut keys.producers {
        producer.load.take_if(|load| load.from >= Some(cut));
        producer.send.retain(|send| send.at < cut);
        producer.r#do.retain(|call| call.at < cut);
    }
    for consumer in &mut keys.consumers {
        consumer.stop.take_if(|stop| *stop >= cut);
        consumer.r#do.iter_mut().for_each(|calls| calls.retain(|call| call.at < cut));
    }
}

/// Removes the faults that start before the last `window` of the run. The remaining faults then begin
/// when the first one did.
pub(in crate::trial::shrink) fn with_last_faults(
    keys: &ScenarioFile,
    window: Duration,
) -> Option<ScenarioFile> {
    let from = Duration(keys.duration.0.0.checked_sub(window.0)?);
    let starts = fault_starts(keys);
    let first = *starts.iter().min()?;
    let first_kept = starts.into_iter().filter(|start| *start >= from).min()?;
    let later = faults::without(keys, &|_, start| start.is_some_and(|start| start < from));
    let distance = Some(first_kept.0 - first.0).filter(|distance| *distance > 0)?;
    Some(moved(&later, &mut |point| {
        Duration(point.0.saturating_sub(distance)).max(first.min(point))
    }))
}
