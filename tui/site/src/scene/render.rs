//! Draws the animation that follows one record.
//!
//! The keyframes are computed from the [`Schedule`].

use std::fmt::Write as _;

use tribunal::trace::narration::caption::{Actor, Badge};

use super::keyframes::{FADE, Keyframe, SvgDocument, SvgElement, card, fitted_text, path, text, with_arrowhead};
use super::layout::{Point, SceneLayout};
use super::participants::SceneParticipants;
use super::schedule::{Appearance, Movement, Schedule};
use super::step::{Anchor, MOVE_MS, MovingItem, Overlay, Participant};
use super::targets::links;

/// The space that a standalone SVG file reserves for the caption above the drawing and for the note about omitted details below it.
const TOP_MARGIN: i64 = 60;
const BOTTOM_MARGIN: i64 = 26;
/// The duration and distance of the drop animation that is played when a record is removed from a log.
const FALL: (i64, i64) = (650, 46);
/// The size of a moving record, as a percentage of its normal size.
const MOVING_SCALE: i64 = 125;
struct Renderer<'a> {
    layout: &'a SceneLayout,
    schedule: &'a Schedule,
    participants: &'a SceneParticipants,
    change_times: Vec<i64>,
    elements: Vec<SvgElement>,
}

/// Returns the SVG source. A standalone file includes the captions and honors `prefers-reduced-motion`, whereas the web page
/// handles both itself.
pub(super) fn render_svg(
    layout: &SceneLayout,
    schedule: &Schedule,
    participants: &SceneParticipants,
    title: &str,
    is_file: bool,
) -> String {
    let mut film = Renderer { layout, schedule, participants, change_times: schedule.change_times(), elements: Vec::new() };
    film.draw_background();
    film.draw_links();
    film.draw_brokers();
    film.draw_clients();
    schedule.spans.iter().for_each(|span| film.draw_span(span));
    schedule.movements.iter().for_each(|movement| film.draw_movement(movement, !is_file));
    if is_file {
        let (middle, max_width) = (layout.size.0 / 2, layout.size.0 - 20);
        for sentence in &schedule.sentences {
            let is_caption_active = |time| opacity_for((sentence.from..sentence.until).contains(&time));
            film.put_while(
                6,
                fitted_text((0, 0), &sentence.text, "say", "middle", (27, max_width)),
                (middle, -22),
                is_caption_active,
            );
        }
        film.put(6, fitted_text((0, 0), &participants.omitted, "soft", "middle", (14, max_width)), (middle, layout.size.1 + 20));
    }
    film.write(title, is_file)
}

impl Renderer<'_> {
    /// Adds an element that does not move and whose opacity, in percent, is a function of the time in milliseconds.
    ///
    /// CSS needs keyframes instead of a function. The opacity can change only where a caption begins or at one of the `turns`, so the
    /// function is sampled at those times, and each change becomes a fade.
    fn put_while(&mut self, layer: usize, svg: String, place: Point, opacity: impl Fn(i64) -> i64) {
        let edges = self.schedule.sentences.iter().map(|sentence| sentence.from);
        let mut times: Vec<i64> = self.change_times.iter().copied().chain(edges).collect();
        times.sort_unstable();
        times.dedup();
        let mut keys: Vec<Keyframe> = Vec::new();
        for at in times {
            let now = opacity(at);
            // End any fade that is still in progress, because keyframes must be in chronological order.
            if let Some(last) = keys.last_mut().filter(|last| last.opacity != now && last.at >= at) {
                last.at = at - 1;
            }
            let before = keys.last().map(|key| key.opacity);
            if before == Some(now) {
                continue;
            }
            let key = |at, opacity| Keyframe { at, place, size: 100, opacity };
            // A fade needs two keyframes, because CSS would otherwise interpolate all the way from the previous change.
            keys.extend(before.map(|before| key(at, before)));
            keys.push(key(if before.is_some() { at + FADE } else { at }, now));
        }
        self.elements.push(SvgElement { layer, svg, keys });
    }

    fn put(&mut self, layer: usize, svg: String, place: Point) {
        self.put_while(layer, svg, place, |_| 100);
    }

    fn draw_background(&mut self) {
        let kafka = self.layout.kafka;
        let (width, height) = (kafka.width, kafka.height);
        let name = if self.layout.is_tall {
            // Place the label between the consumer links and the bottom broker.
            text(self.layout.broker(1).x - 8 - kafka.middle().0, height / 2 - 12, "Kafka", "area", "end")
        } else {
            text(width / 2 - 20, 36 - height / 2, "Kafka", "area", "end")
        };
        self.put(0, card("kafka", (width, height), 20) + &name, kafka.middle());
        let controller = self.layout.controller;
        let name = text(0, 5, "controller", if self.layout.is_tall { "tiny" } else { "soft" }, "middle");
        let svg = card("card", (controller.width, controller.height), 13) + &name;
        // The vertical layouts have little room, so they show the controller only during an election.
        let elections: Vec<i64> = self
            .schedule
            .movements
            .iter()
            .filter(|movement| movement.item == MovingItem::LeaderStar)
            .map(|movement| movement.at)
            .collect();
        let is_active = |time: i64| elections.iter().any(|at| (at - FADE..at + MOVE_MS).contains(&time));
        if self.layout.is_tall {
            self.change_times.extend(elections.iter().flat_map(|at| [at - FADE, at + MOVE_MS]));
            self.put_while(1, svg, controller.middle(), |time| opacity_for(is_active(time)));
        } else {
            self.put(1, svg, controller.middle());
        }
    }

    /// Draws the network links. A link is visible only while it is in use or has failed.
    fn draw_links(&mut self) {
        let schedule = self.schedule;
        for link in links(self.participants) {
            self.put_while(0, path("link", &self.layout.link(link.0, link.1)), (0, 0), |time| match schedule.is_used(link, time) {
                true if schedule.is_link_up(link, time) => 100,
                false if !schedule.is_link_failed(link, time) => 0,
                _ => 35,
            });
        }
    }

    /// Returns the SVG for a broker's empty slots and their offsets, relative to the center of the broker.
    fn slots(&self, broker: usize) -> String {
        let middle = self.layout.broker(broker).middle();
        let slot = |(slot, offset): (usize, &tribunal::ids::Offset)| {
            let (x, y) = self.layout.point(Anchor::Slot { broker, slot });
            let (x, y) = (x - middle.0, y - middle.1);
            let number = text(x, y + self.layout.slot.1 / 2 + 11, &offset.to_string(), "tiny", "middle");
            format!("<g transform=\"translate({x} {y})\">{}</g>{number}", card("slot", inner_size(self.layout.slot), 7))
        };
        self.participants.offsets.iter().enumerate().map(slot).collect()
    }

    /// Returns the SVG for a broker's name and badge, relative to the center of the broker. `indent` leaves room for the leader's
    /// star.
    fn heading(&self, broker: usize, indent: i64, badge: Badge, class: &str) -> String {
        let area = self.layout.broker(broker);
        let top = 28 - area.height / 2;
        text(
            14 + indent - area.width / 2,
            top,
            self.participants.actor(Participant::Broker(broker)).title(),
            &format!("name {class}"),
            "start",
        ) + &text(area.width / 2 - 14, top, &badge.to_string(), &format!("soft {class}"), "end")
    }

    fn draw_brokers(&mut self) {
        let schedule = self.schedule;
        for broker in 0..self.participants.brokers.len() {
            let area = self.layout.broker(broker);
            let (middle, size) = (area.middle(), (area.width, area.height));
            let is_up = move |time| !schedule.is_down(Participant::Broker(broker), time);
            let leads = move |time| opacity_for(is_up(time) && schedule.leads(broker, time));
            self.put(1, card("card", size, 10) + &self.slots(broker), middle);
            self.put_while(1, card("lead", size, 10) + &self.heading(broker, 22, Badge::Leader, ""), middle, leads);
            let role = if self.participants.replicas.contains(&broker) { Badge::Follower } else { Badge::NoReplica };
            self.put_while(1, self.heading(broker, 0, role, ""), middle, |time| {
                opacity_for(is_up(time) && !schedule.leads(broker, time))
            });
            self.put_while(3, STAR.to_owned(), self.layout.point(Anchor::LeaderStar(broker)), leads);
        }
    }

    fn draw_clients(&mut self) {
        for client in [Participant::Producer].into_iter().chain((0..self.participants.consumers.len()).map(Participant::Consumer)) {
            let (area, actor) = (self.layout.area(client), self.participants.actor(client));
            let (x, y) = (12 - area.width / 2, -area.height / 2);
            let (baseline, max_width) = match (self.layout.is_flat(client), self.layout.is_tall) {
                (true, _) => (-2, area.width * 25 / 100),
                (false, true) => (y + 22, area.width * 35 / 100),
                (false, false) => (y + 32, area.width - 64),
            };
            let mut svg = card("card", (area.width, area.height), 18);
            svg += &fitted_text(
                (x, baseline),
                actor.title(),
                "name",
                "start",
                (if self.layout.is_small { 17 } else { 20 }, max_width),
            );
            let icon = match actor {
                Actor::Shop => Some(BASKET),
                Actor::Warehouse => Some(HOUSE),
                _ => None,
            };
            if let Some(icon) = icon.filter(|_| !self.layout.is_tall) {
                let _ =
                    write!(svg, "<path class=\"icon\" transform=\"translate({} {})\" d=\"{icon}\"/>", area.width / 2 - 44, y + 14);
            }
            self.put(1, svg, area.middle());
        }
    }

    fn highlight_class(&self, record: usize) -> &'static str {
        if record == self.participants.followed { "hero" } else { "plain" }
    }

    fn key(&self, record: usize, class: &str, size: Point) -> String {
        let key = self.participants.records.get(record).map_or("", |record| record.key.as_str());
        fitted_text((0, 6), key, &format!("key {class}"), "middle", (if self.layout.is_small { 14 } else { 17 }, size.0 - 6))
    }

    fn record(&self, record: usize, size: Point) -> String {
        let class = self.highlight_class(record);
        card(&format!("rec {class}"), size, 7) + &self.key(record, class, size)
    }

    fn placeholder(&self, record: usize, size: Point) -> String {
        card("hole", size, 7) + &self.key(record, "ghost", size)
    }

    fn draw_span(&mut self, span: &Appearance) {
        let (schedule, layout) = (self.schedule, self.layout);
        let is_visible = |time| opacity_for(span.is_at(time));
        let font_size = if layout.is_small { 12 } else { 14 };
        // A crashed broker keeps its records on disk, so dim the records instead of hiding them.
        let on = |node| move |time| if schedule.is_down(node, time) { is_visible(time) * 55 / 100 } else { is_visible(time) };
        match &span.overlay {
            &Overlay::Record { broker, slot, record } => {
                let place = layout.point(Anchor::Slot { broker, slot });
                self.put_while(2, self.record(record, inner_size(layout.slot)), place, on(Participant::Broker(broker)));
                if let Some(element) = self.elements.last_mut().filter(|_| span.falls) {
                    element.keys.retain(|key| key.at < span.until);
                    element.keys.push(Keyframe { at: span.until, place, size: 100, opacity: 100 });
                    element.keys.push(Keyframe {
                        at: span.until + FALL.0,
                        place: (place.0, place.1 + FALL.1),
                        size: 75,
                        opacity: 0,
                    });
                }
            }
            &Overlay::Placeholder { broker, slot, record } => {
                self.put_while(
                    2,
                    self.placeholder(record, inner_size(layout.slot)),
                    layout.point(Anchor::Slot { broker, slot }),
                    is_visible,
                );
            }
            &Overlay::SlotBadge { broker, slot, badge } => {
                let svg = text(0, -layout.slot.1 / 2 - 2, &badge.to_string(), "tiny mark", "middle");
                self.put_while(2, svg, layout.point(Anchor::Slot { broker, slot }), on(Participant::Broker(broker)));
            }
            &Overlay::ListEntry { client, record, is_missing } => {
                let svg = if is_missing { self.placeholder(record, layout.chip) } else { self.record(record, layout.chip) };
                self.put_while(2, svg, layout.point(Anchor::ListEntry(client, record)), on(client));
            }
            Overlay::Note { client, record, badge } => {
                let max_width = if layout.is_small && layout.is_flat(*client) { 64 } else { 104 };
                let svg = fitted_text((layout.chip.0 / 2 + 4, 5), &badge.to_string(), "note", "start", (font_size, max_width));
                self.put_while(2, svg, layout.point(Anchor::ListEntry(*client, *record)), on(*client));
            }
            Overlay::Status(client, status) => {
                let area = layout.area(*client);
                let (place, anchor, max_width) = match (layout.is_flat(*client), layout.is_tall) {
                    (true, _) => ((area.x + 12, area.middle().1 + 17), "start", area.width * 25 / 100),
                    (false, true) => ((area.x + area.width - 12, area.y + 22), "end", area.width / 2),
                    (false, false) => ((area.x + 12, area.y + 54), "start", area.width - 24),
                };
                self.put_while(
                    2,
                    fitted_text((0, 0), &status.to_string(), "soft", anchor, (font_size, max_width)),
                    place,
                    is_visible,
                );
            }
            &Overlay::Down(node, outage) => {
                let area = layout.area(node);
                let svg = match node {
                    Participant::Broker(broker) => {
                        card("card off", (area.width, area.height), 10)
                            + &self.slots(broker)
                            + &self.heading(broker, 0, Badge::Down(outage), "offtext")
                    }
                    _ => card("away", (area.width, area.height), 18),
                };
                self.put_while(1, svg, area.middle(), is_visible);
            }
            Overlay::LinkFailure(link) => self.put_while(3, GAP.to_owned(), layout.middle_of(*link), is_visible),
            Overlay::Leader(_) => {}
        }
    }

    /// Draws an item that moves along the link between two boxes. The keyframes are evenly spaced in time, and the item moves
    /// fastest halfway along the path. If `has_arrow` is set, an arrow is also drawn, which the web page shows when motion is
    /// disabled.
    fn draw_movement(&mut self, movement: &Movement, has_arrow: bool) {
        let Movement { item, from, to, is_lost, at } = *movement;
        let link = from.node().zip(to.node()).map(|(from, to)| self.layout.link(from, to)).unwrap_or_default();
        let end = (!is_lost).then(|| self.layout.point(to));
        let points: Vec<Point> = [self.layout.point(from)].into_iter().chain(link.iter().copied()).chain(end).collect();
        let (svg, scale) = match item {
            MovingItem::Record(record) => (self.record(record, inner_size(self.layout.slot)), MOVING_SCALE),
            MovingItem::Ack(record) => {
                let label = text(0, 5, &Badge::Acknowledged.to_string(), "note", "middle");
                (card(&format!("ans {}", self.highlight_class(record)), (86, 32), 16) + &label, MOVING_SCALE)
            }
            MovingItem::LeaderStar => (STAR.to_owned(), 190),
        };
        let keys = super::keyframes::movement_keyframes(&points, at, scale, is_lost);
        if let (false, MovingItem::Record(record) | MovingItem::Ack(record)) = (link.is_empty(), item) {
            let (keyframe, key) = (self.highlight_class(record), |at, opacity| Keyframe { at, place: (0, 0), size: 100, opacity });
            let keys = vec![key(at, 0), key(at + FADE, 100), key(at + MOVE_MS - FADE, 100), key(at + MOVE_MS, 0)];
            self.elements.push(SvgElement { layer: 0, svg: path(&format!("trail {keyframe}"), &link), keys });
            if let Some(caption) = self.schedule.sentences.iter().find(|sentence| has_arrow && at < sentence.until) {
                let keys =
                    vec![key(caption.from, 0), key(caption.from + 1, 100), key(caption.until - 1, 100), key(caption.until, 0)];
                self.elements.push(SvgElement {
                    layer: 4,
                    svg: path(&format!("arrow {keyframe}"), &with_arrowhead(link, 14)),
                    keys,
                });
            }
        }
        self.elements.push(SvgElement { layer: 5, svg, keys });
    }

    fn write(self, title: &str, is_file: bool) -> String {
        let description = self.schedule.sentences.iter().map(|sentence| sentence.text.as_str()).collect::<Vec<_>>().join(" ");
        let (mut size, mut top) = ((self.layout.size.0, self.layout.size.1 + 4), 0);
        if is_file {
            (top, size.1) =
                (-TOP_MARGIN, size.1 + TOP_MARGIN + if self.participants.omitted.is_empty() { 0 } else { BOTTOM_MARGIN });
        }
        let class = if self.layout.is_small { "small" } else { "" };
        SvgDocument {
            title,
            description: &description,
            size,
            top,
            length: self.schedule.length,
            class,
            style_sheet: STYLE_SHEET,
            is_file,
        }
        .write(&self.elements)
    }
}

fn opacity_for(is_shown: bool) -> i64 {
    if is_shown { 100 } else { 0 }
}

/// Returns the size of a record inside a slot, leaving a margin on every side.
fn inner_size(size: Point) -> Point {
    (size.0 - 6, size.1 - 6)
}

const STAR: &str =
    "<path class=\"star\" d=\"M0 -10L2.9 -3.6L9.8 -2.9L4.6 1.8L6.1 8.6L0 5.1L-6.1 8.6L-4.6 1.8L-9.8 -2.9L-2.9 -3.6Z\"/>";
const GAP: &str = "<circle class=\"gap\" r=\"14\"/><path class=\"cross\" d=\"M-7 -7L7 7M7 -7L-7 7\"/>";
const BASKET: &str = "M2 10L5 2H25L28 10A4.3 4.3 0 0 1 19.3 10A4.3 4.3 0 0 1 10.7 10A4.3 4.3 0 0 1 2 10ZM5 17V28H25V17";
const HOUSE: &str = "M2 11L15 3L28 11V28H2ZM9 28V16H21V28M9 22H21";

/// The style sheet. Records are blue, the followed record is orange, and everything else is monochrome. No information is conveyed
/// by color alone.
const STYLE_SHEET: &str = include_str!("look.css");
