//! Connects a broker to Tribunal. You do not need to change this file.
//!
//! `tribunal book lab-log` specifies the messages. Use `eprintln!` for debug output, which appears in the Output panel of
//! `tribunal watch`. Standard output belongs to the protocol.

#![allow(dead_code, reason = "the early stages use only some of these methods")]

use std::io;

use serde_json::{Value, json};

/// Your broker. Tribunal creates a new value at each start and restart.
pub trait Broker {
    fn start(node: &mut Node) -> Self;
    fn on_message(&mut self, node: &mut Node, from: &str, body: &Value);
    fn on_timer(&mut self, node: &mut Node, name: &str);
}

/// Returns an integer field of a message, a record or the configuration. Panics if there is no such field.
pub fn number(object: &Value, key: &str) -> u64 {
    object[key].as_u64().unwrap_or_else(|| panic!("{object} has no integer named {key}"))
}

/// Returns the strings in a list, such as the ISR.
pub fn strings(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Returns whether a record's value matches its checksum.
pub fn is_intact(record: &Value) -> bool {
    record["value"].as_str().unwrap_or_default().bytes().map(u64::from).sum::<u64>() == number(record, "checksum")
}

/// A broker's network, timers and disk. Only `sync` protects a change to the disk from a power failure.
pub struct Node {
    /// The broker's name, such as `b1`.
    pub name: String,
    pub config: Value,
    /// The simulated time in milliseconds.
    pub now: u64,
    start: u64,
    records: Vec<Value>,
    files: Value,
    actions: Vec<Value>,
}

impl Node {
    /// Sends a message to a broker, a client or `controller`.
    pub fn send(&mut self, to: &str, body: Value) {
        self.actions.push(json!({ "type": "send", "to": to, "body": body }));
    }

    /// Calls `on_timer` once, after this many milliseconds. An earlier timer with this name is canceled.
    pub fn set_timer(&mut self, name: &str, after: u64) {
        self.actions.push(json!({ "type": "timer", "name": name, "after": after }));
    }

    pub fn log_start(&self) -> u64 {
        self.start
    }

    /// Returns the log end offset, which is the offset of the next record.
    pub fn log_end(&self) -> u64 {
        self.start + self.records.len() as u64
    }

    pub fn records(&self) -> &[Value] {
        &self.records
    }

    /// Returns the records from the offset `first` up to, but not including, `end`.
    pub fn read(&self, first: u64, end: u64) -> &[Value] {
        &self.records[self.index(first)..self.index(end.max(first))]
    }

    fn index(&self, offset: u64) -> usize {
        (offset.clamp(self.start, self.log_end()) - self.start) as usize
    }

    /// Appends a record, whose `offset` must be the log end offset.
    pub fn append(&mut self, record: Value) {
        self.actions.push(json!({ "type": "append", "records": [record] }));
        self.records.push(record);
    }

    /// Removes the records at and above an offset.
    pub fn truncate(&mut self, offset: u64) {
        self.records.truncate(self.index(offset));
        self.actions.push(json!({ "type": "truncate", "offset": offset }));
    }

    /// Removes the records below an offset. If the offset is beyond the end, the log restarts there.
    pub fn delete_before(&mut self, offset: u64) {
        self.records.drain(..self.index(offset));
        self.start = self.start.max(offset);
        self.actions.push(json!({ "type": "delete", "offset": offset }));
    }

    /// Returns the contents of a small file, or null if it does not exist.
    pub fn file(&self, name: &str) -> &Value {
        &self.files[name]
    }

    pub fn write_file(&mut self, name: &str, value: Value) {
        self.actions.push(json!({ "type": "write", "name": name, "value": value }));
        self.files[name] = value;
    }

    /// Makes all earlier changes to the disk durable.
    pub fn sync(&mut self) {
        self.actions.push(json!({ "type": "sync" }));
    }
}

/// Replies to each line of standard input with one line of actions.
pub fn run<B: Broker>() {
    let mut running: Option<(B, Node)> = None;
    for line in io::stdin().lines().map_while(Result::ok) {
        let input: Value = serde_json::from_str(&line).expect("Tribunal sends JSON");
        let text = |key: &str| input[key].as_str().unwrap_or_default();
        if text("type") == "start" {
            let mut node = Node {
                name: text("broker").to_owned(),
                config: input["config"].clone(),
                now: number(&input, "now"),
                start: number(&input["disk"], "start"),
                records: input["disk"]["records"].as_array().cloned().unwrap_or_default(),
                files: input["disk"]["files"].clone(),
                actions: Vec::new(),
            };
            running = Some((B::start(&mut node), node));
        }
        let (broker, node) = running.as_mut().expect("the first input is a start");
        node.now = number(&input, "now");
        match text("type") {
            "message" => broker.on_message(node, text("from"), &input["body"]),
            "timer" => broker.on_timer(node, text("name")),
            _ => {}
        }
        println!("{}", json!({ "id": input["id"], "actions": std::mem::take(&mut node.actions) }));
    }
}
