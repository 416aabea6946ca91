//! Programs that were written for earlier releases of `tribunal-serve`. They must keep compiling
//! and working.
#![allow(deprecated, reason = "old paths keep working, and these are the programs that use them")]
#![allow(
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a test may panic and wait"
)]

#[allow(dead_code, reason = "these programs need only a part of the client")]
#[path = "../../serve/tests/responses/client.rs"]
mod client;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use client::{Cluster, batch, produce_error, produce_request, retry};
use tribunal::check::account::Missing;
use tribunal::error::ErrorCode;
use tribunal::live::outside::Gate;
use tribunal::live::{ClusterText, Live};
use tribunal::{Duration, Scenario};
use tribunal_serve::answers::{AnswerFault, Harm, Only, WITH_GROUP, WITH_TOPICS, api_names};
use tribunal_serve::application::{Applications, Findings, Seen, Watched};
use tribunal_serve::{Host, Opened, compat};
use tribunal_wire::messages::produce::ProduceResponse;

/// Serves one broker to `application` until it returns. Returns the session and the handle that
/// `watch` created.
fn serve<G: Gate + 'static, H>(
    watch: impl FnOnce(Host) -> (G, H),
    application: fn(&Cluster),
) -> (Live, H) {
    let text =
        "name = \"one\"\nduration = \"10min\"\nprofile = \"kafka\"\ncluster = { brokers = 1 }";
    let scenario = Scenario::read(text, "one.toml").expect("the scenario is valid");
    let (cluster, _) = ClusterText::served(Some(&scenario), tribunal_serve::now())
        .expect("the cluster can be served");
    let mut live = Live::start_cluster(1, cluster).expect("the cluster starts");
    let mut handle = None;
    let opened = tribunal_serve::open(&mut live, "127.0.0.1", 0, |host| {
        let (gate, seen) = watch(host);
        handle = Some(seen);
        Box::new(gate)
    });
    let Opened { bootstrap, .. } = opened.expect("a port is free");
    let application = std::thread::spawn(move || {
        let cluster = Cluster::external(bootstrap);
        cluster.create_topic("orders", 1);
        application(&cluster);
    });
    let started = std::time::Instant::now();
    while !application.is_finished() {
        assert!(started.elapsed() < tribunal_tests::TIMEOUT, "the application hangs");
        live.wait(Duration::from_millis(10));
    }
    application.join().expect("the application succeeds");
    (live, handle.expect("the gate was created"))
}

/// Sends one record. Returns the error code, or `None` if the broker closed the connection.
fn send(cluster: &Cluster) -> Option<i16> {
    cluster
        .leader("orders")
        .try_send::<ProduceResponse>(0, 9, &produce_request(batch(None), None))
        .as_ref()
        .map(produce_error)
}

fn send_one(cluster: &Cluster) {
    retry(|| send(cluster).filter(|code| *code == 0));
}

/// Destroys the only copy of all records.
fn replace_disk(live: &mut Live) {
    live.fault("replace-disk = \"b1\"\nrestart-after = \"100ms\"", None)
        .expect("the fault is valid");
    live.wait(Duration::from_millis(500));
}

#[test]
fn served_cluster_rejects_drops_and_delays_responses() {
    const DELAY: Duration = Duration::from_millis(300);
    let topic = |name: &str| Only { topic: Some(name.to_owned()), ..Only::default() };
    let client = Only { client: Some("tests".to_owned()), ..Only::default() };
    let faults = [
        (Harm::Drop, topic("parcels"), 1),
        (Harm::Refuse(ErrorCode::NotEnoughReplicas), topic("orders-0"), 1),
        (Harm::Drop, topic("orders"), 2),
        (Harm::Hold(DELAY), client, 3),
    ];
    let faults = faults.map(|(harm, only, from)| {
        AnswerFault::new("Produce", harm, only, from, 1).expect("Produce is an API")
    });
    let watch = |mut host: Host| {
        host.harm_answers(faults.to_vec());
        Watched::new(host)
    };
    let (live, applications) = serve(watch, |cluster| {
        assert_eq!([send(cluster), send(cluster)], [Some(19), None]);
        let sent = std::time::Instant::now();
        assert_eq!(send(cluster), Some(0));
        assert!(sent.elapsed().as_micros() >= DELAY.0.into());
        assert_eq!(send(cluster), Some(0));
    });
    assert_eq!(faults.each_ref().map(AnswerFault::struck), [0, 1, 1, 1]);
    assert_eq!(faults[1].fresh().struck(), 0);
    // The record whose response was dropped is stored but was never acknowledged.
    assert_eq!(applications.borrow().findings(live.names()).stored, 3);
    assert!(WITH_TOPICS.iter().chain(&WITH_GROUP).all(|api| api_names().any(|name| name == *api)));
    assert!(AnswerFault::new("ApiVersions", Harm::Drop, Only::default(), 1, 1).is_none());
}

#[test]
fn watched_host_handle_supports_legacy_and_current_api() {
    let (mut live, handle) = serve(Watched::new, send_one);
    replace_disk(&mut live);

    // The earlier form: the handle is the applications, and the losses are numbers.
    let count = |applications: &Applications| applications.findings(live.names()).written;
    assert_eq!(count(&handle.borrow()), 1);
    let Findings { lost, is_cut_short, .. } = handle.borrow().findings(live.names());
    assert!(!is_cut_short && lost["orders-0"] == 1 && lost["orders-0"] > 0);
    assert_eq!(
        (lost.values().sum::<u64>(), format!("{} lost", lost["orders-0"])),
        (1, "1 lost".to_owned())
    );

    // The later form: the handle is a `Seen`, and each loss has a cause.
    let seen: Rc<RefCell<Seen>> = handle;
    let lost: BTreeMap<String, Missing> = seen.borrow().applications.findings(live.names()).lost;
    assert!(lost["orders-0"].records == 1 && !lost["orders-0"].why.is_empty());
    seen.borrow_mut().applications.set_cut_short(true);
    assert!(seen.borrow().findings(live.names()).is_cut_short);
}

#[test]
fn compat_module_keeps_legacy_types_unchanged() {
    let (mut live, handle) = serve(compat::Watched::new, send_one);
    let applications: Rc<RefCell<compat::Applications>> = handle;
    assert_eq!(applications.borrow().count(live.names(), "orders"), 1);
    let compared = applications.borrow().compare(live.names(), "orders", "parcels");
    assert!(!compared.is_one_each() && compared.differences().len() == 1, "{compared:?}");
    replace_disk(&mut live);
    let lost: BTreeMap<String, u64> = applications.borrow().findings(live.names()).lost;
    assert_eq!(lost, BTreeMap::from([("orders-0".to_owned(), 1)]));
}

#[test]
fn new_protection_uses_passwords_without_tls() {
    let protection = tribunal_serve::security::Protection::new("clients");
    assert_eq!(protection.folder, std::path::Path::new("clients"));
    assert!(!protection.tls && !protection.client_certificates);
}
