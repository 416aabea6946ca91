//! Draws the animation that follows one record.
//!
//! The keyframes are computed from the [`Schedule`].

use std::fmt::Write as _;

use tribunal::trace::narration::caption::{Actor, Badge};

use super::cast::SceneCast;
use super::keyframes::{FADE, Keyframe, Piece, Sheet, card, fitted, path, text, with_head};
use super::moment::{FLIGHT, Flying, Overlay, Participant, Spot};
use super::places::{Places, Point};
use super::plan::{Appearance, Movement, Schedule};
use super::targets::links;

/// The space that a standalone SVG file reserves for the caption above the drawing and for the note about omitted details below it.
const ABOVE: i64 = 60;
const BELOW: i64 = 26;
/// The duration and distance of the drop animation that is played when a record is removed from a log.
const FALL: (i64, i64) = (650, 46);
/// The size of a moving record, as a percentage of its normal size.
const GROWN: i64 = 125;
struct Film<'a> {
    places: &'a Places,
    plan: &'a Schedule,
    cast: &'a SceneCast,
    turns: Vec<i64>,
    pieces: Vec<Piece>,
}

/// Returns the SVG source. A standalone file includes the captions and honors `prefers-reduced-motion`, whereas the web page
/// handles both itself.
pub(super) fn film(places: &Places, plan: &Schedule, cast: &SceneCast, title: &str, is_file: bool) -> String {
    let mut film = Film { places, plan, cast, turns: plan.turns(), pieces: Vec::new() };
    film.draw_ground();
    film.draw_links();
    film.draw_machines();
    film.draw_clients();
    plan.spans.iter().for_each(|span| film.draw_span(span));
    plan.flights.iter().for_each(|flight| film.draw_flight(flight, !is_file));
    if is_file {
        let (middle, room) = (places.size.0 / 2, places.size.0 - 20);
        for sentence in &plan.sentences {
            let is_said = |time| shown((sentence.from..sentence.until).contains(&time));
            film.put_while(6, fitted((0, 0), &sentence.text, "say", "middle", (27, room)), (middle, -22), is_said);
        }
        film.put(6, fitted((0, 0), &cast.left_out, "soft", "middle", (14, room)), (middle, places.size.1 + 20));
    }
    film.write(title, is_file)
}

impl Film<'_> {
    /// Adds an element that does not move and whose opacity, in percent, is a function of the time in milliseconds.
    ///
    /// CSS needs keyframes instead of a function. The opacity can change only where a caption begins or at one of the `turns`, so the
    /// function is sampled at those times, and each change becomes a fade.
    fn put_while(&mut self, layer: usize, svg: String, place: Point, opacity: impl Fn(i64) -> i64) {
        let edges = self.plan.sentences.iter().map(|sentence| sentence.from);
        let mut times: Vec<i64> = self.turns.iter().copied().chain(edges).collect();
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
        self.pieces.push(Piece { layer, svg, keys });
    }

    fn put(&mut self, layer: usize, svg: String, place: Point) {
        self.put_while(layer, svg, place, |_| 100);
    }

    fn draw_ground(&mut self) {
        let kafka = self.places.kafka;
        let (width, height) = (kafka.width, kafka.height);
        let name = if self.places.is_tall {
            // Place the label between the consumer links and the bottom broker.
            text(self.places.broker(1).x - 8 - kafka.middle().0, height / 2 - 12, "Kafka", "area", "end")
        } else {
            text(width / 2 - 20, 36 - height / 2, "Kafka", "area", "end")
        };
        self.put(0, card("kafka", (width, height), 20) + &name, kafka.middle());
        let controller = self.places.controller;
        let name = text(0, 5, "controller", if self.places.is_tall { "tiny" } else { "soft" }, "middle");
        let svg = card("card", (controller.width, controller.height), 13) + &name;
        // The vertical layouts have little room, so they show the controller only during an election.
        let acts: Vec<i64> =
            self.plan.flights.iter().filter(|flight| flight.what == Flying::Star).map(|flight| flight.at).collect();
        let is_there = |time: i64| acts.iter().any(|at| (at - FADE..at + FLIGHT).contains(&time));
        if self.places.is_tall {
            self.turns.extend(acts.iter().flat_map(|at| [at - FADE, at + FLIGHT]));
            self.put_while(1, svg, controller.middle(), |time| shown(is_there(time)));
        } else {
            self.put(1, svg, controller.middle());
        }
    }

    /// Draws the network links. A link is visible only while it is in use or has failed.
    fn draw_links(&mut self) {
        let plan = self.plan;
        for link in links(self.cast) {
            self.put_while(0, path("link", &self.places.link(link.0, link.1)), (0, 0), |time| match plan.is_used(link, time) {
                true if plan.works(link, time) => 100,
                false if !plan.is_cut(link, time) => 0,
                _ => 35,
            });
        }
    }

    /// Returns the SVG for a broker's empty slots and their offsets, relative to the center of the broker.
    fn slots(&self, broker: usize) -> String {
        let middle = self.places.broker(broker).middle();
        let slot = |(slot, offset): (usize, &tribunal::ids::Offset)| {
            let (x, y) = self.places.point(Spot::Slot { broker, slot });
            let (x, y) = (x - middle.0, y - middle.1);
            let number = text(x, y + self.places.slot.1 / 2 + 11, &offset.to_string(), "tiny", "middle");
            format!("<g transform=\"translate({x} {y})\">{}</g>{number}", card("slot", inner(self.places.slot), 7))
        };
        self.cast.offsets.iter().enumerate().map(slot).collect()
    }

    /// Returns the SVG for a broker's name and badge, relative to the center of the broker. `indent` leaves room for the leader's
    /// star.
    fn heading(&self, broker: usize, indent: i64, badge: Badge, class: &str) -> String {
        let area = self.places.broker(broker);
        let top = 28 - area.height / 2;
        text(
            14 + indent - area.width / 2,
            top,
            self.cast.actor(Participant::Broker(broker)).title(),
            &format!("name {class}"),
            "start",
        ) + &text(area.width / 2 - 14, top, &badge.to_string(), &format!("soft {class}"), "end")
    }

    fn draw_machines(&mut self) {
        let plan = self.plan;
        for broker in 0..self.cast.brokers.len() {
            let area = self.places.broker(broker);
            let (middle, size) = (area.middle(), (area.width, area.height));
            let is_up = move |time| !plan.is_down(Participant::Broker(broker), time);
            let leads = move |time| shown(is_up(time) && plan.leads(broker, time));
            self.put(1, card("card", size, 10) + &self.slots(broker), middle);
            self.put_while(1, card("lead", size, 10) + &self.heading(broker, 22, Badge::Leader, ""), middle, leads);
            let role = if self.cast.replicas.contains(&broker) { Badge::Follower } else { Badge::NoReplica };
            self.put_while(1, self.heading(broker, 0, role, ""), middle, |time| shown(is_up(time) && !plan.leads(broker, time)));
            self.put_while(3, STAR.to_owned(), self.places.point(Spot::Star(broker)), leads);
        }
    }

    fn draw_clients(&mut self) {
        for client in [Participant::Shop].into_iter().chain((0..self.cast.readers.len()).map(Participant::Reader)) {
            let (area, actor) = (self.places.area(client), self.cast.actor(client));
            let (x, y) = (12 - area.width / 2, -area.height / 2);
            let (baseline, room) = match (self.places.is_flat(client), self.places.is_tall) {
                (true, _) => (-2, area.width * 25 / 100),
                (false, true) => (y + 22, area.width * 35 / 100),
                (false, false) => (y + 32, area.width - 64),
            };
            let mut svg = card("card", (area.width, area.height), 18);
            svg += &fitted((x, baseline), actor.title(), "name", "start", (if self.places.is_small { 17 } else { 20 }, room));
            let icon = match actor {
                Actor::Shop => Some(BASKET),
                Actor::Warehouse => Some(HOUSE),
                _ => None,
            };
            if let Some(icon) = icon.filter(|_| !self.places.is_tall) {
                let _ =
                    write!(svg, "<path class=\"icon\" transform=\"translate({} {})\" d=\"{icon}\"/>", area.width / 2 - 44, y + 14);
            }
            self.put(1, svg, area.middle());
        }
    }

    fn hero(&self, record: usize) -> &'static str {
        if record == self.cast.followed { "hero" } else { "plain" }
    }

    fn key(&self, record: usize, class: &str, size: Point) -> String {
        let key = self.cast.records.get(record).map_or("", |record| record.key.as_str());
        fitted((0, 6), key, &format!("key {class}"), "middle", (if self.places.is_small { 14 } else { 17 }, size.0 - 6))
    }

    fn record(&self, record: usize, size: Point) -> String {
        let look = self.hero(record);
        card(&format!("rec {look}"), size, 7) + &self.key(record, look, size)
    }

    fn hole(&self, record: usize, size: Point) -> String {
        card("hole", size, 7) + &self.key(record, "ghost", size)
    }

    fn draw_span(&mut self, span: &Appearance) {
        let (plan, places) = (self.plan, self.places);
        let is_seen = |time| shown(span.is_at(time));
        let letters = if places.is_small { 12 } else { 14 };
        // A crashed broker keeps its records on disk, so dim the records instead of hiding them.
        let on = |node| move |time| if plan.is_down(node, time) { is_seen(time) * 55 / 100 } else { is_seen(time) };
        match &span.seen {
            &Overlay::Record { broker, slot, record } => {
                let place = places.point(Spot::Slot { broker, slot });
                self.put_while(2, self.record(record, inner(places.slot)), place, on(Participant::Broker(broker)));
                if let Some(piece) = self.pieces.last_mut().filter(|_| span.falls) {
                    piece.keys.retain(|key| key.at < span.until);
                    piece.keys.push(Keyframe { at: span.until, place, size: 100, opacity: 100 });
                    piece.keys.push(Keyframe { at: span.until + FALL.0, place: (place.0, place.1 + FALL.1), size: 75, opacity: 0 });
                }
            }
            &Overlay::Hole { broker, slot, record } => {
                self.put_while(2, self.hole(record, inner(places.slot)), places.point(Spot::Slot { broker, slot }), is_seen);
            }
            &Overlay::Mark { broker, slot, badge } => {
                let svg = text(0, -places.slot.1 / 2 - 2, &badge.to_string(), "tiny mark", "middle");
                self.put_while(2, svg, places.point(Spot::Slot { broker, slot }), on(Participant::Broker(broker)));
            }
            &Overlay::Line { client, record, is_missing } => {
                let svg = if is_missing { self.hole(record, places.chip) } else { self.record(record, places.chip) };
                self.put_while(2, svg, places.point(Spot::Line(client, record)), on(client));
            }
            Overlay::Note { client, record, badge } => {
                let room = if places.is_small && places.is_flat(*client) { 64 } else { 104 };
                let svg = fitted((places.chip.0 / 2 + 4, 5), &badge.to_string(), "note", "start", (letters, room));
                self.put_while(2, svg, places.point(Spot::Line(*client, *record)), on(*client));
            }
            Overlay::Status(client, status) => {
                let area = places.area(*client);
                let (place, anchor, room) = match (places.is_flat(*client), places.is_tall) {
                    (true, _) => ((area.x + 12, area.middle().1 + 17), "start", area.width * 25 / 100),
                    (false, true) => ((area.x + area.width - 12, area.y + 22), "end", area.width / 2),
                    (false, false) => ((area.x + 12, area.y + 54), "start", area.width - 24),
                };
                self.put_while(2, fitted((0, 0), &status.to_string(), "soft", anchor, (letters, room)), place, is_seen);
            }
            &Overlay::Down(node, outage) => {
                let area = places.area(node);
                let svg = match node {
                    Participant::Broker(broker) => {
                        card("card off", (area.width, area.height), 10)
                            + &self.slots(broker)
                            + &self.heading(broker, 0, Badge::Down(outage), "offtext")
                    }
                    _ => card("away", (area.width, area.height), 18),
                };
                self.put_while(1, svg, area.middle(), is_seen);
            }
            Overlay::Cut(link) => self.put_while(3, GAP.to_owned(), places.middle_of(*link), is_seen),
            Overlay::Leader(_) => {}
        }
    }

    /// Draws an item that moves along the link between two boxes. The keyframes are evenly spaced in time, and the item moves
    /// fastest halfway along the path. If `has_arrow` is set, an arrow is also drawn, which the web page shows when motion is
    /// disabled.
    fn draw_flight(&mut self, flight: &Movement, has_arrow: bool) {
        let Movement { what, from, to, is_lost, at } = *flight;
        let link = from.node().zip(to.node()).map(|(from, to)| self.places.link(from, to)).unwrap_or_default();
        let end = (!is_lost).then(|| self.places.point(to));
        let way: Vec<Point> = [self.places.point(from)].into_iter().chain(link.iter().copied()).chain(end).collect();
        let (svg, grown) = match what {
            Flying::Record(record) => (self.record(record, inner(self.places.slot)), GROWN),
            Flying::Answer(record) => {
                let label = text(0, 5, &Badge::Acknowledged.to_string(), "note", "middle");
                (card(&format!("ans {}", self.hero(record)), (86, 32), 16) + &label, GROWN)
            }
            Flying::Star => (STAR.to_owned(), 190),
        };
        let keys = super::keyframes::flight(&way, at, grown, is_lost);
        if let (false, Flying::Record(record) | Flying::Answer(record)) = (link.is_empty(), what) {
            let (look, key) = (self.hero(record), |at, opacity| Keyframe { at, place: (0, 0), size: 100, opacity });
            let keys = vec![key(at, 0), key(at + FADE, 100), key(at + FLIGHT - FADE, 100), key(at + FLIGHT, 0)];
            self.pieces.push(Piece { layer: 0, svg: path(&format!("trail {look}"), &link), keys });
            if let Some(said) = self.plan.sentences.iter().find(|sentence| has_arrow && at < sentence.until) {
                let keys = vec![key(said.from, 0), key(said.from + 1, 100), key(said.until - 1, 100), key(said.until, 0)];
                self.pieces.push(Piece { layer: 4, svg: path(&format!("arrow {look}"), &with_head(link, 14)), keys });
            }
        }
        self.pieces.push(Piece { layer: 5, svg, keys });
    }

    fn write(self, title: &str, is_file: bool) -> String {
        let description = self.plan.sentences.iter().map(|sentence| sentence.text.as_str()).collect::<Vec<_>>().join(" ");
        let (mut size, mut top) = ((self.places.size.0, self.places.size.1 + 4), 0);
        if is_file {
            (top, size.1) = (-ABOVE, size.1 + ABOVE + if self.cast.left_out.is_empty() { 0 } else { BELOW });
        }
        let class = if self.places.is_small { "small" } else { "" };
        Sheet { title, description: &description, size, top, length: self.plan.length, class, look: LOOK, is_file }
            .write(&self.pieces)
    }
}

fn shown(is_shown: bool) -> i64 {
    if is_shown { 100 } else { 0 }
}

/// Returns the size of a record inside a slot, leaving a margin on every side.
fn inner(size: Point) -> Point {
    (size.0 - 6, size.1 - 6)
}

const STAR: &str =
    "<path class=\"star\" d=\"M0 -10L2.9 -3.6L9.8 -2.9L4.6 1.8L6.1 8.6L0 5.1L-6.1 8.6L-4.6 1.8L-9.8 -2.9L-2.9 -3.6Z\"/>";
const GAP: &str = "<circle class=\"gap\" r=\"14\"/><path class=\"cross\" d=\"M-7 -7L7 7M7 -7L-7 7\"/>";
const BASKET: &str = "M2 10L5 2H25L28 10A4.3 4.3 0 0 1 19.3 10A4.3 4.3 0 0 1 10.7 10A4.3 4.3 0 0 1 2 10ZM5 17V28H25V17";
const HOUSE: &str = "M2 11L15 3L28 11V28H2ZM9 28V16H21V28M9 22H21";

/// The style sheet. Records are blue, the followed record is orange, and everything else is monochrome. No information is conveyed
/// by color alone.
const LOOK: &str = include_str!("look.css");
