//! A workload and its notation: `KIND KEY=VALUE…; FAULT; …`.
//!
//! A key is a client setting, or an option of the application if it starts with `app.`. A fault has
//! the keys of a scenario's fault, in which `APP` stands for every client.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// These constants also appear in `Workload.java`.
pub const RECORDS: u64 = 200;
pub const FIRST_SEND_MS: u64 = 10_000;
pub const SEND_INTERVAL_MS: u64 = 700;
pub const FINAL_READ_MS: u64 = 170_000;

#[derive(Clone)]
pub struct Workload {
    pub is_consumer: bool,
    pub settings: BTreeMap<String, String>,
    pub faults: Vec<String>,
}

impl Workload {
    pub fn kind(&self) -> &'static str {
        if self.is_consumer { "consumer" } else { "producer" }
    }

    pub fn option(&self, name: &str) -> Option<&str> {
        self.settings.get(&format!("app.{name}")).map(String::as_str)
    }

    /// Returns the part of the scenario that both sides share, with faults for the given clients.
    pub fn cluster(&self, clients: &[&str]) -> String {
        let mut faults = Vec::new();
        for fault in &self.faults {
            let count = if fault.contains("APP") { clients.len() } else { 1 };
            let copies = clients.iter().take(count).map(|client| fault.replace("APP", client));
            faults.extend(copies.map(|copy| format!("{{ {copy} }}")));
        }
        format!("{}faults = [{}]\n", include_str!("cluster.toml"), faults.join(", "))
    }
}

impl FromStr for Workload {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = text.split(';').map(str::trim);
        let mut words = parts.next().unwrap_or_default().split_whitespace();
        let is_consumer = match words.next() {
            Some("producer") => false,
            Some("consumer") => true,
            _ => return Err("a workload starts with `producer` or `consumer`".to_owned()),
        };
        let mut settings = BTreeMap::new();
        for word in words {
            let (key, value) = word.split_once('=').ok_or(format!("`{word}` has no value"))?;
            settings.insert(key.to_owned(), value.to_owned());
        }
        Ok(Self { is_consumer, settings, faults: parts.map(str::to_owned).collect() })
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind())?;
        self.settings.iter().try_for_each(|(key, value)| write!(f, " {key}={value}"))?;
        self.faults.iter().try_for_each(|fault| write!(f, "; {fault}"))
    }
}
