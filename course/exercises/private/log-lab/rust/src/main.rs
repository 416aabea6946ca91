//! A solution for the first three stages of the log lab, which tests the Rust starter.

mod lab;

use lab::{Broker, Node, is_intact, number};
use serde_json::{Value, json};

#[derive(Default)]
struct MyBroker {
    leader: Option<String>,
    epoch: u64,
}

impl MyBroker {
    fn produce(&self, node: &mut Node, request: &Value) -> Value {
        let (mut record, offset) = (request["record"].clone(), node.log_end());
        (record["offset"], record["epoch"]) = (json!(offset), json!(self.epoch));
        node.append(record);
        node.sync();
        json!({ "offset": offset })
    }

    fn fetch(node: &Node, request: &Value) -> Value {
        let offset = number(request, "offset");
        if !(node.log_start()..=node.log_end()).contains(&offset) {
            return json!({ "error": "OFFSET_OUT_OF_RANGE", "log_start": node.log_start() });
        }
        json!({ "records": node.read(offset, offset + number(request, "max_records")), "high_watermark": node.log_end() })
    }
}

impl Broker for MyBroker {
    fn start(node: &mut Node) -> Self {
        if let Some(offset) = node.records().iter().find(|record| !is_intact(record)).map(|record| number(record, "offset")) {
            node.truncate(offset);
            node.sync();
        }
        node.set_timer("fetch", number(&node.config, "fetch_interval_ms"));
        Self::default()
    }

    fn on_message(&mut self, node: &mut Node, from: &str, body: &Value) {
        match body["type"].as_str().unwrap_or_default() {
            "metadata" => (self.leader, self.epoch) = (body["leader"].as_str().map(str::to_owned), number(body, "epoch")),
            "replica-fetch" => {
                let records = node.read(number(body, "offset"), node.log_end());
                node.send(from, json!({ "type": "replica-fetch-response", "records": records }));
            }
            "replica-fetch-response" => {
                for record in body["records"].as_array().into_iter().flatten() {
                    if number(record, "offset") == node.log_end() {
                        node.append(record.clone());
                    }
                }
                node.sync();
            }
            kind => {
                let mut response = match kind {
                    _ if self.leader.as_ref() != Some(&node.name) => json!({ "error": "NOT_LEADER_OR_FOLLOWER" }),
                    "produce" => self.produce(node, body),
                    _ => Self::fetch(node, body),
                };
                (response["type"], response["id"]) = (json!(format!("{kind}-response")), body["id"].clone());
                node.send(from, response);
            }
        }
    }

    fn on_timer(&mut self, node: &mut Node, name: &str) {
        node.set_timer(name, number(&node.config, "fetch_interval_ms"));
        if let Some(leader) = self.leader.as_ref().filter(|leader| **leader != node.name) {
            node.send(leader, json!({ "type": "replica-fetch", "offset": node.log_end() }));
        }
    }
}

fn main() {
    lab::run::<MyBroker>();
}
