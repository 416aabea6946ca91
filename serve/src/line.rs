//! The line to another served cluster.
//!
//! Clusters do not talk to each other. What crosses the line are applications that run beside one and use the other, and a broker knows
//! only their `client.id`. They share one process, which has the name of the other cluster: so a cut holds those that connect later, too.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tribunal::event::{Event, Fact, FaultFact, FaultIndex};

/// What a host knows of the cluster at the other end of its line.
pub struct OtherCluster {
    pub name: String,
    /// Set when an application has come over the line.
    pub is_crossed: Arc<AtomicBool>,
    /// Called for each fault that strikes here: the other cluster has its own end of the line.
    pub on_fault: Box<dyn Fn(FaultIndex)>,
}

impl OtherCluster {
    /// The name of the process for an application, if it runs beside the other cluster.
    pub(crate) fn process_for(&self, client: &str) -> Option<&str> {
        let is_far = is_beside(&self.name, client);
        self.is_crossed.fetch_or(is_far, Ordering::Relaxed);
        is_far.then_some(&self.name)
    }

    pub(crate) fn observe(&self, event: &Event) {
        if let Fact::Fault(FaultFact::FaultStruck { fault, .. }) = &event.fact {
            (self.on_fault)(*fault);
        }
    }
}

/// Whether the application with this `client.id` runs beside the other cluster.
fn is_beside(other: &str, client: &str) -> bool {
    // MirrorMaker 2 runs beside the cluster that it writes to, whatever names it has for the two. Its clients are
    // `west->east|CONNECTOR|ROLE`, and the role says which cluster they use (`MirrorConnectorConfig`). Its worker's own,
    // `west-mm2-west->east-configs`, use the target.
    if client.contains("->") {
        let role = client.rsplit_once('|').map_or("", |(_, role)| role);
        return role == "replication-consumer" || role.contains("-source-");
    }
    client.strip_prefix(other).is_some_and(|rest| rest.is_empty() || rest.starts_with(['-', '_', '.', '/']))
}

/// A cluster id as Kafka has them, 16 bytes in Base64, which shows the name of the cluster.
pub(crate) fn cluster_id(name: &str) -> String {
    // The checksum tells long names apart. The last letter holds two bits, and `A` has none of the others set.
    let checksum = tribunal::record::digest(None, Some(name.as_bytes())).0 & 0xffff;
    format!("Tribunal-{name:-<8.8}{checksum:04x}A")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mirror_maker_reads_over_the_line_and_writes_at_home() {
        for client in [
            "west->east|MirrorSourceConnector-0|replication-consumer",
            "A->B|MirrorSourceConnector-0|offset-syncs-source-producer",
            "west->east|MirrorCheckpointConnector|checkpoint-source-admin",
        ] {
            assert!(is_beside("east", client), "{client}");
        }
        for client in [
            "west->east",
            "west->east|MirrorSourceConnector|replication-target-admin",
            "west-mm2-west->east-configs",
            "connector-producer-MirrorSourceConnector-0",
        ] {
            assert!(!is_beside("west", client), "{client}");
        }
    }

    #[test]
    fn another_application_is_far_if_its_name_begins_with_that_of_the_other_cluster() {
        assert!(["east", "east-packer", "east.packer"].into_iter().all(|client| is_beside("east", client)));
        assert!(!["easter", "shop", "west-shop", "shop-east"].into_iter().any(|client| is_beside("east", client)));
    }

    #[test]
    fn each_cluster_has_an_id_of_its_own() {
        let ids = ["west", "production-west", "production-east"].map(cluster_id);
        assert!(ids.iter().all(|id| id.len() == 22), "{ids:?}");
        assert_ne!(ids[1], ids[2]);
    }
}
