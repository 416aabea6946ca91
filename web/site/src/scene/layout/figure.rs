//! Lays out a figure in pixels, with records as large as the viewport allows.

use tribunal_core::ids::Offset;
use tribunal_screen::flow::diagram::figure::{Content, Figure, Panel, Row, Scale, Span};
use tribunal_screen::flow::diagram::{Label, LinkKind, Object, Record};
use tribunal_screen::flow::{RecordState, Tone};

use super::cards::{PADDING, full_width};
use super::{Painter, TOUCH_TARGET, description};
use crate::scene::drawing::{Hotspot, Layer, Move, Pen, Subject, font_for, rect_svg};
use crate::scene::font::{Font, SMALL, TEXT};
use crate::scene::geometry::{Area, count};

/// The heights that a record can have, starting with the preferred one.
const RECORD_HEIGHTS: [i64; 4] = [76, 64, 54, TOUCH_TARGET];
/// The width of a viewport below which the name of a row stands above the row.
const STACKED_BELOW: i64 = 440;
/// The height up to which a stacked figure grows, because its page scrolls.
const STACKED_HEIGHT: i64 = 900;
const LINES_MAX: usize = 3;
const NAME: Font = Font::bold(15);
const LINE: i64 = 22;
const SPACING: i64 = 8;
const PANEL_GAP: i64 = 14;
const CARD_HEIGHT: i64 = 56;

fn label_width(label: Option<&Label>, font: Font) -> i64 {
    label.map_or(0, |it| font_for(it.tone, font).width(it.text()))
}

fn content_height(row: &Row, record: i64) -> i64 {
    match row.content {
        Content::Records(..) => record + SPACING,
        Content::Band(_) => record * 5 / 8,
        Content::Chain(_) => TOUCH_TARGET,
        Content::Pointer { .. } | Content::Brackets(_) | Content::Marks(_) => 28,
        _ => LINE,
    }
}

/// Places the cards of the objects up to `rank` in rows that start at the origin.
fn cards(objects: &[Object], rank: usize, room: i64) -> Vec<(&Object, Area)> {
    let (mut x, mut y, mut tallest) = (0, 0, 0);
    let place = |object| {
        let Object { name, state, details, .. }: &Object = object;
        let body: i64 = details.iter().map(|it| full_width(it).min(room) + 12).sum();
        let has_timer =
            details.iter().any(|it| matches!(it, tribunal_screen::flow::diagram::Detail::Timer(_)));
        let needed = (NAME.width(name) + label_width(state.as_ref(), SMALL) + 12)
            .max(body + if has_timer { 90 } else { 0 })
            + 2 * PADDING;
        let (width, height) = (
            needed.clamp(TOUCH_TARGET, room),
            if details.is_empty() && needed <= room {
                TOUCH_TARGET
            } else {
                CARD_HEIGHT + (needed / room).min(2) * 26
            },
        );
        if x + width > room {
            (x, y, tallest) = (0, y + tallest + SPACING, 0);
        }
        (x, tallest) = (x + width + SPACING, height.max(tallest));
        (object, Area::new(x - width - SPACING, y, width, height))
    };
    objects.iter().filter(|it| it.rank() <= rank).map(place).collect()
}

fn cards_height(cards: &[(&Object, Area)]) -> i64 {
    cards.iter().map(|(_, area)| area.bottom() + PANEL_GAP).max().unwrap_or(0)
}

impl<'a> Painter<'a> {
    fn is_stacked(&self) -> bool {
        self.viewport.width < if self.is_inline() { 400 } else { STACKED_BELOW }
    }

    fn is_inline(&self) -> bool {
        self.purpose == super::Purpose::Chapter
    }

    /// Returns the class that lets the result of a chapter's figure stand out from its records.
    fn tint(&self) -> &'static str {
        if self.is_inline() { " pale" } else { "" }
    }

    fn heading_height(&self, row: &Row) -> i64 {
        if self.is_stacked() && row.name.is_some() { LINE } else { 0 }
    }

    /// Draws a figure, and returns its height.
    pub(super) fn figure(&mut self, figure: &'a Figure) -> i64 {
        let width = self.viewport.width - 8;
        let height = |rank: usize, record: i64| {
            let rows: i64 = figure
                .rows(rank)
                .map(|row| self.heading_height(row) + content_height(row, record))
                .sum();
            let objects =
                [&figure.above, &figure.below].map(|all| cards_height(&cards(all, rank, width)));
            rows + objects.iter().sum::<i64>() + PANEL_GAP * count(figure.panels.len())
        };
        let room = self.viewport.height - TOUCH_TARGET - 4;
        let rank = figure.highest_rank(|rank| {
            height(rank, TOUCH_TARGET) <= if self.is_stacked() { STACKED_HEIGHT } else { room }
        });
        let record = RECORD_HEIGHTS
            .into_iter()
            .find(|it| {
                height(rank, *it) <= room && it * 10 < width && (*it < 60 || !self.is_inline())
            })
            .unwrap_or(TOUCH_TARGET);
        let top = if self.is_narrow() || self.is_inline() {
            2
        } else {
            ((room - height(rank, record)) / 3).max(2)
        };
        let name_width = |row: &Row| {
            let (name, role) =
                (label_width(row.name.as_ref(), NAME), label_width(row.role.as_ref(), TEXT));
            if matches!(row.content, Content::Records(..)) {
                name.max(role)
            } else {
                name + role + 6
            }
        };
        let names = figure.rows(rank).map(name_width).max().filter(|_| !self.is_stacked());
        let names = names.map_or(0, |it| it.min(width / 4) + SPACING);

        // Short logs are centered, with room for their notes.
        let extents = figure
            .panels
            .iter()
            .map(|it| if it.columns.is_empty() { 12 } else { it.extent.clamp(2, 12) });
        let mut used = names + 280 + i64::try_from(extents.max().unwrap_or(0)).unwrap_or(0) * 110;
        for (_, card) in
            [&figure.above, &figure.below].iter().flat_map(|all| cards(all, rank, width))
        {
            used = used.max(card.right());
        }
        let left = if self.is_inline() { 4 } else { 4 + (width - used).max(0) / 2 };
        let width = width + 4 - left;
        let mut y = self.figure_cards(&figure.above, rank, (left, top));
        for panel in figure.panels.iter().filter(|it| it.rows(rank).next().is_some()) {
            for scale in self.lines(panel, rank, width - names, record) {
                let rows = panel.rows(rank).filter(|row| match row.content {
                    Content::Pointer { at, .. } => scale.contains(at),
                    Content::Chain(_) => scale.contains(0),
                    _ => true,
                });
                y = self.figure_line(rows, &scale, Area::new(left, y, width, record), names)
                    + PANEL_GAP;
            }
        }
        y = self.figure_cards(&figure.below, rank, (left, y));
        let top = if self.is_narrow() { y } else { y.max(room) };
        let bottom = if self.is_inline() { y - SPACING } else { self.strip(figure, rank, top) };
        self.figure_moves(record);
        bottom
    }

    /// Draws rows that share an axis, and returns their bottom. `first` has the height of a record.
    fn figure_line(
        &mut self,
        rows: impl Iterator<Item = &'a Row>,
        scale: &Scale,
        first: Area,
        names: i64,
    ) -> i64 {
        let Area { x: left, mut y, width, height: record } = first;
        // A pointer is joined to the records that it points at.
        let (mut pointers, mut records) = (Vec::new(), Vec::new());
        for row in rows {
            y += self.heading_height(row);
            let area = Area::new(left + names, y, width - names, content_height(row, record));
            if row.process.is_some() && matches!(row.content, Content::Records(..)) {
                let class = match row.name.as_ref().map(|it| it.tone) {
                    Some(Tone::Bad) if self.is_inline() => "stopped",
                    Some(Tone::Bad) => "card down",
                    Some(Tone::Leader) => "named",
                    _ if self.is_inline() => "unlit",
                    _ => "cluster",
                };
                let lane =
                    Area { x: left - 3, width: (names + scale.width + 6).min(width + 3), ..area };
                self.drawing.rect(Layer::Cluster, class, lane.inset(0, 1), 8);
            }
            self.row_name(row, left, area);
            self.row(row, scale, area);
            match &row.content {
                Content::Pointer { at, label, .. } => {
                    pointers.push((area.x + scale.position(*at), area.center().1, label.tone));
                }
                Content::Records(_, None) | Content::Band(_)
                    if row.process.is_some() || row.partition.is_none() =>
                {
                    records.push(area);
                }
                _ => {}
            }
            y = area.bottom();
        }
        for (x, y, tone) in pointers {
            let Some(log) = records.iter().rfind(|it| it.y < y).or(records.first()) else {
                continue;
            };
            // In a stacked figure, a longer line would cross the names.
            let y = if self.is_stacked() { log.y } else { y };
            let data = format!("M{x} {}V{}", log.y.min(y), log.bottom().max(y));
            self.drawing.path(Layer::Link, &format!("rule {}", tone.name()), &data);
        }
        y
    }

    /// A chapter's text can name any record of a short log, so such a log is wrapped.
    fn lines(&self, panel: &Panel, rank: usize, room: i64, record: i64) -> Vec<Scale> {
        let scale = self.axis(panel, rank, room, record);
        if self.is_inline() && self.is_narrow() && (scale.columns() as u64) < panel.end {
            let widths = panel.widths(rank, &|text| (SMALL.width(text) + 10).max(TOUCH_TARGET));
            let lines = panel.lines(room, SPACING, &widths);
            if (1..=LINES_MAX).contains(&lines.len()) {
                return lines;
            }
        }
        vec![scale]
    }

    fn axis(&self, panel: &Panel, rank: usize, room: i64, record: i64) -> Scale {
        let notes = panel.rows(rank).map(|row| label_width(row.note.as_ref(), TEXT)).max();
        let notes = notes.filter(|_| {
            !self.is_stacked() && (panel.columns.is_empty() || (panel.end > 12 && room > 600))
        });
        let room = room - notes.map_or(0, |it| it.min(room / 3) + 12);
        let slots =
            i64::try_from(panel.extent.max(panel.columns.len() as u64).clamp(4, 12)).unwrap_or(1);
        let needed = panel.widths(rank, &|text| SMALL.width(text) + 10);
        let with = |least: i64| {
            let widths =
                Vec::from_iter(needed.iter().map(|it| least.max(*it).max(TOUCH_TARGET - SPACING)));
            panel.scale(room, SPACING, &widths, &|text| SMALL.width(text))
        };
        let (roomy, dense) =
            (with(((room - SPACING) / slots - SPACING).min((record * 8 / 5).max(96))), with(0));
        let wanted =
            if dense.columns() as u64 >= panel.end { usize::MAX } else { panel.required.max(4) };
        if roomy.columns() >= wanted.min(dense.columns()) { roomy } else { dense }
    }

    fn figure_cards(&mut self, objects: &'a [Object], rank: usize, (left, top): (i64, i64)) -> i64 {
        let placed = cards(objects, rank, self.viewport.width - 8);
        for (object, area) in &placed {
            self.card(Area { x: area.x + left, y: area.y + top, ..*area }, object);
        }
        top + cards_height(&placed)
    }

    /// Makes the name of a process clickable.
    fn process_hotspot(&mut self, name: &str, area: Area) {
        let Some(object) = self.diagram.objects().find(|it| it.name == name) else { return };
        self.cards.entry(&object.name).or_insert(area);
        let hotspot =
            Hotspot::new(Subject::Process(object.name.clone()), object.name.clone(), area);
        self.drawing.hotspots.push(Hotspot {
            facts: description::object(self.diagram, object),
            is_down: object.is_down,
            ..hotspot
        });
    }

    fn strip(&mut self, figure: &Figure, rank: usize, top: i64) -> i64 {
        let (mut x, mut y, end) = (4, top, self.viewport.width - 4);
        let (mut others, omitted) = (figure.others(rank), figure.omitted(rank));
        if self.is_stacked() {
            // The name above a row is too small for a finger.
            let is_new = |it: &&Object| {
                !self.cards.contains_key(it.name.as_str())
                    && figure
                        .rows(rank)
                        .any(|row| row.process.is_some() && row.process == it.process)
            };
            others.splice(..0, figure.strip.iter().filter(is_new));
        }
        let mut hidden = 0;
        for object in others {
            let state = object.state.as_ref().filter(|it| it.tone == Tone::Bad);
            let text = TEXT.shorten(
                format!("{} {}", object.name, state.map_or("", Label::text)).trim_end(),
                200,
            );
            let width = (TEXT.width(&text) + 20).max(TOUCH_TARGET);
            if x + width > end - if self.is_stacked() { 0 } else { SMALL.width(&omitted) + 80 } {
                if object.rank() > 0 && (y > top || !self.is_stacked()) {
                    hidden += 1;
                    continue;
                }
                (x, y) = (4, y + TOUCH_TARGET);
            }
            let area = Area::new(x, y, width, TOUCH_TARGET);
            self.drawing.rect(
                Layer::Card,
                if state.is_some() { "card down" } else { "slot" },
                area.inset(2, 8),
                14,
            );
            self.drawing.text(
                Pen::center((area.center().0, y + 27), TEXT),
                match state {
                    Some(_) => "bad",
                    None if object.rank() == 0 => "leader",
                    None => "dim",
                },
                &text,
            );
            self.process_hotspot(&object.name, area);
            x += width + 2;
        }
        let note = if hidden > 0 { format!("+{hidden} more  {omitted}") } else { omitted };
        y += if x + SMALL.width(&note) > end { 32 } else { 0 };
        self.drawing.text(Pen::right((end, y + 27), SMALL), "dim", note.trim_end());
        y + TOUCH_TARGET + 2
    }

    fn row_name(&mut self, row: &Row, left: i64, area: Area) {
        let Some(name) = &row.name else { return };
        let is_tall = !self.is_stacked() && matches!(row.content, Content::Records(..));
        let (room, y) = match () {
            () if self.is_stacked() => (area.width, area.y - 5),
            () if is_tall && row.role.is_some() => (area.x - left - 4, area.center().1 - 3),
            () => (area.x - left - 4, area.center().1 + 5),
        };
        let shortest = name.texts.last().map_or("", String::as_str);
        let font = if name.tone == Tone::Dim { TEXT } else { NAME };
        let mut used =
            self.drawing.label(Pen::left((left, y), font), name, room).unwrap_or_else(|| {
                self.drawing.text(
                    Pen::left((left, y), SMALL),
                    name.tone.name(),
                    &SMALL.shorten(shortest, room),
                )
            }) + 6;
        if let Some(role) = &row.role {
            let (x, y) = if is_tall { (0, y + 18) } else { (used, y) };
            used +=
                self.drawing.label(Pen::left((left + x, y), TEXT), role, room - x).unwrap_or(0) + 6;
        }
        if let Some(note) = row.note.as_ref().filter(|_| self.is_stacked()) {
            self.drawing.label(Pen::right((area.right(), y), SMALL), note, room - used);
        } else if !self.is_stacked() && row.process.is_some() {
            self.process_hotspot(shortest, Area { x: left - 4, width: room, ..area });
        }
    }

    fn centered(&mut self, area: Area, label: &Label) {
        let (x, y) = area.center();
        let fonts = [Font::regular(if label.text().chars().count() == 1 { 17 } else { 14 }), SMALL];
        _ = fonts
            .into_iter()
            .find_map(|font| self.drawing.label(Pen::center((x, y + 5), font), label, area.width));
    }

    fn row(&mut self, row: &'a Row, scale: &Scale, area: Area) {
        let slots = || {
            scale.slots.iter().map(|it| (it, Area { x: area.x + it.x, width: it.width, ..area }))
        };
        let (x, middle) = (|at: u64| area.x + scale.position(at), area.center().1);
        let extent =
            |span: &Span| Area { x: x(span.from), width: x(span.to) - x(span.from), ..area };
        let mut end = area.x + scale.width;
        match &row.content {
            Content::Offsets => {
                for (slot, own) in slots() {
                    let text = if slot.column.is_some() {
                        slot.from.to_string()
                    } else {
                        format!("+{}", slot.to - slot.from)
                    };
                    self.drawing.text(
                        Pen::center((own.center().0, middle + 5), SMALL),
                        "dim",
                        &text,
                    );
                }
            }
            Content::Records(records, watermark) => {
                end = area.x;
                for (slot, own) in slots() {
                    let Some(cell) = slot.column.and_then(|it| records.get(it)) else { continue };
                    match cell {
                        Some(record) => self.figure_record(
                            row,
                            (Offset(slot.from), record),
                            own.inset(0, SPACING / 2),
                        ),
                        None if slot.from == 0 && row.process.is_some() => {
                            self.centered(own, &Label::new("empty", Tone::Dim));
                        }
                        None => continue,
                    }
                    end = own.right() + SPACING;
                }
                if let Some(x) = watermark.filter(|at| scale.contains(*at)).map(x) {
                    self.drawing.path(
                        Layer::Marker,
                        "rule leader",
                        &format!("M{x} {}v{}", area.y, area.height),
                    );
                    end = end.max(x);
                }
            }
            Content::Marks(marks) => {
                for (mark, own) in slots()
                    .filter_map(|(slot, own)| Some((marks.get(slot.column?)?.as_ref()?, own)))
                {
                    let badge = match mark.tone {
                        Tone::Good => Some("done"),
                        Tone::Bad => Some("missing"),
                        _ => None,
                    };
                    if let Some(class) = badge {
                        self.drawing.rect(Layer::Slot, class, own.inset(-2, 3), 6);
                    }
                    self.centered(own.inset(-3, 0), mark);
                }
            }
            Content::Ticks(ticks) => {
                let mut taken: Vec<Area> = Vec::new();
                for (at, label) in ticks {
                    let width = label_width(Some(label), TEXT).min(scale.width);
                    let places = [-6, 6, -18].map(|shift| Area {
                        x: (x(*at) + shift).clamp(area.x, end - width),
                        width,
                        ..area
                    });
                    if let Some(place) =
                        places.into_iter().find(|it| taken.iter().all(|other| !other.overlaps(*it)))
                    {
                        self.drawing.label(Pen::left((place.x, middle + 5), TEXT), label, width);
                        taken.push(place.inset(-4, 0));
                    }
                }
            }
            Content::Pointer { at, label, .. } => self.pill(x(*at), area, label),
            Content::Brackets(spans) => {
                for (span, own) in
                    spans.iter().map(|it| (it, extent(it).inset(3, 0))).filter(|it| it.1.width > 0)
                {
                    let data = format!("M{} {}v-6h{}v6", own.x, own.bottom(), own.width);
                    self.drawing.path(
                        Layer::Marker,
                        &format!("rule thin {}", span.label.tone.name()),
                        &data,
                    );
                    self.centered(Area { height: own.height - 8, ..own }, &span.label);
                }
            }
            Content::Band(spans) => {
                spans.iter().for_each(|span| self.span(span, extent(span).inset(0, 2)));
            }
            Content::Chain(stages) => self.chain(stages, area),
            _ => {}
        }
        if let Some(note) = row.note.as_ref().filter(|_| !self.is_stacked()) {
            let beyond = area.x + scale.width + 4;
            let end = if beyond + label_width(Some(note), TEXT) + SPACING <= area.right() {
                beyond
            } else {
                end
            };
            self.drawing.label(
                Pen::left((end + SPACING, middle + 5), TEXT),
                note,
                area.right() - end - SPACING,
            );
        }
    }

    fn pill(&mut self, x: i64, area: Area, label: &Label) {
        let font = Font::bold(12);
        let Some(text) = font.wording(label, area.width - 16) else { return };
        let width = font.width(text) + 16;
        let own =
            Area { x: (x - 12).min(area.right() - width).max(area.x), width, ..area }.inset(0, 3);
        let (fill, ink) =
            if label.tone == Tone::Dim { ("card", "dim") } else { (label.tone.name(), "inverse") };
        self.drawing.rect(Layer::Record, fill, own, 11);
        self.drawing.text(Pen::center((own.center().0, own.center().1 + 4), font), ink, text);
    }

    fn span(&mut self, span: &Span, area: Area) {
        let area = Area { width: (area.width - 1).max(2), ..area };
        let Some(color) = span.color else {
            self.drawing.rect(
                Layer::Record,
                if span.label.tone == Tone::Bad { "missing" } else { "record removed" },
                area,
                3,
            );
            return self.centered(area, &span.label);
        };
        let tint = self.tint();
        self.drawing.rect(Layer::Record, &format!("record k{color} stored{tint}"), area, 3);
        let (font, (x, y)) = (Font::bold(13), area.center());
        let text = font.wording(&span.label, area.width - 4).unwrap_or_default();
        self.drawing.text(
            Pen::center((x, y + 5), font),
            &format!("key k{color} stored{tint}"),
            text,
        );
    }

    fn chain(&mut self, stages: &[Label], area: Area) {
        let is_long =
            stages.iter().map(|it| label_width(Some(it), NAME) + 50).sum::<i64>() <= area.width;
        let (mut x, font) = (area.x + SPACING, if is_long { NAME } else { Font::bold(12) });
        for (index, stage) in stages.iter().enumerate() {
            let text =
                if is_long { stage.text() } else { stage.texts.last().map_or("", String::as_str) };
            let own = Area { x, width: font.width(text) + 16, ..area }.inset(0, 4);
            if index > 0 {
                self.drawing.path(
                    Layer::Link,
                    "link",
                    &format!("M{} {}h18m-6 -5l6 5l-6 5", x - 22, own.center().1),
                );
            }
            self.drawing.rect(Layer::Card, "card", own, 8);
            self.drawing.text(
                Pen::center((own.center().0, own.center().1 + 5), font),
                stage.tone.name(),
                text,
            );
            x = own.right() + 26;
        }
    }

    fn figure_record(&mut self, row: &'a Row, (offset, record): (Offset, &Record), area: Area) {
        let class = match record.state {
            RecordState::Removed => "removed",
            RecordState::CommitMarker | RecordState::AbortMarker => "marker",
            RecordState::Lost => "lost",
            RecordState::Aborted => "aborted",
            RecordState::Pending | RecordState::Open => "pending",
            RecordState::Stored | RecordState::Duplicate | RecordState::Tombstone => "stored",
        };
        let first_part = self.drawing.parts.len();
        let tint = self.tint();
        self.chip(area, (&record.key, &record.note), &format!("k{} {class}{tint}", record.color));
        let broker = row.name.as_ref().and_then(|it| it.texts.last()).map_or("", String::as_str);
        if let Some(partition) =
            self.diagram.partitions.iter().find(|it| Some(it.id) == row.partition)
        {
            self.slots.insert((partition.id, broker, offset), area.center());
            self.finish_record(
                (area, area.inset(-SPACING / 2, 0)),
                (partition, broker),
                (offset, record),
                first_part,
            );
        }
    }

    /// Lets each record travel from its sender to its place, or on to its consumer.
    fn figure_moves(&mut self, record_height: i64) {
        for link in &self.diagram.links {
            let (LinkKind::Write(id) | LinkKind::Replicate(id) | LinkKind::Read(id)) = link.kind
            else {
                continue;
            };
            for message in link.messages.iter().take(6) {
                let end = |name: &str| {
                    let slot = message
                        .offset
                        .and_then(|offset| self.slots.get(&(id, name, offset)).copied());
                    slot.or_else(|| self.cards.get(name).map(|it| it.center()))
                };
                let Some((from, to)) = end(&link.from).zip(end(&link.to)) else { continue };
                // The arrow passes beside the offset of the record.
                let (x, top) = (to.0 - 16, to.1 - record_height / 2 - 2);
                let is_write = matches!(link.kind, LinkKind::Write(_))
                    && !message.is_response
                    && self.slots.values().any(|it| *it == to);
                if is_write
                    && from.1 < top
                    && self.diagram.figure.iter().all(|it| it.above.len() == 1)
                    && !self.is_stacked()
                    && self.diagram.figure.iter().all(|it| it.panels.len() == 1)
                {
                    let data = format!("M{} {}H{x}V{top}m-6 -8l6 8l6 -8", from.0, from.1);
                    self.drawing.path(Layer::Link, "link active", &data);
                }
                let reader = self.cards.get(link.to.as_str()).filter(|it| it.y > from.1);
                if let Some(card) = reader
                    && matches!(link.kind, LinkKind::Read(_))
                    && !self.is_stacked()
                    && self.slots.values().any(|it| *it == from)
                    && self.diagram.figure.iter().all(|it| it.panels.len() == 1)
                {
                    let (x, y) = (from.0 - 18, from.1 + record_height / 2);
                    let data =
                        format!("M{x} {y}V{}H{}V{}m-5 -6l5 6l5 -6", card.y - 10, to.0, card.y);
                    self.drawing.path(Layer::Link, "link active", &data);
                }
                let class = message
                    .color
                    .map_or_else(|| "response".to_owned(), |it| format!("k{it} stored"));
                let font = Font::bold(13);
                let svg = rect_svg(
                    &format!("record traveling {class}"),
                    Area::around((0, 0), (font.width(&message.label) + 16, 28)),
                    6,
                ) + &Pen::center((0, 5), font)
                    .svg(&format!("key {class}"), &message.label);
                let points = if message.is_response { vec![to, from] } else { vec![from, to] };
                self.drawing.moves.push(Move { svg, points, is_dropped: false });
            }
        }
    }
}
