//! Configuration value types for consumer groups, retention and compaction.

use super::value::{Value, string_enum};
use crate::ids::{BrokerId, PartitionIndex};
use crate::time::Duration;

/// A size limit in bytes. `None` means unlimited, which Kafka writes as -1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit(pub Option<u64>);

impl Value for Limit {
    fn parse(text: &str) -> Result<Self, String> {
        match text.parse::<i64>() {
            Ok(-1) => Ok(Self(None)),
            Ok(bytes) => u64::try_from(bytes)
                .map(|bytes| Self(Some(bytes)))
                .map_err(|_| "expected a non-negative integer, or -1 for no limit".to_owned()),
            Err(_) => Err("expected an integer, or -1 for no limit".to_owned()),
        }
    }
    fn text(&self) -> String {
        self.0.map_or_else(|| "-1".to_owned(), |bytes| bytes.to_string())
    }
}

/// A ratio between 0 and 1, stored in millionths. Integer arithmetic keeps results identical on all
/// platforms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ratio(pub u32);

impl Ratio {
    pub const ONE: Self = Self(1_000_000);

    /// Returns whether `part` divided by `total` is greater than this ratio.
    #[must_use]
    pub fn is_exceeded_by(self, part: u64, total: u64) -> bool {
        // Cross-multiply instead of dividing to avoid rounding.
        u128::from(part) * u128::from(Self::ONE.0) > u128::from(total) * u128::from(self.0)
    }

    /// Multiplies `total` by this ratio and rounds down.
    #[must_use]
    pub fn scale(self, total: u64) -> u64 {
        let share = u128::from(total) * u128::from(self.0) / u128::from(Self::ONE.0);
        u64::try_from(share).expect("a ratio is at most 1")
    }
}

/// Parses Kafka's `double` type, with at most six decimal places.
impl Value for Ratio {
    fn parse(text: &str) -> Result<Self, String> {
        let invalid =
            || "expected a ratio between 0 and 1 with at most six decimal places".to_owned();
        let (integer, fraction) = text.split_once('.').unwrap_or((text, "0"));
        if fraction.is_empty()
            || fraction.len() > 6
            || !fraction.bytes().all(|digit| digit.is_ascii_digit())
        {
            return Err(invalid());
        }
        let integer: u32 = integer.parse().map_err(|_| invalid())?;
        let fraction: u32 = format!("{fraction:0<6}").parse().map_err(|_| invalid())?;
        let millionths = integer
            .checked_mul(Self::ONE.0)
            .and_then(|integer| integer.checked_add(fraction))
            .ok_or_else(invalid)?;
        if millionths > Self::ONE.0 { Err(invalid()) } else { Ok(Self(millionths)) }
    }
    fn text(&self) -> String {
        let digits = format!("{}.{:06}", self.0 / Self::ONE.0, self.0 % Self::ONE.0);
        let trimmed = digits.trim_end_matches('0');
        if trimmed.ends_with('.') { format!("{trimmed}0") } else { trimmed.to_owned() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Deletes segments by age and size.
    pub delete: bool,
    /// Removes a record if a newer record has the same key.
    pub compact: bool,
}

/// Parses a list of `delete` and `compact`. If the list is empty, all records are retained (Kafka
/// 4.2).
impl Value for CleanupPolicy {
    fn parse(text: &str) -> Result<Self, String> {
        let mut policy = Self { delete: false, compact: false };
        for item in text.split(',').map(str::trim).filter(|item| !item.is_empty()) {
            match item {
                "delete" => policy.delete = true,
                "compact" => policy.compact = true,
                _ => return Err("expected `delete`, `compact` or `compact,delete`".to_owned()),
            }
        }
        Ok(policy)
    }
    fn text(&self) -> String {
        match (self.delete, self.compact) {
            (true, true) => "compact,delete",
            (true, false) => "delete",
            (false, true) => "compact",
            // An empty policy keeps all records (KAFKA-19112).
            (false, false) => "",
        }
        .to_owned()
    }
}

/// An ordered list of names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Names(pub Vec<String>);

impl Value for Names {
    fn parse(text: &str) -> Result<Self, String> {
        Ok(Self(
            text.split(',')
                .map(str::trim)
                .filter(|name| !name.is_empty())
                .map(str::to_owned)
                .collect(),
        ))
    }
    fn text(&self) -> String {
        self.0.join(",")
    }
}

/// The replicas whose replication is throttled (KIP-73).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ThrottledReplicas {
    All,
    Of(Vec<(PartitionIndex, BrokerId)>),
}

impl ThrottledReplicas {
    #[must_use]
    pub fn contains(&self, partition: PartitionIndex, broker: BrokerId) -> bool {
        match self {
            Self::All => true,
            Self::Of(replicas) => replicas.contains(&(partition, broker)),
        }
    }
}

/// Parses a list of `partition:broker` pairs. For example, `0:2,1:3` selects partition 0 on broker
/// 2 and partition 1 on broker 3.
impl Value for ThrottledReplicas {
    fn parse(text: &str) -> Result<Self, String> {
        if text.trim() == "*" {
            return Ok(Self::All);
        }
        let replica = |item: &str| {
            let (partition, broker) = item.split_once(':')?;
            Some((PartitionIndex(partition.parse().ok()?), BrokerId(broker.parse().ok()?)))
        };
        let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
        let replicas: Option<Vec<_>> = items.map(replica).collect();
        replicas.map(Self::Of).ok_or_else(|| {
            "expected `*` or a list of partition:broker pairs such as `0:2,1:3`".to_owned()
        })
    }
    fn text(&self) -> String {
        match self {
            Self::All => "*".to_owned(),
            Self::Of(replicas) => {
                let items = replicas
                    .iter()
                    .map(|(partition, broker)| format!("{}:{}", partition.0, broker.0));
                items.collect::<Vec<_>>().join(",")
            }
        }
    }
}

string_enum! {
    /// The assignors of the classic protocol.
    Strategy {
        /// Assigns each member a contiguous range of each topic's partitions.
        "range" Range,
        /// Assigns the partitions of all topics to members in round-robin order.
        "roundrobin" RoundRobin,
        /// Balances partitions as evenly as possible while preserving as much of the existing
        /// assignment as possible (KIP-54).
        "sticky" Sticky,
        /// Assigns partitions like the sticky assignor, but revokes only the partitions that move,
        /// at the cost of an extra rebalance (KIP-429).
        "cooperative-sticky" CooperativeSticky,
    }
}

/// A member's assignors in order of preference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Strategies(pub Vec<Strategy>);

/// Accepts Kafka's assignor class names, with or without the package, and their short names.
impl Value for Strategies {
    fn parse(text: &str) -> Result<Self, String> {
        let mut strategies = Vec::new();
        for item in text.split(',').map(str::trim).filter(|item| !item.is_empty()) {
            let strategy =
                match item.strip_prefix("org.apache.kafka.clients.consumer.").unwrap_or(item) {
                    "RangeAssignor" => Strategy::Range,
                    "RoundRobinAssignor" => Strategy::RoundRobin,
                    "StickyAssignor" => Strategy::Sticky,
                    "CooperativeStickyAssignor" => Strategy::CooperativeSticky,
                    item => Strategy::parse(item)?,
                };
            if strategies.contains(&strategy) {
                return Err(format!("`{item}` is listed twice"));
            }
            strategies.push(strategy);
        }
        if strategies.is_empty() {
            Err("expected at least one assignor".to_owned())
        } else {
            Ok(Self(strategies))
        }
    }
    fn text(&self) -> String {
        self.0.iter().map(|strategy| strategy.word()).collect::<Vec<_>>().join(",")
    }
}

string_enum! {
    /// The protocol between consumers and their coordinator.
    GroupProtocol {
        /// The protocol based on JoinGroup and SyncGroup requests.
        "classic" Classic,
        /// The protocol based on ConsumerGroupHeartbeat requests (KIP-848).
        "consumer" Consumer,
    }
}

string_enum! {
    /// The isolation level, which determines the records that a consumer receives (KIP-98).
    IsolationLevel {
        /// The consumer receives all records below the high watermark.
        "read_uncommitted" ReadUncommitted,
        /// The consumer receives only records below the high watermark that are not part of an open
        /// or aborted transaction.
        "read_committed" ReadCommitted,
    }
}

string_enum! {
    /// The protocol migrations allowed for a non-empty group (KIP-848).
    MigrationPolicy {
        /// No migration is allowed.
        "disabled" Disabled,
        /// A group can migrate from the classic protocol to the consumer protocol.
        "upgrade" Upgrade,
        /// A group can migrate from the consumer protocol to the classic protocol.
        "downgrade" Downgrade,
        /// A group can migrate in either direction.
        "bidirectional" Bidirectional,
    }
}

/// The reset policy for a consumer that has no valid position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutoOffsetReset {
    /// Starts at the log start offset.
    Earliest,
    /// Starts at the end of the log and reads only new records.
    Latest,
    /// Returns an error to the application.
    None,
    /// Starts at the first record that is no older than the given duration (KIP-1106).
    ByDuration(Duration),
}

/// `by_duration:` takes an ISO 8601 duration in days, hours, minutes and seconds, such as
/// `by_duration:P1DT2H`.
impl Value for AutoOffsetReset {
    fn parse(text: &str) -> Result<Self, String> {
        match text {
            "earliest" => return Ok(Self::Earliest),
            "latest" => return Ok(Self::Latest),
            "none" => return Ok(Self::None),
            _ => {}
        }
        let invalid = || {
            "expected `earliest`, `latest`, `none` or a duration such as `by_duration:PT1H`"
                .to_owned()
        };
        text.strip_prefix("by_duration:")
            .and_then(iso_duration)
            .map(Self::ByDuration)
            .ok_or_else(invalid)
    }
    fn text(&self) -> String {
        match self {
            Self::Earliest => "earliest".to_owned(),
            Self::Latest => "latest".to_owned(),
            Self::None => "none".to_owned(),
            Self::ByDuration(Duration(us)) => {
                let (seconds, ms) = (us / 1_000_000, us / 1_000 % 1_000);
                let fraction = if ms == 0 { String::new() } else { format!(".{ms:03}") };
                format!("by_duration:PT{seconds}{fraction}S")
            }
        }
    }
}

/// Parses an ISO 8601 duration in days, hours, minutes and seconds, such as `P1DT2H3M4.5S`, with
/// millisecond precision.
#[must_use]
#[doc(hidden)]
pub fn iso_duration(text: &str) -> Option<Duration> {
    let mut rest = text.strip_prefix('P').filter(|rest| !rest.is_empty())?;
    let (mut in_time, mut total) = (false, 0_u64);
    while !rest.is_empty() {
        if let Some(time) = rest.strip_prefix('T').filter(|_| !in_time) {
            (in_time, rest) = (true, time);
        }
        let end = rest.find(|character: char| character.is_ascii_alphabetic())?;
        let (number, tail) = rest.split_at_checked(end)?;
        let unit = tail.chars().next()?;
        rest = tail.get(1..)?;
        let seconds = match (unit, in_time) {
            ('D', false) => 86_400,
            ('H', true) => 3_600,
            ('M', true) => 60,
            ('S', true) => 1,
            _ => return None,
        };
        let (integer, fraction) = number.split_once('.').unwrap_or((number, "0"));
        if fraction.is_empty() || fraction.len() > 3 || (fraction != "0" && unit != 'S') {
            return None;
        }
        let ms: u64 = format!("{fraction:0<3}").parse().ok()?;
        let integer: u64 = integer.parse().ok()?;
        total = total
            .checked_add(integer.checked_mul(seconds)?.checked_mul(1_000_000)?)?
            .checked_add(ms * 1_000)?;
    }
    Some(Duration(total))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratio_round_trips_exactly() {
        for (text, millionths, formatted) in
            [("0.5", 500_000, "0.5"), ("1", 1_000_000, "1.0"), ("0.000001", 1, "0.000001")]
        {
            let ratio = Ratio::parse(text).expect("the ratio is valid");
            assert_eq!((ratio.0, ratio.text().as_str()), (millionths, formatted));
        }
        for invalid in ["1.1", "-0.5", ".5x", "0.", "0.1234567"] {
            assert!(Ratio::parse(invalid).is_err(), "{invalid}");
        }
        assert!(Ratio(500_000).is_exceeded_by(51, 100) && !Ratio(500_000).is_exceeded_by(50, 100));
    }

    #[test]
    fn by_duration_reset_round_trips() {
        let parse = |text: &str| AutoOffsetReset::parse(text);
        assert_eq!(
            parse("by_duration:P1DT2H"),
            Ok(AutoOffsetReset::ByDuration(Duration(93_600_000_000)))
        );
        assert_eq!(
            parse("by_duration:PT0.25S"),
            Ok(AutoOffsetReset::ByDuration(Duration(250_000)))
        );
        for invalid in
            ["by_duration:1H", "by_duration:P", "by_duration:PT", "by_duration:PT1D", "sometimes"]
        {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
        let reset = AutoOffsetReset::ByDuration(Duration(3_600_500_000));
        assert_eq!(parse(&reset.text()), Ok(reset));
    }

    #[test]
    fn parses_list_values() {
        assert_eq!(
            CleanupPolicy::parse("delete, compact").map(|policy| policy.text()),
            Ok("compact,delete".to_owned())
        );
        assert!(CleanupPolicy::parse("forget").is_err());
        let class_names =
            "org.apache.kafka.clients.consumer.RangeAssignor,CooperativeStickyAssignor";
        assert_eq!(
            Strategies::parse(class_names).map(|strategies| strategies.text()),
            Ok("range,cooperative-sticky".to_owned())
        );
        let throttled = ThrottledReplicas::parse("0:2, 1:3").expect("the replica list is valid");
        assert!(
            throttled.contains(PartitionIndex(1), BrokerId(3))
                && !throttled.contains(PartitionIndex(1), BrokerId(2))
        );
        assert_eq!(throttled.text(), "0:2,1:3");
        assert!(ThrottledReplicas::parse("0").is_err());
        assert!(
            Strategies::parse("range,RangeAssignor").is_err() && Strategies::parse("").is_err()
        );
    }
}
