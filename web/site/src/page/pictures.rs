//! Sends drawings to the browser. Consecutive drawings share most of their parts, so each distinct
//! part is sent once.

use serde::Serialize;
use tribunal_core::sorted::SortedMap;

use crate::scene::drawing::{Drawing, Hotspot, Move};

/// The distinct parts and hotspots of several drawings.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct PictureTable {
    parts: Vec<String>,
    hotspots: Vec<Hotspot>,
    #[serde(skip)]
    part_indexes: SortedMap<String, usize>,
    /// The indexes of the hotspots with each label.
    #[serde(skip)]
    hotspot_indexes: SortedMap<String, Vec<usize>>,
}

/// A drawing whose parts and hotspots are indexes into a [`PictureTable`].
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Picture {
    size: (i64, i64),
    parts: Vec<usize>,
    /// The parts that appear when the traveling records have arrived.
    arriving: Vec<usize>,
    hotspots: Vec<usize>,
    moves: Vec<Move>,
    description: String,
}

impl PictureTable {
    pub fn add(&mut self, drawing: &Drawing) -> Picture {
        let (mut parts, mut arriving, mut hotspots) = (Vec::new(), Vec::new(), Vec::new());
        for part in &drawing.parts {
            let index = *self.part_indexes.entry(part.svg.clone()).or_insert_with(|| {
                self.parts.push(part.svg.clone());
                self.parts.len() - 1
            });
            parts.push(index);
            arriving.extend(part.arrives.then_some(index));
        }
        for hotspot in &drawing.hotspots {
            let known = self.hotspot_indexes.entry(hotspot.label.clone()).or_default();
            let index = known
                .iter()
                .copied()
                .find(|index| self.hotspots.get(*index) == Some(hotspot))
                .unwrap_or_else(|| {
                    known.push(self.hotspots.len());
                    self.hotspots.push(hotspot.clone());
                    self.hotspots.len() - 1
                });
            hotspots.push(index);
        }
        Picture {
            size: drawing.size,
            parts,
            arriving,
            hotspots,
            moves: drawing.moves.clone(),
            description: drawing.description.clone(),
        }
    }
}
