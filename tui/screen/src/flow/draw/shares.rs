//! Draws a share group: the state of each record below the log, and the panel that lists the records in flight.

use tribunal::event::counted;
use tribunal::ids::{Offset, TopicPartition};

use super::Painter;
use super::legend::Symbol;
use super::logs::PartitionSnapshot;
use crate::flow::frame::{Marker, Shape, Tone};
use crate::flow::history::Delivery;
use crate::flow::layout::Layout;
use crate::flow::participants::{Subscriber, columns};
use crate::flow::phrases::{first_that_fits, offsets};

/// The minimum number of columns for an entry of the panel, such as `offset 12: worker-1, delivery 2`.
const ENTRY_MIN: i32 = 36;

/// Consecutive offsets that have the same state.
type OffsetRun = (TopicPartition, Offset, Offset, Delivery);

impl Painter<'_> {
    /// Draws the state of each record, and the start offset. A number is the delivery count of a record that was delivered again.
    pub(super) fn share_track(&mut self, snapshot: &PartitionSnapshot<'_>, subscriber: &Subscriber, y: i32) {
        let Some(track) = self.flow.history.share_track(subscriber, snapshot.partition_row.id) else { return };
        for slot in &snapshot.scale.slots {
            let (glyph, count, tone, symbol) = match track.delivery(slot.offset, self.step) {
                None | Some(Delivery::Skipped | Delivery::Available(0)) => continue,
                Some(Delivery::Available(count)) => ("○", count, Tone::Plain, Symbol::Released),
                Some(Delivery::Acquired(_, count)) => ("●", count, Tone::Client, Symbol::Acquired),
                Some(Delivery::Accepted) => ("✓", 0, Tone::Good, Symbol::Accepted),
                Some(Delivery::Archived) => ("✗", 0, Tone::Bad, Symbol::Archived),
            };
            let with_count = if count > 1 { format!("{glyph}{count}") } else { glyph.to_owned() };
            self.symbols.insert(symbol);
            self.note((slot.x, y), slot.width, first_that_fits(&[with_count.as_str(), glyph], slot.width), tone);
        }
        if let Some(x) = track.start.at(self.step).and_then(|start| snapshot.scale.column(*start)) {
            self.symbols.insert(Symbol::StartOffset);
            self.add_shape((x, y), Shape::Marker(Marker::Position));
        }
    }

    /// Draws a row with the group's totals, and below it the records that are held or that are available again.
    pub(super) fn share_panel(&mut self, layout: &Layout, subscriber: &Subscriber, (y, rows): (i32, i32)) {
        let (Some(group), end) = (self.flow.history.share_group(subscriber), layout.columns - 1) else { return };
        let mut runs: Vec<OffsetRun> = Vec::new();
        for partition in
            layout.blocks.iter().filter_map(|block| Some(self.flow.participants.partition_rows.get(block.partition_row)?.id))
        {
            let window = group.tracks.get(&partition).into_iter().flat_map(|track| track.window(self.step));
            for (offset, delivery) in window.filter(|(_, it)| it.is_open() && *it != Delivery::Available(0)) {
                match runs.last_mut() {
                    Some((id, _, last, state)) if (*id, last.next(), *state) == (partition, offset, delivery) => *last = offset,
                    _ => runs.push((partition, offset, offset, delivery)),
                }
            }
        }
        let in_flight: u64 = runs.iter().map(|(_, first, last, _)| last.next().since(*first)).sum();
        let archived = group.archived.total(self.step);
        let totals = [
            (format!("Share group {}", first_that_fits(&[&subscriber.name], 16)), Tone::Strong),
            (format!("{in_flight} in flight"), Tone::Plain),
            (format!("{} accepted", group.accepted.total(self.step)), Tone::Plain),
            (if archived > 0 { format!("{archived} archived") } else { String::new() }, Tone::Bad),
        ];
        self.texts((1, y), (3, end), totals);
        let per_row = ((end - 3) / ENTRY_MIN).max(1);
        let (pitch, slots) = ((end - 3) / per_row, per_row * (rows - 1));
        let hidden = columns(runs.len()) - slots;
        for (index, run) in (0..slots).zip(&runs) {
            let at = (3 + pitch * (index % per_row), y + 1 + index / per_row);
            let (mut texts, tone) = self.run_texts(subscriber, *run);
            if hidden > 0 && index + 1 == slots {
                // The last place keeps its entry if the count of the others fits after it.
                let shortest = texts.pop().unwrap_or_default();
                texts = vec![format!("{shortest}, {hidden} more"), format!("{} more ranges", hidden + 1)];
            }
            self.text(at, first_that_fits(&texts, pitch - 1), tone);
        }
    }

    /// Describes a run of records, from the longest text to the shortest.
    fn run_texts(&self, subscriber: &Subscriber, (partition, first, last, delivery): OffsetRun) -> (Vec<String>, Tone) {
        let (holder, count, tone) = match delivery {
            Delivery::Acquired(client, count) => (self.name(client), format!("delivery {count}"), Tone::Client),
            Delivery::Available(count) => ("available".to_owned(), format!("after {}", counted(count, "attempt")), Tone::Plain),
            _ => return (Vec::new(), Tone::Plain),
        };
        let holder = first_that_fits(&[holder], 16);
        let range = if first == last { first.to_string() } else { format!("{first}-{last}") };
        let (long, short) = match subscriber.partition_rows.len() {
            1 => (offsets(first, last), range),
            _ => {
                (format!("partition {}, {}", partition.partition, offsets(first, last)), format!("{}/{range}", partition.partition))
            }
        };
        (vec![format!("{long}: {holder}, {count}"), format!("{short}: {holder}, {count}"), format!("{short}: {holder}")], tone)
    }
}
