//! Draws a log as a row of slots with their offsets, or as a bar if its proportions matter more
//! than its records.

use tribunal_core::ids::Offset;
use tribunal_screen::flow::diagram::{LinkKind, Log, Partition, Reader, Record};
use tribunal_screen::flow::{Marker, RecordState};

use super::legend::Symbol;
use super::{Painter, Purpose, TOUCH_TARGET, description};
use crate::scene::drawing::{Hotspot, Layer, Pen, Subject, font_for};
use crate::scene::font::{Font, SMALL};
use crate::scene::geometry::{Area, capacity, count};

/// The height of the line of offsets below a log, and of each line with a reader's progress.
pub(super) const OFFSETS_HEIGHT: i64 = 16;
const SLOT_GAP: i64 = 7;
const SLOT_WIDTH_MAX: i64 = 86;
/// The number of records that a log shows on a phone.
const SLOTS_MIN: i64 = 4;

/// The horizontal positions of a partition's offsets. All replicas use the same scale, so that
/// their records line up.
pub(super) struct Scale {
    x: i64,
    width: i64,
    /// The distance between two slots.
    step: i64,
    /// The index in [`Partition::offsets`] of the first slot.
    first: usize,
    /// The offset of each slot. The list is empty for a bar.
    offsets: Vec<Offset>,
    /// The offset at the right end of a bar.
    end: u64,
}

impl Scale {
    /// Returns the position just before an offset, if that position is visible.
    fn boundary(&self, offset: Offset) -> Option<i64> {
        if self.offsets.is_empty() {
            return Some(
                self.x
                    + i64::try_from(offset.0.min(self.end) * self.width.unsigned_abs() / self.end)
                        .ok()?,
            );
        }
        let is_visible = *self.offsets.first()? <= offset && offset <= self.offsets.last()?.next();
        is_visible.then(|| {
            self.x + count(self.offsets.partition_point(|own| *own < offset)) * self.step
                - SLOT_GAP / 2
                - 1
        })
    }

    fn slot(&self, index: i64, row: Area) -> Area {
        Area { x: self.x + index * self.step, width: self.step - SLOT_GAP, ..row }
    }
}

/// Returns the smallest height of a partition's slots.
pub(super) fn slot_height_min(partition: &Partition, is_narrow: bool) -> i64 {
    match () {
        () if partition.is_overview => 18,

        () if is_narrow => TOUCH_TARGET - OFFSETS_HEIGHT + 2,
        () => 22,
    }
}

impl<'a> Painter<'a> {
    pub(super) fn scale(&self, partition: &Partition, x: i64, width: i64) -> Scale {
        let (end, key_length) = partition.extent;
        let end = partition.logs.iter().map(|log| log.end.0).fold(end, u64::max);
        if partition.is_overview {
            return Scale { x, width, step: 0, first: 0, offsets: Vec::new(), end: end.max(1) };
        }
        let is_growing = self.purpose == Purpose::Playground;
        let key_width = i64::from(key_length).max(if is_growing { 5 } else { 1 }) * 8 + 10;

        let mut step = key_width.max(SMALL.width(&end.to_string()) + 26) + SLOT_GAP;
        if self.is_narrow() {
            step = step.max(TOUCH_TARGET + 2).min((width + SLOT_GAP) / SLOTS_MIN);
        }
        let fitting = count(capacity(width + SLOT_GAP, step)).max(1);
        let needed = i64::try_from(end).unwrap_or(i64::MAX - 1) + 1;
        let slots = if is_growing {
            fitting
        } else {
            fitting.min(needed.max(if self.is_narrow() { SLOTS_MIN } else { 3 }))
        };
        let step = ((width + SLOT_GAP) / slots).min(SLOT_WIDTH_MAX + SLOT_GAP);
        // A log that has outgrown its row keeps an empty slot for the next record.
        let (slots, known) = (capacity(slots, 1), partition.offsets.len());
        let spare = usize::from(needed - 1 > count(slots) && slots > 4);
        let first =
            partition.anchor.saturating_sub(slots / 2).min((known + spare).saturating_sub(slots));
        let next = partition.offsets.last().map_or(0, |last| last.0 + 1);
        let offsets = partition
            .offsets
            .iter()
            .copied()
            .skip(first)
            .chain((next..).map(Offset))
            .take(slots)
            .collect();
        Scale { x, width, step, first, offsets, end }
    }

    /// Draws a record with its key and an optional second line.
    pub(super) fn chip(&mut self, area: Area, (key, note): (&str, &str), class: &str) {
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

    /// Draws a log in `row`, with its offsets below. If `reader` is given, its progress shares the
    /// line of the offsets.
    pub(super) fn log(
        &mut self,
        row: Area,
        (partition, scale): (&'a Partition, &Scale),
        log: &'a Log,
        reader: Option<&Reader>,
    ) {
        let reader = reader.filter(|_| self.purpose != Purpose::Introduction);
        if scale.offsets.is_empty() {
            self.bar(row, scale, log, reader);
        }
        for (index, offset) in (0..).zip(&scale.offsets) {
            let (slot, position) = (scale.slot(index, row), scale.first + capacity(index, 1));
            self.drawing.rect(Layer::Slot, "slot", slot, 6);
            self.slots.insert((partition.id, &log.broker, *offset), slot.center());
            if let Some(record) = log.records.get(position).and_then(Option::as_ref) {
                self.record(slot, (partition, log), *offset, record);
            }
            let mark = reader.and_then(|reader| reader.marks.get(position)?.as_ref());
            let (number, baseline) = (offset.to_string(), row.bottom() + 13);
            let mark_width =
                mark.map_or(0, |mark| font_for(mark.tone, SMALL).width(mark.text()) + 3);
            let left = slot.center().0 - (SMALL.width(&number) + mark_width) / 2;
            let left =
                left + self.drawing.text(Pen::left((left, baseline), SMALL), "dim", &number) + 3;
            if let Some(mark) = mark {
                self.drawing.label(Pen::left((left, baseline), SMALL), mark, mark_width);
                self.symbols.extend(Symbol::of_mark(mark.text()));
            }
        }
        if let Some(reader) = reader {
            self.position(row.bottom() + 3, scale, reader);
        }

        let watermark = Some(log.high_watermark)
            .filter(|_| log.end.0 > 0 && self.purpose != Purpose::Introduction);
        for (offset, class, symbol) in [
            (watermark, "watermark", Symbol::HighWatermark),
            (log.last_stable_offset, "stable", Symbol::StableOffset),
        ] {
            if let Some(x) = offset.and_then(|offset| scale.boundary(offset)) {
                self.drawing.path(
                    Layer::Marker,
                    class,
                    &format!("M{x} {}v{}", row.y - 2, row.height + 3),
                );
                self.symbols.insert(symbol);
            }
        }
    }

    fn record(
        &mut self,
        slot: Area,
        (partition, log): (&Partition, &Log),
        offset: Offset,
        record: &Record,
    ) {
        let symbol = record.symbol.map(String::from).unwrap_or_default();
        let (class, key) = match record.state {
            RecordState::Removed => ("removed", if symbol == "-" { "–" } else { "·" }.to_owned()),
            RecordState::CommitMarker | RecordState::AbortMarker => {
                let word =
                    if record.state == RecordState::CommitMarker { "commit" } else { "abort" };
                (
                    "marker",
                    if SMALL.width(word) <= slot.width - 4 { word.to_owned() } else { symbol },
                )
            }
            RecordState::Lost if !record.key.is_empty() => ("lost", record.key.clone()),
            RecordState::Lost => ("lost", symbol),
            RecordState::Aborted => ("aborted", record.key.clone()),
            RecordState::Pending | RecordState::Open => {
                ("pending", format!("{symbol}{}", record.key))
            }
            RecordState::Stored | RecordState::Duplicate | RecordState::Tombstone => {
                ("stored", format!("{symbol}{}", record.key))
            }
        };
        // A marker that is written as a word needs no legend.
        self.symbols.extend(
            Symbol::of_record(record).filter(|_| class != "marker" || key.chars().count() == 1),
        );
        let first_part = self.drawing.parts.len();
        self.chip(slot, (&key, ""), &format!("k{} {class}", record.color));
        let target =
            Area { height: slot.height + OFFSETS_HEIGHT - 2, ..slot.inset(-SLOT_GAP / 2, 0) };
        self.finish_record((slot, target), (partition, &log.broker), (offset, record), first_part);
    }

    /// Highlights the record whose parts begin at `first_part` if it is current, and makes `area`
    /// clickable.
    pub(super) fn finish_record(
        &mut self,
        (slot, area): (Area, Area),
        (partition, broker): (&Partition, &str),
        (offset, record): (Offset, &Record),
        first_part: usize,
    ) {
        if record.is_current {
            self.drawing.rect(Layer::Marker, "current", slot.inset(-2, -2), 8);
            let arrives = self.diagram.links.iter().any(|link| {
                matches!(
                    link.kind,
                    LinkKind::Write(id) | LinkKind::Replicate(id) if id == partition.id
                ) && link.to == broker
                    && link
                        .messages
                        .iter()
                        .any(|message| !message.is_response && message.offset == Some(offset))
            });
            self.drawing.parts.iter_mut().skip(first_part).for_each(|part| part.arrives = arrives);
        }
        if record.state != RecordState::Removed {
            let name = format!("{}-{}", partition.topic, partition.id.partition);
            let label =
                format!("{} at offset {offset} of {name}", description::record_name(record));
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
    }

    fn bar(&mut self, row: Area, scale: &Scale, log: &Log, reader: Option<&Reader>) {
        self.drawing.rect(Layer::Slot, "slot", Area { x: scale.x, width: scale.width, ..row }, 4);
        let committed = log.high_watermark.clamp(log.start, log.end.max(log.start));
        let consumed = reader
            .and_then(|reader| reader.position)
            .map_or(committed, |(offset, _)| offset.clamp(log.start, committed));
        let ranges = [
            (Offset(0), log.start, "record removed", Some(Symbol::DeletedRange)),
            (log.start, consumed, "record k0 stored", None),
            (consumed, committed, "record k1 stored", Some(Symbol::Lag)),
            (committed, log.end, "record k0 pending", Some(Symbol::Pending)),
        ];
        let x = |offset| scale.boundary(offset).unwrap_or(scale.x);
        for (from, to, class, symbol) in ranges.into_iter().filter(|(from, to, ..)| from < to) {
            self.drawing.rect(
                Layer::Record,
                class,
                Area { x: x(from), width: (x(to) - x(from)).max(2), ..row },
                3,
            );
            self.symbols.extend(symbol);
        }
        // The offsets of the end and the start are written where the reader's marker leaves room.
        let marker = reader
            .and_then(|reader| reader.position)
            .map(|(offset, _)| Area::new(x(offset) - 7, 0, 14, 1));
        let mut taken: Vec<Area> = marker.into_iter().collect();
        for offset in
            [Some(log.end), Some(log.start).filter(|start| *start < log.end)].into_iter().flatten()
        {
            let (text, width) = (offset.to_string(), SMALL.width(&offset.to_string()));
            let mut places = [
                x(offset) - width / 2,
                x(offset) + 8,
                x(offset) - 8 - width,
                x(offset) + 16,
                x(offset) - 16 - width,
            ]
            .into_iter()
            .map(|left| {
                Area::new(
                    left.clamp(scale.x, (scale.x + scale.width - width).max(scale.x)),
                    0,
                    width,
                    1,
                )
            });
            if let Some(place) =
                places.find(|place| taken.iter().all(|other| !other.overlaps(*place)))
            {
                self.drawing.text(Pen::left((place.x, row.bottom() + 13), SMALL), "dim", &text);
                taken.push(place.inset(-6, 0));
            }
        }
    }

    /// Draws a reader's progress in a separate line whose top is `y`.
    pub(super) fn reader_line(&mut self, y: i64, scale: &Scale, reader: &Reader) {
        for (index, mark) in
            (0..count(scale.offsets.len())).zip(reader.marks.iter().skip(scale.first))
        {
            let Some(mark) = mark else { continue };
            let slot = scale.slot(index, Area::new(0, y, 0, OFFSETS_HEIGHT));
            self.drawing.label(Pen::center((slot.center().0, y + 12), SMALL), mark, slot.width);
            self.symbols.extend(Symbol::of_mark(mark.text()));
        }
        self.position(y + 2, scale, reader);
    }

    fn position(&mut self, y: i64, scale: &Scale, reader: &Reader) {
        let Some((x, marker)) =
            reader.position.and_then(|(offset, marker)| Some((scale.boundary(offset)?, marker)))
        else {
            return;
        };
        let (class, symbol) = if marker == Marker::Committed {
            ("committed", Symbol::Committed)
        } else {
            ("position", Symbol::Position)
        };
        self.drawing.path(
            Layer::Marker,
            &format!("{class} m{}", reader.color.unwrap_or(0)),
            &format!("M{x} {y}l5 10h-10z"),
        );
        self.symbols.insert(symbol);
    }
}
