//! The targets of faults, for the methods of [`FaultBuilder`](crate::FaultBuilder).
//!
//! ```
//! use std::time::Duration;
//! use tribunal::Scenario;
//! use tribunal::target::{followers, leader};
//!
//! let second = Duration::from_secs(1);
//! Scenario::builder("orders")
//!     .topic("orders", |topic| topic.replication_factor(3))
//!     .fault(|fault| {
//!         fault
//!             .at(second)
//!             .cut(&leader("orders", 0), &followers("orders", 0))
//!             .heal_after(second)
//!     })
//!     .build()?;
//! # Ok::<(), tribunal::ScenarioError>(())
//! ```

use tribunal_model::ids::BrokerId;

/// A process, or a role that is resolved when the fault fires. The value dereferences to the
/// target's name in a scenario file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultTarget(String);

impl std::ops::Deref for FaultTarget {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

pub fn broker(id: BrokerId) -> FaultTarget {
    FaultTarget(id.to_string())
}

/// Selects a partition's leader.
pub fn leader(topic: &str, partition: u32) -> FaultTarget {
    FaultTarget(format!("leader({topic}-{partition})"))
}

/// Selects the in-sync follower with the lowest broker ID.
pub fn follower(topic: &str, partition: u32) -> FaultTarget {
    FaultTarget(format!("follower({topic}-{partition})"))
}

/// Selects all replicas of a partition except its leader.
pub fn followers(topic: &str, partition: u32) -> FaultTarget {
    FaultTarget(format!("followers({topic}-{partition})"))
}

/// Selects the active controller.
pub fn controller() -> FaultTarget {
    FaultTarget("controller".to_owned())
}

/// Selects the broker that coordinates a group.
pub fn coordinator(group: &str) -> FaultTarget {
    FaultTarget(format!("coordinator({group})"))
}

/// Selects the broker that coordinates a transactional ID.
pub fn transaction_coordinator(id: &str) -> FaultTarget {
    FaultTarget(format!("transaction-coordinator({id})"))
}

/// Selects the consumers of a group.
pub fn members(group: &str) -> FaultTarget {
    FaultTarget(format!("members({group})"))
}

/// Selects the servers in a rack.
pub fn rack(name: &str) -> FaultTarget {
    FaultTarget(format!("rack({name})"))
}
