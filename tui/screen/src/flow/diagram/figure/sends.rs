//! Describes a producer's side of a log: how it chose a partition, and the batches that it sent.

use tribunal_core::client::partitioner::{murmur2, partition_of_key};

use super::logs::columns;
use super::{Content, Panel, Row, Span, good, strong};
use crate::flow::diagram::partitions::Source;
use crate::flow::diagram::{Builder, Label, Record, bad, dim, plain};
use crate::flow::participants::{LABEL_MAX, format_truncated};
use crate::flow::subject::include;
use crate::flow::{RecordState, Tone};

/// The number of recent sends that a frame examines.
const EXAMINED_MAX: usize = 1_024;

impl Builder<'_> {
    /// Shows the way of the subject's key, or else of the latest key, to each of its partitions.
    pub(super) fn routes(&self) -> Option<Panel> {
        let (history, scenario) = (&self.flow.history, self.flow.scenario.as_ref()?);
        let recent = || history.sends_until(self.step).iter().rev().take(EXAMINED_MAX);
        let key_of = |digest| history.sent.get(&digest)?.record.key.as_ref();
        let key = key_of(
            self.focus.subject.records.first().copied().or(recent().next().map(|it| it.digest))?,
        )?;
        let mut targets = Vec::new();
        include(
            &mut targets,
            recent()
                .filter(|it| key_of(it.digest) == Some(key))
                .map(|it| (it.producer, it.partition)),
        );
        let name = format_truncated(key, LABEL_MAX);
        let rows = targets.into_iter().take(2).rev().filter_map(|(producer, id)| {
            scenario
                .producers
                .iter()
                .find(|it| it.setup.process == producer && it.setup.partition.is_none())?;
            // The producer may not know yet that the topic has grown.
            let counts = history.activity.topic_sizes.get(&id.topic)?.until(self.step);
            let count = counts
                .iter()
                .map(|(_, count)| *count)
                .find(|count| partition_of_key(key, *count) == id.partition)?;
            // A step that is not about this key must not show a count that is out of date.
            if self.focus.subject.records.is_empty() && counts.last()?.1 != count {
                return None;
            }
            let hash = format!("mod {count} = {}", id.partition);
            let chain = vec![
                strong(format!("key \"{name}\"")).or(&name),
                Label::new(format!("hash {} {hash}", murmur2(key) & 0x7fff_ffff), Tone::Leader)
                    .or(format!("hash {hash}")),
                strong(self.flow.names.partition(id)).or(format!("#{}", id.partition)),
            ];
            Some(Row::new(1, Content::Chain(chain)))
        });
        Some(Panel::linear(1, rows.collect()))
    }

    /// Lists a producer's records for a partition in the order in which it sent them.
    pub(super) fn batches(&self, source: &Source<'_>) -> Option<Panel> {
        let (history, subject, id) = (&self.flow.history, &self.focus.subject, source.row.id);
        let stored = subject
            .offsets
            .iter()
            .filter(|it| it.0 == id)
            .filter_map(|it| source.main.record(it.1));
        let named =
            Vec::from_iter(subject.records.iter().copied().chain(stored.map(|it| it.digest)));
        let all = history.sends_until(self.step);
        let anchor =
            named.iter().find_map(|digest| history.index.sends.with_content(id, *digest).next());
        let end = anchor.map_or(all.len(), |it| all.len().min(it.number + EXAMINED_MAX / 2));
        let near = || {
            all.iter()
                .take(end)
                .skip(end.saturating_sub(EXAMINED_MAX))
                .filter(|it| it.partition == id)
        };
        let producer = anchor.or(near().next_back())?.producer;
        let sends = Vec::from_iter(near().filter(|it| it.producer == producer));
        let required = Vec::from_iter(
            (0..)
                .zip(&sends)
                .filter(|(_, it)| named.contains(&it.digest))
                .map(|(at, _)| at)
                .take(4),
        );
        let count = sends.len() as u64;
        let mut panel = Panel {
            required: required.len(),
            columns: columns(required, &[], count, 16),
            end: count,
            extent: source.row.end,
            rows: Vec::new(),
        };

        let (mut records, mut marks) = (Vec::new(), Vec::new());
        for send in panel.columns.iter().filter_map(|at| sends.get(usize::try_from(*at).ok()?)) {
            let has_ended = send.ended.is_some_and(|it| it.step <= self.step);
            let attempts =
                1 + history.sent.get(&send.digest)?.retries.partition_point(|it| *it <= self.step);
            let state = if has_ended && send.is_acknowledged {
                RecordState::Stored
            } else {
                RecordState::Pending
            };
            records.push(
                self.sent_record(send.digest, state)
                    .map(|it| Record { is_current: named.contains(&send.digest), ..it }),
            );
            marks.push(Some(match (has_ended, attempts) {
                (true, _) if !send.is_acknowledged => bad("failed"),
                (true, 1) => good("✓ acked").or("✓"),
                (true, _) => bad(format!("✓ sent {attempts}×")).or(format!("✓ {attempts}×")),
                (false, 1) => plain("waiting"),
                (false, _) => bad("retrying").or("retry"),
            }));
        }
        let batch = |digest| history.sent.get(&digest)?.batch;
        let (mut spans, mut from) = (Vec::new(), 0);
        for members in
            sends.chunk_by(|a, b| batch(a.digest).is_some() && batch(a.digest) == batch(b.digest))
        {
            let to = from + members.len() as u64;
            if let Some((_, sequence)) = batch(members.first()?.digest)
                .filter(|_| panel.columns.iter().any(|at| (from..to).contains(at)))
            {
                let label = sequence.map_or_else(
                    || dim("no sequence").or("no seq"),
                    |it| plain(format!("sequence {}", it.0)).or(format!("seq {}", it.0)),
                );
                spans.push(Span::new((from, to), label, Some(0)));
            }
            from = to;
        }
        panel.rows = vec![
            Row::new(2, Content::Brackets(spans)).named(dim("batches")),
            Row {
                role: Some(dim("has sent").or("")),
                process: Some(producer),
                ..Row::new(0, Content::Records(records, None)).named(strong(self.name(producer)))
            },
            Row::new(1, Content::Marks(marks)),
        ];
        Some(panel)
    }
}
