//! Writes a history in Jepsen's EDN format, with one entry per line in chronological order.
//!
//! Tribunal's own annotations are written as `:nemesis` operations, which Jepsen's checker ignores.

use std::fmt::Write as _;
use std::io::{self, Write};

use super::{
    Action, EARLY_END, Function, History, HistoryPoint, Key, Operation, OperationOutcome, Scalar,
};
use crate::sorted::StableSort;

impl History {
    /// Writes the history to `out` as EDN. Returns any I/O error from `out`.
    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let mut entries: Vec<(HistoryPoint, i64, EdnLine<'_>)> =
            Vec::with_capacity(self.operations.len() * 2 + self.faults.len());
        for operation in &self.operations {
            entries.push((operation.invoked, operation.process, EdnLine::Invocation(operation)));
            // An operation that never completed has no completion line.
            if operation.completed.order < u64::MAX {
                entries.push((
                    operation.completed,
                    operation.process,
                    EdnLine::Completion(operation),
                ));
            }
        }
        let faults = self.faults.iter().filter(|(_, text)| text != EARLY_END);
        entries.extend(faults.map(|(at, text)| (*at, -1, EdnLine::Fault(text))));
        entries.stable_sort_by_key(|(point, process, _)| (point.order, *process));

        let (mut line, mut index) = (String::new(), 0);
        let mut write_entry = |time: u64, text: &dyn Fn(&mut String)| {
            line.clear();
            let _ = write!(line, "{{:index {index}, :time {time}, ");
            text(&mut line);
            line.push_str("}\n");
            index += 1;
            out.write_all(line.as_bytes())
        };
        for (function, value) in self.annotations() {
            write_entry(0, &|line| {
                let _ = write!(
                    line,
                    ":process :nemesis, :type :info, :f :tribunal/{function}, :value {value}"
                );
            })?;
        }
        for (point, _, entry) in &entries {
            write_entry(point.time, &|line| match entry {
                EdnLine::Invocation(operation) => self.write_operation(line, operation, None),
                EdnLine::Completion(operation) => {
                    self.write_operation(line, operation, Some(operation.outcome));
                }
                EdnLine::Fault(text) => {
                    line.push_str(":process :nemesis, :type :info, :f :fault, :value ");
                    write_text(line, text);
                }
            })?;
        }
        out.flush()
    }

    fn annotations(&self) -> Vec<(&'static str, String)> {
        let mut annotations = Vec::new();
        let map = |entries: Vec<String>| format!("{{{}}}", entries.join(", "));
        if self.is_incomplete() {
            annotations.push(("incomplete", map(Vec::new())));
        }
        if !self.names.is_empty() {
            let name_entries = self
                .names
                .iter()
                .map(|(key, name)| format!("{} {}", self.edn(self.scalar_of(*key)), text(name)));
            annotations.push(("keys", map(name_entries.collect())));
        }
        if let Some(removed) = &self.removed {
            let per_key = removed.iter().map(|(key, ranges)| {
                let ranges: Vec<String> =
                    ranges.iter().map(|(from, end)| format!("[{from} {end}]")).collect();
                format!("{} [{}]", self.edn(self.scalar_of(*key)), ranges.join(" "))
            });
            annotations.push(("removed", map(per_key.collect())));
        }
        for allowed in &self.unpromised {
            let reason = match &allowed.keys {
                None => text(&allowed.why),
                Some(keys) => {
                    let keys: String = keys
                        .iter()
                        .map(|key| format!(" {}", self.edn(self.scalar_of(*key))))
                        .collect();
                    format!("[{}{keys}]", text(&allowed.why))
                }
            };
            annotations.push(("not-promised", format!("{{:{} {reason}}}", allowed.anomaly)));
        }
        annotations
    }

    /// Formats an operation's invocation if `outcome` is `None`. Otherwise, formats the completion,
    /// which includes the operation's results.
    fn write_operation(
        &self,
        line: &mut String,
        operation: &Operation,
        outcome: Option<OperationOutcome>,
    ) {
        let function = operation.function.as_str();
        let entry_type = outcome.map_or("invoke", OperationOutcome::as_str);
        let _ = write!(
            line,
            ":process {}, :type :{entry_type}, :f :{function}, :value ",
            operation.process
        );
        let keys = |keys: &[Key]| {
            keys.iter().map(|key| self.edn(self.scalar_of(*key))).collect::<Vec<_>>().join(" ")
        };
        if matches!(operation.function, Function::Assign | Function::Subscribe) {
            let _ = write!(line, "[{}]", keys(&operation.keys));
        } else {
            self.write_actions(line, &operation.actions, outcome.is_some());
            if outcome.is_some() && !operation.keys.is_empty() {
                let _ = write!(line, ", :rebalance-log [{{:keys [{}]}}]", keys(&operation.keys));
            }
        }
        if operation.starts_anew {
            line.push_str(", :seek-to-beginning? true");
        }
        if let Some(client) = operation.client.and_then(|client| self.texts.get(client as usize)) {
            line.push_str(", :client ");
            write_text(line, client);
        }
    }

    /// Formats a list of actions, combining consecutive reads into one poll.
    fn write_actions(&self, line: &mut String, actions: &[Action], is_complete: bool) {
        line.push('[');
        let mut space = "";
        for part in actions.chunk_by(|left, right| left.is_read && right.is_read) {
            line.push_str(std::mem::replace(&mut space, " "));
            match part {
                [Action { is_read: false, key, value, offset }] => {
                    let (key, value) = (self.edn(self.scalar_of(*key)), self.edn(*value));
                    let _ = match (is_complete, offset) {
                        (false, _) => write!(line, "[:send {key} {value}]"),
                        (true, None) => write!(line, "[:send {key} [nil {value}]]"),
                        (true, Some(offset)) => write!(line, "[:send {key} [{offset} {value}]]"),
                    };
                }
                _ if !is_complete => line.push_str("[:poll]"),
                reads => self.write_reads(line, reads),
            }
        }
        line.push(']');
    }

    fn write_reads(&self, line: &mut String, reads: &[Action]) {
        // Group the consumed records by partition, because an EDN map can contain each partition
        // only once. The records of each partition keep their order.
        let mut reads: Vec<&Action> = reads.iter().collect();
        reads.stable_sort_by_key(|read| read.key);
        line.push_str("[:poll {");
        let mut comma = "";
        for per_key in reads.chunk_by(|left, right| left.key == right.key) {
            let key =
                per_key.first().map(|read| self.edn(self.scalar_of(read.key))).unwrap_or_default();
            let _ = write!(line, "{}{key} [", std::mem::replace(&mut comma, ", "));
            let mut space = "";
            for read in per_key {
                let offset =
                    read.offset.map_or_else(|| "nil".to_owned(), |offset| offset.to_string());
                let _ = write!(
                    line,
                    "{}[{offset} {}]",
                    std::mem::replace(&mut space, " "),
                    self.edn(read.value)
                );
            }
            line.push(']');
        }
        line.push_str("}]");
    }

    fn scalar_of(&self, key: Key) -> Scalar {
        self.keys.get(key.0 as usize).copied().unwrap_or(Scalar::Number(i64::from(key.0)))
    }

    fn edn(&self, scalar: Scalar) -> String {
        match scalar {
            Scalar::Number(number) => number.to_string(),
            Scalar::Text(_) => text(&self.scalar(scalar)),
        }
    }
}

enum EdnLine<'h> {
    Invocation(&'h Operation),
    Completion(&'h Operation),
    Fault(&'h str),
}

fn text(text: &str) -> String {
    let mut out = String::new();
    write_text(&mut out, text);
    out
}

fn write_text(out: &mut String, text: &str) {
    out.push('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            _ => out.push(character),
        }
    }
    out.push('"');
}
