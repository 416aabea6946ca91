//! Finds dependency cycles between operations, in the same way as Elle.
//!
//! Operation B depends on operation A if B read a value that A wrote (wr), if B's value follows A's
//! value in the log (ww, when enabled), or if A completed before B started (real time).
//!
//! Real-time order is represented by a chain of extra nodes, one per completion. The chain needs
//! only two edges per operation, regardless of the number of clients.
//!
//! Source: Adya's G0 and G1c; `elle.txn`. Like Jepsen's Kafka checker, this module does not search
//! for cycles with anti-dependencies (rw).

use super::findings::Findings;
use super::policy::{CYCLE, CYCLE_REALTIME, WRITE_CYCLE, WRITE_CYCLE_REALTIME};
use super::values::ValueIndex;
use crate::history::{Function, OperationOutcome};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum DependencyKind {
    WriteWrite,
    WriteRead,
    RealTime,
}

/// A dependency edge, given as its source node, target node and kind.
type Edge = (u32, u32, DependencyKind);

/// A directed graph that stores each node's outgoing edges contiguously.
struct Graph {
    starts: Vec<u32>,
    edges: Vec<(u32, DependencyKind)>,
}

/// Reports cycles that consist only of writes (G0), and cycles that contain at least one read
/// (G1c).
pub(super) fn evaluate(
    values: &ValueIndex<'_>,
    findings: &mut Findings<'_>,
    uses_write_order: bool,
) {
    let (reads, writes) = (
        write_read_edges(values),
        if uses_write_order { write_write_edges(values) } else { Vec::new() },
    );
    if reads.is_empty() && writes.is_empty() {
        return;
    }
    let real_time = real_time_edges(values);
    // Search twice, first without the real-time edges and then with them. A cycle that needs a
    // real-time edge is a weaker anomaly: a serial order of the operations exists, but it is not
    // the order in which they ran.
    let mut search = |anomaly, real_time_anomaly, required_kind, edges: &[Edge]| {
        findings.count_case(anomaly);
        findings.count_case(real_time_anomaly);
        let reported = report_cycles(values, findings, anomaly, required_kind, edges, None);
        report_cycles(
            values,
            findings,
            real_time_anomaly,
            required_kind,
            &[edges, &real_time].concat(),
            Some(&reported),
        );
    };
    if !writes.is_empty() {
        search(WRITE_CYCLE, WRITE_CYCLE_REALTIME, DependencyKind::WriteWrite, &writes);
    }
    if !reads.is_empty() {
        search(CYCLE, CYCLE_REALTIME, DependencyKind::WriteRead, &[reads, writes].concat());
    }
}

fn node(index: usize) -> u32 {
    u32::try_from(index).unwrap_or(u32::MAX)
}

/// Returns the write-read edges, which lead from the writer of each value to its readers.
fn write_read_edges(values: &ValueIndex<'_>) -> Vec<Edge> {
    let mut edges = Vec::new();
    for reader in 0..values.history.operations.len() {
        let writers = values
            .actions(reader)
            .filter(|(action, _)| action.is_read)
            .filter_map(|(_, value)| values.writer(value));
        for writer in writers.filter(|writer| *writer != reader) {
            let edge = (node(writer), node(reader), DependencyKind::WriteRead);
            // The records of one transaction are usually read together, so skip consecutive
            // duplicate edges.
            if edges.last() != Some(&edge) {
                edges.push(edge);
            }
        }
    }
    edges
}

/// Returns the write-write edges, which connect the writers of adjacent records in a partition.
fn write_write_edges(values: &ValueIndex<'_>) -> Vec<Edge> {
    let pairs = values.slots.windows(2).filter_map(|pair| match pair {
        [before, after] if before.key == after.key => {
            Some((values.writer(before.value)?, values.writer(after.value)?))
        }
        _ => None,
    });
    let others = pairs.filter(|(before, after)| before != after);
    others.map(|(before, after)| (node(before), node(after), DependencyKind::WriteWrite)).collect()
}

/// Returns the real-time edges, which place operation A before operation B if A completed before B
/// started. The completion of operation `i` is the extra node `operations.len() + i`.
fn real_time_edges(values: &ValueIndex<'_>) -> Vec<Edge> {
    let operations = &values.history.operations;
    let is_client = |function: Function| {
        matches!(function, Function::Send | Function::Poll | Function::Transaction)
    };
    let is_timed =
        |number: usize| operations.get(number).filter(|operation| is_client(operation.function));
    let mut points: Vec<(u64, bool, usize)> = Vec::new();
    for (number, operation) in
        (0..operations.len()).filter_map(|number| Some((number, is_timed(number)?)))
    {
        if operation.outcome != OperationOutcome::Fail {
            points.push((operation.invoked.order, false, number));
        }
        // An operation that may still be in progress does not precede any other operation.
        if operation.outcome == OperationOutcome::Ok {
            points.push((operation.completed.order, true, number));
        }
    }
    points.sort_unstable();
    let mut edges = Vec::with_capacity(points.len() * 2);
    let mut latest: Option<u32> = None;
    for (_, is_completion, number) in points {
        if is_completion {
            let completion = node(operations.len() + number);
            edges.push((node(number), completion, DependencyKind::RealTime));
            edges.extend(
                latest
                    .replace(completion)
                    .map(|earlier| (earlier, completion, DependencyKind::RealTime)),
            );
        } else {
            edges.extend(latest.map(|earlier| (earlier, node(number), DependencyKind::RealTime)));
        }
    }
    edges
}

/// Reports one cycle for each strongly connected component that contains a `required_kind` edge,
/// and returns the component of each node. If `edges` includes the real-time edges, `reported`
/// holds the components without them, whose cycles are not reported again.
fn report_cycles(
    values: &ValueIndex<'_>,
    findings: &mut Findings<'_>,
    anomaly: &'static str,
    required_kind: DependencyKind,
    edges: &[Edge],
    reported: Option<&[u32]>,
) -> Vec<u32> {
    // Real-time edges add one node for the completion of each operation.
    let nodes = values.history.operations.len() * if reported.is_some() { 2 } else { 1 };
    let graph = Graph::from_edges(nodes, edges);
    let components = graph.components();
    let component = |node: u32| components.get(node as usize);
    let is_reported = |from: u32, to: u32| {
        reported.is_some_and(|existing| existing.get(from as usize) == existing.get(to as usize))
    };
    let mut is_shown = vec![false; nodes];
    for (from, to, dependency) in edges {
        // An edge lies on a cycle exactly if both of its ends are in the same component.
        if *dependency != required_kind
            || component(*from) != component(*to)
            || is_reported(*from, *to)
        {
            continue;
        }
        let Some(is_shown) =
            component(*from).and_then(|component| is_shown.get_mut(*component as usize))
        else {
            continue;
        };
        if std::mem::replace(is_shown, true) {
            continue;
        }
        findings.add(anomaly, None, || {
            let mut path = graph.path(*to, *from, &components);
            // Completion nodes are not operations, so the message omits them.
            path.retain(|node| (*node as usize) < values.history.operations.len());
            let clients: Vec<String> =
                path.iter().take(8).map(|node| values.client(*node as usize)).collect();
            let more = if path.len() > 8 {
                format!(" and {} more", path.len() - 8)
            } else {
                String::new()
            };
            format!(
                "these operations form a cycle in which each depends on the previous one: {}{more}",
                clients.join(", ")
            )
        });
    }
    components
}

impl Graph {
    fn from_edges(nodes: usize, edges: &[Edge]) -> Self {
        // This is a counting sort by source node. A history can have millions of nodes, so one list
        // per node would be too slow.
        let mut starts = vec![0_u32; nodes + 1];
        for (from, ..) in edges {
            if let Some(count) = starts.get_mut(*from as usize + 1) {
                *count += 1;
            }
        }
        let mut sum = 0;
        for start in &mut starts {
            sum += *start;
            *start = sum;
        }
        let mut next_slot = starts.clone();
        let mut sorted = vec![(0, DependencyKind::RealTime); edges.len()];
        for (from, to, dependency) in edges {
            let Some(next) = next_slot.get_mut(*from as usize) else { continue };
            if let Some(edge) = sorted.get_mut(*next as usize) {
                *edge = (*to, *dependency);
            }
            *next += 1;
        }
        Self { starts, edges: sorted }
    }

    fn successors(&self, node: u32) -> &[(u32, DependencyKind)] {
        let at = |index: usize| self.starts.get(index).map_or(0, |start| *start as usize);
        self.edges.get(at(node as usize)..at(node as usize + 1)).unwrap_or_default()
    }

    /// Returns the strongly connected component of each node, using an iterative version of
    /// Tarjan's algorithm. The recursive version would overflow the stack, because the real-time
    /// chain is as long as the history.
    fn components(&self) -> Vec<u32> {
        const UNVISITED: u32 = u32::MAX;
        let nodes = self.starts.len() - 1;
        let (mut order, mut low) = (vec![UNVISITED; nodes], vec![UNVISITED; nodes]);
        let mut component = vec![UNVISITED; nodes];
        let (mut count, mut components) = (0, 0);
        let mut stack: Vec<u32> = Vec::new();
        // Each entry replaces a stack frame, and holds a node and the index of its next edge.
        let mut visits: Vec<(u32, usize)> = Vec::new();
        let get = |list: &[u32], node: u32| list.get(node as usize).copied().unwrap_or(UNVISITED);
        let set = |list: &mut [u32], node: u32, value: u32| {
            if let Some(slot) = list.get_mut(node as usize) {
                *slot = value;
            }
        };
        for root in 0..node(nodes) {
            if get(&order, root) != UNVISITED {
                continue;
            }
            visits.push((root, 0));
            while let Some((visited, edge)) = visits.pop() {
                if edge == 0 {
                    set(&mut order, visited, count);
                    set(&mut low, visited, count);
                    count += 1;
                    stack.push(visited);
                }
                if let Some((next, _)) = self.successors(visited).get(edge) {
                    visits.push((visited, edge + 1));
                    if get(&order, *next) == UNVISITED {
                        visits.push((*next, 0));
                    } else if get(&component, *next) == UNVISITED {
                        let lowest = get(&low, visited).min(get(&order, *next));
                        set(&mut low, visited, lowest);
                    }
                    continue;
                }
                if get(&low, visited) == get(&order, visited) {
                    while let Some(member) = stack.pop() {
                        set(&mut component, member, components);
                        if member == visited {
                            break;
                        }
                    }
                    components += 1;
                }
                if let Some((parent, _)) = visits.last() {
                    let lowest = get(&low, *parent).min(get(&low, visited));
                    set(&mut low, *parent, lowest);
                }
            }
        }
        component
    }

    /// Returns the shortest path between two nodes in the same component, including both endpoints.
    fn path(&self, from: u32, to: u32, components: &[u32]) -> Vec<u32> {
        let component = |node: u32| components.get(node as usize);
        let mut before = std::collections::BTreeMap::from([(from, from)]);
        let mut queue = std::collections::VecDeque::from([from]);
        while let Some(node) = queue.pop_front().filter(|node| *node != to) {
            for (next, _) in
                self.successors(node).iter().filter(|(next, _)| component(*next) == component(from))
            {
                before.entry(*next).or_insert_with(|| {
                    queue.push_back(*next);
                    node
                });
            }
        }
        let mut path = vec![to];
        while let Some(node) =
            path.last().and_then(|node| before.get(node)).filter(|_| path.last() != Some(&from))
        {
            path.push(*node);
        }
        path.reverse();
        path
    }
}
