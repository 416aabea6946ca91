//! Your broker. Read lab.rs for the methods that it can call.

mod lab;

use lab::{Broker, Node, number};
use serde_json::{Value, json};

/// All of your state. A restart loses everything but the disk.
#[derive(Default)]
struct MyBroker {
    leader: Option<String>,
    epoch: u64,
}

impl Broker for MyBroker {
    fn start(_node: &mut Node) -> Self {
        Self::default()
    }

    fn on_message(&mut self, node: &mut Node, from: &str, body: &Value) {
        match body["type"].as_str() {
            Some("metadata") => (self.leader, self.epoch) = (body["leader"].as_str().map(str::to_owned), number(body, "epoch")),
            Some("produce") => {
                eprintln!("produce {}", body["record"]["value"]);
                // Append the record, and respond with its offset instead of this error.
                node.send(from, json!({ "type": "produce-response", "id": body["id"], "error": "UNKNOWN_SERVER_ERROR" }));
            }
            Some("fetch") => {
                // Respond with the records from body["offset"] on.
                node.send(from, json!({ "type": "fetch-response", "id": body["id"], "records": [], "high_watermark": 0 }));
            }
            _ => {}
        }
    }

    fn on_timer(&mut self, _node: &mut Node, _name: &str) {}
}

fn main() {
    lab::run::<MyBroker>();
}
