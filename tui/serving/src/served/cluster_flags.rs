//! The options of `tribunal serve` that define the cluster without a scenario file.

use clap::Args;
use clap::builder::FalseyValueParser;
use tribunal_core::trace::privacy::Values;
use tribunal_serve::ClusterOptions;
use tribunal_serve::control::TopicOptions;

#[derive(Args, Clone, Debug)]
pub(super) struct ClusterFlags {
    /// The number of brokers. Defaults to the scenario's number, or to 3.
    #[arg(long, value_name = "COUNT")]
    brokers: Option<u16>,
    /// The ID of the first broker, such as 0 or 1001.
    #[arg(long, value_name = "ID")]
    first_broker_id: Option<u16>,
    /// Set a broker configuration key, as in min.insync.replicas=2. You can repeat this option.
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting)]
    config: Vec<(String, String)>,
    /// Create a topic at startup, as in orders, orders:6 or orders:6:3. You can repeat this option.
    #[arg(long, value_name = "NAME[:PARTITIONS[:REPLICAS]]", value_parser = topic)]
    topic: Vec<TopicOptions>,
    /// Use the defaults for a test fixture: --port 0, --control 0, --no-prompt, --exit-with-parent,
    /// internal topics that exist from the start, and a broker session timeout of one second.
    #[arg(long)]
    pub(super) fixture: bool,
    #[command(flatten)]
    pub(super) values: ValuesOption,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct ValuesOption {
    /// Show the values and headers of records in reports, and keep them in the traces that are
    /// saved unasked. By default, each is replaced by its digest and its size.
    #[arg(long, env = "TRIBUNAL_SHOW_VALUES", value_parser = FalseyValueParser::new())]
    show_values: bool,
}

impl ValuesOption {
    pub(crate) fn get(&self) -> Values {
        if self.show_values { Values::Shown } else { Values::Hidden }
    }
}

impl ClusterFlags {
    pub(super) fn options(&self) -> ClusterOptions {
        let mut options =
            if self.fixture { ClusterOptions::fixture() } else { ClusterOptions::default() };
        (options.brokers, options.first_broker_id) = (self.brokers, self.first_broker_id);
        (options.config, options.topics) = (self.config.clone(), self.topic.clone());
        options
    }
}

pub(crate) fn setting(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text
        .split_once('=')
        .filter(|(key, _)| !key.is_empty())
        .ok_or("expected KEY=VALUE, such as num.partitions=3")?;
    Ok((key.to_owned(), value.to_owned()))
}

pub(crate) fn topic(text: &str) -> Result<TopicOptions, &'static str> {
    const EXPECTED: &str =
        "expected NAME, NAME:PARTITIONS or NAME:PARTITIONS:REPLICAS, such as orders:6:3";
    let mut parts = text.splitn(3, ':');
    let mut topic = TopicOptions::new(parts.next().unwrap_or_default());
    topic.partitions = parts
        .next()
        .filter(|part| !part.is_empty())
        .map(str::parse)
        .transpose()
        .map_err(|_| EXPECTED)?;
    topic.replication_factor = parts.next().map(str::parse).transpose().map_err(|_| EXPECTED)?;
    Ok(topic)
}
