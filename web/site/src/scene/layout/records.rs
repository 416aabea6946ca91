//! Paints the records of a stage, and makes them clickable.

use tribunal_core::ids::{Offset, TopicPartition};
use tribunal_screen::flow::RecordState;
use tribunal_screen::flow::diagram::{Partition, Record};

use super::{Painter, description};
use crate::scene::drawing::{Hotspot, Layer, Pen, Subject};
use crate::scene::font::{Font, SMALL};
use crate::scene::geometry::Area;

impl Painter<'_> {
    /// Draws a record with its key and an optional second line.
    fn chip(&mut self, area: Area, (key, note): (&str, &str), class: &str) {
        self.drawing.rect(Layer::Record, &format!("record {class}"), area, 6);
        let (x, y) = area.center();
        let largest = if area.height >= 40 && note.is_empty() { 17 } else { 14 };
        let fonts = [Font::bold(largest), Font::bold(13), Font::bold(12)];
        let font =
            fonts.into_iter().find(|font| font.width(key) <= area.width - 4).unwrap_or(SMALL);
        let class = format!("key {class}");
        let has_note = !note.is_empty() && area.height >= 32;
        let baseline = if has_note { y - 3 } else { y + font.size / 3 + 1 };
        self.drawing.text(
            Pen::center((x, baseline), font),
            &class,
            &font.shorten(key, area.width - 2),
        );
        if has_note {
            self.drawing.text(
                Pen::center((x, y + 13), SMALL),
                if class.contains("lost") { "bad" } else { &class },
                &SMALL.shorten(note, area.width - 2),
            );
        }
    }

    fn record_hotspot(
        &mut self,
        area: Area,
        (partition, offset): (&Partition, Offset),
        record: &Record,
    ) {
        let name = format!("{}-{}", partition.topic, partition.id.partition);
        let label = format!("{} at offset {offset} of {name}", description::record_name(record));
        let subject =
            Subject::Record { partition: name, offset: offset.0, key: record.key.clone() };
        let is_repeated = self.drawing.hotspots.iter().any(|other| other.subject == subject);
        let facts = description::record(partition, offset, record);
        self.drawing.hotspots.push(Hotspot {
            facts,
            is_repeated,
            ..Hotspot::new(subject, label, area)
        });
    }

    pub(super) fn record(
        &mut self,
        area: Area,
        record: &Record,
        place: Option<(TopicPartition, Offset)>,
        arrives: bool,
    ) {
        let class = match record.state {
            RecordState::Removed => "removed",
            RecordState::CommitMarker | RecordState::AbortMarker => "marker",
            RecordState::Lost => "lost",
            RecordState::Aborted => "aborted",
            RecordState::Pending | RecordState::Open => "pending",
            RecordState::Stored | RecordState::Duplicate | RecordState::Tombstone => "stored",
        };
        let first = self.drawing.parts.len();
        let tile = area.inset(-2, 2);
        self.chip(tile, (&record.key, &record.note), &format!("k{} {class} pale", record.color));
        let partition =
            place.and_then(|(id, _)| self.diagram.partitions.iter().find(|it| it.id == id));
        if let Some((partition, (_, offset))) = partition.zip(place) {
            if record.is_current {
                self.drawing.rect(Layer::Marker, "current", tile.inset(-2, -2), 8);
            }
            if record.state != RecordState::Removed {
                self.record_hotspot(area.inset(-4, 0), (partition, offset), record);
            }
        }
        self.drawing.parts.iter_mut().skip(first).for_each(|part| part.arrives = arrives);
    }
}
