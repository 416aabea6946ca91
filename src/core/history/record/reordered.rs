//! Handles records that were stored in a different order than the producer sent them.

use super::HistoryRecorder;
use crate::history::{Function, Key, Operation, OperationOutcome};
use crate::sorted::{SortedMap, StableSort};

impl HistoryRecorder<'_> {
    /// Merges two concurrent sends into one operation if they were stored in reverse order. As
    /// separate operations, the sends would belong to different processes, and the checker would
    /// not compare their order.
    pub(super) fn merge_reordered_sends(&mut self) {
        let mut sends_by_partition: SortedMap<(Option<u32>, Key), Vec<usize>> = SortedMap::new();
        for (index, operation) in self.history.operations.iter().enumerate() {
            if let (Function::Send, OperationOutcome::Ok, [action]) =
                (operation.function, operation.outcome, &*operation.actions)
            {
                sends_by_partition.entry((operation.client, action.key)).or_default().push(index);
            }
        }
        let mut merged = Vec::new();
        for sends in sends_by_partition.values_mut() {
            let operation = |index: &usize| self.history.operations.get(*index);
            sends.stable_sort_by_key(|index| {
                operation(index).map(|operation| operation.invoked.order)
            });
            let mut last_merged = None;
            for pair in sends.windows(2) {
                if let [earlier, later] = pair
                    && let (Some(first), Some(second)) = (operation(earlier), operation(later))
                    && first.actions.first().map(|action| action.offset)
                        > second.actions.first().map(|action| action.offset)
                    && second.invoked < first.completed
                    && last_merged != Some(*earlier)
                {
                    last_merged = Some(*later);
                    merged.push((*earlier, *later));
                }
            }
        }
        for (earlier, later) in merged {
            // Allocate a new Jepsen process, because the process of the first send may have been
            // reused before the second send completed.
            let process = self.new_process();
            let Some(second) = self.history.operations.get_mut(later) else { continue };
            let (actions, completed) = (std::mem::take(&mut second.actions), second.completed);
            if let Some(first) = self.history.operations.get_mut(earlier) {
                first.actions.extend(actions);
                (first.process, first.completed) = (process, first.completed.max(completed));
            }
        }
        let is_empty_send = |operation: &Operation| {
            operation.function == Function::Send && operation.actions.is_empty()
        };
        self.history.operations.retain(|operation| !is_empty_send(operation));
    }
}
