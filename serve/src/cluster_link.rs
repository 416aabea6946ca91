//! The network link to a second simulated cluster.
//!
//! Clusters do not communicate directly. The link carries the traffic of applications that are
//! colocated with one cluster and connect to the other. A broker can recognize these remote
//! applications only by their `client.id`. All remote applications share one simulated process,
//! which is named after the other cluster. A network partition that isolates this process therefore
//! also affects applications that connect later.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tribunal_core::event::{Event, Fact, FaultFact, FaultIndex};

/// The local view of the cluster at the other end of the inter-cluster link.
pub struct RemoteCluster {
    pub name: String,
    /// Set to true once an application has connected over the link.
    pub is_crossed: Arc<AtomicBool>,
    /// A callback that is invoked for each fault in this cluster. The callback passes link faults
    /// on to the other cluster, which simulates its own end of the link.
    pub on_fault: Box<dyn Fn(FaultIndex)>,
}

impl RemoteCluster {
    /// Returns the name of the process that all remote applications share, if the application is
    /// colocated with the other cluster.
    pub(crate) fn process_for(&self, client: &str) -> Option<&str> {
        let is_remote = is_colocated(&self.name, client);
        self.is_crossed.fetch_or(is_remote, Ordering::Relaxed);
        is_remote.then_some(&self.name)
    }

    pub(crate) fn observe(&self, event: &Event) {
        if let Fact::Fault(FaultFact::FaultStruck { fault, .. }) = &event.fact {
            (self.on_fault)(*fault);
        }
    }
}

/// Returns whether the application with this `client.id` is colocated with the other cluster.
fn is_colocated(other: &str, client: &str) -> bool {
    // MirrorMaker 2 is colocated with its target cluster, regardless of the aliases that it uses
    // for the two clusters. MirrorMaker's client IDs have the form `west->east|CONNECTOR|ROLE`,
    // where the role identifies the cluster that the client connects to (`MirrorConnectorConfig`).
    // The worker's own clients, such as `west-mm2-west->east-configs`, connect to the target
    // cluster.
    if client.contains("->") {
        let role = client.rsplit_once('|').map_or("", |(_, role)| role);
        return role == "replication-consumer" || role.contains("-source-");
    }
    client
        .strip_prefix(other)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['-', '_', '.', '/']))
}

/// Returns a cluster ID in Kafka's format (16 bytes in Base64) whose text contains the cluster's
/// name.
pub(crate) fn cluster_id(name: &str) -> String {
    // The checksum distinguishes long names. The last character encodes only two bits, and `A`
    // leaves the padding bits at zero.
    let checksum = tribunal_core::record::digest(None, Some(name.as_bytes())).0 & 0xffff;
    format!("Tribunal-{name:-<8.8}{checksum:04x}A")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_mirror_maker_source_clients_use_cluster_link() {
        for client in [
            "west->east|MirrorSourceConnector-0|replication-consumer",
            "A->B|MirrorSourceConnector-0|offset-syncs-source-producer",
            "west->east|MirrorCheckpointConnector|checkpoint-source-admin",
        ] {
            assert!(is_colocated("east", client), "{client}");
        }
        for client in [
            "west->east",
            "west->east|MirrorSourceConnector|replication-target-admin",
            "west-mm2-west->east-configs",
            "connector-producer-MirrorSourceConnector-0",
        ] {
            assert!(!is_colocated("west", client), "{client}");
        }
    }

    #[test]
    fn client_id_prefix_selects_remote_cluster() {
        assert!(
            ["east", "east-packer", "east.packer"]
                .into_iter()
                .all(|client| is_colocated("east", client))
        );
        assert!(
            !["easter", "shop", "west-shop", "shop-east"]
                .into_iter()
                .any(|client| is_colocated("east", client))
        );
    }

    #[test]
    fn cluster_ids_are_distinct() {
        let ids = ["west", "production-west", "production-east"].map(cluster_id);
        assert!(ids.iter().all(|id| id.len() == 22), "{ids:?}");
        assert_ne!(ids[1], ids[2]);
    }
}
