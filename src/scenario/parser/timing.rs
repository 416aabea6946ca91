//! Parses `[network]`, `[disk]` and `[[clocks]]`, which configure network latency, disk latency and
//! clock skew.

use std::collections::BTreeSet;

use crate::error::ParseResult;
use crate::format::document::ValidatedTable;
use crate::format::fault_tables::DRIFT_MAX;
use crate::format::tables::{BETWEEN, CLOCK, DISK, NETWORK};
use crate::model::types::{ClockSpec, DiskSpec, NetworkSpec};
use crate::parser::scope::NamesInScope;
use tribunal_model::choice::Distribution;
use tribunal_model::time::Duration;

/// A latency range in microseconds.
#[derive(Clone, Copy)]
struct Latency {
    low: u64,
    high: u64,
    /// The latency with `randomness = "none"`.
    fixed: u64,
}

impl Latency {
    const MESSAGE: Self = Self { low: 500, high: 10_000, fixed: 1_000 };
    const WRITE: Self = Self { low: 5, high: 20, fixed: 10 };
    const READ: Self = Self { low: 2, high: 10, fixed: 5 };
    const SYNC: Self = Self { low: 200, high: 3_000, fixed: 500 };

    fn distribution(self) -> Distribution {
        Distribution::Range { low: self.low, high: self.high, quiet: self.fixed }
    }
}

pub(crate) fn network(root: &ValidatedTable<'_>, scope: &NamesInScope) -> ParseResult<NetworkSpec> {
    let Some(item) = root.get("network") else {
        return Ok(NetworkSpec { latency: Latency::MESSAGE.distribution(), between: Vec::new() });
    };
    let table = item.table(&NETWORK)?;
    // With zero latency, two processes could exchange messages forever without advancing simulated
    // time.
    let latency = parse_latency(&table, "latency", "latency-quiet", Latency::MESSAGE, 1)?;
    let mut between: Vec<(String, String, Distribution)> = Vec::new();
    for table in table.tables("between", &BETWEEN)? {
        let item = table.required("racks");
        let racks = item.items()?;
        let [rack_a, rack_b] = &racks[..] else {
            return Err(item.error("`racks` must be a list of two racks"));
        };
        for rack in [rack_a, rack_b] {
            if !scope.racks.iter().any(|candidate| candidate == rack.raw_text()) {
                let error = rack.error(format!("unknown rack `{}`", rack.raw_text()));
                return Err(error.help(
                    "define the brokers' racks in [cluster], as in racks = [\"A\", \"B\", \"C\"]",
                ));
            }
        }
        let (rack_a, rack_b) = (rack_a.raw_text().to_owned(), rack_b.raw_text().to_owned());
        let is_same = |(a, b, _): &(String, String, Distribution)| {
            (*a == rack_a && *b == rack_b) || (*a == rack_b && *b == rack_a)
        };
        // A latency entry applies in both directions, so the order of its two racks does not
        // matter.
        if between.iter().any(is_same) {
            return Err(
                item.error(format!("`between` contains two entries for {rack_a} and {rack_b}"))
            );
        }
        // If `latency-quiet` is not set, the fixed latency between two racks is the lower bound of
        // their latency range.
        let low = time_range(&table.required("latency"))?.0.0;
        let latency = parse_latency(
            &table,
            "latency",
            "latency-quiet",
            Latency { low, high: low, fixed: low },
            1,
        )?;
        table.assert_all_read();
        between.push((rack_a, rack_b, latency));
    }
    table.assert_all_read();
    Ok(NetworkSpec { latency, between })
}

pub(crate) fn disk(root: &ValidatedTable<'_>) -> ParseResult<DiskSpec> {
    let Some(item) = root.get("disk") else {
        return Ok(DiskSpec {
            write: Latency::WRITE.distribution(),
            read: Latency::READ.distribution(),
            sync: Latency::SYNC.distribution(),
        });
    };
    let table = item.table(&DISK)?;
    let latencies = DiskSpec {
        write: parse_latency(&table, "write", "write-quiet", Latency::WRITE, 0)?,
        read: parse_latency(&table, "read", "read-quiet", Latency::READ, 0)?,
        sync: parse_latency(&table, "sync", "sync-quiet", Latency::SYNC, 0)?,
    };
    table.assert_all_read();
    Ok(latencies)
}

/// Parses a latency range and the fixed latency for `randomness = "none"`, which must lie within
/// that range.
fn parse_latency(
    table: &ValidatedTable<'_>,
    key: &str,
    fixed_key: &str,
    default: Latency,
    min: u64,
) -> ParseResult<Distribution> {
    let Latency { mut low, mut high, fixed } = default;
    if let Some(item) = table.get(key) {
        let (from, to) = time_range(&item)?;
        (low, high) = (from.0, to.0);
        if low < min {
            return Err(item.error(format!("`{key}` must be at least {min}us")));
        }
    }
    let Some(item) = table.get(fixed_key) else {
        return Ok(Distribution::Range { low, high, quiet: fixed.clamp(low, high) });
    };
    let fixed = item.time()?.0;
    if fixed < low || fixed > high {
        let reason =
            format!("`{fixed_key}` must be between {} and {}", Duration(low), Duration(high));
        return Err(item.error(reason));
    }
    Ok(Distribution::Range { low, high, quiet: fixed })
}

/// Parses a list of two times in ascending order.
pub(crate) fn time_range(
    item: &crate::format::document::KeyItem<'_>,
) -> ParseResult<(Duration, Duration)> {
    let times: Vec<Duration> = item
        .items()?
        .iter()
        .map(crate::format::document::KeyItem::time)
        .collect::<ParseResult<_>>()?;
    match times[..] {
        [low, high] if low <= high => Ok((low, high)),
        [_, _] => Err(item.error(format!(
            "the first value of `{}` must not be greater than the second",
            item.key
        ))),
        _ => Err(item.error(format!("`{}` must be a list of two times", item.key))),
    }
}

pub(crate) fn clocks(
    root: &ValidatedTable<'_>,
    scope: &NamesInScope,
) -> ParseResult<Vec<ClockSpec>> {
    let mut clocks: Vec<ClockSpec> = Vec::new();
    let mut processes = BTreeSet::new();
    for table in root.tables("clocks", &CLOCK)? {
        let item = table.required("process");
        let process = scope.process(&item)?;
        if !processes.insert(process) {
            return Err(item.error(format!("the clock of `{}` is set twice", item.raw_text())));
        }
        let offset_us =
            table.get_or("offset", 0, crate::format::document::KeyItem::signed_duration)?;
        let drift_ppm = table.get_or("drift-ppm", 0, |item| item.number(-DRIFT_MAX, DRIFT_MAX))?;
        if !table.has("offset") && !table.has("drift-ppm") {
            return Err(table.error("a [[clocks]] entry requires `offset`, `drift-ppm` or both"));
        }
        table.assert_all_read();
        clocks.push(ClockSpec { process, offset_us, drift_ppm });
    }
    Ok(clocks)
}
