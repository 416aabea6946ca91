//! Parses `[network]`, `[disk]` and `[[clocks]]`, which configure network latency, disk latency and clock skew.

use std::collections::BTreeSet;

use crate::error::Read;
use crate::format::document::ReadTable;
use crate::format::fault_tables::DRIFT_MAX;
use crate::format::tables::{BETWEEN, CLOCK, DISK, NETWORK};
use crate::parts::model::{ClockSpec, DiskSpec, NetworkSpec};
use crate::reader::scope::NamesInScope;
use tribunal_model::choice::Odds;
use tribunal_model::time::Duration;

/// A latency range in microseconds.
#[derive(Clone, Copy)]
struct Latency {
    low: u64,
    high: u64,
    /// The latency with `randomness = "none"`.
    quiet: u64,
}

impl Latency {
    const MESSAGE: Self = Self { low: 500, high: 10_000, quiet: 1_000 };
    const WRITE: Self = Self { low: 5, high: 20, quiet: 10 };
    const READ: Self = Self { low: 2, high: 10, quiet: 5 };
    const SYNC: Self = Self { low: 200, high: 3_000, quiet: 500 };

    fn odds(self) -> Odds {
        Odds::Range { low: self.low, high: self.high, quiet: self.quiet }
    }
}

pub(crate) fn network(root: &ReadTable<'_>, scope: &NamesInScope) -> Read<NetworkSpec> {
    let Some(item) = root.get("network") else { return Ok(NetworkSpec { latency: Latency::MESSAGE.odds(), between: Vec::new() }) };
    let table = item.table(&NETWORK)?;
    // With zero latency, two processes could exchange messages forever without advancing simulated time.
    let latency = odds_of(&table, "latency", "latency-quiet", Latency::MESSAGE, 1)?;
    let mut between: Vec<(String, String, Odds)> = Vec::new();
    for table in table.tables("between", &BETWEEN)? {
        let item = table.need("racks");
        let racks = item.items()?;
        let [one, other] = &racks[..] else { return Err(item.bad("`racks` must be a list of two racks")) };
        for rack in [one, other] {
            if !scope.racks.iter().any(|known| known == rack.written()) {
                let wrong = rack.bad(format!("unknown rack `{}`", rack.written()));
                return Err(wrong.help("define the brokers' racks in [cluster], as in racks = [\"A\", \"B\", \"C\"]"));
            }
        }
        let (one, other) = (one.written().to_owned(), other.written().to_owned());
        let is_same = |(a, b, _): &(String, String, Odds)| (*a == one && *b == other) || (*a == other && *b == one);
        // A latency entry applies in both directions, so the order of its two racks does not matter.
        if between.iter().any(is_same) {
            return Err(item.bad(format!("`between` contains two entries for {one} and {other}")));
        }
        // If `latency-quiet` is not set, the fixed latency between two racks is the lower bound of their latency range.
        let low = pair(&table.need("latency"))?.0.0;
        let latency = odds_of(&table, "latency", "latency-quiet", Latency { low, high: low, quiet: low }, 1)?;
        table.close();
        between.push((one, other, latency));
    }
    table.close();
    Ok(NetworkSpec { latency, between })
}

pub(crate) fn disk(root: &ReadTable<'_>) -> Read<DiskSpec> {
    let Some(item) = root.get("disk") else {
        return Ok(DiskSpec { write: Latency::WRITE.odds(), read: Latency::READ.odds(), sync: Latency::SYNC.odds() });
    };
    let table = item.table(&DISK)?;
    let latencies = DiskSpec {
        write: odds_of(&table, "write", "write-quiet", Latency::WRITE, 0)?,
        read: odds_of(&table, "read", "read-quiet", Latency::READ, 0)?,
        sync: odds_of(&table, "sync", "sync-quiet", Latency::SYNC, 0)?,
    };
    table.close();
    Ok(latencies)
}

/// Parses a latency range and the fixed latency for `randomness = "none"`, which must lie within that range.
fn odds_of(table: &ReadTable<'_>, key: &str, quiet_key: &str, default: Latency, least: u64) -> Read<Odds> {
    let Latency { mut low, mut high, quiet } = default;
    if let Some(item) = table.get(key) {
        let (from, to) = pair(&item)?;
        (low, high) = (from.0, to.0);
        if low < least {
            return Err(item.bad(format!("`{key}` must be at least {least}us")));
        }
    }
    let Some(item) = table.get(quiet_key) else { return Ok(Odds::Range { low, high, quiet: quiet.clamp(low, high) }) };
    let quiet = item.time()?.0;
    if quiet < low || quiet > high {
        let why = format!("`{quiet_key}` must be between {} and {}", Duration(low), Duration(high));
        return Err(item.bad(why));
    }
    Ok(Odds::Range { low, high, quiet })
}

/// Parses a list of two times in ascending order.
pub(crate) fn pair(item: &crate::format::document::KeyItem<'_>) -> Read<(Duration, Duration)> {
    let times: Vec<Duration> = item.items()?.iter().map(crate::format::document::KeyItem::time).collect::<Read<_>>()?;
    match times[..] {
        [low, high] if low <= high => Ok((low, high)),
        [_, _] => Err(item.bad(format!("the first value of `{}` must not be greater than the second", item.key))),
        _ => Err(item.bad(format!("`{}` must be a list of two times", item.key))),
    }
}

pub(crate) fn clocks(root: &ReadTable<'_>, scope: &NamesInScope) -> Read<Vec<ClockSpec>> {
    let mut clocks: Vec<ClockSpec> = Vec::new();
    let mut processes = BTreeSet::new();
    for table in root.tables("clocks", &CLOCK)? {
        let item = table.need("process");
        let process = scope.process(&item)?;
        if !processes.insert(process) {
            return Err(item.bad(format!("the clock of `{}` is set twice", item.written())));
        }
        let offset_us = table.or("offset", 0, crate::format::document::KeyItem::shift)?;
        let drift_ppm = table.or("drift-ppm", 0, |item| item.number(-DRIFT_MAX, DRIFT_MAX))?;
        if !table.has("offset") && !table.has("drift-ppm") {
            return Err(table.bad("a [[clocks]] entry requires `offset`, `drift-ppm` or both"));
        }
        table.close();
        clocks.push(ClockSpec { process, offset_us, drift_ppm });
    }
    Ok(clocks)
}
