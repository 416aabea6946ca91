//! Chooses the lines of a table that has more rows than room.
//!
//! Each topic then folds into one line, which is followed by its partitions in trouble. The topic
//! of the selected partition stays unfolded, and any room that is left goes to the first partitions
//! of each topic. If the lines are still too many, the table shows the page with the selection.

use tribunal_core::trace::internal::TopicSummary;

use super::Table;

#[derive(Clone, Debug)]
pub(super) enum Line {
    /// The index in the overview.
    Partition(usize),
    Topic(TopicSummary),
}

#[derive(Debug)]
pub(super) struct Lines {
    pub shown: Vec<Line>,
    /// The number of partitions that have no line, and how many of those are in trouble. Both
    /// include the partitions that the filter rejects.
    pub hidden: usize,
    pub hidden_troubled: usize,
}

impl Table<'_> {
    pub(super) fn lines(&self, capacity: usize) -> Lines {
        let capacity = capacity.max(1);
        let shown = if self.rows.len() > capacity && self.is_in_topic_order() {
            self.folded(capacity)
        } else {
            let page = self.selected_row().unwrap_or(0) / capacity;
            let rows = self.rows.iter().skip(page * capacity).take(capacity);
            rows.copied().map(Line::Partition).collect()
        };
        let mut hidden = self.overview.partitions.len();
        let mut hidden_troubled = self.overview.troubles().iter().map(|(_, count)| count).sum();
        for line in &shown {
            if let Line::Partition(index) = line {
                hidden -= 1;
                hidden_troubled -= usize::from(self.is_troubled(*index));
            }
        }
        Lines { shown, hidden, hidden_troubled }
    }

    fn is_troubled(&self, index: usize) -> bool {
        self.row(index).is_some_and(|row| row.trouble.is_some())
    }

    fn folded(&self, capacity: usize) -> Vec<Line> {
        let topics = self.overview.topics();
        let selected = self.selected_row();
        let is_open =
            |topic: &TopicSummary| selected.is_some_and(|own| topic.partitions.contains(&own));
        // A topic with one partition needs no separate line.
        let count = |topic: &TopicSummary, healthy: usize| match topic.partitions.len() {
            1 => 1,
            all if is_open(topic) => 1 + all,
            all => 1 + all.min(topic.troubled + healthy),
        };
        let total =
            |healthy: usize| topics.iter().map(|topic| count(topic, healthy)).sum::<usize>();
        let healthy = (1..capacity).take_while(|healthy| total(*healthy) <= capacity).count();

        let mut lines = Vec::new();
        let mut selected_line = 0;
        for topic in &topics {
            // The lines after the page with the selection are never drawn.
            let is_past = selected.is_none_or(|own| own < topic.partitions.start);
            if is_past && lines.len() >= selected_line + capacity {
                break;
            }
            let is_single = topic.partitions.len() == 1;
            if !is_single {
                lines.push(Line::Topic(topic.clone()));
            }
            let mut healthy_left = if is_single || is_open(topic) { usize::MAX } else { healthy };
            let mut troubled_left = topic.troubled;
            for index in topic.partitions.clone() {
                if healthy_left == 0 && troubled_left == 0 {
                    break;
                }
                let left =
                    if self.is_troubled(index) { &mut troubled_left } else { &mut healthy_left };
                if *left == 0 {
                    continue;
                }
                *left -= 1;
                if selected == Some(index) {
                    selected_line = lines.len();
                }
                lines.push(Line::Partition(index));
            }
        }
        lines.into_iter().skip(selected_line / capacity * capacity).take(capacity).collect()
    }
}
