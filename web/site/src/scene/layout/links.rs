//! Connects the cards, and sends the records and responses of the current step along those links.

use tribunal_core::ids::TopicPartition;
use tribunal_core::sorted::{SortedMap, StableSort};
use tribunal_screen::flow::diagram::{Link, LinkKind, LinkState, Message};
use tribunal_screen::flow::point_along;

use super::legend::Symbol;
use super::{Painter, TOUCH_TARGET};
use crate::scene::drawing::{Hotspot, Layer, Move, Pen, Subject, rect_svg};
use crate::scene::font::Font;
use crate::scene::geometry::{Area, Path, Point};

/// The widths that the links need to the left and to the right of the cards on a narrow screen.
pub(super) const NARROW_GUTTERS: (i64, i64) = (34, 18);
/// The width that the links between stacked brokers need.
pub(super) const WIDE_GUTTER: i64 = 44;
const MOVES_MAX: usize = 6;
/// The number of links to consumers up to which all of them are drawn.
const READS_MAX: usize = 6;
const POINTER_TARGET: i64 = 26;

/// The course of a link, always in the same direction for the same two cards.
struct Route {
    path: Path,
    /// Whether the link's records travel from the end of the path to its start.
    is_reversed: bool,
    /// The point at which a failure is marked.
    middle: Point,
}

impl Route {
    fn new(path: Path, is_reversed: bool) -> Self {
        Self { middle: point_along(&path.points, 500), path, is_reversed }
    }
}

fn partition_of(link: &Link) -> Option<TopicPartition> {
    match link.kind {
        LinkKind::Write(id) | LinkKind::Replicate(id) | LinkKind::Read(id) => Some(id),
        _ => None,
    }
}

/// Returns a traveling record or response that is centered on the origin.
fn traveler(message: &Message) -> String {
    let font = Font::bold(14);
    let area = Area::around((0, 0), ((font.width(&message.label) + 16).max(28), 28));
    let (class, radius) =
        message.color.map_or(("response".to_owned(), 14), |color| (format!("k{color} stored"), 6));
    rect_svg(&format!("record traveling {class}"), area, radius)
        + &Pen::center((0, 5), font).svg(&format!("key {class}"), &message.label)
}

impl Painter<'_> {
    pub(super) fn links(&mut self, cluster: Area) {
        // Several partitions can share a line, which then shows the worst of their states.
        let mut lines: SortedMap<String, (Route, Vec<&Link>)> = SortedMap::new();
        // The links of several large groups would form a tangle, so only the group that the step
        // concerns keeps its idle links.
        let diagram = self.diagram;
        let reads =
            diagram.links.iter().filter(|link| matches!(link.kind, LinkKind::Read(_))).count();
        let groups = diagram.groups.iter().rev();
        let main = groups
            .max_by_key(|group| group.members.iter().map(|member| member.priority).max())
            .filter(|_| reads > READS_MAX);
        let is_shown = |link: &&Link| {
            !matches!(link.kind, LinkKind::Read(_))
                || link.state != LinkState::Healthy
                || !link.messages.is_empty()
                || main
                    .is_none_or(|group| group.members.iter().any(|member| member.name == link.to))
        };
        for link in diagram.links.iter().filter(is_shown) {
            let Some(route) = self.route(link, cluster) else { continue };
            self.messages(link, &route);
            lines.entry(route.path.data.clone()).or_insert((route, Vec::new())).1.push(link);
        }
        for (route, links) in lines.into_values() {
            let Some(link) =
                links.into_iter().max_by_key(|link| (link.state, !link.messages.is_empty()))
            else {
                continue;
            };
            self.line(link, &route);
        }
    }

    fn line(&mut self, link: &Link, route: &Route) {
        let owner = self
            .diagram
            .objects()
            .find(|object| object.name == link.to)
            .and_then(|object| object.color);
        let class = match (link.state, owner) {
            (LinkState::Failed, _) => "link failed".to_owned(),
            (LinkState::Slow, _) => "link slow".to_owned(),
            _ if !link.messages.is_empty() => "link active".to_owned(),
            (_, Some(color)) => format!("link member m{color}"),
            (_, None) => "link".to_owned(),
        };
        self.drawing.path(Layer::Link, &class, &route.path.data);
        let is_down = self
            .diagram
            .objects()
            .any(|object| object.is_down && [&link.from, &link.to].contains(&&object.name));
        if link.state == LinkState::Failed && !is_down {
            self.drawing.add(Layer::Marker, super::legend::cross(route.middle));
            self.symbols.insert(Symbol::FailedLink);
        }
        self.symbols.extend((link.state == LinkState::Slow).then_some(Symbol::SlowLink));
        // A client comes first, and two servers are named in the same order whichever of them
        // leads.
        let mut ends = [link.from.clone(), link.to.clone()];
        ends.stable_sort_by_key(|end| {
            self.diagram.servers.iter().position(|server| server.name == *end)
        });
        let (label, subject) =
            (format!("Link between {}", ends.join(" and ")), Subject::Link(ends));
        let size = if self.is_narrow() { TOUCH_TARGET } else { POINTER_TARGET };
        let is_free = |area: &Area| {
            self.drawing.hotspots.iter().all(|other| {
                matches!(other.subject, Subject::Process(_)) || !other.area.overlaps(*area)
            })
        };
        let candidates = [500, 350, 650, 200, 800, 60, 940]
            .into_iter()
            .map(|thousandths| point_along(&route.path.points, thousandths));
        let mut areas = [route.middle].into_iter().chain(candidates).map(|point| {
            let area = Area::around(point, (size, size));
            // On a phone, a target extends into the page's margin instead of covering the records
            // next to it.
            Area {
                x: if self.is_narrow() {
                    area.x.clamp(-4, self.viewport.width - size + 12)
                } else {
                    area.x
                },
                ..area
            }
        });
        let is_repeated = self.drawing.hotspots.iter().any(|other| other.subject == subject);
        if let Some(area) = areas
            .find(is_free)
            .filter(|_| link.ends.is_some() && !(is_repeated && self.is_narrow()))
        {
            let state = match link.state {
                _ if is_down => "One of the two processes is not running.",
                LinkState::Failed => "The link drops messages.",
                LinkState::Slow => "The link delays messages.",
                _ => "The link works.",
            };
            let (facts, Path { data: path, points }) = (vec![state.to_owned()], route.path.clone());
            let is_down = link.state == LinkState::Failed;
            self.drawing.hotspots.push(Hotspot {
                facts,
                path,
                points,
                is_repeated,
                is_down,
                ..Hotspot::new(subject, label, area)
            });
        }
    }

    fn route(&self, link: &Link, cluster: Area) -> Option<Route> {
        let card = |name: &str| self.cards.get(name).copied();
        let port = |broker: &str| {
            let id = partition_of(link)?;
            self.ports.get(&(id, broker)).or_else(|| self.ports.get(&(id, ""))).copied()
        };
        match link.kind {
            LinkKind::Write(_) => {
                Some(self.client_route(card(&link.from)?, port(&link.to)?, cluster, false))
            }
            LinkKind::Read(_) => {
                Some(self.client_route(card(&link.to)?, port(&link.from)?, cluster, true))
            }
            LinkKind::Replicate(id) if !self.ports.contains_key(&(id, link.to.as_str())) => None,
            _ => Some(self.server_route(card(&link.from)?, card(&link.to)?)),
        }
    }

    /// Returns the route from a client to the side of a log.
    fn client_route(&self, client: Area, port: Area, cluster: Area, is_reversed: bool) -> Route {
        let y = port.center().1;
        if self.is_narrow() {
            let (start, gutter, end) = if client.y < cluster.y {
                (client.x, 6, port.x)
            } else {
                (client.right(), self.viewport.width - 6, port.right())
            };
            let (from, bend) = (client.center().1, 12 * (y - client.center().1).signum());
            let path = Path::new((start, from))
                .curve_to((gutter, from), (gutter, from), (gutter, from + bend))
                .line_to((gutter, y - bend))
                .curve_to((gutter, y), (gutter, y), (end, y));
            let x = gutter.clamp(10, self.viewport.width - 10);
            return Route { middle: (x, from + 3 * bend), ..Route::new(path, is_reversed) };
        }
        let (start, edge, end) = if client.x < cluster.x {
            (client.right(), cluster.x, port.x)
        } else {
            (client.x, cluster.right(), port.right())
        };
        let from = y.clamp(client.y + client.height / 3, client.bottom() - client.height / 3);
        let path = Path::new((start, from)).swing_to((edge, y)).line_to((end, y));
        Route {
            middle: (i64::midpoint(start, edge), i64::midpoint(from, y)),
            ..Route::new(path, is_reversed)
        }
    }

    fn server_route(&self, from: Area, to: Area) -> Route {
        let is_reversed = (from.y, from.x) > (to.y, to.x);
        let (first, second) = if is_reversed { (to, from) } else { (from, to) };
        let between = Area::new(first.x, first.bottom(), first.width, second.y - first.bottom());
        let is_blocked = self.cards.values().any(|card| card.overlaps(between));
        let path = if first.y == second.y {
            let (start, end) = (
                (first.center().0 + 20, first.bottom()),
                (second.center().0 - 20, second.bottom()),
            );
            let depth = first.bottom() + (24 + (end.0 - start.0) / 30).min(42);
            Path::new(start).curve_to((start.0, depth), (end.0, depth), end)
        } else if first.x == second.x && (is_blocked || between.height < TOUCH_TARGET) {
            let (inset, bulge) = match (is_blocked, self.is_narrow()) {
                (true, true) => (22, 26),
                (true, false) => (22, 44),
                (false, true) => (12, 16),
                (false, false) => (12, 22),
            };
            let (start, end) = ((first.x, first.bottom() - inset), (second.x, second.y + inset));
            Path::new(start).curve_to((first.x - bulge, start.1), (first.x - bulge, end.1), end)
        } else {
            Path::new(first.border_toward(second.center()))
                .line_to(second.border_toward(first.center()))
        };
        Route::new(path, is_reversed)
    }

    fn messages(&mut self, link: &Link, route: &Route) {
        for message in link.messages.iter().take(MOVES_MAX.saturating_sub(self.drawing.moves.len()))
        {
            let slot = |broker: &str| {
                self.slots.get(&(partition_of(link)?, broker, message.offset?)).copied()
            };
            let mut points = route.path.points.clone();
            if route.is_reversed {
                points.reverse();
            }
            points = slot(&link.from).into_iter().chain(points).chain(slot(&link.to)).collect();
            if message.is_response {
                points.reverse();
            }
            // A record that has an offset has reached its log, even if the link has failed since.
            let is_dropped = link.state == LinkState::Failed && message.offset.is_none();
            if is_dropped {
                points = (0..=8).map(|eighths| point_along(&points, eighths * 60)).collect();
            }
            self.drawing.moves.push(Move { svg: traveler(message), points, is_dropped });
        }
    }
}
