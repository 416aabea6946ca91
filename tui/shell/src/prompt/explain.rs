//! `explain`: prints the diagnosis of the session so far.

use tribunal_core::trial::diagnosis::{Diagnosis, Experiments};

use super::cluster::PromptCluster;
use super::error::CommandError;

/// The number of events that the experiments may simulate while the user waits at the prompt.
const BUDGET: u64 = Experiments::DEFAULT_BUDGET / 4;

pub(super) fn explain(cluster: &mut PromptCluster) -> Result<String, CommandError> {
    let diagnosis = if cluster.live.is_served() {
        let (scenario, trace) = cluster.live.recording().map_err(CommandError::invalid)?;
        Diagnosis::from_trace(&scenario, &trace)
    } else {
        let scenario = cluster.scenario()?;
        Diagnosis::from_seed(&scenario, scenario.seed).tested(&scenario, BUDGET)
    };
    Ok(if diagnosis.incidents.is_empty() {
        "No incident of a known kind has occurred.".to_owned()
    } else {
        diagnosis.to_string()
    })
}

#[cfg(test)]
mod tests {
    use crate::prompt::PromptSession;

    #[test]
    fn slow_send_is_attributed_to_its_own_partition() {
        let mut session = PromptSession::new(1);
        session.execute("topics create pay --partitions 3 --replication-factor 3");
        session.execute("produce pay --key Alice first");
        assert!(session.execute("explain").text.starts_with("No incident"));
        session.execute("crash leader(pay-0)");
        let sent = session.execute("produce pay --key Alice second").text;
        assert!(sent.contains("s: pay-0 had no reachable leader until"), "{sent}");
        let diagnosis = session.execute("explain").text;
        assert!(diagnosis.contains("broker.session.timeout.ms"), "{diagnosis}");
    }
}
